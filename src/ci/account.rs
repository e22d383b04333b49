//! The account that a command leaves for the job of which it is a part.

use std::path::{Path, PathBuf};

use interlock_reports::internal::CiPart;

use crate::output::print_stderr;

/// The variable that names the file for the account.
pub(super) const FILE_VARIABLE: &str = "INTERLOCK_CI_PART";

/// Returns the file by which the parts know when the job began to build. On a CI service nobody edits meanwhile.
pub(crate) fn builds_file() -> Option<PathBuf> {
    let account = std::env::var_os(FILE_VARIABLE).filter(|_| std::env::var_os("CI").is_none())?;
    Some(PathBuf::from(account).with_file_name("builds"))
}

/// Returns `true` for an argument that names a temporary file of the job, which is gone when its log is read.
pub(crate) fn names_file_of_job(word: &str) -> bool {
    let account = std::env::var_os(FILE_VARIABLE).map(PathBuf::from);
    let folder = account.as_deref().and_then(Path::parent);
    folder.is_some_and(|folder| word.contains(&*folder.to_string_lossy()))
}

/// Saves an account in place of any earlier one, if this command is a part of a job.
pub(crate) fn save(account: impl FnOnce() -> CiPart) {
    if let Some(file) = std::env::var_os(FILE_VARIABLE)
        && let Err(error) = std::fs::write(file, account().to_json())
    {
        // The job takes a missing account for an incomplete part.
        print_stderr(&format!(
            "warning: failed to save the results for the job: {error}"
        ));
    }
}

/// Tells the job's later parts the accepted tests that the change has not mended.
pub(crate) fn save_unfixed_tests(names: &[&str]) {
    if let Some(file) = unfixed_file() {
        // Without the file, they search those tests again.
        _ = std::fs::write(file, names.join("\n"));
    }
}

/// Returns the tests that an earlier part has given to [`save_unfixed_tests`].
pub(crate) fn unfixed_tests() -> Vec<String> {
    let text = unfixed_file().and_then(|file| std::fs::read_to_string(file).ok());
    Vec::from_iter(text.unwrap_or_default().lines().map(str::to_owned))
}

fn unfixed_file() -> Option<PathBuf> {
    Some(PathBuf::from(std::env::var_os(FILE_VARIABLE)?).with_file_name("unfixed"))
}

/// Saves the error with which a command ends. The findings of an earlier account stay.
pub(crate) fn save_error(error: &anyhow::Error) {
    save(|| {
        let saved =
            std::env::var_os(FILE_VARIABLE).and_then(|file| std::fs::read_to_string(file).ok());
        let earlier = saved.as_deref().and_then(CiPart::parse);
        earlier.unwrap_or_default().with_line(&format!("{error:#}"))
    });
}
