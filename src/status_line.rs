//! The line at the bottom of a terminal that says what is running.

use std::io::{IsTerminal, Write};

use interlock_reports::internal::visible_line;

use crate::output::width;

/// A line on stderr that each new text overwrites. A log or a quiet command has none.
#[derive(Clone, Copy)]
pub(crate) struct StatusLine {
    pub(crate) is_shown: bool,
}

impl StatusLine {
    pub(crate) fn new(quiet: bool) -> StatusLine {
        StatusLine {
            is_shown: !quiet && std::env::var_os("CI").is_none() && std::io::stderr().is_terminal(),
        }
    }

    pub(crate) fn show(self, text: &str) {
        if self.is_shown {
            let line =
                String::from_iter(visible_line(text).chars().take(width().saturating_sub(1)));
            // There is nowhere left to report a failure of stderr.
            let _ = std::io::stderr().write_all(format!("\r\x1b[K{line}").as_bytes());
        }
    }

    pub(crate) fn clear(self) {
        self.show("");
    }
}
