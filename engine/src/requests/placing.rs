//! Chooses the servers for replicas. Consumers are placed on their stream's servers.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::core::assignment::{ConsumerAssignment, RaftGroup, StreamAssignment};
use crate::core::config::{ConsumerConfig, Retention, StreamConfig};
use crate::core::meta::{AssignedStream, MetaChange};
use crate::core::names::{GroupName, ServerId};
use crate::engine::Engine;

impl Engine {
    /// Chooses `n_replicas` servers, preferring those in `keep`, then reachable ones, then those
    /// with the fewest streams. Returns `None` if there are too few.
    pub(super) fn choose_servers(
        &self,
        n_replicas: usize,
        keep: &[ServerId],
    ) -> Option<Vec<ServerId>> {
        let mut n_assets: BTreeMap<ServerId, usize> = self
            .open_servers()
            .iter()
            .map(|server| (*server, 0))
            .collect();
        for stream in self.assignments().streams() {
            for server in &stream.assignment.group.peers {
                n_assets.entry(*server).and_modify(|n| *n += 1);
            }
        }

        let mut chosen: Vec<ServerId> = keep.iter().copied().take(n_replicas).collect();
        let is_silent = |server: ServerId| {
            let peers = self
                .meta()
                .map(|meta| meta.status().peers)
                .unwrap_or_default();
            peers
                .iter()
                .any(|peer| peer.server == server && !peer.heard)
                || !self.is_in_reach(server)
        };
        let mut others: Vec<(bool, usize, ServerId)> = n_assets
            .into_iter()
            .filter(|(server, _)| !chosen.contains(server))
            .map(|(server, n)| (is_silent(server), n, server))
            .collect();
        others.sort_unstable();

        chosen.extend(
            others
                .into_iter()
                .map(|(.., server)| server)
                .take(n_replicas - chosen.len()),
        );
        (chosen.len() == n_replicas).then_some(chosen)
    }

    /// Returns a group name that has never been used.
    pub(crate) fn new_group_name(&self, kind: &str, asset: &str) -> GroupName {
        GroupName::new(format!(
            "{kind}-{asset}-{:x}",
            self.context().clock.now_ns()
        ))
    }

    /// Returns a stream's group with as many replicas as `config` asks for, or `None` if there are
    /// too few servers.
    pub(crate) fn resized_group(
        &self,
        old: &RaftGroup,
        config: &StreamConfig,
        leader: Option<ServerId>,
    ) -> Option<RaftGroup> {
        let (mut keep, n_replicas) = (old.wanted(), usize::from(config.replicas));
        let n_planned = match crate::failpoint::regressed!(UpdateIgnoresTarget) {
            true => old.peers.len(),
            false => keep.len(),
        };
        if n_planned == n_replicas {
            return Some(old.clone());
        }

        // The leader has every acknowledged message, and a server that was to leave has most.
        keep.sort_by_key(|server| Some(*server) != leader);
        let mut leaving = self.open_servers();
        leaving.retain(|server| old.has(*server) && !keep.contains(server));
        let servers = self.choose_servers(n_replicas, &[keep, leaving].concat())?;
        Some(self.moved_group(old, servers, self.new_group_name("S", &config.name)))
    }

    /// Returns the group that results from moving the replicas of `old` to the `wanted` servers.
    /// The move replaces one that is under way.
    pub(super) fn moved_group(
        &self,
        old: &RaftGroup,
        wanted: Vec<ServerId>,
        name: GroupName,
    ) -> RaftGroup {
        let mut peers = old.peers.clone();
        peers.extend(wanted.iter().filter(|server| !old.peers.contains(server)));
        let is_same = old.target.is_none()
            && wanted.len() == old.peers.len()
            && wanted.iter().all(|server| old.peers.contains(server));

        match (old.is_replicated(), is_same) {
            (_, true) => renamed_group(old, name),
            // The leader changes the membership step by step, then reports to the meta layer.
            (true, false) => {
                // Once a founder has left, the group has run. If that founder returns, it must join like
                // any other server.
                let mut founders = old.founders.clone();
                if !founders.iter().all(|founder| old.has(*founder)) {
                    founders.clear();
                }
                RaftGroup {
                    peers,
                    founders,
                    target: Some(wanted),
                    ..old.clone()
                }
            }
            (false, false) => {
                let target = (peers.len() != wanted.len()).then(|| wanted.clone());
                let founders = old.peers.clone();
                // The server with the data starts as the only voter and leads immediately. Joining
                // servers have no data to lead with.
                let preferred = founders.first().copied();
                let grown_from = Some(old.name.clone());
                RaftGroup {
                    name,
                    founders,
                    peers,
                    target,
                    predecessors: Vec::new(),
                    grown_from,
                    preferred,
                }
            }
        }
    }

