//! The log entries of streams and consumers, and their encoding: a version byte, a type tag (the
//! *family* byte), then the entry.
//!
//! An entry names its originating server and proposal, so that the waiting client can be answered.
//! It contains everything needed to apply it, including timestamps.
//!
//! Entries and snapshots of streams and consumers share one encoding: a version byte (1), a type
//! byte, and the value serialized with postcard. The type is `S` or `C` for stream or consumer
//! entries, and `s` or `c` for their snapshots. New enum variants must be appended, never
//! reordered.
//!
//! A replica cannot decode an entry with a wrong length or an unknown version, type byte or enum
//! variant. It treats this as a write error and does not advance its applied index.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

use super::config::{ConsumerConfig, StreamConfig};
use super::names::ServerId;

/// The only encoding version that this build writes and reads.
pub const VERSION: u8 = 1;

/// The size of the stored length prefix of a message id.
pub const ID_LENGTH_BYTES: usize = 2;

/// The server and proposal number of a log entry, which together identify the waiting client.
/// Proposal 0 means that no client is waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The server that proposed the entry.
    pub server: ServerId,
    /// The proposal's number on that server.
    pub proposal: u64,
}

impl Origin {
    /// The origin of an entry that no client waits for.
    pub const NOBODY: Self = Self {
        server: ServerId(0),
        proposal: 0,
    };

    /// Returns `true` if a client waits for the outcome.
    pub fn is_awaited(self) -> bool {
        self.proposal != 0
    }
}

/// A message's position in an atomic batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchPart {
    /// The batch's id.
    pub id: String,
    /// The position in the batch, starting at 1.
    pub seq: u32,
    /// `true` for the last message of the batch.
    pub commit: bool,
}

/// The earlier messages that are removed when a message is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rollup {
    /// All earlier messages on the same subject.
    Subject,
    /// All earlier messages in the stream.
    All,
}

/// A message that is proposed for storage in a stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publish {
    /// The server and proposal that the message came from.
    pub origin: Origin,
    /// The message's subject.
    pub subject: Arc<str>,
    /// The header block as the client sent it; empty if there are no headers.
    pub headers: Bytes,
    /// The message's payload.
    pub payload: Bytes,
    /// The time at which the leader accepted the message.
    pub time_ns: u64,
    /// The message id for deduplication.
    pub msg_id: Option<String>,
    /// If set, the required last sequence of the stream.
    pub expected_last_seq: Option<u64>,
    /// If set, the required last sequence on the subject; 0 requires that there is no message.
    pub expected_last_subject_seq: Option<u64>,
    /// If set, the required id of the last stored message.
    pub expected_last_msg_id: Option<String>,
    /// The earlier messages that this one replaces, if any.
    pub rollup: Option<Rollup>,
    /// The message's position in an atomic batch, if any.
    pub batch: Option<BatchPart>,
}

impl Publish {
    /// Creates a message without preconditions.
    pub fn plain(
        origin: Origin,
        subject: impl AsRef<str>,
        payload: impl Into<Bytes>,
        time_ns: u64,
    ) -> Self {
        Self {
            origin,
            subject: subject.as_ref().into(),
            headers: Bytes::new(),
            payload: payload.into(),
            time_ns,
            msg_id: None,
            expected_last_seq: None,
            expected_last_subject_seq: None,
            expected_last_msg_id: None,
            rollup: None,
            batch: None,
        }
    }

    /// Returns the size that counts towards the stream's limit: everything stored, including the id
    /// and its length prefix.
    pub fn stored_bytes(&self) -> u64 {
        let n_id = self.msg_id.as_ref().map_or(0, String::len);
        (ID_LENGTH_BYTES + n_id + self.subject.len() + self.headers.len() + self.payload.len())
            as u64
    }

    /// Returns the size of the headers and the payload.
    pub fn message_bytes(&self) -> u64 {
        (self.headers.len() + self.payload.len()) as u64
    }
}

/// A log entry of a stream's raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamEntry {
    /// Stores a message.
    Publish(Publish),
    /// Removes one message.
    Remove {
        /// The server and proposal that the entry came from.
        origin: Origin,
        /// The message's sequence.
        seq: u64,
    },
    /// Removes a set of messages.
    Purge {
        /// The server and proposal that the entry came from.
        origin: Origin,
        /// If set, only messages whose subject matches are removed.
        filter: Option<String>,
        /// If set, only messages below this sequence are removed.
        below_seq: Option<u64>,
        /// The number of newest matching messages to keep.
        keep: u64,
    },
    /// Removes messages older than `before_ns`. The leader proposes this, using its own clock.
    Expire {
        /// Nanoseconds since 1970.
        before_ns: u64,
    },
    /// Replaces the stream's configuration.
    Configure(Box<StreamConfig>),
}

/// The kind of acknowledgement for a delivered message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AckKind {
    /// The message was processed.
    Ack,
    /// Redeliver the message after a delay.
    Nak {
        /// The delay in nanoseconds; 0 redelivers immediately.
        delay_ns: u64,
    },
    /// The client is still processing the message: restart the acknowledgement timeout.
    Progress,
    /// Never redeliver the message.
    Term,
}

