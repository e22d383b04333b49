//! The user's files. Those of the project are remembered as the test first saw them, so that all
//! executions find the same ones while the user goes on editing.

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsString;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::mirror::Mirror;
use super::read_set::ReadSet;
use crate::private_folder::{CopyRequest, Keeping};

/// One of the user's files.
#[derive(Clone, Debug)]
pub(super) struct Original {
    pub(super) metadata: Metadata,
    /// The target, if this is a symbolic link.
    pub(super) target: Option<PathBuf>,
}

/// The user's files, by their canonical paths.
pub(super) struct Originals {
    request: CopyRequest,
    pub(super) mirror: Option<Mirror>,
    /// `false` once the test has turned out to need what others write.
    remembers_project: bool,
    /// The remembered files, with `None` for a free name.
    known: HashMap<OsString, Option<Original>>,
    listings: HashMap<OsString, BTreeSet<OsString>>,
    /// All that has been looked at, in the project or not, if the changes are to be kept.
    pub(super) read_set: Option<ReadSet>,
    /// The regular files that a step of a build has found outside the project.
    pub(super) outside: BTreeSet<PathBuf>,
}

impl Original {
    /// Reads a file's present state.
    pub(super) fn read(path: &Path) -> io::Result<Option<Original>> {
        let read = path.symlink_metadata().and_then(|metadata| {
            let target = metadata.is_symlink().then(|| path.read_link());
            Ok(Original {
                target: target.transpose()?,
                metadata,
            })
        });
        match read {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        }
    }

    /// Returns `true` if the file at `path` is this one, and has not changed.
    pub(super) fn is_at(&self, path: &Path) -> bool {
        (path.symlink_metadata()).is_ok_and(|now| is_unchanged(&self.metadata, &now))
    }
}

impl Originals {
    pub(super) fn new(request: &CopyRequest) -> io::Result<Originals> {
        Ok(Originals {
            request: request.clone(),
            mirror: Mirror::of(request)?,
            remembers_project: true,
            known: HashMap::new(),
            listings: HashMap::new(),
            read_set: (request.keeping == Keeping::Now).then(ReadSet::default),
            outside: BTreeSet::new(),
        })
    }

    pub(super) fn is_in_project(&self, path: &Path) -> bool {
        path.starts_with(&self.request.project) && !self.request.is_built(path)
    }

    pub(super) fn is_in_mirror(&self, path: &Path) -> bool {
        (self.mirror.as_ref()).is_some_and(|mirror| mirror.contains(path))
    }

    /// Returns `true` if the file at a path stays for the test as it was when the test first saw it.
    pub(super) fn remembers(&self, path: &Path) -> bool {
        self.remembers_project && self.is_in_project(path)
    }

    /// Returns `true` if such a file or listing is no longer as it is remembered.
    pub(super) fn have_changed(&self) -> bool {
        let mut known = self
            .known
            .iter()
            .filter(|(path, _)| self.remembers(path.as_ref()));
        known.any(|(path, original)| match original {
            Some(own) if own.metadata.is_dir() && !self.listings.contains_key(path) => false,
            Some(_) if self.is_in_mirror(path.as_ref()) => false,
            Some(own) => !own.is_at(path.as_ref()),
            None => Path::new(path).symlink_metadata().is_ok(),
        })
    }

    /// Returns the project's files that the test has found or listed, with their inodes.
    pub(super) fn found(&self) -> impl Iterator<Item = (PathBuf, u64)> {
        let known = self
            .known
            .iter()
            .filter_map(|(path, file)| Some((PathBuf::from(path), file.as_ref()?.metadata.ino())));
        let names = self.listings.iter().flat_map(|(directory, names)| {
            names
                .iter()
                .map(move |name| Path::new(directory).join(name))
        });
        // A file that has gone already gets an inode that none has.
        let listed = names.map(|path| {
            let inode = path.symlink_metadata().map_or(0, |file| file.ino());
            (path, inode)
        });
        known
            .chain(listed)
            .filter(|(path, _)| self.is_in_project(path))
    }

