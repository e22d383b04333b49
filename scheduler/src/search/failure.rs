//! A failing execution: its simplification, its message and its report.

use std::time::{Duration, Instant};

use super::runs::{Ending, Run, Runs};
use super::steps::Rows;
use super::table::{self, Table};
use super::token::Schedule;
use super::{departure, protocol};
use crate::json::json;
use crate::shared::{Choice, Seen};
use crate::sys::Signal;

/// The time and the number of executions that are spent on simplifying a failure.
const SIMPLIFY_TIME: Duration = Duration::from_secs(5);
const SIMPLIFY_RUNS: usize = 300;
/// The number of executions that are spent on a failure which is only a note.
const LATE_RUNS: usize = 12;
/// The time that a failure is given beyond the search's budget.
const REPORT_TIME: Duration = Duration::from_secs(20);
/// The number of characters of a message.
const MESSAGE_CHARS_MAX: usize = 2_000;

/// The note by which the runner recognises a test that fails over its own assumption.
const ASSUMES_ORDER: &str =
    "the test's own code seems to assume the order in which one thread polls tasks";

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
            let notes =
                vec!["there was no time to record the steps; a replay shows them".to_owned()];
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
            let (n_applied, n_given) = (run.outcome.n_applied, schedule.deviations.len());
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
/// `None` if none can be removed.
fn simplify(runs: &mut Runs<'_>, run: &Run, n_runs: usize) -> Option<Run> {
    let until = Instant::now() + SIMPLIFY_TIME;
    let mut best: Option<Run> = None;
    let (mut size, mut end) = (run.schedule.deviations.len(), run.schedule.deviations.len());
    for _ in 0..n_runs {
        let current = best.as_ref().unwrap_or(run);
        let mut schedule = current.schedule.clone();
        let n = schedule.deviations.len();
        if end == 0 {
            (size, end) = (if size > 1 { size.div_ceil(2) } else { 0 }, n);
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
            .filter(|own| own.key.kind == Choice::Delay);
        let Some(longest) = delays.max_by_key(|own| own.value) else {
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
    let kind = |own: &Run| {
        (
            own.ending,
            own.has_cycle(),
            own.outcome.seen.has(Seen::CLOCK_SKEW),
        )
    };
    runs.run(schedule)
        .filter(|again| kind(again) == kind(run) && again.outcome.delay_ns <= run.outcome.delay_ns)
}

/// Records a failure, with its focus on the nearest passing schedule, which is returned too. The holders
/// of a cycle need no such explanation.
fn record(runs: &mut Runs<'_>, run: &Run) -> Option<(Run, Option<Schedule>)> {
    let nearest = (!run.has_cycle())
        .then(|| departure::nearest(runs, run))
        .flatten();
    let mut schedule = run.schedule.clone();
    schedule.plan.focus = nearest.as_ref().map_or(0, |own| own.plan.focus);
    Some((runs.record(&schedule)?, nearest))
}

/// Writes the failure of the last execution, which was recorded, and the verdict.
fn write_recorded(runs: &mut Runs<'_>, run: &Run, nearest: Option<Schedule>) {
    let output = runs.server.output();
    let rows = Rows::of_last_execution(runs).ending_in(run);
    let shared = runs.server.shared();
    let is_partial = shared.outcome.n_events < shared.tally.all;
    let name = |bytes: &[u8; 16]| {
        String::from_utf8_lossy(bytes)
            .trim_end_matches('\0')
            .to_owned()
    };
    let mut threads = Vec::from_iter(shared.names.iter().map(name));
    threads[run.outcome.test_thread] = "main".to_owned();

    let departure = nearest.and_then(|nearest| departure::compare(runs, &nearest, &rows));
    let mut table = table::render(&rows, departure.as_ref(), &threads);
    if changed_order(run).is_some()
        && departure::involves_only_the_test(&rows, departure.as_ref())
        && departure::is_settled_by_order(runs, run)
    {
        table.notes.push(ASSUMES_ORDER.to_owned());
    }
    if let Some(note) = runs.places.symbolizer.problem() {
        table.notes.push(note);
    } else if rows.is_empty() {
        table
            .notes
            .push("no step is in the workspace's own source".to_owned());
    }
    if is_partial {
        table
            .notes
            .push("only some of the steps were recorded".to_owned());
    }
    write(runs, run, &output, table);
}

/// Describes how an execution left the order of a current-thread runtime or a `LocalSet`.
fn changed_order(run: &Run) -> Option<&'static str> {
    let seen = run.outcome.seen;
    let kinds = || run.schedule.deviations.iter().map(|own| own.key.kind);
    if seen.has(Seen::MADE_PARALLEL) && seen.has(Seen::TASKS) && seen.has(Seen::THREADS) {
        Some("tasks ran in parallel, though the test asks for a current-thread runtime")
    } else if kinds().any(|kind| kind == Choice::Yield) {
        Some("a task yielded at an `await`, as it does when its budget is spent")
    } else {
        kinds().any(Choice::orders_tasks).then_some(
            "the tasks of one thread were polled in another order than tokio's usual one",
        )
    }
}

fn write(runs: &Runs<'_>, run: &Run, output: &str, table: Table) {
    let mut notes = table.notes;
    let mut message = message(run, output, &runs.settings.test);
    if run.ending == Ending::Deadlock && !table.stuck.is_empty() {
        message = message.replacen(
            '!',
            &format!("! blocked tasks: [{}]", table.stuck.join(", ")),
            1,
        );
    }
    let line = json!({
        "line": "failure", "message": message, "execution": runs.n_executions, "scheduler": "overlay",
        "preemptions": run.outcome.n_preemptions, "token": run.schedule.token(),
        "steps_total": table.steps.len(), "steps": table.steps, "classes": table.classes,
    });
    protocol::write(runs.settings, &line);

    let seen = run.outcome.seen;
    if runs.n_executions == 1 && runs.settings.token.is_none() {
        notes
            .push("the very first execution failed, so plain `cargo test` may fail too".to_owned());
    }
    notes.extend(changed_order(run).map(|change| {
        format!("{change}; `keep-task-order` in interlock.toml or --keep-runtime rules that out")
    }));
    if run.outcome.delay_ns > 0 {
        let delay = Duration::from_nanos(run.outcome.delay_ns);
        let limit = if run.has_cycle() {
            ""
        } else {
            "; --max-delay limits that"
        };
        notes.push(format!(
            "time ran ahead of a thread by {delay:.1?}, as on a busy machine{limit}"
        ));
    }
    if seen.has(Seen::TIME) && seen.has_any(&[Seen::OUTSIDE, Seen::SOCKET, Seen::PROCESS]) {
        notes.push(
            "the test's clock is virtual, but files, sockets and other processes keep real time"
                .to_owned(),
        );
    }
    protocol::end(runs, &json!({"kind": "failed"}), &notes);
}

/// Describes a failure, given the output of its execution.
pub(super) fn message(run: &Run, output: &str, test: &str) -> String {
    let panics = panics(output, test);
    let returned = |(before, rest): &(&str, &str)| {
        !rest.contains(PANIC) && (before.ends_with('\n') || before.ends_with("... "))
    };
    let error = output
        .rsplit_once("Error: ")
        .filter(returned)
        .and_then(|(_, rest)| rest.lines().next());
    let mut message = match (run.ending, panics.last()) {
        (Ending::Deadlock, _) => "deadlock!".to_owned(),
        (Ending::OnlyTimers, _) => {
            "the test never ends: it waits while only timers fire".to_owned()
        }
        (Ending::Steps, _) => {
            "the test never ends: threads keep running, though other schedules end early".to_owned()
        }
        (Ending::Killed(signal), _) => {
            let last = output
                .lines()
                .rfind(|line| !line.trim().is_empty() && signal == Signal::ABORT);
            format!(
                "the process died of {}{}",
                signal_name(signal),
                last.map(|line| format!(": {line}")).unwrap_or_default()
            )
        }
        _ if output.contains("test did not panic as expected") => {
            "the test did not panic as expected".to_owned()
        }
        _ if error.is_some() => {
            format!("the test returned an error: {}", error.unwrap_or_default())
        }
        (_, Some(panic)) => panic.clone(),
        (Ending::Failed(code), None) => format!("the process exited with code {code}"),
        (_, None) => "the test failed".to_owned(),
    };
    if let Some(earlier) = panics.iter().rfind(|panic| **panic != message) {
        message = format!("{message}\nafter the panic: {earlier}");
    }
    message.chars().take(MESSAGE_CHARS_MAX).collect()
}

fn signal_name(signal: Signal) -> String {
    match signal {
        Signal::SEGMENTATION_FAULT => {
            "a segmentation fault (a bad pointer, or a stack overflow)".to_owned()
        }
        Signal::ABORT => "an abort".to_owned(),
        _ => format!("signal {signal}"),
    }
}

/// The words that introduce the location of a panic.
const PANIC: &str = " panicked at ";

/// Returns the message of each panic in a test's output, with its location. Panics after the last
/// one of the thread called `test` are left out, because they only follow from it.
fn panics(output: &str, test: &str) -> Vec<String> {
    let parse = |report: &str| {
        let (place, rest) = report.split_once(":\n")?;
        let place = place
            .rsplit_once(':')
            .map_or(place, |(place, _column)| place);
        let is_text = |line: &&str| {
            !["note: run with", "thread '", "FAILED", "Error: "]
                .iter()
                .any(|start| line.starts_with(start))
        };
        let text: Vec<&str> = rest.lines().take_while(is_text).collect();
        Some(format!("{} ({place})", text.join("\n").trim_end()))
    };
    let last_own = output.rfind(&format!("thread '{test}' "));
    let n = last_own.map_or(usize::MAX, |at| output[..at].matches(PANIC).count() + 1);
    output
        .split(PANIC)
        .skip(1)
        .take(n)
        .filter_map(parse)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_panic_is_read_with_its_place() {
        let output = "test it ... \nthread 'a' (7) panicked at src/lib.rs:3:9:\nleft\nright\nnote: run with `RUST_BACKTRACE=1`\n\n\
                      thread 'it' (6) panicked at tests/it.rs:8:1:\nit: failed\n\nthread 'b' (8) panicked at src/lib.rs:5:1:\nlate\nFAILED\n\nfailures:\n";
        assert_eq!(
            panics(output, "it"),
            ["left\nright (src/lib.rs:3)", "it: failed (tests/it.rs:8)"]
        );
    }
}
