//! The task that runs an unreplicated stream. It makes writes durable, expires messages and syncs
//! the store.

use std::sync::Arc;

use interlock_sync::channel::watch;
use interlock_sync::time::{Duration, Instant, sleep_until, timeout};

use super::Stream;
use super::apply::Failure;
use crate::core::entry::StreamEntry;
use crate::core::write_error::WriteError;
use crate::engine::Engine;
use crate::events::Event;
use crate::slot::Registration;

/// The default for [`Stream::sync_interval`].
const SYNC_INTERVAL: Duration = Duration::from_secs(120);
/// The interval between checks for expired messages.
pub(super) const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum time a client's entry waits to become durable.
const DURABLE_LIMIT: Duration = Duration::from_secs(10);

impl Stream {
    /// Runs the stream and syncs its writes for as long as this server holds the only replica.
    pub(crate) async fn drive_unreplicated(
        self: Arc<Self>,
        engine: Arc<Engine>,
        mut registration: Registration,
    ) {
        if !registration.enter() {
            return;
        }
        let token = self.member.slot.token();
        let leadership = self.member.begin_leadership();

        self.store.set_reclaim_floor(u64::MAX);
        self.set_unreplicated(true);
        self.enforce_limits().await;
        self.spawn_retention_task(&engine, leadership);

        let mut wanted = self.wanted_index.subscribe();
        let mut sync_due = Instant::now() + self.sync_interval();
        let mut expiry_due = Instant::now() + EXPIRY_INTERVAL;
        // Flush once up front, because the watch does not report entries accepted before this task
        // subscribed.
        let mut can_write = self.make_durable(&mut wanted).await;
        while can_write {
            interlock_sync::select! {
                biased;
                () = engine.context().quit.cancelled() => break,
                () = token.cancelled() => break,
                _reason = self.until_unreadable() => break,
                changed = wanted.changed() => can_write = changed.is_ok() && self.make_durable(&mut wanted).await,
                () = sleep_until(expiry_due) => {
                    self.check_store_error().await;
                    self.expire().await;
                    self.reclaim_if_short().await;
                    expiry_due = Instant::now() + EXPIRY_INTERVAL;
                }
                () = sleep_until(sync_due) => {
                    self.sync_store().await;
                    sync_due = Instant::now() + self.sync_interval();
                }
            }
        }

        if let Some(reason) = self.unreadable() {
            self.reopen(&engine, reason);
        }
        // Make the remaining accepted entries durable, or their clients would get no response.
        let _last = self.make_durable(&mut wanted).await;
        self.member.end_leadership();
        drop(registration);
    }

    /// Reopens the stream in a separate task, because reopening waits for the stream's own task to
    /// exit.
    pub(super) fn reopen(self: &Arc<Self>, engine: &Arc<Engine>, reason: String) {
        engine.context().events.emit(Event::OpenedAgain {
            stream: self.name.clone(),
            reason: reason.clone(),
        });
        let _started = engine
            .context()
            .tasks
            .spawn(engine.clone().reopen(self.clone(), reason));
    }

    /// Requests that everything up to `index` be made durable, and waits. Returns `false` on
    /// failure or timeout.
    pub(super) async fn until_durable(&self, index: u64) -> bool {
        self.wanted_index.send_if_modified(|wanted| {
            let grows = index > *wanted;
            *wanted = index.max(*wanted);
            grows
        });
        let mut durable = self.durable_index.subscribe();
        let waiting = durable.wait_for(|seen| seen.index >= index || seen.has_failed);
        // The task that syncs the store may have exited. The wait then times out, and the client
        // gets no acknowledgement.
        let reached = timeout(DURABLE_LIMIT, waiting)
            .await
            .ok()
            .and_then(Result::ok)
            .map(|seen| *seen);
        reached.is_some_and(|seen| {
            seen.index >= index || (seen.has_failed && crate::mutant!(AckFailedWrite))
        })
    }

    /// Makes the applied state durable before the raft log is deleted. If a write fails, the error
    /// is recorded on the stream and the result is still `Ok`. The stream then stays readable and
    /// keeps its log.
    ///
    /// # Errors
    /// Fails if durability is unknown, because the store is closed or cannot be read.
    pub(crate) async fn flush_before_log_removal(&self) -> Result<(), WriteError> {
        let Err(error) = self.flush().await else {
            return Ok(());
        };
        let reason = error.to_string();
        let failure = Failure::from(error);
        self.latch(&failure).await;
        if matches!(failure, Failure::Write(_)) {
            Ok(())
        } else {
            Err(WriteError::other(reason))
        }
    }

    /// Returns the interval of the periodic store sync.
    pub(super) fn sync_interval(&self) -> Duration {
        self.context.settings.sync_every.unwrap_or(SYNC_INTERVAL)
    }

    /// Flushes the store once for all waiters. Returns `false` on failure.
    async fn make_durable(&self, wanted: &mut watch::Receiver<u64>) -> bool {
        let index = *wanted.borrow_and_update();
        if self.durable_index.borrow().index >= index {
            return true;
        }

        let (store, folder) = (self.store.clone(), self.store.folder().to_owned());
        let flushed = self
            .context
            .disk
            .run(&folder, move |_vfs| store.flush())
            .await;
        match flushed {
            Ok(()) => {
                self.durable_index
                    .send_modify(|durable| durable.index = durable.index.max(index));
                true
            }
            Err(error) => {
                self.latch(&Failure::from(error)).await;
                self.durable_index
                    .send_modify(|durable| durable.has_failed = true);
                false
            }
        }
    }

    /// Reapplies the stream's limits. Messages that a limit removed may reappear after a power
    /// loss, because such removals are not flushed.
    async fn enforce_limits(&self) {
        // Check and apply in one critical section, because the configuration may change right
        // afterwards.
        let enforced = self.apply_unreplicated_with(|state| {
            state
                .exceeds_limits()
                .then(|| StreamEntry::Configure(Box::new(state.config().clone())))
        });
        if let Err(failure) = enforced {
            self.latch(&failure).await;
        }
    }

    /// Records any error of the store's background writes as the stream's write error. The error is
    /// then noticed even if nothing else is written.
    pub(super) async fn check_store_error(&self) {
        if let Err(error) = self.store.check_write_error()
            && self.member.write_error.get().is_none()
        {
            self.latch(&Failure::from(error)).await;
        }
    }

    /// Proposes the removal of expired messages. Only the leader does this, using its own clock.
    pub(super) async fn expire(self: &Arc<Self>) {
        let Some(max_age) = self.config().max_age else {
            return;
        };
        let age_ns = u64::try_from(max_age.as_nanos()).unwrap_or(u64::MAX);
        let before_ns = self.context.clock.now_ns().saturating_sub(age_ns);
        let totals = self.store.totals();
        if totals.messages > 0 && totals.first_time_ns < before_ns && self.member.leads() {
            self.propose_unawaited(StreamEntry::Expire { before_ns })
                .await;
        }
    }

    /// Runs the store's periodic maintenance, which syncs all blocks and reclaims space.
    pub(super) async fn sync_store(&self) {
        let (store, folder) = (self.store.clone(), self.store.folder().to_owned());
        let synced = self
            .context
            .disk
            .run(&folder, move |_vfs| store.sync_pass())
            .await;
        if let Err(error) = synced {
            self.latch(&Failure::from(error)).await;
        }
    }
}
