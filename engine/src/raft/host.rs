//! Ownership of the raft node: the driver either owns it exclusively or shares it through a lock.

use std::ops::{Deref, DerefMut};
#[cfg(feature = "shared-lock")]
use std::sync::Arc;

#[cfg(feature = "shared-lock")]
use interlock_sync::lock::{AsyncMutex, AsyncMutexGuard};

use super::machine::Machine;

/// The raft node as its driver task holds it: owned exclusively or shared through a lock.
pub(super) enum Host {
    /// The driver owns the node exclusively.
    Actor(Box<Machine>),
    /// Other tasks also lock the node. The lock is never held during a disk write. Under it, raft
    /// locks the log's view, and reads entries from disk if they have left the cache.
    #[cfg(feature = "shared-lock")]
    SharedLock(Arc<AsyncMutex<Machine>>),
}

/// A guard that gives exclusive access to the raft node.
pub(super) enum NodeGuard<'h> {
    Own(&'h mut Machine),
    #[cfg(feature = "shared-lock")]
    Guard(AsyncMutexGuard<'h, Machine>, &'h AsyncMutex<Machine>),
}

impl Host {
    pub(super) async fn hold(&mut self) -> NodeGuard<'_> {
        match self {
            Self::Actor(machine) => NodeGuard::Own(machine),
            #[cfg(feature = "shared-lock")]
            Self::SharedLock(lock) => NodeGuard::Guard(lock.lock().await, lock),
        }
    }
}

impl NodeGuard<'_> {
    pub(super) fn is_shared(&self) -> bool {
        match self {
            Self::Own(_) => false,
            #[cfg(feature = "shared-lock")]
            Self::Guard(..) => true,
        }
    }

    /// Releases the node so that other tasks can lock it.
    pub(super) fn release(self) {}

    /// A deliberate bug: acquires the lock that this guard already holds.
    #[cfg(all(feature = "shared-lock", feature = "mutation"))]
    pub(super) async fn lock_again(&self) {
        if let Self::Guard(_held, lock) = self {
            drop(lock.lock().await);
        }
    }
}

impl Deref for NodeGuard<'_> {
    type Target = Machine;

    fn deref(&self) -> &Machine {
        match self {
            Self::Own(machine) => machine,
            #[cfg(feature = "shared-lock")]
            Self::Guard(guard, _) => guard,
        }
    }
}

impl DerefMut for NodeGuard<'_> {
    fn deref_mut(&mut self) -> &mut Machine {
        match self {
            Self::Own(machine) => machine,
            #[cfg(feature = "shared-lock")]
            Self::Guard(guard, _) => guard,
        }
    }
}
