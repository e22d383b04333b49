//! The default order of threads under every [`Policy`] but round robin: a stack, whose top runs.
//!
//! A thread that a decision passes over goes to the bottom, so one deviation starves it for as long as
//! the others have work, and the token of a long execution stays short. This is a delaying scheduler:
//! Emmi, Qadeer and Rakamarić, "Delay-Bounded Scheduling", POPL 2011.
//!
//! A yield of the others, or the end of their slice, would give it the turn. A plan's *hold* keeps it at the bottom for
//! some more time, as if it had lost its processor while they have theirs. Under [`Policy::Oldest`], the hold keeps all
//! threads behind the one that the decision has picked.
//!
//! Replay tokens depend on every rule and number here.

use std::collections::HashSet;
use std::hash::BuildHasherDefault;

use super::clock::REAL_STEP_NS;
use super::objects::AddressHasher;
use crate::random::{Random, mix};
use crate::shared::{Plan, Policy};

/// The bounds of a time slice. It halves whenever it runs out, since the threads may be polling for a
/// starved one. It starts afresh at a new call site, which shows that they were not.
const SLICE_MAX: u64 = SLICE_STEPS * STEP_COST;
const SLICE_MIN: u64 = 256 * STEP_COST;
/// The number of usual steps in the longest slice.
pub(crate) const SLICE_STEPS: u64 = 2_048;
/// The most times that a plan may double the slice.
pub(crate) const SLICE_SHIFT_MAX: u8 = 9;
/// The parts of a slice that a step uses: usually, shortly after I/O, and while no value changes.
const STEP_COST: u64 = 16;
const IO_STEP_COST: u64 = 1;
const SPIN_STEP_COST: u64 = 16 * STEP_COST;
/// The number of steps that count as shortly after I/O.
const IO_STEPS: u32 = 256;
/// The number of yields that [`Policy::Newest`] ignores. Channels yield a few times before they block.
const IGNORED_YIELDS: u32 = 12;

/// The runnable threads, in the order in which they run by default.
pub(super) struct RunStack {
    policy: Policy,
    random: Random,
    /// The threads, from the bottom.
    threads: Vec<usize>,
    /// The number of threads at the bottom that were passed over. No woken thread goes below them.
    n_demoted: usize,
    /// The length with which a slice starts.
    slice_max: u64,
    slice: u64,
    slice_left: u64,
    n_io_steps_left: u32,
    /// The number of yields since a thread last blocked or was demoted.
    n_yields: u32,
    sites: HashSet<u64, BuildHasherDefault<AddressHasher>>,
    hold: Hold,
}

/// The state of a plan's hold.
#[derive(Default)]
struct Hold {
    held: Option<Held>,
    /// `true` once a turn would have ended without the hold.
    is_running: bool,
    /// `true` if one has just ended after the hold's time.
    was_too_short: bool,
    /// The time that all holds of the execution still have.
    left_ns: u64,
    /// The virtual time of the last step.
    now_ns: u64,
}

/// The threads that a decision has passed over, until one of them runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Held {
    One(usize),
    AllBut(usize),
}

/// Returns the `slice_shift` with which a thread that was passed over waits for about `delay_ns` of real time.
pub(crate) fn slice_shift_for(delay_ns: u64) -> u8 {
    let n_slices = delay_ns / REAL_STEP_NS / SLICE_STEPS;
    n_slices
        .checked_ilog2()
        .map_or(0, |shift| shift.min(SLICE_SHIFT_MAX.into()) as u8)
}

impl RunStack {
    pub(super) fn new(plan: &Plan) -> RunStack {
        let slice_max = SLICE_MAX << plan.slice_shift;
        RunStack {
            policy: plan.policy,
            random: Random(mix(plan.seed, 3)),
            threads: Vec::new(),
            n_demoted: 0,
            slice_max,
            slice: slice_max,
            slice_left: slice_max,
            n_io_steps_left: 0,
            n_yields: 0,
            sites: HashSet::default(),
            hold: Hold {
                left_ns: u64::from(plan.hold_us) * 1_000,
                ..Hold::default()
            },
        }
    }

    /// Returns `true` if a thread waits only because of the hold.
    pub(super) fn is_holding(&self) -> bool {
        self.hold.is_running && self.hold.left_ns > 0
    }

    pub(super) fn forgo_hold(&mut self) {
        self.hold = Hold::default();
    }

    /// Counts a step to the hold. Returns `true` if a longer one would have changed the order at this step.
    pub(super) fn spend_hold(&mut self, now_ns: u64) -> bool {
        let hold = &mut self.hold;
        let passed_ns = now_ns.saturating_sub(std::mem::replace(&mut hold.now_ns, now_ns));
        if hold.is_running {
            hold.left_ns = hold.left_ns.saturating_sub(passed_ns.max(REAL_STEP_NS));
        }
        std::mem::take(&mut hold.was_too_short)
    }

    /// Returns the threads. The last one runs by default.
    pub(super) fn threads(&self) -> &[usize] {
        &self.threads
    }

    /// Adds the threads that have started or woken since the thread `last` was picked.
    pub(super) fn admit(&mut self, runnable: &[usize], last: usize, test_thread: usize) {
        if runnable.len() == self.threads.len() {
            return;
        }
        // The threads at the top that a woken one does not preempt.
        let mut n_kept = usize::from(self.threads.last() == Some(&last));
        for &thread in runnable {
            if self.threads.contains(&thread) {
                continue;
            }
            let top = self.threads.len();
            let is_test = thread == test_thread;
            let position = match self.policy {
                Policy::Newest if !is_test => top - n_kept,
                Policy::Oldest if !is_test => self.n_demoted,
                Policy::Shuffled if !is_test || self.random.one_in(4) => {
                    self.n_demoted + self.random.below(top - self.n_demoted + 1)
                }
                _ => top,
            };
            n_kept += usize::from(is_test);
            self.threads.insert(position, thread);
        }
    }

