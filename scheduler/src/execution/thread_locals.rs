//! The sharing of thread-locals between the test's thread and the workers that its runtime was given.
//!
//! On their one thread, the test and its tasks all see the same thread-locals. So the values move to whichever of
//! them runs, and a test that sets a `tracing` subscriber passes with workers too. If it still fails, that is for a
//! race. On one thread, no value can change in the middle of another poll, so such an execution ends without a result.

use super::Execution;
use super::threads::Pause;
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
            return;
        }
        if let Some(party_idx) = self.party_idx(me) {
            self.check_values(party_idx);
            if party_idx == 0 && pause == Pause::Blocks {
                self.sharing.parties[0].poll = Poll::NotBegun;
            }
        }
        let Some(next_idx) = self.party_idx(next) else {
            return;
        };
        self.move_values_to(next_idx);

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

    fn add_party(&mut self, thread: usize, poll: Poll) {
        let party = ThreadLocals::current().map(|block| Party {
            thread,
            block,
            poll,
        });
        self.sharing.parties.extend(party);
    }

    fn party_idx(&self, thread: usize) -> Option<usize> {
        (self.sharing.parties.iter()).position(|party| party.thread == thread)
    }

    fn begins_poll(&self, thread: usize) -> bool {
        (self.party_idx(thread)).is_some_and(|idx| self.sharing.parties[idx].poll == Poll::NotBegun)
    }

    /// Ends the execution if the party that has just run has changed a value beside another poll.
    fn check_values(&mut self, party_idx: usize) {
        if self.sharing.parties[party_idx].poll == Poll::Overlapping
            && (self.sharing.holder).is_some_and(|(block, hash)| self.digest(block) != hash)
        {
            self.stop(Stop::NeedsCurrentThread);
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
