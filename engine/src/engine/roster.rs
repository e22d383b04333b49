//! Carries out the roster: adds servers to the meta layer, moves replicas off leaving servers, and
//! then removes those servers.

use std::sync::Arc;

use super::Engine;
use super::members::{MAX_LEARNER_LAG, change};
use crate::core::meta::MetaChange;
use crate::core::names::ServerId;
use crate::core::roster::{Roster, RosterChange, Standing};
use crate::core::write_error::WriteError;
use crate::disk::{Open, replace_file};
use crate::folder::CLUSTER_ID;
use crate::raft::eraftpb::{ConfChangeType, ConfChangeV2};
use crate::raft::{Node, Status};

/// Returns the next change of the meta layer's members, if one is due and safe. A change affects a
/// single server, so that a server that is down never holds up the others.
fn next_change(
    me: ServerId,
    roster: &Roster,
    status: &Status,
) -> Option<(ConfChangeType, ServerId)> {
    let peer = |server: ServerId| {
        status
            .peers
            .iter()
            .find(|peer| peer.server == server && peer.heard)
    };
    let keeps_quorum_without = |server: ServerId| {
        let staying = || status.voters.iter().filter(|voter| **voter != server);
        let responsive = staying().filter(|voter| **voter == me || peer(**voter).is_some());
        2 * responsive.count() > staying().count()
    };

    roster.servers.iter().find_map(|(server, listed)| {
        let (is_voter, is_learner) = (
            status.voters.contains(server),
            status.learners.contains(server),
        );
        let has_log = peer(*server).is_some_and(|peer| {
            peer.matched > 0 && peer.matched + MAX_LEARNER_LAG >= status.commit
        });
        let kind = match listed.standing {
            Standing::Active if is_learner && has_log => ConfChangeType::AddNode,
            Standing::Active if !is_learner && !is_voter => ConfChangeType::AddLearnerNode,
            Standing::Removed if (is_learner || is_voter) && keeps_quorum_without(*server) => {
                ConfChangeType::RemoveNode
            }
            _ => return None,
        };
        Some((kind, *server))
    })
}

impl Engine {
    /// Returns a copy of the roster.
    pub fn roster(&self) -> Roster {
        self.state.read().assignments.roster().clone()
    }

    /// Returns the members of the cluster, with or without a vote, sorted by id.
    pub fn servers(&self) -> Vec<ServerId> {
        let status = self.meta().map(|meta| meta.status()).unwrap_or_default();
        if status.voters.is_empty() {
            return self.context.settings.servers.clone();
        }
        let mut servers = [status.voters, status.learners].concat();
        servers.sort_unstable();
        servers
    }

    /// Returns the servers that can take new replicas: those that have joined and are not leaving.
    pub(crate) fn open_servers(&self) -> Vec<ServerId> {
        let learners = self
            .meta()
            .map(|meta| meta.status().learners)
            .unwrap_or_default();
        let (mut servers, roster) = (self.servers(), self.roster());
        servers.retain(|server| {
            !learners.contains(server) && roster.standing(*server) == Standing::Active
        });
        servers
    }

    /// Reads the cluster's id from the data directory, so that the transport has it before the
    /// first connection.
    pub(super) async fn load_cluster_id(&self) -> Result<(), WriteError> {
        let path = self.context.settings.folder.join(CLUSTER_ID);
        if self.exists(path.clone()).await {
            let bytes = self
                .on_disk("read", path, |vfs, file| {
                    vfs.open(file, Open::Read)?.read_from(0)
                })
                .await?;
            // A damaged file is written anew from the roster.
            let id = u64::from_str_radix(String::from_utf8_lossy(&bytes).trim(), 16).ok();
            self.state.write().stored_cluster_id = id;
        }
        self.share_roster();
        Ok(())
    }

