//! Atomic batches on a stream's leader. The leader buffers (stages) a batch until its last message
//! arrives, then proposes the messages consecutively. `core::stream` applies them on the replicas.
//!
//! The leader stages a batch in a file. When the last message arrives, the leader syncs the file
//! and proposes the messages as consecutive entries. Replicas check and store them together when
//! they apply the last entry. Any other entry in between, including a new leader's empty entry,
//! aborts the batch. At most 50 batches can be open per stream and 1000 per server (error 10210).
//!
//! The leader abandons a batch for one of these reasons:
//!
//! - `timeout` (10176): 10 s have passed since the first message.
//! - `incomplete` (10176): a message is missing, the stream stopped, or leadership moved.
//! - `large` (10199): the batch exceeds 1000 messages or 32 MiB.
//! - `flush_error` (19004): a write or sync of the file failed. Nothing is stored.
//!
//! A write error of a staged batch shuts the engine down as `core::write_error` says. Otherwise the
//! stream keeps working, and `/healthz` fails until a later batch of the stream succeeds on that
//! server.

use std::path::PathBuf;
use std::sync::Arc;

use interlock_sync::lock::{AsyncMutex, Mutex};
use interlock_sync::token::CancellationToken;

use super::Stream;
use super::publish::{NoAnswer, entry_of};
use crate::api::{Publish, Response};
use crate::batches::{Abandoned, Batches, Outcome, not_staged};
use crate::core::api_error::ApiError;
use crate::core::entry::{self, Origin, StreamEntry};
use crate::core::write_error::{ErrorClass, WriteError};
use crate::events::Event;

/// The unfinished atomic batches that this server buffers as leader. The buffer is created on first
/// use in each period of leadership.
#[derive(Default)]
pub(super) struct Stage {
    /// Lets only one task at a time create the batch buffer. Held across disk I/O.
    making: AsyncMutex<()>,
    /// A leaf lock: nothing is called while it is held.
    made: Mutex<Made>,
}

#[derive(Default)]
struct Made {
    /// The batch buffer, and the period of leadership that it belongs to.
    buffer: Option<(CancellationToken, Arc<Batches>)>,
    /// The first write error since staging last worked. Each batch has a new file, so a batch that
    /// succeeds shows that the error is over. A change of leader shows nothing.
    error: Option<WriteError>,
}

impl Stage {
    fn batches(&self) -> Option<Arc<Batches>> {
        let made = self.made.lock();
        made.buffer
            .as_ref()
            .filter(|(leadership, _)| !leadership.is_cancelled())
            .map(|(_, batches)| batches.clone())
    }
}

impl Stream {
    /// Returns the number of batches that wait for their last message.
    pub fn n_staged_batches(&self) -> usize {
        let batches = self
            .stage
            .made
            .lock()
            .buffer
            .as_ref()
            .map(|(_, batches)| batches.clone());
        batches.map_or(0, |batches| batches.n_open())
    }

    /// Returns the write error of staged batches, until a later batch succeeds on this server.
    pub fn staging_error(&self) -> Option<WriteError> {
        self.stage.made.lock().error.clone()
    }

    /// Records whether staging works. An error reaches the handler for its class under the same
    /// rule as an error of the store: a full disk does not stop the engine for a single replica.
    fn record_staging(&self, written: Result<(), &WriteError>) {
        let Err(error) = written else {
            self.stage.made.lock().error = None;
            return;
        };
        self.stage
            .made
            .lock()
            .error
            .get_or_insert_with(|| error.clone());

        if error.class() == ErrorClass::Permission || self.member.group().is_replicated() {
            let source = format!("staged batches of stream {}", self.name);
            self.context.report_fatal_error(&source, error);
        }
    }

