//! A raft node plus the engine's own rules, without I/O. It takes requests and produces the data to
//! persist, send and deliver.

use std::collections::BTreeMap;

use bytes::Bytes;
use interlock_sync::random::Random;
use raft::eraftpb::{ConfChangeV2, Entry, Message, MessageType};
use raft::{Config, ProgressState, RawNode, SnapshotStatus, StateRole};

use super::appends::is_contiguous;
use super::apply::Backlog;
use super::error::{ChangeError, ProposeError};
use super::log::LogView;
use super::logger::logger;
use super::options::{GroupOptions, Limits, Timing};
use super::rejoin::Rejoin;
use super::status::{Peer, Role, Status};
use crate::core::names::ServerId;
use crate::core::write_error::WriteError;

/// The maximum number of unacknowledged append messages to one peer.
pub(super) const MAX_INFLIGHT: usize = 256;

/// The log position of a proposal. The proposal has succeeded if the entry that is later applied at
/// `index` has this `term`. A different term means that another entry replaced the proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Proposed {
    /// The proposal's index in the log.
    pub index: u64,
    /// The term in which the proposal was appended.
    pub term: u64,
}

/// A raft node plus the engine's own rules for elections and leadership. It does no writes and
/// sends no messages itself.
pub(super) struct Machine {
    pub(super) node: RawNode<LogView>,
    pub(super) view: LogView,
    timing: Timing,
    limits: Limits,
    random: Random,
    n_ticks: u64,
    /// The election timeout in ticks. `timeout_of` holds the term and role for which it was chosen.
    timeout_ticks: usize,
    timeout_of: (u64, StateRole),
    observer: bool,
    /// A leader's request to take over that came too early. The next tick repeats it.
    deferred_transfer: Option<Message>,
    /// The tick of the last message from each server.
    heard: BTreeMap<u64, u64>,
    /// The tick at which each peer was first seen waiting for a snapshot.
    snapshot_since: BTreeMap<u64, u64>,
    /// The tick at which each peer last requested a snapshot.
    pub(super) requests: BTreeMap<u64, u64>,
    /// The tick at which the local state machine last requested a snapshot.
    pub(super) asked: u64,
    /// The index of the last entry that was pushed to the apply queue.
    pub(super) delivered: u64,
    /// The index of the last entry that the state machine has processed. Updated once per iteration
    /// of the driver's loop.
    processed: u64,
    /// Like `processed`, but the snapshot of the node's start counts only once it is restored.
    pub(super) reported: u64,
    pub(super) backlog: Backlog,
    voters: Vec<ServerId>,
    learners: Vec<ServerId>,
    /// Recovery is complete once the entries up to this index have been delivered.
    pub(super) recovers_until: Option<u64>,
    pub(super) rejoin: Rejoin,
    /// `true` from taking a `Ready` until it is handed back to raft.
    pub(super) has_ready_out: bool,
}

impl Machine {
    /// Creates a node on top of a log. The entries up to `applied` count as already delivered.
    pub(super) fn new(
        options: &GroupOptions,
        view: LogView,
        applied: u64,
    ) -> Result<Self, WriteError> {
        let (timing, limits) = (options.timing.clone(), options.limits.clone());
        let config = Config {
            id: options.server.0,
            election_tick: timing.election_ticks.start,
            heartbeat_tick: timing.heartbeat_ticks,
            // Raft's own randomized timeout is unused, so its range has a single value. See `tick`.
            min_election_tick: timing.election_ticks.start,
            max_election_tick: timing.election_ticks.start + 1,
            applied,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: MAX_INFLIGHT,
            check_quorum: true,
            pre_vote: true,
            batch_append: true,
            max_uncommitted_size: limits.uncommitted_bytes,
            max_committed_size_per_ready: limits.committed_bytes_per_turn,
            ..Config::default()
        };

        let commit = view.with(|state| state.hard_state.commit);
        let node = RawNode::new(&config, view.clone(), &logger());
        let node = node.map_err(|error| {
            WriteError::other(format!("open {}: {error}", options.folder.display()))
        })?;

        let owner = format!("{}/{}", options.name, options.server);
        let mut machine = Self {
            node,
            view,
            timing,
            limits,
            random: Random::split(options.seed, &owner),
            n_ticks: 0,
            timeout_ticks: 0,
            timeout_of: (0, StateRole::Follower),
            observer: false,
            deferred_transfer: None,
            heard: BTreeMap::new(),
            snapshot_since: BTreeMap::new(),
            requests: BTreeMap::new(),
            asked: 0,
            delivered: applied,
            processed: applied,
            reported: 0,
            backlog: Backlog::default(),
            voters: Vec::new(),
            learners: Vec::new(),
            recovers_until: Some(commit),
            rejoin: Rejoin::new(options),
            has_ready_out: false,
        };
        machine.refresh_members();
        machine.randomize_timeout();
        Ok(machine)
    }

