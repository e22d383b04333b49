//! Reclaims disk space: rewrites blocks without their removed messages, and deletes empty blocks.
//!
//! The order matters. A message is dropped from its file only after the record of its removal is
//! durable. That record is dropped only after the message is durably gone.
//!
//! The *reclaim floor* is the highest raft index that a durable snapshot covers. A restart may undo
//! later changes, so messages removed above the floor stay on disk, and so do blocks with records
//! above it. An unreplicated stream has no floor. A new raft group continues the indices of the
//! stream's previous group.
//!
//! A removal record is kept until two things have happened: the message's block was rewritten or
//! deleted, and the directory was synced.
//!
//! The periodic background sync deletes empty block files and atomically rewrites those that are at
//! least half garbage. It skips the last block. With `store.sync_always`, a call that removes
//! messages reclaims space too. The background sync also closes files unused for 30 s.
//!
//! A removed message stays on disk until its removal is durable. A replicated stream also keeps it
//! until a durable snapshot covers the removal, because the raft log may be replayed from an
//! earlier index. While a follower is catching up, the store also keeps the messages that the
//! follower needs. That hold ends 10 s after the follower's last request, and lasts ten minutes at
//! most.

use std::collections::BTreeSet;
use std::sync::Arc;

use interlock_sync::task;

use super::Store;
use super::block::{Block, Inner, sticky_write_error};
use super::entries::{MessageLocation, Needed};
use super::error::StoreError;
use super::record::{HEADER_BYTES, Header, Kind, Position, RECORD_BYTES, Record, Records};
use super::recovery::temp_block_path;
use super::state::State;
use crate::core::write_error::WriteError;
use crate::disk::{self, Open};
use crate::mutant;

/// The least garbage that is worth freeing ahead of the periodic sync.
const GARBAGE_BYTES_MIN: u64 = 64 << 10;

/// The context in which a block is rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RewriteContext {
    /// The rewrite is part of a call that removes messages. That call holds the store's write lock.
    Inline,
    /// The rewrite is part of the periodic [`Store::sync_pass`].
    Pass,
}

/// Selects the non-message records that survive the rewrite of a block.
enum Keep {
    /// Keeps the removal records at these offsets. Drops the `Compact` and `Skip` records, because
    /// the next block's header has the same information.
    Removals(BTreeSet<u32>),
    /// Keeps all removal records. Lowers the sequence numbers in `Compact` and `Skip` records so
    /// that the stream ends at the given sequence number.
    UpTo(u64),
}

/// The action that compaction takes for a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CompactionAction {
    Unchanged,
    Rewrite,
    Delete,
}

/// The new contents of a block and the locations of its messages.
pub(super) struct Image {
    header: Header,
    pub(super) bytes: Vec<u8>,
    /// The sequence above which records were left out.
    last_seq_max: u64,
    places: Vec<(MessageLocation, Needed)>,
    n_removals: u64,
}

impl Image {
    pub(super) fn new(header: Header) -> Self {
        Self {
            header,
            bytes: header.encode().to_vec(),
            last_seq_max: u64::MAX,
            places: Vec::new(),
            n_removals: 0,
        }
    }

    pub(super) fn push(&mut self, record: &Record<'_>, length: u32, needed: Option<Needed>) {
        let offset = self.bytes.len() as u64;
        // Every record of a rewritten block was already durable, and every batch was complete.
        let whole = Record {
            continues: false,
            ..*record
        };
        whole.encode(
            Position {
                block: self.header.block,
                offset,
            },
            true,
            &mut self.bytes,
        );

        self.n_removals += u64::from(record.kind == Kind::Remove);
        if let Some(needed) = needed {
            let Record { seq, time_ns, .. } = *record;
            self.places.push((
                MessageLocation {
                    seq,
                    offset: offset as u32,
                    length,
                    time_ns,
                },
                needed,
            ));
        }
    }

    fn is_empty(&self) -> bool {
        self.bytes.len() == HEADER_BYTES
    }
}

