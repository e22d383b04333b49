//! Replays a prefix of a failing schedule, then continues it with up to twelve strategies. If one of them passes,
//! the failure was not yet inevitable at the end of that prefix.
//!
//! Most strategies are fixed rankings of the threads. Two prefixes that differ only in steps which commute then go
//! on alike, so a different result is due to the order of the steps that do not.
//!
//! After both threads of a lost update have loaded the counter, every strategy fails. One decision earlier, the
//! strategy that lets the first thread finish passes.

use super::divergence::{self, Nearest};
use super::probe_budget::ProbeBudget;
use super::reruns::{Pass, Prefix, Reruns, Tried, Wanted};
use crate::random::mix;
use crate::search::base::notes::LimitReached;
use crate::search::base::places::Place;
use crate::search::base::token::Schedule;
use crate::search::executor::panics::has_panic_at;
use crate::search::executor::run::{Ending, Run};
use crate::search::oracles::Oracle;
use crate::search::trace::resolver::Resolver;
use crate::shared::{Choice, Ranking, Recording, Rest, Strategy};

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
/// A test is expensive from this work per execution, about 50 ms.
const EXPENSIVE_WORK: u64 = 50_000;
/// An expensive test tries only this many strategies.
const N_STRATEGIES_IF_EXPENSIVE: usize = 5;
/// The number of continuations that [`Wanted::Nearer`] adds.
const N_FURTHER_CONTINUATIONS: usize = 24;
/// The number of steps beyond twice a failure's own after which an execution is well past it.
const MARGIN_STEPS: u64 = 10_000;
/// The number of executions that the search for a race may make.
const EXECUTIONS: u64 = 800;
/// Their work. They get no more than the report has left.
const WORK: u64 = 9_000_000;

/// The executions that begin like a failure, or like a pass near it.
pub(super) struct Probes<'p, 'a> {
    oracle: &'p mut Oracle<'a>,
    resolver: Resolver,
    failed: &'p Run,
    probe_budget: ProbeBudget,
    /// The continuations with their seeds. The one that passed last comes first.
    continuations: Vec<(Strategy, u64)>,
    /// The number of steps after which an execution is cut, or 0.
    steps_max: u64,
    /// `true` if the test does not end, so that an execution passes at `steps_max`.
    is_endless: bool,
    /// The place of a panic that has led to the failure. An execution in which a thread panics there,
    /// even after the test's end, has only got away with the bug.
    first_panic: Option<Place>,
    /// The pass that agrees longest with the failure.
    pub(super) nearest: Option<Nearest>,
    /// The pass that was handed out last.
    last_pass: Option<Run>,
}

impl<'p, 'a> Probes<'p, 'a> {
    pub(super) fn new(
        oracle: &'p mut Oracle<'a>,
        resolver: Resolver,
        failed: &'p Run,
        first_panic: Option<Place>,
    ) -> Probes<'p, 'a> {
        let is_endless = oracle.seems_endless && failed.ending != Ending::Steps;
        Probes {
            probe_budget: ProbeBudget::new(oracle, EXECUTIONS, WORK),
            oracle,
            resolver,
            failed,
            continuations: usual_continuations(failed).collect(),
            steps_max: if is_endless || failed.outcome.is_cut {
                well_past(failed)
            } else {
                0
            },
            is_endless,
            first_panic,
            nearest: None,
            last_pass: None,
        }
    }

    fn find_nearest(&mut self) -> Result<(), LimitReached> {
        let (failed, known) = (self.failed, self.nearest.take());
        self.nearest = divergence::nearest(failed, known, |n_decisions, tried| {
            self.pass(prefix_of(failed, n_decisions), tried)
        })?;
        Ok(())
    }

    /// Returns an execution that passes after a prefix.
    fn pass(&mut self, mut prefix: Schedule, tried: Tried) -> Result<Option<Run>, LimitReached> {
        let positions = match tried {
            Tried::Likeliest => 0..1,
            Tried::Others => 1..self.continuations.len(),
            Tried::All => 0..self.continuations.len(),
        };
        for position in positions {
            if let (run, true) = self.continue_with(&mut prefix, self.continuations[position])? {
                self.continuations[..=position].rotate_right(1);
                // To run each livelock to the general limit would use up the budget.
                if self.failed.ending == Ending::Steps && self.steps_max == 0 {
                    self.steps_max = well_past(&run);
                }
                return Ok(Some(run));
            }
        }
        Ok(None)
    }

    /// Runs one continuation of a prefix. Also returns `true` if it passes.
    fn continue_with(
        &mut self,
        prefix: &mut Schedule,
        (strategy, seed): (Strategy, u64),
    ) -> Result<(Run, bool), LimitReached> {
        prefix.plan.steps_max = self.steps_max;
        prefix.plan.lingers = self.first_panic.is_some();
        prefix.plan.strategy = strategy;
        prefix.plan.variant = mix(seed, 0);
        let mut run = self.probe_budget.run(self.oracle, prefix)?;
        run.schedule.plan.steps_max = self.steps_max;

        let has_passed = self.has_passed(&run) || self.oracle.has_only_moved(&run);
        let panics = |place| has_panic_at(&mut self.oracle.runs, place);
        Ok((
            run,
            has_passed && !self.first_panic.as_ref().is_some_and(panics),
        ))
    }

