// Library model of `loom` 0.7. Its locks and threads behave like those of `std`.

pub fn model<F: Fn()>(f: F) {}
pub mod model { pub struct Builder; impl Builder { #[passive] pub fn new() -> Builder {} pub fn check<F: Fn()>(&self, f: F) {} } }
pub mod sync {
    pub use std::sync::{Arc, Barrier, Condvar, LockResult, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, TryLockError, TryLockResult, WaitTimeoutResult, Weak};
    pub mod atomic { pub use std::sync::atomic::*; }
    pub mod mpsc { pub use std::sync::mpsc::{Receiver, Sender, channel}; }
    pub struct Notify;
    impl Notify { #[passive] pub fn new() -> Notify {} pub fn notify(&self) {} pub fn wait(&self) {} }
}
pub mod thread { pub use std::thread::{Builder, JoinHandle, LocalKey, Thread, current, park, spawn, yield_now}; }
pub mod cell { pub use std::cell::{Cell, UnsafeCell}; }
pub mod future { #[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {} }
