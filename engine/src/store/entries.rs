//! The in-memory index of one block. It takes 24 bytes per message, 4 of which are freed while the
//! block is idle.

use super::record::RECORD_BYTES;
use super::subjects::SubjectId;

/// The top bit of a length. It marks a removed message whose record is still in the file.
const REMOVED: u32 = 1 << 31;

/// The index entry of one message. It takes 20 bytes, because the time is split in two to avoid
/// 8-byte alignment.
#[derive(Clone, Copy)]
struct Entry {
    /// The message's sequence number minus that of the block's first message.
    delta: u32,
    offset: u32,
    length: u32,
    time_ns: [u32; 2],
}

/// The location of a message in its block, with its sequence and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct MessageLocation {
    pub(super) seq: u64,
    pub(super) offset: u32,
    pub(super) length: u32,
    pub(super) time_ns: u64,
}

impl MessageLocation {
    /// Returns the message's size as counted in the totals.
    pub(super) fn message_bytes(&self) -> u64 {
        u64::from(self.length) - RECORD_BYTES as u64
    }
}

/// A range of removed messages whose records must stay in the file. No snapshot covers the removal
/// yet, so a restart may undo it and replay the raft log.
#[derive(Clone, Copy, Debug)]
struct Held {
    from: u64,
    to: u64,
    index: u64,
}

/// The messages whose records are in a block's file, in sequence order.
#[derive(Default)]
pub(super) struct Entries {
    base: u64,
    list: Vec<Entry>,
    /// The subject id of each entry, loaded on demand. Either complete or `None`.
    subjects: Option<Vec<SubjectId>>,
    /// All entries before this position are removed.
    head: usize,
    /// All entries from this position on are removed.
    tail: usize,
    live: u64,
    live_bytes: u64,
    held: Vec<Held>,
}

impl Entries {
    /// Creates the index of an empty block. Its (empty) list of subject ids counts as loaded.
    pub(super) fn new() -> Self {
        Self {
            subjects: Some(Vec::new()),
            ..Self::default()
        }
    }

    fn place(&self, entry: &Entry) -> MessageLocation {
        let [low, high] = entry.time_ns;
        MessageLocation {
            seq: self.base + u64::from(entry.delta),
            offset: entry.offset,
            length: entry.length & !REMOVED,
            time_ns: u64::from(low) | u64::from(high) << 32,
        }
    }

    /// Returns the position of the first entry with sequence `seq` or higher.
    fn position(&self, seq: u64) -> usize {
        let Some(delta) = seq.checked_sub(self.base) else {
            return 0;
        };
        self.list
            .partition_point(|entry| u64::from(entry.delta) < delta)
    }

    /// Returns `true` if message `seq` can be added to this block. Its distance from the block's
    /// first sequence number must fit in 32 bits.
    pub(super) fn reaches(&self, seq: u64) -> bool {
        self.list.is_empty() || seq - self.base <= u64::from(u32::MAX)
    }

    pub(super) fn push(&mut self, place: MessageLocation, subject: SubjectId) {
        if self.list.is_empty() {
            self.base = place.seq;
        }
        let delta = u32::try_from(place.seq - self.base)
            .expect("a block is left before sequences get out of reach");
        let time_ns = [place.time_ns as u32, (place.time_ns >> 32) as u32];
        self.list.push(Entry {
            delta,
            offset: place.offset,
            length: place.length,
            time_ns,
        });
        if let Some(subjects) = &mut self.subjects {
            subjects.push(subject);
        }
        self.tail = self.list.len();
        self.live += 1;
        self.live_bytes += u64::from(place.length);
    }

    pub(super) fn live(&self) -> u64 {
        self.live
    }

    /// Returns the total size of the records of the live messages.
    pub(super) fn live_bytes(&self) -> u64 {
        self.live_bytes
    }

    /// Returns the location of the live message with sequence `seq`.
    pub(super) fn get(&self, seq: u64) -> Option<MessageLocation> {
        let entry = self.list.get(self.position(seq))?;
        let place = self.place(entry);
        (place.seq == seq && entry.length & REMOVED == 0).then_some(place)
    }

    /// Iterates over the live messages from `seq` upwards, with their subject ids if those are
    /// loaded.
    pub(super) fn from(
        &self,
        seq: u64,
    ) -> impl Iterator<Item = (MessageLocation, Option<SubjectId>)> {
        let begin = self.position(seq).max(self.head);
        (begin..self.tail).filter_map(|at| self.live_at(at))
    }

