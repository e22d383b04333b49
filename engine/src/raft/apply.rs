//! The apply queue, which delivers committed entries to the state machine in order. The state
//! machine takes all queued items at once.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use interlock_sync::channel::Notify;
use interlock_sync::lock::Mutex;

use crate::core::names::ServerId;

/// The size of the backlog at which a follower refuses new entries.
const BACKLOG_BYTES_MAX: usize = 64 << 20;

/// An item for the state machine to apply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Apply {
    /// A committed entry. A leader's first entry has no data.
    Entry {
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// The proposed data.
        data: Bytes,
    },
    /// A committed membership change that the raft node has already put into effect. The change
    /// occupies a log index but does not affect the state machine.
    Members {
        /// The entry's index.
        index: u64,
        /// The entry's term.
        term: u64,
        /// The voters after the change.
        voters: Vec<ServerId>,
        /// The non-voting members after the change.
        learners: Vec<ServerId>,
    },
    /// A snapshot that replaces all earlier state.
    Snapshot {
        /// The index of the last entry that the snapshot covers.
        index: u64,
        /// The term of the last entry that the snapshot covers.
        term: u64,
        /// The data that a state machine passed to [`super::Checkpoint::install`].
        data: Bytes,
    },
    /// Marks the end of recovery. The queue has now delivered every entry that was known to be
    /// committed at startup. It is delivered again whenever the node has rejoined its group.
    RecoveryDone,
}

impl Apply {
    /// Returns the state machine's applied index after it has applied this item.
    pub fn index(&self) -> Option<u64> {
        match self {
            Self::Entry { index, .. }
            | Self::Members { index, .. }
            | Self::Snapshot { index, .. } => Some(*index),
            Self::RecoveryDone => None,
        }
    }
}

/// The size of the entries that the state machine has received and not processed yet.
#[derive(Default)]
pub(super) struct Backlog {
    /// The last index and the size of each delivery.
    deliveries: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Backlog {
    pub(super) fn add(&mut self, entries: &[raft::eraftpb::Entry]) {
        let Some(last) = entries.last() else { return };
        let n_bytes = entries.iter().map(|entry| entry.data.len()).sum();
        self.deliveries.push_back((last.index, n_bytes));
        self.bytes += n_bytes;
    }

    pub(super) fn remove_up_to(&mut self, processed: u64) {
        while let Some((_, n_bytes)) = self.deliveries.pop_front_if(|(last, _)| *last <= processed)
        {
            self.bytes -= n_bytes;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= BACKLOG_BYTES_MAX
    }
}

#[derive(Default)]
struct QueueState {
    applies: Vec<Apply>,
    is_paused: bool,
    /// `true` if no more items will be pushed.
    is_closed: bool,
    /// `true` if the receiving end, the `ApplyQueue`, has been dropped.
    is_abandoned: bool,
}

/// The state shared by both ends of the queue. No other lock is acquired while `waiting` is locked.
#[derive(Default)]
pub(super) struct ApplyChannel {
    waiting: Mutex<QueueState>,
    changed: Notify,
}

impl ApplyChannel {
    fn change(&self, act: impl FnOnce(&mut QueueState)) {
        act(&mut self.waiting.lock());
        self.changed.notify_one();
    }

    pub(super) fn push(&self, applies: Vec<Apply>) {
        self.change(|waiting| {
            if !waiting.is_abandoned {
                waiting.applies.extend(applies);
            }
        });
    }

    pub(super) fn pause(&self, is_paused: bool) {
        self.change(|waiting| waiting.is_paused = is_paused);
    }

    pub(super) fn close(&self) {
        self.change(|waiting| waiting.is_closed = true);
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.lock().applies.len()
    }
}

/// The state machine's end of the queue. Once this end is dropped, new items are discarded.
pub struct ApplyQueue {
    channel: Arc<ApplyChannel>,
}

impl ApplyQueue {
    pub(super) fn new(channel: Arc<ApplyChannel>) -> Self {
        Self { channel }
    }

    /// Waits until the queue has items and takes them all. Returns `None` once the node is closed
    /// and the queue is empty.
    pub async fn pop_all(&mut self) -> Option<Vec<Apply>> {
        loop {
            if let Some(popped) = self.try_pop_all() {
                return popped;
            }
            // A change between the check and the wait is not missed: `Notify` stores a permit, and
            // only one task waits.
            self.channel.changed.notified().await;
        }
    }

    /// Returns `None` if nothing is available yet, and `Some(None)` if the queue is closed and
    /// empty.
    fn try_pop_all(&mut self) -> Option<Option<Vec<Apply>>> {
        let mut waiting = self.channel.waiting.lock();
        if waiting.is_paused && !waiting.is_closed {
            None
        } else if !waiting.applies.is_empty() {
            Some(Some(std::mem::take(&mut waiting.applies)))
        } else if waiting.is_closed {
            Some(None)
        } else {
            None
        }
    }
}

impl Drop for ApplyQueue {
    fn drop(&mut self) {
        self.channel.change(|waiting| {
            waiting.is_abandoned = true;
            waiting.applies = Vec::new();
        });
    }
}
