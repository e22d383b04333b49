//! The simplification of a failing schedule, to the few faults, switches and delays that it needs.

use super::{nearby, one_thread};
use crate::faults::FAULTS_MAX;
use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom;
use crate::search::explain::probe;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::oracles::Oracle;
use crate::search::trace::signature::Signature;
use crate::shared::{Choice, Seen};

/// The budget for removing the deviations of a failure, and that for shortening its delays.
const SIMPLIFY_EXECUTIONS: u64 = 300;
const SIMPLIFY_WORK: u64 = 3_000_000;
const DELAY_EXECUTIONS: u64 = 100;
const DELAY_WORK: u64 = 500_000;
/// The number of executions that are spent on a failure which is only a note.
const LATE_EXECUTIONS: u64 = 12;

/// Returns the note on a failure that needs a longer delay than is allowed.
pub(crate) fn late(oracle: &mut Oracle<'_>, run: &Run) -> String {
    let message = symptom::message(
        run,
        &oracle.runs.server.output(),
        &oracle.runs.settings.test,
    );
    let mut simple = run.clone();
    let probe_budget = ProbeBudget::new(oracle, LATE_EXECUTIONS, DELAY_WORK);
    // After a cut the delay is longer than it needs to be, but it still shows the failure.
    let _ = remove_deviations(oracle, probe_budget, &mut simple, None);
    let delay_ms = simple.outcome.delay_ns.div_ceil(1_000_000);
    let summary = message.lines().next().unwrap_or_default();
    format!(
        "a failure that needs a long delay is not counted: {summary} (--max-delay {delay_ms}ms counts it)"
    )
}

/// Replaces a failing execution by a simpler one, which keeps the signature if one is given.
pub(crate) fn simplify(
    oracle: &mut Oracle<'_>,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    // Each check of a hang's signature records the execution.
    let share = if signature.is_some_and(|signature| signature.kind.needs_steps()) {
        4
    } else {
        1
    };
    let original = run.clone();
    let probe_budget = ProbeBudget::new(oracle, FAULTS_MAX as u64, SIMPLIFY_WORK);
    let reduced = remove_faults(oracle, probe_budget, run, signature);
    let probe_budget = ProbeBudget::new(oracle, SIMPLIFY_EXECUTIONS / share, SIMPLIFY_WORK / share);
    let removed = remove_deviations(oracle, probe_budget, run, signature);
    let probe_budget = ProbeBudget::new(oracle, DELAY_EXECUTIONS / share, DELAY_WORK / share);
    let shortened = shorten_delays(oracle, probe_budget, run, signature);

    // The attempts have not waited as long as the test does, which a late timer might still save.
    let is_unconfirmed =
        run.ending == Ending::OnlyTimers && run.schedule.token() != original.schedule.token();
    if is_unconfirmed
        && oracle
            .run(&run.schedule)
            .is_none_or(|again| again.ending != run.ending)
    {
        *run = original;
    }
    reduced.and(removed).and(shortened)
}

/// Removes each fault without which a schedule fails alike.
fn remove_faults(
    oracle: &mut Oracle<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    let all = run.schedule.plan.faults.given;
    for fault in all.iter() {
        let mut schedule = run.schedule.clone();
        let given = &mut schedule.plan.faults.given;
        *given = given
            .iter()
            .copied()
            .filter(|other| other.point != fault.point)
            .collect();
        if given.is_empty() {
            continue;
        }
        let again = probe_budget.run(oracle, &schedule)?;
        if fails_alike(oracle, run, &again, signature) {
            *run = again;
        }
    }
    Ok(())
}

/// Removes deviations from a failing schedule, in ever smaller chunks, while it fails alike. This is
/// delta debugging: Zeller and Hildebrandt, "Simplifying and isolating failure-inducing input" (2002).
fn remove_deviations(
    oracle: &mut Oracle<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    // Without a hold, a deviation has less effect.
    if run.schedule.plan.hold_us > 0 {
        let mut schedule = run.schedule.clone();
        schedule.plan.hold_us = 0;
        limit_steps(oracle, run, &mut schedule);
        let again = probe_budget.run(oracle, &schedule)?;
        if fails_alike(oracle, run, &again, signature) {
            *run = again;
        }
    }
    let mut size = run.schedule.deviations.len();
    let mut end = size;
    loop {
        let mut schedule = run.schedule.clone();
        let n = schedule.deviations.len();
        if end == 0 {
            size = if size > 1 { size.div_ceil(2) } else { 0 };
            end = n;
        }
        if size == 0 || n == 0 {
            return Ok(());
        }
        let stop = end.min(n);
        end = stop.saturating_sub(size);
        schedule.deviations.drain(end..stop);
        limit_steps(oracle, run, &mut schedule);
        let again = probe_budget.run(oracle, &schedule)?;
        if fails_alike(oracle, run, &again, signature) {
            *run = again;
        }
    }
}

/// Halves the longest delay of a failing schedule while it fails alike.
fn shorten_delays(
    oracle: &mut Oracle<'_>,
    mut probe_budget: ProbeBudget,
    run: &mut Run,
    signature: Option<Signature>,
) -> Result<(), LimitReached> {
    loop {
        let mut schedule = run.schedule.clone();
        let delays = schedule
            .deviations
            .iter_mut()
            .filter(|deviation| deviation.key.kind == Choice::Delay);
        let Some(longest) = delays.max_by_key(|delay| delay.value) else {
            return Ok(());
        };
        longest.value /= 2;
        limit_steps(oracle, run, &mut schedule);
        let again = probe_budget.run(oracle, &schedule)?;
        if !fails_alike(oracle, run, &again, signature) {
            return Ok(());
        }
        *run = again;
    }
}

/// Ends an execution of a test that never ends once it is well past the failure.
fn limit_steps(oracle: &Oracle<'_>, failed: &Run, schedule: &mut Schedule) {
    if oracle.seems_endless {
        schedule.plan.steps_max = probe::well_past(failed);
    }
}

/// Returns `true` if the last execution, `again`, fails as `run` does, without a longer delay.
fn fails_alike(
    oracle: &mut Oracle<'_>,
    run: &Run,
    again: &Run,
    signature: Option<Signature>,
) -> bool {
    again.ending == run.ending
        && !oracle.has_only_moved(again)
        && one_thread::is_no_more_doubtful(again, run)
        && again.harm() == run.harm()
        && again.has_cycle() == run.has_cycle()
        && again.outcome.seen.has(Seen::CLOCK_SKEW) == run.outcome.seen.has(Seen::CLOCK_SKEW)
        && again.outcome.delay_ns <= run.outcome.delay_ns
        && signature.is_none_or(|wanted| nearby::has_signature(oracle, again, wanted))
}
