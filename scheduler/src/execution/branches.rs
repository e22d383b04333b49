//! The order of futures that one task has joined, with `join!` or `FuturesUnordered`.
//!
//! A *branch* is held back by skipping some of its polls. That happens only where a real one could be
//! slow: after it has had to wait, at a lock, and at any other operation of tokio but its first. So
//! branches begin in their order.

use super::Execution;
use super::locks::LockContext;
use crate::class::{Purpose, Role};
use crate::random::mix;
use crate::shared::{Choice, Seen, Stop};
use crate::trace::Detail;

/// For each option of a decision, the number of polls that the branch misses.
const MISSED_POLLS: [u8; 4] = [0, 1, 3, 24];
/// The number of waiting branches that are known. Each has the slot of its address's hash.
const N_SLOTS: usize = 128;

/// A branch whose last poll was pending.
#[derive(Clone, Copy, Default)]
struct Waiting {
    address: usize,
    /// The call site of its last step.
    site: u64,
    n_missed_polls_left: u8,
    /// `true` if its next poll is not skipped again.
    is_owed_poll: bool,
}

/// The waiting branches of an execution.
pub(super) struct Branches([Waiting; N_SLOTS]);

/// The branches that a thread is polling.
#[derive(Clone, Copy, Default)]
pub(super) struct BranchPolls {
    depth: u16,
    /// The number of polls that the innermost one will miss.
    n_missed_polls: u8,
    /// `true` if no executor polls. A test that does so itself expects the future to be ready.
    is_by_hand: bool,
    /// `true` until the innermost branch has had its first operation of tokio.
    is_new: bool,
    /// `true` if a branch was held back during the executor's current poll.
    has_held: bool,
}

impl BranchPolls {
    /// Notes that the thread blocks, as `block_on` does between two polls with one context.
    pub(super) fn end_poll(&mut self) {
        self.has_held = false;
    }
}

impl Branches {
    pub(super) fn new() -> Branches {
        Branches([Waiting::default(); N_SLOTS])
    }

    fn slot(&mut self, address: usize) -> &mut Waiting {
        &mut self.0[mix(address as u64, 0) as usize % N_SLOTS]
    }
}

impl Execution {
    /// Notes a new branch, which may have the address of a dropped one. The address is 0 while the
    /// branch may still move.
    pub(crate) fn add_branch(&mut self, me: usize, address: usize) {
        self.pass_fork_point(me);
        self.end_set_up(me);
        match address {
            0 => self.branches = Branches::new(),
            _ => *self.branches.slot(address) = Waiting::default(),
        }
    }

    /// Begins the poll of a branch. Returns `true` if it is skipped.
    pub(crate) fn holds_branch(&mut self, me: usize, address: usize) -> bool {
        let mut branch = *self.branches.slot(address);
        if branch.address == address && self.is_awaited(me) {
            if !branch.is_owed_poll {
                branch.n_missed_polls_left = self.decide_missed_polls(me, branch.site);
            }
            if branch.n_missed_polls_left > 0 {
                branch.n_missed_polls_left -= 1;
                branch.is_owed_poll = true;
                *self.branches.slot(address) = branch;
                self.threads[me].branch_polls.has_held = true;
                self.hide_details(me, true);
                return true;
            }
        }
        let polls = &mut self.threads[me].branch_polls;
        polls.depth = polls.depth.saturating_add(1);
        polls.is_new = branch.address != address;
        self.hide_details(me, false);
        self.detail(me, Detail::EnterBranch(address));
        false
    }

    /// Ends the poll of a branch that was not skipped.
    pub(crate) fn polled_branch(&mut self, me: usize, address: usize, is_pending: bool) {
        self.detail(me, Detail::LeaveBranch { is_pending });
        let thread = &mut self.threads[me];
        let polls = &mut thread.branch_polls;
        polls.depth = polls.depth.saturating_sub(1);
        let n_missed_polls_left = std::mem::take(&mut polls.n_missed_polls);
        *self.branches.slot(address) = Waiting {
            address: if is_pending { address } else { 0 },
            site: thread.last_site,
            n_missed_polls_left,
            is_owed_poll: n_missed_polls_left > 0,
        };
    }

    /// Returns `true` if the running branch is held back before an operation of tokio.
    pub(super) fn delays_branch(&mut self, me: usize) -> bool {
        let polls = &mut self.threads[me].branch_polls;
        let (depth, is_first) = (polls.depth, std::mem::take(&mut polls.is_new));
        // Newer releases of tokio yield only once they have the lock, so a gap after it opens from here.
        let is_lock = matches!(self.top(me).context, LockContext::Operation(_));
        if depth == 0 || (is_first && !is_lock) || !self.is_awaited(me) {
            return false;
        }
        let n_missed_polls = self.decide_missed_polls(me, self.top(me).site);
        self.threads[me].branch_polls.n_missed_polls = n_missed_polls;
        self.threads[me].branch_polls.has_held |= n_missed_polls > 0;
        n_missed_polls > 0
    }

    fn decide_missed_polls(&mut self, me: usize, site: u64) -> u8 {
        if self.threads[me].batch.settles {
            return 0;
        }
        self.saw(Seen::SHARING);
        self.consider_yield(me, mix(site, Choice::Branch as u64));
        MISSED_POLLS[self.vary(Choice::Branch, me, MISSED_POLLS.len())]
    }

    /// Returns `true` if all that poll the running future only wait while it is not ready.
    fn is_awaited(&self, me: usize) -> bool {
        let thread = &self.threads[me];
        let frames = thread.frames.iter().rev();
        let frames =
            frames.take_while(|frame| !matches!(frame.role, Role::PollsTask | Role::Manages));
        // The macro `join!` has a `poll_fn` too, whose closure polls the branches itself.
        let mut callees = [Purpose::Other; 2];
        for frame in frames.filter(|frame| frame.is_owned || frame.role != Role::None) {
            if frame.purpose == Purpose::Peek && callees[1] != Purpose::Branch {
                return false;
            }
            callees = [frame.purpose, callees[0]];
        }
        !thread.branch_polls.is_by_hand
    }

    /// Notes that a `timeout` elapses. It would have taken a ready result instead, so the execution shows
    /// nothing if a branch has just been held back.
    pub(super) fn note_timeout(&mut self, me: usize) {
        self.saw(Seen::ELAPSED);
        if self.threads[me].branch_polls.has_held {
            self.shared.outcome.is_cut = true;
            self.shared.outcome.is_impossible = true;
            self.stop(Stop::Steps);
        }
    }

    /// Notes a new context for a poll, which tokio or the code under test has made.
    pub(super) fn start_poll(&mut self, me: usize, is_by_user: bool) {
        let frame = *self.top(me);
        let poller = *self.symbols.class(frame.user_call);
        let thread = &mut self.threads[me];
        thread.batch.polls_by_hand = is_by_user;
        match (poller.purpose, poller.role) {
            _ if !is_by_user => thread.branch_polls = BranchPolls::default(),
            // A peek shows in the frames. A future that gives its parts their own wakers passes their
            // wake-ups on.
            _ if frame.purpose == Purpose::Peek => {}
            (Purpose::Peek, _) | (_, Role::Combines | Role::Communicates) => {}
            (purpose, _) => thread.branch_polls.is_by_hand = purpose != Purpose::Executor,
        }
    }
}
