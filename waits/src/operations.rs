//! The table of lock operations: what each method of a library's lock does.
//!
//! The scheduler finds a row by a function's symbol, and the recorder's patches put a hook into the
//! method that it names. A method that only calls others of the table, as `blocking_lock` and
//! `with_upgraded` do, needs no row.

use super::event::LockKind::{self, Async, Once, Owned, Raw, Std};
use super::event::Mode::{
    self, Permit, Read, RecursiveRead, Reentrant, Upgradable, Upgrade, Write,
};
use Action::{Acquire, Downgrade, Initialise, Release, Try};

/// A method of a lock or guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The crate that declares the type or trait.
    pub library: &'static str,
    /// The name of the type or trait, without its module.
    pub owner: &'static str,
    /// The name of the method.
    pub method: &'static str,
    /// The kind of the lock.
    pub kind: LockKind,
    /// The method's effect on the lock.
    pub action: Action,
}

/// The effect of an [`Operation`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Takes the lock, and waits for it as long as it takes.
    Acquire(Mode),
    /// Takes the lock if it is free, or becomes free in time. Its wait closes no cycle.
    Try(Mode),
    /// Changes a guard to this mode, without a wait.
    Downgrade(Mode),
    /// Gives up a guard of this mode.
    Release(Mode),
    /// Holds the lock alone while an initialiser runs, or waits for the actor that does.
    Initialise,
}