impl Store {
    /// Returns `true` if [`Self::reclaim_all`] is worthwhile, once the reclaim floor allows it.
    pub(crate) fn has_garbage(&self) -> bool {
        let state = self.state.read();
        let garbage = state.slots.iter().map(|slot| garbage_bytes(&slot.block));
        garbage.sum::<u64>() >= GARBAGE_BYTES_MIN
    }

    /// Like [`Self::sync_pass`], but also frees the garbage in the last block.
    pub(crate) fn reclaim_all(&self) -> Result<(), StoreError> {
        self.mutate(|state| match state.last_block() {
            Some(last) if garbage_bytes(last) > 0 => self.roll(state),
            _ => Ok(()),
        })?;
        self.sync_pass()
    }

    /// Frees the disk space of the removed messages `from..=to`, but only under
    /// `SyncPolicy::Always`. Otherwise the periodic [`Store::sync_pass`] frees it later.
    pub(super) fn reclaim(&self, state: &mut State, from: u64, to: u64) -> Result<(), StoreError> {
        if state.sync != super::SyncPolicy::Always {
            return Ok(());
        }
        task::block_in_place(|| self.reclaim_now(state, from, to))
    }

    fn reclaim_now(&self, state: &mut State, from: u64, to: u64) -> Result<(), StoreError> {
        let blocks: Vec<Arc<Block>> = state
            .slots_of(from, to)
            .iter()
            .map(|slot| slot.block.clone())
            .collect();
        let before = state.folder_changes;

        for block in blocks {
            match self.compaction_action(state, &block) {
                CompactionAction::Unchanged => {}
                CompactionAction::Delete => self.remove_block(state, &block)?,
                CompactionAction::Rewrite => {
                    if self.write_sparse(state, &block, RewriteContext::Inline)?
                        == CompactionAction::Delete
                    {
                        self.remove_block(state, &block)?;
                    } else {
                        state.note_reclaimed();
                    }
                }
            }
        }

        if state.folder_changes != before {
            self.sync_folder_locked(state)?;
        }
        Ok(())
    }

    pub(super) fn sync_folder_locked(&self, state: &mut State) -> Result<(), StoreError> {
        let synced = disk::sync_folder(self.vfs(), self.folder());
        synced.map_err(|error| WriteError::io("sync", self.folder(), &error))?;
        state.folder_synced = state.folder_changes;
        Ok(())
    }

    /// Compacts `blocks` on behalf of [`Store::sync_pass`]. Another call may have removed some of
    /// them in the meantime. Each rewritten block is synced here (O-27). The caller syncs the
    /// directory afterwards.
    pub(super) fn compact_in_pass(&self, blocks: &[Arc<Block>]) -> Result<(), StoreError> {
        for block in blocks {
            if self.compaction_action(&self.state.read(), block) == CompactionAction::Unchanged {
                continue;
            }
            crate::reach!(self, "sync_before_compact_recheck");
            match self.compact_block(block) {
                // The block is unchanged. A caller that reads the damaged data will get the error
                // itself.
                Err(error @ StoreError::Read { .. }) => self.warn_of(&error),
                result => result?,
            }
        }
        Ok(())
    }

    /// Compacts a block after checking it again under the lock. It is not an error if a concurrent
    /// call has removed the block (O-26).
    fn compact_block(&self, block: &Block) -> Result<(), StoreError> {
        let compaction_action = {
            let state = self.state.read();
            if !state.has_block(block.number) && !mutant!(CompactRemovedBlock) {
                return Ok(());
            }
            if !self.vfs().exists(&block.path) {
                let error = sticky_write_error(
                    "compact",
                    &block.path,
                    &std::io::ErrorKind::NotFound.into(),
                );
                return Err(block.keep(error).into());
            }
            self.sync_last(&state)?;
            match self.compaction_action(&state, block) {
                CompactionAction::Rewrite => {
                    self.write_sparse(&state, block, RewriteContext::Pass)?
                }
                compaction_action => compaction_action,
            }
        };

        let mut state = self.state.write();
        match compaction_action {
            CompactionAction::Unchanged => Ok(()),
            CompactionAction::Rewrite => {
                state.note_reclaimed();
                Ok(())
            }
            CompactionAction::Delete if state.has_block(block.number) => {
                self.remove_block(&mut state, block)
            }
            CompactionAction::Delete => Ok(()),
        }
    }

