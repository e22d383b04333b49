//! Applies entries to a consumer's state, with or without a raft group.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::fetch::Sent;
use super::{Answer, Consumer};
use crate::core::consumer::ConsumerAction;
use crate::core::entry::{ConsumerEntry, Encoded, Origin};
use crate::core::names::ConsumerKey;
use crate::core::write_error::WriteError;
use crate::events::Event;
use crate::stream::{NoAnswer, not_proposed};

impl Consumer {
    /// Applies an entry of the group's log.
    ///
    /// # Errors
    /// Fails if the entry cannot be decoded. The applied index must not advance past such an entry.
    pub(super) fn apply_entry(&self, index: u64, data: &[u8]) -> Result<(), WriteError> {
        if data.is_empty() {
            self.inner.lock().state.apply_empty(index);
            return Ok(());
        }
        let entry =
            ConsumerEntry::decode(data).map_err(|error| WriteError::other(error.to_string()))?;
        let actions = self.inner.lock().state.apply(index, entry);
        self.perform(actions);
        Ok(())
    }

    /// Proposes an entry to the raft group, or applies it directly if the consumer is unreplicated.
    pub(super) async fn propose(self: &Arc<Self>, entry: ConsumerEntry) -> Result<(), NoAnswer> {
        if self.member.write_error.get().is_some() {
            return Err(NoAnswer::after_write_error(&self.member));
        }
        match self.member.node() {
            Some(node) => {
                let term = node.status().term;
                let proposed = node.propose(Some(term), Bytes::from(entry.encode())).await;
                proposed.map(|_| ()).map_err(|error| not_proposed(&error))
            }
            None if self.member.leads() => {
                let actions = {
                    let mut inner = self.inner.lock();
                    let index = inner.state.applied() + 1;
                    inner.state.apply(index, entry)
                };
                self.dirty.send_replace(true);
                self.perform(actions);
                Ok(())
            }
            None => Err(NoAnswer::NotLeader),
        }
    }

    /// Executes the actions that the state machine returned. Called without holding the consumer's
    /// lock.
    fn perform(&self, actions: Vec<ConsumerAction>) {
        let me = self.context.settings.id;
        let mut sent: BTreeMap<Origin, Vec<Sent>> = BTreeMap::new();

        for action in actions {
            match action {
                ConsumerAction::Send {
                    origin,
                    stream_seq,
                    consumer_seq,
                    n_deliveries,
                    ..
                } => {
                    let delivery = Sent {
                        stream_seq,
                        consumer_seq,
                        n_deliveries: u64::from(n_deliveries),
                    };
                    sent.entry(origin).or_default().push(delivery);
                }
                ConsumerAction::Offered { origin, .. } => {
                    let deliveries = sent.remove(&origin).unwrap_or_default();
                    self.answer(me, origin, Answer::Sent(deliveries));
                }
                ConsumerAction::Confirm { origin } => self.answer(me, origin, Answer::Confirmed),
                ConsumerAction::NotDelivered { origin } => {
                    self.answer(me, origin, Answer::NotDelivered)
                }
                ConsumerAction::Settled { stream_seq } => self.notify_settled(stream_seq),
                ConsumerAction::Exhausted {
                    stream_seq: seq,
                    n_deliveries,
                } => {
                    self.emit_if_leader(|consumer| Event::DeliveriesExhausted {
                        consumer,
                        seq,
                        n_deliveries,
                    });
                }
                // Emit the event only if a client gave up on the message. The server also uses this
                // action for messages that were removed from the stream.
                ConsumerAction::Terminated {
                    origin,
                    stream_seq: seq,
                } if origin.is_awaited() => {
                    self.emit_if_leader(|consumer| Event::MessageGivenUp { consumer, seq });
                }
                ConsumerAction::Terminated { .. } => {}
                ConsumerAction::Configured => self.request_retention_scan(),
            }
        }

        self.state_changes.send_modify(|count| *count += 1);
    }

    /// Emits an event on the leader only, because every replica computes the same action.
    fn emit_if_leader(&self, event: impl FnOnce(ConsumerKey) -> Event) {
        if self.member.leads() {
            self.context.events.emit(event(self.key.clone()));
        }
    }

    fn answer(&self, me: crate::core::names::ServerId, origin: Origin, answer: Answer) {
        if origin.server == me {
            // The client may have timed out, so a late answer is dropped.
            let _told = self.answers.answer(origin.proposal, answer);
        }
    }

    /// Notifies the stream that this consumer has finished with a message. The stream's retention
    /// policy may then remove the message.
    fn notify_settled(&self, stream_seq: u64) {
        if let Some(stream) = self.stream.upgrade() {
            stream.note_settled(stream_seq);
        }
    }

    /// Makes the stream check which of its messages can be removed, because this consumer may now
    /// need different messages.
    pub(super) fn request_retention_scan(&self) {
        if let Some(stream) = self.stream.upgrade() {
            stream.request_full_scan();
        }
    }
}