    pub(super) fn is_leader(&self) -> bool {
        self.node.raft.state == StateRole::Leader
    }

    fn leader(&self) -> Option<ServerId> {
        Some(ServerId(self.node.raft.leader_id)).filter(|leader| leader.0 != 0)
    }

    pub(super) fn set_processed(&mut self, processed: u64) {
        self.reported = processed;
        self.processed = self.processed.max(processed);
        self.backlog.remove_up_to(processed);
    }

    // ---- time ----

    fn randomize_timeout(&mut self) {
        let range = &self.timing.election_ticks;
        let width = u64::try_from(range.len()).unwrap_or(u64::MAX);
        let drawn = usize::try_from(self.random.below(width)).unwrap_or(0);
        self.timeout_ticks = range.start + drawn;
        self.timeout_of = (self.node.raft.term, self.node.raft.state);
    }

    /// Chooses a new election timeout if the term or role has changed.
    fn refresh_timeout(&mut self) {
        if self.timeout_of != (self.node.raft.term, self.node.raft.state) {
            self.randomize_timeout();
        }
    }

    /// Advances time by one tick. On a leader, raft handles the tick.
    ///
    /// On other nodes, this method counts the election timeout itself, for two reasons. The timeout
    /// must derive from the engine's random seed. And an observer (a node that never starts
    /// elections) must still notice that its leader is silent, so that it may vote for another.
    pub(super) fn tick(&mut self) {
        self.n_ticks += 1;
        if let Some(message) = self.deferred_transfer.take() {
            self.step(message);
        }
        if self.is_leader() {
            self.node.tick();
            self.resend_snapshots();
            self.expire_requests();
            self.step_down_if_overrun();
            self.step_down_if_demoted();
        } else {
            self.withdraw_request();
            if self
                .n_ticks
                .is_multiple_of(self.timing.heartbeat_ticks as u64)
            {
                self.ask_peers();
            }
            self.node.raft.election_elapsed += 1;
            let is_due = self.node.raft.election_elapsed >= self.timeout_ticks;
            if is_due && self.may_campaign() {
                self.node.raft.election_elapsed = 0;
                self.randomize_timeout();
                self.ask_for_votes();
            }
        }
        self.refresh_timeout();
    }

    /// Returns `true` if the node may start an election. Raft fails if a non-voter wins one.
    fn may_campaign(&self) -> bool {
        !self.observer && self.node.raft.promotable() && self.is_intact()
    }

    fn ask_for_votes(&mut self) {
        if let Err(error) = self.node.campaign() {
            tracing::debug!(%error, "no campaign");
        }
    }

    /// Steps down if too many entries are uncommitted, so that a leader that can commit takes over.
    fn step_down_if_overrun(&mut self) {
        let raft = &self.node.raft;
        let uncommitted = raft
            .raft_log
            .last_index()
            .saturating_sub(raft.raft_log.committed);
        if uncommitted >= self.limits.uncommitted {
            tracing::warn!(uncommitted, "too much is not committed: stepping down");
            self.follow();
        }
    }

    /// Steps down if this leader has become a learner (a non-voting member). Raft itself would let
    /// it keep leading.
    fn step_down_if_demoted(&mut self) {
        if self.is_leader()
            && !self.node.raft.promotable()
            && self.node.raft.lead_transferee.is_none()
        {
            self.step_down(None);
        }
    }

