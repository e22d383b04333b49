//! The replicated state machine of a stream. It turns log entries into actions, identically on
//! every replica.
//!
//! An entry's actions are executed before the next entry is applied. A restart replays the log on
//! top of a snapshot, so the store must still have every message that existed in that snapshot. The
//! store has two options: undo its changes after the snapshot's index, or keep removed messages
//! until a snapshot includes their `Remove` or `Compact`.
//!
//! Applying an entry is deterministic. Message expiry and duplicate detection use the entries'
//! timestamps, which never decrease. All replicas therefore reject the same messages, and count
//! them in the stream's `clfs` counter. The error codes are:
//!
//! - 10054: the message is too large.
//! - 10077: the message exceeds the stream's capacity, or the stream is full and configured to
//!   refuse new messages.
//! - 10071: the last sequence of the stream or subject is not the expected one.
//! - 10070: the last message id is not the expected one.
//! - 10176: the atomic batch has no first message or was interrupted.
//! - 10199: the batch exceeds 1000 messages or 32 MiB.
//! - 10201: the batch contains a duplicate message id.
//!
//! When a subject is at its message limit, a new message always replaces the subject's oldest one,
//! even in a full stream.

mod step;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::core::api_error::ApiError;
use crate::core::batch::{Collector, OpenBatch};
use crate::core::config::{Discard, StreamConfig};
use crate::core::contents::{Contents, Extent, Facts, LostMessage, StoreView};
use crate::core::dedup::{Dedup, Remembered};
use crate::core::entry::{Encoded, Origin, Publish, StreamEntry};
use step::Step;

/// The result that is sent to a waiting client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The message is in the stream.
    Stored {
        /// The message's sequence. For a batch, that of its last message.
        seq: u64,
        /// `true` if the message had been stored before.
        duplicate: bool,
        /// The batch's id and number of messages, if a whole batch was stored.
        batch: Option<(String, u32)>,
    },
    /// Messages were removed.
    Removed {
        /// The number of messages removed.
        n_messages: u64,
    },
    /// The entry was rejected and had no effect.
    Refused(ApiError),
}

/// A side effect that the caller must execute after applying a stream's log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamAction {
    /// Write a message. If the store already has this sequence, it holds the same message.
    Store {
        /// The message's sequence, one after the previous last.
        seq: u64,
        /// The message's subject.
        subject: Arc<str>,
        /// The message's header block.
        headers: Bytes,
        /// The message's payload.
        payload: Bytes,
        /// The time at which the leader accepted the message.
        time_ns: u64,
        /// The message id, for stores that keep it.
        msg_id: Option<String>,
    },
    /// Remove one message.
    Remove {
        /// The message's sequence.
        seq: u64,
    },
    /// Remove all messages below `first_seq`.
    Compact {
        /// The first sequence that may still be live.
        first_seq: u64,
    },
    /// The configuration has changed.
    Configured,
    /// A batch was discarded, and none of its messages were stored.
    BatchAbandoned {
        /// The batch's id.
        id: String,
        /// The number of the batch's messages that were committed to the log.
        n_messages: u32,
    },
    /// Respond to the client, if the client is still waiting on this server.
    Answer {
        /// The waiting client.
        origin: Origin,
        /// The result to send.
        answer: Answer,
    },
}

/// A stream's snapshot: its entire logical state, without the messages in the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamSnapshot {
    /// The configuration.
    pub config: StreamConfig,
    /// The last log index that the snapshot includes. It is always before the first entry of an
    /// unfinished atomic batch.
    pub applied: u64,
    /// The sequence range and the totals.
    pub extent: Extent,
    /// The number of messages rejected so far.
    pub clfs: u64,
    /// The time of the last stored message.
    pub last_time_ns: u64,
    /// The id of the last stored message.
    pub last_msg_id: Option<String>,
    /// The recently stored message ids, used to detect duplicates.
    pub dedup: Vec<Remembered>,
}

impl Encoded for StreamSnapshot {
    const FAMILY: u8 = b's';
}

/// The replicated state of a stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamState {
    config: StreamConfig,
    processed: u64,
    contents: Contents,
    clfs: u64,
    last_time_ns: u64,
    last_msg_id: Option<String>,
    dedup: Dedup,
    collector: Collector,
}

impl StreamState {
    /// Creates the state of an empty stream, before the first log entry.
    pub fn new(config: StreamConfig) -> Self {
        Self {
            config,
            processed: 0,
            contents: Contents::default(),
            clfs: 0,
            last_time_ns: 0,
            last_msg_id: None,
            dedup: Dedup::default(),
            collector: Collector::default(),
        }
    }

    /// Restores the state from a snapshot and a store that holds its messages.
    ///
    /// # Errors
    /// Fails if the store lacks a message. See [`Extent::missing`].
    pub fn restore(snapshot: StreamSnapshot, view: &dyn StoreView) -> Result<Self, LostMessage> {
        Ok(Self {
            config: snapshot.config,
            processed: snapshot.applied,
            contents: Contents::of(snapshot.extent, view)?,
            clfs: snapshot.clfs,
            last_time_ns: snapshot.last_time_ns,
            last_msg_id: snapshot.last_msg_id,
            dedup: Dedup::from_vec(snapshot.dedup),
            collector: Collector::default(),
        })
    }

    /// Adds a stored message to the state, when the state of a stream without a raft log is rebuilt
    /// from its store. Call this for each message, in order, before applying any entry.
    pub fn adopt(&mut self, seq: u64, facts: &Facts, msg_id: Option<&str>) {
        self.contents.adopt(seq, facts);
        self.remember(seq, facts.time_ns, msg_id);
    }

