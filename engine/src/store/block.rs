//! A block: one file of records, the buffer of its unwritten records, and the index of its
//! messages.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::lock::{Mutex, MutexGuard};
use interlock_sync::time::{Duration, Instant};

use super::entries::{Entries, MessageLocation};
use super::error::StoreError;
use super::mark::{Claim, Marker};
use super::message::StoredMessage;
use super::record::{
    HEADER_BYTES, Header, Kind, Position, Record, Records, end_of_complete_batches,
};
use super::subjects::{SubjectId, Subjects};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::disk::{Open, Vfs, VfsFile};
use crate::mutant;
use crate::sticky::Sticky;

/// A block of a store.
pub(super) struct Block {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    /// The position of the block's claim in the mark.
    pub(super) claim_idx: usize,
    /// The block's first write error. It is set while `inner` is locked, so a reader that sees the
    /// error also sees `Inner::lost`.
    pub(super) write_error: Sticky<WriteError>,
    /// Protects all of the block's state. The lock is held during file reads and writes. A flush
    /// releases it before syncing, but a write under `SyncPolicy::Always` does not. It is acquired
    /// after the store's lock. Two blocks are never locked at once.
    inner: Mutex<Inner>,
}

/// The mutable state of a block, protected by the block's lock.
pub(super) struct Inner {
    pub(super) header: Header,
    /// `true` if the block's file has been removed and the store no longer lists the block.
    pub(super) is_removed: bool,
    /// The open file and the mode in which it was opened.
    file: Option<(Arc<dyn VfsFile>, Open)>,
    used: Instant,
    pub(super) marker: Marker,
    /// The number of bytes of complete records in the file, including the header.
    pub(super) written: u64,
    /// The number of bytes that have been synced.
    pub(super) synced: u64,
    /// `true` if data was written since the last sync started.
    pub(super) need_sync: bool,
    /// The encoded records that are not in the file yet. They will be written at offset `written`.
    pub(super) pending: Vec<u8>,
    pub(super) entries: Entries,
    /// The highest raft index among the block's records.
    pub(super) last_index: u64,
    /// The number of removal records, which may refer to messages in earlier blocks.
    pub(super) n_removals: u64,
    /// The first and last sequence number of the messages that a failed write lost. The next store
    /// call that sees the error subtracts those messages from the totals.
    pub(super) lost: Option<(u64, u64)>,
    /// `true` if the file still has records of messages that a truncation has removed from the
    /// stream.
    pub(super) must_rewrite: bool,
    /// The value of `State::n_reclaimed` when compaction last tried to drop this block's removal
    /// records. Another try is useful only after that value has changed.
    pub(super) last_attempt: Option<u64>,
}

/// Converts an I/O error into a write error that permanently fails the store. Even "not found" does
/// so, because a block that is in use must have its file.
pub(super) fn sticky_write_error(operation: &str, path: &Path, error: &io::Error) -> WriteError {
    let error = WriteError::io(operation, path, error);
    if error.class() == ErrorClass::NotFound {
        error.reclassified(ErrorClass::Other)
    } else {
        error
    }
}

/// Syncs a file without retrying. A failed sync may have dropped the dirty pages, so a successful
/// retry proves nothing (W7).
fn sync_file(file: &dyn VfsFile) -> io::Result<()> {
    match file.sync() {
        Err(_) if mutant!(TrustRetriedSync) => file.sync(),
        result => result,
    }
}

/// A file sync that is still to be done. Holds the file and the claim that the sync will make true.
pub(super) struct PendingSync {
    file: Arc<dyn VfsFile>,
    claim: Claim,
}

impl PendingSync {
    /// Performs the sync.
    pub(super) fn perform(&self) -> io::Result<()> {
        sync_file(self.file.as_ref())
    }
}

