//! The files of the working tree that `git checkout` would leave, and that a copy with old code therefore keeps.
//!
//! A file such as `.env` or `config/local.toml` may choose the tests' database. Without it, a test in the copy could
//! empty the developer's own.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::tree_files::{is_rust, is_setting};
use crate::git::{command, output};

/// The size of the largest ignored file that is copied.
const BYTES_MAX: u64 = 64 * 1024;
/// The number of entries beyond which an ignored directory holds no settings.
const N_ENTRIES_MAX: usize = 32;
/// The files that mark the directory of a build or of a vendored crate.
const MARKS: [&str; 2] = ["CACHEDIR.TAG", "Cargo.toml"];

/// The paths in a repository that differ between the working tree, its `HEAD` and an older commit.
pub(super) struct Checkout {
    of_commits: BTreeSet<PathBuf>,
    uncommitted: BTreeSet<PathBuf>,
}

impl Checkout {
    pub(super) fn of(repository: &Path, commit: &str) -> anyhow::Result<Checkout> {
        let differing = |commits: &[&str]| {
            let options = ["diff", "--name-only", "--no-renames", "--no-relative", "-z"];
            let listed = output(command(repository).args(options).args(commits).arg("--"))?;
            let listed = String::from_utf8_lossy(&listed);
            anyhow::Ok(listed.split_terminator('\0').map(PathBuf::from).collect())
        };
        Ok(Checkout {
            of_commits: differing(&[commit, "HEAD"])?,
            uncommitted: differing(&["HEAD"])?,
        })
    }

    pub(super) fn is_uncommitted(&self, path: &Path) -> bool {
        self.uncommitted.contains(path)
    }

    /// Returns `true` if a file stays as the working tree has it. Code never does, since its edits may be the fix.
    pub(super) fn keeps(&self, path: &Path) -> bool {
        !is_rust(path)
            && !is_setting(path)
            && (self.is_uncommitted(path) || !self.of_commits.contains(path))
    }
}

/// Returns the small ignored files of a repository. Rust source is left out, since it may be generated from today's code.
///
/// A private copy shows the others too. Where there is none, as on macOS, these must do.
pub(super) fn small_ignored_files(repository: &Path) -> Vec<PathBuf> {
    let list = [
        "ls-files",
        "-z",
        "--others",
        "--ignored",
        "--exclude-standard",
        "--directory",
    ];
    let listed = output(command(repository).args(list)).unwrap_or_default();
    let listed = String::from_utf8_lossy(&listed);
    let entries = listed
        .split_terminator('\0')
        .map(|name| repository.join(name));
    let mut files =
        Vec::from_iter(entries.flat_map(|entry| few_files_in(entry).unwrap_or_default()));
    files.retain(|file| {
        file.extension().is_none_or(|extension| extension != "rs")
            && file
                .metadata()
                .is_ok_and(|it| it.is_file() && it.len() <= BYTES_MAX)
            && std::fs::File::open(file).is_ok()
    });
    files
}

/// Returns a file, or the files below a directory unless that is large or has one of the [`MARKS`].
fn few_files_in(top: PathBuf) -> Option<Vec<PathBuf>> {
    let (mut open, mut files, mut n_entries) = (vec![top], Vec::new(), 0);
    while let Some(path) = open.pop() {
        if !path.is_dir() {
            files.push(path);
            continue;
        }
        for entry in std::fs::read_dir(path).ok()? {
            let entry = entry.ok()?;
            n_entries += 1;
            if n_entries > N_ENTRIES_MAX || MARKS.iter().any(|name| entry.file_name() == *name) {
                return None;
            }
            open.push(entry.path());
        }
    }
    Some(files)
}
