//! Brings back a member that has lost its log, or has only an old copy of it.
//!
//! Raft relies on each member remembering its votes and acknowledgements. A member that may have
//! forgotten them *rejoins* in two stages, much like the recovery of Viewstamped Replication:
//!
//! 1. It ignores raft's messages and asks its peers for their terms and logs. It waits for so many
//!    intact members that every earlier majority includes one of them. A leader that is asked
//!    discards the member's acknowledgements. In a large group, a peer that stays silent may still
//!    count on them or on a vote, so the member also waits until that peer cannot use them.
//! 2. It adopts the highest term and follows the leader. Until it has the best of the reported
//!    logs, it does not campaign, and votes only for a candidate that has that log.
//!
//! A marker in the group's directory keeps the member in these stages across restarts.
//!
//! The member keeps its id. In a group of three, both others must answer. With more than four
//! voters and one silent, it also waits out an election and then needs the leader's answer.
//!
//! A server with an empty directory rejoins the metadata group this way, and then every group
//! assigned to it. It founds a new cluster only if all peers answer that they have never had a
//! leader. A server that the operator has restored founds none, and its answer keeps the others
//! from doing so. Markers in `held/` tell a lost log from a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use raft::eraftpb::{EntryType, Message, MessageType};
use raft::{GetEntriesContext, Progress};
use serde::{Deserialize, Serialize};

use super::machine::{MAX_INFLIGHT, Machine};
use super::options::GroupOptions;
use super::start::founding_entries;
use super::status::Rejoining;
use crate::core::names::ServerId;
use crate::disk::{Vfs, sync_folder};

/// The message type that carries a [`Note`]. Raft never sends this type, and earlier releases
/// ignore it.
const CARRIER: MessageType = MessageType::MsgCheckQuorum;

/// The largest group in which a silent peer can do no harm. With three voters, a rejoining member
/// hears from all. With four, two majorities share a member that has forgotten nothing.
const SMALL_GROUP: usize = 4;

/// The options of a member that has to rejoin its group.
#[derive(Clone, Debug, Default)]
pub struct RejoinOptions {
    /// The servers to ask, in addition to the voters that their answers name.
    pub peers: Vec<ServerId>,
    /// A number that differs between the starts of a member, so that old answers are ignored.
    pub nonce: u64,
    /// `true` to found the group if no peer has ever had a leader.
    pub may_found: bool,
    /// `true` to continue from the best surviving log although a majority of the logs is lost.
    pub accepts_loss: bool,
}

/// Durably marks the member in `folder` as one that has to rejoin its group.
pub(crate) fn mark_rejoining(vfs: &dyn Vfs, folder: &Path) -> io::Result<()> {
    vfs.create_folders(&marker(folder))?;
    sync_folder(vfs, folder)?;
    folder
        .parent()
        .map_or(Ok(()), |parent| sync_folder(vfs, parent))
}

/// Returns `true` if the member in `folder` has to rejoin its group.
pub(crate) fn is_rejoining(vfs: &dyn Vfs, folder: &Path) -> bool {
    vfs.exists(&marker(folder))
}

/// Durably removes the marker of [`mark_rejoining`].
pub(super) fn mark_rejoined(vfs: &dyn Vfs, folder: &Path) -> io::Result<()> {
    vfs.remove_folder(&marker(folder))?;
    sync_folder(vfs, folder)
}

/// A peer's knowledge of its group, as far as [`question`] reveals it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerLog {
    /// The peer is a voter, and has the group's data up to this log index.
    Filled(u64),
    /// The peer is a voter with entries, but has yet to copy lost ones, or its snapshot's messages.
    Copying,
    /// The peer has entries, but no vote. It may still lack the messages.
    Joining,
    /// The peer has never had an entry.
    Unused,
    /// The peer has no entry, but may have had some.
    Lost,
}

/// Returns the message that asks the member `to` for its log. The sender needs no node.
pub(crate) fn question(from: ServerId, to: ServerId, nonce: u64) -> Message {
    Note::Ask { nonce }.message(from.0, to.0)
}

/// Returns the nonce and the content of an answer to [`question`], if `message` is one.
pub(crate) fn answer_in(message: &Message) -> Option<(u64, PeerLog)> {
    let note = (message.get_msg_type() == CARRIER).then_some(&message.context)?;
    let Ok(Note::Answer { nonce, state }) = postcard::from_bytes(note) else {
        return None;
    };
    let log = match (state.end, state.memory) {
        ((_, 0), Memory::Intact) => PeerLog::Unused,
        (_, Memory::Empty) => PeerLog::Lost,
        _ if !state.voters.contains(&message.from) => PeerLog::Joining,
        _ if message.reject => PeerLog::Copying,
        // Earlier releases describe only their log.
        ((_, last_index), _) if message.index == 0 => PeerLog::Filled(last_index),
        _ => PeerLog::Filled(message.index),
    };
    Some((nonce, log))
}