    /// Stages one message of a batch. On the last message, proposes the whole batch and waits for
    /// the result.
    pub(super) async fn publish_part(
        self: &Arc<Self>,
        publish: Publish,
    ) -> Result<Response, NoAnswer> {
        self.ensure_writable()?;
        if !self.config().allow_atomic {
            return Ok(Response::Error(ApiError::BATCH_DISABLED));
        }

        let batches = match self.batches().await? {
            Ok(batches) => batches,
            Err(error) => {
                tracing::error!("stream {}: no batch can be staged: {error}", self.name);
                self.record_staging(Err(&error));
                return Ok(Response::Error(not_staged(&error)));
            }
        };

        match batches
            .message(entry_of(
                publish,
                Origin::NOBODY,
                self.context.clock.now_ns(),
            ))
            .await
        {
            Outcome::Staged => Ok(Response::Done),
            Outcome::Refused(error) => Ok(Response::Error(error)),
            Outcome::Complete(parts) => {
                let answer = self
                    .change_batch(|origin| batch_entries(parts, origin))
                    .await?;
                Ok(self.response(answer))
            }
        }
    }

    /// Returns the batch buffer for the current period of leadership, creating it on first use.
    async fn batches(self: &Arc<Self>) -> Result<Result<Arc<Batches>, WriteError>, NoAnswer> {
        if let Some(batches) = self.stage.batches() {
            return Ok(Ok(batches));
        }

        let _one_at_a_time = self.stage.making.lock().await;
        if let Some(batches) = self.stage.batches() {
            return Ok(Ok(batches));
        }
        let leadership = self.member.leadership().ok_or(NoAnswer::NotLeader)?;

        let (context, stream) = (self.context.clone(), self.name.clone());
        let tell = Box::new(move |abandoned| context.events.emit(event(&stream, abandoned)));
        let disk = self.context.disk.clone();
        let opened = Batches::open(
            disk,
            self.staged_folder(),
            self.context.staged_batches.clone(),
            tell,
        )
        .await;
        let weak = Arc::downgrade(self);
        let on_written = Box::new(move |written: Result<(), &WriteError>| {
            if let Some(alive) = weak.upgrade() {
                alive.record_staging(written);
            }
        });
        let batches = match opened {
            Ok(batches) => Arc::new(batches.observed_by(on_written)),
            Err(error) => return Ok(Err(error)),
        };
        self.stage.made.lock().buffer = Some((leadership.clone(), batches.clone()));

        let watched = batches.clone();
        let watching = async move {
            watched.watch(leadership).await;
            watched.give_up().await;
        };
        // The spawn is refused during shutdown. The next start removes the staged data.
        let _started = self.context.tasks.spawn(watching);
        Ok(Ok(batches))
    }

    fn staged_folder(&self) -> PathBuf {
        self.context
            .settings
            .folder
            .join("batches")
            .join(format!("{}-{}", self.name, self.created_ns))
    }

    /// Removes the staged data left by an earlier run of the stream.
    pub(super) async fn remove_staged(&self) {
        let (folder, gone) = (self.staged_folder(), self.staged_folder());
        let removed = self.context.disk.run(&folder, move |vfs| {
            if vfs.exists(&gone) {
                vfs.remove_folder(&gone)
            } else {
                Ok(())
            }
        });
        if let Err(error) = removed.await {
            tracing::warn!(
                "stream {}: staged batches stay until the next start: {error}",
                self.name
            );
        }
    }
}

fn event(stream: &str, abandoned: Abandoned) -> Event {
    Event::BatchAbandoned {
        stream: stream.to_owned(),
        batch: abandoned.id,
        reason: abandoned.reason.word(),
        cause: abandoned
            .cause
            .map(|cause| cause.to_string())
            .unwrap_or_default(),
    }
}

/// Converts a batch into log entries. The client waits for the last one.
fn batch_entries(mut parts: Vec<entry::Publish>, origin: Origin) -> Vec<StreamEntry> {
    if let Some(last) = parts.last_mut() {
        last.origin = origin;
    }
    parts.into_iter().map(StreamEntry::Publish).collect()
}
