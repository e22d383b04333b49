//! Requests a newer snapshot when no member has the messages of the current one any more.
//!
//! Meanwhile the replica drops committed entries, because the newer snapshot covers them. A leader
//! cannot request a snapshot, so it transfers leadership first.

use std::sync::Arc;

use interlock_sync::time::{Duration, Instant};

use super::Stream;
use super::apply::Failure;
use crate::raft::Node;

/// The maximum time to wait for a newer snapshot before the stream is recreated.
const LIMIT: Duration = Duration::from_secs(20);

/// A wait for a newer snapshot, which will include the entries committed meanwhile.
pub(super) struct AwaitedSnapshot {
    since: Instant,
    reason: String,
}

impl AwaitedSnapshot {
    /// Starts waiting for a newer snapshot. If `earlier` is set, its start time is kept, so that
    /// repeated failures do not extend the wait.
    pub(super) fn from(earlier: Option<Self>, reason: String) -> Self {
        Self {
            since: earlier.map_or_else(Instant::now, |awaited| awaited.since),
            reason,
        }
    }
}

impl Stream {
    /// Requests a newer snapshot; called periodically. A leader cannot request a snapshot, so it
    /// first steps down to let a member with the messages lead.
    pub(super) async fn request_newer_snapshot(
        self: &Arc<Self>,
        node: &Node,
        awaited: &AwaitedSnapshot,
    ) -> Result<(), Failure> {
        if awaited.since.elapsed() > LIMIT {
            return Err(Failure::Diverged(awaited.reason.clone()));
        }
        if self.member.leads() {
            // A closed node is no longer the leader, so the error is ignored.
            let _closed = node.step_down(None).await;
        }
        node.request_snapshot();
        Ok(())
    }
}
