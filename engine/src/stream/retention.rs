//! Interest and work-queue retention: removes messages that the consumers have *settled* (finished
//! with), or that no consumer wants.
//!
//! Every member of the stream has a replica of each consumer, so the stream's leader sees which
//! messages are settled. It removes them through log entries. Each new leader scans the stream
//! once, in case removals were missed before a leader change or restart.
//!
//! The leader examines a message a few milliseconds after it is settled. Under interest retention,
//! it also examines each new message. It scans the whole stream when a consumer is added, removed,
//! reconfigured or loaded. It rechecks proposed removals after a second, because proposals can be
//! lost.
//!
//! Under interest retention, the leader first waits until its cluster metadata is up to date.
//! Nothing is removed while an assigned consumer is not yet running on the leader's server, because
//! that consumer may want any message. A consumer's creation is confirmed only once its log records
//! its start position.
//!
//! Configured limits and delete requests remove messages from any stream. The retention policy,
//! which cannot be changed, may remove more:
//!
//! - **Limits** removes nothing else.
//! - **Interest** removes a message once every consumer with a matching filter has settled
//!   (finished with) it. Without consumers, a publish succeeds and takes a sequence number, but the
//!   message is removed at once.
//! - **Work queue** removes a message once its consumer has settled it. Without consumers, messages
//!   stay. Each consumer must use explicit acknowledgements (otherwise error 10098), start at the
//!   first message (10101), overlap with no other consumer (10099, 10100) and keep its filter.
//!
//! Once a consumer's creation is confirmed, it sees every later message.

use std::collections::BTreeSet;
use std::sync::Arc;

use interlock_sync::channel::Notify;
use interlock_sync::lock::Mutex;
use interlock_sync::task::yield_now;
use interlock_sync::time::{Duration, sleep};
use interlock_sync::token::CancellationToken;

use super::{Stream, view};
use crate::consumer::Consumer;
use crate::core::config::Retention;
use crate::core::entry::{Origin, StreamEntry};
use crate::engine::Engine;

/// The delay before messages are checked for removal, so that several can be checked together.
const PAUSE: Duration = Duration::from_millis(5);
/// The delay before retrying messages that could not be removed.
const RETRY: Duration = Duration::from_secs(1);
/// The number of messages that are checked between yields.
const YIELD_EVERY: usize = 256;

/// The messages that the leader has to check for removal.
#[derive(Default)]
pub(super) struct Candidates {
    /// A leaf lock: nothing is called while it is held.
    state: Mutex<State>,
    is_new: Notify,
}

#[derive(Default)]
struct State {
    /// Messages that a consumer has finished with.
    settled: BTreeSet<u64>,
    /// Newly stored messages.
    stored: BTreeSet<u64>,
    /// `true` if all messages must be checked, because the consumers or the leader changed.
    all: bool,
    /// Messages whose removal was proposed. They are checked again, because a proposal may be lost.
    proposed: BTreeSet<u64>,
}

impl State {
    fn is_empty(&self) -> bool {
        !self.all && self.settled.is_empty() && self.stored.is_empty() && self.proposed.is_empty()
    }
}

impl Candidates {
    fn note(&self, note: impl FnOnce(&mut State)) {
        note(&mut self.state.lock());
        self.is_new.notify_one();
    }

    fn take(&self) -> State {
        std::mem::take(&mut self.state.lock())
    }
}

/// The consumers of a stream that run on this server.
struct Readers {
    running: Vec<Arc<Consumer>>,
    /// `true` if `running` includes every consumer that was created before this check.
    is_complete: bool,
}

impl Readers {
    fn has_settled(&self, seq: u64, subject: &str) -> bool {
        self.running
            .iter()
            .any(|consumer| consumer.has_settled(seq, subject))
    }

    fn wants(&self, seq: u64, subject: &str) -> bool {
        self.running
            .iter()
            .any(|consumer| consumer.wants(seq, subject))
    }
}

impl Stream {
    /// Records that a consumer has finished with a message, so that the leader checks whether to
    /// remove it.
    pub(crate) fn note_settled(&self, seq: u64) {
        // A follower records nothing, because a new leader scans the whole stream.
        if self.has_consumer_retention() && self.member.leads() {
            self.candidates.note(|state| state.settled.extend([seq]));
        }
    }

    /// Records newly stored messages, which are removed immediately if no consumer wants them.
    pub(super) fn note_stored(&self, first_seq: u64, last_seq: u64) {
        if self.member.leads() {
            self.candidates
                .note(|state| state.stored.extend(first_seq..=last_seq));
        }
    }

    /// Requests a scan of the whole stream, because the set of consumers or their state changed.
    pub(crate) fn request_full_scan(&self) {
        if self.has_consumer_retention() {
            self.candidates.note(|state| state.all = true);
        }
    }

