//! The lines of the model protocol (`model-runner/src/protocol/mod.rs`).

use std::io::Write;
use std::time::Instant;

use super::notes::Note;
use crate::json::{Value, json};
use crate::settings::Settings;
use crate::sys;

/// The verdict on a test, and its notes.
pub(crate) struct Conclusion {
    pub(crate) verdict: Value,
    pub(crate) notes: Vec<Note>,
}

impl Conclusion {
    pub(crate) fn new(verdict: Value, notes: Vec<Note>) -> Conclusion {
        Conclusion { verdict, notes }
    }
}

/// Appends a line. Ends the process if that fails, because the runner could not be told anything.
pub(crate) fn write(settings: &Settings, line: &Value) {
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
pub(crate) fn describe(settings: &Settings, n_schedules: u64) {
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

pub(crate) fn progress(settings: &Settings, n_executions: u64, started: Instant) {
    let line =
        json!({"line": "progress", "executions": n_executions, "elapsed_ms": elapsed_ms(started)});
    write(settings, &line);
}

/// Returns the verdict on a test that makes a call which the scheduler cannot emulate.
pub(crate) fn unsupported(call: &str) -> Value {
    json!({"kind": "cut-off", "reason": format!("not supported: {call}"), "unsupported": call})
}

/// Returns the line that ends a search or a replay.
pub(crate) fn end_line(
    settings: &Settings,
    n_executions: u64,
    started: Instant,
    conclusion: &Conclusion,
) -> Value {
    let notes = conclusion.notes.iter();
    let (kinds, notes): (Vec<_>, Vec<_>) =
        notes.map(|note| note.id_and_text(settings.subject)).unzip();
    json!({
        "line": "end", "verdict": conclusion.verdict, "executions": n_executions, "notes": notes,
        "note_kinds": kinds, "elapsed_ms": elapsed_ms(started),
    })
}

fn elapsed_ms(started: Instant) -> u64 {
    started.elapsed().as_millis() as u64
}
