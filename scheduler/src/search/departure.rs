//! The cause of a failure: the step at which its schedule departs from the nearest one that passes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::runs::{Ending, Run, Runs};
use super::steps::{Actor, Row, Rows};
use super::token::Schedule;
use crate::random::mix;
use crate::shared::{Decision, Plan, Seen, Strategy};

/// The number of steps of the passing schedule that are shown.
const N_PASSING_STEPS: usize = 10;
/// The number of a task's last steps whose objects it is still using.
const N_RECENT_STEPS: usize = 3;
/// The time that is spent on looking for the nearest passing schedule.
const SEARCH_TIME: Duration = Duration::from_secs(5);
/// The ways in which the beginning of a failing schedule is continued.
const CONTINUATIONS: [Strategy; 10] = {
    use Strategy::{Given, Pct, Pos, Random};
    [Given, Pct, Pos, Pct, Random, Pct, Pos, Pct, Random, Pct]
};

/// The first difference between a failing and a passing execution.
pub(super) struct Departure {
    /// The index of the failing execution's first row that differs.
    pub(super) row: usize,
    /// The rows that the passing execution has there. The actor of the first is the overtaken one.
    pub(super) passing: Vec<Row>,
}

/// Returns the passing schedule that agrees longest with a failing one, by bisection. Its focus is
/// the first decision that differs: the failure's last chance to pass.
pub(super) fn nearest(runs: &mut Runs<'_>, run: &Run) -> Option<Schedule> {
    let until = Instant::now() + SEARCH_TIME;
    let deviations = |own: &Run| {
        Vec::from_iter(
            own.decisions
                .iter()
                .filter(|own| !own.is_default)
                .map(|&Decision { number, value, .. }| (number, value)),
        )
    };
    let failing = deviations(run);
    let (mut best, mut low, mut high) = (None, 0, run.outcome.n_decided);
    let mut n_fixed = failing.last().map_or(0, |(number, _)| number - 1);
    while low < high && Instant::now() < until {
        let mut schedule = run.schedule.clone();
        schedule
            .deviations
            .truncate(failing.partition_point(|(number, _)| *number <= n_fixed));
        let passing = CONTINUATIONS
            .iter()
            .take_while(|_| Instant::now() < until)
            .find_map(|strategy| {
                let plan = &mut schedule.plan;
                (plan.strategy, plan.n_choices) = (*strategy, run.outcome.n_choices);
                (plan.n_fixed, plan.variant) = (n_fixed, mix(plan.variant, n_fixed + 1));
                runs.run(&schedule)
                    .filter(|own| own.ending == Ending::Passed)
            });
        if let Some(mut passing) = passing {
            let own = deviations(&passing);
            let n_same = own.iter().zip(&failing).take_while(|(a, b)| a == b).count();
            let (differs, _) = own
                .get(n_same)
                .into_iter()
                .chain(failing.get(n_same))
                .min()?;
            passing.schedule.plan.focus = *differs;
            (best, low) = (Some(passing.schedule), (*differs).max(n_fixed + 1));
        } else {
            high = n_fixed;
        }
        // The last chance is usually near the last one found.
        n_fixed = low + high.saturating_sub(low) / 4;
    }
    best
}

/// Compares the rows of the failure that was recorded last with those of a passing schedule.
pub(super) fn compare(
    runs: &mut Runs<'_>,
    nearest: &Schedule,
    failing: &[Row],
) -> Option<Departure> {
    let run = runs
        .record_focus(nearest)
        .filter(|run| run.ending == Ending::Passed)?;
    let focus = run.outcome.focus;
    let mut passing = Rows::of_last_execution(runs).rows;
    passing.retain(|row| row.event > focus && row.actor != Actor::Clock);
    let first = failing.partition_point(|row| row.event <= focus);

    // A task is numbered by its first poll, but its address stays.
    let (before, after) = failing.split_at(first);
    let mut known = BTreeMap::new();
    for row in passing.iter_mut().filter(|row| row.header != 0) {
        let is_free = |own: &&Row| known.values().all(|actor| *actor != own.actor);
        let tasks = || {
            after
                .iter()
                .chain(before.iter().rev())
                .filter(|own| matches!(own.actor, Actor::Task(_)))
                .filter(is_free)
        };
        let same = tasks().find(|own| own.header == row.header);
        let same = same.or_else(|| tasks().find(|own| own.call.place == row.call.place));
        let actor = same.map_or(Actor::Task(usize::MAX - known.len()), |own| own.actor);
        row.actor = *known.entry(row.actor).or_insert(actor);
    }

    let is_alike = |(a, b): &(&Row, &Row)| a.actor == b.actor && a.call.is_at(&b.call);
    let n_alike = after.iter().zip(&passing).take_while(is_alike).count();
    let passing = Vec::from_iter(passing.into_iter().skip(n_alike).take(N_PASSING_STEPS));
    let row = first + n_alike;
    (!passing.is_empty() && row < failing.len()).then_some(Departure { row, passing })
}

/// Returns `true` if nothing in a failure points at the code under test: the first panic is the test's,
/// and no state of that code was used in another order.
pub(super) fn involves_only_the_test(failing: &[Row], departure: Option<&Departure>) -> bool {
    let (before, after) = failing.split_at(departure.map_or(0, |own| own.row));
    let Some(panic) = after.iter().position(|row| row.what == "panics") else {
        return false;
    };
    after[panic].call.is_in_test
        && !departure.is_some_and(|own| has_race(&own.passing[0], before, &after[..panic]))
}

/// Returns `true` if a task was overtaken in its use of an object. Test code counts only if it had
/// just used that object, as in a lost update.
fn has_race(overtaken: &Row, before: &[Row], after: &[Row]) -> bool {
    let is_own = |row: &&Row| row.actor == overtaken.actor;
    let is_in_use = |object| {
        before
            .iter()
            .rev()
            .filter(is_own)
            .take(N_RECENT_STEPS)
            .any(|row| row.object == object)
    };
    let uses_state = |row: &&Row| {
        let is_test = row.call.is_in_test || overtaken.call.is_in_test;
        row.object != 0 && !row.call.is_message && (!is_test || is_in_use(row.object))
    };
    let (overtaking, later) = after.split_at(after.iter().take_while(|row| !is_own(row)).count());
    let races = |own: &Row| {
        let mut others = overtaking.iter().filter(uses_state);
        others.any(|other| {
            other.object == own.object
                && [own, other].iter().any(|row| row.call.operation != "load")
        })
    };
    later
        .iter()
        .filter(is_own)
        .take(N_PASSING_STEPS)
        .filter(uses_state)
        .any(races)
}

/// Returns `true` if a failure goes away while tasks keep their order, and is no hang that a timeout
/// has ended.
pub(super) fn is_settled_by_order(runs: &mut Runs<'_>, run: &Run) -> bool {
    let until = Instant::now() + SEARCH_TIME / 2;
    let has_elapsed = |own: &Run| own.outcome.seen.has(Seen::ELAPSED);
    let strategies = CONTINUATIONS
        .repeat(3)
        .into_iter()
        .take_while(|_| Instant::now() < until);
    (0..).zip(strategies).all(|(variant, strategy)| {
        let plan = Plan {
            seed: mix(run.schedule.plan.seed, variant),
            strategy,
            is_parallel: false,
            keeps_order: true,
            max_delay_ns: runs.settings.max_delay_ns,
            n_choices: run.outcome.n_choices,
            ..run.schedule.plan
        };
        runs.run(&Schedule::of(plan))
            .is_none_or(|own| own.ending != run.ending && has_elapsed(&own) >= has_elapsed(run))
    })
}
