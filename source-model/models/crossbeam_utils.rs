// Library model of `crossbeam_utils` 0.8.
// The declarations are in the library model of `crossbeam`.

pub use crossbeam::utils::{Backoff, CachePadded};
pub mod sync { pub use crossbeam::sync::{Parker, ShardedLock, ShardedLockReadGuard, ShardedLockWriteGuard, Unparker, WaitGroup}; }
pub mod thread { pub use crossbeam::thread::{Scope, ScopedJoinHandle, ScopedThreadBuilder, scope}; }
