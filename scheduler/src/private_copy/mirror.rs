//! The user's files as seen from the tool's temporary copy of a workspace, such as one with the code before a fix.
//!
//! That copy has little more than what git lists. But an ignored file, or one above the repository, may choose the tests'
//! database, and without it a test could empty the developer's own. So the copy lies in a *mirror* of the root
//! directory, in which a free name stands for the user's file of that path. These links exist only in private copies.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};

use super::originals::{Original, names_in};
use crate::private_folder::{CopyRequest, Part, PrivateFolder};

/// The names, besides those of Rust's source, with which today's code or its build would enter the copy.
const BUILD_NAMES: [&str; 6] = [
    ".cargo",
    ".cargo/config",
    ".cargo/config.toml",
    "Cargo.toml",
    "rust-toolchain",
    "rust-toolchain.toml",
];

pub(super) struct Mirror {
    /// The directory that stands for `/`.
    root: PathBuf,
    /// The status that all links show.
    link: Metadata,
}

impl Mirror {
    /// Returns the mirror that the project is in, if there is one. The store must have been made.
    pub(super) fn of(request: &CopyRequest) -> io::Result<Option<Mirror>> {
        let Some(root) = request.mirror.clone() else {
            return Ok(None);
        };
        let link = PrivateFolder::at(&request.folder).path(Part::Temporary);
        Ok(Some(Mirror {
            root,
            link: link.symlink_metadata()?,
        }))
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    /// Returns the link at a path that is free on the disk.
    pub(super) fn link_at(&self, path: &Path) -> Option<Original> {
        // Below a link, the files are the user's, under their own paths.
        let is_in_copy = self.contains(path) && path.parent()?.is_dir();
        Some(Original {
            metadata: self.link.clone(),
            target: Some(self.users_file(path).filter(|_| is_in_copy)?),
        })
    }

    /// Returns the names that a directory gains.
    pub(super) fn further_names(&self, directory: &Path) -> BTreeSet<OsString> {
        let users = self.users_file(directory);
        let mut names = (users.and_then(|users| names_in(&users).ok())).unwrap_or_default();
        names.retain(|name| {
            let path = directory.join(name);
            path.symlink_metadata().is_err() && self.users_file(&path).is_some()
        });
        names
    }

    /// Returns the regular file that a step of a build may read in place of a missing one.
    ///
    /// Such a step gets no links, because what it generates must stay in the copy for the next.
    pub(super) fn file_for_build(&self, path: &Path) -> Option<PathBuf> {
        // Cargo would ask today's repository for the files of a package.
        let is_gits = path.iter().any(|name| name == ".git");
        self.users_file(path)
            .filter(|file| !is_gits && file.is_file())
    }

    /// Returns the user's file for a path in the mirror, unless it could hide the old code.
    fn users_file(&self, path: &Path) -> Option<PathBuf> {
        let below = path.strip_prefix(&self.root).ok()?;
        let file = Path::new("/").join(below);
        let is_code = file.extension().is_some_and(|extension| extension == "rs")
            || BUILD_NAMES.iter().any(|name| file.ends_with(name));
        let is_built = || {
            let mut lacking = (path.ancestors().zip(file.ancestors()))
                .take_while(|(in_copy, _)| !in_copy.exists());
            lacking.any(|(_, users)| users.join("CACHEDIR.TAG").exists())
        };
        (!is_code && file.symlink_metadata().is_ok() && !is_built()).then_some(file)
    }
}
