//! The examination of a failing execution, and its report.

use std::time::{Duration, Instant};

use super::simplify::simplify;
use super::{nearby, one_thread, scenario, task_order};
use crate::json::json;
use crate::search::base::notes::Note;
use crate::search::base::output;
use crate::search::base::protocol::{self, Conclusion};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{self, N_COMPLETE_MIN};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::{self, Symptom};
use crate::search::explain::cause::Cause;
use crate::search::explain::table::{self, Names, Table};
use crate::search::explain::{all_steps, divergence, hang};
use crate::search::oracles::{Oracle, faults};
use crate::search::trace::signature::Signature;
use crate::search::trace::steps::{Row, Rows, StepKind};
use crate::search::trace::thread_names::thread_names;
use crate::shared::{Actor, Plan, Policy, Seen};

/// The range of the time that is left for a failure after the search. It is only an outer limit.
const REPORT_TIME_MIN: Duration = Duration::from_secs(20);
const REPORT_TIME_MAX: Duration = Duration::from_secs(60);

/// The factor by which a wait must outlast those that have ended to count as a hang, while one is examined.
const WAIT_FACTOR: u64 = 3;
/// The least that the longest of those waits counts as.
const WAIT_MIN_NS: u64 = 100_000_000;
/// The time that a passing execution is taken to wait, until there is one.
const UNKNOWN_WAIT_NS: u64 = 2_000_000_000;

/// The source of a failing schedule.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    Search,
    /// The schedule has failed in an earlier run, so it keeps its token.
    SavedSchedule,
    /// Only its race is new, and a simpler schedule may have an accepted one.
    NewRace,
}

/// Reports the failure of the last execution. `n_truncated` executions before it have reached a limit.
pub(crate) fn report(
    oracle: &mut Oracle<'_>,
    mut run: Run,
    origin: Origin,
    n_truncated: u64,
) -> Conclusion {
    let is_accepted = oracle.put_aside.is_some() && !oracle.runs.settings.search.accepts_all;
    // A new failure must not be simplified into an accepted one.
    let (first_output, signature, fingerprints) = match oracle.put_aside.take() {
        Some(seen) => (seen.output, Some(seen.signature), seen.fingerprints),
        None => {
            let output = oracle.runs.server.output();
            let (signature, all) = nearby::fingerprinted(oracle, &run).unzip();
            (output, signature, Vec::from_iter(all.into_iter().flatten()))
        }
    };
    if is_accepted && oracle.runs.settings.search.omits_accepted_steps {
        let mut table = Table {
            signature,
            ..Table::default()
        };
        table.fingerprints.extend(fingerprints);
        return write(oracle, &run, &first_output, table);
    }
    begin_report(oracle, &run, n_truncated);
    let cut = match origin {
        Origin::Search => simplify(oracle, &mut run, signature).err(),
        Origin::SavedSchedule | Origin::NewRace => None,
    };
    let settings = oracle.runs.settings;
    let (output, mut table) = match examine(oracle, &run) {
        Ok(examined) => examined,
        Err(Note::NotRepeated) if settings.token.is_none() && !is_accepted => {
            let message = symptom::message(&run, &first_output, &settings.test);
            let cause =
                format!("an execution failed, but not when its schedule was repeated: {message}");
            let verdict = json!({"kind": "not-deterministic", "cause": cause});
            return Conclusion::new(verdict, Vec::new());
        }
        // A lack of time says nothing about the failure.
        Err(reason) => (first_output, Table::without_steps(reason)),
    };
    table.notes.extend(cut.map(Note::NotSimplified));
    table.fingerprints.extend(fingerprints);
    if origin == Origin::Search && oracle.runs.n_executions == 1 {
        table.notes.push(Note::FirstExecution);
    }
    write(oracle, &run, &output, table)
}

