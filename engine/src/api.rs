//! Client requests and responses, independent of the wire protocol.
//!
//! A request may be sent to any server, which forwards it if another server must handle it
//! ([`crate::peer`]).

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::core::api_error::ApiError;
use crate::core::config::{ConsumerConfig, StreamConfig};
use crate::core::entry::BatchPart;
use crate::core::names::ServerId;

/// The maximum size of a message (subject, headers and payload), regardless of the stream's own
/// limit.
pub const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// The maximum total size of the messages in one fetch response. A single message may be larger.
pub const FETCH_BYTES_MAX: usize = 16 << 20;
/// The maximum length of a message id in bytes.
pub const MSG_ID_BYTES_MAX: usize = 65_535;

/// Preconditions of a publish. A field that is `None` is not checked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectations {
    /// The expected name of the stream that stores the message.
    pub stream: Option<String>,
    /// The expected last sequence of the stream.
    pub last_seq: Option<u64>,
    /// The expected last sequence on the message's subject; 0 expects no message on that subject.
    pub last_subject_seq: Option<u64>,
    /// The expected id of the stream's last message.
    pub last_msg_id: Option<String>,
}

/// A message to be stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publish {
    /// The message's subject.
    pub subject: String,
    /// The headers, as the client encoded them.
    pub headers: Vec<u8>,
    /// The message's payload.
    pub payload: Vec<u8>,
    /// The id for deduplication. Messages with the same id are stored only once within the stream's
    /// `duplicate_window`.
    pub msg_id: Option<String>,
    /// The preconditions for storing the message.
    pub expect: Expectations,
    /// The message's position in an atomic batch, if it belongs to one.
    pub batch: Option<BatchPart>,
}

impl Publish {
    /// Estimates the bytes that the publish takes in a frame or a log.
    pub(crate) fn estimated_bytes(&self) -> usize {
        const FIXED: usize = 64;
        let texts = [&self.msg_id, &self.expect.stream, &self.expect.last_msg_id];
        let n_text: usize = texts.into_iter().flatten().map(String::len).sum();
        FIXED + n_text + self.subject.len() + self.headers.len() + self.payload.len()
    }
}

/// A selector for the message to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageAt {
    /// The message with this sequence.
    Sequence(u64),
    /// The last message on this subject.
    LastOf(String),
    /// The first message that matches the subject filter, searching from a given sequence.
    Next {
        /// The sequence at which the search starts.
        from: u64,
        /// The subject filter; `None` matches all subjects.
        filter: Option<String>,
    },
}

/// The kind of acknowledgement that a client sends for a delivered message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AckKind {
    /// The message was processed.
    Ack,
    /// The message was not processed: redeliver it after this delay.
    Nak(Duration),
    /// The client is still processing the message: restart the acknowledgement timeout.
    Progress,
    /// Never redeliver the message.
    Term,
}

/// The parameters of a pull request for messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fetch {
    /// The maximum number of messages to return.
    pub batch: u32,
    /// The time to wait for the first message. Zero means no waiting.
    pub expires: Duration,
}

