//! The store's read methods. They keep working after a write error (W8). A read error affects only
//! the call that gets it (I-S16).

use super::Store;
use super::error::StoreError;
use super::message::{StoredMessage, SubjectTotals, Totals};
use super::state::State;
use super::subjects::Filter;

impl Store {
    /// Reads the message with sequence `seq`.
    ///
    /// # Errors
    /// Fails if the message does not exist or cannot be read.
    pub fn load(&self, seq: u64) -> Result<StoredMessage, StoreError> {
        let state = self.open_state()?;
        self.read_at(&state, seq)
    }

    /// Reads the first message at or after `from_seq` that matches the filter.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read.
    pub fn next(
        &self,
        from_seq: u64,
        filter: Option<&str>,
    ) -> Result<Option<StoredMessage>, StoreError> {
        let state = self.open_state()?;
        let wanted = Filter::new(filter, &state.subjects);

        let place = match wanted {
            Filter::Nothing => None,
            Filter::One(id)
                if state
                    .subjects
                    .get(id)
                    .is_none_or(|subject| subject.last_seq < from_seq) =>
            {
                None
            }
            Filter::One(id) => {
                let first_seq = state
                    .subjects
                    .get(id)
                    .map_or(0, |subject| subject.first_seq);
                state.next(self.vfs(), from_seq.max(first_seq), wanted)?
            }
            Filter::All | Filter::Pattern(_) => state.next(self.vfs(), from_seq, wanted)?,
        };

        place
            .map(|place| self.read_at(&state, place.seq))
            .transpose()
    }

    /// Returns up to `limit` sequence numbers in the range `run` of the messages that existed at
    /// raft index `index`. A message that was removed after that index is included only until its
    /// space may be freed (see [`Self::set_reclaim_floor`]).
    ///
    /// # Errors
    /// Fails if the store is closed.
    pub fn seqs_as_of(
        &self,
        run: (u64, u64),
        index: u64,
        limit: usize,
    ) -> Result<Vec<u64>, StoreError> {
        Ok(self.open_state()?.as_of(run, index, limit))
    }

    /// Reads message `seq` if its record is still in a file, even if the message is removed.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read.
    pub fn load_kept(&self, seq: u64) -> Result<Option<StoredMessage>, StoreError> {
        let state = self.open_state()?;
        let Some((block, place)) = state.find_kept(seq) else {
            return Ok(None);
        };
        block.read(&mut block.lock(), self.vfs(), place).map(Some)
    }

    /// Returns a message's metadata from the index. Does not read the disk if the block's subjects
    /// are in memory.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read.
    pub fn described(&self, seq: u64) -> Result<Option<MessageMetadata>, StoreError> {
        let state = self.open_state()?;
        let found = state.described(self.vfs(), seq)?;
        Ok(found.map(|(place, subject)| MessageMetadata {
            seq,
            subject: subject.to_owned(),
            bytes: place.message_bytes(),
            time_ns: place.time_ns,
        }))
    }

    /// Returns the sequence of the first message at or above `seq` that matches the filter.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read.
    pub fn seq_at_or_above(
        &self,
        seq: u64,
        filter: Option<&str>,
    ) -> Result<Option<u64>, StoreError> {
        let state = self.open_state()?;
        let found = state.next(self.vfs(), seq, Filter::new(filter, &state.subjects))?;
        Ok(found.map(|place| place.seq))
    }

    /// Returns the sequence of the last message at or below `seq` that matches the filter.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read.
    pub fn seq_at_or_below(
        &self,
        seq: u64,
        filter: Option<&str>,
    ) -> Result<Option<u64>, StoreError> {
        let state = self.open_state()?;
        let found = state.previous(self.vfs(), seq, Filter::new(filter, &state.subjects))?;
        Ok(found.map(|place| place.seq))
    }

