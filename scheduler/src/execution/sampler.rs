//! The strategies that draw an execution's decisions at random.
//!
//! Most of them run the thread with the highest priority, and differ in when priorities change:
//!
//! - PCT: Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding Bugs",
//!   ASPLOS 2010.
//! - POS: Yuan, Yang and Gu, "Partial Order Aware Concurrency Sampling", CAV 2018.
//! - Pausing a thread before its second lock: Joshi et al., "A Randomized Dynamic Program Analysis
//!   Technique for Detecting Real Deadlocks", PLDI 2009.

use super::stalls::Stalls;
use crate::random::{Random, mix};
use crate::shared::{Choice, Plan, Policy, Strategy};

/// The lowest priority that a thread starts with. Demoted threads get ever lower ones.
const BASE_PRIORITY: u64 = 1 << 32;
/// The number of times that threads are held back before a lock.
const HOLDS_MAX: u32 = 32;
/// The same for one call stack that may lead to a join, and the number of stacks that are told apart.
const JOIN_HOLDS_MAX: u8 = 4;
const N_JOIN_COUNTERS: usize = 32;
/// The numbers of timers that may fire during the first hold: at a finding, and elsewhere. Each later
/// hold gets less.
const AIMED_TIMERS: [u32; 3] = [16, 128, 512];
const NESTED_TIMERS: [u32; 3] = [8, 8, 64];
/// The number of timers that [`Strategy::Lurking`] fires early.
const LURKING_TIMERS: u32 = 512;
/// The number of changes to the order of a run queue after which `Stalls` makes them half as often.
const DENSE_REORDERINGS: usize = 32;
/// The mean lengths of a burst, and the factors by which those of the test's thread are longer.
const BURSTS: [usize; 5] = [4, 8, 16, 64, 256];
const TEST_BURST_FACTORS: [usize; 3] = [1, 32, 256];

/// The random state of one execution.
pub(super) struct Sampler {
    strategy: Strategy,
    policy: Policy,
    pub(super) stalls: Stalls,
    random: Random,
    priorities: Vec<u64>,
    lowest: u64,
    /// The mean number of steps, or of call sites, between two preemptions.
    period: usize,
    /// The mean number of opportunities between two delays.
    delay_period: usize,
    salt: u64,
    /// The mean numbers of opportunities between two overtaking tasks, and between two forced yields.
    task_period: usize,
    yield_period: usize,
    /// The number of polls for which the first task of a run queue is still passed over.
    n_stalls: usize,
    /// `true` if the task that may yield next holds a lock.
    pub(super) yield_is_promising: bool,
    /// The number of times that a joined future was held back.
    n_held_branches: usize,
    /// The number of times that `Stalls` has changed the order of a run queue.
    n_reorderings: usize,
    /// For each thread that is held back, the number of timers that may still fire.
    held: Vec<Option<u32>>,
    n_holds: u32,
    n_early_timers: u32,
    /// The number of holds before a join, by a hash of the call stack. One count for all would be used up
    /// by the other callers of a helper that returns the guard.
    n_holds_before_joins: [u8; N_JOIN_COUNTERS],
}

impl Sampler {
    pub(super) fn new(plan: &Plan) -> Sampler {
        let mut random = Random(plan.seed ^ plan.variant);
        let n_choices = plan.n_choices.max(2) as usize;
        let period = match plan.strategy {
            Strategy::Random => random.among(&[1, 2, 4, 16]),
            // PCT needs d - 1 changes of priority for a bug of depth d. The length of the execution
            // is only an estimate, so they are drawn at a rate, and not at fixed steps.
            Strategy::Pct => (n_choices / random.among(&[1, 2, 3, 5])).max(2),
            Strategy::Bursts => random.among(&BURSTS),
            _ => random.among(&[4, 8, 16, 32, 64]),
        };
        Sampler {
            strategy: plan.strategy,
            policy: plan.policy,
            stalls: Stalls::new(plan.stalls, plan.seed ^ plan.variant),
            priorities: Vec::new(),
            lowest: BASE_PRIORITY,
            period,
            delay_period: random.among(&[2, 8, 32, n_choices]),
            salt: random.next(),
            task_period: random.among(&[1, 2, 4, 16]),
            yield_period: random.among(&[4, 16, 64, usize::MAX]),
            n_stalls: 0,
            yield_is_promising: false,
            n_held_branches: 0,
            n_reorderings: 0,
            held: Vec::new(),
            n_holds: 0,
            n_early_timers: 0,
            n_holds_before_joins: [0; N_JOIN_COUNTERS],
            random,
        }
    }

