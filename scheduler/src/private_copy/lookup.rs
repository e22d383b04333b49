//! The resolution of a path in the private copy, as path_resolution(7) describes it.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs::Metadata;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::originals::{Original, names_in};
use super::shadows::Place;
use super::{Access, PrivateCopy, Refusal};
use crate::private_folder::Keeping;
use crate::sys::files::{ELOOP, ENOENT, ENOTDIR};

/// The number of symbolic links that Linux follows in one path.
const N_LINKS_MAX: usize = 40;
/// The number of names that become shortcuts. A process compares each path with all of them.
const N_OWN_NAMES_MAX: usize = 32;
/// The directories whose files are the kernel's, and hold no data.
const KERNEL_FOLDERS: [&str; 2] = ["/proc", "/sys"];

/// A file of the private copy, with its path in the real file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Node {
    /// One of the user's files, which may have a copy or a shadow.
    Original(PathBuf),
    /// A file that calls may change where it is: the test's own, or the kernel's.
    Own(PathBuf),
}

/// A file that exists in the private copy.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) node: Node,
    pub(super) metadata: Metadata,
    /// The target, if this is a symbolic link.
    pub(super) target: Option<PathBuf>,
    /// The path of its placeholder, if it was found through one.
    pub(super) placeholder: Option<PathBuf>,
}

/// The end of a path.
pub(super) struct Found {
    /// The directory and the last name, unless that is `.` or `..`, or the file was reached through /proc.
    pub(super) name: Option<(Node, OsString)>,
    pub(super) entry: Option<Entry>,
    /// `true` if the kernel might take the path elsewhere.
    pub(super) is_diverted: bool,
}

impl Node {
    pub(super) fn path(&self) -> &Path {
        match self {
            Node::Original(path) | Node::Own(path) => path,
        }
    }
}

impl Entry {
    fn new(node: Node, file: Original) -> Entry {
        Entry {
            node,
            metadata: file.metadata,
            target: file.target,
            placeholder: None,
        }
    }
}

impl PrivateCopy {
    /// Returns the absolute path, without symbolic links, under which the test knows a file.
    pub(crate) fn real_name(
        &mut self,
        process: i32,
        access: Access<'_>,
    ) -> Result<PathBuf, Refusal> {
        let found = self.walk(process, access)?;
        match &found.entry {
            Some(entry) if ends_in_slash(access.path) && !entry.metadata.is_dir() => {
                Err(Refusal::Errno(ENOTDIR))
            }
            Some(_) => self.name_of_found(&found).ok_or(Refusal::Errno(ENOENT)),
            None => Err(Refusal::Errno(ENOENT)),
        }
    }

    /// Like [`PrivateCopy::real_name`], for a report. The file and its directory need not exist.
    pub(crate) fn name(&mut self, process: i32, access: Access<'_>) -> PathBuf {
        let name = self
            .walk(process, access)
            .ok()
            .and_then(|found| self.name_of_found(&found));
        name.unwrap_or_else(|| {
            let base = self
                .name_of(&self.locate(access.base))
                .unwrap_or(access.base.into());
            base.join(access.path).components().collect()
        })
    }

    pub(super) fn name_of_found(&self, found: &Found) -> Option<PathBuf> {
        match &found.name {
            Some((directory, name)) => Some(self.name_of(directory)?.join(name)),
            None => self.name_of(&found.entry.as_ref()?.node),
        }
    }

    /// Follows a path for the process with this id.
    pub(super) fn walk(&mut self, process: i32, access: Access<'_>) -> Result<Found, Refusal> {
        let mut found = Found {
            name: None,
            entry: None,
            is_diverted: false,
        };
        let start = match access.path.has_root() {
            true => Path::new("/"),
            false => access.base,
        };
        self.jump(start, &mut found)?;

        let mut names = reversed_names(access.path);
        let follows =
            access.follows || (ends_in_slash(access.path) && !access.intent.concerns_entry());
        let mut n_links = 0;
        while let Some(name) = names.pop() {
            let directory = match found.entry.take() {
                Some(entry) if entry.metadata.is_dir() => entry,
                Some(_) => return Err(Refusal::Errno(ENOTDIR)),
                None => return Err(Refusal::Errno(ENOENT)),
            };
            found.name = None;
            if name == "." {
                found.entry = Some(directory);
                continue;
            } else if name == ".." {
                self.leave(&directory.node, &mut found)?;
                continue;
            }

            found.entry = self.child(&directory.node, &name, &mut found.is_diverted)?;
            found.name = Some((directory.node.clone(), name));
            let Some(link) = (found.entry)
                .take_if(|entry| entry.target.is_some() && (follows || !names.is_empty()))
            else {
                continue;
            };
            n_links += 1;
            if n_links > N_LINKS_MAX {
                return Err(Refusal::Errno(ELOOP));
            }
            found.name = None;
            // The user may have pointed a remembered link elsewhere, and those of a mirror are not on the disk.
            found.is_diverted |= matches!(&link.node, Node::Original(path)
                if access.intent.changes() || path.starts_with(&self.request.project)
                    || self.originals.is_in_mirror(path));
            names.extend(self.follow(process, link, directory, &mut found)?);
        }
        Ok(found)
    }

