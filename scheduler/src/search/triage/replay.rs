//! The replay of a token. A user's replay also looks for a failure that has moved, and keeps all of
//! the test's output.

use super::failure::{self, Origin};
use super::nearby;
use super::simplify::simplify;
use crate::json::{Value, json};
use crate::search::base::notes::{LimitReached, Note};
use crate::search::base::output;
use crate::search::base::protocol::{self, Conclusion};
use crate::search::base::token::Schedule;
use crate::search::executor::run::{Ending, Run};
use crate::search::explain::all_steps;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::explain::table::Table;
use crate::search::oracles::Oracle;
use crate::search::trace::signature::{Kind, Signature};
use crate::settings::Replay;
use crate::shared::Backtraces;

/// The budget of the search near a token that no longer fits.
const NEARBY_EXECUTIONS: u64 = 1_000;
const NEARBY_WORK: u64 = 10_000_000;
/// The same number of executions while backtraces are printed, which is slow.
const BACKTRACE_EXECUTIONS: u64 = 40;

/// Replays a token, and writes the verdict.
pub(crate) fn answer(oracle: &mut Oracle<'_>, token: &str) {
    let Some((schedule, signature)) = parse(token) else {
        let reason = "this replay token is damaged, or is not that of an explored test";
        return protocol::write(
            oracle.runs.settings,
            &json!({"line": "refused", "reason": reason}),
        );
    };
    oracle.runs.n_executions = 1;
    let conclusion = match &oracle.runs.settings.replay {
        Some(replay) => run_or_find_nearby(oracle, replay, &schedule, signature),
        None => run_exactly(oracle, &schedule),
    };
    let runs = &oracle.runs;
    let line = protocol::end_line(runs.settings, runs.n_executions, runs.started, &conclusion);
    protocol::write(runs.settings, &line);
}

/// Runs a schedule for a user, and looks around it if that does not show the wanted failure.
fn run_or_find_nearby(
    oracle: &mut Oracle<'_>,
    replay: &Replay,
    schedule: &Schedule,
    signature: Option<Signature>,
) -> Conclusion {
    // Only a carrier can share a set-up, without which the failure would be too expensive to explain.
    oracle.runs.server.shared().has_carrier = schedule.plan.set_up_seed.is_some();
    let exact = oracle.run(schedule);
    let mut notes = Vec::from_iter(save_output(oracle, replay));
    let Some(exact) = exact else {
        return Conclusion::new(out_of_time(), notes);
    };
    if exact.ending == Ending::Unsupported {
        return unsupported(&exact);
    }
    let fails = Kind::of(&exact).is_some();
    if !fails && oracle.lacks_operation(&exact) {
        let reason =
            "the scenario has an operation that is no longer in the list; run the search again";
        return Conclusion::new(json!({"kind": "cut-off", "reason": reason}), notes);
    }
    if fails && signature.is_none_or(|wanted| nearby::has_signature(oracle, &exact, wanted)) {
        return show(oracle, replay, &exact, None);
    }

    let probe_budget = ProbeBudget::new(oracle, NEARBY_EXECUTIONS, NEARBY_WORK);
    let missed = match nearby::find(oracle, probe_budget, schedule, &exact, signature) {
        Ok((mut run, n_executions)) => {
            oracle.runs.n_executions += n_executions;
            // A cut only leaves the schedule longer.
            let _ = simplify(oracle, &mut run, signature);
            let is_same = signature.is_some();
            return show(oracle, replay, &run, Some(Note::FoundNearby { is_same }));
        }
        Err(missed) => missed,
    };
    oracle.runs.n_executions += missed.n_executions;
    // Logging alone can take an execution beyond the limit on steps.
    let exact_failure = (fails && exact.ending != Ending::Steps).then_some(&exact);
    if let Some(other) = exact_failure.or(missed.other.as_deref()) {
        return show(
            oracle,
            replay,
            other,
            Some(Note::OtherFailure(missed.n_executions)),
        );
    }

    notes.extend(all_steps::write(oracle, &exact, None));
    let verdict = if missed.cut == LimitReached::TimeLimit {
        out_of_time()
    } else if exact.is_acceptable() {
        notes.push(Note::FailureGone(missed.n_executions));
        did_not_fail(schedule, &exact)
    } else {
        json!({"kind": "cut-off", "reason": "the schedule no longer reaches the test's end"})
    };
    Conclusion::new(verdict, notes)
}