    /// Finishes a series of `adopt` calls. `index` and `last_seq` are the highest that the store
    /// has ever written, even if that message was later removed.
    pub fn adopt_end(&mut self, index: u64, last_seq: u64) {
        self.processed = self.processed.max(index);
        self.contents.adopt_end(last_seq);
    }

    /// Returns a snapshot of the state at [`Self::applied`]. It excludes any open batch.
    pub fn snapshot(&self) -> StreamSnapshot {
        StreamSnapshot {
            config: self.config.clone(),
            applied: self.applied(),
            extent: self.contents.extent().clone(),
            clfs: self.clfs,
            last_time_ns: self.last_time_ns,
            last_msg_id: self.last_msg_id.clone(),
            dedup: self.dedup.to_vec(),
        }
    }

    /// Returns a digest of the whole state, for comparing replicas at the same applied index.
    pub fn hash(&self) -> u32 {
        let subjects: Vec<(&str, u64)> = self.contents.subjects().collect();
        let bytes = postcard::to_vec(&(self.snapshot(), subjects))
            .expect("a state holds nothing postcard refuses");
        crc32c::crc32c(&bytes)
    }

    /// Returns the configuration.
    pub fn config(&self) -> &StreamConfig {
        &self.config
    }

    /// Returns `true` if the stream holds more than its limits allow.
    pub fn exceeds_limits(&self) -> bool {
        let StreamConfig {
            max_msgs,
            max_bytes,
            max_msgs_per_subject,
            discard,
            ..
        } = &self.config;
        let extent = self.contents.extent();
        let in_all = *discard == Discard::Old
            && (max_msgs.is_some_and(|limit| extent.n_messages > limit)
                || max_bytes.is_some_and(|limit| extent.bytes > limit));
        in_all
            || max_msgs_per_subject
                .is_some_and(|limit| self.contents.subjects().any(|(_, n)| n > limit))
    }

    /// Returns the log index up to which entries have taken full effect. While an atomic batch is
    /// unfinished, the index stays before the batch's first entry.
    pub fn applied(&self) -> u64 {
        self.collector
            .open()
            .map_or(self.processed, |open| open.start_index - 1)
    }

    /// Returns the index of the last processed entry, including those of an open batch.
    pub fn processed(&self) -> u64 {
        self.processed
    }

    /// Returns the sequence range and the totals.
    pub fn extent(&self) -> &Extent {
        self.contents.extent()
    }

    /// Returns the sequence range, the totals and the per-subject counts.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// Returns the number of committed messages that were rejected. The rules are deterministic, so
    /// all replicas agree on it.
    pub fn clfs(&self) -> u64 {
        self.clfs
    }

    /// Returns the batch that is being collected, if any.
    pub fn open_batch(&self) -> Option<&OpenBatch> {
        self.collector.open()
    }

    /// Applies an entry.
    ///
    /// # Errors
    /// Fails if the store has lost a message. The state is then unusable: the stream gets a write
    /// error, and its applied index does not advance past this entry.
    pub fn apply(
        &mut self,
        index: u64,
        entry: StreamEntry,
        view: &dyn StoreView,
    ) -> Result<Vec<StreamAction>, LostMessage> {
        debug_assert!(index > self.processed, "entries come in order");
        let actions = Step::new(self, view).run(index, entry)?;
        self.processed = index;
        Ok(actions)
    }

    /// Applies an empty entry, such as the one that a new leader appends. This abandons any open
    /// batch, since no more of its messages will follow.
    pub fn apply_empty(&mut self, index: u64) -> Vec<StreamAction> {
        let mut actions = Vec::new();
        self.abandon(&mut actions);
        self.processed = index;
        actions
    }

    /// Discards the unfinished atomic batch and rewinds to before its first entry. Returns `true`
    /// if there was such a batch. Call this only if no more entries will be applied to this state.
    pub fn drop_open_batch(&mut self) -> bool {
        let applied = self.applied();
        let was_open = self.collector.take().is_some();
        self.processed = applied;
        was_open
    }

    fn abandon(&mut self, actions: &mut Vec<StreamAction>) {
        if let Some(open) = self.collector.take() {
            self.refuse_batch(open.parts, &ApiError::BATCH_INCOMPLETE, actions);
        }
    }

    fn refuse_batch(
        &mut self,
        parts: Vec<Publish>,
        error: &ApiError,
        actions: &mut Vec<StreamAction>,
    ) {
        let id = parts
            .first()
            .and_then(|part| part.batch.as_ref())
            .map(|part| part.id.clone())
            .unwrap_or_default();
        actions.push(StreamAction::BatchAbandoned {
            id,
            n_messages: u32::try_from(parts.len()).unwrap_or(u32::MAX),
        });
        for part in parts {
            self.refuse(part.origin, error.clone(), actions);
        }
    }

    fn refuse(&mut self, origin: Origin, error: ApiError, actions: &mut Vec<StreamAction>) {
        self.clfs += 1;
        answer(origin, Answer::Refused(error), actions);
    }

    fn forget_ids_before(&mut self, time_ns: u64) {
        self.dedup
            .forget_before(time_ns.max(self.last_time_ns), self.config.duplicate_window);
    }

    fn remember(&mut self, seq: u64, time_ns: u64, msg_id: Option<&str>) {
        self.last_time_ns = self.last_time_ns.max(time_ns);
        self.last_msg_id = msg_id.map(str::to_owned);
        self.forget_ids_before(time_ns);
        if let Some(msg_id) = msg_id.filter(|msg_id| self.dedup.seq_of(msg_id).is_none()) {
            self.dedup.remember(msg_id, seq, self.last_time_ns);
        }
    }
}

fn answer(origin: Origin, answer: Answer, actions: &mut Vec<StreamAction>) {
    if origin.is_awaited() {
        actions.push(StreamAction::Answer { origin, answer });
    }
}
