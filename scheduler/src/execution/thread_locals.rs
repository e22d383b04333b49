//! The sharing of thread-locals between the test's thread and the workers that its runtime was given.
//!
//! On their one thread, the test and its tasks all see the same thread-locals. So the values move to whichever of
//! them runs, and a test that sets a `tracing` subscriber passes with workers too. If it still fails, that is for a
//! race. But on one thread no value changes in the middle of another poll, so the outcome tells whether one has, and in
//! which order the polls have used their cells.

use super::Execution;
use super::locks::LockContext;
use super::threads::Pause;
use crate::class::{Class, Owner, Purpose};
use crate::random::mix;
use crate::shared::Stop;
use crate::sys::ThreadLocals;

/// The state of the sharing. It allocates nothing unless the plan asks for it.
#[derive(Default)]
pub(super) struct Sharing {
    /// The test's thread, followed by the workers that are in a poll.
    parties: Vec<Party>,
    /// The block that has the values, and their digest when it got them. That covers what they point to, such as an `Rc`.
    holder: Option<(ThreadLocals, u64)>,
}

/// A thread that may see the values.
struct Party {
    thread: usize,
    block: ThreadLocals,
    poll: Poll,
    /// A hash of the poll's accesses to cells, or 0 before the first.
    accesses: u64,
    /// The digest of the values when `with` has lent one to a closure, until the next call of a cell.
    lent_digest: Option<u64>,
    /// `true` if the poll has changed a value without such a call, as through an `UnsafeCell`.
    has_unseen_access: bool,
    /// The call of an access that takes place once the thread has its turn again.
    due_access: Option<usize>,
    /// The number of the thread's operations at its last access, or at the start of the poll.
    n_operations: u32,
}

/// The state of a task's poll, or of the test function's run up to its next wait.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Poll {
    NotBegun,
    Alone,
    Overlapping,
}

impl Execution {
    /// Makes the thread that builds a runtime the first holder of the values.
    pub(super) fn begin_sharing(&mut self, me: usize) {
        if self.shared.plan.shares_thread_locals && self.sharing.parties.is_empty() {
            self.add_party(me, Poll::Alone);
            self.move_values_to(0);
        }
    }

    /// Notes that a worker is about to poll a task.
    pub(super) fn join_sharing(&mut self, me: usize) {
        if self.is_sharing() {
            self.add_party(me, Poll::NotBegun);
        }
    }

    /// Gives the values back after a poll, since the worker may end and drop what it has.
    pub(super) fn leave_sharing(&mut self, me: usize) {
        if let Some(party_idx @ 1..) = self.party_idx(me) {
            self.check_values(party_idx);
            self.move_values_to(0);
            self.sharing.parties.remove(party_idx);
        }
    }

    #[inline(always)]
    pub(super) fn is_sharing(&self) -> bool {
        self.sharing.holder.is_some()
    }

    /// Passes the values on at a scheduling point.
    #[cold]
    pub(super) fn hand_over(&mut self, me: usize, pause: Pause, next: usize) {
        // A change that is undone before anybody else runs, as the flag of a `RefCell` is, cannot be seen.
        if next == me && pause != Pause::Blocks && !self.begins_poll(me) {
            if let Some(party_idx) = self.party_idx(me) {
                self.make_due_access(party_idx);
            }
            return;
        }
        if let Some(party_idx) = self.party_idx(me) {
            self.check_values(party_idx);
            let waits_for_lock = self.top(me).context != LockContext::None;
            if party_idx == 0 && pause == Pause::Blocks && !waits_for_lock {
                let test = &mut self.sharing.parties[0];
                (test.poll, test.accesses) = (Poll::NotBegun, 0);
                (test.lent_digest, test.has_unseen_access) = (None, false);
            }
        }
        let Some(next_idx) = self.party_idx(next) else {
            return;
        };
        self.move_values_to(next_idx);
        // The others' changes are not this party's.
        if let Some(lent) = &mut self.sharing.parties[next_idx].lent_digest {
            *lent = self.sharing.holder.map_or(0, |(_, digest)| digest);
        }
        self.make_due_access(next_idx);

        let parties = &mut self.sharing.parties;
        if parties[next_idx].poll == Poll::NotBegun {
            parties[next_idx].poll = Poll::Alone;
        }
        let has_begun = |party: &&mut Party| party.poll != Poll::NotBegun;
        if parties.iter_mut().filter(has_begun).count() > 1 {
            for party in parties.iter_mut().filter(has_begun) {
                party.poll = Poll::Overlapping;
            }
        }
    }

