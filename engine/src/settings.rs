//! The settings that a server starts with.
//!
//! Each replicated stream or consumer has its own raft group. The *metadata group* (or meta layer)
//! records which of them exist, and on which servers. By default a tick is 100 ms, leaders send a
//! heartbeat every second, and the election timeout is 4 to 9 s. A group allows 100 000 uncommitted
//! or unapplied entries. A request waits up to 4 s for a leader, and a publish waits up to 10 s for
//! its commit.

use std::path::PathBuf;

use interlock_sync::time::Duration;

use crate::core::names::ServerId;
use crate::heartbeat;
use crate::raft::{NodeHost, Timing};

/// The startup settings of a server.
#[derive(Clone, Debug)]
pub struct Settings {
    /// This server's id.
    pub id: ServerId,
    /// All servers of the cluster, including this one. A standalone server lists only itself.
    pub servers: Vec<ServerId>,
    /// The data directory.
    pub folder: PathBuf,
    /// The seed of all random numbers.
    pub seed: u64,
    /// The timing of raft ticks, heartbeats and elections.
    pub timing: Timing,
    /// The timing of heartbeats between servers, and of failure detection.
    pub heartbeats: heartbeat::Timing,
    /// The way each raft node is owned: by one task exclusively, or shared behind a lock.
    pub host: NodeHost,
    /// The size of a message block in bytes.
    pub block_bytes: u64,
    /// The interval between snapshots of a raft group that has new entries. Overrides the default
    /// in `core::snapshot`. A random jitter of up to one more interval is added.
    pub snapshot_every: Option<Duration>,
    /// The interval at which a store is synced and reclaims space, overriding the default.
    pub sync_every: Option<Duration>,
    /// `true` to sync the store of an unreplicated stream in every call that changes it.
    pub sync_always: bool,
    /// `true` to tell a client the class of the error when the write of an unreplicated stream or
    /// consumer fails. Otherwise there is no response.
    pub answers_failed_writes: bool,
}

impl Settings {
    /// Creates the default settings for a server of a cluster.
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
            answers_failed_writes: true,
        }
    }

    /// Returns `true` if there are other servers.
    pub fn is_clustered(&self) -> bool {
        self.servers.len() > 1
    }
}
