//! The private entries of the user's directories.
//!
//! A directory whose entries may change gets a *shadow* in the store. Before a call removes, moves or
//! replaces one of the user's files, the shadow gets a *placeholder* for it: an empty file of the same
//! type and name, which stands for the original wherever it is moved. So neither needs a copy. A name that
//! has been *admitted* like this is free if the shadow lacks it.

use std::collections::{BTreeSet, HashMap};
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::copies::copy_attributes;
use super::originals::Original;
use super::store::Store;
use super::{FileId, Identity, id_of};
use crate::sys::files;

/// The file that keeps the placeholder of a directory from being empty.
const FILLER: &str = "filler";
/// The least number of open placeholders at which the removed ones are closed.
const N_HELD_MIN: usize = 64;

pub(super) struct Shadow {
    pub(super) folder: PathBuf,
    pub(super) admitted: BTreeSet<OsString>,
    /// `true` if all names are admitted, so that the folder can be listed.
    pub(super) is_complete: bool,
}

/// The shadows and placeholders of one execution.
#[derive(Default)]
pub(super) struct Shadows {
    by_original: HashMap<PathBuf, Shadow>,
    /// The path of each shadow's original, by the shadow's folder.
    originals: HashMap<PathBuf, PathBuf>,
    /// The identity of each shadow's original, by the shadow's own.
    identities: HashMap<FileId, Identity>,
    /// The path of each placeholder's original.
    placeholders: HashMap<FileId, PathBuf>,
    /// The placeholders that a call may have moved or removed, by their originals. They are open, so that
    /// their inodes are not reused, and the kernel can tell where they are.
    held: HashMap<PathBuf, File>,
    n_held_after_sweep: usize,
    removed: BTreeSet<PathBuf>,
    pub(super) new_inodes: Vec<u64>,
}

/// The place of one of the user's files in the private copy.
pub(super) enum Place {
    /// It is still in its directory, under its name.
    Unmoved,
    /// Its placeholder has this path.
    At(PathBuf),
    Removed,
}

impl Shadows {
    pub(super) fn of(&self, directory: &Path) -> Option<&Shadow> {
        self.by_original.get(directory)
    }

    /// Returns the directories that have a shadow, in order.
    pub(super) fn directories(&self) -> BTreeSet<PathBuf> {
        self.by_original.keys().cloned().collect()
    }

    pub(super) fn original_of_folder(&self, folder: &Path) -> Option<&Path> {
        self.originals.get(folder).map(PathBuf::as_path)
    }

    /// Returns the path of the original, if a private file is a placeholder.
    pub(super) fn original_of_placeholder(&self, file: &Metadata) -> Option<&Path> {
        self.placeholders.get(&id_of(file)).map(PathBuf::as_path)
    }

    pub(super) fn identity(&self, id: FileId) -> Option<Identity> {
        self.identities.get(&id).copied()
    }

    /// Returns a directory's shadow, which is made if there is none.
    pub(super) fn ensure(
        &mut self,
        store: &mut Store,
        directory: &Path,
        original: &Metadata,
    ) -> io::Result<&mut Shadow> {
        if !self.by_original.contains_key(directory) {
            let folder = store.new_transient_path(Some(original.dev()));
            fs::create_dir(&folder)?;
            let opened = File::open(&folder)?;
            copy_attributes(None, original, &opened)?;
            let id = id_of(&opened.metadata()?);
            // As on overlayfs, one link says that the number of subdirectories is unknown.
            self.identities.insert(id, Identity::of(original, 1));
            self.new_inodes.push(id.1);
            self.originals.insert(folder.clone(), directory.to_owned());
            let shadow = Shadow {
                folder,
                admitted: BTreeSet::new(),
                is_complete: false,
            };
            self.by_original.insert(directory.to_owned(), shadow);
        }
        Ok((self.by_original.get_mut(directory)).expect("it has just been made"))
    }

