//! Staging (buffering) of a stream's atomic batches. A batch's messages are kept in a file until
//! the last one arrives. Only a complete batch is returned to the caller, which proposes its
//! messages consecutively.
//!
//! The decisions are made in `core::batch`. Staged data is not part of the stream, so a failure
//! here abandons the batch and leaves the stream intact. Each batch ends exactly once, and the
//! task that ends it cleans up.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::channel::Notify;
use interlock_sync::lock::{AsyncMutex, Mutex};
use interlock_sync::select;
use interlock_sync::time::{Instant, sleep_until};
use interlock_sync::token::CancellationToken;

use crate::core::api_error::{ApiError, Effect};
use crate::core::batch::{AbandonReason, Staged, Staging, TIMEOUT, refuse_new};
use crate::core::entry::{BatchPart, Encoded, Publish, StreamEntry};
use crate::core::write_error::WriteError;
use crate::disk::{Disk, Open, Vfs};
use crate::sticky::Sticky;

/// The number of unfinished atomic batches on a server, across all its streams. The mutex is a leaf
/// lock, held for a single update.
#[derive(Clone, Debug, Default)]
pub struct StagedBatchCount(Arc<Mutex<usize>>);

impl StagedBatchCount {
    /// Counts one more batch and returns the previous count.
    fn take(&self) -> usize {
        let mut n_taken = self.0.lock();
        *n_taken += 1;
        *n_taken - 1
    }

    fn give_back(&self) {
        let mut n_taken = self.0.lock();
        *n_taken = n_taken.saturating_sub(1);
    }
}

/// The result of staging (buffering) one message of an atomic batch.
#[derive(Debug)]
pub enum Outcome {
    /// The message is staged, and the batch is not complete yet.
    Staged,
    /// The message completed the batch. Propose these messages in order, with no other entry
    /// between them.
    Complete(Vec<Publish>),
    /// The message was rejected, and its batch is discarded.
    Refused(ApiError),
}

/// A batch that was abandoned.
#[derive(Clone, Debug, PartialEq)]
pub struct Abandoned {
    /// The batch's id.
    pub id: String,
    /// The reason why the batch was abandoned.
    pub reason: AbandonReason,
    /// The write error that caused the batch to be abandoned, if any.
    pub cause: Option<WriteError>,
}

/// A callback that is invoked for each abandoned batch.
pub type OnAbandoned = Box<dyn Fn(Abandoned) + Send + Sync>;

/// A callback that is invoked with each write error, and with `Ok` for each batch that was written,
/// synced and removed without one.
pub(crate) type OnWritten = Box<dyn Fn(Result<(), &WriteError>) + Send + Sync>;

struct Batch {
    id: String,
    path: PathBuf,
    /// The batch's state machine. A leaf lock, held for one state transition.
    staging: Mutex<Staging>,
    /// The length of the file. Held across disk I/O while a message is written; only leaf locks are
    /// acquired under it.
    bytes: AsyncMutex<u64>,
    error: Sticky<WriteError>,
}

#[derive(Default)]
struct State {
    open: BTreeMap<String, Arc<Batch>>,
    /// The deadline of each batch, earliest first. Appending keeps that order, because all batches
    /// have the same timeout.
    timers: VecDeque<(Instant, Arc<Batch>)>,
    n_opened: u64,
    n_cleaned: u64,
}

/// The atomic batches that a stream's leader buffers on disk until they are complete.
pub struct Batches {
    folder: PathBuf,
    disk: Disk,
    places: StagedBatchCount,
    tell: OnAbandoned,
    on_written: OnWritten,
    /// A leaf lock, held for a single read or update.
    state: Mutex<State>,
    has_timer: Notify,
    error: Sticky<WriteError>,
}