fn marker(folder: &Path) -> PathBuf {
    folder.join("rejoining")
}

/// The term and index of a log's last entry. Raft ranks logs in this order.
type LogEnd = (u64, u64);

#[derive(Debug, Serialize, Deserialize)]
enum Note {
    Ask { nonce: u64 },
    Answer { nonce: u64, state: PeerState },
}

impl Note {
    fn message(&self, from: u64, to: u64) -> Message {
        let encoded = postcard::to_vec(self);
        let mut message = Message {
            to,
            from,
            context: encoded.expect("numbers and sets can be encoded").into(),
            ..Message::default()
        };
        message.set_msg_type(CARRIER);
        message
    }
}

/// The extent to which a member remembers its votes and acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Memory {
    Intact,
    /// The member has a log that may be out of date.
    Partial,
    Empty,
}

/// A member's answer to a rejoining peer.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct PeerState {
    memory: Memory,
    term: u64,
    leader: u64,
    end: LogEnd,
    /// The voters. An empty member lists those that it would found the group with, if any.
    voters: BTreeSet<u64>,
    /// The former voters during a joint membership change.
    outgoing: BTreeSet<u64>,
    /// `true` if the log has a membership change that is not applied.
    is_changing: bool,
}

#[derive(Debug)]
enum Stage {
    Asking(PeerStates),
    /// The member lacks, or has not committed, the log that ends at this position.
    CatchingUp(LogEnd),
    Done,
}

/// The answers that a rejoining member has received.
#[derive(Debug, Default)]
struct PeerStates {
    answers: BTreeMap<u64, PeerState>,
    /// The peers that have answered as empty at some time. They may have founded the group since.
    were_empty: BTreeSet<u64>,
    /// The tick since which a majority of the founders has been empty.
    empty_since: Option<u64>,
    /// The tick after which no campaign that this member has voted in is still open.
    votes_expire: u64,
    /// The peers that have answered after `votes_expire`.
    answered_late: BTreeSet<u64>,
}

/// The rejoin state of a member.
pub(super) struct Rejoin {
    options: RejoinOptions,
    founders: BTreeSet<u64>,
    stage: Stage,
    n_begun: u64,
    /// `true` if the driver has yet to write the marker.
    pub(super) needs_marker: bool,
    /// The nonce of each peer's latest question.
    askers: BTreeMap<u64, u64>,
}

impl Rejoin {
    pub(super) fn new(options: &GroupOptions) -> Self {
        Self {
            options: options.rejoin.clone(),
            founders: options.voters.iter().map(|voter| voter.0).collect(),
            stage: Stage::Done,
            n_begun: 0,
            needs_marker: false,
            askers: BTreeMap::new(),
        }
    }

    /// Returns the number of times that this node has begun to rejoin.
    pub(super) fn n_begun(&self) -> u64 {
        self.n_begun
    }

    fn nonce(&self) -> u64 {
        self.options.nonce.wrapping_add(self.n_begun)
    }
}

impl PeerStates {
    /// Returns the end of the log that contains every committed entry, once the answers prove it.
    fn best_log(&self, me: u64, own: &PeerState, options: &RejoinOptions) -> Option<LogEnd> {
        let all = self.answers.iter().chain([(&me, own)]);
        let (holder, best) = all
            .filter(|(_, state)| state.memory != Memory::Empty && !state.voters.is_empty())
            .max_by_key(|(id, state)| (state.end, state.leader == **id))?;
        let has_answered = |id: &u64| *id == me || self.answers.contains_key(id);

        // A leader that has not been asked may still count this member's lost acknowledgements.
        let mut leaders = self
            .answers
            .values()
            .filter(|state| state.term >= best.term);
        if leaders.any(|state| state.leader != 0 && !has_answered(&state.leader)) {
            return None;
        }
        // The group may have moved on to voters that `best` does not list yet. If all logs are old
        // copies, only a silent peer may know of that. A server that is not known to be restored
        // does not wait for this, because its configured peers may include removed servers.
        let mut memories = self.answers.values().map(|state| state.memory);
        let are_all_old = !options.may_found && memories.all(|memory| memory != Memory::Intact);
        let is_outdated = are_all_old || best.is_changing && best.leader != *holder;
        if is_outdated && !options.peers.iter().all(|peer| has_answered(&peer.0)) {
            return None;
        }

        let is_intact = |id: &u64| {
            let answer = self.answers.get(id);
            answer.is_some_and(|state| state.memory == Memory::Intact)
        };
        let meets_every_majority = |voters: &BTreeSet<u64>| {
            2 * voters.iter().filter(|id| !is_intact(id)).count() <= voters.len()
        };
        let is_proven = [&best.voters, &best.outgoing].into_iter().all(|voters| {
            let is_harmless = voters.len() <= SMALL_GROUP || voters.iter().all(has_answered);
            meets_every_majority(voters) && (is_harmless || self.outvotes_silent_peers(voters))
        });

        // Nothing more can be learnt once every voter has answered. An empty directory may be a
        // disk that is not mounted, though, so only the operator can give up its entries.
        let is_complete = best.voters.iter().chain(&best.outgoing).all(has_answered);
        let mut states = self.answers.values().chain([own]);
        let all_have_logs = states.all(|state| state.memory != Memory::Empty);
        (is_proven || is_complete && (all_have_logs || options.accepts_loss)).then_some(best.end)
    }

