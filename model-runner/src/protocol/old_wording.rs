//! The one reader of results that have text but no kinds: the lines of older model libraries, older
//! shards, and values of the released types.
//!
//! The literals here are frozen. They are what those versions wrote, whatever this one writes.

use std::collections::BTreeMap;

use interlock_waits::internal::Mode;

use crate::protocol::failure::{Failure, FailureKind};
use crate::protocol::note::{Note, NoteKind};
use crate::protocol::step::{FailureStep, ObjectKind, StepKind};

/// The prefixes of `what`. A word is read as the first kind that has it.
const ACTIONS: [(&str, StepKind); 18] = [
    ("takes", StepKind::Acquire),
    ("waits", StepKind::Wait),
    ("got", StepKind::AcquireAfterWait),
    ("goes on", StepKind::Resume),
    ("leaves", StepKind::Cancel),
    ("times out", StepKind::Timeout),
    ("frees", StepKind::Release),
    ("spawns", StepKind::Spawn),
    ("does", StepKind::Operation),
    ("cannot have", StepKind::Operation),
    ("panics", StepKind::Panic),
    ("fires", StepKind::Clock),
    ("runs ahead", StepKind::Clock),
    ("runs", StepKind::Run),
    ("interrupts", StepKind::Preempt),
    ("OVERTAKEN", StepKind::Overtaken),
    ("repeats", StepKind::Repeat),
    ("STUCK", StepKind::Stuck),
];

const NOTES: [(&str, NoteKind); 3] = [
    (
        "the test is ignored: name it in full, or pass --include-ignored",
        NoteKind::Ignored,
    ),
    (
        "there was no step at which two tasks could go on, and nothing was chosen",
        NoteKind::NoChoice,
    ),
    (
        "the test's own code seems to assume the order in which one thread polls tasks",
        NoteKind::AssumesOrder,
    ),
];

/// The cause beside which a lack of choices did not set a test aside.
const NOT_OVERLAID: &str =
    "the checker did not run it: it has to panic, or has a harness of its own";

/// Derives the kinds that a failure and its steps leave unstated.
pub(crate) fn complete(failure: &mut Failure) {
    if failure.kind == FailureKind::Unstated {
        failure.kind = failure_kind(&failure.message);
    }

    let mut object_ids = BTreeMap::new();
    let mut last_kinds = BTreeMap::new();
    for step in failure
        .steps
        .iter_mut()
        .filter(|step| step.kind == StepKind::Unstated)
    {
        complete_step(step);
        if !step.object_name.is_empty() {
            let next_id = object_ids.len() as u64 + 1;
            step.object_id = Some(
                *object_ids
                    .entry(step.object_name.clone())
                    .or_insert(next_id),
            );
        }

        // The scheduler repeated the last step of every unfinished task, whether or not it waited.
        let last_kind = last_kinds.insert(step.task.clone(), step.kind);
        if failure.scheduler == "overlay"
            && step.kind == StepKind::Stuck
            && last_kind.is_some_and(|kind| kind != StepKind::Wait)
        {
            step.kind = StepKind::Unfinished;
        }
    }
}

/// Returns the kind that a step's `what` stood for.
pub(crate) fn step_kind(what: &str) -> StepKind {
    let row = ACTIONS.iter().find(|(word, _)| what.starts_with(word));
    row.map_or(StepKind::Other, |(_, kind)| *kind)
}

/// Reads a note. `cause` is that of the run's verdict.
pub(crate) fn note(text: String, cause: Option<&str>) -> Note {
    let kind = match NOTES.into_iter().find(|(words, _)| text.contains(words)) {
        Some((_, kind)) if kind != NoteKind::NoChoice || cause != Some(NOT_OVERLAID) => kind,
        _ => NoteKind::Topic(text.split(": ").next().unwrap_or_default().to_owned()),
    };
    Note { kind, text }
}

/// Returns the `what` of a released step, in words from which its users can read the kind.
pub(crate) fn released_action(kind: StepKind, what: String) -> String {
    let kind = match kind {
        StepKind::Unfinished => StepKind::Stuck,
        StepKind::Notify => StepKind::Operation,
        kind => kind,
    };
    match ACTIONS.iter().find(|(_, known)| *known == kind) {
        Some((word, _)) if step_kind(&what) != kind => (*word).to_owned(),
        _ => what,
    }
}

/// Returns the text of a released note, in words from which its users can read the kind.
pub(crate) fn released_note(note: Note) -> String {
    match NOTES.into_iter().find(|(_, kind)| *kind == note.kind) {
        Some((words, _)) if !note.text.contains(words) => words.to_owned(),
        _ => note.text,
    }
}

fn failure_kind(message: &str) -> FailureKind {
    if message.starts_with("deadlock!") || message.starts_with("deadlock;") {
        FailureKind::Deadlock
    } else if message.starts_with("the test never ends") {
        FailureKind::Livelock
    } else {
        FailureKind::Other
    }
}

/// Reads `what`, and an `object` such as `lock Mutex 1`, `lock #1`, `#1` or `load`.
fn complete_step(step: &mut FailureStep) {
    step.kind = step_kind(&step.what);
    if matches!(
        step.kind,
        StepKind::Run | StepKind::Preempt | StepKind::Repeat
    ) {
        return;
    }

    let (operation, name) = match step.object.split_once(' ') {
        Some(parts) => parts,
        None if step.object.starts_with('#') => ("", step.object.as_str()),
        None => (step.object.as_str(), ""),
    };
    step.operation = operation.to_owned();
    step.object_name = name.to_owned();
    step.object_kind = name.split_once(' ').map(|(name, _)| object_kind(name));
    if step.kind == StepKind::Operation && operation.starts_with("notify") {
        step.kind = StepKind::Notify;
    }

    step.awaits = matches!(step.kind, StepKind::Wait | StepKind::Stuck)
        && !step.is_on_blocking_lock()
        && step
            .object_kind
            .is_some_and(|kind| kind != ObjectKind::Condvar);
    if step.is_on_lock() {
        step.mode = Some(mode(&step.operation));
        for holder in &mut step.holders {
            holder.mode = Some(mode(&holder.operation));
        }
    }
}

fn object_kind(type_name: &str) -> ObjectKind {
    match type_name {
        "Mutex" | "RwLock" => ObjectKind::Lock,
        "Shard" => ObjectKind::Shard,
        "AsyncMutex" => ObjectKind::AsyncLock,
        "Semaphore" => ObjectKind::Semaphore,
        "Condvar" => ObjectKind::Condvar,
        "mpsc" | "oneshot" => ObjectKind::Channel,
        "Notify" => ObjectKind::Notify,
        "task" => ObjectKind::Task,
        _ => ObjectKind::Other,
    }
}

fn mode(operation: &str) -> Mode {
    match operation {
        "read" | "get" | "contains_key" | "iter" | "len" => Mode::Read,
        _ => Mode::Write,
    }
}
