//! One generation (run) of a monitor, the task that applies a replica's committed entries. Streams
//! and consumers share this code for starting, waiting and exiting, and handle the events
//! themselves.
//!
//! A monitor handles ready events in this order of priority:
//!
//! 1. A server shutdown or a request to stop: exit, with a last snapshot if the engine is stopping.
//! 2. The node has stopped: exit without a snapshot.
//! 3. A leadership change: a new leader creates a cancellation token for its term, and updates the
//!    members and the configuration to match the assignment. A consumer also starts its inactivity
//!    timer.
//! 4. Committed entries: apply them in order, write the store and check the snapshot triggers.
//! 5. An assignment update: read the latest assignment.
//! 6. A finished snapshot: compact the log and allow removed messages to be reclaimed.
//! 7. Timers: membership checks and snapshots, and for a stream also expiry and store syncs.

use std::sync::Arc;

use interlock_sync::channel::watch;
use interlock_sync::select;
use interlock_sync::time::{Duration, Instant, sleep_until};
use interlock_sync::token::CancellationToken;

use crate::core::snapshot::Kind;
use crate::engine::{AssetKey, Engine};
use crate::events::Event;
use crate::failpoint;
use crate::member::Member;
use crate::raft::{Apply, ApplyQueue, Node, Role, Status};
use crate::slot::Registration;
use crate::snapshots::Schedule;

/// The interval at which the leader compares the group's membership with the assignment.
const MEMBERS_INTERVAL: Duration = Duration::from_millis(500);
/// The delay before the first membership check. It gives the other members of a new group time to
/// start.
const FIRST_MEMBERS_CHECK: Duration = Duration::from_millis(50);

/// The state and handles for one run of a monitor, the task that applies a replica's committed
/// entries. The handles are obtained once, at the start.
pub(crate) struct Generation {
    pub(crate) engine: Arc<Engine>,
    pub(crate) node: Node,
    pub(crate) token: CancellationToken,
    pub(crate) schedule: Schedule,
    pub(crate) leads: bool,
    queue: ApplyQueue,
    status: watch::Receiver<Status>,
    updates: watch::Receiver<u64>,
    members_due: Instant,
}

/// An event that wakes a monitor, the task that applies a replica's committed entries.
pub(crate) enum MonitorEvent {
    /// The server or the engine is shutting down, or `Slot::stop` was called. The monitor must
    /// exit.
    StopRequested,
    /// The raft node has stopped. The monitor exits without further work.
    NodeGone,
    /// Leadership was gained or lost.
    Leads(bool),
    /// Entries were committed.
    Items(Vec<Apply>),
    /// The assignment changed.
    Updated,
    /// A snapshot attempt finished. On success, the log is no longer needed up to this index.
    Installed(Option<u64>),
    /// The periodic membership check is due.
    MembersDue,
    /// The periodic snapshot is due.
    SnapshotDue,
    /// The deadline that the monitor passed to `Generation::next` was reached.
    Due,
}

impl Generation {
    /// Makes the calling task the monitor of a stream or consumer. Returns `None` if another task
    /// already is, or if there is no raft node or entry queue.
    pub(crate) async fn begin(
        engine: Arc<Engine>,
        member: &Member,
        asset: &AssetKey,
        registration: &mut Registration,
    ) -> Option<Self> {
        failpoint!("monitor_before_token_read");
        let Some(node) = member.node() else {
            tracing::warn!("{asset}: no raft node to monitor");
            return None;
        };

        // The bug: the exit cleanup is set up before `enter` succeeds. A rejected monitor then
        // stops the node that the running monitor uses (O-6).
        let armed = crate::mutant!(ExitGuardArmedEarly).then(|| node.clone());
        if !registration.enter() {
            engine.context().events.emit(Event::DriverTurnedAway {
                asset: asset.to_string(),
            });
            if let Some(armed_node) = armed {
                armed_node.stop().await;
            }
            return None;
        }

        let Some(queue) = engine.take_queue(node.group()) else {
            tracing::warn!("{asset}: the group's entries are taken by another");
            return None;
        };
        if member.write_error.is_set() {
            // A write error from an earlier raft group still applies. A server that cannot write
            // must not become leader.
            let _closed = node.set_observer(true).await;
        }

        let kind = match asset {
            AssetKey::Stream(_) => Kind::Stream,
            AssetKey::Consumer(_) => Kind::Consumer,
        };
        Some(Self {
            token: member.slot.token(),
            schedule: Schedule::new(engine.context(), kind, &asset.to_string()),
            status: node.watch(),
            updates: member.updates(),
            engine,
            node,
            queue,
            leads: false,
            members_due: Instant::now() + FIRST_MEMBERS_CHECK,
        })
    }

