//! The net effect of an execution on the user's files. A file that the test has moved away and back, or
//! has written and repaired, is unchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::PrivateCopy;
use super::lookup::{Entry, Node};
use super::shadows::Place;
use crate::private_folder::Keeping;

/// The number of paths that are compared. A test may move a huge folder in each execution.
const N_PATHS_MAX: usize = 20_000;

/// The differences between the private copy and the originals.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(super) by_path: BTreeMap<PathBuf, Change>,
    /// `true` if some paths were not compared.
    pub(crate) is_cut: bool,
    /// The user's files that the test has locked, or opened for writing.
    pub(super) claimed: BTreeSet<PathBuf>,
    /// A directory that has been moved, or removed and not made again.
    pub(super) lost_directory: Option<PathBuf>,
    n_compared: usize,
}

/// The difference at one path.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) scope: Scope,
    pub(super) before: Option<Version>,
    pub(super) after: Option<Version>,
    /// `true` if only the time differs. That comes back beside an update, and is none itself.
    is_touch: bool,
}

/// A file as it was, or as the test has left it.
#[derive(Debug)]
pub(super) struct Version {
    pub(super) metadata: Metadata,
    /// The target, if this is a symbolic link.
    pub(super) target: Option<PathBuf>,
    /// The file that has the content, until the next reset.
    pub(super) content: PathBuf,
}

/// The kind of place in which a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Project,
    /// Git's own files.
    Repository,
    /// Git's index, which even `git status` rewrites, to note the times of files.
    Index,
    /// A place for what tools can make again, such as the target directory.
    Cache,
    Outside,
}

impl Changes {
    /// Returns `true` if nothing has changed but what git notes for its own speed.
    pub(crate) fn is_empty(&self) -> bool {
        !self.is_cut
            && self
                .by_path
                .values()
                .all(|change| change.scope == Scope::Index)
    }

    /// Returns `true` if a file has changed or has been opened for writing, even to get the same content.
    pub(crate) fn has_written(&self) -> bool {
        !self.is_empty() || !self.claimed.is_empty()
    }

    /// Returns the paths for which that holds.
    pub(crate) fn written(&self) -> impl Iterator<Item = &PathBuf> {
        let changed = (self.by_path.iter()).filter(|(_, change)| change.scope != Scope::Index);
        changed.map(|(path, _)| path).chain(&self.claimed)
    }

    /// Returns the changed paths in a scope.
    pub(crate) fn paths(&self, scope: Scope) -> impl Iterator<Item = &Path> {
        let changes = self
            .by_path
            .iter()
            .filter(move |(_, own)| own.scope == scope);
        changes.map(|(path, _)| path.as_path())
    }

    /// Returns the changed files that the project had. New files alone are taken for litter.
    pub(crate) fn updated(&self) -> impl Iterator<Item = &Path> {
        (self.paths(Scope::Project))
            .filter(|path| self.by_path[*path].before.is_some() && !self.by_path[*path].is_touch)
    }
}

impl PrivateCopy {
    /// Compares the copy with the originals, after an execution whose processes have ended.
    pub(crate) fn changes(&mut self) -> Changes {
        let paths = self.touched_paths();
        let mut changes = Changes::default();
        let claimed = self
            .copies
            .changed()
            .map(Path::to_owned)
            .chain(self.locked.iter().cloned());
        for path in Vec::from_iter(claimed) {
            if self.scope_of(&path) != Scope::Cache {
                changes.claimed.insert(path);
            }
        }
        for path in paths {
            if !changes.by_path.contains_key(&path) {
                let after = self.entry_at(&path);
                // What cannot be read cannot be kept either.
                changes.is_cut |= after
                    .and_then(|after| self.compare(&path, after, &mut changes))
                    .is_err()
                    && self.scope_of(&path) != Scope::Cache;
            }
        }
        changes
    }

    /// Returns the paths at and below which the execution may have changed something.
    pub(super) fn touched_paths(&self) -> BTreeSet<PathBuf> {
        let mut paths = BTreeSet::from_iter(self.copies.changed().map(Path::to_owned));
        for directory in self.shadows.directories() {
            let shadow = self
                .shadows
                .of(&directory)
                .expect("it has just been listed");
            let created = super::originals::names_in(&shadow.folder).unwrap_or_default();
            paths.extend(
                created
                    .union(&shadow.admitted)
                    .map(|name| directory.join(name)),
            );
            paths.insert(directory);
        }
        paths
    }