    /// Returns `true` if no silent peer can complete a majority of `voters` with a vote or an
    /// acknowledgement that this member has forgotten. Such a campaign has ended by now, and every
    /// majority includes a member that refuses all leaders before one that has been asked.
    fn outvotes_silent_peers(&self, voters: &BTreeSet<u64>) -> bool {
        let term = self.answers.values().map(|state| state.term).max();
        let latest = || {
            let answers = self.answers.iter();
            answers
                .filter(|(id, state)| Some(state.term) == term && self.answered_late.contains(id))
        };
        let witnesses =
            latest().filter(|(id, state)| state.memory == Memory::Intact && voters.contains(id));
        latest().any(|(id, state)| state.leader == *id) && 2 * witnesses.count() >= voters.len()
    }

    /// Returns `true` if the group has never had a leader. Every founder must say so, because a
    /// silent one may hold the only log. With `timeout_ticks`, it is enough that a majority has been
    /// empty for that many ticks.
    fn is_unused(
        &mut self,
        founders: &BTreeSet<u64>,
        now: u64,
        timeout_ticks: Option<u64>,
    ) -> bool {
        let is_unused = |state: &PeerState| state.term <= 1 && state.voters == *founders;
        if !self.answers.values().all(is_unused) {
            return false;
        }

        let n_empty = 1 + self.were_empty.intersection(founders).count();
        if 2 * n_empty > founders.len() {
            self.empty_since.get_or_insert(now);
        }
        let n_answered = founders.iter().filter(|id| self.answers.contains_key(id));
        1 + n_answered.count() == founders.len()
            || self
                .empty_since
                .zip(timeout_ticks)
                .is_some_and(|(since, ticks)| now - since >= ticks)
    }
}

impl Machine {
    /// Enters the first stage: the node stops taking part in raft and asks its peers.
    pub(super) fn begin_rejoin(&mut self) {
        self.rejoin.n_begun += 1;
        self.rejoin.stage = Stage::Asking(PeerStates {
            votes_expire: self.n_ticks() + self.campaign_ticks(),
            ..PeerStates::default()
        });
        self.recovers_until = None;
        self.follow();
        self.ask_peers();
    }

