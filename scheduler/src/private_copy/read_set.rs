//! All that a run has learnt about the user's files. Its changes follow from that, so they are right only
//! while it holds, as a transaction's are under optimistic concurrency control.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::path::{Path, PathBuf};

use super::id_of;
use super::originals::{changed_ns, is_unchanged};

#[derive(Default)]
pub(super) struct ReadSet {
    /// Each path as the run first found it, with `None` for a free name.
    found: BTreeMap<PathBuf, Option<Metadata>>,
    /// The directories whose entries it may have read.
    listed: BTreeSet<PathBuf>,
}

impl ReadSet {
    pub(super) fn add(&mut self, path: &Path, file: Option<&Metadata>) {
        if !self.found.contains_key(path) {
            self.found.insert(path.to_owned(), file.cloned());
        }
    }

    pub(super) fn add_listing(&mut self, directory: &Path) {
        self.listed.insert(directory.to_owned());
    }

    /// Returns the paths at which the run would now find something else.
    pub(super) fn outdated(&self) -> impl Iterator<Item = &Path> {
        let outdated = self.found.iter().filter(|(path, before)| {
            match (before, path.symlink_metadata().ok()) {
                (Some(before), Some(now))
                    if before.is_file() || before.is_symlink() || self.listed.contains(*path) =>
                {
                    !is_unchanged(before, &now)
                }
                // A directory on the way, a device or a pipe has new times whenever anybody uses it.
                (Some(before), Some(now)) => id_of(before) != id_of(&now),
                (before, now) => before.is_some() || now.is_some(),
            }
        });
        outdated.map(|(path, _)| path.as_path())
    }

    /// Returns the files and links that had changed since a date when the run found them.
    pub(super) fn newer_than(&self, date_ns: u64) -> impl Iterator<Item = &Path> {
        let is_newer = move |file: &Metadata| {
            (file.is_file() || file.is_symlink()) && changed_ns(file) >= i128::from(date_ns)
        };
        let newer = self
            .found
            .iter()
            .filter(move |(_, file)| file.as_ref().is_some_and(is_newer));
        newer.map(|(path, _)| path.as_path())
    }
}