    /// Adds the paths below those at which one of the user's directories has arrived.
    pub(super) fn add_moved_paths(&mut self, paths: &mut BTreeSet<PathBuf>) -> io::Result<()> {
        let mut open = Vec::from_iter(paths.iter().cloned());
        while let Some(path) = open.pop() {
            if let Some(Entry { node, metadata, .. }) = self.entry_at(&path)?
                && metadata.is_dir()
                && matches!(&node, Node::Original(original) if *original != path)
            {
                let below = self.names(&node)?.into_iter().map(|name| path.join(name));
                open.extend(below.filter(|path| paths.insert(path.clone())));
            }
            if paths.len() > N_PATHS_MAX {
                return Err(io::Error::other("there are too many"));
            }
        }
        Ok(())
    }

    /// Returns the private file or directory with the content that a path has now, if it has one.
    pub(super) fn private_content(&mut self, path: &Path) -> io::Result<Option<PathBuf>> {
        Ok(match self.entry_at(path)? {
            Some(Entry {
                node: Node::Own(own),
                ..
            }) => Some(own),
            Some(file) if file.metadata.is_file() => {
                let original = file.node.path().to_owned();
                Some(self.last_version(file)?.content).filter(|content| *content != original)
            }
            _ => None,
        })
    }

    /// Returns the file at a path of the copy, without following any link.
    fn entry_at(&mut self, path: &Path) -> io::Result<Option<Entry>> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return self.original(path.to_owned());
        };
        match self.entry_at(parent)? {
            Some(parent) if parent.metadata.is_dir() => self.child(&parent.node, name, &mut false),
            _ => Ok(None),
        }
    }

    fn compare(
        &mut self,
        path: &Path,
        after: Option<Entry>,
        changes: &mut Changes,
    ) -> io::Result<()> {
        let scope = self.scope_of(path);
        if matches!(self.locate(path), Node::Own(_)) || scope == Scope::Cache {
            return Ok(());
        }
        changes.n_compared += 1;
        if changes.n_compared > N_PATHS_MAX {
            changes.is_cut = true;
            return Ok(());
        }

        let before = self.original_at(path)?;
        let is_same_node =
            before.as_ref().map(|entry| &entry.node) == after.as_ref().map(|entry| &entry.node);
        let is_directory = |entry: &&Entry| entry.metadata.is_dir();
        let directories = [&before, &after].map(|entry| {
            entry
                .as_ref()
                .filter(is_directory)
                .map(|entry| entry.node.clone())
        });
        let is_moved = !is_same_node && matches!(self.shadows.place_of(path), Place::At(_));
        if directories[0].is_some() && (directories[1].is_none() || is_moved) {
            changes
                .lost_directory
                .get_or_insert_with(|| path.to_owned());
        }
        // A name that has got a file of its own must not follow later changes of the other names.
        let is_unlinked = !is_same_node
            && (before.as_ref())
                .is_some_and(|entry| entry.metadata.is_file() && entry.metadata.nlink() > 1);
        let old = before.map(|entry| self.first_version(entry));
        let new = after.map(|entry| self.last_version(entry)).transpose()?;

        let differs = is_unlinked || differ(old.as_ref(), new.as_ref());
        let time = |version: &Option<Version>| {
            version
                .as_ref()
                .filter(|file| file.metadata.is_file())?
                .metadata
                .modified()
                .ok()
        };
        let is_kept = scope == Scope::Project && self.request.keeping == Keeping::Now;
        if differs || (is_kept && time(&old) != time(&new)) {
            let change = Change {
                scope,
                before: old,
                after: new,
                is_touch: !differs,
            };
            changes.by_path.insert(path.to_owned(), change);
        }
        // The changes within a directory that has stayed are among those of its shadow.
        if is_same_node {
            return Ok(());
        }

        let mut names = BTreeSet::<OsString>::new();
        if directories[0].is_some() {
            names.extend(self.originals.names(path)?);
        }
        if let Some(directory) = &directories[1] {
            names.extend(self.names(directory)?);
        }
        for name in names {
            let after = match &directories[1] {
                Some(directory) => self.child(directory, &name, &mut false)?,
                None => None,
            };
            self.compare(&path.join(name), after, changes)?;
        }
        Ok(())
    }

    /// Returns the user's file at a path, unless a link or a file is in place of a directory above it.
    fn original_at(&mut self, path: &Path) -> io::Result<Option<Entry>> {
        let parent = path
            .parent()
            .map(|parent| self.original_at(parent))
            .transpose()?;
        match parent.is_none_or(|parent| parent.is_some_and(|folder| folder.metadata.is_dir())) {
            true => self.original(path.to_owned()),
            false => Ok(None),
        }
    }

    fn first_version(&mut self, entry: Entry) -> Version {
        let content = match self.copies.find(entry.node.path(), &entry.metadata) {
            Some(copy_idx) => self.copies.get(copy_idx).first_content(),
            None => entry.node.path(),
        };
        Version {
            content: content.to_owned(),
            metadata: entry.metadata,
            target: entry.target,
        }
    }

    fn last_version(&mut self, entry: Entry) -> io::Result<Version> {
        let path = entry.node.path();
        let copy = self
            .copies
            .find(path, &entry.metadata)
            .map(|copy_idx| self.copies.get(copy_idx));
        let private = match (&entry.node, copy, self.shadows.of(path)) {
            (Node::Own(own), ..) => own.clone(),
            (_, Some(copy), _) if copy.is_changed => copy.working.clone(),
            (_, _, Some(shadow)) => shadow.folder.clone(),
            _ => return Ok(self.first_version(entry)),
        };
        Ok(Version {
            metadata: private.symlink_metadata()?,
            target: entry.target,
            content: private,
        })
    }

    pub(super) fn scope_of(&mut self, path: &Path) -> Scope {
        let (request, is_in_project) = (&self.request, self.originals.is_in_project(path));
        if path.ends_with(".rustc_info.json")
            || request.caches.iter().any(|cache| path.starts_with(cache))
        {
            return Scope::Cache;
        }
        let mut in_project = path
            .ancestors()
            .skip(1)
            .take_while(|above| *above != request.project);
        // Cargo marks its target directories like this, such as that of a fixture.
        let is_tagged = |folder: &Path| {
            matches!(
                self.originals.get(&folder.join("CACHEDIR.TAG")),
                Ok(Some(_))
            )
        };
        let is_cached = match is_in_project {
            true => path != request.project && in_project.any(is_tagged),
            false => request.is_built(path),
        };
        let is_in_git = path
            .ancestors()
            .any(|above| above.ends_with(".git") && above.exists());
        match () {
            // A file there may be the backup of one that the run replaces, or the output of a build script.
            () if is_cached && request.keeping.is_as_under_cargo() => Scope::Outside,
            () if is_cached => Scope::Cache,
            () if is_in_git && path.ends_with("index") => Scope::Index,
            () if is_in_git => Scope::Repository,
            () if is_in_project => Scope::Project,
            () => Scope::Outside,
        }
    }
}