    /// Starts afresh under another plan, without an allocation.
    pub(super) fn restart(&mut self, plan: &Plan) {
        *self = Sampler {
            priorities: std::mem::take(&mut self.priorities),
            held: std::mem::take(&mut self.held),
            ..Sampler::new(plan)
        };
        for thread in 0..self.priorities.len() {
            self.priorities[thread] = self.new_priority();
        }
    }

    pub(super) fn add_thread(&mut self) {
        let priority = self.new_priority();
        self.priorities.push(priority);
        self.held.push(None);
    }

    /// Notes that a thread holds a lock, and is about to take another at a call site.
    pub(super) fn nests(&mut self, thread: usize, site: u64, is_aimed: bool) {
        let is_held = match self.strategy {
            Strategy::Aimed => is_aimed && !self.random.one_in(8),
            Strategy::Nested => mix(self.salt, site).is_multiple_of(2),
            _ => false,
        };
        if is_held && self.n_holds < HOLDS_MAX {
            self.n_holds += 1;
            let limits = if is_aimed {
                &AIMED_TIMERS
            } else {
                &NESTED_TIMERS
            };
            self.held[thread] = Some(self.random.among(limits).div_ceil(self.n_holds));
        }
    }

    /// Notes that a thread other than the test's is about to take a lock.
    pub(super) fn locks_in_background(&mut self, thread: usize) {
        if self.strategy == Strategy::Lurking && self.n_early_timers > 0 {
            self.held[thread] = Some(0);
        }
    }

    /// Notes that a thread has taken a lock under which it may join another.
    pub(super) fn locks_before_join(&mut self, thread: usize, site: u64) {
        let n_holds =
            &mut self.n_holds_before_joins[mix(self.salt, site) as usize % N_JOIN_COUNTERS];
        if *n_holds < JOIN_HOLDS_MAX {
            *n_holds += 1;
            let n_timers = self.random.among(&NESTED_TIMERS);
            self.held[thread] = Some(n_timers.div_ceil(u32::from(*n_holds)));
        }
    }

    pub(super) fn lets_go(&mut self, thread: usize) {
        self.held[thread] = None;
    }

    fn new_priority(&mut self) -> u64 {
        self.random.next() | BASE_PRIORITY
    }

    /// Notes that a thread is about to take a step at a call site.
    pub(super) fn reaches(&mut self, thread: usize, site: u64, test_thread: usize) {
        let is_demoted = match self.strategy {
            Strategy::Bursts if thread == test_thread => {
                let factor = TEST_BURST_FACTORS[self.salt as usize % TEST_BURST_FACTORS.len()];
                self.random.one_in(factor * self.period)
            }
            Strategy::Pos => {
                self.priorities[thread] = self.new_priority();
                false
            }
            Strategy::Pct | Strategy::Bursts => self.random.one_in(self.period),
            Strategy::Sites => {
                mix(self.salt, site).is_multiple_of(self.period as u64) && !self.random.one_in(4)
            }
            _ => false,
        };
        if is_demoted {
            self.demote(thread);
        }
    }

    /// Notes that a thread has yielded. It usually falls behind all others.
    pub(super) fn yields(&mut self, thread: usize) {
        if self.strategy != Strategy::Pos && !self.has_slow_wakes() && !self.random.one_in(4) {
            self.demote(thread);
        }
    }

    pub(super) fn blocks(&mut self, thread: usize) {
        if self.has_slow_wakes() {
            self.demote(thread);
        }
    }

    /// Returns `true` if this sample emulates idle processors: a yield does nothing there, and a thread that
    /// has slept is slow to go on.
    fn has_slow_wakes(&self) -> bool {
        self.strategy == Strategy::Sites && self.salt.is_multiple_of(2)
    }

    fn demote(&mut self, thread: usize) {
        self.lowest -= 1;
        self.priorities[thread] = self.lowest;
    }

    /// Picks one of the options of a decision.
    pub(super) fn pick(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        match self.strategy {
            Strategy::Given | Strategy::Systematic => default,
            Strategy::Extreme => self.pick_extreme(kind, options, default),
            Strategy::Stalls => self.pick_by_site(kind, options, default),
            _ => self.pick_at_random(kind, options, default),
        }
    }

    /// Orders the tasks of one thread as the policy orders threads.
    fn pick_extreme(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        match (kind, self.policy) {
            (Choice::Task, Policy::Newest | Policy::Eager) => options[options.len() - 1],
            (Choice::Task, Policy::Shuffled) => self.random.among(options),
            (Choice::Batch, policy) => usize::from(policy != Policy::Eager),
            _ => default,
        }
    }

