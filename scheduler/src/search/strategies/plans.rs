//! The plans of sampled executions, and their order.
//!
//! A random walk seldom lets one thread run far ahead, which many bugs need. If a test forgets to join a writer, it
//! fails only when the writer does nothing for the whole test. So the first plans are extremes of that sort, and
//! the later ones draw a strategy, a granularity and a delay at random.

use super::stages::NO_LIMIT_SHIFT;
use super::{Search, sweep};
use crate::execution::{DEVIATIONS_MAX, LONG_CHOICES, REAL_STEP_NS, SLICE_STEPS, slice_shift_for};
use crate::search::executor::budget::N_COMPLETE_MIN;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Granularity, Plan, Policy, Seen, Sites, StallPlan, Strategy};

/// The time for which threads are held back in the executions that probe beyond `--max-delay`.
pub(super) const PROBED_DELAYS_NS: [u64; 3] = [50_000_000, 2_000_000_000, 100_000_000_000];
/// The time for which threads may be held back before a second lock: a day.
const HELD_NS: u64 = 86_400_000_000_000;
/// The policies that put the threads into an extreme order.
const EXTREME_POLICIES: [Policy; 3] = [Policy::Newest, Policy::Eager, Policy::Oldest];
pub(super) const N_EXTREME: usize = EXTREME_POLICIES.len();
/// One in so many samples with stalls lets them outlast a loop of the other threads.
const LONG_STALL_PERIOD: u64 = 3;
/// The time for which a stall of the sweep outlasts yields at first. A wait that goes on for longer is usually unbounded.
const SHORT_HOLD_NS: u64 = 100_000;

/// The work of the shortest beginning, that of the shortest run that switches at every call, and the number of times that
/// each is doubled.
const BEGINNING_WORK: u64 = 2_000;
const CALLS_WORK: u64 = 16_000;
const BEGINNING_SHIFT_MAX: u32 = 5;

/// The first samples of a search, which may be all that an expensive test gets. Each aims at a kind
/// of race that those before it miss.
const OPENING: [Sample; 8] = [
    // Work that nobody waits for.
    Sample::Extreme(Policy::Newest),
    // A signal that is given before the work is done.
    Sample::Extreme(Policy::Eager),
    // Two threads that check and then act.
    Sample::Alternating,
    // A wait for the earlier of two threads only.
    Sample::Extreme(Policy::Oldest),
    // A whole operation within the gap of another.
    Sample::Exclusive(Policy::Eager, 1),
    Sample::Exclusive(Policy::Oldest, 1),
    // Locks in two orders.
    Sample::Holding,
    Sample::Extreme(Policy::Shuffled),
];
pub(super) const N_OPENING: u64 = OPENING.len() as u64;
/// The part of the budget beyond which a test's first samples keep its runtime. Workers make an
/// execution about three times as expensive, and the test would not get enough whole ones.
const PARALLEL_DIVISOR: u64 = 3 * N_COMPLETE_MIN;

/// A kind of sample.
#[derive(Clone, Copy)]
enum Sample {
    /// The order of a policy, for tasks too.
    Extreme(Policy),
    /// Threads stall at every site where they meet.
    Alternating,
    /// One thread at a time stalls, at one in so many of the sites where threads meet.
    Exclusive(Policy, u64),
    /// Threads stall at sites that are drawn in any way.
    Stalls,
    /// Threads are held back before a second lock or a join under a lock, if the test has one.
    Holding,
    /// The same at the lines of a finding.
    Aimed,
    /// An execution of the sweep, for a test with this work.
    Sweep(Sites, Policy, u64),
    /// A random walk, or random priorities.
    Portfolio,
}

