//! The JSON lines in which a model's process reports to the runner
//! (`model-runner/src/protocol/mod.rs`). Each is one JSON object, appended and flushed immediately.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::model::{Model, Search};
use crate::outcome::{Failure, Outcome};
use crate::released::Holder;
use crate::replay_token::{Engine, Origin};
use crate::shard::Shard;
use crate::step::Step;
use crate::verdict::{Bound, Verdict};

/// The version of the protocol.
pub(crate) const PROTOCOL: u64 = 1;

/// The output file that protocol lines are appended to.
pub(crate) struct Lines {
    file: File,
    folder: PathBuf,
    origin: Origin,
}

impl Lines {
    pub(crate) fn open(path: &Path, origin: Origin) -> std::io::Result<Lines> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let folder = path.parent().unwrap_or(Path::new(".")).to_owned();
        Ok(Lines {
            file,
            folder,
            origin,
        })
    }

    /// Appends a line with a single write, so that lines from two processes do not interleave.
    /// Errors are ignored: the reader notices the missing `end` line.
    pub(crate) fn write(&mut self, line: &Value) {
        let _ = self.file.write_all(format!("{line}\n").as_bytes());
    }

    /// Appends a `failure` line.
    pub(crate) fn write_failure(&mut self, failure: &Failure) {
        let token = self.origin.token(failure, &self.folder);
        self.write(&failure_value(failure, &token));
    }
}

/// Builds the `model` line, which comes first and describes the model.
pub(crate) fn model_value(model: &Model, search: Search, engine: Engine, source: &str) -> Value {
    let twin = |twin: &crate::Twin| json!({"bug": twin.bug, "symptom": twin.symptom, "found_within": twin.found_within});
    json!({
        "line": "model",
        "protocol": PROTOCOL,
        "name": model.name,
        "question": model.question.trim(),
        "property": model.property,
        "engine": engine.word(),
        "search": search_value(search),
        "twins": model.twins.iter().map(twin).collect::<Vec<_>>(),
        "pinned": model.pinned,
        "file": model.file,
        "source": source,
    })
}

/// Converts a search strategy to JSON.
fn search_value(search: Search) -> Value {
    match search {
        Search::Bounded { preemptions } => json!({"kind": "bounded", "preemptions": preemptions}),
        Search::Delays { delays } => json!({"kind": "delays", "delays": delays}),
        Search::Portfolio { schedules } => json!({"kind": "portfolio", "schedules": schedules}),
        Search::Loom { preemptions } => json!({"kind": "loom", "preemptions": preemptions}),
    }
}

/// Builds the `bound` line, which reports that all schedules within one limit on preemptions or
/// delays were searched. The limit is stored under the key `preemptions` or `delays`.
pub(crate) fn bound_value(bound: Bound, executions: u64, is_bounded: bool) -> Value {
    let (word, number) = (bound.word(), bound.number());
    json!({"line": "bound", word: number, "executions": executions, "bounded": is_bounded})
}

/// Builds the `failure` line for a failed execution. The field `delays` (tasks skipped in the
/// round-robin order) is present only if the search counts delays.
fn failure_value(failure: &Failure, token: &str) -> Value {
    let mut value = json!({
        "line": "failure",
        "kind": failure.kind.id(),
        "message": failure.message,
        "execution": failure.execution,
        "preemptions": failure.preemptions,
        "scheduler": failure.scheduler,
        "token": token,
        "steps": failure.steps.iter().map(step_value).collect::<Vec<_>>(),
        "steps_total": failure.n_steps,
        "steps_quiet": failure.n_quiet,
        "classes": failure.classes,
    });
    if let Some(delays) = failure.delays {
        value["delays"] = json!(delays);
    }
    value
}

/// Converts a step to JSON, omitting unknown fields.
fn step_value(step: &Step) -> Value {
    let mut value = json!({
        "step": step.number,
        "task": step.task,
        "kind": step.kind.id(),
        "what": step.kind.text(),
        "object": step.object_text(),
        "operation": step.operation,
        "object_name": step.object_name,
    });
    if let Some(kind) = step.object_kind {
        value["object_kind"] = json!(kind.id());
    }
    if let Some(id) = step.object_id {
        value["object_id"] = json!(id);
    }
    if let Some(mode) = step.mode_of(&step.operation) {
        value["mode"] = json!(mode);
    }
    if step.awaits() {
        value["awaits"] = json!(true);
    }

    if let Some((file, line)) = &step.place {
        value["file"] = json!(file);
        value["line"] = json!(line);
    }
    if let Some((file, line)) = &step.made {
        value["made"] = json!({"file": file, "line": line});
    }
    if let Some(holder) = &step.held_by {
        value["held_by"] = json!(holder);
    }
    if !step.holders.is_empty() {
        value["holders"] = step
            .holders
            .iter()
            .map(|holder| holder_value(step, holder))
            .collect();
    }
    if step.is_quiet {
        value["quiet"] = json!(true);
    }
    value
}

fn holder_value(step: &Step, holder: &Holder) -> Value {
    let (file, line) = &holder.place;
    let mode = step.mode_of(&holder.operation);
    json!({"task": holder.task, "operation": holder.operation, "mode": mode, "file": file, "line": line})
}

/// Builds the `end` line, which comes last.
pub(crate) fn end_value(outcome: &Outcome, shard: Shard) -> Value {
    json!({
        "line": "end",
        "verdict": verdict_value(&outcome.verdict),
        "executions": outcome.executions,
        "prefixes": outcome.prefixes,
        "shard": [shard.index, shard.count],
        "elapsed_ms": outcome.elapsed_ms,
        "notes": Vec::from_iter(outcome.notes.iter().map(|note| &note.text)),
        "note_kinds": Vec::from_iter(outcome.notes.iter().map(|note| note.topic)),
    })
}

fn verdict_value(verdict: &Verdict) -> Value {
    let kind = verdict.word();
    match verdict {
        Verdict::CompleteUpTo {
            bound: Bound::Preemptions(preemptions),
            passed_over,
        } => {
            json!({"kind": kind, "preemptions": preemptions, "passed_over": passed_over})
        }
        Verdict::CompleteUpTo {
            bound: Bound::Delays(delays),
            ..
        } => json!({"kind": kind, "delays": delays}),
        Verdict::Sampled { schedules } => json!({"kind": kind, "schedules": schedules}),
        Verdict::CutOff {
            reason,
            done: Some(Bound::Delays(done)),
        } => {
            json!({"kind": kind, "reason": reason.word(), "delays_done": done})
        }
        Verdict::CutOff { reason, done } => {
            json!({"kind": kind, "reason": reason.word(), "preemptions_done": done.map(Bound::number)})
        }
        Verdict::NotDeterministic { cause } => json!({"kind": kind, "cause": cause}),
        Verdict::Complete | Verdict::Failed | Verdict::NothingExplored => json!({"kind": kind}),
    }
}
