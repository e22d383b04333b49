//! Applies committed entries to a stream's state and store.

use bytes::Bytes;

use super::{Stream, envelope};
use crate::core::api_error::ApiError;
use crate::core::config::Retention;
use crate::core::entry::{Encoded, StreamEntry};
use crate::core::stream::{Answer, StreamAction, StreamState};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::events::Event;
use crate::store::{NewMessage, StoreError};

/// The reason why an entry was not applied.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Failure {
    /// The stream was closed, which is not an error.
    Closed,
    /// The stream has a write error.
    Write(WriteError),
    /// The state and the store are inconsistent, so the stream must be recreated.
    Diverged(String),
    /// The store cannot read data that the entry needs. State and store may have diverged, so the
    /// stream must be reopened.
    Unreadable(String),
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Closed if !crate::mutant!(LatchClosedStoreError) => Self::Closed,
            StoreError::Write(error) => Self::Write(error),
            StoreError::Sequence { .. } => Self::Diverged(error.to_string()),
            // A read error does not become a permanent write error, because nothing was written.
            StoreError::Read { .. } => Self::Unreadable(error.to_string()),
            other => Self::Write(WriteError::other(other.to_string())),
        }
    }
}

/// The answers that an applied entry produced, by proposal number.
type Settled = Vec<(u64, Answer)>;

impl Stream {
    /// Applies an entry of the group's log. An error means that the applied index must not pass the
    /// entry.
    pub(super) fn apply_entry(&self, index: u64, data: &[u8]) -> Result<(), Failure> {
        let decoded = match self.decode(data) {
            Ok(decoded) => decoded,
            Err(failure) => {
                self.drop_open_batch();
                return Err(failure);
            }
        };
        let settled = match decoded {
            Some(entry) => self.apply(Some(index), |_| [entry])?.1,
            None => {
                let mut inner = self.inner.lock();
                let actions = inner.state.apply_empty(index);
                self.perform(index, actions)?
            }
        };
        self.settle(settled);
        Ok(())
    }

    /// Discards an incomplete batch and rewinds the state to before the batch's first entry. Called
    /// when the stream stops applying entries.
    pub(super) fn drop_open_batch(&self) {
        let mut inner = self.inner.lock();
        let was_open = inner.state.drop_open_batch();
        if was_open && crate::mutant!(LeakBatchLock) {
            std::mem::forget(inner);
        }
    }

    /// Applies entries to an unreplicated stream, at consecutive indices. Returns the last index
    /// and the resulting answers.
    pub(super) fn apply_unreplicated(
        &self,
        entries: impl IntoIterator<Item = StreamEntry>,
    ) -> Result<(u64, Settled), Failure> {
        self.apply_unreplicated_with(|_| entries)
    }

    /// Like `apply_unreplicated`, but `choose` picks the entries from the current state under the
    /// same lock.
    pub(super) fn apply_unreplicated_with<E: IntoIterator<Item = StreamEntry>>(
        &self,
        choose: impl FnOnce(&StreamState) -> E,
    ) -> Result<(u64, Settled), Failure> {
        match self.store.write_error() {
            Some(error) if !crate::mutant!(AckFailedWrite) => Err(Failure::Write(error)),
            _ => self.apply(None, choose),
        }
    }

    /// Decodes an entry. Returns `None` for the empty entry that a new leader commits.
    fn decode(&self, data: &[u8]) -> Result<Option<StreamEntry>, Failure> {
        if data.is_empty() {
            return Ok(None);
        }
        match StreamEntry::decode(data) {
            Ok(entry) => Ok(Some(entry)),
            Err(error) if crate::mutant!(SkipUndecodableEntry) => {
                tracing::warn!("stream {}: {error}", self.name);
                Ok(None)
            }
            Err(error) => Err(Failure::Write(WriteError::other(error.to_string()))),
        }
    }

    /// Applies entries to the state and the store in one critical section. If `log_index` is
    /// `None`, the entries get the next free indices. Only an unreplicated stream may pass `None`.
    fn apply<E: IntoIterator<Item = StreamEntry>>(
        &self,
        log_index: Option<u64>,
        choose: impl FnOnce(&StreamState) -> E,
    ) -> Result<(u64, Settled), Failure> {
        let mut inner = self.inner.lock();
        if log_index.is_none() && !inner.is_unreplicated {
            return Err(Failure::Closed);
        }

        let first = log_index.unwrap_or(inner.state.processed() + 1);
        let entries = choose(&inner.state);
        let (mut last, mut settled) = (first, Vec::new());
        for (index, entry) in (first..).zip(entries) {
            last = index;
            let applied = inner.state.apply(index, entry, self.store.as_ref());
            let actions = applied.map_err(|lost| Failure::Unreadable(lost.to_string()))?;
            settled.extend(self.perform(index, actions)?);
        }

        let last_seq = inner.state.extent().last_seq;
        let has_interest_retention = inner.state.config().retention == Retention::Interest;
        drop(inner);
        let mut before = last_seq;
        self.last_seq.send_if_modified(|known| {
            before = std::mem::replace(known, last_seq);
            before != last_seq
        });

        if has_interest_retention && before < last_seq {
            self.note_stored(before + 1, last_seq);
        }
        Ok((last, settled))
    }

