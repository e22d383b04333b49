//! A failing execution: its simplification, its message and its report.

use std::time::{Duration, Instant};

use serde_json::json;

use super::runs::{Ending, Run, Runs};
use super::token::Schedule;
use super::{protocol, steps};
use crate::shared::Seen;

/// The time and the number of executions that are spent on simplifying a failure.
const SIMPLIFY_TIME: Duration = Duration::from_secs(5);
const SIMPLIFY_RUNS: usize = 300;
/// The time that a failure is given beyond the search's budget.
const REPORT_TIME: Duration = Duration::from_secs(15);
/// The number of characters of a message.
const MESSAGE_CHARS_MAX: usize = 2_000;

/// Reports a failure that the search found.
pub(super) fn report(runs: &mut Runs<'_>, run: Run) {
    runs.deadline = Instant::now() + REPORT_TIME;
    let first_output = runs.server.output();
    let simple = simplify(runs, &run);
    let schedule = simple
        .as_ref()
        .map_or(&run.schedule, |simple| &simple.schedule);
    match runs.record(schedule) {
        Some(again) if again.ending == run.ending => write_recorded(runs, &again),
        // A lack of time says nothing about the failure.
        None => write(runs, &run, &first_output, None),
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
    let run = runs.record(&schedule);
    eprint!("{}", runs.server.output());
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
            return write_recorded(runs, &run);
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
    let simple = simplify(runs, run);
    let delay_ms = simple
        .as_ref()
        .unwrap_or(run)
        .outcome
        .delay_ns
        .div_ceil(1_000_000);
    let summary = message.lines().next().unwrap_or_default();
    format!(
        "a failure that needs a thread to be {delay_ms} ms late is not counted (--max-delay {delay_ms}ms counts it): {summary}"
    )
}

/// Removes deviations from a failing schedule, in ever smaller chunks, while it fails alike. Returns
/// `None` if none can be removed.
fn simplify(runs: &mut Runs<'_>, run: &Run) -> Option<Run> {
    let until = Instant::now() + SIMPLIFY_TIME;
    let mut best: Option<Run> = None;
    let (mut size, mut end) = (run.schedule.deviations.len(), run.schedule.deviations.len());
    for _ in 0..SIMPLIFY_RUNS {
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
        let is_alike = |again: &Run| {
            again.ending == run.ending
                && again.outcome.delay_ns <= current.outcome.delay_ns
                && again.outcome.seen.has(Seen::HURRIED) == run.outcome.seen.has(Seen::HURRIED)
        };
        if let Some(again) = runs.run(&schedule).filter(is_alike) {
            best = Some(again);
        }
    }
    best
}

/// Writes the failure of the last execution, which was recorded, and the verdict.
fn write_recorded(runs: &mut Runs<'_>, run: &Run) {
    let output = runs.server.output();
    let table = steps::table(runs.server.shared(), runs.settings, run.ending);
    write(runs, run, &output, Some(table));
}

fn write(runs: &Runs<'_>, run: &Run, output: &str, table: Option<steps::Table>) {
    let lacks_steps = "there was no time to record the steps; a replay shows them";
    let mut notes = Vec::from_iter(table.is_none().then(|| lacks_steps.to_owned()));
    let table = table.unwrap_or_default();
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
        "steps_total": table.rows.len(), "steps": table.rows,
    });
    protocol::write(runs.settings, &line);

    let seen = run.outcome.seen;
    if seen.has(Seen::MADE_PARALLEL) && seen.has(Seen::TASKS) {
        notes.push("tasks ran in parallel, though the test asks for a current-thread runtime; if it relies on their order, pass --keep-runtime".to_owned());
    }
    if run.outcome.delay_ns > 0 {
        let delay = Duration::from_nanos(run.outcome.delay_ns);
        notes.push(format!(
            "time ran ahead of a thread by {delay:?}, as on a busy machine; --max-delay limits that"
        ));
    }
    if seen.has(Seen::TIME) && seen.has_any(&[Seen::OUTSIDE, Seen::SOCKET, Seen::PROCESS]) {
        notes.push(
            "the test's clock is virtual, but files, sockets and other processes keep real time"
                .to_owned(),
        );
    }
    if table.is_partial {
        notes.push("only the last steps were recorded".to_owned());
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
                .rfind(|line| !line.trim().is_empty() && signal == libc::SIGABRT);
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

fn signal_name(signal: i32) -> String {
    match signal {
        libc::SIGSEGV => "a segmentation fault (a bad pointer, or a stack overflow)".to_owned(),
        libc::SIGABRT => "an abort".to_owned(),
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
