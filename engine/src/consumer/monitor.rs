//! The monitor task of a replicated consumer, which applies the entries that its raft group
//! commits.

use std::sync::Arc;

use bytes::Bytes;

use super::Consumer;
use crate::core::consumer::ConsumerState;
use crate::core::entry::Encoded;
use crate::core::snapshot::{SnapshotTrigger, Verdict};
use crate::core::write_error::WriteError;
use crate::engine::{AssetKey, Engine};
use crate::generation::{Generation, MonitorEvent};
use crate::raft::Apply;
use crate::slot::Registration;
use crate::snapshots::Covered;

/// The reason why the monitor exits.
enum ExitReason {
    StopRequested,
    NodeGone,
    Failed(WriteError),
}

impl Consumer {
    /// Runs the monitor, the task that applies the consumer's committed log entries, until it is
    /// stopped or fails.
    pub(crate) async fn monitor(
        self: Arc<Self>,
        engine: Arc<Engine>,
        mut registration: Registration,
    ) {
        let asset = AssetKey::Consumer(self.key.clone());
        let begun = Generation::begin(engine, &self.member, &asset, &mut registration).await;
        let Some(mut generation) = begun else { return };
        self.mark_replicated().await;
        let leave = self.run(&mut generation).await;
        self.leave(&mut generation, leave).await;
        generation.end(&self.member).await;
        drop(registration);
    }

    async fn run(self: &Arc<Self>, generation: &mut Generation) -> ExitReason {
        loop {
            match generation.next(None).await {
                MonitorEvent::StopRequested => return ExitReason::StopRequested,
                MonitorEvent::NodeGone => return ExitReason::NodeGone,
                MonitorEvent::Items(items) => {
                    if let Err(error) = self.apply_items(generation, items).await {
                        return ExitReason::Failed(error);
                    }
                }
                MonitorEvent::Leads(true) => self.lead(generation).await,
                MonitorEvent::Leads(false) => self.member.end_leadership(),
                MonitorEvent::Updated => self.follow_update(generation).await,
                MonitorEvent::MembersDue => {
                    generation
                        .engine
                        .seek_leadership(&self.member, &generation.node)
                        .await;
                    self.follow_update(generation).await;
                }
                MonitorEvent::SnapshotDue => {
                    self.take_snapshot(generation, SnapshotTrigger::Timer).await
                }
                MonitorEvent::Installed(_) | MonitorEvent::Due => {}
            }
        }
    }

    async fn apply_items(
        self: &Arc<Self>,
        generation: &mut Generation,
        items: Vec<Apply>,
    ) -> Result<(), WriteError> {
        for item in items {
            match item {
                Apply::RecoveryDone => generation.schedule.recovered(),
                Apply::Members { index, .. } => self.inner.lock().state.apply_empty(index),
                Apply::Entry { index, data, .. } => {
                    self.apply_entry(index, &data)?;
                    generation.schedule.count(data.len());
                }
                Apply::Snapshot { data, .. } => {
                    let state = ConsumerState::decode(&data)
                        .map_err(|error| WriteError::other(error.to_string()))?;
                    self.inner.lock().state = state;
                    self.request_retention_scan();
                }
            }
        }

        generation.node.applied(self.inner.lock().state.applied());
        self.take_snapshot(generation, SnapshotTrigger::Drained)
            .await;
        Ok(())
    }

    async fn lead(self: &Arc<Self>, generation: &Generation) {
        let leadership = self.member.begin_leadership();
        let now_ns = self.context.clock.now_ns();
        self.inner.lock().activity = crate::core::inactivity::Activity::starting_at(now_ns);
        if !crate::mutant!(NewLeaderArmsNoTimer) {
            self.arm_inactivity(&generation.engine, leadership);
        }
        self.update_config().await;
        self.follow_update(generation).await;
    }

    async fn follow_update(self: &Arc<Self>, generation: &Generation) {
        if generation.leads
            && let Some(assignment) = generation.engine.consumer_assignment(&self.key)
            && assignment.created_ns == self.created_ns
            // A consumer's snapshot holds its entire state, so no further catch-up check is needed.
            && generation.engine.follow_members(&assignment.group, &generation.node, |_, _| true).await
        {
            generation.engine.settle_consumer(&assignment).await;
        }
    }

    async fn take_snapshot(&self, generation: &mut Generation, occasion: SnapshotTrigger) {
        let Generation {
            node,
            schedule,
            engine,
            ..
        } = generation;
        let Verdict::Take { forced } = schedule.judge(occasion, node, 0) else {
            return;
        };
        match node.checkpoint(forced) {
            Ok(checkpoint) => {
                let (index, data) = self.snapshot();
                schedule
                    .install(
                        engine.context(),
                        checkpoint,
                        data,
                        Covered { index, clfs: 0 },
                    )
                    .await;
            }
            Err(refused) => schedule.failed(&refused.to_string()),
        }
    }

    fn snapshot(&self) -> (u64, Bytes) {
        let inner = self.inner.lock();
        (inner.state.applied(), Bytes::from(inner.state.encode()))
    }

    async fn leave(self: &Arc<Self>, generation: &mut Generation, leave: ExitReason) {
        self.member.end_leadership();
        match leave {
            ExitReason::StopRequested if generation.shuts_down() => {
                let verdict =
                    generation
                        .schedule
                        .judge(SnapshotTrigger::Shutdown, &generation.node, 0);
                if matches!(verdict, Verdict::Take { .. }) {
                    // Errors are ignored: without the snapshot, the next start replays the log.
                    let _installed = generation.node.install_forced(self.snapshot().1).await;
                }
            }
            ExitReason::StopRequested | ExitReason::NodeGone => {}
            ExitReason::Failed(error) => self.fail(&error).await,
        }
    }
}