    /// Returns the location of message `seq` if its record is still in the file, even if the
    /// message is removed.
    pub(super) fn kept(&self, seq: u64) -> Option<MessageLocation> {
        let place = self.place(self.list.get(self.position(seq))?);
        (place.seq == seq).then_some(place)
    }

    /// Returns up to `limit` sequence numbers in `from..=to` of the messages that existed at raft
    /// index `index`. A message that was removed after that index is included only while its record
    /// is still retained.
    pub(super) fn as_of(&self, (from, to): (u64, u64), index: u64, limit: usize) -> Vec<u64> {
        let mut later: Vec<&Held> = self.held.iter().filter(|held| held.index > index).collect();
        later.sort_unstable_by_key(|held| held.from);
        let was_there = |seq: u64| {
            // A message is removed only once, so the ranges do not overlap.
            let at = later.partition_point(|held| held.from <= seq);
            at.checked_sub(1)
                .is_some_and(|before| seq <= later[before].to)
        };
        let entries = self.list[self.position(from)..].iter();
        let seqs = entries.map(|entry| {
            (
                self.base + u64::from(entry.delta),
                entry.length & REMOVED == 0,
            )
        });
        let seqs = seqs
            .take_while(|(seq, _)| *seq <= to)
            .filter(|(seq, is_live)| *is_live || was_there(*seq));
        seqs.map(|(seq, _)| seq).take(limit).collect()
    }

    /// Iterates over the live messages from `seq` downwards.
    pub(super) fn down_from(
        &self,
        seq: u64,
    ) -> impl Iterator<Item = (MessageLocation, Option<SubjectId>)> {
        let end = seq
            .checked_add(1)
            .map_or(self.tail, |next| self.position(next).min(self.tail));
        (self.head.min(end)..end)
            .rev()
            .filter_map(|at| self.live_at(at))
    }

    fn live_at(&self, at: usize) -> Option<(MessageLocation, Option<SubjectId>)> {
        let entry = &self.list[at];
        let is_live = entry.length & REMOVED == 0;
        is_live.then(|| {
            (
                self.place(entry),
                self.subjects.as_ref().map(|subjects| subjects[at]),
            )
        })
    }

    /// Marks the messages in `from..=to` as removed, and calls `on_removed` for each. `index` is
    /// the raft index of the removal. A restart may undo a removal whose index is above `floor`, so
    /// in that case the records are retained.
    pub(super) fn remove(
        &mut self,
        (from, to): (u64, u64),
        (index, floor): (u64, u64),
        mut on_removed: impl FnMut(MessageLocation, Option<SubjectId>),
    ) {
        let begin = self.position(from).max(self.head);
        let end = to
            .checked_add(1)
            .map_or(self.list.len(), |next| self.position(next));
        let mut extends = false;

        for at in begin..end {
            let Some((place, subject)) = self.live_at(at) else {
                // A message that was removed earlier is not retained again.
                extends = false;
                continue;
            };
            on_removed(place, subject);
            self.list[at].length |= REMOVED;
            self.live -= 1;
            self.live_bytes -= u64::from(place.length);
            match self.held.last_mut() {
                _ if index <= floor => {}
                Some(held) if extends => held.to = place.seq,
                _ => self.held.push(Held {
                    from: place.seq,
                    to: place.seq,
                    index,
                }),
            }
            extends = true;
        }

        self.trim();
    }

    /// Moves `head` and `tail` past removed entries, so that iteration skips them.
    fn trim(&mut self) {
        let is_removed = |entry: &Entry| entry.length & REMOVED != 0;
        while self.head < self.tail && is_removed(&self.list[self.head]) {
            self.head += 1;
        }
        while self.head < self.tail && is_removed(&self.list[self.tail - 1]) {
            self.tail -= 1;
        }
    }

    /// Drops the index entries after `last_seq`, because those messages were truncated or lost.
    /// Calls `on_removed` for each message that was still live.
    pub(super) fn forget_after(
        &mut self,
        last_seq: u64,
        mut on_removed: impl FnMut(MessageLocation, Option<SubjectId>),
    ) -> bool {
        let end = last_seq
            .checked_add(1)
            .map_or(self.list.len(), |next| self.position(next));
        for at in end..self.list.len() {
            if let Some((place, subject)) = self.live_at(at) {
                on_removed(place, subject);
                self.live -= 1;
                self.live_bytes -= u64::from(place.length);
            }
        }

        // These sequences will be reused for different messages.
        self.held.retain(|held| held.from <= last_seq);
        for held in &mut self.held {
            held.to = held.to.min(last_seq);
        }

        let forgets = end < self.list.len();
        self.list.truncate(end);
        if let Some(subjects) = &mut self.subjects {
            subjects.truncate(end);
        }
        (self.head, self.tail) = (self.head.min(end), self.tail.min(end));
        self.trim();
        forgets
    }