impl Search<'_> {
    /// Draws the plan of the first execution.
    pub(super) fn default_plan(&mut self) -> Plan {
        let seed = self.random.next();
        Plan {
            seed,
            set_up_seed: Some(seed),
            granularity: Granularity::Operations,
            mutes_loggers: self.settings.mutes_loggers,
            keeps_order: self.oracle.runs.keeps_order(),
            ..Plan::default()
        }
    }

    /// Returns `true` while delays beyond `--max-delay` are worth trying. They only give a note.
    pub(super) fn probes(&self) -> bool {
        self.coverage.seen.has(Seen::TIME)
            && self.coverage.late_failure.is_none()
            && self.settings.search.probes_delays
    }

    pub(super) fn is_past_opening(&self) -> bool {
        self.coverage.n_sampled >= N_OPENING
    }

    /// Marks the calls that have taken a lock in a line of a finding. Returns `true` if there may be one.
    pub(super) fn aim(&mut self) -> bool {
        if !self.oracle.runs.places.hints.has_aims() {
            return false;
        }
        self.has_missed_aims = self.oracle.runs.server.shared().acquisitions.is_full();
        let calls = self.oracle.runs.server.shared().acquisitions.all();
        for call in calls.iter_mut().filter(|call| !call.is_located) {
            call.is_located = true;
            call.is_aimed = self.oracle.runs.places.is_aimed(call.address);
        }
        self.has_missed_aims || calls.iter().any(|call| call.is_aimed)
    }

    fn draw_holding_strategy(&mut self) -> Strategy {
        let joins_under_lock = !self
            .oracle
            .runs
            .server
            .shared()
            .guards_across_joins
            .is_empty();
        if joins_under_lock && self.is_past_opening() && self.random.one_in(2) {
            Strategy::Lurking
        } else if self.aim() && self.random.one_in(2) {
            Strategy::Aimed
        } else {
            Strategy::Nested
        }
    }

    /// Draws a plan, and its strategy unless one that holds threads back is given.
    fn draw_plan_with(&mut self, holding: Option<Strategy>) -> Plan {
        use Granularity::{Around, Inside, Operations, Reduced};
        use Strategy::{Pct, Pos};
        let probes = self.probes();
        let random = &mut self.random;
        let granularity = random.among(&[Reduced, Operations, Operations, Around, Around, Inside]);
        let allowed_ns = self.settings.max_delay_ns;
        let max_delay_ns = match random.below(8) {
            _ if holding.is_some() => HELD_NS,
            0 if probes => random.among(&PROBED_DELAYS_NS).max(allowed_ns),
            0..5 => allowed_ns,
            _ => 0,
        };
        Plan {
            seed: random.next(),
            strategy: holding
                .unwrap_or_else(|| random.among(&[Strategy::Random, Pct, Pos, Strategy::Sites])),
            keeps_order: self.oracle.runs.keeps_order(),
            granularity,
            is_parallel: self.is_parallel && !random.one_in(3),
            keeps_workers: true,
            max_delay_ns,
            n_choices: self.n_choices[granularity as usize],
            ..Plan::default()
        }
    }

    /// Draws the next sample: one of the opening, or else one at random.
    pub(super) fn draw_plan(&mut self, first: &Run) -> Plan {
        let opening = OPENING.get(self.coverage.n_sampled as usize).copied();
        let is_long = self.is_long(first);
        let sample = opening.unwrap_or_else(|| match self.coverage.n_sampled % 8 {
            0 => Sample::Holding,
            1 if self.random.one_in(2) => Sample::Extreme(self.draw_policy()),
            3 => Sample::Exclusive(Policy::Eager, self.random.among(&[1, 2, 4])),
            7 => Sample::Exclusive(Policy::Oldest, self.random.among(&[1, 2, 4])),
            1 | 5 => Sample::Stalls,
            2 if is_long => Sample::Stalls,
            _ => Sample::Portfolio,
        });
        self.draw_fitted(first, sample)
    }

    pub(super) fn draw_sweep(&mut self, first: &Run, sites: Sites, policy: Policy) -> Plan {
        self.draw_fitted(first, Sample::Sweep(sites, policy, first.outcome.work()))
    }

    /// Draws the sample with this number for the first steps of a long test. Every other one also switches just after
    /// each operation, as between an atomic write and the plain one that it announces.
    pub(super) fn draw_beginning(&mut self, first: &Run, number: u64) -> Plan {
        let sample = match self.random.below(4) {
            0 => Sample::Stalls,
            1 => Sample::Exclusive(self.draw_policy(), self.random.among(&[1, 2, 4])),
            _ => Sample::Portfolio,
        };
        let mut plan = self.draw_sample(sample);
        // The lengths depend on the number's last bits.
        if number % 3 != 2 {
            plan.granularity = Granularity::Around;
        }
        plan.max_delay_ns = plan.max_delay_ns.min(self.settings.max_delay_ns);
        plan.work_max = BEGINNING_WORK << number.trailing_zeros().min(BEGINNING_SHIFT_MAX);
        plan.n_choices = plan.n_choices.min(plan.work_max);
        plan.set_up_seed = first.schedule.plan.set_up_seed;
        self.fitted(first, plan)
    }

    /// Draws the sample with this number among those that may switch at every call.
    pub(super) fn draw_calls(&mut self, first: &Run, number: u64) -> Plan {
        let mut drawn = self.draw_sample(Sample::Portfolio);
        // Under a policy, a token has room for the switches of a longer stretch.
        if !self.random.one_in(3) {
            (drawn.strategy, drawn.policy) = (Strategy::Bursts, Policy::Shuffled);
        }
        let plan = Plan {
            granularity: Granularity::Calls,
            // A race in plain memory needs threads.
            is_parallel: self.is_parallel,
            max_delay_ns: drawn.max_delay_ns.min(self.settings.max_delay_ns),
            n_choices: first.outcome.n_calls.min(LONG_CHOICES),
            work_max: CALLS_WORK << number.trailing_zeros().min(BEGINNING_SHIFT_MAX),
            set_up_seed: first.schedule.plan.set_up_seed,
            ..drawn
        };
        // So many steps would look like a busy wait, and like a livelock.
        Plan {
            has_steady_clock: true,
            limit_shift: NO_LIMIT_SHIFT,
            ..self.fitted(first, plan)
        }
    }

    /// Draws the extreme order with this index.
    pub(super) fn draw_extreme(&mut self, first: &Run, idx: usize) -> Plan {
        self.draw_fitted(first, Sample::Extreme(EXTREME_POLICIES[idx]))
    }

    pub(super) fn draw_aimed(&mut self, first: &Run) -> Plan {
        self.draw_fitted(first, Sample::Aimed)
    }

    /// Draws a sample for a scenario, whose few steps make a random choice a likely hit.
    pub(super) fn draw_for_few_calls(&mut self, n_earlier: u64) -> Plan {
        let sample = match n_earlier % 6 {
            0 if n_earlier == 0 => Sample::Alternating,
            1 => Sample::Exclusive(Policy::Eager, self.random.among(&[2, 4, 8])),
            3 => Sample::Exclusive(Policy::Oldest, self.random.among(&[2, 4, 8])),
            _ => Sample::Portfolio,
        };
        let plan = self.draw_sample(sample);
        match sample {
            Sample::Portfolio => plan,
            _ => Plan {
                granularity: Granularity::Reduced,
                ..plan
            },
        }
    }

    fn is_long(&self, first: &Run) -> bool {
        self.n_choices[Granularity::Operations as usize].max(first.outcome.n_choices)
            > LONG_CHOICES / 2
    }

    /// Draws a sample, with the limits and the pace of the first execution.
    fn draw_fitted(&mut self, first: &Run, sample: Sample) -> Plan {
        let is_long = self.is_long(first);
        let mut plan = self.draw_sample(sample);
        plan.set_up_seed = self.draw_set_up_seed(first);
        if !self.is_past_opening() || matches!(sample, Sample::Sweep(..)) {
            let is_expensive = self.stage.is_some()
                && first.outcome.counted_steps() > self.budget.steps / PARALLEL_DIVISOR;
            plan.is_parallel =
                self.is_parallel && (!is_expensive || self.totals.n_complete >= N_COMPLETE_MIN);
            plan.granularity = Granularity::Operations;
        }
        // A stall before an unlock only makes the others wait.
        if matches!(
            sample,
            Sample::Alternating
                | Sample::Exclusive(..)
                | Sample::Sweep(Sites::Gaps | Sites::Threads, ..)
        ) {
            plan.granularity = Granularity::Reduced;
        }
        if plan.stalls.sites.are_of_threads() {
            plan.is_parallel = false;
        }
        // A thread may be late to start or to end.
        if matches!(plan.stalls.sites, Sites::Waits | Sites::Steps) {
            plan.granularity = Granularity::Around;
        }
        if is_long && plan.granularity == Granularity::Inside {
            plan.granularity = Granularity::Operations;
        }
        // These samplers decide so often that a token can hold only a stretch of a long execution.
        let n_decided = first.outcome.n_decided;
        match sample {
            Sample::Extreme(_) => plan.n_fixed = n_decided.saturating_sub(DEVIATIONS_MAX as u64),
            Sample::Portfolio if is_long => {
                plan.policy = Policy::Shuffled;
                plan.strategy = self.random.among(&[Strategy::Random, Strategy::Pos]);
                plan.n_fixed = self.random.below(n_decided as usize) as u64;
            }
            _ => {}
        }
        self.fitted(first, plan)
    }

    fn fitted(&self, first: &Run, plan: Plan) -> Plan {
        // The sweep visits a site only once with each policy, which is too seldom to leave this to chance.
        let is_first_visit = plan.stalls.n_new_sites > 0
            && plan.policy == Policy::Eager
            && plan.stalls.sites != Sites::Stacks;
        let has_long_stalls = plan.strategy == Strategy::Stalls
            && plan.stalls.is_exclusive
            && (is_first_visit || plan.seed.is_multiple_of(LONG_STALL_PERIOD))
            && first.outcome.n_steps > SLICE_STEPS;
        // The other passes of the sweep end a stall at a yield.
        let has_hold = plan.stalls.n_new_sites > 0
            && (plan.policy == Policy::Eager || plan.stalls.sites == Sites::Waits);
        // A test without a clock cannot tell how long a stall is, so one may last to its end.
        let whole_ns = match self.coverage.seen.has(Seen::TIME) || first.ending != Ending::Passed {
            true => 0,
            false => 2 * first.outcome.n_steps * REAL_STEP_NS,
        };
        Plan {
            slice_shift: match has_long_stalls {
                true => slice_shift_for(self.settings.max_delay_ns.max(whole_ns)),
                false => 0,
            },
            hold_us: match has_hold {
                true => (self.settings.max_delay_ns.min(SHORT_HOLD_NS) / 1_000) as u32,
                false => 0,
            },
            // The samples that look inside the trusted libraries look at loggers too.
            mutes_loggers: self.settings.mutes_loggers && plan.granularity != Granularity::Inside,
            is_patient: first.schedule.plan.is_patient,
            may_rest: first.schedule.plan.may_rest,
            // A shared set-up has one date.
            varies_date: first.outcome.seen.has(Seen::CLOCK_SEED) && plan.set_up_seed.is_none(),
            is_unlimited: first.schedule.plan.is_unlimited,
            has_steady_clock: first.schedule.plan.has_steady_clock || self.needs_steady_clock,
            limit_shift: first.schedule.plan.limit_shift,
            ..plan
        }
    }

    fn draw_sample(&mut self, sample: Sample) -> Plan {
        let stalls = match sample {
            Sample::Portfolio => return self.draw_plan_with(None),
            Sample::Aimed => return self.draw_plan_with(Some(Strategy::Aimed)),
            Sample::Sweep(sites, _, work) => sweep::stalls(sites, work),
            Sample::Holding if self.coverage.seen.has(Seen::NESTING) => {
                let strategy = self.draw_holding_strategy();
                return self.draw_plan_with(Some(strategy));
            }
            Sample::Extreme(policy) => {
                return Plan {
                    policy,
                    strategy: Strategy::Extreme,
                    max_delay_ns: self.settings.max_delay_ns,
                    ..self.draw_plan_with(None)
                };
            }
            Sample::Alternating => StallPlan {
                period: 1,
                needs_meeting: true,
                ..StallPlan::default()
            },
            Sample::Exclusive(_, period) => StallPlan {
                period,
                needs_meeting: true,
                is_exclusive: true,
                ..StallPlan::default()
            },
            Sample::Stalls | Sample::Holding => StallPlan {
                period: self.random.among(&[1, 2, 3, 4, 6, 8, 16, 32]),
                needs_meeting: !self.random.one_in(4),
                is_exclusive: self.random.one_in(2),
                ..StallPlan::default()
            },
        };
        let policy = match sample {
            Sample::Alternating => Policy::Oldest,
            Sample::Exclusive(policy, _) | Sample::Sweep(_, policy, _) => policy,
            _ => self.draw_policy(),
        };
        Plan {
            policy,
            strategy: Strategy::Stalls,
            stalls,
            ..self.draw_plan_with(None)
        }
    }

    fn draw_policy(&mut self) -> Policy {
        if self.random.one_in(3) {
            Policy::Shuffled
        } else {
            self.random.among(&EXTREME_POLICIES)
        }
    }
}
