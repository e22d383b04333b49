//! Tells raft which of its messages the transport has dropped, and which snapshots have arrived.

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, SnapshotStatus};

use super::machine::Machine;

impl Machine {
    /// Reports a dropped message. The leader then probes the peer instead of streaming entries to
    /// it, and does not wait for a dropped snapshot to time out.
    pub(super) fn report_dropped(&mut self, peer: u64, kind: MessageType) {
        if !self.is_leader() || crate::mutant!(TransportReportsNothing) {
            return;
        }
        match kind {
            MessageType::MsgAppend => self.node.report_unreachable(peer),
            MessageType::MsgSnapshot => self.node.report_snapshot(peer, SnapshotStatus::Failure),
            _ => {}
        }
    }

    /// Reports a snapshot as delivered if a heartbeat response shows that the peer has committed
    /// it. A lost acknowledgement then does not cause a second transfer.
    pub(super) fn report_arrived_snapshot(&mut self, response: &Message) {
        let raft = &self.node.raft;
        let has_arrived = response.get_msg_type() == MessageType::MsgHeartbeatResponse
            && response.term == raft.term
            && raft.prs().get(response.from).is_some_and(|progress| {
                progress.state == ProgressState::Snapshot
                    && response.commit >= progress.pending_snapshot
            });
        if has_arrived && self.is_leader() && !crate::mutant!(TransportReportsNothing) {
            self.node
                .report_snapshot(response.from, SnapshotStatus::Finish);
        }
    }
}
