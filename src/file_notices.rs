//! Prints what exploring has done to the user's files, as soon as it is known.

use std::sync::Once;

use interlock_model_runner::internal::FileNotice;

use crate::output::print_stderr;

/// Prints a notice to stderr, whichever command runs and however quiet it is.
pub(crate) fn print(notice: &FileNotice) {
    static PROGRAM: Once = Once::new();
    static TEMPORARY: Once = Once::new();
    let note = || print_stderr(&format!("note: {notice}"));
    let warn = || print_stderr(&format!("warning: {notice}"));
    match notice {
        FileNotice::StartsProgram(_) => PROGRAM.call_once(warn),
        // Each test's result names its own directory.
        FileNotice::TemporaryKept(_) => TEMPORARY.call_once(note),
        FileNotice::Recovered(_) => note(),
        FileNotice::NotPutBack { .. }
        | FileNotice::InTheWay { .. }
        | FileNotice::NotUndone { .. } => warn(),
    }
}
