//! The lines of the model protocol (`model-runner/src/protocol/mod.rs`).

use std::io::Write;
use std::time::Instant;

use super::budget::N_COMPLETE_MIN;
use super::notes::Note;
use super::runs::Runs;
use super::verdict::Ended;
use crate::json::{Value, json};
use crate::settings::Settings;
use crate::sys;

/// Appends a line. Ends the process if that fails, because the runner could not be told anything.
pub(super) fn write(settings: &Settings, line: &Value) {
    let file = std::fs::File::options()
        .create(true)
        .append(true)
        .open(&settings.out);
    if let Err(error) = file.and_then(|mut file| file.write_all(format!("{line}\n").as_bytes())) {
        eprintln!("failed to write {}: {error}", settings.out.display());
        sys::exit(101);
    }
}

/// Writes the description. The verdict answers it if at least `n_schedules` are sampled.
pub(super) fn describe(settings: &Settings, n_schedules: u64) {
    let search = match settings.search.preemptions {
        Some(preemptions) => json!({"kind": "bounded", "preemptions": preemptions}),
        None => json!({"kind": "portfolio", "schedules": n_schedules}),
    };
    let line = json!({
        "line": "model", "protocol": 1_u32, "name": settings.test, "engine": "interlock", "search": search,
        "question": "does the test pass under each schedule?",
        "property": "the test passes and ends",
    });
    write(settings, &line);
}

pub(super) fn progress(settings: &Settings, n_executions: u64, started: Instant) {
    let line =
        json!({"line": "progress", "executions": n_executions, "elapsed_ms": elapsed_ms(started)});
    write(settings, &line);
}

pub(super) fn end(runs: &Runs<'_>, verdict: &Value, notes: &[Note]) {
    let (kinds, notes): (Vec<_>, Vec<_>) = notes
        .iter()
        .map(|note| note.id_and_text(runs.settings.subject))
        .unzip();
    let mut line = json!({
        "line": "end", "verdict": verdict, "executions": runs.n_executions, "notes": notes,
        "note_kinds": kinds, "elapsed_ms": elapsed_ms(runs.started),
    });
    if runs.settings.token.is_none() {
        line["explore"] = counts(runs);
        if !runs.faults.kinds.is_empty() {
            line["explore"]["faults"] = runs.faults.to_json();
        }
    }
    write(runs.settings, &line);
}

/// Returns the account of a search.
fn counts(runs: &Runs<'_>) -> Value {
    let totals = runs.totals;
    let (ended, needs_steps) = match totals.ended {
        Ended::Failed => ("failed", None),
        Ended::Sequential => ("sequential", None),
        Ended::Complete => ("complete", None),
        Ended::Sampled => ("sampled", None),
        Ended::Work(needed) => ("steps", Some(needed)),
        Ended::Executions => ("executions", None),
        Ended::TimeLimit => ("time-limit", None),
        Ended::Threads => ("threads", None),
        Ended::Unsupported => ("unsupported", None),
        Ended::Other => ("other", None),
    };
    json!({
        "whole": totals.n_complete, "cut": totals.n_truncated, "steps": totals.counted_steps, "least": N_COMPLETE_MIN,
        "concurrent": !matches!(totals.ended, Ended::Sequential), "from_first": runs.is_regression,
        "ended": ended, "needs_steps": needs_steps, "wants_more": totals.wants_more, "work": runs.work,
        "scenarios": runs.scenarios.n_scenarios,
    })
}

fn elapsed_ms(started: Instant) -> u64 {
    started.elapsed().as_millis() as u64
}
