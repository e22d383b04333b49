//! Takes snapshots of the state machine. A snapshot covers the log up to an applied entry. It is
//! written to a temporary file and then becomes the group's current snapshot. Only then is the log
//! compacted.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use bytes::Bytes;
use thiserror::Error;

use super::log::{Members, Position, StoredSnapshot, adopted_path, remove_older, write_temp_file};
use super::node::Node;
use super::status::Role;
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::{Vfs, sync_folder};

/// The reason why a snapshot cannot be started.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum CheckpointRefused {
    /// A member is catching up from the latest snapshot.
    #[error("a catch-up is running")]
    CatchUp,
    /// Another snapshot is in progress.
    #[error("another snapshot is in progress")]
    InProgress,
    /// The latest snapshot already covers all applied entries.
    #[error("nothing was applied since the last one")]
    NothingApplied,
    /// The node is closed.
    #[error("the node is closed")]
    Closed,
    /// The node has a write error.
    #[error("the node has a write error: {0}")]
    WriteError(WriteError),
    /// The state machine has not reached the latest membership change, so the members at its
    /// index are not known.
    #[error("a change of members is not applied yet")]
    MembersAhead,
}

/// The reason why a snapshot was not installed. The previous snapshot remains in effect.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum InstallError {
    /// The node was closed during the installation.
    #[error("the node was closed")]
    Closed,
    /// A newer snapshot replaced this one.
    #[error("aborted by a newer one")]
    Aborted,
    /// The disk failed.
    #[error(transparent)]
    Write(WriteError),
}

/// Tracks the snapshot that is in progress.
#[derive(Debug, Default)]
pub(super) struct CheckpointSlot {
    n_begun: u64,
    current: Option<u64>,
}

impl CheckpointSlot {
    /// Starts a snapshot and returns its id. This aborts any snapshot in progress.
    fn begin(&mut self) -> u64 {
        self.n_begun += 1;
        self.current = Some(self.n_begun);
        self.n_begun
    }

    fn is_current(&self, id: u64) -> bool {
        self.current == Some(id)
    }

    /// Ends the snapshot `id`. A newer snapshot is not affected.
    fn end(&mut self, id: u64) {
        if self.is_current(id) || crate::mutant!(InstallAbortedCheckpoint) {
            self.current = None;
        }
    }

    /// Aborts the snapshot in progress, if any.
    pub(super) fn abort(&mut self) {
        self.current = None;
    }
}

/// A snapshot in progress. Dropping the value ends the snapshot.
pub struct Checkpoint {
    node: Node,
    id: u64,
    position: Position,
    /// The membership at `position`.
    members: Members,
}

impl Checkpoint {
    pub(super) fn begin(node: &Node, force: bool) -> Result<Self, CheckpointRefused> {
        let is_blocked = node.shared.blocks_snapshots.load(Ordering::Acquire);
        let is_catching_up = is_blocked
            || node
                .shared
                .status
                .borrow()
                .peers
                .iter()
                .any(|peer| peer.needs_snapshot);
        if is_catching_up && !force {
            return Err(CheckpointRefused::CatchUp);
        }
        if node.shared.checkpoint.lock().current.is_some() {
            return Err(CheckpointRefused::InProgress);
        }
        Self::begin_forced(node)
    }

    pub(super) fn begin_forced(node: &Node) -> Result<Self, CheckpointRefused> {
        if let Some(error) = node.write_error() {
            return Err(CheckpointRefused::WriteError(error));
        }
        if node.is_closed() || node.shared.status.borrow().role == Role::Closed {
            return Err(CheckpointRefused::Closed);
        }

        let applied = node.shared.applied.load(Ordering::Acquire);
        let (snapshot, term) = node
            .shared
            .view
            .with(|state| (state.snapshot.position, state.term(applied)));
        let term = term
            .filter(|_| applied > snapshot.index)
            .ok_or(CheckpointRefused::NothingApplied)?;

        let members = node.shared.view.with(|state| state.members.clone());
        if members.index > applied && !crate::mutant!(SnapshotCarriesLatestMembers) {
            return Err(CheckpointRefused::MembersAhead);
        }

        let id = node.shared.checkpoint.lock().begin();
        Ok(Self {
            node: node.clone(),
            id,
            members,
            position: Position {
                index: applied,
                term,
            },
        })
    }

    /// Returns the index of the last entry that the snapshot covers.
    pub fn index(&self) -> u64 {
        self.position.index
    }

    /// Returns the term of the last entry that the snapshot covers.
    pub fn term(&self) -> u64 {
        self.position.term
    }

