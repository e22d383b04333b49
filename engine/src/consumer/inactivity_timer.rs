//! The inactivity timer task on a consumer's leader. It waits, asks `core::inactivity` whether the
//! consumer is idle, and if so proposes its deletion.
//!
//! The task stops when leadership ends. It never deletes a clustered consumer itself, because only
//! the meta layer (the raft group for cluster metadata) may decide that.
//!
//! A consumer that stays unused for its inactivity threshold is deleted. By default, ephemeral
//! consumers have a threshold of 5 s and durable consumers have none. The engine extends a
//! threshold by 100 ms plus a jitter below 900 ms, unless it was set explicitly for a push
//! consumer.
//!
//! Every acknowledgement and every fetch counts as activity, even a fetch that does not wait. A
//! consumer is not deleted while a fetch is waiting. If it has unacknowledged messages, its idle
//! time counts from when the last one is due for redelivery.
//!
//! A standalone server deletes an inactive consumer at once. In a cluster, the leader proposes the
//! removal to the cluster's metadata raft group. Proposals can be lost, so the leader retries until
//! the consumer is gone. It first waits 30 to 60 s, then doubles the wait up to 300 s. New activity
//! or a longer inactivity threshold stops the retries. The leader warns if there is no meta leader
//! to send to, or if the consumer's assignment was replaced.
//!
//! A proposal to delete a consumer identifies it by stream, name, creation time and raft group, so
//! a late proposal cannot remove a new consumer of the same name.

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep, sleep_until};
use interlock_sync::token::CancellationToken;

use super::Consumer;
use crate::core::inactivity::{
    self, Captured, Decision, Event as LoopEvent, Fired, LeaveReason, MetaFacts, RETRY_START,
    RearmReason, Retry, RetryFacts, Step,
};
use crate::core::meta::{Identity, MetaChange};
use crate::engine::Engine;
use crate::events::Event;

/// The next state of the timer after it has fired.
enum Timer {
    /// The timer fires again after this duration.
    Rearm(Duration),
    /// The timer stops.
    End,
}

impl Consumer {
    /// Starts the inactivity timer for one period of leadership.
    pub(super) fn arm_inactivity(
        self: &Arc<Self>,
        engine: &Arc<Engine>,
        leadership: CancellationToken,
    ) {
        let watching = self.clone().watch_inactivity(engine.clone(), leadership);
        // The spawn is refused during shutdown, when no consumer should be deleted anyway.
        let _started = self.context.tasks.spawn(watching);
    }

