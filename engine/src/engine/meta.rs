//! The meta monitor: the task that applies the committed entries of the meta layer, the raft group
//! that records which streams and consumers exist.
//!
//! This task waits for the tasks of streams and consumers to exit, so none of those tasks may wait
//! for it.

use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::time::{Duration, sleep, sleep_until, timeout};

use super::{AssetKey, Engine};
use crate::core::meta::{Assignments, MetaEntry, decode};
use crate::core::names::GroupName;
use crate::core::snapshot::{Kind, SnapshotTrigger, Verdict};
use crate::core::write_error::WriteError;
use crate::events::Event;
use crate::folder::RESTORED;
use crate::raft::{
    Apply, ApplyQueue, GroupOptions, Node, NodeContext, RejoinOptions, has_log_or_snapshot,
    is_rejoining, mark_rejoining,
};
use crate::slot::Registration;
use crate::snapshots::{Covered, Schedule};

/// The name of the meta layer's group.
pub const GROUP: &str = "meta";

/// The maximum time to wait for this server to catch up with the meta layer's committed entries.
const KNOWN_LIMIT: Duration = Duration::from_secs(5);
const KNOWN_PAUSE: Duration = Duration::from_millis(2);

/// Starts the raft node for cluster metadata, and the task that applies its entries.
///
/// # Errors
/// Fails on a disk error.
pub async fn start(engine: &Arc<Engine>) -> Result<(), WriteError> {
    let context = &engine.context;
    let settings = &context.settings;
    let options = GroupOptions {
        host: settings.host,
        timing: settings.timing.clone(),
        seed: settings.seed,
        rejoin: RejoinOptions {
            may_found: !engine.exists(settings.folder.join(RESTORED)).await,
            ..engine.rejoin_options(&settings.servers)
        },
        ..GroupOptions::new(
            GroupName::new(GROUP),
            settings.id,
            settings.servers.clone(),
            settings.folder.join(GROUP),
        )
    };
    let node_context = NodeContext {
        disk: context.disk.clone(),
        network: context.clone(),
        reactions: context.clone(),
    };

    let (node, queue) = match open(engine, options.clone(), node_context.clone()).await {
        Err(error) if error.is_damage() => {
            let (asset, log) = ("the cluster's metadata".to_owned(), options.folder.clone());
            engine
                .set_aside_damaged(asset, error.to_string(), vec![log])
                .await?;
            open(engine, options, node_context).await?
        }
        opened => opened?,
    };
    engine.state.write().meta = Some(node.clone());

    let registration = engine.meta_slot.register().await;
    // The spawn is refused during shutdown. Dropping the future then ends the registration.
    let _started = context
        .tasks
        .spawn(run(engine.clone(), node, queue, registration));
    Ok(())
}

/// Starts the raft node. An empty directory may be a new cluster or a replaced disk, so the node
/// then asks its peers first.
async fn open(
    engine: &Engine,
    options: GroupOptions,
    context: NodeContext,
) -> Result<(Node, ApplyQueue), WriteError> {
    let looking = engine.on_disk("list", options.folder.clone(), |vfs, log| {
        Ok((!has_log_or_snapshot(vfs, log)?, is_rejoining(vfs, log)))
    });
    let (is_empty, is_marked) = looking.await?;
    engine.state.write().began_empty = is_empty;

    if is_marked || is_empty && !crate::mutant!(NewFolderVotesAtOnce) {
        engine.mark_uncertain().await?;
        engine
            .on_disk("mark", options.folder.clone(), mark_rejoining)
            .await?;
    }
    Node::start(options, context).await
}

