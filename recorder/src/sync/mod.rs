//! `std::sync`, with locks, once-cells and channels that report their use.

mod condvar;
mod locks;
pub mod mpsc;
mod once;

pub use std::sync::*;

pub use self::condvar::Condvar;
pub use self::locks::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};
pub use self::once::{LazyLock, ONCE_INIT, Once, OnceLock};
