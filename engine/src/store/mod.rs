//! The message store of a stream: block files and an in-memory index. After its first write error,
//! a store refuses all further writes.
//!
//! `record` describes the format. A raft group's log is stored separately.
//!
//! Methods are synchronous and may block on the disk. `flush`, `sync_pass`, `open`, `truncate` and
//! `close` can block for a long time, so call them inside `Disk::run`. Locks are acquired in this
//! order: `Store::sync`, `Store::state`, then a block's lock. No lock is acquired while a block's
//! lock is held.
//!
//! The store does not enforce limits, purges or expiry. `core::stream` decides those and calls
//! [`Store::remove`] and [`Store::compact`].
//!
//! Each stream has a directory of block files, `<n>.blk`, numbered in ascending order. A block is
//! 8 MiB by default. There is no index file, because rebuilding the index is fast. In
//! memory, the index takes 24 bytes per message (20 in an idle block) and one entry per subject. A
//! store reserves no buffers: it takes under 1 KB when empty and about 2 KB with ten messages.
//!
//! A failed sync is never retried, because the kernel may have dropped the dirty pages. After a
//! failed write, the store rereads the file and keeps the complete records and batches.
//! `Store::lost_range` reports the other messages. If a removal was not written, its messages still
//! appear removed until a restart.

mod block;
mod compaction;
mod entries;
mod error;
mod flusher;
mod mark;
mod message;
mod read;
mod record;
mod recovery;
mod repair;
mod state;
mod subjects;
mod sync;
mod write;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::channel::Notify;
use interlock_sync::lock::{Mutex, RwLock};
use interlock_sync::token::CancellationToken;

pub use error::StoreError;
pub use flusher::flusher;
pub use message::{NewMessage, StoreOptions, StoredMessage, SubjectTotals, SyncPolicy, Totals};
pub use read::{MessageMetadata, Usage};
pub use repair::{Inspection, Repair, inspect, repair};

use crate::core::write_error::WriteError;
use crate::disk::Vfs;
use crate::mutant;
use crate::sticky::Sticky;
use crate::throttle::Throttle;
use state::State;

