//! Snapshot requests from followers. A follower requests a newer snapshot when it cannot restore
//! the latest one, because the data that the snapshot refers to is gone.
//!
//! While the request is pending, the follower accepts no entries. The snapshot can therefore
//! replace the follower's log without losing an acknowledged entry. The leader's state machine sees
//! the request in [`super::Status::wanted_snapshot`].

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

use super::machine::Machine;

impl Machine {
    /// Asks the leader for a snapshot that covers the whole local log. Returns `true` if the
    /// request was made.
    pub(super) fn request_snapshot(&mut self) -> bool {
        let has_more = self.node.raft.raft_log.last_index()
            > self.view.with(|state| state.snapshot.position.index);
        self.asked = self.n_ticks();
        // If the log has no entries after the snapshot, the leader would send the same snapshot
        // again.
        has_more && self.node.request_snapshot().is_ok()
    }

    /// Withdraws this node's snapshot request if the state machine has stopped repeating the
    /// request. The node then accepts entries again.
    pub(super) fn withdraw_request(&mut self) {
        if self.n_ticks() - self.asked > self.request_timeout_ticks() {
            self.node.raft.pending_request_snapshot = 0;
        }
    }

    /// Returns `true` if the message's snapshot is older than the snapshot that this node
    /// requested. Such a snapshot must be refused. Raft would accept it if it is above the commit
    /// index, and would then drop later entries that this node has already acknowledged.
    pub(super) fn is_older_than_requested(&self, message: &Message) -> bool {
        message.get_snapshot().get_metadata().index < self.node.raft.pending_request_snapshot
    }

    /// Passes a message to raft. On a leader, also tracks the followers' snapshot requests.
    ///
    /// A waiting follower sends no acknowledgements, so its request counts as an acknowledgement of
    /// its log. Without this rule, a leader that needs the follower for a quorum could never commit
    /// the entries that the snapshot must cover.
    pub(super) fn step_tracking_requests(&mut self, message: Message) -> raft::Result<()> {
        if !self.is_leader() || message.get_msg_type() != MessageType::MsgAppendResponse {
            return self.node.step(message);
        }
        let (peer, was_sent) = (message.from, self.is_sent_snapshot(message.from));
        if message.reject && message.request_snapshot != 0 && message.term == self.node.raft.term {
            self.requests.insert(peer, self.n_ticks());
            if !was_sent && let Some(acknowledgement) = self.acknowledgement_in(&message) {
                self.node.step(acknowledgement)?;
            }
        }
        self.node.step(message)?;
        if was_sent && !self.is_sent_snapshot(peer) {
            self.forget_request(peer);
        }
        Ok(())
    }

    /// Builds an acknowledgement of the follower's whole log from that follower's snapshot request.
    /// Returns `None` unless the follower's last entry is from this leader's term.
    fn acknowledgement_in(&self, request: &Message) -> Option<Message> {
        let raft = &self.node.raft;
        let is_ours = request.log_term == raft.term
            && raft
                .raft_log
                .term(request.reject_hint)
                .is_ok_and(|term| term == raft.term);
        let mut message = Message {
            from: request.from,
            to: request.to,
            term: request.term,
            index: request.reject_hint,
            commit: request.commit,
            ..Message::default()
        };
        message.set_msg_type(MessageType::MsgAppendResponse);
        is_ours.then_some(message)
    }

    fn is_sent_snapshot(&self, peer: u64) -> bool {
        self.node
            .raft
            .prs()
            .get(peer)
            .is_some_and(|progress| progress.state == ProgressState::Snapshot)
    }

    /// Clears a peer's snapshot request. Raft would keep the request until the transport reports
    /// the snapshot as delivered or lost, and would send that peer nothing else.
    fn forget_request(&mut self, peer: u64) {
        self.requests.remove(&peer);
        if let Some(progress) = self.node.raft.mut_prs().get_mut(peer) {
            progress.pending_request_snapshot = 0;
        }
    }

    /// Clears the snapshot requests that were not repeated in time. A waiting follower repeats its
    /// request with each heartbeat. It stops only if it has restarted or no longer needs the
    /// snapshot.
    pub(super) fn expire_requests(&mut self) {
        let timeout_ticks = self.request_timeout_ticks();
        let now = self.n_ticks();
        let expired = self
            .requests
            .iter()
            .filter(|(_, tick)| now - **tick > timeout_ticks);
        let expired: Vec<u64> = expired.map(|(peer, _)| *peer).collect();
        for peer in expired {
            self.forget_request(peer);
        }
    }

    /// Returns the index that a requested snapshot must cover, or 0 if there is no request.
    pub(super) fn wanted_snapshot(&self) -> u64 {
        let progress = self.node.raft.prs().iter().filter(|_| self.is_leader());
        progress
            .map(|(_, progress)| progress.pending_request_snapshot)
            .max()
            .unwrap_or(0)
    }
}
