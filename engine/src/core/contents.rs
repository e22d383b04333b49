//! The logical contents of a stream: the live sequences, the message and byte counts, and the
//! subjects.
//!
//! The store is asked only for immutable facts, such as a message's subject and size. This module
//! decides which messages are live (not removed). The answers therefore stay the same if a crash
//! leaves the store ahead of this state.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ranges::Ranges;

/// The metadata that the store keeps for a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Facts {
    /// The message's subject.
    pub subject: Arc<str>,
    /// The total size of subject, headers and payload.
    pub bytes: u64,
    /// The time at which the leader accepted the message.
    pub time_ns: u64,
}

/// Read access to the messages of a store, including removed ones that are still physically
/// present.
pub trait StoreView {
    /// Returns the metadata of the message at `seq`.
    fn facts(&self, seq: u64) -> Option<Facts>;
    /// Returns the first sequence of `subject` at or after `from`.
    ///
    /// # Errors
    /// Fails if the store cannot be read. A matching message may still exist.
    fn next_of_subject(&self, subject: &str, from: u64) -> Result<Option<u64>, LostMessage>;
    /// Returns the last sequence of `subject` below `below`.
    ///
    /// # Errors
    /// Fails if the store cannot be read. A matching message may still exist.
    fn previous_of_subject(&self, subject: &str, below: u64) -> Result<Option<u64>, LostMessage>;
}

/// The error for a message that should exist but is missing from the store. The state machine
/// cannot continue, so the stream gets a write error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the store has lost sequence {seq}")]
pub struct LostMessage {
    /// The sequence of the missing message.
    pub seq: u64,
}

#[derive(Clone, Debug)]
struct SubjectState {
    n_messages: u64,
    /// The sequence at which a search for the subject's first message starts. It is only a lower
    /// bound, and may differ between otherwise equal states.
    first_from: u64,
    last_seq: u64,
}

impl PartialEq for SubjectState {
    fn eq(&self, other: &Self) -> bool {
        self.n_messages == other.n_messages && self.last_seq == other.last_seq
    }
}

impl Eq for SubjectState {}

/// The part of [`Contents`] that a snapshot carries. The subjects are rebuilt from the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// The first live sequence, or `last_seq + 1` if there is none.
    pub first_seq: u64,
    /// The last sequence that was assigned.
    pub last_seq: u64,
    /// The removed sequences between `first_seq` and `last_seq`.
    pub deleted: Ranges,
    /// The number of live messages.
    pub n_messages: u64,
    /// The total size of the live messages.
    pub bytes: u64,
}

impl Extent {
    fn empty() -> Self {
        Self {
            first_seq: 1,
            last_seq: 0,
            deleted: Ranges::default(),
            n_messages: 0,
            bytes: 0,
        }
    }

    /// Returns `true` if the message at `seq` exists and has not been removed.
    pub fn is_live(&self, seq: u64) -> bool {
        (self.first_seq..=self.last_seq).contains(&seq) && !self.deleted.contains(seq)
    }

    /// Returns the first live sequence at or after `from`.
    pub fn next_live(&self, from: u64) -> Option<u64> {
        let candidate = from.max(self.first_seq);
        let live = self
            .deleted
            .end_of_range_with(candidate)
            .map_or(candidate, |end| end + 1);
        (live <= self.last_seq).then_some(live)
    }

    /// Iterates over the live sequences in order.
    pub fn live(&self) -> impl Iterator<Item = u64> + '_ {
        std::iter::successors(self.next_live(0), |seq| self.next_live(seq + 1))
    }

    /// Returns the sequences that should exist but are missing from the store. A follower must
    /// fetch these from another replica.
    pub fn missing(&self, view: &dyn StoreView) -> Vec<RangeInclusive<u64>> {
        let missing: Ranges = self
            .live()
            .filter(|seq| view.facts(*seq).is_none())
            .collect();
        missing.iter().collect()
    }
}

/// The logical contents of a stream: which sequences exist, their totals and the counts per
/// subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    extent: Extent,
    subjects: BTreeMap<Arc<str>, SubjectState>,
}

impl Default for Contents {
    fn default() -> Self {
        Self {
            extent: Extent::empty(),
            subjects: BTreeMap::new(),
        }
    }
}

impl Contents {
    /// Rebuilds the contents from the sequence range and totals of a snapshot. The subjects are
    /// read from the store.
    ///
    /// # Errors
    /// Fails if the store lacks a live message.
    pub fn of(extent: Extent, view: &dyn StoreView) -> Result<Self, LostMessage> {
        let mut contents = Self::default();
        for seq in extent.live() {
            let facts = view.facts(seq).ok_or(LostMessage { seq })?;
            contents.count(seq, &facts);
        }
        debug_assert_eq!(
            contents.extent.n_messages, extent.n_messages,
            "the snapshot counted other messages"
        );
        debug_assert_eq!(
            contents.extent.bytes, extent.bytes,
            "the snapshot counted other bytes"
        );
        contents.extent = extent;
        Ok(contents)
    }

    /// Returns the sequence range and the totals.
    pub fn extent(&self) -> &Extent {
        &self.extent
    }

    /// Returns the number of live messages on `subject`.
    pub fn n_of_subject(&self, subject: &str) -> u64 {
        self.subjects
            .get(subject)
            .map_or(0, |of_subject| of_subject.n_messages)
    }

