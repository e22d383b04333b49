// Library model of `async-std` 1.13. Its locks are those of `async-lock`.

pub use async_channel as channel;
pub mod sync {
    pub use async_lock::{Barrier, BarrierWaitResult, Mutex, MutexGuard, MutexGuardArc, RwLock, RwLockReadGuard, RwLockUpgradableReadGuard, RwLockWriteGuard};
    pub use std::sync::{Arc, Weak};
}
pub mod task {
    pub use std::task::{Context, Poll, Waker};
    #[spawn] pub fn spawn<F: Future>(future: F) -> JoinHandle<<F as Future>::Output> {}
    #[spawn] pub fn spawn_local<F: Future>(future: F) -> JoinHandle<<F as Future>::Output> {}
    #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(f: F) -> JoinHandle<T> {}
    #[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
    pub async fn sleep(duration: std::time::Duration) {}
    pub async fn yield_now() {}
    #[handle] pub struct JoinHandle<T>;
    impl<T> JoinHandle<T> { pub async fn cancel(self) -> Option<T> {} }
    impl<T> Future for JoinHandle<T> { type Output = T; }
    pub struct Builder;
    impl Builder {
        #[passive] pub fn new() -> Builder {} pub fn name(self, name: String) -> Builder {}
        #[spawn] pub fn spawn<F: Future>(self, future: F) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[spawn] pub fn local<F: Future>(self, future: F) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[in_place] pub fn blocking<F: Future>(self, future: F) -> <F as Future>::Output {}
    }
}
pub mod future {
    pub use std::future::{Future, pending, poll_fn, ready};
    #[in_place] #[bounded] pub fn timeout<F: Future>(duration: std::time::Duration, future: F) -> impl Future<Output = Result<<F as Future>::Output, TimeoutError>> {}
    pub struct TimeoutError;
}