    fn hand_out(&mut self, run: Run, decision: u64, kind: Choice) -> Pass {
        let has_recurred = traced(self.oracle, &run, run.schedule.plan.steps_max);
        let pass = Pass {
            trace: has_recurred.and_then(|()| self.resolver.steps(&mut self.oracle.runs, &run)),
            decision,
            kind,
            is_endless: run.ending != Ending::Passed,
        };
        self.last_pass = Some(run);
        pass
    }

    /// Returns the schedule of a prefix of the last pass.
    fn schedule_of(&self, prefix: Prefix) -> Schedule {
        let mut schedule = prefix_of(
            self.last_pass.as_ref().unwrap_or(self.failed),
            prefix.n_decisions,
        );
        schedule.plan.first_free = Some(prefix.then as u16);
        schedule
    }

    fn has_passed(&self, run: &Run) -> bool {
        let outcome = &run.outcome;
        let has_run_on = match run.ending {
            Ending::Steps => outcome.n_steps > self.steps_max || outcome.rest != Rest::None,
            ending => ending == Ending::Threads,
        };
        let n_panics_max = self.failed.outcome.n_panics.saturating_sub(1);
        // A failure with workers comes before the test steers the clock or makes a `LocalSet`.
        let is_past = (self.is_endless && has_run_on)
            || outcome.has_steered_clock
            || outcome.has_met_local_set;
        let is_well_past = is_past && outcome.n_panics <= n_panics_max;
        run.ending == Ending::Passed || is_well_past
    }
}

impl Reruns for Probes<'_, '_> {
    fn find_pass(&mut self, wanted: Wanted) -> Result<Option<Pass>, LimitReached> {
        match wanted {
            Wanted::Nearest => {
                self.find_nearest()?;
                // A panic that no order avoids is a part of the test.
                if self.nearest.is_none() && self.first_panic.take().is_some() {
                    self.find_nearest()?;
                }
            }
            Wanted::Nearer => {
                let random = CONTINUATIONS[N_STRATEGIES_IF_EXPENSIVE..].iter().copied();
                let further = random.cycle().zip(CONTINUATIONS.len() as u64 + 1..);
                self.continuations
                    .extend(further.take(N_FURTHER_CONTINUATIONS));
                self.find_nearest()?;
            }
            Wanted::HeldBack { decision, thread } => {
                let mut prefix = prefix_of(self.failed, decision.saturating_sub(1));
                prefix.plan.held_back = Some(thread as u16);
                let (run, has_passed) =
                    self.continue_with(&mut prefix, (Strategy::Ranked(Ranking::Others), 0))?;
                return Ok(has_passed.then(|| self.hand_out(run, decision, Choice::Run)));
            }
        }
        let nearest = self.nearest.clone();
        Ok(nearest.map(|it| self.hand_out(it.run, it.decision, it.kind)))
    }

    fn can_pass(&mut self, prefix: Prefix, tried: Tried) -> Result<bool, LimitReached> {
        Ok(self.pass(self.schedule_of(prefix), tried)?.is_some())
    }

    fn count_failures(&mut self, prefix: Prefix) -> Result<usize, LimitReached> {
        let mut schedule = self.schedule_of(prefix);
        let mut n_failures = 0;
        for continuation in usual_continuations(self.failed) {
            let (run, has_passed) = self.continue_with(&mut schedule, continuation)?;
            n_failures += usize::from(!has_passed && run.ending == self.failed.ending);
        }
        Ok(n_failures)
    }
}

/// Repeats an execution with details, for at most `steps_max` steps unless that is 0. Returns `None` if it ends
/// in another way.
pub(super) fn traced(oracle: &mut Oracle<'_>, run: &Run, steps_max: u64) -> Option<()> {
    let mut schedule = run.schedule.clone();
    schedule.plan.steps_max = steps_max;
    schedule.plan.hang_after_ns = oracle.hang_after_ns;
    let again = oracle.execute(&schedule, Recording::Details)?;
    (again.ending == run.ending || again.outcome.is_cut).then_some(())
}

/// Returns the number of steps after which another execution is well past the end of this one.
pub(crate) fn well_past(run: &Run) -> u64 {
    2 * run.outcome.n_steps + MARGIN_STEPS
}

/// Returns the strategies that a failure can afford, each with its seed.
fn usual_continuations(failed: &Run) -> impl Iterator<Item = (Strategy, u64)> + use<> {
    let n_strategies = if failed.outcome.work() > EXPENSIVE_WORK {
        N_STRATEGIES_IF_EXPENSIVE
    } else {
        CONTINUATIONS.len()
    };
    CONTINUATIONS.into_iter().zip(1..).take(n_strategies)
}

/// Returns the schedule that makes the first decisions of an execution, and leaves the rest to its strategy.
fn prefix_of(run: &Run, n_decisions: u64) -> Schedule {
    let deviations = run.deviations();
    let n_kept = deviations.partition_point(|decision| decision.number <= n_decisions);
    let mut schedule = run.schedule.clone();
    schedule.deviations.truncate(n_kept);
    schedule.plan.n_choices = run.outcome.n_choices;
    schedule.plan.n_fixed = n_decisions;
    schedule
}
