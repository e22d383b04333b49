//! Starts raft groups. A server can start a group empty, from the data of a stream or consumer, or
//! from the log kept under the group's earlier name. It can also join an existing group.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;

use super::placement::Entity;
use super::running::Running;
use super::{Engine, TableEntry};
use crate::context::create_dir_durably;
use crate::core::assignment::RaftGroup;
use crate::core::names::GroupName;
use crate::core::write_error::WriteError;
use crate::disk::sync_folder;
use crate::raft::{ApplyQueue, GroupOptions, Node, NodeContext, has_log_or_snapshot};

/// The state of an existing stream or consumer, from which its new raft group starts.
pub struct Foundation {
    /// The applied index of the stream or consumer.
    pub applied: u64,
    /// The encoded state at index `applied`.
    pub snapshot: Bytes,
}

impl Engine {
    /// Stops a stream or consumer from running as the only replica, before a raft group starts from
    /// its state. That state must be durable and must no longer change (O-21). A failed replica may
    /// not start a group, because a leader must be able to write.
    ///
    /// # Errors
    /// Fails if the stream or consumer has already failed, or on a disk error.
    pub(super) async fn end_unreplicated_leadership(
        &self,
        entity: &Entity,
        running: Option<Running>,
    ) -> Result<(), WriteError> {
        if let Some(Running::Stream(stream)) = &running {
            stream.set_unreplicated(false);
            if let Some(reason) = stream.unreadable() {
                // The state and the store may have diverged, so a group must not start from them.
                return Err(WriteError::other(reason));
            }
            stream.persist().await?;
        }
        if let Some(error) = running.and_then(|own| own.member().write_error.get()) {
            return Err(error);
        }

        match entity
            .new_group()
            .and_then(|group| group.grown_from.as_ref())
        {
            Some(name) => self.record_unreplicated_ended(name).await,
            None => Ok(()),
        }
    }

