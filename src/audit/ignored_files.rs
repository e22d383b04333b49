//! The files that git ignores, and that a copy of a workspace gets all the same.
//!
//! A file such as `.env` or `config/local.toml` may choose the tests' database. Without it, a test in the copy could
//! empty the developer's own. A private copy shows all files that this one lacks. Where there is none, as on macOS, the
//! small and few must do, since data and the products of a build are too large to copy.

use std::path::{Path, PathBuf};

use crate::git::{command, output};

/// The size of the largest such file.
const BYTES_MAX: u64 = 64 * 1024;
/// The number of entries beyond which an ignored directory holds no settings.
const N_ENTRIES_MAX: usize = 32;
/// The files that mark the directory of a build or of a vendored crate.
const MARKS: [&str; 2] = ["CACHEDIR.TAG", "Cargo.toml"];

/// Returns the small ignored files of a repository. Rust source is left out, since it may be generated from today's code.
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
