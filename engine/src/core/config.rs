//! The configuration of streams and consumers, in the form that clients send and the cluster
//! stores.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The policy for a new message when the stream is full.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Discard {
    /// Removes the oldest messages.
    #[default]
    Old,
    /// Rejects the new message.
    New,
}

/// The policy that decides whether acknowledgements remove messages. The stream's limits apply in
/// every case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Retention {
    /// Only the limits remove messages.
    #[default]
    Limits,
    /// A message is removed once every consumer has acknowledged it.
    Interest,
    /// A message is removed once one consumer has acknowledged it.
    WorkQueue,
}

/// A stream's configuration. A limit of `None` means unlimited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StreamConfig {
    /// The stream's name. See [`super::names::refuse_name`] for the rules.
    pub name: String,
    /// The subjects that the stream stores. `*` matches one segment and a final `>` matches the
    /// rest. If empty, the stream's name is used.
    pub subjects: Vec<String>,
    /// Number of replicas.
    pub replicas: u8,
    /// The maximum number of messages.
    pub max_msgs: Option<u64>,
    /// The maximum total size of subjects, headers and payloads.
    pub max_bytes: Option<u64>,
    /// The maximum age of a message.
    pub max_age: Option<Duration>,
    /// The maximum number of messages per subject.
    pub max_msgs_per_subject: Option<u64>,
    /// The maximum size of one message.
    pub max_msg_bytes: Option<u64>,
    /// The policy for new messages once a limit is reached.
    pub discard: Discard,
    /// The policy that decides whether acknowledgements remove messages.
    pub retention: Retention,
    /// The time for which a message id is remembered for deduplication.
    pub duplicate_window: Duration,
    /// `true` if the stream accepts atomic batches.
    pub allow_atomic: bool,
}

impl StreamConfig {
    /// Returns the name under which an update applies only to this configuration: `NAME.DIGEST`.
    /// No stream's name has a dot, so earlier releases answer that the stream is not found.
    pub(crate) fn conditional_name(&self) -> String {
        format!(
            "{}.{:08x}",
            self.name,
            crc32c::crc32c(&super::meta::encode(self))
        )
    }
}

impl Default for StreamConfig {
    fn default() -> Self {
        Self {
            name: String::new(),
            subjects: Vec::new(),
            replicas: 1,
            max_msgs: None,
            max_bytes: None,
            max_age: None,
            max_msgs_per_subject: None,
            max_msg_bytes: None,
            discard: Discard::Old,
            retention: Retention::Limits,
            duplicate_window: Duration::from_secs(120),
            allow_atomic: false,
        }
    }
}

/// The start position of a new consumer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliverPolicy {
    /// At the first message of the stream.
    #[default]
    All,
    /// At the last message of the stream.
    Last,
    /// After the last message of the stream.
    New,
    /// At this sequence.
    FromSequence(u64),
}

/// The policy that determines which messages an acknowledgement covers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AckPolicy {
    /// Each message needs its own acknowledgement.
    #[default]
    Explicit,
    /// An acknowledgement also covers all earlier messages.
    All,
    /// Messages need no acknowledgement.
    None,
}

/// The mode in which a consumer's messages reach the client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DeliverMode {
    /// The client fetches messages.
    #[default]
    Pull,
    /// The server sends messages while a client is subscribed.
    Push,
}

/// A consumer's configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ConsumerConfig {
    /// The consumer's name. See [`super::names::refuse_name`] for the rules.
    pub name: String,
    /// `true` if the consumer outlives its clients. A durable consumer without an inactivity
    /// threshold never expires.
    pub durable: bool,
    /// The number of replicas. With 0, a durable consumer has as many replicas as its stream, and a
    /// non-durable consumer has one.
    pub replicas: u8,
    /// The start position in the stream.
    pub deliver: DeliverPolicy,
    /// The delivery mode: pull or push.
    pub mode: DeliverMode,
    /// The acknowledgement policy.
    pub ack: AckPolicy,
    /// The time to wait for an acknowledgement before redelivering.
    pub ack_wait: Duration,
    /// The acknowledgement timeouts for the first, second, ... delivery; the last one repeats.
    /// Overrides `ack_wait` unless empty.
    pub backoff: Vec<Duration>,
    /// The maximum number of deliveries per message.
    pub max_deliver: Option<u32>,
    /// If set, only messages whose subject matches this filter are delivered.
    pub filter: Option<String>,
    /// The maximum number of unacknowledged messages.
    pub max_ack_pending: u64,
    /// The maximum number of waiting pull requests.
    pub max_waiting: usize,
    /// The idle time after which the consumer is deleted. Zero means the default: 5 s if ephemeral,
    /// never if durable.
    pub inactive_threshold: Duration,
    /// `true` for an internal consumer that a server creates for itself. Such a consumer is not
    /// recorded in the cluster's metadata.
    pub direct: bool,
}

impl Default for ConsumerConfig {
    fn default() -> Self {
        Self {
            name: String::new(),
            durable: false,
            replicas: 0,
            deliver: DeliverPolicy::All,
            mode: DeliverMode::Pull,
            ack: AckPolicy::Explicit,
            ack_wait: Duration::from_secs(30),
            backoff: Vec::new(),
            max_deliver: None,
            filter: None,
            max_ack_pending: 1000,
            max_waiting: 512,
            inactive_threshold: Duration::ZERO,
            direct: false,
        }
    }
}