    /// Returns the last live sequence of `subject`, or 0 if there is none.
    pub fn last_of_subject(&self, subject: &str) -> u64 {
        self.subjects
            .get(subject)
            .map_or(0, |of_subject| of_subject.last_seq)
    }

    /// Returns the first live sequence of `subject`.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn first_of_subject(
        &self,
        subject: &str,
        view: &dyn StoreView,
    ) -> Result<Option<u64>, LostMessage> {
        let Some(of_subject) = self.subjects.get(subject) else {
            return Ok(None);
        };
        let mut from = of_subject.first_from;
        while let Some(seq) = view.next_of_subject(subject, from)? {
            if self.extent.is_live(seq) {
                return Ok(Some(seq));
            }
            from = seq + 1;
        }
        Ok(None)
    }

    /// Iterates over the subjects in order, each with its number of live messages.
    pub fn subjects(&self) -> impl Iterator<Item = (&str, u64)> {
        self.subjects
            .iter()
            .map(|(subject, of_subject)| (&**subject, of_subject.n_messages))
    }

    /// Adds a message at the next sequence and returns that sequence.
    pub fn push(&mut self, facts: &Facts) -> u64 {
        let seq = self.extent.last_seq + 1;
        self.adopt(seq, facts);
        seq
    }

    /// Adds a message that already has a sequence. Skipped sequences count as removed.
    pub fn adopt(&mut self, seq: u64, facts: &Facts) {
        debug_assert!(seq > self.extent.last_seq, "sequences grow");
        if self.extent.n_messages == 0 {
            self.extent.first_seq = seq;
        } else {
            self.extent
                .deleted
                .push_range(self.extent.last_seq + 1..=seq - 1);
        }
        self.extent.last_seq = seq;
        self.count(seq, facts);
    }

    /// Finishes a series of `adopt` calls. Sequences after the last message, up to `last_seq`,
    /// count as removed.
    pub fn adopt_end(&mut self, last_seq: u64) {
        let extent = &mut self.extent;
        if last_seq <= extent.last_seq {
            return;
        }
        if extent.n_messages == 0 {
            extent.first_seq = last_seq + 1;
        } else {
            extent.deleted.push_range(extent.last_seq + 1..=last_seq);
        }
        extent.last_seq = last_seq;
    }

    fn count(&mut self, seq: u64, facts: &Facts) {
        self.extent.n_messages += 1;
        self.extent.bytes += facts.bytes;
        let new = || SubjectState {
            n_messages: 0,
            first_from: seq,
            last_seq: seq,
        };
        let of_subject = self
            .subjects
            .entry(facts.subject.clone())
            .or_insert_with(new);
        of_subject.n_messages += 1;
        of_subject.last_seq = seq;
    }

    /// Removes a message. Returns `false` if it was not live.
    ///
    /// # Errors
    /// Fails without changing anything if the store lacks this message or another one on its
    /// subject.
    pub fn remove(&mut self, seq: u64, view: &dyn StoreView) -> Result<bool, LostMessage> {
        if !self.extent.is_live(seq) {
            return Ok(false);
        }
        let facts = view.facts(seq).ok_or(LostMessage { seq })?;
        self.remove_from_subject(seq, &facts.subject, view)?;
        let extent = &mut self.extent;
        extent.n_messages -= 1;
        extent.bytes -= facts.bytes;
        if seq == extent.first_seq {
            extent.first_seq = extent.deleted.end_of_range_with(seq + 1).unwrap_or(seq) + 1;
            extent.deleted.remove_below(extent.first_seq);
        } else {
            extent.deleted.insert(seq);
        }
        Ok(true)
    }

    fn remove_from_subject(
        &mut self,
        seq: u64,
        subject: &str,
        view: &dyn StoreView,
    ) -> Result<(), LostMessage> {
        let lost = LostMessage { seq };
        let before = self.subjects.get(subject).ok_or(lost)?;
        if before.n_messages == 1 {
            self.subjects.remove(subject);
            return Ok(());
        }

        let is_last = before.last_seq == seq;
        let last_seq = if is_last {
            self.live_before(subject, seq, view)?.ok_or(lost)?
        } else {
            before.last_seq
        };

        let of_subject = self.subjects.get_mut(subject).ok_or(lost)?;
        of_subject.n_messages -= 1;
        of_subject.last_seq = last_seq;
        if of_subject.first_from == seq {
            of_subject.first_from = seq + 1;
        }
        Ok(())
    }

    fn live_before(
        &self,
        subject: &str,
        seq: u64,
        view: &dyn StoreView,
    ) -> Result<Option<u64>, LostMessage> {
        let mut below = seq;
        while let Some(found) = view.previous_of_subject(subject, below)? {
            if self.extent.is_live(found) {
                return Ok(Some(found));
            }
            below = found;
        }
        Ok(None)
    }

    /// Removes all messages and returns their number. Their sequences are not reused.
    pub fn clear(&mut self) -> u64 {
        let last_seq = self.extent.last_seq;
        let n_messages = self.extent.n_messages;
        *self = Self {
            extent: Extent {
                first_seq: last_seq + 1,
                last_seq,
                ..Extent::empty()
            },
            ..Self::default()
        };
        n_messages
    }
}
