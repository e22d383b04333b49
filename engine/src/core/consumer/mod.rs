//! The replicated state machine of a consumer: which messages are delivered, acknowledged or due
//! for redelivery.
//!
//! The leader proposes messages for delivery (an *offer*), and applying the log decides which are
//! delivered. An offer delivers nothing if an earlier log entry has already delivered its messages.
//! If a message is due for redelivery but the stream has removed it, the leader discards it with
//! [`AckKind::Term`].

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::config::{AckPolicy, ConsumerConfig};
use super::entry::{Ack, AckKind, ConsumerEntry, Encoded, Origin};

/// A position in the stream and in the consumer's sequence of deliveries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The sequence in the stream.
    pub stream_seq: u64,
    /// The sequence number of the delivery.
    pub consumer_seq: u64,
}

/// A message that waits for its acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The time of the last delivery or progress acknowledgement.
    pub delivered_ns: u64,
    /// The consumer sequence of the message's first delivery.
    pub consumer_seq: u64,
    /// The redelivery time, if the client set one with a negative acknowledgement.
    pub due_ns: Option<u64>,
}

/// A side effect that the caller must execute after applying a consumer's log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerAction {
    /// Send a message in response to a pull request, if that request is still waiting on this
    /// server.
    Send {
        /// The waiting pull request.
        origin: Origin,
        /// The message's sequence in the stream.
        stream_seq: u64,
        /// The sequence number of this delivery.
        consumer_seq: u64,
        /// The number of times the message was delivered, including this time.
        n_deliveries: u32,
        /// The time of the delivery.
        time_ns: u64,
    },
    /// A proposed delivery was applied, and `n_sent` of its messages were sent.
    Offered {
        /// The waiting pull request.
        origin: Origin,
        /// The number of messages sent.
        n_sent: u64,
    },
    /// The consumer has finished with a message, so the stream's retention policy may remove it.
    Settled {
        /// The message's sequence in the stream.
        stream_seq: u64,
    },
    /// A client declined all further deliveries of a message. The consumer has then finished with
    /// that message.
    Terminated {
        /// The waiting client, or `Origin::NOBODY` if the message was removed from the stream.
        origin: Origin,
        /// The message's sequence in the stream.
        stream_seq: u64,
    },
    /// A message reached the delivery limit and is not redelivered.
    Exhausted {
        /// The message's sequence in the stream.
        stream_seq: u64,
        /// The number of times the message was delivered.
        n_deliveries: u32,
    },
    /// Reject the client's acknowledgement, because this state has no record of the delivery.
    NotDelivered {
        /// The waiting client.
        origin: Origin,
    },
    /// Confirm to the client that its acknowledgement is durable.
    Confirm {
        /// The waiting client.
        origin: Origin,
    },
    /// The configuration has changed.
    Configured,
}

/// The replicated state of a consumer. Its encoding serves as its snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerState {
    config: ConsumerConfig,
    applied: u64,
    has_begun: bool,
    delivered: Position,
    ack_floor: Position,
    /// Unacknowledged messages by stream sequence. Invariant: each is above `ack_floor` and not
    /// above `delivered`.
    pending: BTreeMap<u64, Pending>,
    /// The number of redeliveries by stream sequence. Invariant: each of these messages is pending.
    redelivered: BTreeMap<u64, u32>,
    /// Messages that reached the delivery limit without an acknowledgement. Interest and work-queue
    /// retention do not remove these messages. Invariant: none is pending, and none is above
    /// `delivered`.
    given_up: BTreeSet<u64>,
}

impl Encoded for ConsumerState {
    const FAMILY: u8 = b'c';
}

impl ConsumerState {
    /// Creates the state before the first log entry.
    pub fn new(config: ConsumerConfig) -> Self {
        Self {
            config,
            applied: 0,
            has_begun: false,
            delivered: Position::default(),
            ack_floor: Position::default(),
            pending: BTreeMap::new(),
            redelivered: BTreeMap::new(),
            given_up: BTreeSet::new(),
        }
    }

    // ---- accessors ----

    /// Returns the configuration.
    pub fn config(&self) -> &ConsumerConfig {
        &self.config
    }

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns `true` if the start position has been applied from the log.
    pub fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// Returns the highest stream sequence and consumer sequence delivered so far.
    pub fn delivered(&self) -> Position {
        self.delivered
    }

    /// Returns the position up to which no message is pending.
    pub fn ack_floor(&self) -> Position {
        self.ack_floor
    }

    /// Returns the messages that wait for an acknowledgement, by stream sequence.
    pub fn pending(&self) -> &BTreeMap<u64, Pending> {
        &self.pending
    }

    /// Returns `true` if the consumer has finished with a message. The message must have been
    /// delivered, or precede the start position. It must not be awaiting an acknowledgement, even
    /// past the delivery limit.
    pub fn has_settled(&self, stream_seq: u64) -> bool {
        let is_open = self.pending.contains_key(&stream_seq) || self.given_up.contains(&stream_seq);
        self.has_begun && stream_seq <= self.delivered.stream_seq && !is_open
    }