    pub(super) fn forget(&mut self) {
        self.remembers_project = false;
        self.known.clear();
        self.listings.clear();
    }

    pub(super) fn get(&mut self, path: &Path) -> io::Result<Option<Original>> {
        if let Some(known) = self.known.get(path.as_os_str()) {
            return Ok(known.clone());
        }
        let listing = (path.parent()).and_then(|parent| self.listings.get(parent.as_os_str()));
        let is_listed = listing
            .zip(path.file_name())
            .map(|(names, name)| names.contains(name));
        // A name that is too long is an error even there.
        let original = (Original::read(path)?.filter(|_| is_listed != Some(false)))
            .or_else(|| self.mirror.as_ref()?.original_at(path));
        if let Some(read_set) = &mut self.read_set {
            read_set.add(path, original.as_ref().map(|file| &file.metadata));
        }
        let is_file = original
            .as_ref()
            .is_some_and(|file| file.metadata.is_file());
        if is_file && self.request.keeping == Keeping::OnlyBuild && !self.is_in_project(path) {
            self.outside.insert(path.to_owned());
        }
        let is_directory = original.as_ref().is_some_and(|file| file.metadata.is_dir());
        if is_directory || self.remembers(path) {
            self.remember(path, original.clone());
        }
        Ok(original)
    }

    pub(super) fn remember(&mut self, path: &Path, original: Option<Original>) {
        self.known.insert(path.into(), original);
    }

    /// Returns the names in a directory.
    pub(super) fn names(&mut self, directory: &Path) -> io::Result<BTreeSet<OsString>> {
        if let Some(names) = self.listings.get(directory.as_os_str()) {
            return Ok(names.clone());
        }
        self.note_listing(directory);
        let names = match (names_in(directory), self.further_names(directory)) {
            (own, Some(further)) => &own.unwrap_or_default() | &further,
            (own, None) => own?,
        };
        if self.remembers(directory) {
            self.listings.insert(directory.into(), names.clone());
        }
        Ok(names)
    }

    /// Remembers the names in a directory of the project. Returns `false` if it has others by now.
    pub(super) fn has_same_names(&mut self, directory: &Path) -> io::Result<bool> {
        if self
            .further_names(directory)
            .is_some_and(|names| !names.is_empty())
        {
            return Ok(false);
        } else if !self.remembers(directory) {
            self.note_listing(directory);
            return Ok(true);
        }
        if !self.listings.contains_key(directory.as_os_str()) {
            self.names(directory)?;
        }
        Ok(self
            .get(directory)?
            .is_none_or(|folder| folder.is_at(directory)))
    }

    fn further_names(&self, directory: &Path) -> Option<BTreeSet<OsString>> {
        self.mirror.as_ref()?.further_names(directory)
    }

    fn note_listing(&mut self, directory: &Path) {
        if let Some(read_set) = &mut self.read_set {
            read_set.add_listing(directory);
        }
    }
}

pub(super) fn names_in(directory: &Path) -> io::Result<BTreeSet<OsString>> {
    let entries = fs::read_dir(directory)?;
    entries.map(|entry| Ok(entry?.file_name())).collect()
}

/// Returns `true` if two states are of one file, to which nothing has happened in between.
pub(super) fn is_unchanged(before: &Metadata, after: &Metadata) -> bool {
    let state = |file: &Metadata| {
        let times = (file.mtime(), file.mtime_nsec(), changed_ns(file));
        (super::id_of(file), file.len(), file.mode(), times)
    };
    state(before) == state(after)
}

/// Returns the time of the last change to a file or its attributes, which no program can set.
pub(super) fn changed_ns(file: &Metadata) -> i128 {
    i128::from(file.ctime()) * 1_000_000_000 + i128::from(file.ctime_nsec())
}