    /// Moves a stream's consumers to the stream's servers. The leader of the cluster's metadata
    /// group calls this after moving the stream.
    pub(super) async fn move_consumers(self: &Arc<Self>, stream: &str) {
        let Some(assigned) = self.assigned_stream(stream) else {
            return;
        };
        for moved in self.consumers_to_move(&assigned) {
            let key = moved.key();
            if let Err(error) = self.change(MetaChange::AssignConsumer(moved)).await {
                tracing::warn!("consumer {key} follows its stream later: {error}");
            }
        }
    }

    /// Proposes to move a stream's consumers to the stream's servers. The stream's leader calls
    /// this periodically, in case the server that moved the stream failed before moving the
    /// consumers. A proposal based on an outdated assignment is rejected.
    pub(crate) async fn propose_consumer_moves(self: &Arc<Self>, stream: &str) {
        let Some(assigned) = self.assigned_stream(stream) else {
            return;
        };
        for moved in self.consumers_to_move(&assigned) {
            self.propose_change(MetaChange::AssignConsumer(moved)).await;
        }
    }

    fn consumers_to_move(&self, assigned: &AssignedStream) -> Vec<ConsumerAssignment> {
        let StreamAssignment { config, group, .. } = &assigned.assignment;
        let servers = &group.wanted();

        let mut moved = Vec::new();
        for consumer in assigned.consumers.values() {
            let current = &consumer.group.wanted();
            let n_replicas = n_replicas_in(&consumer.config, config.retention, servers.len());
            if current.len() == n_replicas && current.iter().all(|server| servers.contains(server))
            {
                continue;
            }
            let wanted = servers_of_consumer(servers, current, n_replicas);
            let name =
                self.new_group_name("C", &format!("{}-{}", config.name, consumer.config.name));
            moved.push(ConsumerAssignment {
                group: self.moved_group(&consumer.group, wanted, name),
                ..consumer.clone()
            });
        }
        moved
    }
}

/// Returns a group under a new name. It keeps its log and any move that is under way, and also its
/// `founders`: if it has not started yet, only those hold the data.
pub(super) fn renamed_group(old: &RaftGroup, name: GroupName) -> RaftGroup {
    let mut group = old.clone();
    if old.is_replicated() {
        group
            .predecessors
            .push(std::mem::replace(&mut group.name, name));
    }
    group
}

/// Returns the number of replicas for a consumer whose stream has `of_stream` replicas. The default
/// is `of_stream` for a durable consumer and one otherwise, and `of_stream` is the maximum.
///
/// With interest or work-queue retention the result is always `of_stream`, because every stream
/// replica must see the acknowledgements.
pub(super) fn n_replicas_in(
    config: &ConsumerConfig,
    retention: Retention,
    of_stream: usize,
) -> usize {
    match (
        config.replicas,
        config.durable || retention != Retention::Limits,
    ) {
        _ if retention != Retention::Limits => of_stream,
        (0, true) => of_stream,
        (0, false) => 1,
        (n, _) => usize::from(n).min(of_stream),
    }
}

/// Chooses a consumer's servers from its stream's servers. Prefers the servers that already host
/// the consumer.
pub(super) fn servers_of_consumer(
    of_stream: &[ServerId],
    current: &[ServerId],
    n_replicas: usize,
) -> Vec<ServerId> {
    let mut wanted: Vec<ServerId> = current
        .iter()
        .copied()
        .filter(|server| of_stream.contains(server))
        .collect();
    wanted.extend(of_stream.iter().filter(|server| !current.contains(server)));
    wanted.truncate(n_replicas);
    wanted
}