    async fn watch_inactivity(self: Arc<Self>, engine: Arc<Engine>, leadership: CancellationToken) {
        let mut updates = self.member.updates();
        let mut wait = self.facts().threshold.unwrap_or(Duration::MAX);

        loop {
            let due = Instant::now()
                .checked_add(wait)
                .unwrap_or_else(|| Instant::now() + Duration::from_secs(1 << 30));
            interlock_sync::select! {
                biased;
                () = engine.context().quit.cancelled() => return,
                () = engine.cluster_quit().cancelled() => return,
                () = leadership.cancelled(), if !crate::mutant!(RetryIgnoresLeadershipLoss) => return,
                changed = updates.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    // Discard the old deadline, because the threshold may have changed.
                    wait = self.facts().threshold.unwrap_or(Duration::MAX);
                    continue;
                }
                () = sleep_until(due) => {}
            }

            match self.fire(&engine, &leadership).await {
                Timer::Rearm(after) => wait = after,
                Timer::End => return,
            }
        }
    }

    async fn fire(self: &Arc<Self>, engine: &Arc<Engine>, leadership: &CancellationToken) -> Timer {
        // Capture all inputs of the decision in one critical section (O-14).
        let mut captured = match inactivity::on_fire(&self.facts(), self.context.clock.now_ns()) {
            Fired::Return => return Timer::End,
            Fired::Rearm(after) => return Timer::Rearm(after),
            Fired::Inactive(captured) => captured,
        };

        crate::failpoint!("between_capture_and_proposal");
        let assigned = engine.consumer_assignment(&self.key);
        if crate::mutant!(LookUpAssignmentByName) {
            captured.assignment = assigned.clone().map(Arc::new);
        }
        let meta = engine.has_meta().then(|| MetaFacts {
            assigned: assigned.as_ref(),
            is_recovering: engine.is_recovering(),
        });

        match inactivity::decide(&captured, meta) {
            Decision::Done => {
                self.report_superseded();
                Timer::End
            }
            Decision::DeleteLocally => {
                engine.delete_inactive(self).await;
                Timer::End
            }
            Decision::Rearm(after, reason) => {
                self.report_rearm(reason);
                Timer::Rearm(after)
            }
            Decision::Propose(identity) => {
                self.propose_until_removed(engine, captured, identity, leadership)
                    .await
            }
        }
    }

    /// Warns if the consumer is still open although its assignment was replaced or removed. The task
    /// that carries out assignments cleans it up.
    fn report_superseded(&self) {
        if !self.member.slot.is_closed() {
            let consumer = self.key.clone();
            self.context
                .events
                .emit(Event::ConsumerSuperseded { consumer });
        }
    }

    fn report_rearm(&self, reason: RearmReason) {
        let reason = match reason {
            RearmReason::NoMetaLayer => "there is no meta layer to ask",
            RearmReason::NoOwnAssignment => "it does not know its own assignment",
            RearmReason::Remapped => "it lives in another group",
            RearmReason::Active => return,
        };
        self.context.events.emit(Event::RemovalWaits {
            consumer: self.key.clone(),
            reason,
        });
    }

    /// Proposes the consumer's deletion repeatedly. Stops once the deletion is applied, or once a
    /// recheck finds a reason not to continue.
    async fn propose_until_removed(
        self: &Arc<Self>,
        engine: &Arc<Engine>,
        captured: Captured,
        identity: Identity,
        leadership: &CancellationToken,
    ) -> Timer {
        let jitter_ms = {
            let bound = u64::try_from(RETRY_START.as_millis()).unwrap_or(u64::MAX);
            self.inner.lock().random.below(bound)
        };
        let (mut retry, mut step) =
            Retry::start(captured, identity, Duration::from_millis(jitter_ms));
        let mut n_proposals = 0;

        loop {
            let wait = match step {
                Step::Propose {
                    identity: proposed,
                    wait,
                } => {
                    let is_sent = self.propose_removal(engine, proposed, n_proposals).await;
                    n_proposals += u64::from(is_sent);
                    wait
                }
                Step::Leave(LeaveReason::Removed) => {
                    self.report_superseded();
                    return Timer::End;
                }
                Step::Leave(leave_reason) => {
                    if leave_reason == LeaveReason::ClosedButAssigned {
                        let reason = "it is closed and still assigned";
                        self.context.events.emit(Event::RemovalWaits {
                            consumer: self.key.clone(),
                            reason,
                        });
                    }
                    return Timer::End;
                }
                Step::Rearm(after, reason) => {
                    self.report_rearm(reason);
                    return Timer::Rearm(after);
                }
                Step::DeleteLocally => {
                    engine.delete_inactive(self).await;
                    return Timer::End;
                }
            };

            let event = self.wait_for_event(engine, leadership, wait).await;
            step = self.recheck(engine, &mut retry, event);
        }
    }

    /// Proposes the consumer's deletion once. Warns and returns `false` if nothing was sent.
    async fn propose_removal(
        &self,
        engine: &Arc<Engine>,
        identity: Identity,
        n_earlier: u64,
    ) -> bool {
        let events = &self.context.events;
        let announce = || {
            let consumer = self.key.clone();
            events.emit(Event::RemovalProposed {
                consumer,
                n_earlier,
            });
        };

        let is_sent = engine
            .try_propose(MetaChange::RemoveConsumer(identity), announce)
            .await;
        if !is_sent {
            let consumer = self.key.clone();
            events.emit(Event::RemovalNotSent { consumer });
        }
        is_sent
    }

    async fn wait_for_event(
        &self,
        engine: &Arc<Engine>,
        leadership: &CancellationToken,
        wait: Duration,
    ) -> LoopEvent {
        if crate::mutant!(LeakTimerPerRetry) {
            // The bug: each round leaks a timer task that is never stopped.
            let _left_behind = self.context.tasks.spawn(sleep(wait));
        }
        interlock_sync::select! {
            biased;
            () = engine.context().quit.cancelled() => LoopEvent::Quit,
            () = engine.cluster_quit().cancelled() => LoopEvent::Quit,
            () = leadership.cancelled(), if !crate::mutant!(RetryIgnoresLeadershipLoss) => LoopEvent::LeadershipEnded,
            () = sleep(wait) => LoopEvent::Elapsed,
        }
    }

    fn recheck(&self, engine: &Arc<Engine>, retry: &mut Retry, event: LoopEvent) -> Step {
        let consumer = self.facts();
        let assigned = engine.consumer_assignment(&self.key);
        let meta = engine.has_meta().then(|| MetaFacts {
            assigned: assigned.as_ref(),
            is_recovering: engine.is_recovering(),
        });
        let now_ns = self.context.clock.now_ns();
        retry.next(
            event,
            RetryFacts {
                is_shutting_down: engine.is_stopping(),
                consumer: &consumer,
                meta,
                now_ns,
            },
        )
    }
}

#[cfg(feature = "mutation")]
impl Consumer {
    /// Starts an inactivity timer that stops with `token` instead of the leadership, to imitate a
    /// timer on another server.
    pub fn watch_until(self: &Arc<Self>, engine: &Arc<Engine>, token: CancellationToken) {
        self.arm_inactivity(engine, token);
    }
}