fn parse(token: &str) -> Option<(Schedule, Option<Signature>)> {
    let signature = match token.trim().split_once('~') {
        Some((_, text)) => Some(Signature::parse(text)?),
        None => None,
    };
    Some((Schedule::parse(token)?, signature))
}

/// Runs the schedule and no other, for a runner that asks whether a failure recurs.
fn run_exactly(oracle: &mut Oracle<'_>, schedule: &Schedule) -> Conclusion {
    match oracle.run(schedule) {
        // A debugged execution ends here too.
        None => Conclusion::new(out_of_time(), Vec::new()),
        Some(run) if run.ending == Ending::Unsupported => unsupported(&run),
        Some(run) if Kind::of(&run).is_none() => {
            Conclusion::new(did_not_fail(schedule, &run), Vec::new())
        }
        Some(run) if oracle.runs.settings.only_confirms => {
            let output = oracle.runs.server.output();
            failure::write(oracle, &run, &output, Table::default())
        }
        Some(run) => failure::report(oracle, run, Origin::SavedSchedule, 0),
    }
}

/// Reports a failure with all its output.
fn show(oracle: &mut Oracle<'_>, replay: &Replay, run: &Run, note: Option<Note>) -> Conclusion {
    failure::begin_report(oracle, run, 0);
    // The output is that of the last execution.
    oracle.run(&run.schedule);
    let output = oracle.runs.server.output();
    let unsaved = save_output(oracle, replay);

    let mut table =
        failure::examine(oracle, run).map_or_else(Table::without_steps, |(_, table)| table);
    table.notes.splice(..0, note.into_iter().chain(unsaved));
    if replay.backtraces != Backtraces::Off {
        table
            .notes
            .extend(save_backtraces(oracle, replay, run, table.signature));
    }
    failure::write(oracle, run, &output, table)
}

/// Replaces the saved output by one with backtraces. To print one, `std` reads files, which adds steps
/// to the thread.
fn save_backtraces(
    oracle: &mut Oracle<'_>,
    replay: &Replay,
    run: &Run,
    signature: Option<Signature>,
) -> Option<Note> {
    oracle.runs.server.shared().backtraces = replay.backtraces;
    let Some(again) = oracle.run(&run.schedule) else {
        return Some(Note::NoBacktraces);
    };
    if again.ending == run.ending
        && signature.is_none_or(|wanted| nearby::has_signature(oracle, &again, wanted))
    {
        return save_output(oracle, replay);
    }
    oracle.runs.report_work_max = u64::MAX;
    let probe_budget = ProbeBudget::new(oracle, BACKTRACE_EXECUTIONS, NEARBY_WORK);
    match nearby::find(oracle, probe_budget, &run.schedule, &again, signature) {
        Ok(_) => save_output(oracle, replay).or(Some(Note::BacktracesNearby)),
        Err(_) => Some(Note::NoBacktraces),
    }
}

/// Writes the last execution's output for the runner. Returns a note if that fails.
fn save_output(oracle: &mut Oracle<'_>, replay: &Replay) -> Option<Note> {
    let text = output::whole(
        &oracle.runs.server.last_output(u64::MAX),
        &oracle.runs.settings.test,
    );
    let error = std::fs::write(&replay.output, text).err()?;
    Some(Note::LostOutput(error.to_string()))
}

fn unsupported(run: &Run) -> Conclusion {
    let call = run.outcome.unsupported.name();
    Conclusion::new(protocol::unsupported(&call), Vec::new())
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
