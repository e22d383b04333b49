//! Makes the store's data durable, either by a flush or by the periodic `sync_pass`. The latter
//! also frees disk space (see `compaction`).
//!
//! Every block but the last is durable. The store syncs a block before starting the next, and syncs
//! the new header and the directory before adding a record.
//!
//! With `store.sync_always = true`, a single-replica stream syncs every change before the call
//! returns. Otherwise a change is durable once the store is flushed or closed, or after the
//! background sync that runs every 120 s. A replicated stream flushes before each snapshot and
//! relies on its raft log in between.

use std::sync::Arc;

use super::Store;
use super::block::{Block, Inner, PendingSync, sticky_write_error};
use super::error::StoreError;
use crate::core::write_error::WriteError;
use crate::disk;
use crate::mutant;

impl Store {
    /// Writes and syncs everything that was accepted before this call.
    ///
    /// # Errors
    /// Returns a write error from this flush or from earlier.
    pub fn flush(&self) -> Result<(), StoreError> {
        let _one_at_a_time = self.sync.lock();
        let last = self.mutate(|state| {
            self.sync_recovered_state(state)?;
            Ok(state.last_block().cloned())
        })?;
        crate::reach!(self, "store_flushes");
        self.flush_blocks(last.as_ref())
    }

    /// Flushes the last block and the directory. The earlier blocks are already durable.
    pub(super) fn flush_blocks(&self, last: Option<&Arc<Block>>) -> Result<(), StoreError> {
        let flushed = last
            .map_or(Ok(()), |block| self.flush_block(block))
            .and_then(|()| self.flush_folder());
        self.latch_sync_error(flushed)
    }

    /// Writes the buffered records without syncing. The background flusher task calls this method.
    /// An error is stored in the block, and the next call that changes the store returns it.
    pub fn write_pending(&self) {
        let state = self.state.read();
        let Some(block) = state.last_block().filter(|_| !state.is_closed) else {
            return;
        };
        let mut inner = block.lock();
        if block.write_error.is_set() {
            return;
        }
        if let Err(error) = block.try_write(&mut inner, self.vfs()) {
            tracing::error!(%error, "the flusher failed");
            if !mutant!(DropFlusherError) {
                block.keep(error);
            }
        }
    }

    /// Returns the number of bytes that are not written yet.
    pub fn pending_bytes(&self) -> usize {
        self.state
            .read()
            .last_block()
            .map_or(0, |block| block.lock().pending.len())
    }

    /// Runs the store's periodic maintenance. Writes and syncs every block, closes idle files,
    /// rewrites blocks that consist mostly of unneeded records, and removes empty blocks.
    ///
    /// # Errors
    /// Returns the store's first write error, which may come from an earlier call.
    pub fn sync_pass(&self) -> Result<(), StoreError> {
        let _one_at_a_time = self.sync.lock();
        let looked = self.mutate(|state| {
            self.sync_recovered_state(state)?;
            Ok(state
                .slots
                .iter()
                .map(|slot| slot.block.clone())
                .collect::<Vec<_>>())
        });
        let blocks = match looked {
            Err(StoreError::Closed) => return Ok(()),
            looked => looked?,
        };

        // An error in one block does not prevent the others from being synced.
        let mut passed = Ok(());
        for (at, block) in blocks.iter().enumerate() {
            passed = passed.and(self.sync_in_pass(block, at + 1 == blocks.len()));
        }

        // A message is dropped from its file only once its removal is durable.
        let passed = passed
            .and_then(|()| self.compact_in_pass(&blocks))
            .and_then(|()| self.flush_folder());
        self.latch_sync_error(passed)
    }

    fn sync_in_pass(&self, block: &Block, is_last: bool) -> Result<(), StoreError> {
        let owed = {
            let _not_between_log_and_index = self.state.read();
            let mut inner = block.lock();
            if inner.is_removed {
                return Ok(());
            }
            let is_idle = block.rest(&mut inner, self.options.idle_after);
            if is_idle && !is_last {
                inner.entries.rest();
            }
            self.write_and_begin_sync(block, &mut inner)?
        };
        let Some(owed) = owed else { return Ok(()) };
        self.ensure_file_exists(block)?;
        self.run_pending_sync(block, &owed)
    }

    /// Fails if the file of a block that is in use has been deleted. The block's data is then lost,
    /// although the open handle still accepts writes (G-22).
    fn ensure_file_exists(&self, block: &Block) -> Result<(), StoreError> {
        if self.vfs().exists(&block.path) || block.lock().is_removed {
            return Ok(());
        }
        let error = sticky_write_error("sync", &block.path, &std::io::ErrorKind::NotFound.into());
        Err(block.keep(error).into())
    }

    /// Writes a block's buffered records and returns the sync that the caller must then perform.
    /// The caller must hold the store's lock, so that every buffered message is already in the
    /// index. A failed write uses the index to find the lost messages.
    fn write_and_begin_sync(
        &self,
        block: &Block,
        inner: &mut Inner,
    ) -> Result<Option<PendingSync>, WriteError> {
        block.write(inner, self.vfs())?;
        block.begin_sync(inner, self.vfs())
    }

    /// Performs a pending sync without holding the store's or the block's lock.
    fn run_pending_sync(&self, block: &Block, owed: &PendingSync) -> Result<(), StoreError> {
        crate::reach!(self, "store_owes_a_sync");
        let result = owed.perform();
        crate::reach!(self, "store_synced_a_block");
        Ok(block.finish_unlocked_sync(self.vfs(), owed, result)?)
    }

    fn flush_block(&self, block: &Block) -> Result<(), StoreError> {
        let owed = {
            let _not_between_log_and_index = self.state.read();
            self.write_and_begin_sync(block, &mut block.lock())?
        };
        owed.map_or(Ok(()), |owed| self.run_pending_sync(block, &owed))
    }

    fn flush_folder(&self) -> Result<(), StoreError> {
        let changes = {
            let state = self.state.read();
            if state.folder_changes == state.folder_synced {
                return Ok(());
            }
            state.folder_changes
        };
        let synced = disk::sync_folder(self.vfs(), self.folder());
        synced.map_err(|error| WriteError::io("sync", self.folder(), &error))?;
        let mut state = self.state.write();
        state.folder_synced = state.folder_synced.max(changes);
        Ok(())
    }

    fn latch_sync_error(&self, result: Result<(), StoreError>) -> Result<(), StoreError> {
        match result {
            Ok(()) => Ok(()),
            result => self.keep(&mut self.state.write(), result),
        }
    }
}