    /// Executes the state machine's actions. Called with the stream's lock held, so that no reader
    /// sees half of a batch.
    fn perform(&self, index: u64, actions: Vec<StreamAction>) -> Result<Settled, Failure> {
        // Append all new messages first and in one call, so that a batch reaches the disk
        // completely or not at all.
        match self.append(index, &actions) {
            Err(StoreError::Write(_)) if crate::mutant!(AckFailedWrite) => {}
            result => result?,
        }
        let mut settled = Vec::new();
        for action in actions {
            match action {
                StreamAction::Store { .. } | StreamAction::Configured => {}
                StreamAction::Remove { seq } => drop(self.store.remove(seq, index)?),
                StreamAction::Compact { first_seq } => drop(self.store.compact(first_seq, index)?),
                StreamAction::BatchAbandoned { id, n_messages } => {
                    self.report_abandoned(id, n_messages)
                }
                StreamAction::Answer { origin, answer } => {
                    if origin.server == self.context.settings.id {
                        settled.push((origin.proposal, answer));
                    }
                }
            }
        }
        Ok(settled)
    }

    fn append(&self, index: u64, actions: &[StreamAction]) -> Result<(), StoreError> {
        let pack = |action: &StreamAction| match action {
            StreamAction::Store {
                msg_id, headers, ..
            } => Some(envelope::pack(msg_id.as_deref(), headers)),
            _ => None,
        };
        let packed: Vec<Vec<u8>> = actions.iter().filter_map(pack).collect();
        let mut of_message = packed.iter();
        let mut messages = Vec::with_capacity(packed.len());

        for action in actions {
            if let StreamAction::Store {
                seq,
                subject,
                payload,
                time_ns,
                ..
            } = action
                && let Some(headers) = of_message.next()
            {
                messages.push(NewMessage {
                    seq: *seq,
                    index,
                    time_ns: *time_ns,
                    subject,
                    headers,
                    payload,
                });
            }
        }

        if messages.is_empty() {
            Ok(())
        } else {
            self.store.append_all(&messages)
        }
    }

    fn report_abandoned(&self, batch: String, n_messages: u32) {
        self.context.events.emit(Event::BatchAbandoned {
            stream: self.name.clone(),
            batch,
            reason: "incomplete",
            cause: format!("after {n_messages} messages"),
        });
    }

    /// Sends the answers to the waiting callers. Called without holding the stream's lock.
    pub(super) fn settle(&self, settled: Settled) {
        for (proposal, answer) in settled {
            // The client may have timed out, so a late answer is dropped.
            let _told = self.answers.answer(proposal, answer);
        }
    }

    /// Records the failure that stopped an entry from being applied. A write error is permanent,
    /// and is also reported to the server if it affects the whole server.
    pub(super) async fn latch(&self, failure: &Failure) {
        let error = match failure {
            Failure::Write(error) => error,
            // Without a group, there is no replica from which to recreate the stream.
            Failure::Diverged(reason) => &WriteError::other(reason),
            Failure::Unreadable(reason) => {
                // The state may no longer match the store, so apply nothing more until the stream
                // is reopened.
                self.set_unreplicated(false);
                self.unreadable.send_replace(Some(reason.clone()));
                return;
            }
            Failure::Closed => return,
        };
        // If the disk is full, an unreplicated stream only records the error (W15). The engine
        // keeps running, since other streams may be on other volumes. A replicated stream records
        // the error and also shuts the engine down (G-6).
        let is_replicated = self.member.group().is_replicated();
        let concerns_all = error.class() == ErrorClass::Permission || is_replicated;
        if concerns_all {
            self.context
                .report_fatal_error(&format!("stream {}", self.name), error);
        }
        self.fail(error).await;
    }

    /// Returns the number of messages that an entry removed, or its rejection.
    pub(super) fn removed(answer: Answer) -> Result<u64, ApiError> {
        match answer {
            Answer::Removed { n_messages } => Ok(n_messages),
            Answer::Refused(error) => Err(error),
            Answer::Stored { .. } => Ok(0),
        }
    }

    /// Encodes an entry for the group's log.
    pub(super) fn encode(entry: &StreamEntry) -> Bytes {
        Bytes::from(entry.encode())
    }
}
