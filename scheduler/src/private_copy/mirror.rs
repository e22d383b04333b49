//! The user's files as seen from the tool's temporary copy of a workspace, such as one with the code before a fix.
//!
//! That copy has little more than what git lists, but a test may need an ignored file, or one above the repository. So the
//! copy lies in a *mirror* of the root directory, in which a free name stands for the user's file of that path. This holds
//! only in private copies.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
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
    project: PathBuf,
    /// The files and directories of later commits, which `git checkout` would remove.
    later: BTreeSet<PathBuf>,
    /// The status that all links show.
    link: Metadata,
}

impl Mirror {
    /// Returns the mirror that the project is in, if there is one. The store must have been made.
    pub(super) fn of(request: &CopyRequest) -> io::Result<Option<Mirror>> {
        let Some(marker) = &request.mirror else {
            return Ok(None);
        };
        let later = fs::read(marker)?;
        let later = later.split(|byte| *byte == 0);
        let link = PrivateFolder::at(&request.folder).path(Part::Temporary);
        Ok(Some(Mirror {
            root: marker.with_file_name(""),
            project: request.project.clone(),
            later: later.map(|path| OsStr::from_bytes(path).into()).collect(),
            link: link.symlink_metadata()?,
        }))
    }

    pub(super) fn contains(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    /// Returns what stands at a path that is free on the disk: a directory of the project, or else a link to the user's file.
    pub(super) fn original_at(&self, path: &Path) -> Option<Original> {
        let users = self.users_file(path)?;
        let metadata = users.symlink_metadata().ok()?;
        // Git refuses a `HEAD` that is a link.
        let is_own = path.starts_with(&self.project) && !path.ends_with(".git");
        Some(match is_own && metadata.is_dir() {
            true => Original {
                metadata,
                target: None,
            },
            false => Original {
                metadata: self.link.clone(),
                // A link to a directory of the project must lead to the old one.
                target: Some(users.read_link().ok().filter(|_| is_own).unwrap_or(users)),
            },
        })
    }

    /// Returns the names that a directory gains, or `None` if the user has no such directory.
    pub(super) fn further_names(&self, directory: &Path) -> Option<BTreeSet<OsString>> {
        let mut names = names_in(&self.users_file(directory)?).ok()?;
        names.retain(|name| {
            let path = directory.join(name);
            path.symlink_metadata().is_err() && self.users_file(&path).is_some()
        });
        Some(names)
    }

    /// Returns the file or directory that a step of a build may read in place of a missing one.
    ///
    /// Such a step gets no links, because what it generates must stay in the copy for the next.
    pub(super) fn file_for_build(&self, path: &Path) -> Option<PathBuf> {
        let users = self.users_file(path)?;
        // Cargo would ask today's repository for the files of a package, and take today's directories for targets.
        let is_gits = path.iter().any(|name| name == ".git");
        let has_code = |names: BTreeSet<OsString>| names.iter().any(|name| is_rust(name.as_ref()));
        (!is_gits && !names_in(&users).is_ok_and(has_code)).then_some(users)
    }

    /// Makes the directory of a file that a step of a build writes, if that step has found the user's in its place.
    pub(super) fn make_parent_for_build(&self, path: &Path) -> io::Result<()> {
        let is_users = |parent: &&Path| {
            !parent.exists() && self.file_for_build(parent).is_some_and(|it| it.is_dir())
        };
        // With `..`, it could be made outside the mirror.
        let is_plain = path.iter().all(|name| name != "..");
        let parent = path.parent().filter(|_| is_plain).filter(is_users);
        parent.map_or(Ok(()), fs::create_dir_all)
    }

    /// Returns the user's file for a path in the mirror, unless it could hide the old code.
    fn users_file(&self, path: &Path) -> Option<PathBuf> {
        let below = path.strip_prefix(&self.root).ok()?;
        let file = Path::new("/").join(below);
        let is_code = is_rust(&file) || BUILD_NAMES.iter().any(|name| file.ends_with(name));
        let is_built = || {
            let mut lacking = (path.ancestors().zip(file.ancestors()))
                .take_while(|(in_copy, _)| !in_copy.exists());
            lacking.any(|(_, users)| users.join("CACHEDIR.TAG").exists())
        };
        (!is_code && !self.later.contains(path) && file.symlink_metadata().is_ok() && !is_built())
            .then_some(file)
    }
}

fn is_rust(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "rs")
}