impl Batches {
    /// Sets up batch buffering when this server has become the stream's leader. Removes any files
    /// that remain in the directory from an earlier term as leader.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub async fn open(
        disk: Disk,
        folder: PathBuf,
        places: StagedBatchCount,
        tell: OnAbandoned,
    ) -> Result<Self, WriteError> {
        let place = folder.clone();
        disk.run(&folder, move |vfs| make_empty(vfs, &place))
            .await?;
        let (state, has_timer, error) = (Mutex::default(), Notify::new(), Sticky::default());
        Ok(Self {
            folder,
            disk,
            places,
            tell,
            on_written: Box::new(|_| {}),
            state,
            has_timer,
            error,
        })
    }

    /// Sets the callback that learns whether staging works.
    pub(crate) fn observed_by(self, on_written: OnWritten) -> Self {
        Self { on_written, ..self }
    }

    /// Returns the first write error, if any.
    pub fn write_error(&self) -> Option<WriteError> {
        self.error.get()
    }

    /// Returns the number of open batches.
    pub fn n_open(&self) -> usize {
        self.state.lock().open.len()
    }

    /// Returns the number of batches whose staged data was cleaned up.
    pub fn n_cleaned(&self) -> u64 {
        self.state.lock().n_cleaned
    }

    /// Stages one message of a batch.
    pub async fn message(&self, publish: Publish) -> Outcome {
        let Some(part) = publish.batch.clone() else {
            return Outcome::Refused(ApiError::BATCH_SEQUENCE_MISSING);
        };
        if part.seq == 1 {
            self.give_up_failed(&part.id).await;
        }
        let batch = match self.find_or_open(&part) {
            Ok(batch) => batch,
            Err(error) => return Outcome::Refused(error),
        };

        crate::failpoint!("batch_found");
        let mut bytes = batch.bytes.lock().await;
        let step = batch
            .staging
            .lock()
            .message(part.seq, publish.stored_bytes(), part.commit);
        match step {
            // A batch stays open after a failed write, so that its messages that are already on
            // their way get the same error.
            Staged::Wait => match self.append(&batch, &mut bytes, publish).await {
                Ok(()) => Outcome::Staged,
                Err(error) => {
                    drop(bytes);
                    self.record(&error);
                    Outcome::Refused(not_staged(&error))
                }
            },
            Staged::Flush => {
                let flushed = match self.append(&batch, &mut bytes, publish).await {
                    Ok(()) => self.flush(&batch).await,
                    Err(error) => Err(error),
                };
                drop(bytes);
                self.commit(&batch, flushed).await
            }
            Staged::Abandon(reason) => {
                drop(bytes);
                Outcome::Refused(self.abandon(&batch, reason, None).await)
            }
            Staged::Commit | Staged::Ended => Outcome::Refused(ApiError::BATCH_INCOMPLETE),
        }
    }

    /// Abandons batches that time out. Runs until `quit` is cancelled.
    pub async fn watch(&self, quit: CancellationToken) {
        loop {
            let due = self.state.lock().timers.front().map(|(due, _)| *due);
            select! {
                biased;
                () = quit.cancelled() => return,
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => self.fire().await,
                () = self.has_timer.notified() => {}
            }
        }
    }

    /// Abandons all open batches, because the stream is stopping or has lost leadership.
    pub async fn give_up(&self) {
        let open: Vec<Arc<Batch>> = self.state.lock().open.values().cloned().collect();
        for batch in open {
            let step = batch.staging.lock().give_up();
            self.end(&batch, step).await;
        }
    }

    /// Abandons the open batch with this id if its write has failed, so that it can be sent again.
    async fn give_up_failed(&self, id: &str) {
        let open = self.state.lock().open.get(id).cloned();
        if let Some(batch) = open.filter(|batch| batch.error.is_set()) {
            let step = batch.staging.lock().give_up();
            self.end(&batch, step).await;
        }
    }

    fn find_or_open(&self, part: &BatchPart) -> Result<Arc<Batch>, ApiError> {
        if let Some(batch) = self.state.lock().open.get(&part.id) {
            return Ok(batch.clone());
        }
        if part.seq != 1 {
            return Err(ApiError::BATCH_INCOMPLETE);
        }
        // Count the batch before locking the stream's state, so that the two locks are never held
        // together. The count is undone if no batch is opened.
        let n_on_server = self.places.take();
        let opened = self.open_batch(&part.id, n_on_server);
        match &opened {
            Ok((_, true)) => self.has_timer.notify_one(),
            Ok((_, false)) | Err(_) => self.places.give_back(),
        }
        opened.map(|(batch, _)| batch)
    }

    /// Returns the batch with this id, and `true` if this call created it.
    fn open_batch(&self, id: &str, n_on_server: usize) -> Result<(Arc<Batch>, bool), ApiError> {
        let mut state = self.state.lock();
        if let Some(batch) = state.open.get(id) {
            return Ok((batch.clone(), false));
        }
        if let Some(error) = refuse_new(id, state.open.len(), n_on_server) {
            return Err(error);
        }
        state.n_opened += 1;
        let batch = Arc::new(Batch {
            id: id.to_owned(),
            path: self.folder.join(format!("{}.batch", state.n_opened)),
            staging: Mutex::default(),
            bytes: AsyncMutex::new(0),
            error: Sticky::default(),
        });
        state.open.insert(id.to_owned(), batch.clone());
        state
            .timers
            .push_back((Instant::now() + TIMEOUT, batch.clone()));
        Ok((batch, true))
    }

    /// Fires the timers that are due.
    async fn fire(&self) {
        while let Some(batch) = self.next_due() {
            let step = batch.staging.lock().timer_fired();
            self.end(&batch, step).await;
        }
    }

    fn next_due(&self) -> Option<Arc<Batch>> {
        let mut state = self.state.lock();
        let is_due = state
            .timers
            .front()
            .is_some_and(|(due, _)| *due <= Instant::now());
        if is_due {
            state.timers.pop_front().map(|(_, batch)| batch)
        } else {
            None
        }
    }

    // ---- staging file ----

    /// Appends a message to the batch's file, unless an earlier write to that file has failed.
    async fn append(
        &self,
        batch: &Batch,
        bytes: &mut u64,
        publish: Publish,
    ) -> Result<(), WriteError> {
        if let Some(error) = batch.error.get() {
            return Err(error);
        }

        let entry = StreamEntry::Publish(publish).encode();
        let mut frame = (entry.len() as u64).to_le_bytes().to_vec();
        frame.extend_from_slice(&entry);
        let (path, position, n_bytes) = (batch.path.clone(), *bytes, frame.len() as u64);
        let write = move |vfs: &dyn Vfs| {
            let written = vfs
                .open(&path, Open::Create)
                .and_then(|file| file.write_all_at(&frame, position));
            written.map_err(|error| WriteError::io("write", &path, &error))
        };
        let written = self.disk.run(&batch.path, write).await;
        written.map_err(|error| batch.error.set(error).0)?;
        *bytes += n_bytes;
        Ok(())
    }

    /// Syncs the batch's file and reads its messages back.
    async fn flush(&self, batch: &Batch) -> Result<Vec<Publish>, WriteError> {
        let path = batch.path.clone();
        self.disk
            .run(&batch.path, move |vfs| sync_and_read(vfs, &path))
            .await
    }

    /// Keeps the first write error, and reports each one.
    fn record(&self, error: &WriteError) {
        self.error.set(error.clone());
        (self.on_written)(Err(error));
    }

    // ---- commit and cleanup ----

    async fn commit(
        &self,
        batch: &Arc<Batch>,
        flushed: Result<Vec<Publish>, WriteError>,
    ) -> Outcome {
        let step = batch.staging.lock().flushed(flushed.as_ref().map(|_| ()));
        match (step, flushed) {
            (Staged::Commit, Ok(parts)) => {
                if self.clean(batch).await {
                    (self.on_written)(Ok(()));
                }
                Outcome::Complete(parts)
            }
            (Staged::Abandon(reason), flushed) => {
                Outcome::Refused(self.abandon(batch, reason, flushed.err()).await)
            }
            (_, Err(error)) => {
                self.record(&error);
                Outcome::Refused(not_staged(&error))
            }
            _ => Outcome::Refused(ApiError::BATCH_INCOMPLETE),
        }
    }

    async fn end(&self, batch: &Arc<Batch>, step: Staged) {
        if let Staged::Abandon(reason) = step {
            self.abandon(batch, reason, None).await;
        }
    }

    /// Ends a batch without storing it, and returns the error for its client.
    async fn abandon(
        &self,
        batch: &Arc<Batch>,
        reason: AbandonReason,
        cause: Option<WriteError>,
    ) -> ApiError {
        if let Some(error) = &cause {
            self.record(error);
        }
        // An earlier failed write is the reason, even if the timer is what ends the batch.
        let (reason, cause) = match batch.error.get() {
            Some(error) => (AbandonReason::FlushError, Some(error)),
            None => (reason, cause),
        };

        let refusal = match &cause {
            Some(error) => {
                tracing::error!(batch = batch.id, %reason, %error, "batch abandoned");
                not_staged(error)
            }
            None => reason.error(),
        };
        (self.tell)(Abandoned {
            id: batch.id.clone(),
            reason,
            cause,
        });
        self.clean(batch).await;
        refusal
    }

    /// Removes the batch's staged data, after waiting for any write in progress. Returns `false` if
    /// the file stays.
    async fn clean(&self, batch: &Arc<Batch>) -> bool {
        let writing = batch.bytes.lock().await;
        let path = batch.path.clone();
        let removed = self
            .disk
            .run(&batch.path, move |vfs| remove(vfs, &path))
            .await;
        drop(writing);
        if let Err(error) = &removed {
            tracing::error!(batch = batch.id, %error, "staged messages stay until the next leadership");
            self.record(error);
        }
        self.places.give_back();
        let mut state = self.state.lock();
        state.n_cleaned += 1;
        // A new batch may have reused the id by now.
        if state
            .open
            .get(&batch.id)
            .is_some_and(|open| Arc::ptr_eq(open, batch))
        {
            state.open.remove(&batch.id);
        }
        removed.is_ok()
    }
}