    /// Does one round of the work that the roster asks of this server.
    pub(super) async fn follow_roster(self: &Arc<Self>) {
        let Some(meta) = self.meta() else { return };
        self.store_cluster_id().await;
        self.share_roster();

        let status = meta.status();
        if status.is_leader() && status.applied >= status.commit && !self.is_recovering() {
            self.identify_cluster().await;
            self.change_meta_members(&meta, &status).await;
            self.drain_leaving_servers().await;
        }
    }

    async fn store_cluster_id(&self) {
        let (decided, stored) = {
            let state = self.state.read();
            (
                state.assignments.roster().cluster_id,
                state.stored_cluster_id,
            )
        };
        let Some(id) = decided.filter(|_| decided != stored) else {
            return;
        };

        self.state.write().stored_cluster_id = decided;
        let path = self.context.settings.folder.join(CLUSTER_ID);
        let writing = self.on_disk("replace", path, move |vfs, file| {
            replace_file(vfs, file, format!("{id:x}\n").as_bytes())
        });
        if let Err(error) = writing.await {
            tracing::warn!("the cluster's id is not stored: {error}");
        }
    }

    /// Passes the roster to the transport. A removed server stays connected while it is a member.
    fn share_roster(&self) {
        let mut roster = self.roster();
        roster.cluster_id = self.state.read().stored_cluster_id;
        for member in self.servers() {
            if let Some(listed) = roster.servers.get_mut(&member) {
                listed.standing = Standing::Active;
            }
        }
        self.context.network.set_roster(roster);
    }

    /// Returns a member that may run an earlier release, which cannot apply changes of the roster.
    pub(crate) fn outdated_server(&self) -> Option<ServerId> {
        let network = &self.context.network;
        let mut others = self
            .servers()
            .into_iter()
            .filter(|server| *server != self.me());
        others.find(|server| {
            network.is_reachable(*server) && network.knows_rosters(*server) == Some(false)
        })
    }

    /// Proposes an id for a cluster that has none, once every member can apply that change.
    async fn identify_cluster(self: &Arc<Self>) {
        let (has_id, began_empty) = {
            let state = self.state.read();
            (
                state.assignments.roster().cluster_id.is_some(),
                state.began_empty,
            )
        };
        let is_ready = |server: ServerId| {
            let knows = self.context.network.knows_rosters(server);
            server == self.me() || knows.is_some_and(|knows| knows || began_empty)
        };
        if !has_id && self.servers().into_iter().all(is_ready) {
            let id = self.context.clock.now_ns() ^ self.me().0.rotate_right(8);
            self.propose_change(MetaChange::Roster(RosterChange::Identify(id)))
                .await;
        }
    }

    async fn change_meta_members(&self, meta: &Node, status: &Status) {
        let next = next_change(self.me(), &self.roster(), status);
        let Some((kind, server)) = next.filter(|_| !status.is_changing) else {
            return;
        };
        if server == self.me() {
            // The next leader removes this server. A closed node has stepped down already.
            let _closed = meta.step_down(None).await;
            return;
        }

        let members = ConfChangeV2 {
            changes: vec![change(kind, server)].into(),
            ..ConfChangeV2::default()
        };
        match meta.change_members(members).await {
            Ok(_proposed) => tracing::info!(
                "{server} {}",
                match kind {
                    ConfChangeType::AddLearnerNode =>
                        "joins the cluster, and catches up without a vote",
                    ConfChangeType::AddNode => "has caught up, and gets a vote",
                    ConfChangeType::RemoveNode => "leaves the cluster",
                }
            ),
            Err(error) => tracing::debug!("the members of the meta layer stay: {error}"),
        }
    }

    async fn drain_leaving_servers(self: &Arc<Self>) {
        for (server, listed) in self.roster().servers {
            let Standing::Leaving { heir } = listed.standing else {
                continue;
            };
            if self
                .with_assignments(|assignments| assignments.groups().any(|group| group.has(server)))
            {
                self.move_streams_off(server, heir).await;
            } else {
                self.propose_change(MetaChange::Roster(RosterChange::Remove(server)))
                    .await;
            }
        }
    }
}