    fn pick_by_site(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        match kind {
            Choice::Run => self.stalls.pick(options).unwrap_or(default),
            Choice::Yield | Choice::Branch if self.stalls.yields() => options[options.len() - 1],
            Choice::Yield | Choice::Branch => default,
            _ if self.stalls.has_one_site() => default,
            // The other decisions have no site. They thin out, so that they last to the test's end.
            _ if self.n_stalls > 0
                || self
                    .random
                    .one_in(1 + self.n_reorderings / DENSE_REORDERINGS) =>
            {
                let picked = self.pick_at_random(kind, options, default);
                self.n_reorderings += usize::from(picked != default);
                picked
            }
            _ => default,
        }
    }

    fn pick_at_random(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        match kind {
            Choice::Wake => self.random.among(options),
            Choice::Task => self.pick_task(options),
            Choice::Branch => self.pick_hold(options),
            Choice::Yield if self.yield_is_promising => {
                let period = if self.holds_threads() {
                    2
                } else {
                    self.yield_period.min(8)
                };
                usize::from(self.random.one_in(period))
            }
            Choice::Yield | Choice::Batch => usize::from(self.random.one_in(self.yield_period)),
            Choice::Run | Choice::Delay => self.pick_thread(options).unwrap_or(default),
        }
    }

    /// Returns the thread that runs next, or `None` to keep the default.
    fn pick_thread(&mut self, threads: &[usize]) -> Option<usize> {
        if self.strategy == Strategy::Random {
            let preempts = self.random.one_in(self.period);
            return preempts.then(|| self.random.among(threads));
        }
        // A thread that is held back runs only if no other can.
        threads
            .iter()
            .copied()
            .max_by_key(|&thread| (self.held[thread].is_none(), self.priorities[thread]))
    }

    pub(super) fn holds_threads(&self) -> bool {
        matches!(self.strategy, Strategy::Nested | Strategy::Aimed)
    }

    /// Holds a joined future back ever more rarely, since each hold makes the task poll all of them again.
    fn pick_hold(&mut self, lengths: &[usize]) -> usize {
        if !self
            .random
            .one_in(self.task_period + self.n_held_branches.pow(2))
        {
            return 0;
        }
        self.n_held_branches += 1;
        self.random.among(lengths)
    }

    fn pick_task(&mut self, positions: &[usize]) -> usize {
        if self.n_stalls > 0 {
            self.n_stalls -= 1;
            return 1;
        }
        if !self.random.one_in(self.task_period) {
            return 0;
        }
        self.n_stalls = self.random.among(&[0, 0, 0, 0, 2, 16]);
        self.random.among(positions)
    }

    /// Fires the next timer, and lets its thread go first, while no thread is held back.
    fn delay_until_held(&mut self, only: Option<usize>, next_timer_ns: Option<u64>) -> u64 {
        let (Some(thread), Some(delay_ns)) = (only, next_timer_ns) else {
            return 0;
        };
        if self.n_early_timers == LURKING_TIMERS || self.held.iter().any(Option::is_some) {
            return 0;
        }
        self.n_early_timers += 1;
        self.demote(thread);
        delay_ns
    }

    /// Returns a delay of at most `left_ns`, which is usually 0. A step is delayed until the next
    /// timer, and a reading of the clock by any amount. `only` is the thread that can run, if only one can.
    pub(super) fn delay_ns(
        &mut self,
        only: Option<usize>,
        next_timer_ns: Option<u64>,
        left_ns: u64,
    ) -> u64 {
        if self.strategy == Strategy::Lurking {
            return self.delay_until_held(only, next_timer_ns.filter(|it| *it <= left_ns));
        }
        if self.holds_threads() {
            match only.map(|thread| &mut self.held[thread]) {
                Some(Some(n_timers @ 1..)) => *n_timers -= 1,
                _ => return 0,
            }
        }
        let is_stalled = only.is_some_and(|thread| self.stalls.holds(thread));
        if matches!(self.strategy, Strategy::Given | Strategy::Extreme)
            || self.holds_threads()
            || is_stalled
        {
            return next_timer_ns
                .filter(|delay_ns| *delay_ns <= left_ns)
                .unwrap_or(0);
        }
        if left_ns == 0 || !self.random.one_in(self.delay_period) {
            return 0;
        }
        match next_timer_ns {
            Some(delay_ns) if delay_ns <= left_ns => delay_ns,
            Some(_) => 0,
            None => left_ns >> self.random.below(6),
        }
    }
}
