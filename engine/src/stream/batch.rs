//! Atomic batches on a stream's leader. The leader buffers (stages) a batch until its last message
//! arrives, then proposes the messages consecutively. `core::stream` applies them on the replicas.

use std::path::PathBuf;
use std::sync::Arc;

use interlock_sync::lock::{AsyncMutex, Mutex};
use interlock_sync::token::CancellationToken;

use super::Stream;
use super::publish::{NoAnswer, entry_of};
use crate::api::{Publish, Response};
use crate::batches::{Abandoned, Batches, Outcome};
use crate::core::api_error::ApiError;
use crate::core::entry::{self, Origin, StreamEntry};
use crate::core::write_error::WriteError;
use crate::events::Event;

/// The unfinished atomic batches that this server buffers as leader. The buffer is created on first
/// use in each period of leadership.
#[derive(Default)]
pub(super) struct Stage {
    /// Lets only one task at a time create the batch buffer. Held across disk I/O.
    making: AsyncMutex<()>,
    /// A leaf lock: nothing is called while it is held.
    made: Mutex<Option<(CancellationToken, Arc<Batches>)>>,
}

impl Stage {
    fn batches(&self) -> Option<Arc<Batches>> {
        let made = self.made.lock();
        made.as_ref()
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
            .as_ref()
            .map(|(_, batches)| batches.clone());
        batches.map_or(0, |batches| batches.n_open())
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
                return Ok(Response::Error(ApiError::BATCH_INCOMPLETE));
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
        let batches = match opened {
            Ok(batches) => Arc::new(batches),
            Err(error) => return Ok(Err(error)),
        };
        *self.stage.made.lock() = Some((leadership.clone(), batches.clone()));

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
