//! Prints what exploring has done to the user's files, as soon as it is known.

use interlock_model_runner::internal::FileNotice;

use crate::output::print_stderr;

/// Prints a notice to stderr, whichever command runs and however quiet it is.
pub(crate) fn print(notice: &FileNotice) {
    let level = match notice {
        FileNotice::Updated { .. }
        | FileNotice::NotCreated(_)
        | FileNotice::Regenerated { .. }
        | FileNotice::Printed(_)
        | FileNotice::Dropped(_)
        | FileNotice::Recovered(_) => "note",
        FileNotice::NotUpdated { .. }
        | FileNotice::HalfUpdated(_)
        | FileNotice::OutputKept(_)
        | FileNotice::NotPutBack { .. }
        | FileNotice::RunnerSkipped(_)
        | FileNotice::SetAside(_)
        | FileNotice::NotUndone { .. } => "warning",
    };
    print_stderr(&format!("{level}: {notice}"));
}
