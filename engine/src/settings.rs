//! The settings that a server starts with.

use std::path::PathBuf;

use interlock_sync::time::Duration;

use crate::core::names::ServerId;
use crate::heartbeat;
use crate::raft::{NodeHost, Timing};

/// What a server is told at its start.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Itself.
    pub id: ServerId,
    /// All servers of the cluster, itself included; only itself where there is no cluster.
    pub servers: Vec<ServerId>,
    /// Where everything is kept.
    pub folder: PathBuf,
    /// What all draws come from.
    pub seed: u64,
    /// Ticks, heartbeats and elections of raft groups.
    pub timing: Timing,
    /// Heartbeats of servers, and what their silence means.
    pub heartbeats: heartbeat::Timing,
    /// What hosts raft nodes.
    pub host: NodeHost,
    /// Bytes of a message block.
    pub block_bytes: u64,
    /// How often a group that has something new is written as a snapshot, in place of what `docs/engine/constants.md`
    /// has; a random part comes on top, as long at most.
    pub snapshot_every: Option<Duration>,
    /// How often a store is synced and gives space back, in place of what is there.
    pub sync_every: Option<Duration>,
    /// Whether the store of a stream of one replica is synced in each call that changes it.
    pub sync_always: bool,
    /// Whether a publisher to a stream of one replica is told of a failed write. Otherwise nobody answers.
    pub answers_failed_writes: bool,
}

impl Settings {
    /// Defaults for a server of a cluster.
    pub fn new(id: ServerId, servers: Vec<ServerId>, folder: PathBuf) -> Self {
        Self {
            id,
            servers,
            folder,
            seed: id.0,
            timing: Timing::default(),
            heartbeats: heartbeat::Timing::default(),
            host: NodeHost::default(),
            block_bytes: 8 << 20,
            snapshot_every: None,
            sync_every: None,
            sync_always: false,
            answers_failed_writes: false,
        }
    }

    /// Whether there are other servers.
    pub fn is_clustered(&self) -> bool {
        self.servers.len() > 1
    }
}
