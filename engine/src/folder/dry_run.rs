//! A file system that reads from another one and discards all changes, so that recovery code can
//! examine a directory without repairing it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Open, Vfs, VfsFile};

/// A read-only view of a file system on which every change succeeds and has no effect.
pub(super) struct DryRun(pub(super) Arc<dyn Vfs>);

/// A file of a [`DryRun`]. `None` is a file that would have been created.
struct DryFile(Option<Arc<dyn VfsFile>>);

impl Vfs for DryRun {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn VfsFile>> {
        Ok(Arc::new(DryFile(match how {
            Open::Read | Open::Write => Some(self.0.open(path, Open::Read)?),
            Open::Create | Open::Truncate => None,
        })))
    }

    fn list(&self, folder: &Path) -> io::Result<Vec<PathBuf>> {
        self.0.list(folder)
    }

    fn create_folders(&self, _folder: &Path) -> io::Result<()> {
        Ok(())
    }

    fn rename(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_file(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn remove_folder(&self, _folder: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_folder(&self, _folder: &Path) -> io::Result<()> {
        Ok(())
    }

    fn exists(&self, path: &Path) -> bool {
        self.0.exists(path)
    }
}

impl VfsFile for DryFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.0
            .as_ref()
            .map_or(Ok(0), |file| file.read_at(buffer, position))
    }

    fn write_at(&self, bytes: &[u8], _position: u64) -> io::Result<usize> {
        Ok(bytes.len())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn set_len(&self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        self.0.as_ref().map_or(Ok(0), |file| file.length())
    }

    fn reserve(&self, _bytes: u64) -> io::Result<()> {
        Ok(())
    }
}