/// A request to a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Create a stream. Repeating the request with the same configuration is not an error.
    StreamCreate(StreamConfig),
    /// Change a stream's configuration, or its number of replicas.
    StreamUpdate(StreamConfig),
    /// Create a stream that already contains these messages. On failure, no stream is created.
    StreamRestore {
        /// The configuration. Its name must not be in use.
        config: StreamConfig,
        /// The messages, in order.
        messages: Vec<Publish>,
    },
    /// Store the messages of a stream that is being restored. The leader of the cluster's metadata
    /// group sends this request to the stream's leader.
    StreamFill {
        /// The stream's name.
        stream: String,
        /// The messages, in order.
        messages: Vec<Publish>,
    },
    /// Delete a stream.
    StreamDelete(String),
    /// Get a stream's state.
    StreamInfo(String),
    /// List the names of all streams.
    StreamNames,
    /// Remove messages from a stream.
    StreamPurge {
        /// The stream's name.
        stream: String,
        /// If set, only messages whose subject matches this filter are removed.
        filter: Option<String>,
        /// The number of newest messages to keep.
        keep: u64,
    },
    /// Move a stream's replicas to the given servers. If the servers are unchanged, rename its raft
    /// group.
    StreamMove {
        /// The stream's name.
        stream: String,
        /// The servers that should hold the replicas.
        peers: Vec<ServerId>,
    },
    /// Transfer a stream's leadership to another member.
    StreamStepDown {
        /// The stream's name.
        stream: String,
        /// The preferred new leader, if any.
        preferred: Option<ServerId>,
    },
    /// Transfer the leadership of the meta layer (the raft group for cluster metadata) to another
    /// server.
    MetaStepDown,
    /// Store a message.
    Publish(Publish),
    /// Read a message.
    MessageGet {
        /// The stream's name.
        stream: String,
        /// The message to read.
        at: MessageAt,
    },
    /// Remove a message.
    MessageDelete {
        /// The stream's name.
        stream: String,
        /// The message's sequence.
        seq: u64,
    },
    /// Create a consumer, or change its configuration.
    ConsumerCreate {
        /// The stream's name.
        stream: String,
        /// The configuration. An ephemeral (non-durable) consumer may leave the name empty.
        config: ConsumerConfig,
    },
    /// Delete a consumer.
    ConsumerDelete {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
    },
    /// Get a consumer's state.
    ConsumerInfo {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
    },
    /// List the names of a stream's consumers.
    ConsumerNames(String),
    /// Rename a consumer's raft group.
    ConsumerRemap {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
    },
    /// Transfer a consumer's leadership to another member.
    ConsumerStepDown {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
    },
    /// Pull messages from a consumer.
    Fetch {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
        /// The batch size and the timeout.
        fetch: Fetch,
    },
    /// Acknowledge a delivered message.
    Ack {
        /// The stream's name.
        stream: String,
        /// The consumer's name.
        consumer: String,
        /// The message's sequence in the stream.
        seq: u64,
        /// The kind of acknowledgement.
        kind: AckKind,
    },
    /// Read a message from the replica that receives the request, even if there is no leader. The
    /// result may be stale.
    MessageGetDirect {
        /// The stream's name.
        stream: String,
        /// The message to read.
        at: MessageAt,
    },
    /// Adds a server to the cluster. It gets a vote once it has caught up.
    ServerAdd {
        /// The new server.
        server: ServerId,
        /// The new server's address for other servers.
        address: String,
    },
    /// Moves all replicas off a server, and then removes it from the cluster.
    ServerRemove {
        /// The leaving server.
        server: ServerId,
        /// The server that should take the replicas.
        heir: Option<ServerId>,
    },
    /// Lists the cluster's servers.
    ServerList,
    /// Brings back an orphaned stream that the receiving server has set aside.
    StreamRecover(String),
    /// Brings back an orphaned stream under another name.
    StreamRecoverAs {
        /// The orphan's name.
        stream: String,
        /// The name of the recovered stream.
        new_name: String,
    },
}

impl Request {
    /// Returns the stream whose messages or state the request reads or changes by name.
    pub(crate) fn stream(&self) -> Option<&str> {
        match self {
            Self::StreamInfo(stream)
            | Self::StreamFill { stream, .. }
            | Self::StreamPurge { stream, .. }
            | Self::StreamStepDown { stream, .. }
            | Self::MessageGet { stream, .. }
            | Self::MessageGetDirect { stream, .. }
            | Self::MessageDelete { stream, .. } => Some(stream),
            _ => None,
        }
    }
}

/// The acknowledgement of a publish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PubAck {
    /// The stream that stored the message.
    pub stream: String,
    /// The message's sequence in that stream.
    pub seq: u64,
    /// `true` if the message is a duplicate and was not stored again.
    pub duplicate: bool,
    /// The number of messages in the atomic batch, if this message was the batch's last.
    pub batch_count: Option<u64>,
}

/// A stream's counters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamTotals {
    /// The number of messages.
    pub messages: u64,
    /// The total size of subjects, headers and payloads.
    pub bytes: u64,
    /// The first sequence.
    pub first_seq: u64,
    /// The last sequence.
    pub last_seq: u64,
    /// The number of consumers.
    pub consumers: u64,
}

