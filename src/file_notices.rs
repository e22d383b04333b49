//! Prints what exploring has done to the user's files, as soon as it is known.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, Once, PoisonError};

use interlock_model_runner::internal::FileNotice;

use crate::output::print_stderr;

/// Prints a notice to stderr, whichever command runs and however quiet it is.
pub(crate) fn print(notice: &FileNotice) {
    static PROGRAM: Once = Once::new();
    /// The directories that a note has named. No other lock is taken under this one.
    static NAMED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
    let note = || print_stderr(&format!("note: {notice}"));
    let warn = || print_stderr(&format!("warning: {notice}"));
    match notice {
        FileNotice::StartsProgram(_) => PROGRAM.call_once(warn),
        FileNotice::TemporaryKept(folder) => {
            let is_new = NAMED
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(folder.clone());
            if is_new {
                note();
            }
        }
        FileNotice::Recovered(_) => note(),
        FileNotice::NotPutBack { .. }
        | FileNotice::InTheWay { .. }
        | FileNotice::NotUndone { .. } => warn(),
    }
}
