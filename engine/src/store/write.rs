//! The methods that change a store. Each first appends a record to the last block and then applies
//! that record to the in-memory state.

use interlock_sync::task;

use super::Store;
use super::block::{Inner, sticky_write_error};
use super::error::StoreError;
use super::mark::Mark;
use super::message::{NewMessage, SyncPolicy};
use super::record::{HEADER_BYTES, Kind, RECORD_BYTES, Record};
use super::state::State;
use crate::core::write_error::WriteError;
use crate::disk::{self, Open};
use crate::mutant;

/// The buffer size at which a call writes a block's buffered records itself, without waiting for
/// the background flusher task.
const PENDING_BYTES_MAX: usize = 1 << 20;
/// The maximum size of a block, chosen so that offsets fit in 32 bits.
const BLOCK_BYTES_MAX: u64 = 1 << 30;

impl Store {
    /// Appends a message. It is durable on return only with [`SyncPolicy::Always`].
    ///
    /// # Errors
    /// Fails if the sequence is not the next one, if the message is too large for a record, or on a
    /// write error.
    pub fn append(&self, message: &NewMessage<'_>) -> Result<(), StoreError> {
        self.append_all(std::slice::from_ref(message))
    }

    /// Appends messages to a single block atomically: even after a crash, either all or none of
    /// them are stored.
    ///
    /// # Errors
    /// See [`Self::append`].
    pub fn append_all(&self, messages: &[NewMessage<'_>]) -> Result<(), StoreError> {
        self.mutate(|state| {
            for (expected, message) in (state.last_seq + 1..).zip(messages) {
                if message.seq != expected {
                    return Err(StoreError::Sequence {
                        expected,
                        given: message.seq,
                    });
                }
            }

            let mut records = Vec::with_capacity(messages.len());
            for NewMessage {
                seq,
                index,
                time_ns,
                subject,
                headers,
                payload,
            } in messages.iter().copied()
            {
                let continues = records.len() + 1 < messages.len();
                records.push(Record {
                    kind: Kind::Message,
                    seq,
                    index,
                    time_ns,
                    subject,
                    headers,
                    payload,
                    continues,
                });
            }

            self.log_all(state, &records).map(|_| ())
        })
    }

    /// Advances the last sequence to `seq` without storing messages.
    ///
    /// # Errors
    /// Fails if `seq` is not above the last sequence, or on a write error.
    pub fn skip(&self, seq: u64, index: u64) -> Result<(), StoreError> {
        self.mutate(|state| {
            let expected = state.last_seq + 1;
            if seq < expected {
                return Err(StoreError::Sequence {
                    expected,
                    given: seq,
                });
            }
            self.log(state, &Record::mark(Kind::Skip, seq, index))
                .map(|_| ())
        })
    }

    /// Removes a message. Returns `true` if it existed.
    ///
    /// # Errors
    /// Fails if the message's block cannot be read, or on a write error.
    pub fn remove(&self, seq: u64, index: u64) -> Result<bool, StoreError> {
        if mutant!(LatchConcurrentRemoval) {
            return self.remove_non_atomically(seq, index);
        }
        self.maintain(|state| {
            crate::reach!(self, "store_locked_in_remove");
            self.remove_one(state, seq, index)
        })
    }

    /// A deliberate bug: another call may remove the message between the check and the removal, and
    /// "not found" then counts as a write error.
    fn remove_non_atomically(&self, seq: u64, index: u64) -> Result<bool, StoreError> {
        if self.state.read().find(seq).is_none() {
            return Ok(false);
        }
        crate::reach!(self, "store_locked_in_remove");
        self.mutate(|state| match self.remove_one(state, seq, index)? {
            true => Ok(true),
            false => Err(WriteError::other(StoreError::NotFound(seq).to_string()).into()),
        })
    }

    fn remove_one(&self, state: &mut State, seq: u64, index: u64) -> Result<bool, StoreError> {
        if state.find(seq).is_none() {
            return Ok(false);
        }
        state.load_subjects(self.vfs(), seq, seq)?;
        // Use a `Compact` record to remove the stream's first message. Unlike a removal record, it
        // can be dropped when the block is rewritten, because the next block's header has the same
        // information.
        let record = if seq == state.first_seq {
            let next = state
                .first_from(seq + 1)
                .map_or(state.last_seq + 1, |place| place.seq);
            Record::mark(Kind::Compact, next, index)
        } else {
            Record::removal(seq, seq, index)
        };
        self.log(state, &record)?;
        self.reclaim(state, seq, seq)?;
        Ok(true)
    }

    /// Removes all messages below `first_seq` in one atomic step. Sequence numbers below
    /// `first_seq` are not assigned afterwards, even if they were unused. Returns the number of
    /// messages removed.
    ///
    /// # Errors
    /// Fails if a block cannot be read, or on a write error.
    pub fn compact(&self, first_seq: u64, index: u64) -> Result<u64, StoreError> {
        if mutant!(UnlockBetweenCompactAndPurge) {
            return self.compact_non_atomically(first_seq, index);
        }
        self.maintain(|state| {
            crate::reach!(self, "store_locked_in_compact");
            self.compact_to(state, first_seq, index)
        })
    }

    /// A deliberate bug: releases the lock between checking that all messages are to be removed and
    /// removing them. A message that is appended in between is removed too.
    fn compact_non_atomically(&self, first_seq: u64, index: u64) -> Result<u64, StoreError> {
        let covers_all = self.state.read().last_seq < first_seq;
        crate::reach!(self, "store_locked_in_compact");
        self.maintain(|state| {
            let first_seq = if covers_all {
                state.last_seq.max(first_seq - 1) + 1
            } else {
                first_seq
            };
            self.compact_to(state, first_seq, index)
        })
    }

    fn compact_to(&self, state: &mut State, first_seq: u64, index: u64) -> Result<u64, StoreError> {
        if first_seq <= state.first_seq {
            return Ok(0);
        }
        let from = state.first_seq;
        if first_seq <= state.last_seq {
            state.load_subjects(self.vfs(), from, first_seq - 1)?;
        }
        let removed = self.log(state, &Record::mark(Kind::Compact, first_seq, index))?;
        self.reclaim(state, from, first_seq - 1)?;
        Ok(removed)
    }

    /// Removes all messages after `last_seq`, so that their sequence numbers are reused. The
    /// truncation is durable on return. Unlike other removals, it is not undone when the store is
    /// reopened to replay the raft log.
    ///
    /// # Errors
    /// Fails if a block cannot be read, or on a write error.
    pub fn truncate(&self, last_seq: u64) -> Result<(), StoreError> {
        let _one_at_a_time = self.sync.lock();
        self.maintain(|state| self.truncate_to(state, last_seq))
    }

    /// Appends a record and applies it. Returns the number of messages removed. On error, nothing
    /// has changed.
    pub(super) fn log(&self, state: &mut State, record: &Record<'_>) -> Result<u64, StoreError> {
        self.log_all(state, std::slice::from_ref(record))
    }

    /// Appends and applies an atomic batch of records. Returns the number of messages removed.
    fn log_all(&self, state: &mut State, records: &[Record<'_>]) -> Result<u64, StoreError> {
        let Some(last) = records.last() else {
            return Ok(0);
        };
        let lengths = lengths_of(records)?;

        self.sync_recovered_state(state)?;
        self.make_room(state, last, lengths.iter().copied().map(u64::from).sum())?;
        let block = state
            .last_block()
            .expect("room was made in the last block")
            .clone();
        let mut inner = block.lock();
        let was_empty = inner.pending.is_empty();
        let offsets: Vec<u32> = records.iter().map(|record| inner.push(record)).collect();

        let written = match state.sync {
            SyncPolicy::Always => task::block_in_place(|| {
                block.write(&mut inner, self.vfs())?;
                block.sync(&mut inner, self.vfs())
            }),
            SyncPolicy::OnFlush if inner.pending.len() >= PENDING_BYTES_MAX => {
                block.write(&mut inner, self.vfs())
            }
            SyncPolicy::OnFlush => Ok(()),
        };
        match written {
            // A deliberate bug: the message counts as stored although the write failed.
            Err(_) if mutant!(AckFailedWrite) => {}
            Err(error) => {
                inner.discard_pending_from(offsets[0]);
                return Err(error.into());
            }
            Ok(()) => {}
        }

        for record in records {
            inner.last_index = inner.last_index.max(record.index);
            inner.n_removals += u64::from(record.kind == Kind::Remove);
        }
        if was_empty && !inner.pending.is_empty() {
            self.pending.notify_one();
        }
        drop(inner);

        crate::reach!(self, "store_locked_in_log");
        let mut n_removed = 0;
        for (record, (offset, length)) in records.iter().zip(offsets.into_iter().zip(lengths)) {
            state.last_index = state.last_index.max(record.index);
            n_removed += state.apply(record, offset, length);
        }
        Ok(n_removed)
    }

    /// Syncs the files found at startup, because a crashed process may have left them only in the
    /// page cache. This must happen before any new write, and before their data is reported as
    /// durable.
    pub(super) fn sync_recovered_state(&self, state: &mut State) -> Result<(), StoreError> {
        if state.is_recovery_synced {
            return Ok(());
        }
        task::block_in_place(|| {
            if let Some(block) = state.last_block() {
                block.write_again(&mut block.lock(), self.vfs())?;
            }
            self.sync_folder_locked(state)?;

            state
                .recovered_mark
                .write_or_remove(self.vfs(), self.folder())?;
            if let Some(block) = state.last_block() {
                self.start_claim(&mut block.lock());
            }
            Ok::<(), StoreError>(())
        })?;
        state.recovered_mark = Mark::default();
        state.is_recovery_synced = true;
        Ok(())
    }

    /// Claims all of the last block in the mark. The block and its directory entry must be durable.
    pub(super) fn start_claim(&self, inner: &mut Inner) {
        inner.marker.start(self.vfs(), inner.written);
    }

    /// Starts a new block if a batch does not fit into the last block. `n_bytes` is the batch's
    /// size, and `record` is its last record.
    fn make_room(
        &self,
        state: &mut State,
        record: &Record<'_>,
        n_bytes: u64,
    ) -> Result<(), StoreError> {
        let limit = self.options.block_bytes.min(BLOCK_BYTES_MAX);
        let fits = state.last_block().is_some_and(|block| {
            let inner = block.lock();
            let is_within = inner.end() + n_bytes <= limit || inner.end() == HEADER_BYTES as u64;
            let reaches = record.kind != Kind::Message || inner.entries.reaches(record.seq);
            is_within && reaches
        });
        if fits {
            Ok(())
        } else {
            task::block_in_place(|| self.roll(state))
        }
    }

    /// Writes and syncs the last block, and then starts a new one. This keeps every block except
    /// the last durable, including its directory entry.
    pub(super) fn roll(&self, state: &mut State) -> Result<(), StoreError> {
        self.sync_recovered_state(state)?;
        if let Some(block) = state.last_block() {
            let mut inner = block.lock();
            block.write(&mut inner, self.vfs())?;
            block.sync(&mut inner, self.vfs())?;
            inner.marker.stop();
            inner.pending = Vec::new();
            inner.entries.shrink();
        }
        let header = state.header();
        let path = self.block_path(header.block);
        let file = self.vfs().open(&path, Open::Truncate).and_then(|file| {
            file.write_all_at(&header.encode(), 0)?;
            file.sync()?;
            disk::sync_folder(self.vfs(), self.folder())?;
            Ok(file)
        });
        let file = file.map_err(|error| sticky_write_error("create", &path, &error))?;
        state.folder_synced = state.folder_changes;

        let block = state.add_block(path, header, state.free_claim_idx());
        let mut inner = block.lock();
        inner.set_file(Some(file));
        self.start_claim(&mut inner);
        Ok(())
    }
}

/// Returns the length of each record. Fails if the records are too large for one block.
fn lengths_of(records: &[Record<'_>]) -> Result<Vec<u32>, StoreError> {
    let mut bytes = 0;
    let mut lengths = Vec::with_capacity(records.len());
    for record in records {
        bytes += (RECORD_BYTES + record.subject.len() + record.headers.len() + record.payload.len())
            as u64;
        lengths.push(record.length().ok_or(StoreError::TooLarge { bytes })?);
    }
    if records.len() > 1 && bytes > BLOCK_BYTES_MAX - HEADER_BYTES as u64 {
        return Err(StoreError::TooLarge { bytes });
    }
    Ok(lengths)
}