    /// Lets a directory's shadow decide about a name from now on. `original` is the file of that name.
    pub(super) fn admit(
        &mut self,
        directory: &Path,
        name: &OsStr,
        original: Option<&Original>,
    ) -> io::Result<()> {
        let shadow = (self.by_original.get_mut(directory)).expect("the caller has made it");
        if !shadow.admitted.insert(name.to_owned()) {
            return Ok(());
        }
        let (Some(original), path) = (original, shadow.folder.join(name)) else {
            return Ok(());
        };
        let created = with_access(&shadow.folder, || {
            match &original.target {
                Some(target) => {
                    return files::create_link_like(target, &path, &original.metadata)
                        .map(|()| None);
                }
                None if original.metadata.is_dir() => fs::create_dir(&path)?,
                None => files::create_like(&path, &original.metadata)?,
            }
            path.symlink_metadata().map(Some)
        });
        match created {
            Ok(Some(file)) => _ = self.placeholders.insert(id_of(&file), directory.join(name)),
            // `mkstemp` chooses its name after the redirection.
            Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        Ok(())
    }

    /// Prepares a placeholder for a call that may move or remove it. A directory's is removed only if the
    /// directory `is_empty`.
    pub(super) fn hold(&mut self, path: &Path, original: &Path, is_empty: bool) -> io::Result<()> {
        if path.is_dir() {
            let filler = path.join(FILLER);
            match (is_empty, filler.exists()) {
                (true, true) => fs::remove_file(filler)?,
                (false, false) => drop(File::create(filler)?),
                _ => {}
            }
        }
        if !self.held.contains_key(original) {
            self.sweep();
            self.held.insert(original.to_owned(), files::hold(path)?);
        }
        Ok(())
    }

    /// Puts a working copy at `path`, in place of its placeholder if one is there.
    pub(super) fn place(&mut self, path: &Path, working: &Path) -> io::Result<()> {
        let folder = path.parent().expect("an entry has a directory");
        with_access(folder, || {
            if let Ok(placeholder) = path.symlink_metadata() {
                fs::remove_file(path)?;
                if let Some(original) = self.placeholders.remove(&id_of(&placeholder)) {
                    self.held.remove(&original);
                }
            }
            fs::hard_link(working, path)
        })
    }

    pub(super) fn place_of(&self, original: &Path) -> Place {
        match self.held.get(original) {
            Some(held) if is_removed(held) => Place::Removed,
            Some(held) => files::path_of(held).map_or(Place::Removed, Place::At),
            None if self.removed.contains(original) => Place::Removed,
            None => Place::Unmoved,
        }
    }

    /// Forgets everything. The store removes the folders.
    pub(super) fn reset(&mut self) {
        if !self.by_original.is_empty() {
            *self = Shadows::default();
        }
    }

    fn sweep(&mut self) {
        if self.held.len() < N_HELD_MIN + 2 * self.n_held_after_sweep {
            return;
        }
        self.held.retain(|original, held| {
            let removed = held.metadata().ok().filter(|file| file.nlink() == 0);
            if let Some(file) = &removed {
                self.placeholders.remove(&id_of(file));
                self.removed.insert(original.clone());
            }
            removed.is_none()
        });
        self.n_held_after_sweep = self.held.len();
    }
}

fn is_removed(file: &File) -> bool {
    file.metadata().is_ok_and(|file| file.nlink() == 0)
}

/// Adds an entry to a private directory, whatever its permissions, and without a change to its time.
fn with_access<T>(folder: &Path, mut add: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let before = folder.metadata()?;
    let added = match add() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            fs::set_permissions(folder, Permissions::from_mode(0o700))?;
            let added = add();
            fs::set_permissions(folder, before.permissions()).and(added)
        }
        added => added,
    };
    // A directory that the test has made unreadable has another time then.
    let _ = File::open(folder).and_then(|folder| folder.set_modified(before.modified()?));
    added
}
