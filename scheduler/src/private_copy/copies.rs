//! The private content of the user's regular files.
//!
//! A file of the project is copied when it is first opened, and any other when it is first changed. All
//! later opens get that *working* copy, so a reader sees what a writer does. Before a change, a *pristine*
//! copy is made, from which the next execution gets a new working one.

use std::collections::HashMap;
use std::fs::{self, File, FileTimes, Metadata};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use super::originals::{changed_ns, is_unchanged};
use super::store::Store;
use super::{FileId, Identity, Refusal, Stop, id_of};
use crate::sys::files;

/// The number of bytes of the files that one execution may change. Every execution copies them again.
pub(super) const CHANGED_BYTES_MAX: u64 = 256 << 20;
/// The limits on the copies of files that are only read: the size of one, of all, and their number.
/// Further files are read where they are.
const READ_FILE_BYTES_MAX: u64 = 4 << 20;
const READ_BYTES_MAX: u64 = 64 << 20;
const N_READ_MAX: usize = 4_096;
/// The number of attempts to copy a file that another process is writing.
const N_ATTEMPTS: usize = 4;

/// The copies of one file.
pub(super) struct FileCopy {
    /// The path under which the original was copied, and its state at that time.
    pub(super) original: PathBuf,
    pub(super) metadata: Metadata,
    pub(super) working: PathBuf,
    /// The working copy's identity, while there is one.
    working_id: Option<FileId>,
    pristine: PathBuf,
    has_pristine: bool,
    /// `true` if this execution may have changed the working copy.
    pub(super) is_changed: bool,
    /// The number of the original's names that are links to the working copy in shadows.
    pub(super) n_placed: u64,
}

#[derive(Default)]
pub(super) struct Copies {
    all: Vec<FileCopy>,
    /// The positions in `all`, by the paths of originals and of working copies.
    by_path: HashMap<PathBuf, usize>,
    by_working_id: HashMap<FileId, usize>,
    /// Those of the originals with several names. Inodes are reused, so the key has a time too.
    by_original_id: HashMap<(FileId, i128), usize>,
    changed: Vec<usize>,
    n_changed_bytes: u64,
    n_read_bytes: u64,
    pub(super) new_inodes: Vec<u64>,
}

impl Copies {
    /// Returns the position of an original's copy, if it has one.
    pub(super) fn find(&self, path: &Path, original: &Metadata) -> Option<usize> {
        let of_other_name = || (self.by_original_id).get(&(id_of(original), changed_ns(original)));
        self.by_path.get(path).or_else(of_other_name).copied()
    }

    /// Returns the copy whose working file has this path.
    pub(super) fn at(&self, working: &Path) -> Option<&FileCopy> {
        Some(&self.all[*self.by_path.get(working)?])
    }

    /// Returns the file that has an original's content as it was copied.
    pub(super) fn first_content_of(&self, original: &Path) -> Option<&Path> {
        Some(self.all[*self.by_path.get(original)?].first_content())
    }

    pub(super) fn get(&mut self, copy_idx: usize) -> &mut FileCopy {
        &mut self.all[copy_idx]
    }

    /// Returns the paths of the originals that this execution may have changed.
    pub(super) fn changed(&self) -> impl Iterator<Item = &Path> {
        (self.changed.iter()).map(|copy_idx| self.all[*copy_idx].original.as_path())
    }

    /// Returns the paths of all originals that have a copy.
    pub(super) fn originals(&self) -> impl Iterator<Item = &Path> {
        self.all.iter().map(|copy| copy.original.as_path())
    }

    /// Returns `true`, and counts the file, if the limits allow a copy for reading.
    pub(super) fn reserve_for_reading(&mut self, original: &Metadata) -> bool {
        let fits = original.len() <= READ_FILE_BYTES_MAX
            && self.n_read_bytes + original.len() <= READ_BYTES_MAX
            && self.all.len() < N_READ_MAX;
        self.n_read_bytes += if fits { original.len() } else { 0 };
        fits
    }

    /// Returns `true` if a file may be copied only in case the test changes it.
    pub(super) fn is_small(&self, file: &Metadata) -> bool {
        file.len() <= READ_FILE_BYTES_MAX && self.n_changed_bytes <= READ_BYTES_MAX
    }

    /// Returns `true` if this execution may still change a file of this size.
    pub(super) fn has_room_for(&self, file: &Metadata) -> bool {
        self.n_changed_bytes + n_data_bytes(file) <= CHANGED_BYTES_MAX
    }

    /// Copies an original from a directory on `device`, and returns the copy's position.
    pub(super) fn add(&mut self, store: &mut Store, path: &Path, device: u64) -> io::Result<usize> {
        let working = store.new_path(device);
        let mut n_attempts = 1;
        let metadata = loop {
            let (metadata, is_whole) = copy_file(path, &working)?;
            if is_whole || n_attempts == N_ATTEMPTS {
                break metadata;
            }
            fs::remove_file(&working)?;
            n_attempts += 1;
        };

        let copy_idx = self.all.len();
        self.by_path.insert(path.to_owned(), copy_idx);
        self.by_path.insert(working.clone(), copy_idx);
        if metadata.nlink() > 1 {
            let key = (id_of(&metadata), changed_ns(&metadata));
            self.by_original_id.insert(key, copy_idx);
        }
        self.all.push(FileCopy {
            original: path.to_owned(),
            metadata,
            working,
            working_id: None,
            pristine: store.new_path(device),
            has_pristine: false,
            is_changed: false,
            n_placed: 0,
        });
        self.note_working(copy_idx)?;
        Ok(copy_idx)
    }