    /// Returns the file of this name in a directory.
    pub(super) fn child(
        &mut self,
        directory: &Node,
        name: &OsStr,
        is_diverted: &mut bool,
    ) -> io::Result<Option<Entry>> {
        let path = directory.path().join(name);
        if matches!(directory, Node::Own(_)) {
            if !self.store.is_root(directory.path()) {
                return self.own(path, is_diverted);
            }
            *is_diverted = true;
            let node = self.locate(&path);
            return self.entry(node);
        }
        if let Some(shadow) = self.shadows.of(directory.path()) {
            let is_admitted = shadow.admitted.contains(name);
            let in_shadow = shadow.folder.join(name);
            let private = self.own(in_shadow.clone(), is_diverted)?;
            let is_own = |own: &Entry| matches!(own.node, Node::Own(_)) && own.target.is_none();
            let own_names = &mut self.shortcuts.own_names;
            if is_admitted
                && private.as_ref().is_none_or(is_own)
                && own_names.len() < N_OWN_NAMES_MAX
                && own_names
                    .iter()
                    .all(|(known, _)| known.as_os_str() != path.as_os_str())
            {
                own_names.push((path.clone(), in_shadow));
            }
            if is_admitted || private.is_some() {
                *is_diverted = true;
                return Ok(private);
            }
        }
        self.original(path)
    }

    /// Returns the names that a directory may have. Some may be free.
    pub(super) fn names(&mut self, directory: &Node) -> io::Result<BTreeSet<OsString>> {
        let Node::Original(path) = directory else {
            return match self.store.is_root(directory.path()) {
                true => Ok(BTreeSet::new()),
                false => names_in(directory.path()),
            };
        };
        let mut names = self.originals.names(path)?;
        if let Some(shadow) = self.shadows.of(path) {
            names.retain(|name| !shadow.admitted.contains(name));
            names.extend(names_in(&shadow.folder)?);
        }
        Ok(names)
    }

    /// Returns the file that the kernel knows by this path.
    pub(super) fn locate(&self, path: &Path) -> Node {
        if let Some((top, rest)) = self.store.split(path) {
            let of_copy = || Some(self.copies.at(&top)?.original.as_path());
            return match self.shadows.original_of_folder(&top).or_else(of_copy) {
                Some(original) if rest.as_os_str().is_empty() => Node::Original(original.into()),
                _ => Node::Own(path.to_owned()),
            };
        }
        match path.ancestors().any(|above| self.is_own_root(above)) {
            true => Node::Own(path.to_owned()),
            false => Node::Original(path.to_owned()),
        }
    }

    /// Returns the path under which the test knows a file, unless that has been removed.
    pub(super) fn name_of(&self, node: &Node) -> Option<PathBuf> {
        let path = match node {
            Node::Original(original) => match self.shadows.place_of(original) {
                Place::Unmoved => original.clone(),
                Place::At(placeholder) => placeholder,
                Place::Removed => return None,
            },
            Node::Own(own) => own.clone(),
        };
        match (path.parent(), path.file_name()) {
            (Some(parent), Some(name)) => Some(self.name_of(&self.locate(parent))?.join(name)),
            _ => Some(path),
        }
    }

    /// Goes to the file that the kernel knows by this path.
    fn jump(&mut self, path: &Path, found: &mut Found) -> io::Result<()> {
        found.is_diverted |= self.store.split(path).is_some();
        found.entry = self.entry(self.locate(path))?;
        let is_removed = |entry: &mut Entry| {
            let place = self.shadows.place_of(entry.node.path());
            entry.metadata.is_dir() && matches!(place, Place::Removed)
        };
        found.entry.take_if(is_removed);
        Ok(())
    }

