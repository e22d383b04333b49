//! The options for starting a group member: its name, peers, timing and environment.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::time::Duration;
use raft::eraftpb::Message;

use super::rejoin::RejoinOptions;
use crate::core::names::{GroupName, ServerId};
use crate::core::write_error::WriteError;
use crate::disk::Disk;

/// Says if a raft node is owned by one task or shared through a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeHost {
    /// One task owns the node exclusively.
    #[default]
    Actor,
    /// One task runs the node. Other tasks can lock the node through [`super::Node::shared`].
    #[cfg(feature = "shared-lock")]
    SharedLock,
}

/// The timing parameters of a node. The node's own task counts the ticks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The duration of a tick.
    pub tick: Duration,
    /// The number of ticks between a leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// The range of the election timeout, in ticks. A new random timeout is chosen for each term.
    pub election_ticks: Range<usize>,
    /// The time for which a stopping node waits for a disk write in progress. After that, the write
    /// is abandoned.
    pub stop_patience: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            tick: Duration::from_millis(100),
            heartbeat_ticks: 10,
            election_ticks: 40..90,
            stop_patience: Duration::from_secs(2),
        }
    }
}

/// The size and count limits of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The size in bytes at which the log starts a new segment.
    pub segment_bytes: u64,
    /// The total size in bytes of the recent entries that are cached in memory. The nodes on one
    /// [`Disk`] also share a limit of 64 MiB.
    pub recent_bytes: usize,
    /// The number of entries that a compaction keeps for slow followers.
    pub kept_entries: u64,
    /// The maximum backlog of a follower's state machine, in committed entries. At this limit the
    /// follower refuses new entries from the leader, as it does at a backlog of 64 MiB.
    pub unapplied: u64,
    /// The number of uncommitted entries at which a leader steps down.
    pub uncommitted: u64,
    /// The total size in bytes of uncommitted entries at which proposals are dropped.
    pub uncommitted_bytes: u64,
    /// The maximum number of queued messages from other servers. Further messages are dropped.
    pub inbound: usize,
    /// The maximum number of queued proposals. Further proposals are dropped.
    pub proposals: usize,
    /// The maximum size of an entry in bytes.
    pub entry_bytes: usize,
    /// The maximum total size, in bytes, of the committed entries that the state machine receives
    /// from raft in one batch.
    pub committed_bytes_per_turn: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            segment_bytes: 8 << 20,
            recent_bytes: 16 << 20,
            kept_entries: 1024,
            unapplied: 100_000,
            uncommitted: 100_000,
            uncommitted_bytes: 64 << 20,
            inbound: 4096,
            proposals: 16_384,
            // Room for the largest published message, plus its id and its publish preconditions.
            entry_bytes: 9 << 20,
            committed_bytes_per_turn: 4 << 20,
        }
    }
}

/// The options for starting one member of a group.
#[derive(Clone, Debug)]
pub struct GroupOptions {
    /// The group's name.
    pub name: GroupName,
    /// The server that this member runs on.
    pub server: ServerId,
    /// The group's initial voters. Every initial member must pass the same list. Empty for a server
    /// that joins an existing group. Ignored if the directory already has a log.
    pub voters: Vec<ServerId>,
    /// The group's initial non-voting members. Every initial member must pass the same list.
    /// Ignored if the directory already has a log.
    pub learners: Vec<ServerId>,
    /// The member's own directory. It is created if it is missing.
    pub folder: PathBuf,
    /// The choice between a raft node that one task owns and a node that is shared through a lock.
    pub host: NodeHost,
    /// The timing parameters.
    pub timing: Timing,
    /// The size and count limits.
    pub limits: Limits,
    /// The random seed for election timeouts. Members of a group may share a seed, because each
    /// mixes in its server id.
    pub seed: u64,
    /// The index of the last entry that the state machine has applied and persisted. Entries up to
    /// it are not delivered again.
    pub applied: u64,
    /// The snapshot that a new group starts from: an applied index and the encoded state. All
    /// initial voters must have this state. Ignored if the directory already has a log.
    pub snapshot: Option<(u64, Bytes)>,
    /// The options that apply if the member has lost its log.
    pub rejoin: RejoinOptions,
}

impl GroupOptions {
    /// Creates default options: a node that one task owns exclusively, production timing and an
    /// empty state machine.
    pub fn new(name: GroupName, server: ServerId, voters: Vec<ServerId>, folder: PathBuf) -> Self {
        Self {
            name,
            server,
            voters,
            learners: Vec::new(),
            folder,
            host: NodeHost::default(),
            timing: Timing::default(),
            limits: Limits::default(),
            seed: 0,
            applied: 0,
            snapshot: None,
            rejoin: RejoinOptions::default(),
        }
    }
}

/// The transport for raft messages to other servers.
pub trait Network: Send + Sync + 'static {
    /// Sends a message. Never blocks, and the message may be lost.
    fn send(&self, to: ServerId, group: &GroupName, message: Message);

    /// Like [`Self::send`], but returns `false` if the message is known to have been dropped.
    fn try_send(&self, to: ServerId, group: &GroupName, message: Message) -> bool {
        self.send(to, group, message);
        true
    }
}

/// The callbacks through which the rest of the engine handles a node's errors.
pub trait Reactions: Send + Sync + 'static {
    /// Handles a node's first write error. Called once, after the error is recorded and before the
    /// node closes. Permission and out-of-space errors shut the engine down. The implementation
    /// must not block, so it spawns a task for slow work.
    fn on_write_error(&self, group: &GroupName, error: &WriteError);
}

/// The environment that a node runs in.
#[derive(Clone)]
pub struct NodeContext {
    /// The disk that holds the node's directory.
    pub disk: Disk,
    /// The transport to the other members.
    pub network: Arc<dyn Network>,
    /// The handler for write errors.
    pub reactions: Arc<dyn Reactions>,
}
