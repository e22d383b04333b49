//! A failing execution: its simplification and its report.

use std::time::{Duration, Instant};

use super::notes::{Note, OrderChange};
use super::runs::{Ending, Run, Runs};
use super::steps::Rows;
use super::symptom::{Symptom, end_of_output};
use super::table::{self, Names, Table};
use super::token::Schedule;
use super::{departure, hang, protocol};
use crate::json::json;
use crate::shared::{Choice, Seen};

/// The time and the number of executions that are spent on simplifying a failure.
const SIMPLIFY_TIME: Duration = Duration::from_secs(5);
const SIMPLIFY_RUNS: usize = 300;
/// The number of executions that are spent on a failure which is only a note.
const LATE_RUNS: usize = 12;
/// The time that a failure is given beyond the search's budget.
const REPORT_TIME: Duration = Duration::from_secs(20);

/// Reports a failure that the search found.
pub(super) fn report(runs: &mut Runs<'_>, run: Run) {
    runs.deadline = Instant::now() + REPORT_TIME;
    let first_output = runs.server.output();
    let simple = simplify(runs, &run, SIMPLIFY_RUNS);
    let simple = shorten_delays(runs, simple.as_ref().unwrap_or(&run)).or(simple);
    match record(runs, simple.as_ref().unwrap_or(&run)) {
        Some((again, nearest)) if again.ending == run.ending => {
            write_recorded(runs, &again, nearest)
        }
        // A lack of time says nothing about the failure.
        None => {
            let notes = vec![Note::NoTimeToRecord];
            write(
                runs,
                &run,
                &first_output,
                Table {
                    notes,
                    ..Table::default()
                },
            );
        }
        Some(_) => {
            let cause = format!(
                "an execution failed, but not when its schedule was repeated: {}",
                message(&run, &first_output, &runs.settings.test)
            );
            protocol::end(
                runs,
                &json!({"kind": "not-deterministic", "cause": cause}),
                &[],
            );
        }
    }
}

/// Replays a token, and prints what the test printed.
pub(super) fn replay(runs: &mut Runs<'_>, token: &str) {
    let Some(schedule) = Schedule::parse(token) else {
        let reason = "this is no token of an overlay, or it is damaged";
        return protocol::write(runs.settings, &json!({"line": "refused", "reason": reason}));
    };
    runs.n_executions = 1;
    let run = runs.run(&schedule);
    let output = runs.server.output();
    eprint!("{output}");
    let verdict = match run {
        None => json!({"kind": "cut-off", "reason": "budget"}),
        Some(run)
            if !matches!(
                run.ending,
                Ending::Passed
                    | Ending::NeedsCurrentThread
                    | Ending::WaitsOutside
                    | Ending::Threads
            ) =>
        {
            return match (!runs.settings.only_confirms)
                .then(|| record(runs, &run))
                .flatten()
            {
                Some((again, nearest)) if again.ending == run.ending => {
                    write_recorded(runs, &again, nearest)
                }
                _ => write(runs, &run, &output, Table::default()),
            };
        }
        Some(run) => {
            let n_applied = run.outcome.n_applied;
            let n_given = schedule.deviations.len();
            let cause = format!(
                "the execution did not fail; it took {n_applied} of the token's {n_given} choices"
            );
            json!({"kind": "not-deterministic", "cause": cause})
        }
    };
    protocol::end(runs, &verdict, &[]);
}

/// Returns the note on a failure that needs a longer delay than is allowed.
pub(super) fn late(runs: &mut Runs<'_>, run: &Run) -> String {
    let message = message(run, &runs.server.output(), &runs.settings.test);
    let simple = simplify(runs, run, LATE_RUNS);
    let delay_ms = simple
        .as_ref()
        .unwrap_or(run)
        .outcome
        .delay_ns
        .div_ceil(1_000_000);
    let summary = message.lines().next().unwrap_or_default();
    format!(
        "a failure that needs a long delay is not counted: {summary} (--max-delay {delay_ms}ms counts it)"
    )
}

/// Removes deviations from a failing schedule, in ever smaller chunks, while it fails alike. Returns
/// `None` if none can be removed. This is delta debugging: Zeller and Hildebrandt, "Simplifying and
/// isolating failure-inducing input" (2002).
fn simplify(runs: &mut Runs<'_>, run: &Run, n_runs: usize) -> Option<Run> {
    let until = Instant::now() + SIMPLIFY_TIME;
    let mut best: Option<Run> = None;
    let mut size = run.schedule.deviations.len();
    let mut end = size;
    for _ in 0..n_runs {
        let current = best.as_ref().unwrap_or(run);
        let mut schedule = current.schedule.clone();
        let n = schedule.deviations.len();
        if end == 0 {
            size = if size > 1 { size.div_ceil(2) } else { 0 };
            end = n;
        }
        if size == 0 || n == 0 || Instant::now() > until {
            break;
        }
        let stop = end.min(n);
        end = stop.saturating_sub(size);
        schedule.deviations.drain(end..stop);
        best = fails_alike(runs, current, &schedule).or(best);
    }
    best
}

