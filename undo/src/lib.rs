//! The journal of a test's changes to files, and their undoing. The scheduler and the model runner
//! share it.
//!
//! The test's process writes an `entry` before each change, with a copy of what the change would
//! destroy (`scheduler/src/sys/footprint`). The `rollback` undoes the entries from the last to the
//! first. Any process may be killed at any time, so:
//!
//! - an entry does not say whether its change took place. The rollback looks at the files;
//! - the rollback notes its own progress in the journal, and another process can complete it.

#![cfg(unix)]

mod changes;
mod entry;
mod files;
mod journal;
mod outcome;
mod rollback;
mod stamps;

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use super::entry::{Entry, EntryKind, FileId, FileState};
    pub use super::journal::{Aftermath, Ending, Journal, KeptFile, Part};
    pub use super::stamps::Stamp;
}