    /// Marks a snapshot transfer as failed after one election timeout, so that raft sends the
    /// snapshot again. The network reports only some lost messages.
    fn resend_snapshots(&mut self) {
        let waiting: Vec<u64> = self.peers_in_snapshot().collect();
        self.snapshot_since.retain(|peer, _| waiting.contains(peer));
        for peer in waiting {
            let since = *self.snapshot_since.entry(peer).or_insert(self.n_ticks);
            if self.n_ticks - since >= self.timing.election_ticks.start as u64 {
                self.snapshot_since.remove(&peer);
                self.node.report_snapshot(peer, SnapshotStatus::Failure);
            }
        }
    }

    fn peers_in_snapshot(&self) -> impl Iterator<Item = u64> + '_ {
        let progress = self.node.raft.prs().iter();
        progress
            .filter(|(_, progress)| progress.state == ProgressState::Snapshot)
            .map(|(id, _)| *id)
    }

    /// Returns the number of ticks after which a snapshot request counts as withdrawn.
    pub(super) fn request_timeout_ticks(&self) -> u64 {
        self.timing.election_ticks.start as u64
    }

    /// Returns the number of ticks after which a campaign has ended, with a heartbeat as a margin.
    pub(super) fn campaign_ticks(&self) -> u64 {
        (self.timing.election_ticks.end + self.timing.heartbeat_ticks) as u64
    }

    fn was_heard(&self, peer: u64) -> bool {
        let within = 3 * self.timing.heartbeat_ticks as u64;
        self.heard
            .get(&peer)
            .is_some_and(|tick| self.n_ticks - tick <= within)
    }

    // ---- requests ----

    /// Processes a message from another server.
    pub(super) fn step(&mut self, message: Message) {
        if self.intercept(&message) {
            return;
        }
        self.heard.insert(message.from, self.n_ticks);
        self.report_arrived_snapshot(&message);
        let is_refused = match message.get_msg_type() {
            // Refuse appends while the state machine is too far behind.
            MessageType::MsgAppend => {
                let unapplied = self.delivered.saturating_sub(self.processed);
                unapplied >= self.limits.unapplied
                    || self.backlog.is_full()
                    || !is_contiguous(&message)
            }
            MessageType::MsgTimeoutNow => self.observer,
            MessageType::MsgSnapshot => self.is_older_than_requested(&message),
            // The engine's servers never forward these messages.
            MessageType::MsgPropose | MessageType::MsgTransferLeader => true,
            _ => false,
        };
        if is_refused {
            return;
        }
        if self.is_early_transfer(&message) {
            self.deferred_transfer = Some(message.clone());
        }
        if let Err(error) = self.step_tracking_requests(message) {
            tracing::debug!(%error, "a message was not stepped");
        }
        self.refresh_timeout();
    }

    /// Returns `true` for a request to take over that raft may ignore, as it does while a committed
    /// membership change is not applied. The leader asks only once. If raft does start an election,
    /// the repeated request has an old term and no effect.
    fn is_early_transfer(&self, message: &Message) -> bool {
        let raft = &self.node.raft;
        message.get_msg_type() == MessageType::MsgTimeoutNow
            && message.term == raft.term
            && raft.raft_log.applied < raft.raft_log.committed
    }

    /// Appends a proposal to the log, provided that `term` is `None` or the current term (O-38).
    /// The entry is neither durable nor committed yet.
    pub(super) fn propose(
        &mut self,
        term: Option<u64>,
        data: Bytes,
    ) -> Result<Proposed, ProposeError> {
        self.propose_all(term, [data])
    }

    /// Like [`Self::propose`], for all of the entries or none. Returns the position of the last.
    pub(super) fn propose_all(
        &mut self,
        term: Option<u64>,
        entries: impl IntoIterator<Item = Bytes>,
    ) -> Result<Proposed, ProposeError> {
        if !self.is_leader() {
            return Err(ProposeError::NotLeader {
                leader: self.leader(),
            });
        }
        let own_term = self.node.raft.term;
        if term.is_some_and(|term| term != own_term) {
            return Err(ProposeError::StaleTerm { term: own_term });
        }

        let mut message = Message {
            from: self.node.raft.id,
            ..Message::default()
        };
        message.set_msg_type(MessageType::MsgPropose);
        for data in entries {
            if data.len() > self.limits.entry_bytes {
                return Err(ProposeError::TooLarge);
            }
            message.mut_entries().push(Entry {
                data,
                ..Entry::default()
            });
        }
        // Raft panics at an empty proposal.
        if !message.entries.is_empty() {
            self.node
                .raft
                .step(message)
                .map_err(|_dropped| ProposeError::Dropped)?;
        }

        Ok(Proposed {
            index: self.node.raft.raft_log.last_index(),
            term: own_term,
        })
    }

    /// Appends a membership change to the log.
    pub(super) fn change_members(&mut self, change: ConfChangeV2) -> Result<Proposed, ChangeError> {
        if !self.is_leader() {
            return Err(ChangeError::NotLeader {
                leader: self.leader(),
            });
        }
        if self.node.raft.has_pending_conf() {
            return Err(ChangeError::Refused);
        }
        let before = self.node.raft.raft_log.last_index();
        self.node
            .propose_conf_change(Vec::new(), change)
            .map_err(|_dropped| ChangeError::Refused)?;
        // Raft appends an empty entry instead when it rejects a change.
        let index = before + 1;
        if self.node.raft.pending_conf_index != index {
            return Err(ChangeError::Refused);
        }
        Ok(Proposed {
            index,
            term: self.node.raft.term,
        })
    }

    pub(super) fn read_index(&mut self, context: u64) {
        self.node.read_index(context.to_le_bytes().to_vec());
    }

    /// Starts an election now, unless this node is in observer mode, which forbids elections.
    pub(super) fn campaign(&mut self) {
        // Raft asserts that a candidate's log is durable. If the node is shared through a lock,
        // another task may call this method while the log is being written.
        let is_durable = self.node.raft.raft_log.persisted == self.node.raft.raft_log.last_index();
        if is_durable && self.may_campaign() {
            self.ask_for_votes();
            self.refresh_timeout();
        }
    }

    /// Starts a leadership transfer to a peer. Returns `true` if the transfer is in progress.
    pub(super) fn transfer(&mut self, to: ServerId) -> bool {
        if !self.is_leader() || to.0 == self.node.raft.id {
            return false;
        }
        self.node.transfer_leader(to.0);
        self.node.raft.lead_transferee == Some(to.0)
    }

    /// Gives up leadership. Transfers it to `preferred` if that peer is responsive, and otherwise
    /// to the most up-to-date responsive peer. Without such a peer, the node just becomes a
    /// follower. A transfer takes time; use [`Self::follow`] to stop leading at once.
    pub(super) fn step_down(&mut self, preferred: Option<ServerId>) {
        if self.is_leader()
            && !self
                .best_peer(preferred)
                .is_some_and(|peer| self.transfer(ServerId(peer)))
        {
            self.follow();
        }
    }

    fn best_peer(&self, preferred: Option<ServerId>) -> Option<u64> {
        let own = self.node.raft.id;
        let healthy = self
            .voters
            .iter()
            .map(|voter| voter.0)
            .filter(|voter| *voter != own && self.was_heard(*voter));
        healthy.max_by_key(|peer| {
            (
                preferred == Some(ServerId(*peer)),
                self.matched(*peer),
                u64::MAX - peer,
            )
        })
    }

    fn matched(&self, peer: u64) -> u64 {
        self.node
            .raft
            .prs()
            .get(peer)
            .map_or(0, |progress| progress.matched)
    }

    /// Steps down at once if this leader was removed from the group, because raft would panic at
    /// the next commit. Asks an up-to-date peer to take over.
    ///
    /// Returns the messages that the node queued while it led. If they stayed queued, raft would
    /// treat them as a follower's messages and delay them until after the next disk write.
    pub(super) fn step_down_if_removed(&mut self) -> Vec<Message> {
        if !self.is_leader() || self.node.raft.prs().get(self.node.raft.id).is_some() {
            return Vec::new();
        }
        assert!(
            !self.has_ready_out,
            "the role changes between `ready` and `advance`"
        );

        if let Some(heir) = self
            .best_peer(None)
            .filter(|peer| self.matched(*peer) == self.node.raft.raft_log.last_index())
        {
            self.node.raft.send_timeout_now(heir);
        }
        let said = std::mem::take(&mut self.node.raft.msgs);
        self.follow();
        said
    }

    /// Becomes a follower in the same term, with no known leader.
    pub(super) fn follow(&mut self) {
        let term = self.node.raft.term;
        self.node.raft.become_follower(term, 0);
        self.refresh_timeout();
    }

    /// Turns observer mode on or off. An observer follows the leader and votes, but never starts an
    /// election.
    pub(super) fn set_observer(&mut self, observer: bool) {
        self.observer = observer;
        if matches!(
            self.node.raft.state,
            StateRole::Candidate | StateRole::PreCandidate
        ) {
            self.follow();
        }
        self.node.raft.election_elapsed = 0;
    }

    /// Reverts a term and vote that could not be persisted, and drops the pending messages.
    pub(super) fn forget_vote(&mut self) {
        let hard_state = self.view.with(|state| state.hard_state.clone());
        self.node.raft.term = hard_state.term;
        self.node.raft.vote = hard_state.vote;
        self.node.raft.msgs.clear();
    }

    // ---- status ----

    /// Returns the voters. During a membership change (raft's joint configuration), the list has
    /// both the old and the new voters.
    pub(super) fn voters(&self) -> Vec<ServerId> {
        self.voters.clone()
    }

    pub(super) fn learners(&self) -> Vec<ServerId> {
        self.learners.clone()
    }

    /// Reloads the cached voters and learners after raft's membership has changed.
    pub(super) fn refresh_members(&mut self) {
        let members = self.node.raft.prs().conf();
        self.voters = members.voters().ids().iter().map(ServerId).collect();
        self.learners = members.learners().iter().copied().map(ServerId).collect();
        self.voters.sort_unstable();
        self.learners.sort_unstable();
    }

    fn peers(&self) -> impl Iterator<Item = Peer> + '_ {
        let own = self.node.raft.id;
        let others = self
            .node
            .raft
            .prs()
            .iter()
            .filter(move |(id, _)| **id != own && self.is_leader());
        others.map(|(id, progress)| Peer {
            server: ServerId(*id),
            matched: progress.matched,
            heard: self.was_heard(*id),
            needs_snapshot: progress.state == ProgressState::Snapshot,
        })
    }

    /// Returns the highest log index that every responsive peer has stored. Returns `None` if this
    /// node does not lead or no peer responds.
    pub(super) fn min_responsive_match(&self) -> Option<u64> {
        self.peers()
            .filter(|peer| peer.heard)
            .map(|peer| peer.matched)
            .min()
    }

    /// Returns `true` if this node can serve reads: it is the leader and has committed an entry in
    /// its current term.
    pub(super) fn answers_reads(&self) -> bool {
        self.is_leader() && self.node.raft.commit_to_current_term()
    }

    /// Writes the node's state into `status`, except for the fields that the state machine reports.
    pub(super) fn write_status(&self, status: &mut Status) {
        let raft = &self.node.raft;
        let hears_leader = self.leader().is_some_and(|leader| self.was_heard(leader.0));
        status.role = match raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Follower => Role::Follower,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
        };
        status.term = raft.term;
        status.leader = self.leader();
        status.commit = raft.raft_log.committed;
        status.last_index = raft.raft_log.last_index();
        status.snapshot_index = self.view.with(|state| state.snapshot.position.index);
        status.wanted_snapshot = self.wanted_snapshot();
        status.voters.clone_from(&self.voters);
        status.learners.clone_from(&self.learners);
        status.is_changing = raft.has_pending_conf();
        status.peers.clear();
        status.peers.extend(self.peers());
        status.peers.sort_unstable_by_key(|peer| peer.server);
        status.observer = self.observer;
        status.rejoining = self.rejoin_status();
        status.n_rejoins = self.rejoin.n_begun();
        status.current =
            self.is_leader() || (hears_leader && self.processed >= raft.raft_log.committed);
    }

    #[cfg(feature = "shared-lock")]
    pub(super) fn term(&self) -> u64 {
        self.node.raft.term
    }

    pub(super) fn n_ticks(&self) -> u64 {
        self.n_ticks
    }
}
