//! The monitor task of a replicated stream, which applies the entries that its raft group commits.
//!
//! No other task applies the entries. The monitor exits when it is cancelled, when its raft node or
//! the server stops, or when an entry cannot be applied. On exit it ensures that the raft node
//! stops queueing entries.

use std::sync::Arc;

use interlock_sync::time::Instant;

use super::Stream;
use super::apply::Failure;
use super::catchup::CatchupEnd;
use super::newer_snapshot::AwaitedSnapshot;
use super::unreplicated::EXPIRY_INTERVAL;
use crate::core::entry::StreamEntry;
use crate::core::snapshot::SnapshotTrigger;
use crate::engine::{AssetKey, Engine};
use crate::events::Event;
use crate::failpoint;
use crate::generation::{Generation, MonitorEvent};
use crate::peer::PeerFrame;
use crate::raft::{Apply, Node};
use crate::slot::Registration;

/// The reason why the monitor exits.
#[derive(Debug)]
enum ExitReason {
    /// The server or the engine is shutting down, or `Slot::stop` was called.
    StopRequested,
    /// The raft node has stopped, so there is nothing left to do.
    NodeGone,
    /// An entry could not be applied, or the catch-up failed permanently (W11).
    Failed(Failure),
    /// The stream must be wiped and recreated.
    Reset(String),
    /// The stream must be reopened after a read error.
    Unreadable(String),
}

impl From<Failure> for ExitReason {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Diverged(reason) => Self::Reset(reason),
            Failure::Unreadable(reason) => Self::Unreadable(reason),
            failure => Self::Failed(failure),
        }
    }
}

/// The deadlines of a stream's periodic work, and the snapshot that it may be waiting for.
struct PeriodicWork {
    sync: Instant,
    expiry: Instant,
    /// The newer snapshot that the stream waits for. No entries are applied meanwhile.
    awaited: Option<AwaitedSnapshot>,
}

impl Stream {
    /// Runs the monitor, the task that applies the stream's committed log entries, until it is
    /// stopped or fails.
    pub(crate) async fn monitor(
        self: Arc<Self>,
        engine: Arc<Engine>,
        mut registration: Registration,
    ) {
        let asset = AssetKey::Stream(self.name.clone());
        let begun = Generation::begin(engine, &self.member, &asset, &mut registration).await;
        let Some(mut generation) = begun else { return };
        self.raise_floor(generation.node.status().snapshot_index);
        let leave = self.run(&mut generation).await;
        self.leave(&mut generation, leave).await;
        generation.end(&self.member).await;
        drop(registration);
    }

    async fn run(self: &Arc<Self>, generation: &mut Generation) -> ExitReason {
        let now = Instant::now();
        let mut work = PeriodicWork {
            sync: now + self.sync_interval(),
            expiry: now + EXPIRY_INTERVAL,
            awaited: None,
        };

        loop {
            let done = match generation.next(Some(work.sync.min(work.expiry))).await {
                MonitorEvent::StopRequested => return ExitReason::StopRequested,
                MonitorEvent::NodeGone => return ExitReason::NodeGone,
                MonitorEvent::Items(items) => self.apply_items(generation, &mut work, items).await,
                MonitorEvent::SnapshotDue => {
                    self.snapshot(generation, SnapshotTrigger::Timer).await
                }
                MonitorEvent::MembersDue => self.check_membership(generation, &work).await,
                event => {
                    self.follow(generation, event, &mut work).await;
                    self.unreadable()
                        .map_or(Ok(()), |reason| Err(ExitReason::Unreadable(reason)))
                }
            };
            if let Err(leave) = done {
                return leave;
            }
        }
    }

    /// Handles the events that cannot make the monitor exit.
    async fn follow(
        self: &Arc<Self>,
        generation: &Generation,
        event: MonitorEvent,
        work: &mut PeriodicWork,
    ) {
        match event {
            // A replica that lacks messages must not act as leader.
            MonitorEvent::Leads(true) | MonitorEvent::Updated if work.awaited.is_some() => {}
            MonitorEvent::Leads(true) => self.begin_to_lead(generation).await,
            MonitorEvent::Leads(false) => self.member.end_leadership(),
            MonitorEvent::Updated => self.follow_update(generation).await,
            MonitorEvent::Installed(Some(index)) => self.raise_floor(index),
            MonitorEvent::Due => self.run_periodic_work(generation, work).await,
            _ => {}
        }
    }

