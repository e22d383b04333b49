//! The lock that keeps a second process out of a data directory, and the stamp that tells the
//! directory from its copies.

use std::fs::{File, TryLockError};
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use super::FolderError;
use super::repair::mark_copied;
use crate::disk::StandardVfs;

/// The file that holds its own inode number and creation time. Both differ in a copy. Each
/// start makes a new file, so that an earlier backup also differs when it is copied over this one.
const STAMP: &str = "stamp";

/// An exclusive lock on a data directory. The system releases it when the process ends.
#[derive(Debug)]
pub struct FolderLock {
    folder: PathBuf,
    /// The directory itself is locked, because a lock file could be deleted or copied.
    _locked: File,
}

impl FolderLock {
    /// Locks a directory without waiting.
    ///
    /// # Errors
    /// Fails if the directory is missing or another process has locked it.
    pub fn acquire(folder: &Path) -> Result<Self, FolderError> {
        let locked = File::open(folder).map_err(FolderError::at(folder))?;
        match locked.try_lock() {
            Ok(()) => Ok(Self {
                folder: folder.to_owned(),
                _locked: locked,
            }),
            Err(TryLockError::WouldBlock) => Err(FolderError::InUse(folder.to_owned())),
            Err(TryLockError::Error(error)) => Err(FolderError::at(folder)(error)),
        }
    }

    /// Like [`Self::acquire`], but creates a missing directory.
    ///
    /// # Errors
    /// Fails if the directory cannot be created or another process has locked it.
    pub fn create(folder: &Path) -> Result<Self, FolderError> {
        std::fs::create_dir_all(folder).map_err(FolderError::at(folder))?;
        Self::acquire(folder)
    }

    /// Makes the raft logs rejoin their groups if the directory is a copy, such as a backup. The
    /// original may have voted and acknowledged since the copy was made.
    ///
    /// # Errors
    /// Fails if a copy cannot be marked.
    pub fn distrust_if_copied(&self) -> Result<(), FolderError> {
        let path = self.folder.join(STAMP);
        let (written, actual) = read_stamp(&path).unwrap_or_default();
        if !written.is_empty() && written != actual {
            tracing::warn!(
                "{} is a copy: it lacks whatever the original stored later. Replicas catch up \
                 with their peers before they vote",
                self.folder.display()
            );
            mark_copied(&StandardVfs, &self.folder)?;
        }

        if let Err(error) = write_stamp(&path) {
            tracing::warn!("{} is not written: {error}", path.display());
        }
        Ok(())
    }
}

/// Returns the text in the stamp, and the text that it would have if it were the original.
fn read_stamp(path: &Path) -> io::Result<(String, String)> {
    let mut file = File::open(path)?;
    let mut written = String::new();
    file.read_to_string(&mut written)?;
    Ok((written, stamp_of(&file)?))
}

fn write_stamp(path: &Path) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = File::create(&new)?;
    let stamp = stamp_of(&file)?;
    file.write_all(stamp.as_bytes())?;
    file.sync_all()?;
    // If a crash undoes the rename, the old stamp is still valid.
    std::fs::rename(new, path)
}

fn stamp_of(file: &File) -> io::Result<String> {
    let metadata = file.metadata()?;
    // Some file systems keep no creation time.
    let created = metadata.created().unwrap_or(UNIX_EPOCH);
    let created = created.duration_since(UNIX_EPOCH).unwrap_or_default();
    Ok(format!("{} {}\n", metadata.ino(), created.as_nanos()))
}