/// Halves the longest delay of a failing schedule while it fails alike. Returns `None` if it needs all.
fn shorten_delays(runs: &mut Runs<'_>, run: &Run) -> Option<Run> {
    let until = Instant::now() + SIMPLIFY_TIME / 5;
    let mut best: Option<Run> = None;
    while Instant::now() < until {
        let current = best.as_ref().unwrap_or(run);
        let mut schedule = current.schedule.clone();
        let delays = schedule
            .deviations
            .iter_mut()
            .filter(|deviation| deviation.key.kind == Choice::Delay);
        let Some(longest) = delays.max_by_key(|delay| delay.value) else {
            break;
        };
        longest.value /= 2;
        let Some(again) = fails_alike(runs, current, &schedule) else {
            break;
        };
        best = Some(again);
    }
    best
}

/// Runs a schedule, and returns the execution if it fails as `run` does, without a longer delay.
fn fails_alike(runs: &mut Runs<'_>, run: &Run, schedule: &Schedule) -> Option<Run> {
    runs.run(schedule).filter(|again| {
        again.ending == run.ending
            && again.has_cycle() == run.has_cycle()
            && again.outcome.seen.has(Seen::CLOCK_SKEW) == run.outcome.seen.has(Seen::CLOCK_SKEW)
            && again.outcome.delay_ns <= run.outcome.delay_ns
    })
}

/// Records a failure, with its focus on the nearest passing schedule, which is returned too. The holders
/// of a cycle need no such explanation.
fn record(runs: &mut Runs<'_>, run: &Run) -> Option<(Run, Option<Schedule>)> {
    let nearest = (!run.has_cycle())
        .then(|| departure::nearest(runs, run))
        .flatten();
    let mut schedule = run.schedule.clone();
    schedule.plan.focus = nearest.as_ref().map_or(0, |nearest| nearest.plan.focus);
    Some((runs.record(&schedule)?, nearest))
}

/// Writes the failure of the last execution, which was recorded, and the verdict.
fn write_recorded(runs: &mut Runs<'_>, run: &Run, nearest: Option<Schedule>) {
    let output = runs.server.output();
    let rows = Rows::of_last_execution(runs).ending_in(run);
    let shared = runs.server.shared();
    let is_partial = shared.outcome.n_events < shared.tally.all;
    let mut threads = Vec::from_iter(shared.names.iter().map(thread_name));
    threads[run.outcome.test_thread] = "main".to_owned();

    let departure = nearest.and_then(|nearest| departure::compare(runs, &nearest, &rows));
    let names = Names::new(&threads, &rows, departure.as_ref());
    let mut table = table::render(&names, &rows, departure.as_ref());
    if changed_order(run).is_some()
        && departure::involves_only_the_test(&rows, departure.as_ref())
        && departure::is_settled_by_order(runs, run)
    {
        table.notes.push(Note::AssumesOrder);
    }
    if run.ending.is_hang() && !run.has_cycle() {
        table.explanation = hang::explain(runs, run, names);
    }
    if let Some(problem) = runs.places.symbolizer.problem() {
        table.notes.push(Note::NoLines(problem));
    } else if rows.is_empty() {
        table.notes.push(Note::NoStepInSource);
    }
    if is_partial {
        table.notes.push(Note::PartialSteps);
    }
    write(runs, run, &output, table);
}

fn thread_name(bytes: &[u8; 16]) -> String {
    String::from_utf8_lossy(bytes)
        .trim_end_matches('\0')
        .to_owned()
}

fn changed_order(run: &Run) -> Option<OrderChange> {
    let seen = run.outcome.seen;
    let mut kinds = run
        .schedule
        .deviations
        .iter()
        .map(|deviation| deviation.key.kind);
    if seen.has(Seen::MADE_PARALLEL) && seen.has(Seen::TASKS) && seen.has(Seen::THREADS) {
        Some(OrderChange::Parallel)
    } else if kinds.clone().any(|kind| kind == Choice::Yield) {
        Some(OrderChange::Yield)
    } else {
        kinds
            .any(Choice::orders_tasks)
            .then_some(OrderChange::Polls)
    }
}

fn write(runs: &Runs<'_>, run: &Run, output: &str, table: Table) {
    let symptom = Symptom::of(run.ending, output, &runs.settings.test);
    let mut line = json!({
        "line": "failure", "kind": symptom.id(), "message": symptom.message(&table.stuck),
        "execution": runs.n_executions, "scheduler": "overlay",
        "preemptions": run.outcome.n_preemptions, "token": run.schedule.token(),
        "steps_total": table.steps.len(), "steps": table.steps, "classes": table.classes,
    });
    if run.ending.is_hang() {
        line["explanation"] = json!(table.explanation);
        if let Some(output) = end_of_output(output, &runs.settings.test) {
            line["output"] = json!(output);
        }
    }
    protocol::write(runs.settings, &line);

    let mut notes = table.notes;
    let seen = run.outcome.seen;
    if runs.n_executions == 1 && runs.settings.token.is_none() {
        notes.push(Note::FirstExecution);
    }
    notes.extend(changed_order(run).map(Note::ChangedOrder));
    if run.outcome.delay_ns > 0 {
        notes.push(Note::Delay {
            delay: Duration::from_nanos(run.outcome.delay_ns),
            is_limited: !run.has_cycle(),
        });
    }
    if seen.has(Seen::TIME) && seen.has_any(&[Seen::OUTSIDE, Seen::SOCKET, Seen::PROCESS]) {
        notes.push(Note::VirtualClock);
    }
    protocol::end(runs, &json!({"kind": "failed"}), &notes);
}

/// Describes a failure, given the output of its execution.
pub(super) fn message(run: &Run, output: &str, test: &str) -> String {
    Symptom::of(run.ending, output, test).message(&[])
}
