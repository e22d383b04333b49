//! The tests that rely on the order in which a current-thread runtime polls tasks.

use crate::random::mix;
use crate::search::base::notes::{LimitReached, OrderChange};
use crate::search::base::token::Schedule;
use crate::search::executor::run::Run;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::oracles::Oracle;
use crate::shared::{Choice, Plan, Seen, Strategy};

/// The budget of the search in tokio's own order.
const EXECUTIONS: u64 = 30;
const WORK: u64 = 3_000_000;

/// Returns the way in which an execution has left the order of a current-thread runtime.
pub(crate) fn change(run: &Run) -> Option<OrderChange> {
    let seen = run.outcome.seen;
    let deviations = run.schedule.deviations.iter();
    let mut kinds = deviations.map(|deviation| deviation.key.kind);
    if kinds.clone().any(|kind| kind == Choice::Branch) {
        Some(OrderChange::Branch)
    } else if seen.has(Seen::MADE_PARALLEL) && seen.has(Seen::TASKS) && seen.has(Seen::THREADS) {
        Some(OrderChange::Parallel)
    } else if kinds.clone().any(|kind| kind == Choice::Yield) {
        Some(OrderChange::Yield)
    } else {
        kinds
            .any(Choice::orders_tasks)
            .then_some(OrderChange::Polls)
    }
}

/// Returns `true` if a failure goes away while tasks keep their order, and is no hang that a timeout
/// has ended.
pub(crate) fn settles(oracle: &mut Oracle<'_>, run: &Run) -> Result<bool, LimitReached> {
    use Strategy::{Given, Pct, Pos, Random};
    let mut probe_budget = ProbeBudget::new(oracle, EXECUTIONS, WORK);
    let strategies = [Given, Pct, Pos, Pct, Random].into_iter().cycle();
    for (variant, strategy) in (0..EXECUTIONS).zip(strategies) {
        let plan = Plan {
            seed: mix(run.schedule.plan.seed, variant),
            strategy,
            is_parallel: false,
            keeps_order: true,
            max_delay_ns: oracle.runs.settings.max_delay_ns,
            n_choices: run.outcome.n_choices,
            ..run.schedule.plan
        };
        let again = probe_budget.run(oracle, &Schedule::of(plan))?;
        if again.ending == run.ending || (has_elapsed(run) && !has_elapsed(&again)) {
            return Ok(false);
        }
    }
    Ok(true)
}

fn has_elapsed(run: &Run) -> bool {
    run.outcome.seen.has(Seen::ELAPSED)
}