/// The known operations.
#[rustfmt::skip]
pub const OPERATIONS: &[Operation] = &[
    row("std", "Mutex", "lock", Std, Acquire(Write)),
    row("std", "Mutex", "try_lock", Std, Try(Write)),

    row("std", "RwLock", "read", Std, Acquire(Read)),
    row("std", "RwLock", "write", Std, Acquire(Write)),
    row("std", "RwLock", "try_read", Std, Try(Read)),
    row("std", "RwLock", "try_write", Std, Try(Write)),

    row("std", "RwLockWriteGuard", "downgrade", Std, Downgrade(Read)),

    row("std", "Once", "call_once", Once, Initialise),
    row("std", "Once", "call_once_force", Once, Initialise),
    row("std", "Once", "wait", Once, Initialise),
    row("std", "Once", "wait_force", Once, Initialise),

    row("std", "OnceLock", "get_or_init", Once, Initialise),
    row("std", "OnceLock", "set", Once, Initialise),
    row("std", "OnceLock", "wait", Once, Initialise),

    row("std", "LazyLock", "force", Once, Initialise),
    row("std", "LazyLock", "deref", Once, Initialise),

    row("lock_api", "Mutex", "lock", Raw, Acquire(Write)),
    row("lock_api", "Mutex", "lock_arc", Raw, Acquire(Write)),
    row("lock_api", "Mutex", "try_lock", Raw, Try(Write)),
    row("lock_api", "Mutex", "try_lock_for", Raw, Try(Write)),
    row("lock_api", "Mutex", "try_lock_until", Raw, Try(Write)),
    row("lock_api", "Mutex", "try_lock_arc", Raw, Try(Write)),
    row("lock_api", "Mutex", "try_lock_arc_for", Raw, Try(Write)),
    row("lock_api", "Mutex", "try_lock_arc_until", Raw, Try(Write)),

    row("lock_api", "ReentrantMutex", "lock", Raw, Acquire(Reentrant)),
    row("lock_api", "ReentrantMutex", "lock_arc", Raw, Acquire(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock", Raw, Try(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock_for", Raw, Try(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock_until", Raw, Try(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock_arc", Raw, Try(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock_arc_for", Raw, Try(Reentrant)),
    row("lock_api", "ReentrantMutex", "try_lock_arc_until", Raw, Try(Reentrant)),

    row("lock_api", "RwLock", "read", Raw, Acquire(Read)),
    row("lock_api", "RwLock", "read_arc", Raw, Acquire(Read)),
    row("lock_api", "RwLock", "read_recursive", Raw, Acquire(RecursiveRead)),
    row("lock_api", "RwLock", "read_arc_recursive", Raw, Acquire(RecursiveRead)),
    row("lock_api", "RwLock", "upgradable_read", Raw, Acquire(Upgradable)),
    row("lock_api", "RwLock", "upgradable_read_arc", Raw, Acquire(Upgradable)),
    row("lock_api", "RwLock", "write", Raw, Acquire(Write)),
    row("lock_api", "RwLock", "write_arc", Raw, Acquire(Write)),
    row("lock_api", "RwLock", "try_read", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_for", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_until", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_arc", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_arc_for", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_arc_until", Raw, Try(Read)),
    row("lock_api", "RwLock", "try_read_recursive", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_read_recursive_for", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_read_recursive_until", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_read_recursive_arc", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_read_arc_recursive_for", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_read_arc_recursive_until", Raw, Try(RecursiveRead)),
    row("lock_api", "RwLock", "try_upgradable_read", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_upgradable_read_for", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_upgradable_read_until", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_upgradable_read_arc", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_upgradable_read_arc_for", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_upgradable_read_arc_until", Raw, Try(Upgradable)),
    row("lock_api", "RwLock", "try_write", Raw, Try(Write)),
    row("lock_api", "RwLock", "try_write_for", Raw, Try(Write)),
    row("lock_api", "RwLock", "try_write_until", Raw, Try(Write)),
    row("lock_api", "RwLock", "try_write_arc", Raw, Try(Write)),
    row("lock_api", "RwLock", "try_write_arc_for", Raw, Try(Write)),
    row("lock_api", "RwLock", "try_write_arc_until", Raw, Try(Write)),

    row("lock_api", "RwLockUpgradableReadGuard", "upgrade", Raw, Acquire(Upgrade)),
    row("lock_api", "RwLockUpgradableReadGuard", "try_upgrade", Raw, Try(Upgrade)),
    row("lock_api", "RwLockUpgradableReadGuard", "try_upgrade_for", Raw, Try(Upgrade)),
    row("lock_api", "RwLockUpgradableReadGuard", "try_upgrade_until", Raw, Try(Upgrade)),
    row("lock_api", "RwLockUpgradableReadGuard", "downgrade", Raw, Downgrade(Read)),

    row("lock_api", "ArcRwLockUpgradableReadGuard", "upgrade", Raw, Acquire(Upgrade)),
    row("lock_api", "ArcRwLockUpgradableReadGuard", "try_upgrade", Raw, Try(Upgrade)),
    row("lock_api", "ArcRwLockUpgradableReadGuard", "try_upgrade_for", Raw, Try(Upgrade)),
    row("lock_api", "ArcRwLockUpgradableReadGuard", "try_upgrade_until", Raw, Try(Upgrade)),
    row("lock_api", "ArcRwLockUpgradableReadGuard", "downgrade", Raw, Downgrade(Read)),

    row("lock_api", "RwLockWriteGuard", "downgrade", Raw, Downgrade(Read)),
    row("lock_api", "RwLockWriteGuard", "downgrade_to_upgradable", Raw, Downgrade(Upgradable)),

    row("lock_api", "ArcRwLockWriteGuard", "downgrade", Raw, Downgrade(Read)),
    row("lock_api", "ArcRwLockWriteGuard", "downgrade_to_upgradable", Raw, Downgrade(Upgradable)),

    row("lock_api", "RawMutex", "lock", Raw, Acquire(Write)),
    row("lock_api", "RawMutex", "try_lock", Raw, Try(Write)),
    row("lock_api", "RawMutex", "try_lock_for", Raw, Try(Write)),
    row("lock_api", "RawMutex", "try_lock_until", Raw, Try(Write)),
    row("lock_api", "RawMutex", "unlock", Raw, Release(Write)),
    row("lock_api", "RawMutex", "unlock_fair", Raw, Release(Write)),

    row("lock_api", "RawReentrantMutex", "lock", Raw, Acquire(Reentrant)),
    row("lock_api", "RawReentrantMutex", "try_lock", Raw, Try(Reentrant)),
    row("lock_api", "RawReentrantMutex", "try_lock_for", Raw, Try(Reentrant)),
    row("lock_api", "RawReentrantMutex", "try_lock_until", Raw, Try(Reentrant)),
    row("lock_api", "RawReentrantMutex", "unlock", Raw, Release(Reentrant)),
    row("lock_api", "RawReentrantMutex", "unlock_fair", Raw, Release(Reentrant)),

    row("lock_api", "RawRwLock", "lock_shared", Raw, Acquire(Read)),
    row("lock_api", "RawRwLock", "try_lock_shared", Raw, Try(Read)),
    row("lock_api", "RawRwLock", "try_lock_shared_for", Raw, Try(Read)),
    row("lock_api", "RawRwLock", "try_lock_shared_until", Raw, Try(Read)),
    row("lock_api", "RawRwLock", "unlock_shared", Raw, Release(Read)),
    row("lock_api", "RawRwLock", "unlock_shared_fair", Raw, Release(Read)),
    row("lock_api", "RawRwLock", "lock_shared_recursive", Raw, Acquire(RecursiveRead)),
    row("lock_api", "RawRwLock", "try_lock_shared_recursive", Raw, Try(RecursiveRead)),
    row("lock_api", "RawRwLock", "try_lock_shared_recursive_for", Raw, Try(RecursiveRead)),
    row("lock_api", "RawRwLock", "try_lock_shared_recursive_until", Raw, Try(RecursiveRead)),
    row("lock_api", "RawRwLock", "lock_upgradable", Raw, Acquire(Upgradable)),
    row("lock_api", "RawRwLock", "try_lock_upgradable", Raw, Try(Upgradable)),
    row("lock_api", "RawRwLock", "try_lock_upgradable_for", Raw, Try(Upgradable)),
    row("lock_api", "RawRwLock", "try_lock_upgradable_until", Raw, Try(Upgradable)),
    row("lock_api", "RawRwLock", "unlock_upgradable", Raw, Release(Upgradable)),
    row("lock_api", "RawRwLock", "unlock_upgradable_fair", Raw, Release(Upgradable)),
    row("lock_api", "RawRwLock", "lock_exclusive", Raw, Acquire(Write)),
    row("lock_api", "RawRwLock", "try_lock_exclusive", Raw, Try(Write)),
    row("lock_api", "RawRwLock", "try_lock_exclusive_for", Raw, Try(Write)),
    row("lock_api", "RawRwLock", "try_lock_exclusive_until", Raw, Try(Write)),
    row("lock_api", "RawRwLock", "unlock_exclusive", Raw, Release(Write)),
    row("lock_api", "RawRwLock", "unlock_exclusive_fair", Raw, Release(Write)),
    row("lock_api", "RawRwLock", "upgrade", Raw, Acquire(Upgrade)),
    row("lock_api", "RawRwLock", "try_upgrade", Raw, Try(Upgrade)),
    row("lock_api", "RawRwLock", "try_upgrade_for", Raw, Try(Upgrade)),
    row("lock_api", "RawRwLock", "try_upgrade_until", Raw, Try(Upgrade)),
    row("lock_api", "RawRwLock", "downgrade", Raw, Downgrade(Read)),
    row("lock_api", "RawRwLock", "downgrade_upgradable", Raw, Downgrade(Read)),
    row("lock_api", "RawRwLock", "downgrade_to_upgradable", Raw, Downgrade(Upgradable)),

    row("tokio", "Mutex", "lock", Async, Acquire(Write)),
    row("tokio", "Mutex", "try_lock", Async, Try(Write)),

    row("tokio", "RwLock", "read", Async, Acquire(Read)),
    row("tokio", "RwLock", "try_read", Async, Try(Read)),
    row("tokio", "RwLock", "write", Async, Acquire(Write)),
    row("tokio", "RwLock", "try_write", Async, Try(Write)),

    row("tokio", "Semaphore", "acquire", Async, Acquire(Permit)),
    row("tokio", "Semaphore", "try_acquire", Async, Try(Permit)),
    row("tokio", "Semaphore", "acquire_many", Async, Acquire(Permit)),
    row("tokio", "Semaphore", "try_acquire_many", Async, Try(Permit)),

    row("tokio", "RwLockWriteGuard", "downgrade", Async, Downgrade(Read)),
    row("tokio", "RwLockWriteGuard", "downgrade_map", Async, Downgrade(Read)),
    row("tokio", "RwLockWriteGuard", "try_downgrade_map", Async, Downgrade(Read)),

    row("tokio", "Mutex", "lock_owned", Owned, Acquire(Write)),
    row("tokio", "Mutex", "try_lock_owned", Owned, Try(Write)),

    row("tokio", "RwLock", "read_owned", Owned, Acquire(Read)),
    row("tokio", "RwLock", "try_read_owned", Owned, Try(Read)),
    row("tokio", "RwLock", "write_owned", Owned, Acquire(Write)),
    row("tokio", "RwLock", "try_write_owned", Owned, Try(Write)),

    row("tokio", "Semaphore", "acquire_owned", Owned, Acquire(Permit)),
    row("tokio", "Semaphore", "try_acquire_owned", Owned, Try(Permit)),
    row("tokio", "Semaphore", "acquire_many_owned", Owned, Acquire(Permit)),
    row("tokio", "Semaphore", "try_acquire_many_owned", Owned, Try(Permit)),

    row("tokio", "OwnedRwLockWriteGuard", "downgrade", Owned, Downgrade(Read)),
    row("tokio", "OwnedRwLockWriteGuard", "downgrade_map", Owned, Downgrade(Read)),
    row("tokio", "OwnedRwLockWriteGuard", "try_downgrade_map", Owned, Downgrade(Read)),
];

impl Operation {
    /// Returns the row of a method.
    #[must_use]
    pub fn find(library: &str, owner: &str, method: &str) -> Option<&'static Operation> {
        OPERATIONS
            .iter()
            .find(|row| row.method == method && row.owner == owner && row.library == library)
    }
}

const fn row(
    library: &'static str,
    owner: &'static str,
    method: &'static str,
    kind: LockKind,
    action: Action,
) -> Operation {
    Operation {
        library,
        owner,
        method,
        kind,
        action,
    }
}
