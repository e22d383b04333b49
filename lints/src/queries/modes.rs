//! The acquisitions of the source, in the terms of the shared rules about waits.

use interlock_source::{Acquisition, LockFamily};
use interlock_waits::internal::Mode;

/// Returns the mode that a run would report for the acquisition of a lock.
pub(crate) fn mode_of(acquisition: &Acquisition) -> Mode {
    use interlock_source::Mode::{Exclusive, Shared};
    match acquisition.mode {
        Exclusive if acquisition.reentrant && acquisition.family == LockFamily::Mutex => {
            Mode::Reentrant
        }
        Exclusive => Mode::Write,
        Shared if acquisition.upgradable => Mode::Upgradable,
        // The readers of a `DashMap` shard overtake waiting writers.
        Shared if acquisition.reentrant || acquisition.family == LockFamily::Map => {
            Mode::RecursiveRead
        }
        Shared => Mode::Read,
    }
}

/// Returns `true` if an acquisition may wait for another thread's guard. One permit excludes no
/// other, but it may be the last.
pub(crate) fn may_wait_for(wanted: Mode, held: Mode) -> bool {
    wanted == Mode::Permit || wanted.conflicts_with(held)
}
