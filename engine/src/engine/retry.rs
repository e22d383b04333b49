//! Retries *founding* a raft group, that is, starting the group from this server's data. After a
//! failure, the server keeps the data and tries again.
//!
//! No other server can start such a group. The partial log of a failed attempt is removed before
//! the next attempt. No acknowledgement depends on that log, and data that could not be synced is
//! not trusted (W7).

use std::sync::Arc;

use interlock_sync::time::{Duration, sleep};

use super::running::Running;
use super::{AssetKey, Engine};
use crate::core::assignment::RaftGroup;
use crate::core::meta::Changed;
use crate::core::names::GroupName;
use crate::core::write_error::WriteError;
use crate::disk::sync_folder;
use crate::events::Event;

/// The delay before the second attempt. It doubles with each further attempt.
const PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(32);

impl Engine {
    /// Returns `true` if a stream or consumer still runs unreplicated, and this server has yet to
    /// start `group` from its data.
    pub(super) fn must_found_group(&self, running: &Running, group: &RaftGroup) -> bool {
        let member = running.member();
        group.is_founded_by(self.me())
            && member.node().is_none()
            && member.leads()
            && self.node(&group.name).is_none()
    }

    /// Returns `true` if an attempt to start `group` from local data has failed since this server
    /// started.
    pub(super) fn has_failed_to_found(&self, group: &GroupName) -> bool {
        self.state.read().founding_failures.contains_key(group)
    }

    /// Records a failed attempt to start `group` from this server's data.
    pub(super) fn record_founding_failure(&self, group: &GroupName) {
        *self
            .state
            .write()
            .founding_failures
            .entry(group.clone())
            .or_insert(0) += 1;
    }

    /// Removes the partial log that a failed attempt to start `group` left behind.
    pub(super) async fn remove_partial_log(&self, group: &GroupName) -> Result<(), WriteError> {
        let folder = self.context.group_folder(group);
        let removed = folder.clone();
        let removing = self.context.disk.run(&folder, move |vfs| {
            if vfs.exists(&removed) {
                vfs.remove_folder(&removed)?;
            }
            removed
                .parent()
                .filter(|parent| vfs.exists(parent))
                .map_or(Ok(()), |parent| sync_folder(vfs, parent))
        });
        removing
            .await
            .map_err(|error| WriteError::io("remove", &folder, &error))
    }

    /// Reports that `group` could not be started from this server's data, and schedules a retry
    /// after a backoff.
    pub(super) fn schedule_founding_retry(
        self: &Arc<Self>,
        asset: AssetKey,
        group: GroupName,
        error: &WriteError,
    ) {
        let Some(n_failed) = self.state.read().founding_failures.get(&group).copied() else {
            return;
        };

        let n_earlier = n_failed.saturating_sub(1);
        let (name, text) = (asset.to_string(), error.to_string());
        self.context.events.emit(Event::FoundingFailed {
            asset: name.clone(),
            error: text.clone(),
            n_earlier,
        });
        self.context.report_fatal_error(&name, error);
        self.note_error(
            asset.clone(),
            Some(format!("its group is not founded: {text}")),
        );

        let pause = PAUSE.saturating_mul(1 << n_earlier.min(10)).min(PAUSE_MAX);
        let engine = self.clone();
        // The spawn is refused during shutdown. The server tries again after its restart.
        let _started = self
            .context
            .tasks
            .spawn(async move { engine.retry_founding(asset, group, n_failed, pause).await });
    }

    async fn retry_founding(
        self: Arc<Self>,
        asset: AssetKey,
        group: GroupName,
        n_failed: u32,
        pause: Duration,
    ) {
        interlock_sync::select! {
            biased;
            () = self.context.quit.cancelled() => return,
            () = self.stopping.cancelled() => return,
            () = sleep(pause) => {}
        }
        let _one_at_a_time = self.placing.lock().await;
        // An assignment change may have triggered a newer attempt meanwhile. That attempt schedules
        // its own retry.
        let is_latest = self.state.read().founding_failures.get(&group) == Some(&n_failed);
        if self.is_stopping() || !is_latest {
            return;
        }
        match self.assigned_to(&asset, &group) {
            Some(changed) => self.place_boxed(changed).await,
            None => drop(self.state.write().founding_failures.remove(&group)),
        }
    }

    /// Returns a change that creates the stream or consumer from its current assignment. Returns
    /// `None` if it is no longer assigned to `group`.
    pub(super) fn assigned_to(&self, asset: &AssetKey, group: &GroupName) -> Option<Changed> {
        match asset {
            AssetKey::Stream(name) => {
                let new = self
                    .stream_assignment(name)
                    .filter(|new| new.group.name == *group)?;
                Some(Changed::Stream {
                    old: None,
                    new: Some(new),
                })
            }
            AssetKey::Consumer(key) => {
                let new = self
                    .consumer_assignment(key)
                    .filter(|new| new.group.name == *group)?;
                Some(Changed::Consumer {
                    old: None,
                    new: Some(new),
                })
            }
        }
    }
}
