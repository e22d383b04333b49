//! The driver's disk operations: persisting batches, snapshots and the commit index, and compacting
//! the log.

use std::path::Path;
use std::sync::atomic::Ordering;

use interlock_sync::channel::oneshot;
use interlock_sync::select;
use interlock_sync::time::sleep;

use super::driver::{Driver, ExitReason, answer};
use super::log::{
    Batch, COMMITTED_BYTES_MAX, LogWriter, Position, StoredSnapshot, adopted_path, remove_older,
    write_temp_file,
};
use super::rejoin::{mark_rejoined, mark_rejoining};
use super::turn::{Outcome, Turn};
use crate::core::write_error::WriteError;
use crate::disk::{Space, Vfs, sync_folder};

/// Compaction keeps up to this many times `kept_entries` entries for a peer that responds but lags
/// behind.
const LAGGING_PEER_FACTOR: u64 = 64;

impl Driver {
    /// Runs `work` on the disk and waits for it. If the node is closed in the meantime, the work is
    /// abandoned after `stop_patience`, so that a hung disk cannot block a stop.
    async fn on_disk<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&dyn Vfs, &mut LogWriter) -> T + Send + 'static,
    ) -> Result<T, ExitReason> {
        self.shared.n_syncs.fetch_add(1, Ordering::Relaxed);
        let mut writer = self
            .writer
            .take()
            .expect("put back when the work before it ended");
        let shared = self.shared.clone();

        let working = shared.context.disk.run(&shared.options.folder, move |vfs| {
            let result = work(vfs, &mut writer);
            (writer, result)
        });
        let timeout_elapsed = async {
            shared.quit.cancelled().await;
            sleep(shared.options.timing.stop_patience).await;
        };

        select! {
            biased;
            (returned, result) = working => {
                self.writer = Some(returned);
                Ok(result)
            }
            () = timeout_elapsed => Err(ExitReason::Quit),
        }
    }

    /// Writes a `Ready`'s changes to disk: first any received snapshot, then the log batch (O-32).
    /// A failure is never ignored: it stops the node (G-10, G-12).
    pub(super) async fn persist(&mut self, turn: &mut Turn) -> Result<(), ExitReason> {
        if turn.begins_rejoin {
            self.write_marker(mark_rejoining).await?;
        }
        if turn.batch.is_empty() {
            return Ok(());
        }

        let batch = std::mem::take(&mut turn.batch);
        let snapshot = turn.snapshot.clone();
        if snapshot.is_some() {
            // Abort any local snapshot in progress, because it is older than the received one.
            self.shared.checkpoint.lock().abort();
        }

        let (batch, written) = self
            .on_disk(move |vfs, writer| {
                let written = write(vfs, writer, &batch, snapshot.as_ref());
                (batch, written)
            })
            .await?;
        turn.batch = batch;

        match written {
            Ok(places) => turn.places = places,
            Err(error) if is_failure_ignored(&turn.batch, self.shared.options.server.0) => {
                tracing::warn!(%error, "the log is not durable");
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Delivers committed entries to the state machine. If they changed the membership, the new
    /// membership is persisted first (G-14).
    pub(super) async fn deliver(&mut self, outcome: Outcome) -> Result<(), ExitReason> {
        if outcome.members.is_some() {
            let batch = Batch {
                members: outcome.members,
                ..Batch::default()
            };
            self.on_disk(move |vfs, writer| writer.append(vfs, &batch))
                .await??;
        }
        if outcome.has_rejoined {
            // The next start must find the fetched entries committed.
            self.persist_commit().await?;
            self.write_marker(mark_rejoined).await?;
        }
        if !outcome.applies.is_empty() {
            self.shared.applies.push(outcome.applies);
        }
        // `Relaxed` suffices, because the next turn looks again.
        if self
            .shared
            .context
            .disk
            .cached_bytes
            .load(Ordering::Relaxed)
            > COMMITTED_BYTES_MAX
        {
            self.shared.view.with(|state| state.evict());
        }
        if std::mem::take(&mut self.commit_write_due) {
            self.persist_commit().await?;
        }
        Ok(())
    }

    async fn write_marker(
        &mut self,
        mark: fn(&dyn Vfs, &Path) -> std::io::Result<()>,
    ) -> Result<(), ExitReason> {
        let marking = self.on_disk(move |vfs, writer| {
            mark(vfs, &writer.folder)
                .map_err(|error| WriteError::io("mark", &writer.folder, &error))
        });
        Ok(marking.await??)
    }

    /// Writes the commit index if the value on disk is out of date. The commit index is normally
    /// written along with new entries, so this write is needed only when no entries arrive.
    async fn persist_commit(&mut self) -> Result<(), ExitReason> {
        let hard_state = self.shared.view.with(|state| state.hard_state.clone());
        if self
            .writer
            .as_ref()
            .is_none_or(|writer| writer.hard_state.commit == hard_state.commit)
        {
            return Ok(());
        }
        let batch = Batch {
            hard_state: Some(hard_state),
            ..Batch::default()
        };
        self.on_disk(move |vfs, writer| writer.append(vfs, &batch))
            .await??;
        Ok(())
    }

    /// Performs the requested log compactions. Each drops the entries that a stored snapshot
    /// covers, except for some that are kept for slow followers.
    pub(super) async fn compact(&mut self) -> Result<(), ExitReason> {
        // The driver updates `slowest` only in a turn with a request.
        let knows_slowest = !self.compactions.is_empty();
        for (index, reply) in std::mem::take(&mut self.compactions) {
            let kept = self.shared.options.limits.kept_entries;
            // Keep the entries that a responsive peer lacks, up to a limit. Beyond that limit the
            // peer gets the snapshot.
            let wanted = self
                .slowest
                .unwrap_or(u64::MAX)
                .max(index.saturating_sub(LAGGING_PEER_FACTOR * kept));
            let base = self.shared.view.with(|state| {
                let index = index.saturating_sub(kept).min(wanted);
                let term = state.term(index).filter(|_| index > state.base.index);
                term.map(|term| Position { index, term })
            });
            if let Some(base) = base {
                self.on_disk(move |vfs, writer| writer.compact(vfs, base))
                    .await??;
                self.shared.view.with(|state| state.compact(base));
            }
            answer(reply, ());
        }

        if self.shared.context.disk.space() != Space::Ample {
            let slowest = if knows_slowest {
                self.slowest.unwrap_or(u64::MAX)
            } else {
                0
            };
            self.compact_tightly(slowest).await?;
        }
        Ok(())
    }

    /// Drops all entries that the snapshot covers, once every responsive peer has them.
    async fn compact_tightly(&mut self, slowest: u64) -> Result<(), ExitReason> {
        let (base, covered) = self
            .shared
            .view
            .with(|state| (state.base, state.snapshot.position));
        if covered.index <= base.index {
            return Ok(());
        }
        if slowest < covered.index {
            // This request compacts nothing, but makes the next turn look at the peers.
            self.compactions.push((0, oneshot::channel().0));
            return Ok(());
        }
        self.on_disk(move |vfs, writer| writer.compact_tightly(vfs, covered))
            .await??;
        self.shared.view.with(|state| state.compact(covered));
        Ok(())
    }

    /// Persists the commit index as the last step of a stopping node.
    pub(super) async fn leave(&mut self) {
        if let Err(ExitReason::Failed(error)) = self.persist_commit().await {
            tracing::warn!(%error, "the commit index is not kept");
        }
    }
}

fn write(
    vfs: &dyn Vfs,
    writer: &mut LogWriter,
    batch: &Batch,
    snapshot: Option<&StoredSnapshot>,
) -> Result<Vec<super::log::EntryLocation>, WriteError> {
    if let Some(snapshot) = snapshot {
        match install(vfs, &writer.folder, snapshot) {
            Err(error) if crate::mutant!(IgnoreFailedSnapshotInstall) => {
                tracing::warn!(%error, "the snapshot is not installed")
            }
            installed => installed?,
        }
    }
    writer.append(vfs, batch)
}

/// Stores a received snapshot durably under its final name. This must happen before the log drops
/// the entries that the snapshot replaces.
fn install(vfs: &dyn Vfs, folder: &Path, snapshot: &StoredSnapshot) -> Result<(), WriteError> {
    let temp_path = folder.join("received.new");
    let adopted = adopted_path(folder, snapshot.position);
    let written =
        write_temp_file(vfs, &temp_path, snapshot).and_then(|()| vfs.rename(&temp_path, &adopted));
    let written = written.and_then(|()| sync_folder(vfs, folder));
    let removed = written.and_then(|()| remove_older(vfs, folder, snapshot.position.index));
    removed.map_err(|error| WriteError::io("install", &adopted, &error))
}

/// Returns `true` if a failed write is to be ignored. That happens only when a test has switched on
/// a deliberate bug, never in the shipped engine.
fn is_failure_ignored(batch: &Batch, own: u64) -> bool {
    let vote = batch
        .hard_state
        .as_ref()
        .map_or(0, |hard_state| hard_state.vote);
    let (is_append, is_own_vote) = (!batch.entries.is_empty(), vote == own);
    if crate::mutant!(IgnoreFailedAppend) {
        return is_append;
    }
    if crate::mutant!(GrantUnpersistedVote) {
        return vote != 0 && !is_own_vote;
    }
    crate::mutant!(CampaignWithUnpersistedVote) && is_own_vote
}