    /// Goes to the parent of a directory.
    fn leave(&mut self, directory: &Node, found: &mut Found) -> io::Result<()> {
        let path = match self.shadows.place_of(directory.path()) {
            Place::At(placeholder) => placeholder,
            _ => directory.path().to_owned(),
        };
        found.is_diverted |= path != directory.path();
        self.jump(path.parent().unwrap_or(&path), found)
    }

    /// Goes to the start of a symbolic link's target, and returns the target's reversed names.
    fn follow(
        &mut self,
        process: i32,
        link: Entry,
        directory: Entry,
        found: &mut Found,
    ) -> io::Result<Vec<OsString>> {
        let (path, mut target) = (link.node.path(), link.target.unwrap_or_default());
        if path == Path::new("/proc/self") || path == Path::new("/proc/thread-self") {
            target = process.to_string().into();
        } else if path.starts_with("/proc") && directory.node.path() != Path::new("/proc") {
            // Such a link leads to an open file, and its text is only that file's name (symlink(7)).
            if target.has_root() && !is_deleted(&target) {
                self.jump(&target, found)?;
            } else {
                let (metadata, target) = (path.metadata()?, None);
                found.entry = Some(Entry::new(link.node, Original { metadata, target }));
            }
            return Ok(Vec::new());
        }

        match target.has_root() {
            true => self.jump(Path::new("/"), found)?,
            false => found.entry = Some(directory),
        }
        Ok(reversed_names(&target))
    }

    fn entry(&mut self, node: Node) -> io::Result<Option<Entry>> {
        match node {
            Node::Original(path) => self.original(path),
            Node::Own(path) => self.own(path, &mut false),
        }
    }

    pub(super) fn original(&mut self, path: PathBuf) -> io::Result<Option<Entry>> {
        let file = self.originals.get(&path)?;
        let node = match self.is_own_root(&path) {
            true => Node::Own(path),
            false => Node::Original(path),
        };
        Ok(file.map(|file| Entry::new(node, file)))
    }

    /// Returns the file at a private path, or the original for which it is a placeholder.
    fn own(&mut self, path: PathBuf, is_diverted: &mut bool) -> io::Result<Option<Entry>> {
        let Some(file) = Original::read(&path)? else {
            return Ok(None);
        };
        let Some(original) = self.shadows.original_of_placeholder(&file.metadata) else {
            return Ok(Some(Entry::new(Node::Own(path), file)));
        };
        *is_diverted = true;
        let entry = self.original(original.to_owned())?;
        Ok(entry.map(|entry| Entry {
            placeholder: Some(path),
            ..entry
        }))
    }

    fn is_own_root(&self, path: &Path) -> bool {
        path.as_os_str() == self.store.temporary().as_os_str()
            || self.store.is_root(path)
            || (self.request.keeping == Keeping::OnlyBuild && self.is_real_in_build(path))
            || (KERNEL_FOLDERS.iter()).any(|folder| path.as_os_str() == *folder)
    }

    /// Returns `true` for a place that a step of a build shares with later ones. A script may generate
    /// code beside the sources that cargo has unpacked.
    fn is_real_in_build(&self, path: &Path) -> bool {
        let is_cache = self.request.caches.iter().any(|cache| cache == path);
        // The empty files are the locks of those directories.
        let is_shared = |file: Metadata| file.is_dir() || file.len() == 0;
        path == self.request.build || (is_cache && path.metadata().is_ok_and(is_shared))
    }
}

/// Returns `true` if the kernel's name of an open file says that the file has no name any more.
pub(super) fn is_deleted(name: &Path) -> bool {
    name.as_os_str().as_bytes().ends_with(b" (deleted)")
}

pub(super) fn ends_in_slash(path: &Path) -> bool {
    path.as_os_str().as_bytes().ends_with(b"/")
}

/// Returns the names of a path, from the last to the first. Unlike `Path::components`, it keeps `.`.
pub(super) fn reversed_names(path: &Path) -> Vec<OsString> {
    let names = path.as_os_str().as_bytes().rsplit(|byte| *byte == b'/');
    let names = names.filter(|name| !name.is_empty());
    names.map(|name| OsStr::from_bytes(name).into()).collect()
}
