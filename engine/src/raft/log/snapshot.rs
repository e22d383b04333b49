//! Snapshot files. Each is named after its log position, so an older snapshot can never overwrite a
//! newer one.
//!
//! A snapshot file contains:
//!
//! - `ilksnap` and the version, 1 (8)
//! - index (8) and term (8) of the last covered entry
//! - index up to which membership changes are included (8)
//! - membership: the voters and learners, encoded as in `format`
//! - length (8) and data of the state machine
//! - checksum (4) of everything before it
//!
//! The node writes a snapshot to a `.new` file, syncs it, renames it and syncs the directory. It
//! then switches to that snapshot, removes older ones and compacts the log.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::super::fields::{FieldReader, put_conf_state, put_u32, put_u64};
use super::format::{Members, Position};
use super::view::StoredSnapshot;
use crate::disk::{Open, Vfs, sync_folder};

const MAGIC: [u8; 8] = *b"ilksnap\x01";

/// Returns the final path of the snapshot at `position`.
pub(in crate::raft) fn adopted_path(folder: &Path, position: Position) -> PathBuf {
    folder.join(format!("{:020}-{}.snapshot", position.index, position.term))
}

/// Returns `true` if `path` is the temporary file of an unfinished snapshot installation.
pub(in crate::raft) fn is_temp_file(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "new")
}

fn index_of(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?.strip_suffix(".snapshot")?;
    name.split('-').next()?.parse().ok()
}

fn encode(snapshot: &StoredSnapshot) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    put_u64(&mut bytes, snapshot.position.index);
    put_u64(&mut bytes, snapshot.position.term);
    put_u64(&mut bytes, snapshot.members.index);
    put_conf_state(&mut bytes, &snapshot.members.conf_state);
    put_u64(&mut bytes, snapshot.data.len() as u64);
    bytes.extend_from_slice(&snapshot.data);
    let checksum = crc32c::crc32c(&bytes);
    put_u32(&mut bytes, checksum);
    bytes
}

fn decode(bytes: &Bytes) -> Option<StoredSnapshot> {
    let body = bytes.slice(..bytes.len().checked_sub(4)?);
    let checksum = u32::from_le_bytes(bytes.get(body.len()..)?.try_into().ok()?);
    if checksum != crc32c::crc32c(&body) || !body.starts_with(&MAGIC) {
        return None;
    }
    let fields = body.slice(MAGIC.len()..);
    let mut reader = FieldReader::new(&fields);
    let position = Position {
        index: reader.u64()?,
        term: reader.u64()?,
    };
    let members = Members {
        index: reader.u64()?,
        conf_state: reader.conf_state()?,
    };
    let n_bytes = usize::try_from(reader.u64()?).ok()?;
    let data = (reader.remaining() == n_bytes).then(|| fields.slice(reader.position()..))?;
    Some(StoredSnapshot {
        position,
        members,
        data,
    })
}

/// Writes a snapshot to a temporary path and syncs it.
pub(in crate::raft) fn write_temp_file(
    vfs: &dyn Vfs,
    temp_path: &Path,
    snapshot: &StoredSnapshot,
) -> io::Result<()> {
    let file = vfs.open(temp_path, Open::Truncate)?;
    file.write_all_at(&encode(snapshot), 0)?;
    file.sync()
}

/// Creates the directory and stores `snapshot` as its initial content.
pub(in crate::raft) fn write_initial_snapshot(
    vfs: &dyn Vfs,
    folder: &Path,
    snapshot: &StoredSnapshot,
) -> io::Result<()> {
    vfs.create_folders(folder)?;
    let path = adopted_path(folder, snapshot.position);
    let temp_path = path.with_extension("new");
    write_temp_file(vfs, &temp_path, snapshot)?;
    vfs.rename(&temp_path, &path)?;
    sync_folder(vfs, folder)
}

/// Removes the snapshots older than `index`. If the directory cannot be listed, the old snapshots
/// remain. That is harmless, because only the latest snapshot is used.
pub(in crate::raft) fn remove_older(vfs: &dyn Vfs, folder: &Path, index: u64) -> io::Result<()> {
    let older = |path: &PathBuf| index_of(path).is_some_and(|of_file| of_file < index);
    let listed = vfs.list(folder).unwrap_or_else(|error| {
        tracing::warn!(%error, folder = %folder.display(), "older snapshots stay");
        Vec::new()
    });
    listed
        .iter()
        .filter(|path| older(path))
        .try_for_each(|path| match vfs.remove_file(path) {
            // An interrupted installation may have removed its own file already.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        })
}

/// Returns the latest intact snapshot in the directory.
pub(super) fn latest(vfs: &dyn Vfs, folder: &Path) -> io::Result<StoredSnapshot> {
    let mut paths: Vec<_> = vfs
        .list(folder)?
        .into_iter()
        .filter(|path| index_of(path).is_some())
        .collect();
    // The names are zero-padded, so they sort by index.
    paths.sort();
    for path in paths.iter().rev() {
        let bytes = Bytes::from(vfs.open(path, Open::Read)?.read_from(0)?);
        if let Some(snapshot) = decode(&bytes) {
            return Ok(snapshot);
        }
        tracing::error!(path = %path.display(), "a snapshot is damaged and passed over");
    }
    Ok(StoredSnapshot::default())
}
