//! The list of the files that the scripts and macros of a build may replace.
//!
//! A step that writes only what differs merely reads a file that is up to date. So the list also has those that it has found
//! outside the project, where nothing else would notice an edit (`late_builds`).

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The list, in the build's directory. A null byte follows each path.
const LIST_FILE: &str = "files-of-steps";
/// The folders whose files always seem new.
const KERNEL_FOLDERS: [&str; 2] = ["/proc", "/sys"];

/// Adds to the list of the build in `folder`. Several steps may do so at once.
pub(crate) fn note(folder: &Path, files: Vec<PathBuf>) -> io::Result<()> {
    let known = read(folder);
    let is_new = |file: &PathBuf| {
        !known.contains(file)
            && !file.starts_with(folder)
            && !KERNEL_FOLDERS.iter().any(|it| file.starts_with(it))
    };
    let new = files.into_iter().filter(is_new);
    let text = String::from_iter(new.map(|file| format!("{}\0", file.display())));
    let mut list = File::options()
        .append(true)
        .create(true)
        .open(folder.join(LIST_FILE))?;
    list.write_all(text.as_bytes())
}

pub(super) fn read(folder: &Path) -> BTreeSet<PathBuf> {
    let text = fs::read_to_string(folder.join(LIST_FILE)).unwrap_or_default();
    text.split_terminator('\0').map(PathBuf::from).collect()
}
