//! The frames that servers exchange, and the network that carries them for all groups.

use crate::api::{Request, Response};
use crate::core::names::{GroupName, ServerId};
use crate::core::roster::Roster;

/// A frame between two servers. A network may lose, delay, repeat and reorder frames.
#[derive(Clone, Debug, PartialEq)]
pub enum PeerFrame {
    /// A message of a raft group.
    Raft {
        /// The group.
        group: GroupName,
        /// The message.
        message: Box<raft::eraftpb::Message>,
    },
    /// A proposal forwarded to the group's leader. It gets no response.
    Proposal {
        /// The group.
        group: GroupName,
        /// The entry.
        data: bytes::Bytes,
    },
    /// A client request forwarded to the server that must handle it.
    Request {
        /// The request's number at the sender.
        id: u64,
        /// The request.
        request: Box<Request>,
    },
    /// The response to a forwarded request.
    Response {
        /// The request's number.
        id: u64,
        /// The response.
        response: Box<Response>,
    },
    /// A follower's request for the messages that it lacks after receiving a snapshot.
    CatchupRequest {
        /// The request's number at the sender.
        id: u64,
        /// The stream's name.
        stream: String,
        /// The stream's creation time, which distinguishes streams with the same name.
        created_ns: u64,
        /// The index of the follower's snapshot. The follower wants the messages that were live at
        /// that index.
        index: u64,
        /// The first requested sequence.
        first_seq: u64,
        /// The last requested sequence.
        last_seq: u64,
    },
    /// A chunk of the requested messages, in order. The transfer is complete once `next_seq`
    /// exceeds the request's `last_seq`.
    CatchupMessages {
        /// The request's number.
        id: u64,
        /// Encoded messages, each with a checksum ([`crate::stream::catchup`]).
        messages: Vec<bytes::Bytes>,
        /// The first sequence of the next request.
        next_seq: u64,
    },
    /// The sender cannot supply the requested messages, because it lacks the stream or some of the
    /// messages.
    CatchupRefused {
        /// The request's number.
        id: u64,
        /// The reason for the refusal.
        reason: String,
    },
    /// A report that the sender's replica has all messages up to a log index. It is sent to the
    /// group's leader during a membership change. The raft log alone does not show this, because a
    /// snapshot's messages are fetched separately.
    Whole {
        /// The stream's name.
        stream: String,
        /// The group.
        group: GroupName,
        /// The log index up to which the stream is complete.
        applied: u64,
    },
    /// A heartbeat. It shows that the sender is alive, and lists the raft groups that the sender
    /// leads and that include the receiver.
    Heartbeat {
        /// The raft groups that the sender leads, each as its name with partition number 0.
        partitions: Vec<(String, u32)>,
    },
}

/// The response to a follower's request for missing messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatchupAnswer {
    /// A chunk of messages, in order.
    Messages {
        /// Encoded messages.
        messages: Vec<bytes::Bytes>,
        /// The next sequence to request. A value beyond the requested range ends the catch-up.
        next_seq: u64,
    },
    /// The server cannot serve the request.
    Refused(String),
}

/// A network between servers.
pub trait PeerNetwork: Send + Sync + 'static {
    /// Sends a frame. Never blocks; a full queue or a missing connection drops the frame.
    fn send(&self, to: ServerId, frame: PeerFrame) {
        let _is_sent = self.try_send(to, frame);
    }

    /// Returns `true` if a frame sent now could arrive and be answered. If not, the caller need not
    /// wait for a response.
    fn is_reachable(&self, _to: ServerId) -> bool {
        true
    }

    /// Like [`Self::send`], but returns `false` if the frame was dropped and so will never arrive.
    fn try_send(&self, to: ServerId, frame: PeerFrame) -> bool;

    /// Passes on the cluster's record of its servers. The network then connects to the added
    /// servers, and refuses the removed ones and those of other clusters.
    fn set_roster(&self, _roster: Roster) {}

    /// Returns `true` if `server` has shown that its release knows rosters, or `None` if this
    /// network cannot tell.
    fn knows_rosters(&self, _server: ServerId) -> Option<bool> {
        None
    }

    /// Returns `true` if `server` has shown that its release takes the frames of `wire/extension.rs`.
    fn takes_extensions(&self, _server: ServerId) -> bool {
        false
    }
}
