//! The question from which a failure is explained: can the test still pass after this prefix?

use super::probe_budget::ProbeBudget;
use crate::random::mix;
use crate::search::base::notes::LimitReached;
use crate::search::base::places::Place;
use crate::search::base::token::Schedule;
use crate::search::executor::panics::has_panic_at;
use crate::search::executor::run::{Ending, Run};
use crate::search::oracles::Oracle;
use crate::shared::{Ranking, Rest, Strategy};

/// The ways in which a prefix is continued. If none passes, the failure counts as certain.
const CONTINUATIONS: [Strategy; 12] = [
    Strategy::Ranked(Ranking::Newest),
    Strategy::Ranked(Ranking::TestFirst),
    Strategy::Ranked(Ranking::Others),
    Strategy::Ranked(Ranking::TestLast),
    Strategy::Given,
    Strategy::Pos,
    Strategy::Ranked(Ranking::Shuffled),
    Strategy::Random,
    Strategy::Ranked(Ranking::Shuffled),
    Strategy::Pct,
    Strategy::Pos,
    Strategy::Ranked(Ranking::Shuffled),
];
/// The number of those that an expensive test gets, and the work from which a test is expensive.
const N_EXPENSIVE_CONTINUATIONS: usize = 5;
const EXPENSIVE_WORK: u64 = 50_000;
const N_FURTHER_CONTINUATIONS: usize = 24;
/// The number of steps beyond twice a failure's own after which an execution is well past it.
const MARGIN_STEPS: u64 = 10_000;

/// The executions that begin like a failure, or like a pass near it.
pub(crate) struct Probes {
    probe_budget: ProbeBudget,
    /// The continuations with their seeds. The one that passed last comes first.
    continuations: Vec<(Strategy, u64)>,
    /// The number of steps after which an execution is cut, or 0.
    steps_max: u64,
    /// `true` if the test does not end, so that an execution passes at `steps_max`.
    is_endless: bool,
    /// The number of panics that such a pass may have.
    n_panics_max: u32,
    is_livelock: bool,
    /// The place of a panic that has led to the failure. An execution in which a thread panics there,
    /// even after the test's end, has only got away with the bug.
    pub(crate) first_panic: Option<Place>,
}

/// The first decisions of an execution.
#[derive(Clone, Copy)]
pub(crate) struct Prefix<'a> {
    pub(crate) of: &'a Run,
    pub(crate) n_decisions: u64,
    /// The thread that runs next, if that is not left to the continuation.
    pub(crate) then: Option<usize>,
}

/// The continuations to try.
#[derive(Clone, Copy)]
pub(crate) enum Tried {
    /// The one that passed last, which is enough for a bisection.
    Likeliest,
    Others,
    All,
}

impl Probes {
    pub(crate) fn new(oracle: &Oracle<'_>, failed: &Run, probe_budget: ProbeBudget) -> Probes {
        let mut continuations = Vec::from_iter(CONTINUATIONS.into_iter().zip(1..));
        if failed.outcome.work() > EXPENSIVE_WORK {
            continuations.truncate(N_EXPENSIVE_CONTINUATIONS);
        }
        let is_livelock = failed.ending == Ending::Steps;
        let is_endless = oracle.seems_endless && !is_livelock;
        Probes {
            probe_budget,
            continuations,
            steps_max: if is_endless || failed.outcome.is_cut {
                well_past(failed)
            } else {
                0
            },
            is_endless,
            n_panics_max: failed.outcome.n_panics.saturating_sub(1),
            is_livelock,
            first_panic: None,
        }
    }

    /// Adds many more continuations.
    pub(crate) fn deepen(&mut self) {
        let rest = CONTINUATIONS[N_EXPENSIVE_CONTINUATIONS..]
            .iter()
            .copied()
            .cycle();
        let seeds = CONTINUATIONS.len() as u64 + 1..;
        self.continuations
            .extend(rest.zip(seeds).take(N_FURTHER_CONTINUATIONS));
    }

    /// Returns an execution that passes after a prefix.
    pub(crate) fn pass(
        &mut self,
        oracle: &mut Oracle<'_>,
        prefix: Prefix<'_>,
        tried: Tried,
    ) -> Result<Option<Run>, LimitReached> {
        let mut schedule = prefix.schedule();
        schedule.plan.steps_max = self.steps_max;
        schedule.plan.lingers = self.first_panic.is_some();
        let positions = match tried {
            Tried::Likeliest => 0..1,
            Tried::Others => 1..self.continuations.len(),
            Tried::All => 0..self.continuations.len(),
        };
        for position in positions {
            let (strategy, seed) = self.continuations[position];
            schedule.plan.strategy = strategy;
            schedule.plan.variant = mix(seed, 0);
            let mut run = self.probe_budget.run(oracle, &schedule)?;
            let has_passed = self.has_passed(&run) || oracle.has_only_moved(&run);
            let panics = |place| has_panic_at(&mut oracle.runs, place);
            if has_passed && !self.first_panic.as_ref().is_some_and(panics) {
                self.continuations[..=position].rotate_right(1);
                run.schedule.plan.steps_max = self.steps_max;
                // To run each livelock to the general limit would use up the budget.
                if self.is_livelock && self.steps_max == 0 {
                    self.steps_max = well_past(&run);
                }
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    fn has_passed(&self, run: &Run) -> bool {
        let outcome = &run.outcome;
        let has_run_on = match run.ending {
            Ending::Steps => outcome.n_steps > self.steps_max || outcome.rest != Rest::None,
            ending => ending == Ending::Threads,
        };
        let is_well_past = self.is_endless && has_run_on && outcome.n_panics <= self.n_panics_max;
        run.ending == Ending::Passed || is_well_past
    }
}

impl Prefix<'_> {
    fn schedule(self) -> Schedule {
        let deviations = self.of.deviations();
        let n_kept = deviations.partition_point(|decision| decision.number <= self.n_decisions);
        let mut schedule = self.of.schedule.clone();
        schedule.deviations.truncate(n_kept);
        schedule.plan.n_choices = self.of.outcome.n_choices;
        schedule.plan.n_fixed = self.n_decisions;
        schedule.plan.first_free = self.then.map(|thread| thread as u16);
        schedule
    }
}

/// Returns the number of steps after which another execution is well past the end of this one.
pub(crate) fn well_past(run: &Run) -> u64 {
    2 * run.outcome.n_steps + MARGIN_STEPS
}
