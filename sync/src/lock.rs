//! Locks. The blocking locks do not poison, because a panic in a guard's owner ends the process or
//! the test.

#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub use crate::model::async_lock::{AsyncMutex, AsyncMutexGuard, OwnedSemaphorePermit, Semaphore};
#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub use crate::model::lock::{
    Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard,
};

#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use parking_lot::{Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};
/// A mutex that may be held across an await point.
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use tokio::sync::{Mutex as AsyncMutex, MutexGuard as AsyncMutexGuard};
/// A semaphore whose permits may be held across an await point.
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use tokio::sync::{OwnedSemaphorePermit, Semaphore};
