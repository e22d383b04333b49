//! The command that the output of a run advises last.

use std::fmt;

use crate::text::visible::visible_line;

/// A command that a report advises.
#[derive(Clone, Debug)]
pub struct NextCommand {
    /// The purpose or occasion, as a fragment that follows "next,".
    pub purpose: &'static str,
    /// The command, quoted for a shell.
    pub command: String,
}

impl NextCommand {
    /// Creates the advice.
    #[must_use]
    pub fn new(purpose: &'static str, command: impl Into<String>) -> NextCommand {
        NextCommand {
            purpose,
            command: command.into(),
        }
    }
}

/// The command has a line of its own and is never wrapped, so that it can be pasted.
impl fmt::Display for NextCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "next, {}:\n    {}",
            self.purpose,
            visible_line(&self.command)
        )
    }
}
