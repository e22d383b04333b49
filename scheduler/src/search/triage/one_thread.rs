//! The tests that fail as soon as their tasks leave their one thread, as one that reads a thread-local
//! does. That failure is the scheduler's doing, but a race that comes before it is real. So is one that fails the test
//! while its workers share its thread-locals, even in the same assertion.
//!
//! If polls have used those in turns, as no single thread can, that order may be the cause. It is not if another
//! execution has the same order and passes, and the race interrupts an update.

use std::collections::BTreeSet;

use crate::random::mix;
use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::judge::LIVELOCK_FACTOR;
use crate::search::executor::panics::FineOutline;
use crate::search::executor::run::{Ending, Run};
use crate::search::explain::cause::{self, Cause};
use crate::search::explain::probe::well_past;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::oracles::{Oracle, may_have_moved};
use crate::shared::{Granularity, Plan, Policy, Ranking, Seen, Strategy};

/// The budget of the search with workers that such a test still gets.
const EXECUTIONS: u64 = 600;
const WORK: u64 = 6_000_000;

/// What becomes of a test that has failed, once its tasks merely run on other threads.
enum Moved {
    /// It fails without a race, in this execution.
    Fails(Box<Run>),
    /// It fails, but the failure in question may be due to a race.
    FailsBesideRace,
    /// It passes, or fails for another reason.
    IsUnharmed,
}

/// Returns the failure to report, which is then the last execution. There is none if `failed` only shows
/// that the tasks must stay on one thread.
pub(crate) fn real_failure(
    oracle: &mut Oracle<'_>,
    failed: Run,
) -> Result<Option<Run>, LimitReached> {
    if !may_have_moved(&failed) && !failed.outcome.thread_locals.is_changed {
        return Ok(Some(failed));
    }
    // A search that goes on after an accepted failure comes here again and again, so it pays for what it repeats.
    let outline = FineOutline::of_last_execution(&mut oracle.runs, &failed);
    let is_open = oracle.moved_failure.is_none();
    if is_open && oracle.real_failures.contains(&outline) {
        return Ok(Some(failed));
    }
    let is_first = is_open && !oracle.racing_failures.contains(&outline);
    let work = is_first.then_some(oracle.runs.work);
    let real = match learn_moved_failure(oracle, &failed) {
        Some(Moved::Fails(moved)) => other_failure(oracle, &failed, &moved)?,
        Some(Moved::FailsBesideRace) => {
            oracle.racing_failures.extend(is_first.then_some(outline));
            Some(failed)
        }
        Some(Moved::IsUnharmed) => {
            oracle.real_failures.extend(is_open.then_some(outline));
            Some(failed)
        }
        None => Some(failed),
    };
    if let Some(real) = &real {
        oracle.run(&real.schedule);
    }
    oracle.runs.work = work.unwrap_or(oracle.runs.work);
    Ok(real)
}

/// Finds out what a replay does not know from a search: whether the test needs its thread, and `failed`
/// is another failure.
pub(crate) fn learn_for_replay(oracle: &mut Oracle<'_>, failed: &Run) {
    if may_have_moved(failed)
        && matches!(learn_moved_failure(oracle, failed), Some(Moved::Fails(_)))
        && (oracle.run(&failed.schedule)).is_none_or(|again| oracle.has_only_moved(&again))
    {
        oracle.moved_failure = None;
    }
}

/// Runs the tasks on other threads, in their default order and never overlapping. Returns `None` if the time is up.
fn learn_moved_failure(oracle: &mut Oracle<'_>, failed: &Run) -> Option<Moved> {
    let mut plan = Plan {
        strategy: Strategy::Given,
        policy: Policy::RoundRobin,
        is_parallel: false,
        shares_thread_locals: false,
        n_fixed: 0,
        steps_max: well_past(failed),
        ..failed.schedule.plan
    };
    let kept = oracle.run(&Schedule::of(plan))?;
    let is_livelock = failed.ending == Ending::Steps;
    if kept.ending != Ending::Passed && (is_livelock || !kept.outcome.is_cut) {
        return Some(Moved::IsUnharmed);
    }

    plan.strategy = Strategy::Ranked(Ranking::Serial);
    plan.is_parallel = true;
    if is_livelock {
        // Each timer costs far more steps with workers.
        plan.steps_max = (well_past(&kept) + LIVELOCK_FACTOR * kept.outcome.n_steps)
            .max(failed.outcome.n_steps / 2);
    }
    let mut moved = oracle.run(&Schedule::of(plan))?;
    // Two tasks that share a thread-local may have had the luck to get one worker.
    if moved.ending == Ending::Passed && matches!(failed.ending, Ending::Failed(_)) {
        plan.rotates_workers = true;
        let rotated = oracle.run(&Schedule::of(plan))?;
        if !has_failed(&rotated) || !cause::is_in_order_of(oracle, &rotated, &moved) {
            return Some(Moved::IsUnharmed);
        }
        // The search may have met a race instead, which can end in the same assertion.
        if Cause::find(oracle, failed).may_be_race() {
            return Some(Moved::FailsBesideRace);
        }
        moved = oracle.run(&rotated.schedule)?;
    }
    let outline = FineOutline::of_last_execution(&mut oracle.runs, &moved);
    let fails = has_failed(&moved) || (is_livelock && moved.ending == Ending::Steps);
    if !fails || moved.has_cycle() || Cause::find(oracle, &moved).may_be_race() {
        return Some(Moved::IsUnharmed);
    }
    oracle.moved_failure = Some(outline);
    Some(Moved::Fails(Box::new(moved)))
}

