//! The replay of a token. A user's replay also looks for a failure that has moved, and keeps all of
//! the test's output.

use super::failure;
use super::notes::Note;
use super::probe_budget::{LimitReached, ProbeBudget};
use super::runs::{Ending, Run, Runs};
use super::signature::{Kind, Signature};
use super::table::Table;
use super::token::Schedule;
use super::verdict::{self, Coverage};
use super::{all_steps, nearby, output, protocol};
use crate::json::{Value, json};
use crate::settings::Replay;
use crate::shared::Backtraces;

/// The budget of the search near a token that no longer fits.
const NEARBY_EXECUTIONS: u64 = 1_000;
const NEARBY_WORK: u64 = 10_000_000;
/// The same number of executions while backtraces are printed, which is slow.
const BACKTRACE_EXECUTIONS: u64 = 40;

/// Replays a token, and writes the verdict.
pub(super) fn answer(runs: &mut Runs<'_>, token: &str) {
    let Some((schedule, signature)) = parse(token) else {
        let reason = "this replay token is damaged, or is not that of an explored test";
        return protocol::write(runs.settings, &json!({"line": "refused", "reason": reason}));
    };
    runs.n_executions = 1;
    let Some(replay) = &runs.settings.replay else {
        return run_exactly(runs, &schedule);
    };

    // Only a carrier can share a set-up, without which the failure would be too expensive to explain.
    runs.server.shared().has_carrier = schedule.plan.set_up_seed.is_some();
    let exact = runs.run(&schedule);
    let mut notes = Vec::from_iter(save_output(runs, replay));
    let Some(exact) = exact else {
        return protocol::end(runs, &out_of_time(), &notes);
    };
    if exact.ending == Ending::Unsupported {
        return unsupported(runs, &exact);
    }
    let fails = Kind::of(&exact).is_some();
    if !fails && runs.lacks_operation(&exact) {
        let reason =
            "the scenario has an operation that is no longer in the list; run the search again";
        return protocol::end(runs, &json!({"kind": "cut-off", "reason": reason}), &notes);
    }
    if fails && signature.is_none_or(|wanted| nearby::has_signature(runs, &exact, wanted)) {
        return show(runs, replay, &exact, None);
    }

    let probe_budget = ProbeBudget::new(runs, NEARBY_EXECUTIONS, NEARBY_WORK);
    let missed = match nearby::find(runs, probe_budget, &schedule, &exact, signature) {
        Ok((mut run, n_executions)) => {
            runs.n_executions += n_executions;
            // A cut only leaves the schedule longer.
            let _ = failure::simplify(runs, &mut run, signature);
            let is_same = signature.is_some();
            return show(runs, replay, &run, Some(Note::FoundNearby { is_same }));
        }
        Err(missed) => missed,
    };
    runs.n_executions += missed.n_executions;
    // Logging alone can take an execution beyond the limit on steps.
    let exact_failure = (fails && exact.ending != Ending::Steps).then_some(&exact);
    if let Some(other) = exact_failure.or(missed.other.as_deref()) {
        return show(
            runs,
            replay,
            other,
            Some(Note::OtherFailure(missed.n_executions)),
        );
    }

    notes.extend(all_steps::write(runs, &exact, None));
    let verdict = if missed.cut == LimitReached::TimeLimit {
        out_of_time()
    } else if exact.is_acceptable() {
        notes.push(Note::FailureGone(missed.n_executions));
        did_not_fail(&schedule, &exact)
    } else {
        json!({"kind": "cut-off", "reason": "the schedule no longer reaches the test's end"})
    };
    protocol::end(runs, &verdict, &notes);
}

fn parse(token: &str) -> Option<(Schedule, Option<Signature>)> {
    let signature = match token.trim().split_once('~') {
        Some((_, text)) => Some(Signature::parse(text)?),
        None => None,
    };
    Some((Schedule::parse(token)?, signature))
}

/// Runs the schedule and no other, for a runner that asks whether a failure recurs.
fn run_exactly(runs: &mut Runs<'_>, schedule: &Schedule) {
    match runs.run(schedule) {
        // A debugged execution ends here too.
        None => protocol::end(runs, &out_of_time(), &[]),
        Some(run) if run.ending == Ending::Unsupported => unsupported(runs, &run),
        Some(run) if Kind::of(&run).is_none() => {
            protocol::end(runs, &did_not_fail(schedule, &run), &[])
        }
        Some(run) if runs.settings.only_confirms => {
            let output = runs.server.output();
            failure::write(runs, &run, &output, Table::default());
        }
        Some(run) => failure::report_as_it_is(runs, run),
    }
}

/// Reports a failure with all its output.
fn show(runs: &mut Runs<'_>, replay: &Replay, run: &Run, note: Option<Note>) {
    failure::begin_report(runs, run);
    // The output is that of the last execution.
    runs.run(&run.schedule);
    let output = runs.server.output();
    let unsaved = save_output(runs, replay);

    let mut table =
        failure::examine(runs, run).map_or_else(Table::without_steps, |(_, table)| table);
    table.notes.splice(..0, note.into_iter().chain(unsaved));
    if replay.backtraces != Backtraces::Off {
        table
            .notes
            .extend(save_backtraces(runs, replay, run, table.signature));
    }
    failure::write(runs, run, &output, table);
}

/// Replaces the saved output by one with backtraces. To print one, `std` reads files, which adds steps
/// to the thread.
fn save_backtraces(
    runs: &mut Runs<'_>,
    replay: &Replay,
    run: &Run,
    signature: Option<Signature>,
) -> Option<Note> {
    runs.server.shared().backtraces = replay.backtraces;
    let Some(again) = runs.run(&run.schedule) else {
        return Some(Note::NoBacktraces);
    };
    if again.ending == run.ending
        && signature.is_none_or(|wanted| nearby::has_signature(runs, &again, wanted))
    {
        return save_output(runs, replay);
    }
    runs.report_work_max = u64::MAX;
    let probe_budget = ProbeBudget::new(runs, BACKTRACE_EXECUTIONS, NEARBY_WORK);
    match nearby::find(runs, probe_budget, &run.schedule, &again, signature) {
        Ok(_) => save_output(runs, replay).or(Some(Note::BacktracesNearby)),
        Err(_) => Some(Note::NoBacktraces),
    }
}

/// Writes the last execution's output for the runner. Returns a note if that fails.
fn save_output(runs: &mut Runs<'_>, replay: &Replay) -> Option<Note> {
    let text = output::whole(&runs.server.last_output(u64::MAX), &runs.settings.test);
    let error = std::fs::write(&replay.output, text).err()?;
    Some(Note::LostOutput(error.to_string()))
}

fn unsupported(runs: &mut Runs<'_>, run: &Run) {
    let cut = verdict::TruncationReason::Unsupported(run.outcome.unsupported.name());
    verdict::cut_off(runs, &Coverage::default(), &cut);
}

fn out_of_time() -> Value {
    json!({"kind": "cut-off", "reason": "budget"})
}

fn did_not_fail(schedule: &Schedule, run: &Run) -> Value {
    let n_applied = run.outcome.n_applied;
    let n_given = schedule.deviations.len();
    let cause =
        format!("the execution did not fail; it took {n_applied} of the token's {n_given} choices");
    json!({"kind": "not-deterministic", "cause": cause})
}