/// Leaves time and work to examine a failure, even if the search has used all of its own.
pub(crate) fn begin_report(oracle: &mut Oracle<'_>, run: &Run, n_truncated: u64) {
    let time = oracle
        .runs
        .settings
        .budget
        .clamp(REPORT_TIME_MIN, REPORT_TIME_MAX);
    oracle.runs.deadline = oracle.runs.deadline.max(Instant::now() + time);
    let work = budget::work_of(oracle.runs.settings);
    oracle.runs.report_work_max = oracle.runs.work.saturating_add(work);

    if oracle.runs.settings.token.is_some() && run.harm().is_none() {
        one_thread::learn_for_replay(oracle, run);
    }
    if run.harm().is_some() || run.ending == Ending::Steps || run.ending.repeats() {
        return;
    }
    limit_waits(oracle, run);
    if oracle.control.is_some() {
        return;
    }
    let default = Schedule::of(Plan {
        policy: Policy::RoundRobin,
        hang_after_ns: oracle.hang_after_ns,
        work_max: (work / N_COMPLETE_MIN).max(2 * run.outcome.work()),
        ..run.schedule.plan
    });
    oracle.seems_endless = n_truncated > 0
        || oracle
            .run(&default)
            .is_some_and(|it| matches!(it.ending, Ending::Steps | Ending::Threads));
    limit_waits(oracle, run);
}

/// Lets the executions that examine a hang give up early. Each would otherwise follow a periodic timer for
/// ten virtual minutes, which uses up the budget.
fn limit_waits(oracle: &mut Oracle<'_>, failed: &Run) {
    let of_pass =
        (oracle.control.as_ref()).map_or(UNKNOWN_WAIT_NS, |it| it.outcome.longest_wait_ns);
    let longest_ns = of_pass.max(failed.outcome.longest_wait_ns).max(WAIT_MIN_NS);
    let limit_ns = longest_ns
        .saturating_mul(WAIT_FACTOR)
        .saturating_add(failed.outcome.delay_ns);
    oracle.hang_after_ns = (failed.ending == Ending::OnlyTimers).then_some(limit_ns);
}

/// Records a failure, and returns its output and its table, or the reason why it has none.
pub(crate) fn examine(oracle: &mut Oracle<'_>, run: &Run) -> Result<(String, Table), Note> {
    // The holders of a cycle need no passing schedule to explain them, and neither does a fault.
    let cause = (!run.has_cycle() && run.harm().is_none()).then(|| Cause::find(oracle, run));
    let nearest = cause.as_ref().and_then(|cause| cause.nearest.as_ref());
    let mut schedule = run.schedule.clone();
    schedule.plan.focus = nearest.map_or(0, |nearest| nearest.decision);
    let mut again = oracle.record(&schedule).ok_or(Note::NoTimeToRecord)?;
    if again.ending != run.ending {
        return Err(Note::NotRepeated);
    }
    again.verdict.clone_from(&run.verdict);
    let run = &again;
    let output = oracle.runs.server.output();
    let rows = Rows::of_last_execution(&mut oracle.runs, faults::describe)
        .ending_in(oracle.runs.server.shared(), run);
    let shared = oracle.runs.server.shared();
    let is_partial = shared.outcome.n_events < shared.tally.all;
    let threads = thread_names(shared, run, &oracle.runs.settings.test);

    let divergence = nearest.and_then(|nearest| divergence::compare(oracle, nearest, &rows));
    let names = Names::new(&threads, &rows, divergence.as_ref());
    let mut table = table::render(&names, &rows, divergence.as_ref());
    let symptom = Symptom::of(run.ending, &output, &oracle.runs.settings.test);
    table.signature = Signature::of(&oracle.runs.places, run, &symptom, &rows);
    let cause = cause.unwrap_or_else(|| Cause::without_race(oracle, run, &in_cycle(run, &rows)));
    (table.story, table.long_story) = cause.stories(&names.actors).unzip();
    table.notes.extend(cause.note());
    if let Some(note) = task_order::change(run).and_then(|change| cause.note_on_order(change)) {
        match task_order::settles(oracle, run) {
            Ok(is_settled) => table.notes.extend(is_settled.then_some(note)),
            Err(cut) => table.notes.push(Note::OrderUndecided(cut)),
        }
    }
    if run.ending.is_hang() && !run.has_cycle() {
        table.explanation = hang::explain(oracle, run, names.clone());
    }
    table
        .notes
        .extend(all_steps::write(oracle, run, Some(names)));

    if let Some(problem) = oracle.runs.places.symbolizer.problem() {
        table.notes.push(Note::NoLines(problem));
    } else if rows.is_empty() {
        table.notes.push(Note::NoStepInSource);
    }
    if is_partial {
        table.notes.push(Note::PartialSteps);
    }
    Ok((output, table))
}