async fn run(
    engine: Arc<Engine>,
    node: Node,
    mut queue: ApplyQueue,
    mut registration: Registration,
) {
    if !registration.enter() {
        return;
    }
    let mut schedule = Schedule::new(&engine.context, Kind::Meta, GROUP);
    let node_quit = node.quit();
    let mut n_rejoins = node.status().n_rejoins;

    loop {
        let due = schedule.due();
        let items = interlock_sync::select! {
            biased;
            () = engine.cluster_quit.cancelled() => break,
            () = node_quit.cancelled() => return,
            items = queue.pop_all() => items,
            installed = schedule.finished() => {
                schedule.settle(installed);
                continue;
            }
            () = sleep_until(due) => {
                take_snapshot(&engine, &node, &mut schedule, SnapshotTrigger::Timer).await;
                continue;
            }
        };

        let Some(items) = items else { return };
        let n_begun = node.status().n_rejoins;
        if std::mem::replace(&mut n_rejoins, n_begun) < n_begun && !engine.resume_recovery().await {
            return;
        }

        for item in items {
            if let Apply::Entry { data, .. } = &item {
                schedule.count(data.len());
            }
            if !apply(&engine, &node, item).await {
                // No more metadata entries are applied. The rest of the server keeps running, and
                // the health check reports the error.
                return;
            }
        }

        if !engine.is_recovering() {
            schedule.recovered();
        }
        take_snapshot(&engine, &node, &mut schedule, SnapshotTrigger::Drained).await;
    }

    take_last_snapshot(&engine, &node, &mut schedule).await;
    drop(registration);
}

/// Applies one item. Returns `false` if the meta layer cannot continue.
async fn apply(engine: &Arc<Engine>, node: &Node, item: Apply) -> bool {
    if engine.is_stopping() {
        // Skip the item, since the next start finds it in the log. Applying it now would put the
        // state ahead of the index recorded in the last snapshot. The next start would then apply
        // the entry twice, and might accept an entry that was rejected.
        return true;
    }

    match item {
        Apply::RecoveryDone if !engine.is_recovering() || node.status().rejoining.is_some() => true,
        Apply::RecoveryDone => match engine.resolve_uncertain(&engine.assignments()).await {
            Ok(()) => {
                engine.finish_recovery().await;
                true
            }
            Err(error) => engine.fail_meta(error),
        },
        Apply::Members { index, .. } => {
            node.applied(index);
            true
        }
        Apply::Entry { index, data, .. } if data.is_empty() => {
            node.applied(index);
            true
        }
        Apply::Entry { index, data, .. } => match decode::<MetaEntry>("meta entry", &data) {
            Ok(entry) => {
                engine.apply_entry(entry).await;
                // Mark the entry as applied even if shutdown began meanwhile. The assignments
                // already include it, and the next start updates the local replicas to match.
                node.applied(index);
                true
            }
            Err(error) => engine.freeze(&error),
        },
        Apply::Snapshot { index, data, .. } => match Assignments::from_snapshot(&data) {
            Ok(assignments) => {
                engine.replace_assignments(assignments).await;
                node.applied(index);
                true
            }
            Err(error) => engine.freeze(&error),
        },
    }
}

impl Engine {
    /// Records a permanent error of the meta layer, which then applies no more entries. Always
    /// returns `false`.
    fn freeze(&self, error: &crate::core::meta::DecodeError) -> bool {
        assert!(!crate::mutant!(PanicOnUndecodableEntry), "{error}");
        self.fail_meta(WriteError::other(error.to_string()))
    }

    /// Like [`Self::freeze`], for any error.
    fn fail_meta(&self, error: WriteError) -> bool {
        self.context.report_fatal_error(GROUP, &error);
        self.context.events.emit(Event::WriteError {
            source: GROUP.to_owned(),
            error: error.to_string(),
        });
        let _first = self.meta_error.set(error);
        false
    }

    /// Waits until this server has applied all cluster metadata that was committed before the call.
    /// Returns `false` if that cannot be confirmed.
    ///
    /// The monitor task of a stream or consumer must not await this. It could deadlock, because
    /// applying metadata may wait for that task to exit.
    pub(crate) async fn sync_assignments(&self) -> bool {
        if !self.context.settings.is_clustered() {
            return true;
        }
        let Some(node) = self.meta() else {
            return false;
        };
        let asking = async {
            let Ok(index) = node.read_index().await else {
                return false;
            };
            while node.status().applied < index {
                if self.is_stopping() || node.is_closed() || self.meta_error.is_set() {
                    return false;
                }
                sleep(KNOWN_PAUSE).await;
            }
            true
        };
        timeout(KNOWN_LIMIT, asking).await.unwrap_or(false) && !self.is_recovering()
    }