/// Returns `true` if two versions differ in more than their times.
fn differ(before: Option<&Version>, after: Option<&Version>) -> bool {
    let (Some(before), Some(after)) = (before, after) else {
        return before.is_some() || after.is_some();
    };
    before.metadata.mode() != after.metadata.mode()
        || before.target != after.target
        || (before.metadata.is_file() && !have_same_content(before, after))
}

fn have_same_content(file: &Version, other: &Version) -> bool {
    let has_same_size = other.metadata.is_file() && file.metadata.len() == other.metadata.len();
    file.content == other.content
        || (has_same_size && have_same_bytes(&file.content, &other.content).unwrap_or(false))
}

fn have_same_bytes(first: &Path, second: &Path) -> io::Result<bool> {
    const BUFFER_BYTES: usize = 64 << 10;
    let mut first = BufReader::with_capacity(BUFFER_BYTES, File::open(first)?);
    let mut second = BufReader::with_capacity(BUFFER_BYTES, File::open(second)?);
    loop {
        let (a, b) = (first.fill_buf()?, second.fill_buf()?);
        let length = a.len().min(b.len());
        if length == 0 || a[..length] != b[..length] {
            return Ok(a.is_empty() && b.is_empty());
        }
        first.consume(length);
        second.consume(length);
    }
}
