//! The status of a node. The node's task publishes a copy, so readers never wait for that task.

use std::fmt;

use crate::core::names::{ServerId, list_servers};

/// The role of a node in its group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// The node follows a leader or waits for one.
    #[default]
    Follower,
    /// The node is requesting votes.
    Candidate,
    /// The node is the leader.
    Leader,
    /// The node was stopped or deleted, or had a write error.
    Closed,
}

/// A leader's view of another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The peer's server id.
    pub server: ServerId,
    /// The index of the last entry that the peer is known to have.
    pub matched: u64,
    /// `true` if a message from the peer arrived within the last three heartbeats.
    pub heard: bool,
    /// `true` if a snapshot is being sent to the peer.
    pub needs_snapshot: bool,
}

/// The progress of a member that has lost its log, or has only an old copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejoining {
    /// The member takes no part in the group until enough intact peers have answered.
    Asking {
        /// The peers that have not answered.
        silent: Vec<ServerId>,
        /// The peers that have no log either.
        empty: Vec<ServerId>,
    },
    /// The member is fetching the entries that it lacks.
    CatchingUp,
}

impl fmt::Display for Rejoining {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CatchingUp => f.write_str("its log is catching up"),
            Self::Asking { silent, empty } if silent.is_empty() && !empty.is_empty() => write!(
                f,
                "its log is lost here and on {}; bring a disk back, or, if any server has the \
                 log, accept the loss with \
                 `interlock-engine folder repair DIR --restored --accept-loss`",
                list_servers(empty)
            ),
            Self::Asking { silent, .. } if silent.is_empty() => {
                f.write_str("its log is new or old, and no peer has a better one yet")
            }
            Self::Asking { silent, .. } => write!(
                f,
                "its log is new or old, and has no vote until it hears from {}",
                list_servers(silent)
            ),
        }
    }
}

/// A node's state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The node's role.
    pub role: Role,
    /// The node's current term.
    pub term: u64,
    /// The current leader, if the node knows one.
    pub leader: Option<ServerId>,
    /// The highest index that the node knows to be committed.
    pub commit: u64,
    /// The highest index that the state machine has reported as applied.
    pub applied: u64,
    /// The index of the last entry in the log.
    pub last_index: u64,
    /// The index of the last entry that the snapshot covers, or 0 if there is no snapshot.
    pub snapshot_index: u64,
    /// The log index that the next snapshot must cover because a follower has requested it. 0 if
    /// there is no request or this node is not the leader.
    pub wanted_snapshot: u64,
    /// The voting members.
    pub voters: Vec<ServerId>,
    /// The non-voting members.
    pub learners: Vec<ServerId>,
    /// `true` if the log may hold a membership change that is not applied yet.
    pub is_changing: bool,
    /// The other members. Empty unless this node is the leader.
    pub peers: Vec<Peer>,
    /// `true` if the node is in observer mode: it follows the leader and votes, but never starts an
    /// election.
    pub observer: bool,
    /// `true` if the node is up to date. A leader always is. A follower must be in contact with the
    /// leader and have processed every entry that it knows to be committed.
    pub current: bool,
    /// The progress of rejoining the group, if the node has lost its log.
    pub rejoining: Option<Rejoining>,
    /// The number of times that the node has begun to rejoin since it started.
    pub n_rejoins: u64,
}

impl Status {
    /// Returns `true` if the node is the leader.
    pub fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    /// Returns `true` if `me` is the only voter. A server votes only once it has the group's data,
    /// so no other may have a copy then, whatever the assignment lists.
    pub(crate) fn is_sole_voter(&self, me: ServerId) -> bool {
        self.voters == [me]
    }
}