impl Block {
    pub(super) fn new(path: PathBuf, header: Header, claim_idx: usize) -> Self {
        let inner = Inner {
            header,
            is_removed: false,
            file: None,
            used: Instant::now(),
            marker: Marker::new(&path, &header, claim_idx),
            written: HEADER_BYTES as u64,
            synced: HEADER_BYTES as u64,
            need_sync: false,
            pending: Vec::new(),
            entries: Entries::new(),
            last_index: header.index,
            n_removals: 0,
            lost: None,
            must_rewrite: false,
            last_attempt: None,
        };
        Self {
            number: header.block,
            path,
            claim_idx,
            write_error: Sticky::default(),
            inner: Mutex::new(inner),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// Returns the block's write error, if any. Takes the block's lock, so that a write that is
    /// failing concurrently has finished recording its losses. The lock is released on every path
    /// (W4).
    pub(super) fn check_write_error(&self) -> Result<(), WriteError> {
        let inner = self.lock();
        let Some(error) = self.write_error.get() else {
            return Ok(());
        };
        if mutant!(LeakBlockLock) {
            std::mem::forget(inner);
        }
        Err(error)
    }

    /// Stores `error` unless the block already has one, and returns the first error.
    pub(super) fn keep(&self, error: WriteError) -> WriteError {
        self.write_error.set(error).0
    }

    /// Writes the pending records. An error is stored in the block.
    pub(super) fn write(&self, inner: &mut Inner, vfs: &dyn Vfs) -> Result<(), WriteError> {
        if let Some(error) = self.write_error.get() {
            return Err(error);
        }
        self.try_write(inner, vfs).map_err(|error| self.keep(error))
    }

    /// Writes the pending records. After an error, the block's state is rebuilt to match the file.
    pub(super) fn try_write(&self, inner: &mut Inner, vfs: &dyn Vfs) -> Result<(), WriteError> {
        if inner.pending.is_empty() {
            return Ok(());
        }
        let pending = std::mem::take(&mut inner.pending);
        let opened = inner.open(&self.path, vfs, Open::Write);
        match opened.and_then(|file| file.write_all_at(&pending, inner.written)) {
            Ok(()) => {
                inner.written += pending.len() as u64;
                inner.need_sync = true;
                Ok(())
            }
            Err(error) => {
                let original = sticky_write_error("write", &self.path, &error);
                self.rebuild(inner, vfs, pending.len());
                Err(original)
            }
        }
    }

    /// Reads the file to find out which records of a failed write survived (W6).
    fn rebuild(&self, inner: &mut Inner, vfs: &dyn Vfs, n_pending: usize) {
        inner.set_file(None);
        match self.read_whole(vfs) {
            Ok(bytes) => {
                let begin = usize::try_from(inner.written).unwrap_or(usize::MAX);
                let end = bytes.len().min(begin + n_pending);
                inner.written = end_of_complete_batches(self.number, &bytes[..end], begin) as u64;
            }
            Err(error) => {
                tracing::warn!(%error, path = %self.path.display(), "a failed write cannot be looked at");
                if mutant!(RebuildMasksWriteError) {
                    self.keep(WriteError::io("read", &self.path, &error));
                }
            }
        }
        let lost = inner
            .entries
            .from(0)
            .filter(|(place, _)| u64::from(place.offset) >= inner.written);
        let lost: Vec<u64> = lost.map(|(place, _)| place.seq).collect();
        inner.lost = lost.first().copied().zip(lost.last().copied());
    }

    pub(super) fn read_whole(&self, vfs: &dyn Vfs) -> io::Result<Vec<u8>> {
        vfs.open(&self.path, Open::Read)?.read_from(0)
    }

    /// Writes the file's contents again and syncs them. If a sync failed before a restart, the
    /// contents may be only in the page cache. Those pages are marked clean, so a plain sync would
    /// skip them.
    pub(super) fn write_again(&self, inner: &mut Inner, vfs: &dyn Vfs) -> Result<(), StoreError> {
        let mut bytes = self
            .read_whole(vfs)
            .map_err(|error| StoreError::read(&self.path, error))?;
        bytes.truncate(inner.written as usize);
        let written = inner
            .open(&self.path, vfs, Open::Write)
            .and_then(|file| file.write_all_at(&bytes, 0));
        written.map_err(|error| self.keep(sticky_write_error("write", &self.path, &error)))?;
        inner.need_sync = true;
        Ok(self.sync(inner, vfs)?)
    }

    /// Syncs the written data while the block's lock is held. Used under `SyncPolicy::Always`, and
    /// before the next block is started.
    pub(super) fn sync(&self, inner: &mut Inner, vfs: &dyn Vfs) -> Result<(), WriteError> {
        let Some(owed) = self.begin_sync(inner, vfs)? else {
            return Ok(());
        };
        let result = owed.perform();
        self.record_sync_result(inner, vfs, &owed, result)
    }

    /// Returns the sync that the block needs, if any, for the caller to perform. That sync does not
    /// cover later writes (O-25).
    pub(super) fn begin_sync(
        &self,
        inner: &mut Inner,
        vfs: &dyn Vfs,
    ) -> Result<Option<PendingSync>, WriteError> {
        if let Some(error) = self.write_error.get() {
            return Err(error);
        }
        if inner.is_removed || (!inner.need_sync && inner.synced >= inner.written) {
            return Ok(None);
        }
        let opened = inner.open(&self.path, vfs, Open::Write);
        let file =
            opened.map_err(|error| self.keep(sticky_write_error("open", &self.path, &error)))?;
        inner.need_sync = mutant!(ClearSyncFlagTooLate);
        Ok(Some(PendingSync {
            file,
            claim: inner.marker.claim(inner.written),
        }))
    }

    /// Records the result of a sync that was performed without the lock.
    pub(super) fn finish_unlocked_sync(
        &self,
        vfs: &dyn Vfs,
        owed: &PendingSync,
        result: io::Result<()>,
    ) -> Result<(), WriteError> {
        self.record_sync_result(&mut self.lock(), vfs, owed, result)
    }

    fn record_sync_result(
        &self,
        inner: &mut Inner,
        vfs: &dyn Vfs,
        owed: &PendingSync,
        result: io::Result<()>,
    ) -> Result<(), WriteError> {
        result.map_err(|error| self.keep(sticky_write_error("sync", &self.path, &error)))?;
        // A concurrent sync of the same file may have failed, in which case this success proves
        // nothing (W7).
        if let Some(error) = self.write_error.get() {
            return Err(error);
        }
        // The sync does not cover data that was written after it started.
        inner.synced = inner.synced.max(if mutant!(ClearSyncFlagTooLate) {
            inner.written
        } else {
            owed.claim.bytes
        });
        if mutant!(ClearSyncFlagTooLate) {
            inner.need_sync = false;
        }
        inner.marker.raise(vfs, owed.claim);
        Ok(())
    }

    /// Reads a message.
    pub(super) fn read(
        &self,
        inner: &mut Inner,
        vfs: &dyn Vfs,
        place: MessageLocation,
    ) -> Result<StoredMessage, StoreError> {
        let damaged =
            |what: &str| StoreError::read(&self.path, format!("offset {}: {what}", place.offset));

        let offset = u64::from(place.offset);
        let mut bytes = vec![0; place.length as usize];
        if let Some(begin) = offset.checked_sub(inner.written) {
            let begin = begin as usize;
            let pending = inner
                .pending
                .get(begin..begin + bytes.len())
                .ok_or_else(|| damaged("it was lost"))?;
            bytes.copy_from_slice(pending);
        } else {
            let file = inner
                .open(&self.path, vfs, Open::Read)
                .map_err(|error| StoreError::read(&self.path, error))?;
            file.read_exactly(&mut bytes, offset)
                .map_err(|error| StoreError::read(&self.path, error))?;
        }

        let at = Position {
            block: self.number,
            offset,
        };
        let (record, _) =
            Record::decode(at, &bytes).ok_or_else(|| damaged("the record is damaged"))?;
        if record.kind != Kind::Message || record.seq != place.seq {
            return Err(damaged("this is another record"));
        }

        let (subject, n_headers, n_payload) = (
            record.subject.to_owned(),
            record.headers.len(),
            record.payload.len(),
        );
        let bytes = Bytes::from(bytes);
        let payload_begin = bytes.len() - n_payload;
        Ok(StoredMessage {
            seq: place.seq,
            time_ns: place.time_ns,
            subject,
            headers: bytes.slice(payload_begin - n_headers..payload_begin),
            payload: bytes.slice(payload_begin..),
        })
    }

    /// Loads the subject ids of all messages, unless they are already in memory. On error, a
    /// partial result is discarded.
    pub(super) fn load_subjects(
        &self,
        inner: &mut Inner,
        vfs: &dyn Vfs,
        subjects: &Subjects,
    ) -> Result<(), StoreError> {
        if inner.entries.has_subjects() {
            return Ok(());
        }

        let mut bytes = self
            .read_whole(vfs)
            .map_err(|error| StoreError::read(&self.path, error))?;
        bytes.truncate(inner.written as usize);
        bytes.extend(&inner.pending);
        let mut records = Records {
            block: self.number,
            bytes: &bytes,
            offset: HEADER_BYTES,
        };

        let mut column: Vec<SubjectId> = Vec::new();
        for (seq, offset, is_live) in inner.entries.all() {
            let found = records
                .by_ref()
                .find(|(at, _, _)| *at >= offset)
                .filter(|(at, _, _)| *at == offset);
            let record = found
                .map(|(_, _, record)| record)
                .filter(|record| record.seq == seq);
            let record = record.ok_or_else(|| {
                StoreError::read(&self.path, format!("the record of {seq} is damaged"))
            })?;
            let id = subjects.id(record.subject);
            // A removed message's subject may no longer exist. Its id is never looked up.
            match id {
                None if is_live => {
                    return Err(StoreError::read(
                        &self.path,
                        format!("{seq} has an unknown subject"),
                    ));
                }
                id => column.push(id.unwrap_or(SubjectId::MAX)),
            }
        }

        inner.entries.set_subjects(column);
        inner.used = Instant::now();
        Ok(())
    }

    /// Closes the block's file if it has been unused for `idle_after`. Returns `true` if the block
    /// is idle.
    pub(super) fn rest(&self, inner: &mut Inner, idle_after: Duration) -> bool {
        let is_idle =
            inner.used.elapsed() >= idle_after && inner.pending.is_empty() && !inner.need_sync;
        if is_idle {
            inner.set_file(None);
            inner.pending = Vec::new();
        }
        is_idle
    }
}

impl Inner {
    /// Returns the block's file, opening it if necessary. A read-only file is reopened for writing.
    fn open(&mut self, path: &Path, vfs: &dyn Vfs, how: Open) -> io::Result<Arc<dyn VfsFile>> {
        self.used = Instant::now();
        match &self.file {
            // A writable handle also serves reads. A read never opens the file for writing, because
            // the disk may have become read-only.
            Some((file, opened)) if *opened == Open::Write || how == Open::Read => {
                return Ok(file.clone());
            }
            _ => {}
        }
        let file = vfs.open(path, how)?;
        self.file = Some((file.clone(), how));
        Ok(file)
    }

    /// Replaces the block's open file handle, for example after a rewrite. `None` closes the file.
    /// The mark's file is closed in either case.
    pub(super) fn set_file(&mut self, file: Option<Arc<dyn VfsFile>>) {
        self.file = file.map(|file| (file, Open::Write));
        self.marker.close();
    }

    /// Returns `true` if the block's file is open.
    pub(super) fn is_open(&self) -> bool {
        self.file.is_some()
    }

    /// Returns the offset of the next record.
    pub(super) fn end(&self) -> u64 {
        self.written + self.pending.len() as u64
    }

    /// Appends a record to the pending buffer and returns its offset.
    pub(super) fn push(&mut self, record: &Record<'_>) -> u32 {
        let offset = self.end();
        let is_after_durable = self.pending.is_empty() && self.synced == self.written;
        record.encode(
            Position {
                block: self.header.block,
                offset,
            },
            is_after_durable,
            &mut self.pending,
        );
        self.marker.note(record);
        u32::try_from(offset).expect("blocks end long before offsets do")
    }

    /// Discards the buffered records from `offset` on. Does nothing if part of them has already
    /// reached the file.
    pub(super) fn discard_pending_from(&mut self, offset: u32) {
        if let Some(length) = u64::from(offset).checked_sub(self.written) {
            self.pending.truncate(length as usize);
        }
    }
}