    /// Starts the raft node for a stream or consumer, unless the node is already running.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(super) async fn create_group(
        self: &Arc<Self>,
        entity: &Entity,
        running: Option<&Running>,
    ) -> Result<(), WriteError> {
        let Some(group) = entity.new_group() else {
            return Ok(());
        };
        if self.node(&group.name).is_some() {
            return Ok(());
        }

        if running.is_some() && self.has_failed_to_found(&group.name) {
            self.remove_partial_log(&group.name)
                .await
                .inspect_err(|_| self.record_founding_failure(&group.name))?;
        }
        if self.has_lost_log(group).await? {
            let reason = "its raft log is missing".to_owned();
            match running {
                None => self.start_over(entity, group, reason).await?,
                Some(_) => return Err(WriteError::damage(reason)),
            }
        }

        let founds =
            running.is_some() && group.is_founded_by(self.me()) && !self.has_log(group).await?;
        if let (true, Some(Running::Stream(stream))) = (founds, running) {
            // Persist on retries too: the state from which a group starts must be durable (O-21).
            stream.persist().await.inspect_err(|_| {
                // The stream itself reports the first failure.
                if self.has_failed_to_found(&group.name) {
                    self.record_founding_failure(&group.name);
                }
            })?;
        }

        let starting = async {
            let foundation = match running {
                Some(running) => Some(running.foundation().await?),
                None => None,
            };
            match self.found(group, foundation).await {
                Err(error) if error.is_damage() && running.is_none() => {
                    self.start_over(entity, group, error.to_string()).await?;
                    self.found(group, None).await
                }
                started => started,
            }
        };
        let (node, queue) = starting.await.inspect_err(|_| {
            if founds {
                self.record_founding_failure(&group.name);
            }
        })?;

        self.record_member(group).await;

        let entry = TableEntry {
            node,
            queue: Some(queue),
        };
        let mut state = self.state.write();
        state.nodes.insert(group.name.clone(), entry);
        state.founding_failures.remove(&group.name);
        Ok(())
    }

    /// Returns `true` if this server has the group's log, under its current or an earlier name.
    pub(super) async fn has_log(&self, group: &RaftGroup) -> Result<bool, WriteError> {
        let names = group.names();
        let places: Vec<_> = names.map(|name| self.context.group_folder(name)).collect();
        let folder = self.context.group_folder(&group.name);
        let looking = self.context.disk.run(&folder, move |vfs| {
            places.iter().try_fold(false, |found, place| {
                Ok(found || has_log_or_snapshot(vfs, place)?)
            })
        });
        looking
            .await
            .map_err(|error: std::io::Error| WriteError::io("list", &folder, &error))
    }

    /// Starts a group's raft node. It resumes from the group's directory if that exists, and
    /// otherwise starts as the assignment specifies.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(super) async fn found(
        self: &Arc<Self>,
        group: &RaftGroup,
        foundation: Option<Foundation>,
    ) -> Result<(Node, ApplyQueue), WriteError> {
        let context = &self.context;
        let settings = &context.settings;
        let folder = context.group_folder(&group.name);

        self.ensure_no_tombstone(self.context.group_tombstone(&group.name))
            .await?;
        self.inherit(&group.predecessors, folder.clone()).await?;

        let applied = foundation
            .as_ref()
            .map_or(0, |foundation| foundation.applied);
        let is_founded_here = group.is_founded_by(settings.id);
        let snapshot = foundation
            .filter(|_| is_founded_here)
            .map(|found| (found.applied.max(1), found.snapshot));
        // A joining node starts without voters and learns the membership from the leader.
        let voters = if group.founders.contains(&settings.id) {
            group.founders.clone()
        } else {
            Vec::new()
        };

        let options = GroupOptions {
            host: settings.host,
            timing: settings.timing.clone(),
            seed: settings.seed,
            applied,
            snapshot,
            rejoin: self.rejoin_options(&group.peers),
            ..GroupOptions::new(group.name.clone(), settings.id, voters, folder)
        };
        let node_context = NodeContext {
            disk: context.disk.clone(),
            network: context.clone(),
            reactions: context.clone(),
        };
        let (node, queue) = Node::start(options, node_context).await?;

        // Without its first snapshot, the group would start empty, and the store be cut back to it.
        let status = node.status();
        if is_founded_here && status.snapshot_index == 0 && status.rejoining.is_none() {
            node.stop().await;
            let reason = format!("the snapshot of {} is missing", group.name);
            return Err(WriteError::damage(reason));
        }
        Ok((node, queue))
    }

    /// Fails if `tombstone` exists.
    ///
    /// A member that restarts with an empty log would forget its earlier votes and
    /// acknowledgements. After a restart, outdated cluster metadata can still list the ended group.
    /// The server therefore refuses to start the group and waits for newer metadata.
    async fn ensure_no_tombstone(&self, tombstone: PathBuf) -> Result<(), WriteError> {
        let looked_for = tombstone.clone();
        if self
            .context
            .disk
            .run(&tombstone, move |vfs| vfs.exists(&looked_for))
            .await
        {
            let name = tombstone
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            return Err(WriteError::postponed(format!(
                "{name} has ended on this server, and has not been replaced yet"
            )));
        }
        Ok(())
    }

    /// Checks that this server may act as the only replica of `group`. The server may have given up
    /// that role in a change that its copy of the cluster metadata does not contain yet.
    ///
    /// # Errors
    /// Fails if an on-disk marker (a tombstone) records that the server gave up the role.
    pub(super) async fn ensure_may_lead_unreplicated(
        &self,
        group: &GroupName,
    ) -> Result<(), WriteError> {
        self.ensure_no_tombstone(self.context.unreplicated_tombstone(group))
            .await
    }

    /// Durably records that this server no longer leads a group as its only replica.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(super) async fn record_unreplicated_ended(
        &self,
        group: &GroupName,
    ) -> Result<(), WriteError> {
        self.context
            .write_tombstone(self.context.unreplicated_tombstone(group))
            .await
    }

    /// Durably records that a group has ended on this server. Call this before removing any of its
    /// data.
    ///
    /// # Errors
    /// Fails on a disk error.
    pub(super) async fn end_group(&self, group: &GroupName) -> Result<(), WriteError> {
        self.context
            .write_tombstone(self.context.group_tombstone(group))
            .await
    }

    /// Moves a renamed group's log from its most recent earlier name to the directory `to`. The
    /// members are unchanged, so no acknowledged entry is lost. The move happens only once, because
    /// no directory with an earlier name remains afterwards.
    async fn inherit(&self, predecessors: &[GroupName], to: PathBuf) -> Result<(), WriteError> {
        if predecessors.is_empty() {
            return Ok(());
        }

        let place = |name: &GroupName| {
            (
                self.context.group_folder(name),
                self.context.group_tombstone(name),
            )
        };
        let predecessors: Vec<(PathBuf, PathBuf)> = predecessors.iter().rev().map(place).collect();
        let path = to.clone();

        let renamed = self.context.disk.run(&path, move |vfs| {
            for (from, tombstone) in predecessors.iter().filter(|(from, _)| vfs.exists(from)) {
                create_dir_durably(vfs, tombstone)?;
                if vfs.exists(&to) {
                    vfs.remove_folder(from)?
                } else {
                    vfs.rename(from, &to)?
                }
            }
            to.parent()
                .filter(|parent| vfs.exists(parent))
                .map_or(Ok(()), |parent| sync_folder(vfs, parent))
        });
        renamed
            .await
            .map_err(|error| WriteError::io("rename", &path, &error))
    }
}
