//! Removes orphans: directories of streams and groups that were deleted while this server was
//! offline.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::time::{Duration, sleep};

use super::Engine;
use crate::core::assignment::RaftGroup;
use crate::disk::Vfs;

/// The delay between the end of recovery and the search for unused directories.
const GRACE: Duration = Duration::from_secs(30);
/// The delay before the meta layer is queried again.
const PAUSE: Duration = Duration::from_secs(1);

impl Engine {
    /// Waits for the grace period, then removes the directories that no assignment refers to.
    pub(super) async fn remove_orphans(self: Arc<Self>) {
        let current = async {
            sleep(GRACE).await;
            // With outdated cluster metadata, the directories of new streams and consumers would
            // look unused.
            while !self.sync_assignments().await {
                sleep(PAUSE).await;
            }
        };
        interlock_sync::select! {
            biased;
            () = self.stopping.cancelled() => return,
            () = current => {}
        }

        let parents = ["groups", "streams", "consumers", "ended"]
            .map(|name| self.context.settings.folder.join(name));
        for parent in parents {
            match self.remove_orphans_of(&parent).await {
                Ok(0) => {}
                Ok(n_removed) => {
                    tracing::info!("removed {n_removed} orphans of {}", parent.display())
                }
                Err(error) => tracing::warn!("orphans of {} stay: {error}", parent.display()),
            }
        }
    }

    async fn remove_orphans_of(&self, parent: &Path) -> std::io::Result<usize> {
        let listed = parent.to_owned();
        let list = move |vfs: &dyn Vfs| {
            if vfs.exists(&listed) {
                vfs.list(&listed)
            } else {
                Ok(Vec::new())
            }
        };
        let folders = self.context.disk.run(parent, list).await?;

        // Read the assignments after listing: a directory in use was assigned before it was
        // created, so it is never missed.
        let kept = self.referenced_paths();
        let orphans: Vec<PathBuf> = folders
            .into_iter()
            .filter(|folder| !kept.contains(folder))
            .collect();

        let n_orphans = orphans.len();
        let remove = move |vfs: &dyn Vfs| {
            orphans
                .iter()
                .try_for_each(|folder| vfs.remove_folder(folder))
        };
        self.context.disk.run(parent, remove).await?;
        Ok(n_orphans)
    }

    /// Returns the paths that this server must keep for a raft group. A member keeps the group's
    /// log, under any of the group's names. Every server keeps the tombstones (markers of ended
    /// groups), because it may restart with outdated cluster metadata.
    fn paths_of_group(&self, group: &RaftGroup) -> Vec<PathBuf> {
        let names = || group.predecessors.iter().chain([&group.name]);
        let logs = names()
            .filter(|_| group.has(self.me()))
            .map(|name| self.context.group_folder(name));
        let tombstones = names().map(|name| self.context.group_tombstone(name));
        let alone = group
            .grown_from
            .iter()
            .map(|name| self.context.unreplicated_tombstone(name));
        logs.chain(tombstones).chain(alone).collect()
    }

    fn referenced_paths(&self) -> BTreeSet<PathBuf> {
        // A server's internal (direct) consumers have no assignment, so keep the directory of every
        // running consumer. Collect these before taking the engine's lock.
        let running = self
            .streams()
            .into_iter()
            .flat_map(|stream| stream.consumers());
        let mut folders: BTreeSet<PathBuf> =
            running.map(|consumer| consumer.folder().clone()).collect();

        let state = self.state.read();
        for stream in state.assignments.streams() {
            let assignment = &stream.assignment;
            folders.extend(self.paths_of_group(&assignment.group));
            if assignment.group.has(self.me()) {
                folders.insert(crate::stream::folder(&self.context, assignment));
            }
            for consumer in stream.consumers.values() {
                folders.extend(self.paths_of_group(&consumer.group));
                if consumer.group.has(self.me()) {
                    folders.insert(crate::consumer::folder(&self.context, consumer));
                }
            }
        }

        folders.extend(
            state
                .nodes
                .keys()
                .map(|name| self.context.group_folder(name)),
        );
        folders
    }
}