/// Returns the actors from whose waits a cycle is told.
fn in_cycle(run: &Run, rows: &[Row]) -> Vec<Actor> {
    let mut stuck = Vec::from_iter(
        rows.iter()
            .filter(|row| run.has_cycle() && row.kind == StepKind::Stuck),
    );
    let holders = Vec::from_iter(
        stuck
            .iter()
            .flat_map(|row| &row.holders)
            .map(|hold| hold.holder),
    );
    // Bystanders only queue behind the holders.
    if stuck
        .iter()
        .any(|row| holders.contains(&row.actor) && row.lock.is_some())
    {
        stuck.retain(|row| holders.contains(&row.actor));
    } else if !holders.is_empty() {
        stuck.retain(|row| row.lock.is_some());
    }
    stuck.iter().map(|row| row.actor).collect()
}

/// Writes a failure, and returns the verdict.
pub(crate) fn write(oracle: &mut Oracle<'_>, run: &Run, output: &str, table: Table) -> Conclusion {
    let symptom = Symptom::of_run(run, output, &oracle.runs.settings.test);
    // The table of a scenario's calls says who waits.
    let stuck = if run.scenario_run.is_some() {
        &[]
    } else {
        &table.stuck[..]
    };
    let message = symptom.message(stuck)
        + &faults::message_lines(&mut oracle.runs.places, &run.injected_faults);
    let token = match table.signature {
        Some(signature) => format!("{}~{signature}", run.schedule.token()),
        None => run.schedule.token(),
    };
    let mut line = json!({
        "line": "failure", "kind": symptom.id(), "message": message,
        "execution": oracle.runs.n_executions, "scheduler": "overlay",
        "preemptions": run.outcome.n_preemptions, "token": token,
        "steps_total": table.steps.len(), "steps": table.steps, "classes": table.classes,
    });
    if run.ending.is_hang() {
        line["explanation"] = json!(table.explanation);
    }
    if let Some(story) = table.story {
        line["story"] = story;
        line["long_story"] = json!(table.long_story);
    }
    if run.scenario_run.is_some() {
        line["scenario"] = json!(scenario::describe(oracle, run));
    }
    line["further"] = json!(oracle.further_failures);
    line["has_passed_otherwise"] = json!(oracle.has_passed_otherwise);
    line["fingerprints"] = json!(table.fingerprints);
    line["races"] = json!(oracle.new_races);
    line["n_untraced"] = json!(oracle.n_untraced_failures);
    if let Some(harm) = run.harm() {
        line["harm"] = json!(harm.id());
        line["faults"] =
            faults::injected_faults_to_json(&mut oracle.runs.places, &run.injected_faults);
    }
    if let Some(end) = output::end(output, &oracle.runs.settings.test) {
        line["output"] = json!(end);
        line["repeats_message"] =
            json!(output::repeats_message(output, &oracle.runs.settings.test));
    }
    protocol::write(oracle.runs.settings, &line);

    let mut notes = table.notes;
    let seen = run.outcome.seen;
    if run.schedule.plan.varies_date
        && !seen.has(Seen::CONCURRENCY)
        && run.injected_faults.is_empty()
    {
        notes.push(Note::ClockSeed);
    }
    notes.extend(oracle.scenarios.shrinking_cut.map(Note::NotShrunk));
    notes.extend(
        oracle
            .may_have_further_failures
            .then_some(Note::NotAllFailures),
    );
    if run.ending == Ending::Ticks && oracle.simulated_ns > 0 {
        notes.push(Note::StillRunning(Duration::from_nanos(
            oracle.simulated_ns,
        )));
    }
    notes.extend(run.outcome.has_stray_panic.then_some(Note::StrayPanic));
    notes.extend(run.outcome.has_refused_ring.then_some(Note::RefusedRing));
    notes.extend(seen.has(Seen::INPUT).then_some(Note::EmptyInput));
    notes.extend(task_order::change(run).map(Note::ChangedOrder));
    if run.outcome.delay_ns > 0 {
        notes.push(Note::Delay {
            delay: Duration::from_nanos(run.outcome.delay_ns),
            is_limited: !run.has_cycle(),
        });
    }
    if seen.has(Seen::TIME) && seen.has_any(&[Seen::SOCKET, Seen::PROCESS]) {
        notes.push(Note::VirtualClock);
    }
    Conclusion::new(json!({"kind": "failed"}), notes)
}
