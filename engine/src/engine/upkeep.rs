//! The engine's periodic task. It follows the roster, reconciles replicas, retries those that could
//! not start, and keeps the list of data that was set aside up to date.

use std::sync::Arc;

use interlock_sync::select;
use interlock_sync::time::{Duration, sleep};

use super::Engine;
use super::placement::Entity;
use crate::core::names::GroupName;
use crate::core::write_error::WriteError;
use crate::raft::mark_rejoining;

/// The pause between two rounds.
const PAUSE: Duration = Duration::from_millis(500);

/// The number of rounds between the checks that access the disk or every replica.
const DISK_ROUNDS: u64 = 10;

impl Engine {
    /// Runs the periodic work until the engine stops.
    pub(super) async fn upkeep(self: Arc<Self>) {
        for round in 0_u64.. {
            let checks_disk = round.is_multiple_of(DISK_ROUNDS);
            // Only this part may be cancelled. A placement always runs to its end.
            let looking = async {
                sleep(PAUSE).await;
                self.follow_roster().await;
                if checks_disk {
                    self.reconcile().await;
                    self.list_set_aside().await;
                }
                checks_disk
                    && !self.state.read().retries.is_empty()
                    && self.sync_assignments().await
            };
            let may_retry = select! {
                biased;
                () = self.context.quit.cancelled() => return,
                () = self.stopping.cancelled() => return,
                may_retry = looking => may_retry,
            };
            if may_retry {
                self.retry_placements().await;
            }
        }
    }

    /// Asks for another attempt to start a replica that is damaged or whose group has ended here.
    /// The attempt waits until this server's metadata is up to date.
    pub(super) async fn retry_if_curable(&self, entity: &Entity, error: &WriteError) {
        let Some(group) = entity.new_group().filter(|group| group.is_replicated()) else {
            return;
        };
        if error.is_damage() || self.exists(self.context.group_tombstone(&group.name)).await {
            self.state
                .write()
                .retries
                .insert(entity.asset(), group.name.clone());
        }
    }

    /// Starts the replicas that were damaged while running, or that have returned to this server
    /// after their group had ended here.
    async fn retry_placements(self: &Arc<Self>) {
        let _one_at_a_time = self.placing.lock().await;
        let retries = std::mem::take(&mut self.state.write().retries);

        for (asset, group) in retries {
            let is_due = !self.is_stopping() && self.assignment_error(&asset).is_some();
            let Some(changed) = self.assigned_to(&asset, &group).filter(|_| is_due) else {
                continue;
            };
            if !changed
                .new_group()
                .is_some_and(|new| new.is_replicated() && new.has(self.me()))
            {
                continue;
            }

            match self.lift_tombstone(&group).await {
                Ok(()) => self.place_boxed(changed).await,
                Err(error) => tracing::warn!("{asset} is not started again: {error}"),
            }
        }
    }

    /// Lets a group that has ended on this server run here again. The member has forgotten its
    /// earlier log, so it has to rejoin.
    async fn lift_tombstone(&self, group: &GroupName) -> Result<(), WriteError> {
        let tombstone = self.context.group_tombstone(group);
        if self.exists(tombstone.clone()).await {
            self.on_disk("mark", self.context.group_folder(group), mark_rejoining)
                .await?;
            self.take_marker(tombstone).await?;
        }
        Ok(())
    }
}
