//! Clears away the directories that no assignment refers to.
//!
//! A directory is deleted only if this server has seen the decision that released it. Any other is
//! an *orphan*. It may hold the only copy of acknowledged messages, so it is set aside.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_sync::time::{Duration, sleep};

use super::Engine;
use crate::core::assignment::RaftGroup;
use crate::core::meta::Changed;
use crate::core::names::GroupName;
use crate::core::write_error::WriteError;
use crate::disk::Vfs;
use crate::events::Event;
use crate::folder::holdings::Holdings;
use crate::folder::{Reason, SetAside, list, list_set_aside, name_of, set_aside};

/// The delay between the end of recovery and the search for unused directories.
const GRACE: Duration = Duration::from_secs(30);
/// The delay before the meta layer is queried again.
const PAUSE: Duration = Duration::from_secs(1);

impl Engine {
    /// Waits for the grace period, then clears away the directories that no assignment refers to.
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

        let _no_recovery_meanwhile = self.orphans.lock().await;
        if let Err(error) = self.sweep().await {
            tracing::warn!("unused directories stay: {error}");
        }
        self.state.write().released = None;
    }

    async fn sweep(&self) -> Result<(), WriteError> {
        let root = self.context.settings.folder.clone();
        let (mut data, mut markers) = (Vec::new(), Vec::new());
        for parent in ["streams", "groups", "consumers"] {
            data.extend(self.on_disk("list", root.join(parent), list).await?);
        }
        for parent in ["held", "ended"] {
            markers.extend(self.on_disk("list", root.join(parent), list).await?);
        }

        // Read the assignments after listing: a directory in use was assigned before it was
        // created, so it is never missed.
        let kept = self.referenced_paths().await?;
        let released = self.state.read().released.clone().unwrap_or_default();
        let is_released = |path: &PathBuf| {
            let name = name_of(path);
            released.contains(path)
                || markers.contains(&self.context.group_tombstone(&GroupName::new(&name)))
                // A direct consumer ends with its server.
                || name.contains("-direct.")
                || crate::mutant!(DeleteOrphans)
        };
        data.retain(|path| !kept.contains(path));
        let (mut unused, orphans): (Vec<_>, Vec<_>) = data.into_iter().partition(is_released);
        unused.extend(markers.into_iter().filter(|path| !kept.contains(path)));

        let (names, now_ns) = (
            orphans.iter().map(|path| name_of(path)).collect(),
            self.context.clock.now_ns(),
        );
        let moving = move |vfs: &dyn Vfs, folder: &Path| {
            set_aside(vfs, folder, Reason::Orphaned, now_ns, &orphans)
        };
        if let Some(folder) = self.on_disk("set aside in", root, moving).await? {
            self.context
                .events
                .emit(Event::OrphansSetAside { names, folder });
            self.list_set_aside().await;
        }

        for path in unused {
            tracing::debug!("{} is no longer needed", path.display());
            let removing = self.on_disk("remove", path, |vfs, folder| vfs.remove_folder(folder));
            if let Err(error) = removing.await {
                tracing::warn!("an unused directory stays: {error}");
            }
        }
        Ok(())
    }

    /// Remembers the directories of assignments that the cluster has changed. They are deleted if
    /// no later assignment refers to them.
    pub(super) fn note_released(&self, all_changed: &[Changed]) {
        let (root, me) = (&self.context.settings.folder, self.me());
        let mut paths = Vec::new();
        for changed in all_changed {
            let holdings = match changed {
                Changed::Stream { old: Some(old), .. } if old.group.has(me) => {
                    Holdings::of_stream(root, me, old)
                }
                Changed::Consumer { old: Some(old), .. } if old.group.has(me) => {
                    Holdings::of_consumer(root, me, old)
                }
                _ => continue,
            };
            paths.extend(holdings.places());
        }
        if let Some(released) = &mut self.state.write().released {
            released.extend(paths);
        }
    }

    /// Returns the data that was set aside, as of the last listing.
    pub fn set_aside(&self) -> Vec<SetAside> {
        self.state.read().set_aside.clone()
    }

    /// Lists the data that was set aside again, because the operator may have deleted some.
    pub(crate) async fn list_set_aside(&self) {
        let folder = self.context.settings.folder.clone();
        match self.on_disk("list", folder, list_set_aside).await {
            Ok(found) => self.state.write().set_aside = found,
            Err(error) => tracing::warn!("the data that was set aside is not known: {error}"),
        }
    }

    /// Returns the markers of a raft group. Every server keeps them, because it may restart with
    /// outdated cluster metadata, or with an ended log whose removal has failed.
    fn markers_of(&self, group: &RaftGroup) -> Vec<PathBuf> {
        let names = || group.names().chain(&group.grown_from);
        let tombstones = names().map(|name| self.context.group_tombstone(name));
        let alone = group
            .grown_from
            .iter()
            .map(|name| self.context.unreplicated_tombstone(name));
        let held = names().map(|name| self.held_marker(name));
        tombstones.chain(alone).chain(held).collect()
    }

    async fn referenced_paths(&self) -> Result<BTreeSet<PathBuf>, WriteError> {
        // A server's internal (direct) consumers have no assignment, so keep the directory of every
        // running consumer. Collect these before taking the engine's lock.
        let running = self
            .streams()
            .into_iter()
            .flat_map(|stream| stream.consumers());
        let mut paths: BTreeSet<PathBuf> =
            running.map(|consumer| consumer.folder().clone()).collect();

        let root = self.context.settings.folder.clone();
        let replicas = {
            let state = self.state.read();
            let (groups, nodes) = (state.assignments.groups(), state.nodes.keys());
            paths.extend(groups.flat_map(|group| self.markers_of(group)));
            paths.extend(nodes.map(|name| self.context.group_folder(name)));
            Holdings::of_server(&root, self.me(), &state.assignments)
        };
        let looking = self.on_disk("list", root, move |vfs, _root| {
            for holdings in replicas {
                paths.extend(holdings.with_data(vfs)?);
            }
            Ok(paths)
        });
        looking.await
    }
}