/// A callback that a test runs at named points in the store's code.
#[cfg(feature = "mutation")]
pub type Hook = Arc<dyn Fn(&'static str) + Send + Sync>;

/// The messages of one stream on one server.
pub struct Store {
    options: StoreOptions,
    /// Protects the block list, the totals and the subjects. The lock is held for one call. A flush
    /// releases it before syncing, but a write under `SyncPolicy::Always` does not.
    state: RwLock<State>,
    /// Allows only one `flush` or `sync_pass` at a time. Acquired before the `state` lock.
    sync: Mutex<()>,
    /// The first write error. Set under the store's lock (W3).
    write_error: Sticky<WriteError>,
    /// The first and last sequence lost by failed writes.
    lost: Sticky<(u64, u64)>,
    /// Notified when there are pending records to write.
    pending: Notify,
    /// Cancelled when the store is closed.
    closed: CancellationToken,
    /// Rate-limits warnings about read errors, since unreadable data is requested repeatedly.
    unreadable: Throttle,
    #[cfg(feature = "mutation")]
    hook: Mutex<Option<Hook>>,
}

impl Store {
    /// Opens or creates a store, recovering from any crash.
    ///
    /// With `replay_from`, all changes recorded at a higher raft index are undone, because the
    /// group's log will replay them.
    ///
    /// # Errors
    /// Returns a write error if the recovery cannot be written. Changes nothing if a read fails, or
    /// if durable data is corrupt or missing ([`StoreError::is_damage`]).
    pub fn open(options: StoreOptions, replay_from: Option<u64>) -> Result<Arc<Self>, StoreError> {
        let state = recovery::recover(&options, replay_from)?;
        let store = Self {
            options,
            state: RwLock::new(state),
            sync: Mutex::new(()),
            write_error: Sticky::default(),
            lost: Sticky::default(),
            pending: Notify::new(),
            closed: CancellationToken::new(),
            unreadable: Throttle::default(),
            #[cfg(feature = "mutation")]
            hook: Mutex::new(None),
        };
        store.finish_interrupted_truncation()?;
        if store.options.sync == SyncPolicy::Always {
            // After a process crash, the last block and its directory entry may exist only in the
            // page cache.
            store.flush()?;
        }
        Ok(Arc::new(store))
    }

    /// Returns the store's first write error, if any.
    pub fn write_error(&self) -> Option<WriteError> {
        self.write_error.get()
    }

    /// Returns the first and last sequence of the messages that were accepted and then lost by a
    /// failed write.
    pub fn lost_range(&self) -> Option<(u64, u64)> {
        self.lost.get()
    }

    /// Checks for a write error without changing any message. This also finds an error of the
    /// background flusher task, which only stores the error in the affected block (W5).
    ///
    /// # Errors
    /// Returns an earlier write error.
    pub fn check_write_error(&self) -> Result<(), StoreError> {
        self.mutate(|_| Ok(()))
    }

    /// Logs a rate-limited warning for a read error that is not reported elsewhere.
    pub(crate) fn warn_of(&self, error: &StoreError) {
        if let Some(n_unsaid) = self.unreadable.admit() {
            tracing::warn!(%error, n_unsaid, folder = %self.options.folder.display(), "the store cannot read");
        }
    }

    /// Returns the store's directory.
    pub fn folder(&self) -> &Path {
        &self.options.folder
    }

    /// Sets the sync policy for subsequent writes.
    pub fn set_sync(&self, sync: SyncPolicy) {
        self.state.write().sync = sync;
    }

    /// Allows the store to free the disk space of messages that were removed at or before raft
    /// index `index`. A durable snapshot must cover that index, so that the log is never replayed
    /// from an earlier one.
    ///
    /// A later call may lower the index, for example when an unreplicated stream becomes
    /// replicated. The lower index protects only data that is still on disk.
    pub fn set_reclaim_floor(&self, index: u64) {
        self.state.write().reclaim_floor = index;
    }

    /// Flushes and closes the store, after which every call fails. The files stay on disk.
    ///
    /// # Errors
    /// Fails if the flush fails. The store is closed in any case.
    pub fn close(&self) -> Result<(), StoreError> {
        let _one_at_a_time = self.sync.lock();
        let settled = match self.mutate(|state| self.sync_recovered_state(state)) {
            Err(StoreError::Closed) => return Ok(()),
            settled => settled,
        };
        // Close before flushing, so that no write is accepted that the flush would miss.
        let blocks: Vec<_> = {
            let mut state = self.state.write();
            state.is_closed = true;
            self.closed.cancel();
            state.slots.iter().map(|slot| slot.block.clone()).collect()
        };
        let flushed = settled.and_then(|()| self.flush_blocks(blocks.last()));
        for block in blocks {
            block.lock().set_file(None);
        }
        flushed
    }

    /// Closes the store without flushing and removes its files.
    ///
    /// # Errors
    /// Fails if the removal fails. Files that are already missing are not an error.
    pub fn delete(&self) -> Result<(), StoreError> {
        let _no_pass_in_between = self.sync.lock();
        let mut state = self.state.write();
        state.is_closed = true;
        self.closed.cancel();
        for slot in std::mem::take(&mut state.slots) {
            let mut inner = slot.block.lock();
            inner.is_removed = true;
            inner.set_file(None);
        }
        // The mark goes first, so that a crash in between does not look like damage.
        if let Err(error) = mark::remove_mark(self.vfs(), self.folder()) {
            tracing::warn!(%error, folder = %self.folder().display(), "the mark cannot be removed");
        }
        match self.vfs().remove_folder(&self.options.folder) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
            result => result
                .map_err(|error| WriteError::io("remove", &self.options.folder, &error).into()),
        }
    }

    fn vfs(&self) -> &dyn Vfs {
        self.options.disk.vfs().as_ref()
    }

    /// Runs `act` with the state write-locked, unless the store is closed or has a write error. A
    /// write error from `act` is stored and fails all later writes (W2, W3).
    fn mutate<T>(
        &self,
        act: impl FnOnce(&mut State) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let looked_early =
            mutant!(CheckErrorOutsideLock).then(|| self.ensure_mutable(&self.state.read()));
        crate::reach!(self, "before_lock");
        let mut state = self.state.write();
        let looked = looked_early.unwrap_or_else(|| self.ensure_mutable(&state));
        let result = looked.and_then(|()| act(&mut state));
        self.keep(&mut state, result)
    }

    /// Runs a maintenance call (purge, compact, truncate or remove) through `mutate`. Errors are
    /// returned to the caller (W16).
    fn maintain<T: Default>(
        &self,
        act: impl FnOnce(&mut State) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        match self.mutate(act) {
            Err(StoreError::Write(_)) if mutant!(MaintenanceSwallowsStickyError) => {
                Ok(T::default())
            }
            result => result,
        }
    }

    /// Fails if the store is closed or has a write error. Must be called with the lock held (O-17).
    fn ensure_mutable(&self, state: &State) -> Result<(), StoreError> {
        if state.is_closed {
            return Err(StoreError::Closed);
        }
        if let Some(error) = self.write_error.get() {
            return Err(error.into());
        }
        // The background flusher task stores its error in the block that it wrote, which is the
        // last block (W5).
        Ok(state
            .last_block()
            .map_or(Ok(()), |block| block.check_write_error())?)
    }

    /// Stores the write error in `result` permanently, if it is the store's first. For any write
    /// error, returns that first error instead. Every result passes through here before the store's
    /// lock is released.
    fn keep<T>(&self, state: &mut State, result: Result<T, StoreError>) -> Result<T, StoreError> {
        let error = match result {
            Err(StoreError::Write(error)) => error,
            Err(error @ StoreError::Closed) if mutant!(LatchClosedStoreError) => {
                WriteError::other(error.to_string())
            }
            Err(error @ StoreError::Read { .. }) if mutant!(LatchReadError) => {
                WriteError::other(error.to_string())
            }
            result => return result,
        };
        let (kept, is_first) = self.write_error.set(error);
        if is_first {
            tracing::error!(error = %kept, folder = %self.options.folder.display(), "the store does not write any more");
            self.discard_lost_messages(state);
        }
        Err(kept.into())
    }

    /// Updates the index and the totals after a failed write, so that they no longer count the lost
    /// messages (W6).
    fn discard_lost_messages(&self, state: &mut State) {
        let lost = state
            .last_block()
            .and_then(|block| block.lock().lost.take());
        if let Some((first, last)) = lost {
            tracing::error!(first, last, folder = %self.options.folder.display(), "messages were lost");
            state.forget_after(first - 1);
            self.lost.set((first, last));
        }
    }

    fn block_path(&self, number: u64) -> PathBuf {
        recovery::block_path(&self.options.folder, number)
    }

    /// Calls the test hook, if any, with the name of the code location that was reached. The caller
    /// holds the `state` lock only if that name contains `locked`.
    #[cfg(feature = "mutation")]
    fn reach(&self, point: &'static str) {
        let hook = self.hook.lock().clone();
        if let Some(hook) = hook {
            hook(point);
        }
    }

    /// Sets a test callback that runs at named locations in the store's code. It runs on the thread
    /// that reaches the location.
    #[cfg(feature = "mutation")]
    pub fn set_hook(&self, hook: Option<Hook>) {
        *self.hook.lock() = hook;
    }

    /// The former name of [`Self::check_write_error`].
    #[deprecated(note = "renamed to `check_write_error`")]
    pub fn look_for_error(&self) -> Result<(), StoreError> {
        self.check_write_error()
    }
}

/// The former name of [`MessageMetadata`].
#[deprecated(note = "renamed to `MessageMetadata`")]
pub type Described = MessageMetadata;
