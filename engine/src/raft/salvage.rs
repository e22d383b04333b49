//! Reads the log of a group's last remaining member. The cluster has made this server the only
//! member, so no peer can contradict its log.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use raft::eraftpb::EntryType;

use super::log::{LogSizeLimits, LogView, recover};
use super::options::Limits;
use crate::core::names::ServerId;
use crate::core::write_error::WriteError;
use crate::disk::{Disk, Vfs};

/// The number of bytes of entries to read at a time.
const CHUNK_BYTES: u64 = 4 << 20;

/// The snapshot and entries read from the log of a group's last remaining member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Salvage {
    /// The snapshot's index and state, or `None` if there is no snapshot.
    pub snapshot: Option<(u64, Bytes)>,
    /// The entries after the snapshot, in order, with their indexes. Membership changes have empty
    /// data.
    pub entries: Vec<(u64, Bytes)>,
}

/// Reads the snapshot and entries in a group's directory. Returns `None` if the directory does not
/// exist. Changes the files only to repair the damage of a crash.
///
/// # Errors
/// Fails on a disk error or a corrupt log.
pub async fn salvage(disk: &Disk, folder: &Path) -> Result<Option<Salvage>, WriteError> {
    let (path, vfs) = (folder.to_owned(), disk.vfs().clone());
    disk.run(folder, move |_vfs| {
        if vfs.exists(&path) {
            read(&vfs, &path).map(Some)
        } else {
            Ok(None)
        }
    })
    .await
}

/// Returns the voters that the log in `folder` records. Changes files as [`salvage`] does.
pub(crate) fn voters_in(vfs: &Arc<dyn Vfs>, folder: &Path) -> Result<Vec<ServerId>, WriteError> {
    let members = open(vfs, folder)?.with(|state| state.members.conf_state.clone());
    let voters = members.voters.into_iter().chain(members.voters_outgoing);
    Ok(voters.map(ServerId).collect())
}

fn open(vfs: &Arc<dyn Vfs>, folder: &Path) -> Result<LogView, WriteError> {
    let limits = Limits::default();
    let bytes = LogSizeLimits {
        segment: limits.segment_bytes,
        recent: limits.recent_bytes,
    };
    Ok(recover(vfs, folder, bytes)?.view)
}

fn read(vfs: &Arc<dyn Vfs>, folder: &Path) -> Result<Salvage, WriteError> {
    let view = open(vfs, folder)?;
    let (snapshot, base, last_index) =
        view.with(|state| (state.snapshot.clone(), state.base.index, state.last_index()));

    let mut entries = Vec::new();
    let mut next = base.max(snapshot.position.index) + 1;
    while next <= last_index {
        let chunk = view.read(next, last_index + 1, CHUNK_BYTES);
        if let Some(error) = view.read_error() {
            return Err(error);
        }
        for entry in chunk {
            next = entry.index + 1;
            let data = if entry.get_entry_type() == EntryType::EntryNormal {
                entry.data
            } else {
                Bytes::new()
            };
            entries.push((entry.index, data));
        }
    }

    let covered = snapshot.position.index;
    Ok(Salvage {
        snapshot: (covered > 0).then_some((covered, snapshot.data)),
        entries,
    })
}