    /// Handles the part of a message that concerns rejoining. Returns `true` if raft must not see
    /// the message.
    pub(super) fn intercept(&mut self, message: &Message) -> bool {
        let kind = message.get_msg_type();
        if kind == CARRIER {
            match postcard::from_bytes(&message.context) {
                Ok(Note::Ask { nonce }) => self.answer_peer(message.from, nonce),
                Ok(Note::Answer { nonce, state }) => self.take_answer(message.from, nonce, state),
                Err(error) => tracing::debug!(%error, "a note of a peer is not understood"),
            }
            return true;
        }

        let raft = &self.node.raft;
        let has_forgotten = self.has_forgotten(message);
        match self.rejoin.stage {
            Stage::Asking(_) => true,
            _ if has_forgotten => {
                tracing::warn!(
                    "a raft log ends at {}, and lacks the entry {} that it had: it is an old copy, \
                     and rejoins",
                    raft.raft_log.last_index(),
                    message.commit
                );
                self.rejoin.needs_marker = true;
                self.begin_rejoin();
                true
            }
            Stage::CatchingUp(wanted) => match kind {
                MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
                    (message.log_term, message.index) < wanted
                }
                MessageType::MsgTimeoutNow => !self.is_intact(),
                _ => false,
            },
            Stage::Done => false,
        }
    }

    /// Adds the term of the entry that it commits to each heartbeat, for [`Self::has_forgotten`].
    /// Raft leaves that field of a heartbeat empty, and ignores it.
    pub(super) fn describe_commits(&self, messages: &mut [Message]) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgHeartbeat {
                (message.log_term, _) = self.end_at(message.commit);
            }
        }
    }

    /// Returns `true` for a heartbeat that commits an entry which this log lacks or has in another
    /// term. A heartbeat commits only entries that this member has acknowledged.
    fn has_forgotten(&self, message: &Message) -> bool {
        let (raft, log) = (&self.node.raft, &self.node.raft.raft_log);
        let is_replaced =
            || message.log_term != 0 && !log.match_term(message.commit, message.log_term);
        message.get_msg_type() == MessageType::MsgHeartbeat
            && message.term >= raft.term
            && message.commit > log.committed
            && (message.commit > log.last_index() || is_replaced())
    }

    /// Returns `true` if the log has everything that this member ever acknowledged.
    pub(super) fn is_intact(&self) -> bool {
        match self.rejoin.stage {
            Stage::Asking(_) => false,
            Stage::CatchingUp(wanted) => self.log_end() >= wanted,
            Stage::Done => true,
        }
    }

    /// Repeats the questions of the first stage, and ends that stage when it can.
    pub(super) fn ask_peers(&mut self) {
        for peer in self.peers_to_ask() {
            let nonce = self.rejoin.nonce();
            self.send_note(peer, &Note::Ask { nonce });
        }
        self.evaluate_answers();
    }

    /// Ends the second stage if the missing entries have been delivered. Returns `true` if it did.
    pub(super) fn finish_rejoin(&mut self) -> bool {
        let Stage::CatchingUp(wanted) = self.rejoin.stage else {
            return false;
        };
        let is_done = self.end_at(self.delivered) >= wanted;
        if is_done {
            self.rejoin.stage = Stage::Done;
        }
        is_done
    }

    pub(super) fn rejoin_status(&self) -> Option<Rejoining> {
        match &self.rejoin.stage {
            Stage::Asking(states) => {
                let having = |wanted: fn(Option<Memory>) -> bool| {
                    let memory = |id: &u64| states.answers.get(id).map(|state| state.memory);
                    let peers = self.peers_to_ask().into_iter();
                    peers
                        .filter(|id| wanted(memory(id)))
                        .map(ServerId)
                        .collect()
                };
                Some(Rejoining::Asking {
                    silent: having(|memory| memory.is_none()),
                    empty: having(|memory| memory == Some(Memory::Empty)),
                })
            }
            Stage::CatchingUp(_) => Some(Rejoining::CatchingUp),
            Stage::Done => None,
        }
    }

    fn peers_to_ask(&self) -> BTreeSet<u64> {
        let Stage::Asking(states) = &self.rejoin.stage else {
            return BTreeSet::new();
        };
        let named = states.answers.values().flat_map(|state| {
            let voters = state.voters.iter().chain(&state.outgoing).copied();
            voters.chain([state.leader])
        });
        let own = self.voters();
        let known = self.rejoin.options.peers.iter().chain(&own).map(|id| id.0);
        named
            .chain(known)
            .filter(|id| *id != 0 && *id != self.node.raft.id)
            .collect()
    }

    fn answer_peer(&mut self, peer: u64, nonce: u64) {
        let is_new = self.rejoin.askers.insert(peer, nonce) != Some(nonce);
        let next = self.node.raft.raft_log.last_index() + 1;
        if is_new && let Some(progress) = self.node.raft.mut_prs().get_mut(peer) {
            *progress = Progress::new(next, MAX_INFLIGHT);
        }

        let state = self.own_state();
        let mut answer = Note::Answer { nonce, state }.message(self.node.raft.id, peer);
        // Earlier releases read only the note, and leave these fields empty.
        (answer.reject, answer.index) = (self.is_copying(), self.reported);
        self.node.raft.msgs.push(answer);
        if is_new {
            // The peer has just started, so it missed this member's own question.
            self.ask_peers();
        }
    }

    /// Returns `true` while this member fetches lost entries, or its state machine has yet to reach
    /// the snapshot. A stream's snapshot has no messages, so the log says nothing about them.
    fn is_copying(&self) -> bool {
        let snapshot_index = match self.node.raft.snap() {
            Some(unwritten) => unwritten.get_metadata().index,
            None => self.view.with(|state| state.snapshot.position.index),
        };
        self.reported < snapshot_index.max(1)
            || matches!(self.rejoin.stage, Stage::CatchingUp(_)) && !self.is_intact()
    }

    fn take_answer(&mut self, peer: u64, nonce: u64, state: PeerState) {
        let (is_current, now) = (nonce == self.rejoin.nonce(), self.n_ticks());
        let Stage::Asking(states) = &mut self.rejoin.stage else {
            return;
        };
        if !is_current {
            return;
        }

        if state.memory == Memory::Empty {
            let is_first = states.were_empty.insert(peer);
            let differs = !state.voters.is_empty() && state.voters != self.rejoin.founders;
            if is_first && self.rejoin.options.may_found && differs {
                tracing::warn!(
                    "s{peer} lists the servers {:?} in `[peers]`, and this server lists {:?}",
                    state.voters,
                    self.rejoin.founders
                );
            }
        }
        if now > states.votes_expire {
            states.answered_late.insert(peer);
        }
        states.answers.insert(peer, state);
        self.evaluate_answers();
    }

    fn evaluate_answers(&mut self) {
        if !matches!(self.rejoin.stage, Stage::Asking(_)) {
            return;
        }
        let (me, own) = (self.node.raft.id, self.own_state());
        let (now, timeout_ticks) = (self.n_ticks(), self.request_timeout_ticks());
        let Rejoin {
            options,
            founders,
            stage: Stage::Asking(states),
            ..
        } = &mut self.rejoin
        else {
            return;
        };

        let may_found = options.may_found && own.memory == Memory::Empty && own.term <= 1;
        if may_found
            && states.is_unused(founders, now, options.accepts_loss.then_some(timeout_ticks))
        {
            self.found();
        } else if let Some(wanted) = states.best_log(me, &own, options) {
            let terms = states.answers.values().map(|state| state.term);
            let term = terms.fold(own.term, u64::max);
            self.rejoin.stage = Stage::CatchingUp(wanted);
            self.node.raft.become_follower(term, 0);
            // The member may have voted in this term, so it casts no further vote in it.
            if self.node.raft.vote == 0 {
                self.node.raft.vote = me;
            }
        }
    }

    /// Appends the entries with which every founder begins its log.
    fn found(&mut self) {
        let voters: Vec<ServerId> = self.rejoin.founders.iter().copied().map(ServerId).collect();
        let raft = &mut self.node.raft;
        raft.become_follower(1, 0);
        let last_index = raft.raft_log.append(&founding_entries(&voters, &[]));
        raft.raft_log.commit_to(last_index);
        self.rejoin.stage = Stage::CatchingUp((1, last_index));
    }

    fn own_state(&self) -> PeerState {
        let raft = &self.node.raft;
        let memory = match raft.raft_log.last_index() {
            _ if self.is_intact() => Memory::Intact,
            0 => Memory::Empty,
            _ => Memory::Partial,
        };
        let members = raft.prs().conf().to_conf_state();
        let has_no_members = members.voters.is_empty();
        let is_founder =
            self.rejoin.options.may_found && (memory == Memory::Empty || raft.term == 1);
        let unapplied =
            raft.raft_log
                .entries(self.delivered + 1, None, GetEntriesContext::empty(false));

        PeerState {
            memory,
            term: raft.term,
            leader: raft.leader_id,
            end: self.log_end(),
            voters: if has_no_members && is_founder {
                self.rejoin.founders.clone()
            } else {
                members.voters.into_iter().collect()
            },
            outgoing: members.voters_outgoing.into_iter().collect(),
            is_changing: unapplied.map_or(true, |entries| {
                let mut kinds = entries.iter().map(|entry| entry.get_entry_type());
                kinds.any(|kind| kind != EntryType::EntryNormal)
            }),
        }
    }

    /// Returns the end of the entries that are durable here or committed.
    fn log_end(&self) -> LogEnd {
        let log = &self.node.raft.raft_log;
        self.end_at(log.persisted.max(log.committed))
    }

    fn end_at(&self, index: u64) -> LogEnd {
        (self.node.raft.raft_log.term(index).unwrap_or(0), index)
    }

    fn send_note(&mut self, to: u64, note: &Note) {
        let message = note.message(self.node.raft.id, to);
        self.node.raft.msgs.push(message);
    }
}

#[cfg(test)]
mod tests {
    use super::{Note, PeerLog, answer_in};

    #[test]
    fn a_voter_of_an_earlier_release_is_judged_by_its_log() {
        // The answer to question 7 from the intact voter 2, whose log ends at index 9 of term 3.
        let note = [1, 7, 0, 3, 2, 3, 9, 2, 1, 2, 0, 0];
        let message = postcard::from_bytes::<Note>(&note).unwrap().message(2, 1);
        assert_eq!(message.context[..], note);
        assert_eq!(answer_in(&message), Some((7, PeerLog::Filled(9))));
    }
}