    /// Returns `true` if a removed message in the range still has its record in the file.
    pub(super) fn has_removed_in(&self, from: u64, to: u64) -> bool {
        let end = to
            .checked_add(1)
            .map_or(self.list.len(), |next| self.position(next));
        let begin = self.position(from).min(end);
        self.list[begin..end]
            .iter()
            .any(|entry| entry.length & REMOVED != 0)
    }

    /// Returns the total size of the removed messages that must stay in the file because a restart
    /// may undo their removal. Removals up to raft index `floor` are final, so this method first
    /// stops retaining their messages.
    pub(super) fn held_bytes(&mut self, floor: u64) -> u64 {
        self.held.retain(|held| held.index > floor);
        let of = |held: &Held| {
            let end = held
                .to
                .checked_add(1)
                .map_or(self.list.len(), |next| self.position(next));
            let run = &self.list[self.position(held.from).min(end)..end];
            let removed = run.iter().filter(|entry| entry.length & REMOVED != 0);
            removed
                .map(|entry| u64::from(entry.length & !REMOVED))
                .sum::<u64>()
        };
        self.held.iter().map(of).sum()
    }

    /// Returns the reason why a message's record must stay in the file, if any: the message is
    /// live, or a restart may undo its removal.
    pub(super) fn is_needed(&self, seq: u64, offset: u32) -> Option<Needed> {
        let entry = self.list.get(self.position(seq))?;
        let place = self.place(entry);
        if place.seq != seq || place.offset != offset {
            return None;
        }
        if entry.length & REMOVED == 0 {
            return Some(Needed::Live);
        }
        self.held
            .iter()
            .any(|held| (held.from..=held.to).contains(&seq))
            .then_some(Needed::Held)
    }

    /// Builds the block's index after a rewrite, from the new locations in sequence order.
    pub(super) fn rewritten(&self, places: &[(MessageLocation, Needed)]) -> Self {
        let mut entries = Self {
            held: self.held.clone(),
            ..Self::default()
        };
        // Copy the subject ids from the old index, if they are loaded.
        let mut subjects = self
            .subjects
            .as_ref()
            .map(|_| Vec::with_capacity(places.len()));

        for (place, needed) in places {
            let known = self
                .subjects
                .as_ref()
                .map(|column| column[self.position(place.seq)]);
            entries.push(*place, known.unwrap_or_default());
            if let (Some(column), Some(known)) = (&mut subjects, known) {
                column.push(known);
            }
            if *needed == Needed::Held {
                let last = entries.list.len() - 1;
                entries.list[last].length |= REMOVED;
                entries.live -= 1;
                entries.live_bytes -= u64::from(place.length);
            }
        }

        entries.subjects = subjects;
        entries.trim();
        entries
    }

    pub(super) fn has_subjects(&self) -> bool {
        self.subjects.is_some()
    }

    /// Iterates over all entries, including removed ones, as `(sequence, offset, is_live)`.
    pub(super) fn all(&self) -> impl Iterator<Item = (u64, u32, bool)> {
        let of = |entry: &Entry| {
            (
                self.base + u64::from(entry.delta),
                entry.offset,
                entry.length & REMOVED == 0,
            )
        };
        self.list.iter().map(of)
    }

    /// Sets the subject ids of all entries.
    pub(super) fn set_subjects(&mut self, subjects: Vec<SubjectId>) {
        assert_eq!(
            subjects.len(),
            self.list.len(),
            "a column has a number for each entry"
        );
        self.subjects = Some(subjects);
    }

    /// Frees the memory that an idle block does not need.
    pub(super) fn rest(&mut self) {
        self.subjects = None;
        self.shrink();
    }

    /// Frees unused capacity.
    pub(super) fn shrink(&mut self) {
        self.list.shrink_to_fit();
        self.held.shrink_to_fit();
        if let Some(subjects) = &mut self.subjects {
            subjects.shrink_to_fit();
        }
    }

    /// Returns the memory usage in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        let subjects = self.subjects.as_ref().map_or(0, Vec::capacity) * size_of::<SubjectId>();
        self.list.capacity() * size_of::<Entry>()
            + self.held.capacity() * size_of::<Held>()
            + subjects
    }
}

