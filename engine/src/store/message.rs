//! The types that a store accepts and returns.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;

use crate::disk::Disk;

/// The policy for making writes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncPolicy {
    /// Sync before each mutating call returns.
    Always,
    /// Sync only when the store is flushed: before a snapshot, before a batch is acknowledged, and
    /// periodically in [`super::Store::sync_pass`].
    OnFlush,
}

/// The configuration of a store.
#[derive(Clone)]
pub struct StoreOptions {
    /// The store's directory, which must contain no other files.
    pub folder: PathBuf,
    /// The disk that holds the directory.
    pub disk: Disk,
    /// The size of a block file, in bytes, after which a new block is started.
    pub block_bytes: u64,
    /// The policy for making writes durable.
    pub sync: SyncPolicy,
    /// The time after which an unused block's file is closed.
    pub idle_after: Duration,
}

impl StoreOptions {
    /// Creates default options: medium-sized blocks that are synced on flush.
    pub fn new(folder: impl AsRef<Path>, disk: Disk) -> Self {
        Self {
            folder: folder.as_ref().to_owned(),
            disk,
            block_bytes: 4 << 20,
            sync: SyncPolicy::OnFlush,
            idle_after: Duration::from_secs(30),
        }
    }
}

/// A message to append to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewMessage<'a> {
    /// The sequence, which must be one more than the store's last sequence.
    pub seq: u64,
    /// The raft index of the entry that carries the message, or 0 in an unreplicated stream.
    pub index: u64,
    /// The publish time, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
    /// The subject, at most 65,535 bytes long.
    pub subject: &'a str,
    /// The encoded headers.
    pub headers: &'a [u8],
    /// The payload.
    pub payload: &'a [u8],
}

/// A message that was read from a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredMessage {
    /// The message's sequence.
    pub seq: u64,
    /// The publish time, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
    /// The message's subject.
    pub subject: String,
    /// The encoded headers.
    pub headers: Bytes,
    /// The payload.
    pub payload: Bytes,
}

/// A summary of a store's contents.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// The number of messages.
    pub messages: u64,
    /// The total size of all subjects, headers and payloads, in bytes.
    pub bytes: u64,
    /// The sequence of the first message, or the last sequence plus one if the store is empty.
    pub first_seq: u64,
    /// The last assigned sequence, even if that message has been removed.
    pub last_seq: u64,
    /// The time of the first message, or 0 if the store is empty.
    pub first_time_ns: u64,
    /// The time of the last remaining message, or 0 if the store is empty.
    pub last_time_ns: u64,
}

/// A summary of a store's messages on one subject.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SubjectTotals {
    /// The number of messages.
    pub messages: u64,
    /// The sequence of the first message, or 0 if there are none.
    pub first_seq: u64,
    /// The sequence of the last message, or 0 if there are none.
    pub last_seq: u64,
}