    pub(super) async fn apply_entry(self: &Arc<Self>, entry: MetaEntry) {
        let applied = self.state.write().assignments.apply(entry.change);
        self.note_released(applied.as_deref().unwrap_or_default());
        let outcome = applied.as_ref().map(|_| ()).map_err(|refused| *refused);
        // During recovery only the final assignments matter, so no replicas are started or stopped
        // yet.
        if let Ok(all_changed) = applied
            && !self.is_recovering()
        {
            for changed in all_changed {
                self.carry_out(changed).await;
            }
        }
        if entry.origin == self.me() && entry.proposal != 0 {
            self.changes.answer(entry.proposal, outcome);
        }
    }

    async fn replace_assignments(self: &Arc<Self>, assignments: Assignments) {
        let all_changed = self.state.write().assignments.replace(assignments);
        self.note_released(&all_changed);
        if !self.is_recovering() {
            for changed in all_changed {
                self.carry_out(changed).await;
            }
        }
    }

    /// Returns to recovery, because the log has turned out to be an old copy. This server may have
    /// run the replicas that the missing entries assign to it. Returns `false` on a disk error.
    async fn resume_recovery(&self) -> bool {
        if !self.recovering.send_replace(true) {
            let mut state = self.state.write();
            state.carried_out = state.assignments.clone();
        }
        self.mark_uncertain()
            .await
            .map_or_else(|error| self.fail_meta(error), |()| true)
    }

    /// Ends recovery, and starts the streams and consumers that the replayed log assigns to this
    /// server.
    pub(super) async fn finish_recovery(self: &Arc<Self>) {
        let assignments = self.assignments();
        let mut carried_out = std::mem::take(&mut self.state.write().carried_out);
        self.recovering.send_replace(false);
        for changed in carried_out.replace(assignments) {
            self.carry_out(changed).await;
        }
        let engine = self.clone();
        // The spawn is refused during shutdown. Unused directories are then left in place.
        let _started = self
            .context
            .tasks
            .spawn(async move { engine.remove_orphans().await });
    }

    /// Records why a stream or consumer is not running on this server, or clears the record if
    /// `error` is `None`.
    pub(super) fn note_error(&self, asset: AssetKey, error: Option<String>) {
        let mut state = self.state.write();
        match error {
            Some(error) => drop(state.errors.insert(asset, error)),
            None => drop(state.errors.remove(&asset)),
        }
    }
}

async fn take_snapshot(
    engine: &Arc<Engine>,
    node: &Node,
    schedule: &mut Schedule,
    occasion: SnapshotTrigger,
) {
    if engine.meta_error().is_some() {
        return;
    }
    let Verdict::Take { forced } = schedule.judge(occasion, node, 0) else {
        return;
    };

    match node.checkpoint(forced) {
        Ok(checkpoint) => {
            let covered = Covered {
                index: node.status().applied,
                clfs: 0,
            };
            let data = Bytes::from(engine.assignments().to_snapshot());
            schedule
                .install(&engine.context, checkpoint, data, covered)
                .await;
        }
        Err(refused) => schedule.failed(&refused.to_string()),
    }
}

async fn take_last_snapshot(engine: &Arc<Engine>, node: &Node, schedule: &mut Schedule) {
    let is_wanted = matches!(
        schedule.judge(SnapshotTrigger::Shutdown, node, 0),
        Verdict::Take { .. }
    );
    if is_wanted && engine.meta_error().is_none() {
        let data = Bytes::from(engine.assignments().to_snapshot());
        // Errors are ignored: without the snapshot, the next start replays the log.
        let _installed = node.install_forced(data).await;
    }
}
