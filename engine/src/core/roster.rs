//! The cluster's record of its servers, which is part of the meta layer's state.
//!
//! The roster holds the operator's decisions. The leader of the meta layer carries them out by
//! changing that group's members and moving replicas. The founding servers are known from the
//! configuration, and are listed only once they are asked to leave.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::names::ServerId;

/// The servers that were added or removed, and the cluster's id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    /// The number that tells this cluster from others of the same name. It is chosen once.
    pub cluster_id: Option<u64>,
    /// The servers that an operator has added or removed.
    pub servers: BTreeMap<ServerId, Listed>,
}

/// A server in the roster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listed {
    /// The address for other servers, or `None` for a founding server.
    pub address: Option<String>,
    /// The operator's latest decision about the server.
    pub standing: Standing,
}

/// An operator's decision about a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The server is a member, or is becoming one.
    #[default]
    Active,
    /// The server's replicas are moving to other servers.
    Leaving {
        /// The server that takes the replicas, where it has none yet.
        heir: Option<ServerId>,
    },
    /// The server has no replicas left and is no longer a member.
    Removed,
}

/// A change of the roster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RosterChange {
    /// The cluster gets this id, unless it has one.
    Identify(u64),
    /// A server joins, or stays although it was leaving.
    Add {
        /// The server.
        server: ServerId,
        /// The server's address for other servers.
        address: String,
    },
    /// A server begins to leave.
    Retire {
        /// The server.
        server: ServerId,
        /// The server that takes its replicas.
        heir: Option<ServerId>,
    },
    /// A leaving server has no replicas left.
    Remove(ServerId),
}

impl Roster {
    /// Returns the latest decision about a server. A server that is not listed is active.
    pub fn standing(&self, server: ServerId) -> Standing {
        let listed = self.servers.get(&server);
        listed.map(|listed| listed.standing).unwrap_or_default()
    }

    /// Applies a change. A change that a later decision has outdated has no effect.
    pub fn apply(&mut self, change: RosterChange) {
        match change {
            RosterChange::Identify(id) => self.cluster_id = self.cluster_id.or(Some(id)),
            RosterChange::Add { server, address } => {
                let listed = Listed {
                    address: Some(address),
                    standing: Standing::Active,
                };
                self.servers.insert(server, listed);
            }
            RosterChange::Retire { server, heir } if self.standing(server) != Standing::Removed => {
                self.servers.entry(server).or_default().standing = Standing::Leaving { heir };
            }
            RosterChange::Remove(server) if self.standing(server) != Standing::Active => {
                self.servers.entry(server).or_default().standing = Standing::Removed;
            }
            RosterChange::Retire { .. } | RosterChange::Remove(_) => {}
        }
    }
}