    /// Returns the first message that reached the delivery limit and may still be in the stream.
    pub fn first_given_up(&self) -> Option<u64> {
        self.given_up.first().copied()
    }

    /// Returns the number of pending messages that were delivered more than once.
    pub fn n_redelivered(&self) -> u64 {
        self.redelivered.len() as u64
    }

    /// Returns the first sequence that has not been delivered yet.
    pub fn next_seq(&self) -> u64 {
        self.delivered.stream_seq + 1
    }

    /// Returns the number of new messages that may be delivered before `max_ack_pending` is
    /// reached.
    pub fn room(&self) -> u64 {
        match self.config.ack {
            AckPolicy::None => u64::MAX,
            AckPolicy::Explicit | AckPolicy::All => self
                .config
                .max_ack_pending
                .saturating_sub(self.pending.len() as u64),
        }
    }

    /// Returns the pending messages that are due for redelivery, most overdue first.
    pub fn due(&self, now_ns: u64) -> Vec<u64> {
        let deadlines = self
            .pending
            .iter()
            .map(|(seq, pending)| (self.deadline_ns(*seq, pending), *seq));
        let mut due: Vec<(u64, u64)> = deadlines
            .filter(|(deadline_ns, _)| *deadline_ns <= now_ns)
            .collect();
        due.sort_unstable();
        due.into_iter().map(|(_, seq)| seq).collect()
    }

    /// Returns the earliest redelivery deadline of the pending messages.
    pub fn next_due_ns(&self) -> Option<u64> {
        self.pending
            .iter()
            .map(|(seq, pending)| self.deadline_ns(*seq, pending))
            .min()
    }

    /// Returns the latest redelivery deadline of the pending messages. Until then, a client may
    /// still be processing one.
    pub fn last_due_ns(&self) -> Option<u64> {
        let deadline_ns = |(seq, pending): (&u64, &Pending)| {
            // Delivery counts are keyed by stream sequence. A lookup by consumer sequence would
            // find the wrong count, or none.
            let seq = if crate::mutant!(LookUpByConsumerSeq) {
                pending.consumer_seq
            } else {
                *seq
            };
            self.deadline_ns(seq, pending)
        };
        self.pending.iter().map(deadline_ns).max()
    }

    /// Returns the number of times a pending message was delivered.
    pub fn n_deliveries(&self, stream_seq: u64) -> u32 {
        self.redelivered
            .get(&stream_seq)
            .map_or(1, |n_more| n_more + 1)
    }

    fn deadline_ns(&self, stream_seq: u64, pending: &Pending) -> u64 {
        let wait_ns = nanoseconds(self.wait_after(self.n_deliveries(stream_seq)));
        pending
            .due_ns
            .unwrap_or_else(|| pending.delivered_ns.saturating_add(wait_ns))
    }

    fn wait_after(&self, n_deliveries: u32) -> Duration {
        let step = usize::try_from(n_deliveries)
            .unwrap_or(usize::MAX)
            .saturating_sub(1);
        let backoff = self.config.backoff.get(step).or(self.config.backoff.last());
        backoff.copied().unwrap_or(self.config.ack_wait)
    }

    /// Returns a digest for comparing replicas at the same applied index.
    pub fn hash(&self) -> u32 {
        crc32c::crc32c(&self.encode())
    }

    // ---- entries ----

    /// Applies an entry.
    pub fn apply(&mut self, index: u64, entry: ConsumerEntry) -> Vec<ConsumerAction> {
        debug_assert!(index > self.applied, "entries come in order");
        self.applied = index;

        let mut actions = Vec::new();
        match entry {
            ConsumerEntry::Begin { next_seq } => self.begin(next_seq),
            ConsumerEntry::Deliver {
                origin,
                seqs,
                time_ns,
            } => self.deliver(origin, &seqs, time_ns, &mut actions),
            ConsumerEntry::Acks { acks, time_ns } => {
                for ack in acks {
                    self.acknowledge(ack, time_ns, &mut actions);
                }
            }
            ConsumerEntry::Skip { first_seq } => self.skip(first_seq),
            ConsumerEntry::Configure(config) => {
                self.config = *config;
                actions.push(ConsumerAction::Configured);
            }
        }

        self.raise_floor();
        actions
    }

    /// Applies an empty entry, such as the one that a new leader appends.
    pub fn apply_empty(&mut self, index: u64) {
        self.applied = index;
    }

    fn begin(&mut self, next_seq: u64) {
        if !self.has_begun {
            self.has_begun = true;
            self.delivered.stream_seq = next_seq.saturating_sub(1);
        }
    }