/// Returns the error for a client whose batch could not be staged.
pub(crate) fn not_staged(cause: &WriteError) -> ApiError {
    ApiError::BATCH_NOT_STAGED
        .caused_by(cause)
        .with_effect(Effect::None)
}

fn make_empty(vfs: &dyn Vfs, folder: &Path) -> Result<(), WriteError> {
    let emptied = if vfs.exists(folder) {
        vfs.remove_folder(folder)
    } else {
        Ok(())
    };
    emptied
        .and_then(|()| vfs.create_folders(folder))
        .map_err(|error| WriteError::io("empty", folder, &error))
}

fn remove(vfs: &dyn Vfs, path: &Path) -> Result<(), WriteError> {
    let removed = if vfs.exists(path) {
        vfs.remove_file(path)
    } else {
        Ok(())
    };
    removed.map_err(|error| WriteError::io("remove", path, &error))
}

fn sync_and_read(vfs: &dyn Vfs, path: &Path) -> Result<Vec<Publish>, WriteError> {
    let read = || {
        let file = vfs.open(path, Open::Write)?;
        file.sync()?;
        file.read_from(0)
    };
    let bytes = read().map_err(|error| WriteError::io("flush", path, &error))?;
    parse(&bytes).map_err(|reason| WriteError::other(format!("read {}: {reason}", path.display())))
}

fn parse(mut bytes: &[u8]) -> Result<Vec<Publish>, String> {
    let mut parts = Vec::new();
    while let Some((length, rest)) = bytes.split_first_chunk() {
        let length =
            usize::try_from(u64::from_le_bytes(*length)).map_err(|error| error.to_string())?;
        let (entry, behind) = rest
            .split_at_checked(length)
            .ok_or("a message is cut off")?;
        match StreamEntry::decode(entry) {
            Ok(StreamEntry::Publish(publish)) => parts.push(publish),
            Ok(_) => return Err("an entry is no message".to_owned()),
            Err(error) => return Err(error.to_string()),
        }
        bytes = behind;
    }
    Ok(parts)
}

/// The former name of [`StagedBatchCount`].
#[deprecated(note = "renamed to `StagedBatchCount`")]
pub type Places = StagedBatchCount;

/// The former name of [`OnAbandoned`].
#[deprecated(note = "renamed to `OnAbandoned`")]
pub type Tell = OnAbandoned;
