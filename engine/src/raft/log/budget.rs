//! The memory that the caches of all logs on one server share.
//!
//! The total is an estimate that guards no other data, so `Relaxed` suffices.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The size of all caches above which committed entries are evicted. Idle groups therefore never
/// hold more than this.
pub(in crate::raft) const COMMITTED_BYTES_MAX: usize = 32 << 20;
/// The size of all caches above which every written entry is evicted.
pub(super) const TOTAL_BYTES_MAX: usize = 64 << 20;

/// One cache's part of the server's total. Dropping the share returns it.
#[derive(Debug, Default)]
pub(super) struct Share {
    total: Arc<AtomicUsize>,
    bytes: usize,
}

impl Share {
    pub(super) fn of(total: Arc<AtomicUsize>) -> Self {
        Self { total, bytes: 0 }
    }

    /// Returns the size of all other caches.
    pub(super) fn others(&self) -> usize {
        self.total.load(Relaxed).saturating_sub(self.bytes)
    }

    pub(super) fn set(&mut self, bytes: usize) {
        self.total
            .fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
        self.bytes = bytes;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.set(0);
    }
}