/// Looks for a cycle of locks or a race in the executions with workers, starting with `failed`.
fn other_failure(
    oracle: &mut Oracle<'_>,
    failed: &Run,
    moved: &Run,
) -> Result<Option<Run>, LimitReached> {
    let shared_pass = pass_with_shared_thread_locals(oracle, moved);
    let steps_max = well_past(moved).max(shared_pass.as_ref().map_or(0, well_past));
    let strategies = [Strategy::Pos, Strategy::Pct, Strategy::Random];
    let samples = (0..).zip(strategies.into_iter().cycle());
    let samples = samples.map(|(variant, strategy)| {
        Schedule::of(Plan {
            seed: mix(failed.schedule.plan.seed, variant),
            strategy,
            granularity: Granularity::Operations,
            n_choices: moved.outcome.n_choices,
            max_delay_ns: 0,
            shares_thread_locals: shared_pass.is_some() && variant % 2 == 1,
            steps_max,
            ..failed.schedule.plan
        })
    });
    let first = has_failed(failed).then(|| failed.schedule.clone());

    let mut probe_budget = ProbeBudget::new(oracle, EXECUTIONS, WORK);
    let mut examined = Vec::new();
    let mut harmless_orders = BTreeSet::new();
    let mut doubtful = Vec::new();
    for schedule in first.into_iter().chain(samples) {
        let run = match probe_budget.run(oracle, &schedule) {
            Ok(run) => run,
            Err(LimitReached::Budget) => break,
            Err(limit) => return Err(limit),
        };
        let thread_locals = run.outcome.thread_locals;
        if run.ending == Ending::Passed {
            harmless_orders.insert(thread_locals.interleaving);
        } else if run.has_cycle() && thread_locals.doubtful_order().is_none() {
            return Ok(Some(run));
        } else if (has_failed(&run) || run.has_cycle()) && !oracle.has_only_moved(&run) {
            let outline = FineOutline::of_last_execution(&mut oracle.runs, &run);
            if thread_locals.doubtful_order().is_some() {
                doubtful.push((run, outline));
            } else if is_new_race(oracle, &run, outline, &mut examined) {
                return Ok(Some(run));
            }
        }
    }
    doubtful.retain(|(run, _)| harmless_orders.contains(&run.outcome.thread_locals.interleaving));
    for (run, outline) in doubtful {
        if run.has_cycle() || is_new_race(oracle, &run, outline, &mut examined) {
            return Ok(Some(run));
        }
    }
    Ok(None)
}

/// What shows that a failure is due to a race.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Proof {
    /// No thread-local has changed during an overlap, so a search for the race may even be cut.
    Suspicion,
    RaceOnObject,
    /// A harmless order of two steps may only decide whether the turns at a thread-local show.
    InterruptedUpdate,
}

/// A failure that lacks its proof, and whether its workers have shared the thread-locals.
type Examined = (FineOutline, Proof, bool);

fn is_new_race(
    oracle: &mut Oracle<'_>,
    run: &Run,
    outline: FineOutline,
    examined: &mut Vec<Examined>,
) -> bool {
    let thread_locals = run.outcome.thread_locals;
    let proof = match thread_locals.doubtful_order() {
        Some(_) => Proof::InterruptedUpdate,
        None if thread_locals.is_changed => Proof::RaceOnObject,
        None => Proof::Suspicion,
    };
    let key = (outline, proof, run.schedule.plan.shares_thread_locals);
    if examined.contains(&key) {
        return false;
    }
    examined.push(key);
    let cause = Cause::find(oracle, run);
    match proof {
        Proof::Suspicion => cause.may_be_race(),
        Proof::RaceOnObject => cause.has_race_on_object(),
        Proof::InterruptedUpdate => cause.interrupted_update().is_some(),
    }
}

/// Returns `true` if an execution has no order of accesses to thread-locals that is not known to be harmless from
/// a real failure.
pub(super) fn is_no_more_doubtful(run: &Run, real: &Run) -> bool {
    let [own, known] = [run, real].map(|it| it.outcome.thread_locals);
    !own.is_changed || (known.is_changed && [0, known.interleaving].contains(&own.interleaving))
}

/// Returns an execution like `moved`, if that passes once the workers have the test's thread-locals. It does not if the test
/// needs its thread's id, or a dependency's variable.
fn pass_with_shared_thread_locals(oracle: &mut Oracle<'_>, moved: &Run) -> Option<Run> {
    let plan = Plan {
        strategy: Strategy::Ranked(Ranking::Serial),
        shares_thread_locals: true,
        work_max: WORK,
        ..moved.schedule.plan
    };
    let run = oracle.run(&Schedule::of(plan))?;
    (run.ending == Ending::Passed).then_some(run)
}

fn has_failed(run: &Run) -> bool {
    use Ending::{Deadlock, Failed, Killed, OnlyTimers};
    matches!(run.ending, Failed(_) | Killed(_) | Deadlock | OnlyTimers)
        && !run.outcome.seen.has(Seen::CLOCK_SKEW)
}
