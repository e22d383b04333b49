//! The engine's file system abstraction, and a helper that runs its blocking calls from async
//! tasks.
//!
//! All writes go through [`Vfs`], so that a test can make any write, sync, rename or removal fail.

#[cfg(feature = "server")]
pub(crate) mod descriptors;
#[cfg(feature = "server")]
mod reserve;
mod resources;
#[cfg(feature = "mutation")]
mod simulated;
mod standard;
#[cfg(feature = "server")]
pub(crate) mod volume;

use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use interlock_sync::task;

pub(crate) use resources::{Resources, Space};
#[cfg(feature = "mutation")]
pub use simulated::{Fault, Operation, SimulatedDisk, When};
pub use standard::StandardVfs;

/// The mode in which a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Open {
    /// Opens an existing file for reading.
    Read,
    /// Opens an existing file for reading and writing.
    Write,
    /// Creates the file if it is missing.
    Create,
    /// Creates the file if it is missing, and empties it otherwise.
    Truncate,
}

/// A file system.
pub trait Vfs: Send + Sync + 'static {
    /// Opens a file.
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn VfsFile>>;
    /// Returns the files and directories directly inside a directory, sorted.
    fn list(&self, folder: &Path) -> io::Result<Vec<PathBuf>>;
    /// Creates a directory and its missing parents. Durable once the parent directories are synced.
    fn create_folders(&self, folder: &Path) -> io::Result<()>;
    /// Renames a file within a directory, replacing the target. Durable once the directory is
    /// synced.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory and its contents.
    fn remove_folder(&self, folder: &Path) -> io::Result<()>;
    /// Makes a directory's entries durable. Fails with `Unsupported` if the platform cannot sync
    /// directories.
    fn sync_folder(&self, folder: &Path) -> io::Result<()>;
    /// Returns `true` if a file or directory exists at `path`.
    fn exists(&self, path: &Path) -> bool;
    /// Returns a future that completes when a test stops stalling the disk for this path. Returns
    /// `None` if the path is not stalled.
    fn stalled(&self, _path: &Path) -> Option<Pin<Box<dyn Future<Output = ()> + Send>>> {
        None
    }
}

/// An open file. Positions are byte offsets from its start.
pub trait VfsFile: Send + Sync {
    /// Reads up to `buffer.len()` bytes, or fewer at the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
    /// Writes some of the bytes and returns their number. Extends the file if necessary.
    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize>;
    /// Makes the contents durable.
    fn sync(&self) -> io::Result<()>;
    /// Truncates the file or extends it with zeros.
    fn set_len(&self, bytes: u64) -> io::Result<()>;
    /// Returns the file's length in bytes.
    fn length(&self) -> io::Result<u64>;
    /// Preallocates space if the platform supports it. The file is then at least `bytes` long,
    /// padded with zeros.
    fn reserve(&self, bytes: u64) -> io::Result<()>;
}

impl dyn VfsFile + '_ {
    /// Writes all of the bytes.
    ///
    /// # Errors
    /// Fails on a disk error, or with `WriteZero` if the disk accepts no bytes. A prefix of the
    /// bytes may have been written.
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        let mut written = 0;
        while written < bytes.len() {
            match self.write_at(&bytes[written..], position + written as u64)? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                n_bytes => written += n_bytes,
            }
        }
        Ok(())
    }

    /// Reads exactly enough bytes at `position` to fill `buffer`.
    ///
    /// # Errors
    /// Fails on a disk error, or with `UnexpectedEof` if the file is too short.
    pub(crate) fn read_exactly(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.read_at(&mut buffer[filled..], position + filled as u64)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                n_bytes => filled += n_bytes,
            }
        }
        Ok(())
    }

    /// Reads from a position to the end of the file.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub fn read_from(&self, position: u64) -> io::Result<Vec<u8>> {
        let remaining = self.length()?.saturating_sub(position);
        let mut bytes = vec![0; usize::try_from(remaining).map_err(io::Error::other)?];
        let mut filled = 0;
        while filled < bytes.len() {
            match self.read_at(&mut bytes[filled..], position + filled as u64)? {
                0 => break,
                n_bytes => filled += n_bytes,
            }
        }
        bytes.truncate(filled);
        Ok(bytes)
    }
}

