//! The task that runs an unreplicated consumer. It makes this server the consumer's leader and
//! saves the consumer's state.

use std::path::Path;
use std::sync::Arc;

use interlock_sync::time::{Duration, Instant, sleep_until, timeout};

use super::Consumer;
use crate::core::entry::Encoded;
use crate::core::write_error::WriteError;
use crate::disk::{Vfs, replace_file, sync_folder};
use crate::engine::Engine;
use crate::slot::Registration;
use crate::stream::NoAnswer;

/// The maximum delay before a changed state is saved, if no request waits for the save. If the
/// process crashes in that time, messages are redelivered.
const SAVE_DELAY: Duration = Duration::from_secs(1);
/// The maximum time an acknowledgement waits for the state to be saved.
const SAVE_LIMIT: Duration = Duration::from_secs(10);

impl Consumer {
    /// Runs the consumer and saves its state for as long as this server holds the only replica.
    pub(crate) async fn drive_unreplicated(
        self: Arc<Self>,
        engine: Arc<Engine>,
        mut registration: Registration,
    ) {
        if !registration.enter() {
            return;
        }
        let token = if crate::mutant!(UnregisteredLeadershipTask) {
            interlock_sync::token::CancellationToken::new()
        } else {
            self.member.slot.token()
        };

        self.clone().become_unreplicated_leader(&engine).await;
        let mut dirty = self.dirty.subscribe();
        let mut wanted = self.wanted_index.subscribe();

        loop {
            interlock_sync::select! {
                biased;
                () = engine.context().quit.cancelled() => break,
                () = token.cancelled() => break,
                changed = dirty.wait_for(|dirty| *dirty) => {
                    if changed.is_err() {
                        break;
                    }
                }
            }

            let saved_index = self.saved.borrow().index;
            interlock_sync::select! {
                biased;
                () = engine.context().quit.cancelled() => break,
                () = token.cancelled() => break,
                _ = wanted.wait_for(|wanted| *wanted > saved_index) => {}
                () = sleep_until(Instant::now() + SAVE_DELAY) => {}
            }
            if !self.save().await {
                break;
            }
        }

        self.member.end_leadership();
        // A state that has failed to load must not replace the file.
        if !self.member.write_error.is_set() {
            let _last = self.save().await;
        }
        drop(registration);
    }

    /// Loads and saves the state, then begins leadership so that the consumer can deliver. The disk
    /// I/O has no timeout.
    pub(crate) async fn become_unreplicated_leader(self: Arc<Self>, engine: &Arc<Engine>) {
        if let Err(error) = self.load().await {
            self.fail(&error).await;
            self.context
                .report_fatal_error(&format!("consumer {}", self.key), &error);
            return;
        }
        if !self.save().await {
            return;
        }
        self.update_config().await;
        let leadership = self.member.begin_leadership();
        self.arm_inactivity(engine, leadership);
    }

    /// Saves the state. On a disk failure, records the write error on the consumer and returns
    /// `false`.
    async fn save(&self) -> bool {
        self.dirty.send_replace(false);
        match self.persist().await {
            Ok(()) => true,
            Err(error) => {
                // Record the error first, because the waiters tell its class to their clients.
                self.fail(&error).await;
                self.saved.send_modify(|saved| saved.has_failed = true);
                self.context
                    .report_fatal_error(&format!("consumer {}", self.key), &error);
                false
            }
        }
    }

    /// Writes the state to the file from which an unreplicated consumer loads it.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(crate) async fn persist(&self) -> Result<(), WriteError> {
        let (index, bytes) = {
            let inner = self.inner.lock();
            (inner.state.applied(), inner.state.encode())
        };
        let folder = self.folder.clone();
        let path = folder.join("state");
        let written = path.clone();
        let saved = self.context.disk.run(&path, move |vfs| {
            create_durable(vfs, &folder)?;
            replace_file(vfs, &written, &bytes)
        });
        saved
            .await
            .map_err(|error| WriteError::io("replace", &path, &error))?;
        self.saved
            .send_modify(|known| known.index = known.index.max(index));
        Ok(())
    }

    /// Waits until an unreplicated consumer has saved its state up to `index`. One save serves all
    /// waiters.
    pub(super) async fn until_saved(&self, index: u64) -> Result<(), NoAnswer> {
        self.wanted_index.send_if_modified(|wanted| {
            let grows = index > *wanted;
            *wanted = index.max(*wanted);
            grows
        });
        let mut saved = self.saved.subscribe();
        let waiting = saved.wait_for(|seen| seen.index >= index || seen.has_failed);
        let reached = timeout(SAVE_LIMIT, waiting)
            .await
            .ok()
            .and_then(Result::ok)
            .map(|seen| *seen);
        match reached {
            Some(seen) if seen.index >= index => Ok(()),
            Some(_) => Err(NoAnswer::NotDurable),
            None => Err(NoAnswer::Unknown),
        }
    }
}

/// Creates a consumer's directory and any missing parent, then syncs the two directories above it.
/// Without the syncs, a power loss could remove the new directories and their contents.
fn create_durable(vfs: &dyn Vfs, folder: &Path) -> std::io::Result<()> {
    if vfs.exists(&folder.join("state")) {
        return Ok(());
    }
    vfs.create_folders(folder)?;
    folder
        .ancestors()
        .skip(1)
        .take(2)
        .try_for_each(|parent| sync_folder(vfs, parent))
}