    /// Removes a thread that blocks or ends.
    pub(super) fn remove(&mut self, thread: usize) {
        if let Some(position) = self.threads.iter().rposition(|other| *other == thread) {
            self.threads.remove(position);
            self.n_demoted -= usize::from(position < self.n_demoted);
            self.n_yields = 0;
        }
    }

    pub(super) fn note_io(&mut self) {
        if matches!(self.policy, Policy::Newest | Policy::Oldest) {
            self.n_io_steps_left = IO_STEPS;
        }
    }

    pub(super) fn note_yield(&mut self, thread: usize) {
        self.n_yields += 1;
        if self.policy != Policy::Newest || self.n_yields > IGNORED_YIELDS {
            self.end_turn(thread);
        }
    }

    /// Counts a step at a call site to the time slice, and demotes the top thread at its end.
    pub(super) fn count_step(&mut self, site: u64, is_spinning: bool) {
        if self.sites.insert(site) {
            self.slice = self.slice_max;
            self.slice_left = self.slice_max;
        }
        let cost = if self.n_io_steps_left > 0 {
            self.n_io_steps_left -= 1;
            IO_STEP_COST
        } else if is_spinning {
            SPIN_STEP_COST
        } else {
            STEP_COST
        };
        self.slice_left = self.slice_left.saturating_sub(cost);
        if self.slice_left == 0
            && let Some(&top) = self.threads.last()
        {
            // A long slice of work has lasted as long as any hold.
            if self.slice_max > SLICE_MAX && !is_spinning {
                self.release();
            }
            self.end_turn(top);
            self.slice = (self.slice / 2).max(SLICE_MIN);
            // A slice of a fixed length could always end while a loop holds its lock.
            self.slice_left = self.slice + self.random.next() % SLICE_MIN;
        }
    }

    /// Makes a thread the top one, and demotes the one that it replaces.
    pub(super) fn run(&mut self, thread: usize) {
        match self.hold.held {
            Some(Held::One(held)) if held == thread => self.release(),
            Some(Held::AllBut(free)) if free != thread => self.release(),
            _ => {}
        }
        if let Some(&top) = self.threads.last()
            && top != thread
        {
            if self.hold.left_ns > 0 {
                self.hold.held = Some(match self.policy {
                    Policy::Oldest => Held::AllBut(thread),
                    _ => Held::One(top),
                });
            }
            self.demote(top);
            self.remove(thread);
            self.threads.push(thread);
        }
        self.n_demoted = self.n_demoted.min(self.threads.len() - 1);
    }

    /// Demotes a thread, but not below a held one.
    fn end_turn(&mut self, thread: usize) {
        if self.hold.held.is_some() && self.hold.left_ns == 0 {
            self.hold.was_too_short = true;
            self.release();
        }
        self.hold.is_running = self.hold.held.is_some();
        if self.hold.held != Some(Held::AllBut(thread)) {
            self.demote(thread);
        }
        if let Some(Held::One(held)) = self.hold.held
            && self.threads.contains(&held)
        {
            self.demote(held);
        }
    }

    fn release(&mut self) {
        (self.hold.held, self.hold.is_running) = (None, false);
    }

    fn demote(&mut self, thread: usize) {
        self.remove(thread);
        self.threads.insert(0, thread);
        self.n_demoted += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the stack after thread 1 has woken threads 2 and 3. Thread 0 is the test's.
    fn after_two_wakes(policy: Policy) -> RunStack {
        let mut stack = RunStack::new(&Plan {
            policy,
            ..Plan::default()
        });
        for runnable in [&[1][..], &[1, 2], &[1, 2, 3]] {
            stack.admit(runnable, 1, 0);
        }
        stack
    }

    #[test]
    fn each_policy_has_its_place_for_a_woken_thread() {
        assert_eq!(after_two_wakes(Policy::Newest).threads(), [2, 3, 1]);
        assert_eq!(after_two_wakes(Policy::Oldest).threads(), [3, 2, 1]);
        assert_eq!(after_two_wakes(Policy::Eager).threads(), [1, 2, 3]);
    }

    #[test]
    fn a_thread_that_was_passed_over_stays_below_later_ones() {
        let mut stack = after_two_wakes(Policy::Oldest);
        stack.run(2);
        stack.admit(&[0, 1, 2, 3, 4], 2, 0);
        assert_eq!(stack.threads(), [1, 4, 3, 2, 0]);
    }

    #[test]
    fn a_hold_outlasts_yields_until_its_steps_or_its_time_have_passed() {
        for (step_ns, n_outlasted) in [(0, 50), (1_000, 10)] {
            let mut stack = RunStack::new(&Plan {
                policy: Policy::Eager,
                hold_us: 10,
                ..Plan::default()
            });
            stack.admit(&[0, 1, 2], 0, 0);
            stack.run(1);
            let last_yield = (1..100).find(|n| {
                assert_eq!(stack.threads()[0], 2);
                stack.note_yield(stack.threads()[2]);
                stack.spend_hold(n * step_ns)
            });
            assert_eq!(last_yield, Some(n_outlasted + 1));
            assert_ne!(stack.threads()[0], 2);
        }
    }

    #[test]
    fn only_a_loop_uses_up_its_slice() {
        let mut stack = after_two_wakes(Policy::Newest);
        (0..10_000).for_each(|site| stack.count_step(site, false));
        assert_eq!(stack.threads(), [2, 3, 1]);
        (0..2_048).for_each(|_| stack.count_step(0, false));
        assert_eq!(stack.threads(), [1, 2, 3]);
    }
}