    /// Writes the snapshot durably (O-22), makes it the group's current snapshot, and compacts the
    /// log.
    ///
    /// # Errors
    /// See [`InstallError`]. On error, the partly written snapshot is removed.
    pub async fn install(self, data: Bytes) -> Result<(), InstallError> {
        let shared = &self.node.shared;
        let folder = shared.options.folder.clone();
        let snapshot = StoredSnapshot {
            position: self.position,
            members: self.members.clone(),
            data,
        };
        let temp_path = folder.join(format!("{}.new", self.id));

        let written = {
            let (snapshot, path) = (snapshot.clone(), temp_path.clone());
            shared
                .context
                .disk
                .run(&temp_path, move |vfs| {
                    write_temp_file(vfs, &path, &snapshot)
                })
                .await
        };
        let adopted = adopted_path(&folder, self.position);
        if let Some(why) = self.interrupted() {
            return Err(self.give_up(temp_path, why, written.err()).await);
        }
        if let Err(error) = written {
            return Err(self.fail("write", temp_path, &error).await);
        }

        let renamed = {
            let (from, to, folder) = (temp_path.clone(), adopted.clone(), folder.clone());
            shared
                .context
                .disk
                .run(&adopted, move |vfs| rename(vfs, &folder, &from, &to))
                .await
        };
        match renamed {
            Err(error) if !crate::mutant!(CompactAfterFailedRename) => {
                return Err(self.fail("rename", temp_path, &error).await);
            }
            _ => {}
        }

        if !self.adopt(snapshot) {
            let why = self.interrupted().unwrap_or(InstallError::Aborted);
            return Err(self.give_up(adopted, why, None).await);
        }

        self.compact_log(&folder).await;
        Ok(())
    }

    /// Returns the reason why the installation must stop, if there is one.
    fn interrupted(&self) -> Option<InstallError> {
        let shared = &self.node.shared;
        if shared.is_closed() {
            return Some(InstallError::Closed);
        }
        let is_current = shared.checkpoint.lock().is_current(self.id)
            || crate::mutant!(InstallAbortedCheckpoint);
        (!is_current).then_some(InstallError::Aborted)
    }

    /// Makes `snapshot` the group's snapshot, unless the installation was interrupted or a newer
    /// snapshot exists.
    fn adopt(&self, snapshot: StoredSnapshot) -> bool {
        if self.interrupted().is_some() {
            return false;
        }
        self.node.shared.view.with(|state| {
            let is_newer = snapshot.position.index > state.snapshot.position.index
                || crate::mutant!(InstallAbortedCheckpoint);
            if is_newer {
                state.snapshot = snapshot;
            }
            is_newer
        })
    }

    async fn compact_log(&self, folder: &Path) {
        let index = self.position.index;
        let of_removal = folder.to_owned();
        let removed = self
            .node
            .shared
            .context
            .disk
            .run(folder, move |vfs| remove_older(vfs, &of_removal, index))
            .await;
        if let Err(error) = removed {
            tracing::warn!(%error, "an old snapshot stays");
        }
        if let Err(closed) = self.node.compact(index).await {
            // The snapshot stays valid. The log is compacted at the next snapshot.
            tracing::debug!(%closed, "the log is not cut");
        }
    }

    /// Removes the file of an interrupted snapshot and returns `why`. A write `error` is logged but
    /// does not stop the node.
    async fn give_up(
        &self,
        path: PathBuf,
        why: InstallError,
        error: Option<std::io::Error>,
    ) -> InstallError {
        self.remove(path).await;
        if let Some(error) = error {
            tracing::debug!(%error, "an interrupted snapshot failed to be written");
            if crate::mutant!(LatchSnapshotErrorAfterClose) {
                let error = WriteError::io("write", &self.node.shared.options.folder, &error);
                self.node.shared.fail(&error);
            }
        }
        why
    }

    /// Cleans up after a failed write. The previous snapshot remains in effect. A permission or
    /// out-of-space error also stops the node.
    async fn fail(&self, operation: &str, path: PathBuf, error: &std::io::Error) -> InstallError {
        let error = WriteError::io(operation, &path, error);
        self.remove(path).await;
        if matches!(error.class(), ErrorClass::Permission | ErrorClass::Space) {
            self.node.shared.fail(&error);
            self.node.shared.quit.cancel();
        }
        InstallError::Write(error)
    }

    async fn remove(&self, path: PathBuf) {
        let is_adopted =
            self.node.shared.view.with(|state| state.snapshot.position) == self.position;
        if is_adopted && path == adopted_path(&self.node.shared.options.folder, self.position) {
            return;
        }
        let folder = self.node.shared.options.folder.clone();
        let removed = self
            .node
            .shared
            .context
            .disk
            .run(&folder, move |vfs| vfs.remove_file(&path))
            .await;
        if let Err(error) = removed.or_else(|error| {
            if error.kind() == std::io::ErrorKind::NotFound {
                Ok(())
            } else {
                Err(error)
            }
        }) {
            tracing::debug!(%error, "a file of an unfinished snapshot stays until the next start");
        }
    }
}

fn rename(vfs: &dyn Vfs, folder: &Path, temp_path: &Path, adopted: &Path) -> std::io::Result<()> {
    vfs.rename(temp_path, adopted)?;
    sync_folder(vfs, folder)
}

impl Drop for Checkpoint {
    fn drop(&mut self) {
        self.node.shared.checkpoint.lock().end(self.id);
    }
}