    async fn begin_to_lead(self: &Arc<Self>, generation: &Generation) {
        let leadership = self.member.begin_leadership();
        self.spawn_retention_task(&generation.engine, leadership);
        // A replica without a snapshot starts with the configuration that is assigned at that time.
        // The log must therefore have it too, even if it is no change for this leader.
        if let Some(assignment) = generation.engine.stream_assignment(&self.name)
            && assignment.config == self.config()
        {
            let entry = StreamEntry::Configure(Box::new(assignment.config));
            // If this fails, the next leader repeats it.
            let _proposed = generation.node.propose(None, Self::encode(&entry)).await;
        }
        self.follow_update(generation).await;
    }

    async fn check_membership(
        self: &Arc<Self>,
        generation: &mut Generation,
        work: &PeriodicWork,
    ) -> Result<(), ExitReason> {
        if let Some(awaited) = &work.awaited {
            return Ok(self
                .request_newer_snapshot(&generation.node, awaited)
                .await?);
        }
        generation
            .engine
            .seek_leadership(&self.member, &generation.node)
            .await;
        self.follow_update(generation).await;
        self.reclaim_replica_if_short(generation).await?;
        self.take_requested_snapshot(generation).await
    }

    /// Takes the snapshot that a follower requested, once this leader has applied up to the
    /// requested index.
    async fn take_requested_snapshot(
        self: &Arc<Self>,
        generation: &mut Generation,
    ) -> Result<(), ExitReason> {
        let status = generation.node.status();
        if status.wanted_snapshot <= status.snapshot_index
            || status.applied < status.wanted_snapshot
        {
            return Ok(());
        }
        self.snapshot(generation, SnapshotTrigger::Requested).await
    }

    async fn snapshot(
        self: &Arc<Self>,
        generation: &mut Generation,
        occasion: SnapshotTrigger,
    ) -> Result<(), ExitReason> {
        let Generation { node, schedule, .. } = generation;
        Ok(self.take_snapshot(node, schedule, occasion).await?)
    }

    async fn apply_items(
        self: &Arc<Self>,
        generation: &mut Generation,
        work: &mut PeriodicWork,
        items: Vec<Apply>,
    ) -> Result<(), ExitReason> {
        for item in items {
            failpoint!("apply_stream");
            if generation.is_stop_requested() {
                // The remaining items stay in the log. A final snapshot needs the applied index.
                self.report_applied(&generation.node);
                return Err(ExitReason::StopRequested);
            }

            match item {
                Apply::RecoveryDone => self.finish_recovery(generation),
                Apply::Snapshot { index, data, .. } => {
                    self.install_snapshot(generation, work, index, &data)
                        .await?
                }
                Apply::Members { .. } | Apply::Entry { .. } if work.awaited.is_some() => {}
                Apply::Members { index, .. } => {
                    self.apply_entry(index, &[])?;
                    generation.schedule.count(0);
                    generation.node.processed(index);
                }
                Apply::Entry { index, data, .. } => {
                    self.apply_entry(index, &data)?;
                    generation.schedule.count(data.len());
                    generation.node.processed(index);
                }
            }
        }

        if work.awaited.is_some() {
            return Ok(());
        }
        self.report_applied(&generation.node);
        self.snapshot(generation, SnapshotTrigger::Drained).await
    }

    /// Publishes the applied index, so that the log can be compacted up to it and readers see the
    /// entries.
    fn report_applied(&self, node: &Node) {
        let (applied, processed) = {
            let inner = self.inner.lock();
            (inner.state.applied(), inner.state.processed())
        };
        node.applied(applied);
        self.applied_index.send_replace(processed);
    }

    fn finish_recovery(&self, generation: &mut Generation) {
        generation.schedule.recovered();
        tracing::debug!("stream {}: recovered up to {}", self.name, self.applied());
    }

