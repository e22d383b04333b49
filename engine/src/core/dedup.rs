//! The duplicate window, which maps recently stored message ids to their sequences.
//!
//! The window uses the timestamps of log entries, so every replica expires an id at the same entry.
//! Its size is bounded too, because each stream snapshot contains the window and must fit into one
//! network frame.
//!
//! A repeated id counts as a rejected message (in `clfs`), but the publisher gets the original
//! sequence, marked as a duplicate. The oldest ids are dropped early when the window exceeds 16 MiB
//! (counting 32 extra bytes per id).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The maximum total size of the remembered ids, counting [`ID_BYTES`] extra for each. Beyond that,
/// the oldest ids are evicted early.
const WINDOW_BYTES: usize = 16 << 20;
/// The overhead that is counted per id, in addition to its length.
const ID_BYTES: usize = 32;

/// A remembered message id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remembered {
    /// The message id.
    pub msg_id: String,
    /// The sequence at which the message was stored.
    pub seq: u64,
    /// The time at which the message was stored.
    pub time_ns: u64,
}

/// The message ids in the duplicate window. Invariant: `order` has each id of `by_id` once, oldest
/// first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dedup {
    by_id: BTreeMap<String, u64>,
    order: VecDeque<Remembered>,
    n_bytes: usize,
}

impl Dedup {
    /// Returns the sequence of the message that was stored with this id.
    pub fn seq_of(&self, msg_id: &str) -> Option<u64> {
        self.by_id.get(msg_id).copied()
    }

    /// Records an id, which must not be in the window already.
    pub fn remember(&mut self, msg_id: &str, seq: u64, time_ns: u64) {
        let earlier = self.by_id.insert(msg_id.to_owned(), seq);
        debug_assert_eq!(earlier, None, "a duplicate was stored");
        self.order.push_back(Remembered {
            msg_id: msg_id.to_owned(),
            seq,
            time_ns,
        });
        self.n_bytes += msg_id.len() + ID_BYTES;
        while self.n_bytes > WINDOW_BYTES {
            self.forget_oldest();
        }
    }

    fn forget_oldest(&mut self) {
        let Some(oldest) = self.order.pop_front() else {
            return;
        };
        self.by_id.remove(&oldest.msg_id);
        self.n_bytes -= oldest.msg_id.len() + ID_BYTES;
    }

    /// Evicts the ids that are older than `window`.
    pub fn forget_before(&mut self, now_ns: u64, window: Duration) {
        let window_ns = u64::try_from(window.as_nanos()).unwrap_or(u64::MAX);
        let bound_ns = now_ns.saturating_sub(window_ns);
        while self
            .order
            .front()
            .is_some_and(|oldest| oldest.time_ns < bound_ns)
        {
            self.forget_oldest();
        }
    }

    /// Returns the remembered ids, oldest first.
    pub fn to_vec(&self) -> Vec<Remembered> {
        self.order.iter().cloned().collect()
    }

    /// Rebuilds a window from remembered ids, oldest first.
    pub fn from_vec(remembered: Vec<Remembered>) -> Self {
        let by_id = remembered
            .iter()
            .map(|one| (one.msg_id.clone(), one.seq))
            .collect();
        let n_bytes = remembered
            .iter()
            .map(|one| one.msg_id.len() + ID_BYTES)
            .sum();
        Self {
            by_id,
            order: remembered.into(),
            n_bytes,
        }
    }

    /// Returns the number of remembered ids.
    pub fn n_ids(&self) -> usize {
        self.order.len()
    }
}

#[cfg(test)]
mod tests {
    use super::{Dedup, ID_BYTES, WINDOW_BYTES};
    use std::time::Duration;

    #[test]
    fn an_id_is_remembered_for_the_window_and_no_longer() {
        let window = Duration::from_nanos(10);
        let mut dedup = Dedup::default();
        dedup.remember("a", 1, 100);
        dedup.remember("b", 2, 105);
        dedup.forget_before(110, window);
        assert_eq!((dedup.seq_of("a"), dedup.seq_of("b")), (Some(1), Some(2)));
        dedup.forget_before(111, window);
        assert_eq!((dedup.seq_of("a"), dedup.seq_of("b")), (None, Some(2)));
        assert_eq!(Dedup::from_vec(dedup.to_vec()), dedup);
    }

    #[test]
    fn more_ids_than_a_snapshot_can_hold_push_the_oldest_out() {
        let id = |n: usize| format!("{n:0>100}");
        let n_held = WINDOW_BYTES / (100 + ID_BYTES);
        let mut dedup = Dedup::default();
        (0..n_held + 2).for_each(|n| dedup.remember(&id(n), n as u64, 1));
        assert_eq!(
            (dedup.seq_of(&id(1)), dedup.seq_of(&id(2))),
            (None, Some(2))
        );
        assert_eq!((dedup.to_vec().len(), dedup.by_id.len()), (n_held, n_held));
        assert_eq!(Dedup::from_vec(dedup.to_vec()), dedup);
    }
}