/// A log entry of a consumer's raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsumerEntry {
    /// Sets the consumer's start position, which the leader computed from the consumer's
    /// `DeliverPolicy`. Only the first such entry has an effect.
    Begin {
        /// The first sequence that may be delivered.
        next_seq: u64,
    },
    /// Offers messages to a client: new messages that match the filter, or messages due for
    /// redelivery.
    Deliver {
        /// The waiting pull request.
        origin: Origin,
        /// Sequences in the stream, in the order of delivery.
        seqs: Vec<u64>,
        /// The time of the offer.
        time_ns: u64,
    },
    /// Applies acknowledgements from clients.
    Acks {
        /// The acknowledgements, in order of arrival.
        acks: Vec<Ack>,
        /// The time at which the acknowledgements arrived.
        time_ns: u64,
    },
    /// Skips the sequences below `first_seq`, which the stream has removed.
    Skip {
        /// The first sequence that may still be delivered.
        first_seq: u64,
    },
    /// Replaces the consumer's configuration.
    Configure(Box<ConsumerConfig>),
}

/// One acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ack {
    /// The client that waits for a confirmation, if any.
    pub origin: Origin,
    /// The message's sequence in the stream.
    pub stream_seq: u64,
    /// The kind of acknowledgement.
    pub kind: AckKind,
}

/// An error from decoding an entry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input is empty.
    #[error("the entry is empty")]
    Empty,
    /// The entry has a different encoding version.
    #[error("the entry has version {0}, this build reads version {VERSION}")]
    Version(u8),
    /// The entry's type tag differs from the expected one, as when a stream's entry is decoded as a
    /// consumer's.
    #[error("the entry belongs to family {found}, not {expected}")]
    Family {
        /// The type tag that was read.
        found: u8,
        /// The type tag that was expected.
        expected: u8,
    },
    /// The entry is of an unknown kind, is truncated, or has trailing bytes.
    #[error("the entry cannot be decoded: {0}")]
    Malformed(String),
}

/// An entry or snapshot type whose encoding starts with a version byte and a one-byte type tag.
pub trait Encoded: Serialize + DeserializeOwned {
    /// The byte that identifies this type in the encoding.
    const FAMILY: u8;

    /// Encodes the value.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION, Self::FAMILY];
        postcard::to_extend(self, &mut bytes)
            .expect("numbers, texts and maps of known length can be encoded");
        bytes
    }

    /// Decodes a value.
    ///
    /// # Errors
    /// Fails if the bytes are not a valid encoding of this type in the current version.
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (&version, rest) = bytes.split_first().ok_or(DecodeError::Empty)?;
        if version != VERSION {
            return Err(DecodeError::Version(version));
        }
        let (&found, body) = rest.split_first().ok_or(DecodeError::Empty)?;
        if found != Self::FAMILY {
            return Err(DecodeError::Family {
                found,
                expected: Self::FAMILY,
            });
        }
        match postcard::take_from_bytes(body) {
            Ok((entry, [])) => Ok(entry),
            Ok((_, surplus)) => Err(DecodeError::Malformed(format!(
                "{} bytes behind it",
                surplus.len()
            ))),
            Err(error) => Err(DecodeError::Malformed(error.to_string())),
        }
    }
}

impl Encoded for StreamEntry {
    const FAMILY: u8 = b'S';
}

impl Encoded for ConsumerEntry {
    const FAMILY: u8 = b'C';
}

#[cfg(test)]
mod tests {
    use super::{Ack, AckKind, ConsumerEntry, DecodeError, Encoded, Origin, Publish, StreamEntry};

    #[test]
    fn entries_come_back_as_they_were() {
        let publish =
            StreamEntry::Publish(Publish::plain(Origin::NOBODY, "orders.eu", &b"new"[..], 7));
        assert_eq!(StreamEntry::decode(&publish.encode()), Ok(publish));
        let ack = Ack {
            origin: Origin::NOBODY,
            stream_seq: 1,
            kind: AckKind::Nak { delay_ns: 5 },
        };
        let acks = ConsumerEntry::Acks {
            acks: vec![ack],
            time_ns: 9,
        };
        assert_eq!(ConsumerEntry::decode(&acks.encode()), Ok(acks));
    }

    #[test]
    fn the_unknown_is_an_error_and_no_panic() {
        let bytes = StreamEntry::Expire { before_ns: 1 }.encode();
        assert_eq!(StreamEntry::decode(&[]), Err(DecodeError::Empty));
        assert_eq!(
            StreamEntry::decode(&[2, b'S', 0]),
            Err(DecodeError::Version(2))
        );
        assert_eq!(
            ConsumerEntry::decode(&bytes),
            Err(DecodeError::Family {
                found: b'S',
                expected: b'C'
            })
        );
        let malformed =
            |bytes: &[u8]| matches!(StreamEntry::decode(bytes), Err(DecodeError::Malformed(_)));
        assert!(
            malformed(&[1, b'S', 99]),
            "a kind that this build does not know"
        );
        assert!(malformed(&bytes[..bytes.len() - 1]), "cut off");
        assert!(malformed(&[bytes.as_slice(), &[0]].concat()), "longer");
        for length in 0..64_u8 {
            let noise: Vec<u8> = [1, b'S']
                .into_iter()
                .chain((0..length).map(|n| n.wrapping_mul(151) ^ length))
                .collect();
            let _decoded_or_error = StreamEntry::decode(&noise);
        }
    }
}