    /// Reads the newest message of a subject.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read, or if the index refers to a missing message.
    pub fn last_of(&self, subject: &str) -> Result<Option<StoredMessage>, StoreError> {
        let mut missed = None;
        loop {
            let totals = self.subject_totals(subject)?;
            if totals.messages == 0 {
                return Ok(None);
            }
            match self.load(totals.last_seq) {
                // The message was removed concurrently, so look up the new last message.
                Err(StoreError::NotFound(seq)) if missed != Some(seq) => missed = Some(seq),
                Err(StoreError::NotFound(seq)) => {
                    let reason = format!(
                        "the index has {seq} as the last one of a subject, and it is not there"
                    );
                    return Err(StoreError::read(self.folder(), reason));
                }
                loaded => return loaded.map(Some),
            }
        }
    }

    /// Returns a summary of the store's contents.
    pub fn totals(&self) -> Totals {
        self.state.read().totals()
    }

    /// Returns the highest raft index of any record.
    pub fn last_index(&self) -> u64 {
        self.state.read().last_index
    }

    /// Returns a summary of the messages on one subject.
    ///
    /// # Errors
    /// Fails if a block cannot be read.
    pub fn subject_totals(&self, subject: &str) -> Result<SubjectTotals, StoreError> {
        {
            let state = self.open_state()?;
            let known = state
                .subjects
                .id(subject)
                .and_then(|id| state.subjects.get(id));
            match known.map(super::subjects::Subject::totals) {
                None => return Ok(SubjectTotals::default()),
                Some(Some(totals)) => return Ok(totals),
                Some(None) => {}
            }
        }
        // Search under the write lock so that the result can be cached. Look the subject up again,
        // because its id may have changed.
        let mut state = self.state.write();
        let Some(id) = state.subjects.id(subject) else {
            return Ok(SubjectTotals::default());
        };
        let totals = state.subject_totals(self.vfs(), id)?;
        state.cache_subject_bounds(id, totals);
        Ok(totals)
    }

    /// Counts the messages at or above `from_seq` that match the filter.
    ///
    /// # Errors
    /// Fails if a block cannot be read.
    pub fn count(&self, from_seq: u64, filter: Option<&str>) -> Result<u64, StoreError> {
        let state = self.open_state()?;
        state.count(self.vfs(), from_seq, Filter::new(filter, &state.subjects))
    }

    /// Returns the store's usage of memory, file handles and disk space, for health checks and
    /// tests.
    pub fn usage(&self) -> Usage {
        let state = self.state.read();
        let mut usage = Usage {
            file_bytes: state.file_bytes(),
            n_blocks: state.slots.len(),
            ..Usage::default()
        };
        for slot in &state.slots {
            let inner = slot.block.lock();
            usage.index_bytes += inner.entries.memory_bytes();
            usage.pending_bytes += inner.pending.len();
            usage.n_open_files += usize::from(inner.is_open());
        }
        usage.n_subjects = state.subjects.count();
        usage
    }

    fn open_state(&self) -> Result<interlock_sync::lock::RwLockReadGuard<'_, State>, StoreError> {
        let state = self.state.read();
        if state.is_closed {
            Err(StoreError::Closed)
        } else {
            Ok(state)
        }
    }

    fn read_at(&self, state: &State, seq: u64) -> Result<StoredMessage, StoreError> {
        let (block, place) = state.find(seq).ok_or(StoreError::NotFound(seq))?;
        block.read(&mut block.lock(), self.vfs(), place)
    }
}

/// The metadata that the index has about a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageMetadata {
    /// The message's sequence.
    pub seq: u64,
    /// The message's subject.
    pub subject: String,
    /// The stored size of the subject, headers and payload, in bytes.
    pub bytes: u64,
    /// The publish time, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
}

/// The resource usage of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The size of the in-memory index, in bytes.
    pub index_bytes: usize,
    /// The number of bytes that are not written yet.
    pub pending_bytes: usize,
    /// The total size of the block files, in bytes.
    pub file_bytes: u64,
    /// The number of blocks.
    pub n_blocks: usize,
    /// The number of open block files.
    pub n_open_files: usize,
    /// The number of subjects that have messages.
    pub n_subjects: usize,
}