    async fn install_snapshot(
        self: &Arc<Self>,
        generation: &Generation,
        work: &mut PeriodicWork,
        index: u64,
        data: &[u8],
    ) -> Result<(), ExitReason> {
        match self
            .adopt_snapshot(
                &generation.engine,
                &generation.node,
                &generation.token,
                data,
            )
            .await
        {
            CatchupEnd::Complete => {
                self.raise_floor(index);
                self.report_applied(&generation.node);
                if work.awaited.take().is_some() && generation.leads {
                    self.begin_to_lead(generation).await;
                }
                Ok(())
            }
            CatchupEnd::StopRequested => Err(ExitReason::StopRequested),
            CatchupEnd::Failed(failure) => Err(failure.into()),
            CatchupEnd::NeedsReset(reason) => Err(ExitReason::Reset(reason)),
            CatchupEnd::NeedsNewerSnapshot(reason) => {
                tracing::warn!(
                    "stream {}: a newer snapshot than {index} is needed: {reason}",
                    self.name
                );
                work.awaited = Some(AwaitedSnapshot::from(work.awaited.take(), reason));
                Ok(())
            }
        }
    }

    /// Reads the latest assignment. On the leader, updates the raft membership and the stream's
    /// configuration to match the assignment.
    async fn follow_update(self: &Arc<Self>, generation: &Generation) {
        if !generation.leads {
            self.report_caught_up(generation);
            return;
        }
        if let Some(assignment) = generation.engine.stream_assignment(&self.name)
            && assignment.created_ns == self.created_ns
        {
            if assignment.config != self.config() {
                self.propose_config(assignment.config.clone()).await;
            }
            generation.engine.propose_consumer_moves(&self.name).await;
            let group = &assignment.group;
            let is_caught_up = |server, index| self.member.is_caught_up(server, &group.name, index);
            let is_settled = generation
                .engine
                .follow_members(group, &generation.node, is_caught_up)
                .await;
            if is_settled && generation.engine.consumers_live_in(&assignment) {
                generation.engine.settle_stream(&assignment).await;
            }
        }
    }

    /// Reports to the leader that this replica is caught up. During a membership change, the leader
    /// waits for this from each joining server.
    fn report_caught_up(&self, generation: &Generation) {
        let Generation { engine, node, .. } = generation;
        let status = node.status();
        // Also report if no move is in progress but this server is not a voter yet, as happens to a
        // newly added member.
        let is_changing =
            self.member.group().target.is_some() || !status.voters.contains(&engine.me());
        let leader = status.leader.filter(|leader| *leader != engine.me());
        if let Some(leader) = leader
            && is_changing
            && self.is_caught_up()
        {
            let (stream, group, applied) =
                (self.name.clone(), node.group().clone(), self.applied());
            engine.context().network.send(
                leader,
                PeerFrame::Whole {
                    stream,
                    group,
                    applied,
                },
            );
        }
    }

    async fn run_periodic_work(self: &Arc<Self>, generation: &Generation, work: &mut PeriodicWork) {
        let now = Instant::now();
        if work.expiry <= now {
            work.expiry = now + EXPIRY_INTERVAL;
            self.check_store_error().await;
            self.expire().await;
        }
        if work.sync <= now {
            work.sync = now + self.sync_interval();
            self.raise_floor(generation.node.status().snapshot_index);
            self.sync_store().await;
        }
    }

    async fn leave(self: &Arc<Self>, generation: &mut Generation, leave: ExitReason) {
        tracing::debug!(
            "{}: stream {}: the monitor leaves: {leave:?}",
            generation.engine.me(),
            self.name
        );
        self.member.end_leadership();
        // The next monitor task receives all entries of the unfinished batch again.
        self.drop_open_batch();
        match leave {
            ExitReason::StopRequested if generation.shuts_down() => {
                self.take_last_snapshot(&generation.node, &mut generation.schedule)
                    .await;
            }
            ExitReason::StopRequested | ExitReason::NodeGone => {}
            ExitReason::Failed(failure) => self.latch(&failure).await,
            ExitReason::Reset(reason) => self.reset(generation.engine.clone(), reason).await,
            ExitReason::Unreadable(reason) => self.reopen(&generation.engine, reason),
        }
    }

    async fn reset(self: &Arc<Self>, engine: Arc<Engine>, reason: String) {
        engine.context().events.emit(Event::Reset {
            stream: self.name.clone(),
            reason,
        });
        if crate::mutant!(ResetOnMonitorTask) {
            engine.clone().reset_stream(self.clone()).await;
            return;
        }
        // Use a separate task, because the reset waits for this monitor to exit.
        let resetting = engine.clone().reset_stream(self.clone());
        let _started = engine.context().tasks.spawn(resetting);
    }
}