    fn has_consumer_retention(&self) -> bool {
        self.retention() != Retention::Limits
    }

    fn retention(&self) -> Retention {
        self.inner.lock().state.config().retention
    }

    /// Spawns the task that removes unneeded messages for as long as this server leads.
    pub(super) fn spawn_retention_task(
        self: &Arc<Self>,
        engine: &Arc<Engine>,
        leadership: CancellationToken,
    ) {
        if !self.has_consumer_retention() {
            return;
        }
        self.request_full_scan();
        let (stream, quit, engine) = (self.clone(), self.context.quit.clone(), engine.clone());
        let keeping = async move {
            interlock_sync::select! {
                biased;
                () = quit.cancelled() => {}
                () = leadership.cancelled() => {}
                () = stream.run_retention(&engine) => {}
            }
        };
        // The spawn is refused during shutdown, which leaves the work to the next leader.
        let _started = self.context.tasks.spawn(keeping);
    }

    async fn run_retention(self: &Arc<Self>, engine: &Arc<Engine>) {
        loop {
            let is_idle = self.candidates.state.lock().is_empty();
            interlock_sync::select! {
                biased;
                () = self.candidates.is_new.notified() => sleep(PAUSE).await,
                () = sleep(RETRY), if !is_idle => {}
            }
            let taken = self.candidates.take();
            let left = self.remove_unneeded(engine, taken).await;
            let mut state = self.candidates.state.lock();
            state.all |= left.all;
            state.settled.extend(left.settled);
            state.stored.extend(left.stored);
            state.proposed.extend(left.proposed);
        }
    }

    /// Proposes the removal of the unneeded candidates. Returns the candidates that must be checked
    /// again.
    async fn remove_unneeded(
        self: &Arc<Self>,
        engine: &Arc<Engine>,
        mut candidates: State,
    ) -> State {
        if !self.is_caught_up() {
            return candidates;
        }

        let retention = self.retention();
        let readers = self.readers(engine, retention).await;
        if retention == Retention::Interest && !readers.is_complete {
            return candidates;
        }
        let mut left = State {
            all: candidates.all && !readers.is_complete,
            ..State::default()
        };

        // If a proposed message is still present, its proposal was lost.
        let mut seqs = std::mem::take(&mut candidates.settled);
        seqs.append(&mut candidates.proposed);
        let settled = seqs.clone();
        seqs.append(&mut candidates.stored);
        if candidates.all {
            seqs.extend(self.inner.lock().state.extent().live());
        }

        for (n, seq) in seqs.into_iter().enumerate() {
            if n % YIELD_EVERY == YIELD_EVERY - 1 {
                yield_now().await;
            }
            let is_needed = match retention {
                Retention::Limits => true,
                Retention::WorkQueue => !settled.contains(&seq) && !self.is_done(seq, &readers),
                Retention::Interest => self.is_wanted(seq, &readers),
            };
            if !is_needed && self.inner.lock().state.extent().is_live(seq) {
                self.propose_unawaited(StreamEntry::Remove {
                    origin: Origin::NOBODY,
                    seq,
                })
                .await;
                left.proposed.insert(seq);
            }
        }
        left
    }

    /// Returns the consumers whose progress decides which messages are kept. With interest
    /// retention, first waits for up-to-date cluster metadata, so that a newly created consumer is
    /// not missed.
    async fn readers(&self, engine: &Arc<Engine>, retention: Retention) -> Readers {
        let is_current = retention == Retention::WorkQueue || engine.sync_assignments().await;
        let assigned = engine.consumers_of(&self.name, self.created_ns);
        let mut running = self.consumers();
        // A server's internal (direct) consumers have no effect on retention.
        running.retain(|consumer| !consumer.is_direct());
        let runs = |(name, created_ns): (String, u64)| {
            running
                .iter()
                .any(|consumer| consumer.key().name == name && consumer.created_ns() == created_ns)
        };
        let is_complete =
            is_current && assigned.is_some_and(|assigned| assigned.into_iter().all(runs));
        Readers {
            running,
            is_complete,
        }
    }

    fn is_done(&self, seq: u64, readers: &Readers) -> bool {
        // A message that cannot be read is kept.
        view::facts_of(&self.store, seq)
            .is_ok_and(|facts| facts.is_some_and(|facts| readers.has_settled(seq, &facts.subject)))
    }

    fn is_wanted(&self, seq: u64, readers: &Readers) -> bool {
        view::facts_of(&self.store, seq).map_or(true, |facts| {
            facts.is_some_and(|facts| readers.wants(seq, &facts.subject))
        })
    }
}
