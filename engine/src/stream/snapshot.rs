//! Takes stream snapshots. The order matters: flush the store, encode the state, then write the
//! snapshot.
//!
//! The raft node refuses to start a snapshot while a peer is catching up, while another snapshot is
//! being written, or if nothing new was applied. A refusal counts as a failure, and after a failure
//! the timer forces the next snapshot.

use std::sync::Arc;

use bytes::Bytes;

use super::Stream;
use super::apply::Failure;
use crate::core::meta::encode;
use crate::core::snapshot::{SnapshotTrigger, Verdict};
use crate::failpoint;
use crate::raft::Node;
use crate::snapshots::{Covered, Schedule};
use crate::store::StoreError;

impl Stream {
    /// Takes a snapshot if one is due. The steps must run in this order: start the snapshot on the
    /// raft node, flush the store (O-28), encode the state (O-21), write the snapshot.
    pub(super) async fn take_snapshot(
        self: &Arc<Self>,
        node: &Node,
        schedule: &mut Schedule,
        occasion: SnapshotTrigger,
    ) -> Result<(), Failure> {
        let Verdict::Take { forced } = schedule.judge(occasion, node, self.covered().clfs) else {
            return Ok(());
        };
        if !self.is_caught_up() {
            return Ok(());
        }

        let checkpoint = match node.checkpoint(forced) {
            Ok(checkpoint) => checkpoint,
            Err(refused) => {
                schedule.failed(&refused.to_string());
                return Ok(());
            }
        };

        if let Err(error) = self.flush().await {
            if crate::mutant!(StopNodeBeforeSettingError) {
                node.stop().await;
            }
            // Report the error before the node stops: handling it transfers leadership, which a
            // stopped node cannot do (O-19).
            return Err(Failure::from(error));
        }

        failpoint!("between_flush_and_encode");
        let (covered, data) = self.encoded_state();
        if let Some(index) = schedule
            .install(&self.context, checkpoint, data, covered)
            .await
        {
            self.raise_floor(index);
        }
        Ok(())
    }

    /// Takes the final snapshot at shutdown, despite earlier snapshot failures or a snapshot in
    /// progress.
    pub(super) async fn take_last_snapshot(&self, node: &Node, schedule: &mut Schedule) {
        let is_wanted = matches!(
            schedule.judge(SnapshotTrigger::Shutdown, node, self.covered().clfs),
            Verdict::Take { .. }
        );
        if !is_wanted || self.member.write_error.is_set() || !self.is_caught_up() {
            return;
        }
        if let Err(error) = self.flush().await {
            self.latch(&Failure::from(error)).await;
            node.stop().await;
            return;
        }
        let (_, data) = self.encoded_state();
        if let Err(error) = node.install_forced(data).await {
            tracing::warn!("stream {}: no last snapshot: {error}", self.name);
        }
    }

    pub(super) async fn flush(&self) -> Result<(), StoreError> {
        let (store, folder) = (self.store.clone(), self.store.folder().to_owned());
        self.context
            .disk
            .run(&folder, move |_vfs| store.flush())
            .await
    }

    fn covered(&self) -> Covered {
        let inner = self.inner.lock();
        Covered {
            index: inner.state.applied(),
            clfs: inner.state.clfs(),
        }
    }

    pub(crate) fn is_caught_up(&self) -> bool {
        self.inner.lock().is_caught_up
    }

    /// Returns the encoded state and the position it covers, read in one critical section.
    fn encoded_state(&self) -> (Covered, Bytes) {
        let inner = self.inner.lock();
        let covered = Covered {
            index: inner.state.applied(),
            clfs: inner.state.clfs(),
        };
        (covered, Bytes::from(encode(&inner.state.snapshot())))
    }
}
