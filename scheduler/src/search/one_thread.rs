//! The tests that fail as soon as their tasks leave their one thread, as one that reads a thread-local
//! does. That failure is the scheduler's doing, but a race that comes before it is real.

use super::judge::LIVELOCK_FACTOR;
use super::probe::well_past;
use super::probe_budget::{LimitReached, ProbeBudget};
use super::runs::{Ending, Run, Runs};
use super::story::panics::Panics;
use super::story::{self, Cause};
use super::token::Schedule;
use super::{Halt, Search};
use crate::random::mix;
use crate::shared::{Granularity, Plan, Policy, Ranking, Seen, Strategy};

/// The budget of the search with workers that such a test still gets.
const EXECUTIONS: u64 = 300;
const WORK: u64 = 6_000_000;

/// A failure without its values: the way in which it ends, and the places of its panics.
#[derive(PartialEq, Eq)]
pub(super) struct Outline {
    ending: Ending,
    panics: Panics,
}

impl Outline {
    pub(super) fn of_last_execution(runs: &mut Runs<'_>, run: &Run) -> Outline {
        Outline {
            ending: run.ending,
            panics: Panics::of_last_execution(runs, run),
        }
    }
}

impl Search<'_> {
    /// Returns the failure to report, which is then the last execution. There is none if `failed` only
    /// shows that the tasks must stay on one thread, as they do from now on.
    pub(super) fn real_failure(&mut self, failed: Run) -> Result<Option<Run>, Halt> {
        if !may_have_moved(&failed) {
            return Ok(Some(failed));
        }
        let runs = &mut self.runs;
        let work = runs.work;
        let real = match learn_moved_failure(runs, &failed) {
            Some(moved) => other_failure(runs, &failed, &moved)?,
            None => Some(failed),
        };
        if let Some(real) = &real {
            runs.run(&real.schedule);
        } else {
            self.coverage.needs_one_thread = true;
            self.is_parallel = false;
        }
        runs.work = work;
        Ok(real)
    }
}

/// Returns `true` if the last execution has failed as the test does whenever its tasks move.
pub(super) fn has_only_moved(runs: &mut Runs<'_>, run: &Run) -> bool {
    may_have_moved(run)
        && runs.moved_failure.is_some()
        && Some(Outline::of_last_execution(runs, run)) == runs.moved_failure
}

/// Finds out what a replay does not know from a search: whether the test needs its thread, and `failed`
/// is another failure.
pub(super) fn learn_for_replay(runs: &mut Runs<'_>, failed: &Run) {
    if may_have_moved(failed)
        && learn_moved_failure(runs, failed).is_some()
        && (runs.run(&failed.schedule)).is_none_or(|again| has_only_moved(runs, &again))
    {
        runs.moved_failure = None;
    }
}

fn may_have_moved(run: &Run) -> bool {
    run.outcome.seen.has(Seen::MADE_PARALLEL) && !run.has_cycle()
}

/// Runs the tasks on other threads, in their default order and never overlapping. Returns that execution
/// if it fails without a race, although the test passes on its own thread.
fn learn_moved_failure(runs: &mut Runs<'_>, failed: &Run) -> Option<Run> {
    let mut plan = Plan {
        strategy: Strategy::Given,
        policy: Policy::RoundRobin,
        is_parallel: false,
        n_fixed: 0,
        steps_max: well_past(failed),
        ..failed.schedule.plan
    };
    let kept = runs.run(&Schedule::of(plan))?;
    let is_livelock = failed.ending == Ending::Steps;
    if kept.ending != Ending::Passed && (is_livelock || !kept.outcome.is_cut) {
        return None;
    }

    plan.strategy = Strategy::Ranked(Ranking::Serial);
    plan.is_parallel = true;
    if is_livelock {
        plan.steps_max = well_past(&kept) + LIVELOCK_FACTOR * kept.outcome.n_steps;
    }
    let mut moved = runs.run(&Schedule::of(plan))?;
    // Two tasks that share a thread-local may have had the luck to get one worker.
    if moved.ending == Ending::Passed
        && matches!(failed.ending, Ending::Failed(_))
        && failed.outcome.delay_ns == 0
        && story::is_in_order_of(runs, failed, &moved)
    {
        moved = runs.run(&failed.schedule)?;
    }
    let outline = Outline::of_last_execution(runs, &moved);
    let fails = has_failed(&moved) || (is_livelock && moved.ending == Ending::Steps);
    if !fails || moved.has_cycle() || Cause::find(runs, &moved).may_be_race() {
        return None;
    }
    runs.moved_failure = Some(outline);
    Some(moved)
}

/// Looks for a cycle of locks or a race in the executions with workers, starting with `failed`.
fn other_failure(runs: &mut Runs<'_>, failed: &Run, moved: &Run) -> Result<Option<Run>, Halt> {
    let strategies = [Strategy::Pos, Strategy::Pct, Strategy::Random];
    let samples = (0..).zip(strategies.into_iter().cycle());
    let samples = samples.map(|(variant, strategy)| {
        Schedule::of(Plan {
            seed: mix(failed.schedule.plan.seed, variant),
            strategy,
            granularity: Granularity::Operations,
            n_choices: moved.outcome.n_choices,
            max_delay_ns: 0,
            steps_max: well_past(moved),
            ..failed.schedule.plan
        })
    });
    let first = has_failed(failed).then(|| failed.schedule.clone());

    let mut probe_budget = ProbeBudget::new(runs, EXECUTIONS, WORK);
    let mut examined = Vec::new();
    for schedule in first.into_iter().chain(samples) {
        let run = match probe_budget.run(runs, &schedule) {
            Ok(run) => run,
            Err(LimitReached::Budget) => break,
            Err(LimitReached::TimeLimit) => return Err(Halt::OutOfTime),
        };
        if run.has_cycle() {
            return Ok(Some(run));
        }
        let outline = Outline::of_last_execution(runs, &run);
        if has_failed(&run) && !has_only_moved(runs, &run) && !examined.contains(&outline) {
            if Cause::find(runs, &run).may_be_race() {
                return Ok(Some(run));
            }
            examined.push(outline);
        }
    }
    Ok(None)
}

fn has_failed(run: &Run) -> bool {
    use Ending::{Deadlock, Failed, Killed, OnlyTimers};
    matches!(run.ending, Failed(_) | Killed(_) | Deadlock | OnlyTimers)
        && !run.outcome.seen.has(Seen::CLOCK_SKEW)
}
