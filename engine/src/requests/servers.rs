//! Handles requests to add, remove and list servers. Runs on the leader of the cluster's metadata
//! group.

use std::sync::Arc;

use crate::api::{Response, ServerInfo, ServerState};
use crate::core::api_error::ApiError;
use crate::core::assignment::StreamAssignment;
use crate::core::meta::MetaChange;
use crate::core::names::ServerId;
use crate::core::roster::{RosterChange, Standing};
use crate::engine::Engine;

/// The smallest cluster. A single server runs in another form, without a metadata group.
const SERVERS_MIN: usize = 2;

impl Engine {
    pub(super) async fn add_server(
        self: &Arc<Self>,
        server: ServerId,
        address: String,
    ) -> Response {
        let is_address = address
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
        let roster = self.roster();
        let namesake = roster.servers.iter().find(|(other, listed)| {
            **other != server
                && listed.standing != Standing::Removed
                && listed.address.as_ref() == Some(&address)
        });
        let is_founder = self.servers().contains(&server) && !roster.servers.contains_key(&server);

        let problem = match namesake {
            _ if server.0 == 0 => Some("servers are numbered from 1".to_owned()),
            _ if !is_address => Some("an address is `host:port`".to_owned()),
            _ if is_founder => Some(format!(
                "{server} is a member already; to replace its disk, start it with an empty directory"
            )),
            Some((other, _)) => Some(format!("{address} is the address of {other}")),
            None => None,
        };
        self.change_roster(problem, RosterChange::Add { server, address })
            .await
    }

    pub(super) async fn remove_server(
        self: &Arc<Self>,
        server: ServerId,
        heir: Option<ServerId>,
    ) -> Response {
        let roster = self.roster();
        let is_active = |id: &ServerId| roster.standing(*id) == Standing::Active;
        let is_known =
            |id: &ServerId| self.servers().contains(id) || roster.servers.contains_key(id);
        let mut staying = self.open_servers();
        staying.extend(heir.filter(|heir| !staying.contains(heir)));
        staying.retain(|other| *other != server);
        let too_wide = self.find_assigned(|stream| {
            (usize::from(stream.config.replicas) > staying.len()).then(|| stream.config.clone())
        });

        let problem = if !is_known(&server) {
            Some(format!("{server} is not a member"))
        } else if heir.is_some_and(|heir| heir == server || !is_known(&heir) || !is_active(&heir)) {
            Some(format!(
                "only another member can take the replicas of {server}"
            ))
        } else if staying.len() < SERVERS_MIN {
            Some(format!("a cluster keeps at least {SERVERS_MIN} servers"))
        } else {
            too_wide.map(|config| format!(
                "stream {} has {} replicas, and only {} servers would stay; add a server or lower the replicas first",
                config.name, config.replicas, staying.len()))
        };
        self.change_roster(problem, RosterChange::Retire { server, heir })
            .await
    }

    async fn change_roster(
        self: &Arc<Self>,
        problem: Option<String>,
        change: RosterChange,
    ) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let problem = if self.context().settings.is_clustered() {
            let outdated = self.outdated_server();
            problem.or(outdated
                .map(|server| format!("{server} runs an earlier release; upgrade it first")))
        } else {
            Some(
                "a standalone server has no members; see `interlock-engine folder adopt`"
                    .to_owned(),
            )
        };
        if let Some(problem) = problem {
            return Response::Error(ApiError::membership(problem));
        }

        match self.change(MetaChange::Roster(change)).await {
            Ok(()) => self.list_servers(),
            Err(error) => self.refusal(error),
        }
    }

    pub(super) fn list_servers(&self) -> Response {
        if !self.leads_meta() {
            return Response::Error(ApiError::NOT_LEADER);
        }
        let (assignments, members, open) =
            (self.assignments(), self.servers(), self.open_servers());
        let roster = assignments.roster();
        let peers = self
            .meta()
            .map(|meta| meta.status().peers)
            .unwrap_or_default();
        let mut all: Vec<ServerId> = members
            .iter()
            .chain(roster.servers.keys())
            .copied()
            .collect();
        all.sort_unstable();
        all.dedup();

        let describe = |server: ServerId| {
            let state = match roster.standing(server) {
                Standing::Active if open.contains(&server) => ServerState::Member,
                Standing::Active => ServerState::Joining,
                Standing::Removed if !members.contains(&server) => return None,
                Standing::Leaving { .. } | Standing::Removed => ServerState::Leaving,
            };
            let mut replicas = Vec::new();
            for stream in assignments.streams() {
                let of_stream = &stream.assignment;
                replicas.extend(
                    of_stream
                        .group
                        .has(server)
                        .then(|| of_stream.config.name.clone()),
                );
                let hosted = stream
                    .consumers
                    .values()
                    .filter(|consumer| consumer.group.has(server));
                replicas.extend(hosted.map(|consumer| consumer.key().to_string()));
            }
            let is_responsive =
                server == self.me() || peers.iter().any(|peer| peer.server == server && peer.heard);
            Some(ServerInfo {
                server,
                state,
                is_responsive,
                replicas,
            })
        };
        Response::Servers(all.into_iter().filter_map(describe).collect())
    }

    /// Proposes to move each stream that has a replica on `leaving` to `heir`, or else to the
    /// server with the fewest streams. The streams' leaders then move the consumers.
    pub(crate) async fn move_streams_off(
        self: &Arc<Self>,
        leaving: ServerId,
        heir: Option<ServerId>,
    ) {
        let (assignments, open) = (self.assignments(), self.open_servers());
        let heir = heir.filter(|heir| assignments.roster().standing(*heir) == Standing::Active);
        if heir.is_some_and(|heir| !open.contains(&heir)) {
            return;
        }

        for stream in assignments.streams() {
            let old = &stream.assignment;
            let current = &old.group.wanted();
            if !current.contains(&leaving) {
                continue;
            }
            let mut keep = current.clone();
            keep.retain(|server| *server != leaving);
            keep.extend(heir.filter(|heir| !current.contains(heir)));
            let Some(wanted) = self.choose_servers(current.len(), &keep) else {
                continue;
            };

            let name = &old.config.name;
            let group = self.moved_group(&old.group, wanted, self.new_group_name("S", name));
            match self
                .change(MetaChange::UpdateStream(StreamAssignment {
                    group,
                    ..old.clone()
                }))
                .await
            {
                Ok(()) => tracing::info!("stream {name} moves off {leaving}"),
                Err(error) => return tracing::debug!("stream {name} moves later: {error}"),
            }
        }
    }
}
