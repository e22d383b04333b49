//! Bugs that a release of this engine had. They are switched on like the mutations, whose released
//! enum cannot grow.

use std::cell::Cell;

/// A bug of an earlier release that a test can switch back on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Regression {
    /// An update ignores a pending move, and nothing compares configuration and group later.
    UpdateIgnoresTarget,
    /// Each publish of a connection is forwarded and retried alone.
    PublishesRetryAlone,
    /// A kept log is not counted as a replica's data once the replica is assigned a new group.
    KeptLogIsSwept,
}

thread_local! {
    static ACTIVE: Cell<Option<Regression>> = const { Cell::new(None) };
}

impl Regression {
    /// Switches a bug on for this thread, or off with `None`.
    pub fn set(bug: Option<Self>) {
        ACTIVE.set(bug);
    }

    /// Returns the bug that is switched on for this thread.
    pub fn active() -> Option<Self> {
        ACTIVE.get()
    }
}
