//! The events that a runtime reports.
//!
//! Each runtime has its own identifiers: `A` for an actor, and `O` for an object such as a lock,
//! channel or scope. `S` is the site of an operation, with whatever else the runtime wants back.

/// The access that an acquisition asks for. The variants' names are part of the format of recorded
/// runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mode {
    /// Exclusive access, also to a mutex.
    Write,
    /// Shared access.
    Read,
    /// A read that does not queue behind a waiting writer.
    RecursiveRead,
    /// A read that excludes other upgradable reads.
    Upgradable,
    /// The change of an upgradable read into a write.
    Upgrade,
    /// Exclusive access that its holder may take again.
    Reentrant,
    /// A permit of a semaphore.
    Permit,
}

/// The kind of a lock. The variants' names are part of the format of recorded runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum LockKind {
    /// A lock of `std`, whose guard cannot leave its thread.
    Std,
    /// The initialisation of a `Once`, `OnceLock` or `LazyLock`.
    Once,
    /// A lock on `lock_api`.
    Raw,
    /// A shard of a `DashMap`.
    Map,
    /// An async lock whose guard borrows it.
    Async,
    /// An async lock whose guard owns an `Arc`, and so can be stored anywhere.
    Owned,
}

/// Something that one actor gives and another waits for, and that has no owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Signal {
    /// A message in a channel, which a sender gives.
    Message,
    /// Room in a bounded channel, which a receiver gives.
    Capacity,
    /// The notification of a `Notify` or a condition variable.
    Notification,
    /// A permit that is returned or added to a semaphore.
    Permit,
}

/// The thing that an actor waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target<A, O> {
    /// A guard or permit.
    Lock(O, Mode),
    /// The end of an actor.
    Join(A),
    /// The end of all threads of a scope.
    Scope(O),
    /// The only thread on which the waiter can run, and which this actor blocks.
    Thread(A),
    /// A signal. An actor that has never used the object may give it, so it closes no cycle.
    Signal(O, Signal),
    /// A timer, I/O, or anything else that the runtime does not follow.
    Outside,
}

/// The way in which an actor ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It returned, and not with an error that the runtime saw.
    Returned,
    /// It returned an `Err`.
    Failed,
    /// It panicked.
    Panicked,
    /// Its future was dropped.
    Cancelled,
}

/// Something that an actor does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event<A, O, S> {
    /// The actor starts as a thread of this scope.
    SpawnIn(O),
    /// The actor begins to wait. One with several waits, as in a `select!`, goes on when any ends.
    Request(Target<A, O>, S),
    /// The actor no longer waits for anything.
    Resume,
    /// The actor gets a guard or permit, and no longer waits for it.
    Acquire(O, Mode, S),
    /// The actor's guard is upgraded or downgraded to this mode.
    Convert(O, Mode),
    /// The actor drops a guard or permit, which another actor may have acquired.
    Release(O),
    /// The actor uses the object in a way that gives this signal, or shows that it could.
    Give(O, Signal, S),
    /// The actor ends. Guards that it has leaked or handed on stay held.
    End(Ending),
}

impl Mode {
    /// Returns `true` if an acquisition in this mode cannot succeed beside another actor's guard.
    ///
    /// Anyone may add permits to a semaphore, so no single permit excludes another. For upgradable
    /// reads, see <https://docs.rs/lock_api/0.4/lock_api/trait.RawRwLockUpgrade.html>.
    #[must_use]
    pub fn conflicts_with(self, held: Mode) -> bool {
        use Mode::{Permit, Read, RecursiveRead, Reentrant, Upgradable, Upgrade, Write};
        match self {
            Write | Reentrant => true,
            Read | RecursiveRead => !matches!(held, Read | RecursiveRead | Upgradable),
            Upgradable => !matches!(held, Read | RecursiveRead),
            // There is only one upgradable guard, so it is the one that is being upgraded.
            Upgrade => held != Upgradable,
            Permit => false,
        }
    }

    /// Like [`Mode::conflicts_with`], for a guard of the same actor.
    #[must_use]
    pub fn conflicts_with_own(self, held: Mode) -> bool {
        self != Mode::Reentrant && self.conflicts_with(held)
    }

    /// Returns `true` if an acquisition in this mode lets a waiting one go first.
    ///
    /// `parking_lot` and tokio promise this, so that writers do not starve, and `std` allows it:
    /// <https://doc.rust-lang.org/std/sync/struct.RwLock.html>.
    #[must_use]
    pub fn queues_behind(self, waiting: Mode) -> bool {
        matches!(self, Mode::Read | Mode::Upgradable)
            && matches!(waiting, Mode::Write | Mode::Upgrade)
    }
}

impl LockKind {
    /// Returns `true` if a waiter suspends its task, and leaves its thread to others.
    #[must_use]
    pub fn is_async(self) -> bool {
        matches!(self, LockKind::Async | LockKind::Owned)
    }
}
