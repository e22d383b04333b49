//! The recovery of the undo journals that killed commands of 0.3.0 have left.
//!
//! That release let tests change the user's files. A test's process wrote an `entry` before each change,
//! with a copy of what the change would destroy. The `rollback` undoes the entries from the last to the
//! first, wherever a file is still as the test has left it. Any process may be killed at any time, so:
//!
//! - an entry does not say whether its change took place. The rollback looks at the files;
//! - the rollback notes its own progress in the journal, and another process can complete it.

#![cfg(unix)]

mod changes;
mod entry;
mod files;
mod journal;
mod rollback;
mod stamps;

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use super::journal::{Journal, KeptFile, Part};
}