    /// Notes a call that may use a thread-local. Returns `true` if the thread must first let others run, so that an
    /// explanation can tell the access from the operation before it.
    #[cold]
    pub(super) fn follow_thread_locals(
        &mut self,
        me: usize,
        callee: &Class,
        caller: usize,
    ) -> bool {
        let frame = *self.top(me);
        let Some(party_idx) = (self.party_idx(me)).filter(|_| frame.is_user || frame.is_logging)
        else {
            return false;
        };
        if !matches!(callee.purpose, Purpose::Cell | Purpose::ThreadLocal) {
            if callee.owner == Owner::User && frame.purpose == Purpose::ThreadLocal {
                self.sharing.parties[party_idx].lent_digest = self.held_digest();
            }
            return false;
        }
        // A thread-local also has a cell of its own, for its state.
        if frame.is_owned {
            self.check_lent_values(party_idx);
            self.sharing.parties[party_idx].lent_digest = None;
        }

        let n_operations = self.threads[me].n_operations;
        let party = &mut self.sharing.parties[party_idx];
        party.due_access = Some(caller);
        let switches = party.n_operations != n_operations
            && frame.is_user
            && frame.context == LockContext::None;
        party.n_operations = n_operations;
        if !switches {
            self.make_due_access(party_idx);
        }
        switches
    }

    fn check_lent_values(&mut self, party_idx: usize) {
        let lent = self.sharing.parties[party_idx].lent_digest;
        if lent.is_some() && lent != self.held_digest() {
            self.sharing.parties[party_idx].has_unseen_access = true;
        }
    }

    fn held_digest(&self) -> Option<u64> {
        self.sharing.holder.map(|(block, _)| self.digest(block))
    }

    fn make_due_access(&mut self, party_idx: usize) {
        let parties = &mut self.sharing.parties;
        let Some(caller) = parties[party_idx].due_access.take() else {
            return;
        };
        let own = mix(parties[party_idx].accesses, caller as u64);
        parties[party_idx].accesses = own;
        let interleaving = &mut self.shared.outcome.thread_locals.interleaving;
        for (idx, other) in parties.iter().enumerate() {
            if idx != party_idx && other.accesses != 0 {
                *interleaving = mix(*interleaving, mix(other.accesses, own));
            }
        }
    }

    fn add_party(&mut self, thread: usize, poll: Poll) {
        let party = ThreadLocals::current().map(|block| Party {
            thread,
            block,
            poll,
            accesses: 0,
            lent_digest: None,
            has_unseen_access: false,
            due_access: None,
            n_operations: self.threads[thread].n_operations,
        });
        self.sharing.parties.extend(party);
    }

    fn party_idx(&self, thread: usize) -> Option<usize> {
        (self.sharing.parties.iter()).position(|party| party.thread == thread)
    }

    fn begins_poll(&self, thread: usize) -> bool {
        (self.party_idx(thread)).is_some_and(|idx| self.sharing.parties[idx].poll == Poll::NotBegun)
    }

    /// Notes whether the party that has just run has changed a value beside another poll. Ends the execution if the
    /// order of its accesses is unknown.
    fn check_values(&mut self, party_idx: usize) {
        self.check_lent_values(party_idx);
        if self.sharing.parties[party_idx].poll == Poll::Overlapping
            && (self.sharing.holder).is_some_and(|(block, hash)| self.digest(block) != hash)
        {
            self.shared.outcome.thread_locals.is_changed = true;
            if self.sharing.parties[party_idx].has_unseen_access {
                self.stop(Stop::NeedsCurrentThread);
            }
        }
    }

    fn move_values_to(&mut self, party_idx: usize) {
        let Some(block) = self.sharing.parties.get(party_idx).map(|it| it.block) else {
            return;
        };
        if let Some((holder, _)) = self.sharing.holder {
            for &(start, end) in self.shared.thread_locals.iter() {
                holder.swap(block, start..end);
            }
        }
        self.sharing.holder = Some((block, self.digest(block)));
    }

    fn digest(&self, block: ThreadLocals) -> u64 {
        let variables = self.shared.thread_locals.iter();
        let words = variables.flat_map(|&(start, end)| block.words(start..end));
        self.heap.digest_from(words.collect())
    }
}
