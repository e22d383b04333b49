//! The real file system as a server uses it: a call outlasts a shortage of descriptors, and draws
//! on the reserve when the disk is full.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::lock::Mutex;
use interlock_sync::time::Duration;

use super::descriptors::{self, PooledFile, with_descriptor};
use super::reserve::Reserve;
use super::{Open, Resources, Space, StandardVfs, Vfs, VfsFile};
use crate::core::names::ServerId;
use crate::core::write_error::ErrorClass;

/// The pause between two measurements of the free space.
const MEASURE_PAUSE: Duration = Duration::from_millis(250);

/// The volume that holds a server's data directory.
pub(crate) struct Volume {
    folder: PathBuf,
    reserve: Option<Arc<Reserve>>,
    /// The other servers that are short of space. A leaf lock.
    short_peers: Mutex<Vec<(ServerId, Space)>>,
}

struct VolumeFile {
    file: Arc<PooledFile>,
    reserve: Option<Arc<Reserve>>,
}

impl Volume {
    /// Sets up the reserve of a data directory, and starts to watch the free space.
    pub(crate) fn watch(folder: &Path) -> Self {
        let reserve = Reserve::open(folder).unwrap_or_else(|error| {
            tracing::warn!("no disk space is held in reserve: {error}");
            None
        });
        let reserve = reserve.map(Arc::new);
        if let Some(watched) = reserve.as_ref().map(Arc::downgrade) {
            // The thread ends once the volume and its files are dropped.
            drop(std::thread::spawn(move || {
                while let Some(alive) = watched.upgrade() {
                    alive.refresh();
                    drop(alive);
                    std::thread::sleep(MEASURE_PAUSE);
                }
            }));
        }
        Self {
            folder: folder.to_owned(),
            reserve,
            short_peers: Mutex::default(),
        }
    }
}

impl Resources for Volume {
    fn descriptor_shortage(&self) -> Option<u64> {
        descriptors::shortage(&self.folder)
    }

    fn space(&self) -> Space {
        self.reserve.as_deref().map_or(Space::Ample, Reserve::space)
    }

    fn book(&self, n_bytes: u64) -> bool {
        self.reserve
            .as_ref()
            .is_none_or(|reserve| reserve.book(n_bytes))
    }

    fn set_space_of(&self, peer: ServerId, space: Space) {
        let mut short = self.short_peers.lock();
        short.retain(|(server, _)| *server != peer);
        if space != Space::Ample {
            short.push((peer, space));
        }
    }

    fn short_peers(&self) -> Vec<(ServerId, Space)> {
        self.short_peers.lock().clone()
    }
}

impl Vfs for Volume {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn VfsFile>> {
        Ok(Arc::new(VolumeFile {
            file: with_space(self.reserve.as_deref(), || PooledFile::open(path, how))?,
            reserve: self.reserve.clone(),
        }))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<PathBuf>> {
        with_descriptor(|| StandardVfs.list(folder))
    }

    fn create_folders(&self, folder: &Path) -> io::Result<()> {
        with_space(self.reserve.as_deref(), || {
            StandardVfs.create_folders(folder)
        })
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        with_space(self.reserve.as_deref(), || StandardVfs.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        StandardVfs.remove_file(path)
    }

    fn remove_folder(&self, folder: &Path) -> io::Result<()> {
        with_descriptor(|| StandardVfs.remove_folder(folder))
    }

    fn sync_folder(&self, folder: &Path) -> io::Result<()> {
        with_descriptor(|| std::fs::File::open(folder))?.sync_all()
    }

    fn exists(&self, path: &Path) -> bool {
        StandardVfs.exists(path)
    }
}

impl VfsFile for VolumeFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.file.get()?.read_at(buffer, position)
    }

    fn write_at(&self, bytes: &[u8], position: u64) -> io::Result<usize> {
        let file = self.file.get()?;
        let n_bytes = with_space(self.reserve.as_deref(), || file.write_at(bytes, position))?;
        if let Some(reserve) = &self.reserve {
            reserve.count(n_bytes as u64);
        }
        Ok(n_bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.file.get()?.set_len(bytes)
    }

    fn length(&self) -> io::Result<u64> {
        self.file.get()?.length()
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let file = self.file.get()?;
        // Preallocation only saves time, so it gets no space that is scarce.
        with_space(self.reserve.as_deref(), || {
            match self.reserve.as_deref().map(Reserve::space) {
                None | Some(Space::Ample) => file.reserve(bytes),
                Some(Space::Low | Space::Full) => file.set_len(bytes.max(file.length()?)),
            }
        })
    }
}

/// Repeats `call` for as long as it fails for lack of space and the reserve has some to give.
fn with_space<T>(reserve: Option<&Reserve>, call: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let mut n_earlier = 0;
    loop {
        match call() {
            Err(error)
                if ErrorClass::of_write(&error) == ErrorClass::Space
                    && reserve.is_some_and(|held| held.release(n_earlier)) =>
            {
                n_earlier += 1
            }
            result => return result,
        }
    }
}
