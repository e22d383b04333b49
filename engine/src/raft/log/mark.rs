//! The file `synced`, which holds the number of the last frame that was synced.
//!
//! Recovery cannot tell a lost end of the log from a torn write by the log alone. The mark is
//! written after each sync and is not synced itself. A power loss can leave it behind the log, but
//! never ahead.
//!
//! The number takes 8 bytes, and a checksum of 4 follows. A missing or torn mark is ignored.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::disk::{Open, Vfs, VfsFile};

/// The writer of a log's mark.
#[derive(Default)]
pub(super) struct Mark {
    file: Option<Arc<dyn VfsFile>>,
    has_failed: bool,
}

impl Mark {
    /// Records that the frames up to `frame` are durable. A failure only leaves the mark behind, so
    /// it is logged once and the write succeeds.
    pub(super) fn advance(&mut self, vfs: &dyn Vfs, folder: &Path, frame: u64) {
        if let Err(error) = self.write(vfs, folder, frame)
            && !std::mem::replace(&mut self.has_failed, true)
        {
            tracing::warn!("{} is not kept up to date: {error}", path(folder).display());
        }
    }

    fn write(&mut self, vfs: &dyn Vfs, folder: &Path, frame: u64) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => self.file.insert(vfs.open(&path(folder), Open::Create)?),
        };
        let number = frame.to_le_bytes();
        let checksum = crc32c::crc32c(&number).to_le_bytes();
        file.write_all_at(&[&number[..], &checksum[..]].concat(), 0)
    }
}

/// Returns the number of the last frame that is known to have been synced, or 0 if the mark is
/// missing or torn.
pub(super) fn read(vfs: &dyn Vfs, folder: &Path) -> io::Result<u64> {
    if !vfs.exists(&path(folder)) || crate::mutant!(IgnoreLogMark) {
        return Ok(0);
    }
    let bytes = vfs.open(&path(folder), Open::Read)?.read_from(0)?;
    let intact = bytes
        .split_first_chunk::<8>()
        .filter(|(number, checksum)| *checksum == crc32c::crc32c(*number).to_le_bytes());
    Ok(intact.map_or(0, |(number, _)| u64::from_le_bytes(*number)))
}

fn path(folder: &Path) -> PathBuf {
    folder.join("synced")
}