    /// Writes and syncs the last block, so that all removals recorded so far are durable. The
    /// caller holds the store's lock, so no new removal can occur meanwhile.
    fn sync_last(&self, state: &State) -> Result<(), StoreError> {
        let Some(block) = state.last_block() else {
            return Ok(());
        };
        let mut inner = block.lock();
        block.write(&mut inner, self.vfs())?;
        Ok(block.sync(&mut inner, self.vfs())?)
    }

    /// Decides how to compact a block. The last block is left alone because it is still growing. So
    /// is a block with records that no snapshot covers yet, because a restart may undo those
    /// records.
    fn compaction_action(&self, state: &State, block: &Block) -> CompactionAction {
        let is_last = state
            .last_block()
            .is_none_or(|last| last.number == block.number);
        let mut inner = block.lock();
        if is_last || inner.is_removed || inner.last_index > state.reclaim_floor {
            return CompactionAction::Unchanged;
        }

        let held_bytes = inner.entries.held_bytes(state.reclaim_floor);
        let has_messages = inner.entries.live() > 0 || held_bytes > 0;
        if !has_messages && inner.n_removals == 0 {
            return CompactionAction::Delete;
        }

        let all = inner.written - HEADER_BYTES as u64;
        let removals = inner.n_removals * RECORD_BYTES as u64;
        let garbage = all.saturating_sub(inner.entries.live_bytes() + held_bytes + removals);
        // A removal record can be dropped only after its message is gone from an earlier block. So
        // try again only if some block was rewritten or deleted since the last try.
        let may_drop_removals = inner.last_attempt != Some(state.n_reclaimed);
        let is_sparse =
            garbage * 2 >= all || (may_drop_removals && (garbage + removals) * 2 >= all);
        if is_sparse {
            CompactionAction::Rewrite
        } else {
            CompactionAction::Unchanged
        }
    }

    /// Rewrites a block without the records that are no longer needed. Returns
    /// `CompactionAction::Delete` instead if no record would remain.
    fn write_sparse(
        &self,
        state: &State,
        block: &Block,
        occasion: RewriteContext,
    ) -> Result<CompactionAction, StoreError> {
        let removals = self.needed_removals(state, block)?;
        let mut inner = block.lock();
        inner.last_attempt = Some(state.n_reclaimed);
        let image = self.image(block, &inner, &Keep::Removals(removals))?;
        if image.is_empty() {
            return Ok(CompactionAction::Delete);
        }
        if image.bytes.len() as u64 == inner.written {
            return Ok(CompactionAction::Unchanged);
        }
        let fresh = self.replace_block_file(block, &mut inner, image, occasion)?;
        adopt(&mut inner, fresh);
        Ok(CompactionAction::Rewrite)
    }

    /// Returns the offsets of the removal records whose messages are still in earlier blocks.
    /// Without these records the messages would reappear.
    fn needed_removals(&self, state: &State, block: &Block) -> Result<BTreeSet<u32>, StoreError> {
        if block.lock().n_removals == 0 {
            return Ok(BTreeSet::new());
        }

        let bytes = block
            .read_whole(self.vfs())
            .map_err(|error| StoreError::read(&block.path, error))?;
        let records = Records {
            block: block.number,
            bytes: &bytes,
            offset: HEADER_BYTES,
        };

        // If the directory is not synced, a crash may bring back an earlier block that was
        // rewritten or removed.
        let is_unsure = state.folder_changes != state.folder_synced;
        let is_needed = |record: &Record<'_>| {
            let slots = state.slots_of(record.seq, record.time_ns).iter();
            let mut before = slots.filter(|slot| slot.block.number < block.number);
            is_unsure
                || before.any(|slot| {
                    slot.block
                        .lock()
                        .entries
                        .has_removed_in(record.seq, record.time_ns)
                })
        };