    /// Returns the path of a working copy, and makes that again if the last execution has changed it.
    pub(super) fn working(&mut self, copy_idx: usize) -> Result<PathBuf, Refusal> {
        let copy = &self.all[copy_idx];
        let (working, original) = (copy.working.clone(), copy.original.clone());
        if copy.working_id.is_none() {
            copy_file(&copy.pristine, &working)
                .and_then(|_| self.note_working(copy_idx))
                .map_err(|error| Refusal::not_copied(&original, &error))?;
        }
        Ok(working)
    }

    /// Like [`Copies::working`], before a change.
    pub(super) fn change(&mut self, copy_idx: usize) -> Result<PathBuf, Refusal> {
        let copy = &self.all[copy_idx];
        if copy.is_changed {
            return Ok(copy.working.clone());
        }
        if !self.has_room_for(&copy.metadata) {
            return Err(Refusal::Stop(Stop::TooLarge(copy.original.clone())));
        }
        let working = self.working(copy_idx)?;
        let copy = &mut self.all[copy_idx];
        if !copy.has_pristine {
            copy_file(&working, &copy.pristine)
                .map_err(|error| Refusal::not_copied(&copy.original, &error))?;
        }
        (copy.has_pristine, copy.is_changed) = (true, true);
        self.n_changed_bytes += n_data_bytes(&copy.metadata);
        self.changed.push(copy_idx);
        Ok(working)
    }

    pub(super) fn identity(
        &self,
        private: Identity,
        is_removed: impl Fn(&Path) -> bool,
    ) -> Option<Identity> {
        let copy = &self.all[*self.by_working_id.get(&private.id)?];
        let n_gone = copy.n_placed + u64::from(is_removed(&copy.original));
        let n_unplaced = copy.metadata.nlink().saturating_sub(n_gone);
        // The working copy's own name is none of the test's.
        let n_links = private.n_links.saturating_sub(1) + n_unplaced;
        let state = |file: &Metadata| (file.len(), file.mode(), file.modified().ok());
        let is_untouched = !copy.is_changed
            || copy
                .working
                .metadata()
                .is_ok_and(|now| state(&now) == state(&copy.metadata));
        Some(Identity {
            changed: is_untouched.then(|| (copy.metadata.ctime(), copy.metadata.ctime_nsec())),
            ..Identity::of(&copy.metadata, n_links)
        })
    }

    pub(super) fn reset(&mut self) {
        for copy_idx in self.changed.drain(..) {
            let copy = &mut self.all[copy_idx];
            // If the file stays, its next copy fails, and stops the test.
            let _ = fs::remove_file(&copy.working);
            if let Some(id) = copy.working_id.take() {
                self.by_working_id.remove(&id);
            }
            (copy.is_changed, copy.n_placed) = (false, 0);
        }
        self.n_changed_bytes = 0;
    }

    fn note_working(&mut self, copy_idx: usize) -> io::Result<()> {
        let copy = &mut self.all[copy_idx];
        let id = id_of(&copy.working.metadata()?);
        copy.working_id = Some(id);
        self.by_working_id.insert(id, copy_idx);
        self.new_inodes.push(id.1);
        Ok(())
    }
}

impl FileCopy {
    /// Returns the file that has the original's content, as it was copied.
    pub(super) fn first_content(&self) -> &Path {
        match self.has_pristine {
            true => &self.pristine,
            false => &self.working,
        }
    }

    pub(super) fn was_never_changed(&self) -> bool {
        !self.has_pristine
    }
}

/// Gives a new file or directory the owner, extended attributes, permissions and times of another.
pub(super) fn copy_attributes(from: Option<&File>, wanted: &Metadata, to: &File) -> io::Result<()> {
    // Only root may give a file away, and not every file system has extended attributes.
    let _ = fchown(to, Some(wanted.uid()), Some(wanted.gid()));
    if let Some(from) = from {
        files::set_extended_attributes(to, &files::extended_attributes(from));
    }
    to.set_permissions(wanted.permissions())?;
    let times = FileTimes::new().set_accessed(wanted.accessed()?);
    to.set_times(times.set_modified(wanted.modified()?))
}

/// Copies a regular file without filling its holes. Returns its state before, and `true` if that has held.
fn copy_file(from: &Path, to: &Path) -> io::Result<(Metadata, bool)> {
    let mut source = files::open_without_waiting(from, File::options().read(true))?;
    let metadata = source.metadata()?;
    if !metadata.is_file() {
        return Err(ErrorKind::NotFound.into());
    }
    let mut copy = File::create_new(to)?;
    if n_data_bytes(&metadata) == metadata.len() {
        io::copy(&mut (&source).take(metadata.len()), &mut copy)?;
    } else {
        let mut offset = 0;
        while let Some(data) = files::next_data(&source, offset..metadata.len())? {
            source.seek(SeekFrom::Start(data.start))?;
            copy.seek(SeekFrom::Start(data.start))?;
            io::copy(&mut (&source).take(data.end - data.start), &mut copy)?;
            offset = data.end;
        }
        copy.set_len(metadata.len())?;
    }
    copy_attributes(Some(&source), &metadata, &copy)?;
    let is_whole = is_unchanged(&metadata, &source.metadata()?);
    Ok((metadata, is_whole))
}

/// Returns the size of a file without its holes. A block of stat(2) has 512 bytes.
fn n_data_bytes(file: &Metadata) -> u64 {
    file.len().min(file.blocks() * 512)
}