/// The reason why a record must stay in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needed {
    /// The message is live.
    Live,
    /// The message is removed, but no snapshot covers the removal yet, so a restart may undo it.
    Held,
}

#[cfg(test)]
mod tests {
    use super::{Entries, Entry, MessageLocation, Needed};

    fn filled(n: u64) -> Entries {
        let mut entries = Entries::new();
        for at in 0..n {
            let place = MessageLocation {
                seq: 10 + at * 2,
                offset: at as u32 * 100,
                length: 100,
                time_ns: u64::MAX - at,
            };
            entries.push(place, at as u32);
        }
        entries
    }

    fn seqs(entries: &Entries) -> Vec<u64> {
        entries.from(0).map(|(place, _)| place.seq).collect()
    }

    #[test]
    fn a_message_takes_24_bytes() {
        assert_eq!(size_of::<Entry>() + size_of::<super::SubjectId>(), 24);
    }

    #[test]
    fn places_come_back_as_they_went_in() {
        let entries = filled(3);
        assert_eq!(
            entries.get(12),
            Some(MessageLocation {
                seq: 12,
                offset: 100,
                length: 100,
                time_ns: u64::MAX - 1
            })
        );
        assert_eq!(entries.get(13), None);
        assert_eq!(
            entries.down_from(13).next().map(|(place, _)| place.seq),
            Some(12)
        );
        assert_eq!(entries.down_from(9).next(), None);
    }

    #[test]
    fn a_removal_above_the_floor_is_held_and_only_that() {
        let mut entries = filled(6);
        entries.remove((12, 12), (5, 5), |_, _| {});
        entries.remove((0, 16), (6, 5), |_, _| {});
        assert_eq!((seqs(&entries), entries.live()), (vec![18, 20], 2));
        assert_eq!(entries.held_bytes(5), 300, "10, 14 and 16");
        assert_eq!(entries.is_needed(10, 0), Some(Needed::Held));
        assert_eq!(entries.is_needed(12, 100), None);
        assert_eq!(entries.is_needed(18, 400), Some(Needed::Live));
        assert_eq!(entries.is_needed(18, 500), None, "that is another record");
        assert_eq!(entries.held_bytes(6), 0);
        assert_eq!(entries.is_needed(10, 0), None);
    }

    #[test]
    fn what_was_there_at_an_index_is_known_while_it_is_held() {
        let mut entries = filled(6);
        entries.remove((12, 12), (5, 4), |_, _| {});
        entries.remove((18, 18), (7, 4), |_, _| {});
        entries.remove((0, 16), (6, 4), |_, _| {});
        let as_of = |entries: &Entries, index| entries.as_of((0, 100), index, 10);
        assert_eq!(as_of(&entries, 4), [10, 12, 14, 16, 18, 20]);
        assert_eq!(as_of(&entries, 5), [10, 14, 16, 18, 20]);
        assert_eq!(as_of(&entries, 6), [18, 20]);
        assert_eq!(as_of(&entries, 7), [20]);
        assert_eq!(entries.as_of((12, 18), 4, 10), [12, 14, 16, 18]);
        assert_eq!(entries.as_of((11, 100), 4, 2), [12, 14]);
        assert_eq!(
            (entries.kept(12).map(|place| place.offset), entries.kept(13)),
            (Some(100), None)
        );
        assert_eq!(entries.held_bytes(6), 100, "18 alone is held above 6");
        assert_eq!(as_of(&entries, 4), [18, 20]);
    }

    #[test]
    fn an_index_that_was_written_anew_has_the_same_messages() {
        let mut entries = filled(4);
        entries.remove((12, 14), (9, 8), |_, _| {});

        let places = [
            (10, 0, Needed::Live),
            (12, 100, Needed::Held),
            (16, 200, Needed::Live),
        ];
        let at = |(seq, offset, needed)| {
            (
                MessageLocation {
                    seq,
                    offset,
                    length: 100,
                    time_ns: seq,
                },
                needed,
            )
        };
        let anew = entries.rewritten(&places.map(at));

        assert_eq!((seqs(&anew), anew.live_bytes()), (vec![10, 16], 200));
        assert!(anew.has_removed_in(11, 13) && !anew.has_removed_in(14, 14));
        assert_eq!(
            anew.from(16).next().map(|(_, subject)| subject),
            Some(Some(3))
        );
    }
}