    /// Waits for the next event, or until `own_due` if that is set.
    pub(crate) async fn next(&mut self, own_due: Option<Instant>) -> MonitorEvent {
        let listens_to_token = !crate::mutant!(MonitorWatchesNodeQuitOnly);
        let node_quit = self.node.quit();
        loop {
            let due = self.members_due.min(self.schedule.due());
            let due = own_due.map_or(due, |own| own.min(due));
            select! {
                biased;
                () = self.engine.context().quit.cancelled() => return MonitorEvent::StopRequested,
                () = self.token.cancelled(), if listens_to_token => return MonitorEvent::StopRequested,
                () = node_quit.cancelled() => return MonitorEvent::NodeGone,
                changed = self.status.changed() => {
                    if changed.is_err() {
                        return MonitorEvent::NodeGone;
                    }
                    let leads = self.status.borrow_and_update().role == Role::Leader;
                    if leads != std::mem::replace(&mut self.leads, leads) {
                        return MonitorEvent::Leads(leads);
                    }
                }
                items = self.queue.pop_all() => return items.map_or(MonitorEvent::NodeGone, MonitorEvent::Items),
                changed = self.updates.changed() => {
                    // The sender belongs to the member, which outlives its monitor.
                    if changed.is_ok() {
                        return MonitorEvent::Updated;
                    }
                }
                installed = self.schedule.finished() => return MonitorEvent::Installed(self.schedule.settle(installed)),
                () = sleep_until(due) => return self.due(Instant::now()),
            }
        }
    }

    /// Returns `true` if the monitor should exit. Meant for polling during long-running work.
    pub(crate) fn is_stop_requested(&self) -> bool {
        let is_stopped = self.token.is_cancelled() && !crate::mutant!(MonitorWatchesNodeQuitOnly);
        is_stopped || self.engine.context().quit.is_cancelled()
    }

    fn due(&mut self, now: Instant) -> MonitorEvent {
        if self.members_due <= now {
            self.members_due = now + MEMBERS_INTERVAL;
            MonitorEvent::MembersDue
        } else if self.schedule.due() <= now {
            MonitorEvent::SnapshotDue
        } else {
            MonitorEvent::Due
        }
    }

    /// Returns `true` if the engine is shutting down, even if the server keeps running (G-20). An
    /// exiting monitor should then take a final snapshot.
    pub(crate) fn shuts_down(&self) -> bool {
        if crate::mutant!(MonitorMissesEngineShutdown) {
            self.engine.context().quit.is_cancelled()
        } else {
            self.engine.is_stopping()
        }
    }

    /// Ends this run of the monitor. No task consumes committed entries afterwards, so the raft
    /// node must stop queueing them.
    pub(crate) async fn end(self, member: &Member) {
        if !(crate::mutant!(FailedLeaderKeepsLeading) && member.write_error.is_set()) {
            // A closed node is no longer the leader, so the error is ignored.
            let _closed = self.node.step_down(None).await;
        }
        drop(self.queue);
        // If the stream or consumer is closed, the task that closed it owns the node and stops it
        // (O-7).
        if !member.slot.is_closed() {
            self.node.stop().await;
        }
        failpoint!("monitor_exit_guard");
    }
}