/// A raft group as its leader sees it. Lists only the leader if there is no replication.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterInfo {
    /// The group's name; empty if there is no group.
    pub group: String,
    /// The leader.
    pub leader: Option<ServerId>,
    /// The other members. The flag is `true` if the leader has heard from that member recently.
    pub replicas: Vec<(ServerId, bool)>,
}

/// A stream's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamInfo {
    /// The stream's configuration.
    pub config: StreamConfig,
    /// Creation time, nanoseconds since 1970.
    pub created_ns: u64,
    /// The stream's counters.
    pub totals: StreamTotals,
    /// The stream's raft group.
    pub cluster: ClusterInfo,
}

/// A consumer's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerInfo {
    /// The stream's name.
    pub stream: String,
    /// The consumer's configuration.
    pub config: ConsumerConfig,
    /// Creation time, nanoseconds since 1970.
    pub created_ns: u64,
    /// The stream sequence of the last delivered message.
    pub delivered_seq: u64,
    /// The stream sequence up to which all messages are acknowledged.
    pub ack_floor: u64,
    /// The number of messages that are delivered but not acknowledged.
    pub n_ack_pending: u64,
    /// The number of unacknowledged messages that were delivered more than once.
    pub n_redelivered: u64,
    /// The number of waiting fetch requests.
    pub n_waiting: u64,
    /// The number of messages not yet delivered.
    pub n_pending: u64,
    /// The consumer's raft group.
    pub cluster: ClusterInfo,
}

/// A stored message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The message's sequence in its stream.
    pub seq: u64,
    /// The time at which the message was stored, in nanoseconds since 1970.
    pub time_ns: u64,
    /// The message's subject.
    pub subject: String,
    /// The message's headers.
    pub headers: Vec<u8>,
    /// The message's payload.
    pub payload: Vec<u8>,
}

impl Message {
    /// Estimates the bytes that the message takes in a response.
    pub(crate) fn estimated_bytes(&self) -> usize {
        const FIXED: usize = 64;
        FIXED + self.subject.len() + self.headers.len() + self.payload.len()
    }
}

/// A message as a consumer delivers it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery {
    /// The message.
    pub message: Message,
    /// The consumer's sequence number for this delivery.
    pub consumer_seq: u64,
    /// The number of times the message was delivered, including this time.
    pub n_deliveries: u64,
    /// The number of stream sequences after this message.
    pub n_pending: u64,
}

/// The reason why a fetch request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FetchEnd {
    /// The requested number of messages was delivered.
    Full,
    /// No more messages are available, and the request does not wait for more.
    NoMessages,
    /// The request expired.
    Timeout,
    /// Too many fetch requests are already waiting.
    TooManyWaiting,
    /// The consumer was deleted.
    ConsumerDeleted,
    /// The consumer's leader changed.
    LeadershipChange,
    /// The server is shutting down.
    ServerShutdown,
    /// The response reached [`FETCH_BYTES_MAX`]. The next request gets the remaining messages.
    MaxBytes,
}

/// The membership of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerState {
    /// The server was added and has no vote yet.
    Joining,
    /// The server votes and takes replicas.
    Member,
    /// The server's replicas are moving to other servers.
    Leaving,
}

/// A server of the cluster, as the leader of the meta layer sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerInfo {
    /// The server's id.
    pub server: ServerId,
    /// The server's membership.
    pub state: ServerState,
    /// `true` if the leader has heard from the server recently.
    pub is_responsive: bool,
    /// The streams and consumers that have a replica on the server.
    pub replicas: Vec<String>,
}

/// The response to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The request failed.
    Error(ApiError),
    /// The request succeeded and has no result.
    Done,
    /// No response is sent, so the client only sees a timeout.
    Silence,
    /// The number of messages that were removed.
    Removed(u64),
    /// A sorted list of names.
    Names(Vec<String>),
    /// A stream's state.
    Stream(Box<StreamInfo>),
    /// A consumer's state.
    Consumer(Box<ConsumerInfo>),
    /// The message was stored.
    Published(PubAck),
    /// The requested message.
    Message(Message),
    /// The fetched messages, and the reason why the fetch ended.
    Fetched(Vec<Delivery>, FetchEnd),
    /// The cluster's servers, sorted by id.
    Servers(Vec<ServerInfo>),
}