    fn deliver(
        &mut self,
        origin: Origin,
        seqs: &[u64],
        time_ns: u64,
        actions: &mut Vec<ConsumerAction>,
    ) {
        let mut n_sent = 0;
        for seq in seqs.iter().copied() {
            if seq > self.delivered.stream_seq {
                if self.room() == 0 {
                    continue;
                }
                self.delivered.stream_seq = seq;
                self.delivered.consumer_seq += 1;
                if self.config.ack != AckPolicy::None {
                    let consumer_seq = self.delivered.consumer_seq;
                    self.pending.insert(
                        seq,
                        Pending {
                            delivered_ns: time_ns,
                            consumer_seq,
                            due_ns: None,
                        },
                    );
                }
            } else if !self.redeliver(seq, time_ns, actions) {
                continue;
            }

            n_sent += 1;
            actions.push(ConsumerAction::Send {
                origin,
                stream_seq: seq,
                consumer_seq: self.delivered.consumer_seq,
                n_deliveries: self.n_deliveries(seq),
                time_ns,
            });
            if self.config.ack == AckPolicy::None {
                actions.push(ConsumerAction::Settled { stream_seq: seq });
            }
        }

        if origin.is_awaited() {
            actions.push(ConsumerAction::Offered { origin, n_sent });
        }
    }

    /// Records a redelivery. Returns `false` if the message is not due or has reached the delivery
    /// limit.
    fn redeliver(&mut self, seq: u64, time_ns: u64, actions: &mut Vec<ConsumerAction>) -> bool {
        let Some(pending) = self.pending.get(&seq).copied() else {
            return false;
        };
        if self.deadline_ns(seq, &pending) > time_ns {
            return false;
        }

        let n_deliveries = self.n_deliveries(seq);
        if self
            .config
            .max_deliver
            .is_some_and(|limit| n_deliveries >= limit)
        {
            self.forget(seq);
            self.given_up.insert(seq);
            actions.push(ConsumerAction::Exhausted {
                stream_seq: seq,
                n_deliveries,
            });
            return false;
        }

        self.redelivered.insert(seq, n_deliveries);
        self.delivered.consumer_seq += 1;
        self.pending.insert(
            seq,
            Pending {
                delivered_ns: time_ns,
                due_ns: None,
                ..pending
            },
        );
        true
    }

    fn acknowledge(&mut self, ack: Ack, time_ns: u64, actions: &mut Vec<ConsumerAction>) {
        let is_delivered = ack.stream_seq <= self.delivered.stream_seq;
        if is_delivered {
            self.take_ack(ack, time_ns, actions);
        }
        match ack.origin {
            origin if !origin.is_awaited() => {}
            origin if is_delivered => actions.push(ConsumerAction::Confirm { origin }),
            // A crash lost the record of this delivery, so the message will be delivered again.
            // Confirming the acknowledgement would be wrong.
            origin => actions.push(ConsumerAction::NotDelivered { origin }),
        }
    }

    fn take_ack(&mut self, ack: Ack, time_ns: u64, actions: &mut Vec<ConsumerAction>) {
        match ack.kind {
            AckKind::Ack => self.settle(ack.stream_seq, actions),
            AckKind::Term => {
                if self.forget(ack.stream_seq) {
                    actions.push(ConsumerAction::Terminated {
                        origin: ack.origin,
                        stream_seq: ack.stream_seq,
                    });
                    actions.push(ConsumerAction::Settled {
                        stream_seq: ack.stream_seq,
                    });
                }
            }
            AckKind::Nak { delay_ns } => {
                if let Some(pending) = self.pending.get_mut(&ack.stream_seq) {
                    pending.due_ns = Some(time_ns.saturating_add(delay_ns));
                }
            }
            AckKind::Progress => {
                if let Some(pending) = self.pending.get_mut(&ack.stream_seq) {
                    *pending = Pending {
                        delivered_ns: time_ns,
                        due_ns: None,
                        ..*pending
                    };
                }
            }
        }
    }

    fn settle(&mut self, seq: u64, actions: &mut Vec<ConsumerAction>) {
        let covered: Vec<u64> = match self.config.ack {
            AckPolicy::All => {
                let pending = self.pending.range(..=seq).map(|(covered, _)| *covered);
                pending
                    .chain(self.given_up.range(..=seq).copied())
                    .collect()
            }
            AckPolicy::Explicit | AckPolicy::None => vec![seq],
        };
        for stream_seq in covered {
            if self.forget(stream_seq) {
                actions.push(ConsumerAction::Settled { stream_seq });
            }
        }
    }

    fn skip(&mut self, first_seq: u64) {
        self.pending = self.pending.split_off(&first_seq);
        self.redelivered = self.redelivered.split_off(&first_seq);
        self.given_up = self.given_up.split_off(&first_seq);
        self.delivered.stream_seq = self.delivered.stream_seq.max(first_seq.saturating_sub(1));
    }

    /// Stops tracking a message. Returns `true` if the message was pending or had reached the
    /// delivery limit. A late acknowledgement still counts in the second case.
    fn forget(&mut self, seq: u64) -> bool {
        self.redelivered.remove(&seq);
        let was_given_up = self.given_up.remove(&seq);
        self.pending.remove(&seq).is_some() || was_given_up
    }

    fn raise_floor(&mut self) {
        self.ack_floor = match self.pending.first_key_value() {
            None => self.delivered,
            Some((seq, first)) => Position {
                stream_seq: seq - 1,
                consumer_seq: first.consumer_seq - 1,
            },
        };
    }
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