        let removals = records.filter(|(_, _, record)| record.kind == Kind::Remove);
        Ok(removals
            .filter(|(_, _, record)| is_needed(record))
            .map(|(offset, _, _)| offset)
            .collect())
    }

    /// Builds the new contents of a block. Fails if one of its records cannot be read.
    fn image(&self, block: &Block, inner: &Inner, keep: &Keep) -> Result<Image, StoreError> {
        let bytes = block
            .read_whole(self.vfs())
            .map_err(|error| StoreError::read(&block.path, error))?;

        let mut header = inner.header;
        if let Keep::UpTo(last_seq) = keep {
            header.last_seq = header.last_seq.min(*last_seq);
            header.first_seq = header.first_seq.min(last_seq + 1);
        }

        let mut image = Image::new(header);
        if let Keep::UpTo(last_seq) = keep {
            image.last_seq_max = *last_seq;
        }
        let mut records = Records {
            block: block.number,
            bytes: &bytes,
            offset: HEADER_BYTES,
        };
        for (offset, length, record) in records.by_ref() {
            match (record.kind, keep) {
                (Kind::Message, Keep::UpTo(last_seq)) if record.seq > *last_seq => {}
                (Kind::Message, _) => {
                    if let Some(needed) = inner.entries.is_needed(record.seq, offset) {
                        image.push(&record, length, Some(needed));
                    }
                }
                (Kind::Remove, Keep::Removals(needed)) if !needed.contains(&offset) => {}
                (Kind::Remove, _) => image.push(&record, length, None),
                (Kind::Compact | Kind::Skip, Keep::Removals(_)) => {}
                (Kind::Compact, Keep::UpTo(last_seq)) => {
                    let seq = record.seq.min(last_seq + 1);
                    image.push(&Record { seq, ..record }, length, None);
                }
                (Kind::Skip, Keep::UpTo(last_seq)) => {
                    let seq = record.seq.min(*last_seq);
                    image.push(&Record { seq, ..record }, length, None);
                }
            }
        }

        if records.offset as u64 != inner.written {
            return Err(StoreError::read(
                &block.path,
                format!("offset {}: the record is damaged", records.offset),
            ));
        }
        Ok(image)
    }

    /// Lowers the mark, writes the block to a temporary file, syncs it and renames it over the old
    /// file, which must be durable. The caller must sync the directory.
    fn replace_block_file(
        &self,
        block: &Block,
        inner: &mut Inner,
        image: Image,
        occasion: RewriteContext,
    ) -> Result<Image, StoreError> {
        let in_both = inner.written.min(image.bytes.len() as u64);
        let lowered = inner.marker.lower(self.vfs(), in_both, image.last_seq_max);
        lowered.map_err(|error| block.keep(error))?;

        let temp_path = temp_block_path(self.folder(), block.number);
        let is_synced = match occasion {
            RewriteContext::Inline => !mutant!(SkipInlineCompactionSync),
            RewriteContext::Pass => !mutant!(SkipCompactedBlockSync),
        };

        let written = self
            .vfs()
            .open(&temp_path, Open::Truncate)
            .and_then(|file| {
                file.write_all_at(&image.bytes, 0)?;
                if is_synced {
                    file.sync()?;
                }
                self.vfs().rename(&temp_path, &block.path)
            });

        match written {
            Ok(()) => Ok(image),
            Err(error) => {
                // The disk is already failing, and only the first error matters.
                let _removed = self.vfs().remove_file(&temp_path);
                Err(block
                    .keep(sticky_write_error("compact", &block.path, &error))
                    .into())
            }
        }
    }

    fn remove_block(&self, state: &mut State, block: &Block) -> Result<(), StoreError> {
        let mut inner = block.lock();
        let withdrawn = inner.marker.withdraw(self.vfs());
        withdrawn.map_err(|error| block.keep(error))?;
        let removed = self.vfs().remove_file(&block.path);
        removed.map_err(|error| block.keep(sticky_write_error("remove", &block.path, &error)))?;
        inner.is_removed = true;
        inner.set_file(None);
        drop(inner);
        state.slots.retain(|slot| slot.block.number != block.number);
        state.note_reclaimed();
        Ok(())
    }

    /// Removes all messages after `last_seq`. The last block is rewritten first. Its new header
    /// marks the truncated messages in earlier blocks as invalid, even if a crash prevents
    /// rewriting those blocks.
    pub(super) fn truncate_to(&self, state: &mut State, last_seq: u64) -> Result<(), StoreError> {
        self.sync_recovered_state(state)?;
        if last_seq >= state.last_seq {
            return self.sync_last(state);
        }

        state.load_subjects(self.vfs(), last_seq + 1, u64::MAX)?;
        self.sync_last(state)?;

        if let Some(block) = state.last_block().cloned() {
            let mut inner = block.lock();
            let mut image = self.image(&block, &inner, &Keep::UpTo(last_seq))?;
            // Record the last sequence number explicitly. The message with that number may have
            // been removed, and is then missing from the new file.
            let skip = Record::mark(Kind::Skip, last_seq, state.last_index);
            image.push(&skip, RECORD_BYTES as u32, None);
            let fresh =
                self.replace_block_file(&block, &mut inner, image, RewriteContext::Inline)?;
            drop(inner);
            state.forget_after(last_seq);
            adopt(&mut block.lock(), fresh);
            // The truncation must be durable before earlier blocks are rewritten. Otherwise, after
            // a crash, those blocks could lack messages that the stream still claims to have.
            state.note_reclaimed();
            self.sync_folder_locked(state)?;
            self.start_claim(&mut block.lock());
        }

        for slot in state.slots.clone().iter().rev() {
            if slot.block.lock().must_rewrite {
                self.truncate_block(&slot.block, last_seq)?;
            }
        }

        state.note_reclaimed();
        self.sync_folder_locked(state)
    }

    fn truncate_block(&self, block: &Block, last_seq: u64) -> Result<(), StoreError> {
        let mut inner = block.lock();
        let image = self.image(block, &inner, &Keep::UpTo(last_seq))?;
        let fresh = self.replace_block_file(block, &mut inner, image, RewriteContext::Inline)?;
        adopt(&mut inner, fresh);
        Ok(())
    }

    /// Completes a truncation that a crash interrupted. Rewrites each block that still has records
    /// of truncated messages.
    pub(super) fn finish_interrupted_truncation(&self) -> Result<(), StoreError> {
        let mut state = self.state.write();
        let cut: Vec<_> = state.slots.iter().map(|slot| slot.block.clone()).collect();
        let cut: Vec<_> = cut
            .into_iter()
            .filter(|block| block.lock().must_rewrite)
            .collect();
        if cut.is_empty() {
            return Ok(());
        }
        // A later block's header marks the truncated records as invalid. That block must be durable
        // before the earlier blocks drop those records.
        self.sync_recovered_state(&mut state)?;
        for block in &cut {
            // The in-memory index already omits the truncated messages, so pass a limit that cuts
            // off nothing more.
            self.truncate_block(block, u64::MAX - 1)?;
        }
        state.note_reclaimed();
        self.sync_folder_locked(&mut state)
    }
}

/// Returns the size of a block's removed messages, or 0 if they are too few for a rewrite.
fn garbage_bytes(block: &Block) -> u64 {
    let inner = block.lock();
    let all = inner.end() - HEADER_BYTES as u64;
    let needed = inner.entries.live_bytes() + inner.n_removals * RECORD_BYTES as u64;
    let garbage = all.saturating_sub(needed);
    if garbage * 2 >= all { garbage } else { 0 }
}

/// Updates a block's state to match its rewritten file.
fn adopt(inner: &mut Inner, image: Image) {
    inner.header = image.header;
    inner.set_file(None);
    inner.written = image.bytes.len() as u64;
    inner.synced = inner.written;
    inner.need_sync = false;
    inner.entries = inner.entries.rewritten(&image.places);
    inner.n_removals = image.n_removals;
    inner.must_rewrite = false;
}