/// Syncs a directory. Succeeds if the platform does not support that.
///
/// # Errors
/// Fails on any disk error except `Unsupported`.
pub fn sync_folder(vfs: &dyn Vfs, folder: &Path) -> io::Result<()> {
    match vfs.sync_folder(folder) {
        Err(error)
            if error.kind() == io::ErrorKind::Unsupported
                && !crate::mutant!(LatchUnsupportedDirectorySync) =>
        {
            Ok(())
        }
        result => result,
    }
}

/// Replaces a file atomically, so that a crash leaves the old or the new contents. Writes and syncs
/// a temporary file, renames it, and syncs the directory (O-22).
///
/// # Errors
/// Fails on a disk error. The temporary file is then removed if possible.
pub fn replace_file(vfs: &dyn Vfs, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temp_path = path.with_extension("new");
    let written =
        write_temp_file(vfs, &temp_path, bytes).and_then(|()| vfs.rename(&temp_path, path));
    if let Err(error) = written {
        // The disk is already failing, and only the first error matters.
        let _removed = vfs.remove_file(&temp_path);
        return Err(error);
    }
    path.parent()
        .map_or(Ok(()), |folder| sync_folder(vfs, folder))
}

fn write_temp_file(vfs: &dyn Vfs, temp_path: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = vfs.open(temp_path, Open::Truncate)?;
    file.write_all_at(bytes, 0)?;
    file.sync()
}

/// A disk for use by async tasks: a file system and a way to run its blocking calls.
#[derive(Clone)]
pub struct Disk {
    vfs: Arc<dyn Vfs>,
    blocks: bool,
    resources: Option<Arc<dyn Resources>>,
    /// The total size of the entries that the raft logs on this disk cache in memory.
    pub(crate) cached_bytes: Arc<AtomicUsize>,
}

impl Disk {
    /// Returns the real file system. Calls run on the blocking thread pool.
    pub fn standard() -> Self {
        Self::blocking(Arc::new(StandardVfs))
    }

    /// Wraps a custom file system whose calls block like those of the real one.
    pub fn blocking(vfs: Arc<dyn Vfs>) -> Self {
        Self {
            blocks: true,
            ..Self::in_place(vfs)
        }
    }

    /// Wraps an in-memory file system whose calls return at once and run on the caller's thread.
    pub fn in_place(vfs: Arc<dyn Vfs>) -> Self {
        Self {
            vfs,
            blocks: false,
            resources: None,
            cached_bytes: Arc::default(),
        }
    }

    /// Lets the engine see the descriptors and the space that are left.
    #[cfg(feature = "server")]
    pub(crate) fn with_resources(mut self, resources: Arc<dyn Resources>) -> Self {
        self.resources = Some(resources);
        self
    }

    pub(crate) fn resources(&self) -> Option<&dyn Resources> {
        self.resources.as_deref()
    }

    pub(crate) fn space(&self) -> Space {
        self.resources().map_or(Space::Ample, Resources::space)
    }

    /// Returns the file system, for callers that are allowed to block.
    pub fn vfs(&self) -> &Arc<dyn Vfs> {
        &self.vfs
    }

    /// Runs blocking `work` that accesses `path`, and waits for it without blocking the caller's
    /// thread.
    pub async fn run<T: Send + 'static>(
        &self,
        path: &Path,
        work: impl FnOnce(&dyn Vfs) -> T + Send + 'static,
    ) -> T {
        while let Some(released) = self.vfs.stalled(path) {
            released.await;
        }
        if self.blocks {
            let vfs = self.vfs.clone();
            task::blocking(move || work(vfs.as_ref())).await
        } else {
            work(self.vfs.as_ref())
        }
    }
}
