//! Failure detection by heartbeats (see `liveness`). A table records when each partition
//! was last heard from. A periodic scan finds the silent partitions and queues a *trigger* for
//! each, and a worker then elects new leaders.
//!
//! ```text
//! connections ──refresh──▶ Table ──scan──▶ TimeoutMonitor ──try_send──▶ triggers ──▶ ElectionWorker ──▶ Elector
//! ```
//!
//! The table's guards are leaves of the lock order: nothing is called, sent or awaited while one is
//! held. A key is removed only after its trigger was queued, and only if no frame has arrived since
//! (I-S21).
//!
//! A shard's lock is not re-entrant and blocks the thread, not just the task. The monitor never
//! calls the elector. That could deadlock, because the elector waits for the raft node, whose task
//! also uses the table. Up to four elections run concurrently, each with a time limit, so a stuck
//! election does not delay the others.

mod election;
mod monitor;
mod receiver;
mod table;
mod trigger;

use std::fmt;
use std::sync::Arc;

use interlock_sync::time::Duration;

pub use election::{ElectionFailed, ElectionWorker, Elector};
pub use monitor::{MonitorStatus, TimeoutMonitor};
pub use receiver::{Connection, Receiver, ReceiverStatus};
pub use table::Table;
pub use trigger::{Offer, TriggerQueue, TriggerSender, triggers};

/// A partition of a topic.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Partition {
    /// The topic.
    pub topic: Arc<str>,
    /// The partition's number within the topic.
    pub number: u32,
}

impl Partition {
    /// Creates the id of a partition.
    pub fn new(topic: impl AsRef<str>, number: u32) -> Self {
        Self {
            topic: topic.as_ref().into(),
            number,
        }
    }

    /// Returns `true` for a system topic, for which no leader is elected here.
    pub fn is_internal(&self) -> bool {
        self.topic.starts_with("__")
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic, self.number)
    }
}

/// The intervals and limits of failure detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The interval between a sender's heartbeats.
    pub heartbeat: Duration,
    /// The interval between scans of the table.
    pub scan: Duration,
    /// The duration of silence that counts as a failure.
    pub silence: Duration,
    /// The timeout of an election.
    pub election: Duration,
    /// The maximum number of queued election requests.
    pub max_queued: usize,
    /// The maximum number of concurrent elections.
    pub max_elections: usize,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_secs(10),
            scan: Duration::from_secs(5),
            silence: Duration::from_secs(30),
            election: Duration::from_secs(30),
            max_queued: 1024,
            max_elections: 4,
        }
    }
}
