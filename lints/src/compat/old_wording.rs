//! The one reader of the wording of released findings, for those that a library's user passes in.
//!
//! Its literals are frozen. A user may also pass back a finding of this release, so a step that is
//! reworded needs its new wording here beside the old one.

use crate::Step;
use crate::internal::{self, Help, HelpKind, StepKind};

const COVERAGE_NOTE: &str = "also note: ";

pub(super) fn step(step: &Step) -> internal::Step {
    let kind = step_kind(&step.message);
    let description = match kind {
        StepKind::WaitWhileHolding(_) => step.message.trim_start_matches(".. and "),
        _ => &step.message,
    };
    internal::Step::new(kind, step.place.clone(), description)
}

pub(super) fn help(text: &str) -> Help {
    let mut help = Help::default();
    for clause in text.split("; ") {
        let kind = if clause.starts_with("lowered to a note because ") {
            HelpKind::Unused
        } else if clause.starts_with("lowered ") {
            HelpKind::Lowered
        } else if clause.starts_with("raised from ") {
            HelpKind::Raised
        } else {
            HelpKind::Advice
        };
        help.push(kind, clause.to_owned());
    }
    help
}

/// Returns whether a message needs the word "deadlock" before it, if its lint does not tell. It may describe a
/// panic, or have that word already.
pub(super) fn implies_deadlock(message: &str) -> Option<bool> {
    if message.contains("is already borrowed") || message.starts_with("the run deadlocked") {
        return Some(false);
    }
    message
        .starts_with("this waits until a channel closes")
        .then_some(true)
}

/// Returns the first name in backticks.
pub(super) fn quoted_name(text: &str) -> Option<String> {
    text.split('`').nth(1).map(str::to_owned)
}

/// Returns `true` if a search for witnesses has left its counts in the notes.
pub(super) fn counts_witnesses(notes: &[String]) -> bool {
    notes.iter().any(|note| note.starts_with("witnesses:"))
}

/// Returns the step in which a released finding carries its note from `run_by_place` to
/// `join_places`.
pub(super) fn coverage_note_step(finding: &internal::Finding) -> Option<Step> {
    let note = finding.coverage_note.as_ref()?;
    Some(Step {
        place: finding.primary.clone(),
        message: format!("{COVERAGE_NOTE}{note}"),
    })
}

/// Turns the step of [`coverage_note_step`] back into the note.
pub(super) fn restore_coverage_note(finding: &mut internal::Finding) {
    let mut carriers = finding
        .steps
        .extract_if(.., |step| step.description.starts_with(COVERAGE_NOTE));
    finding.coverage_note = carriers
        .next()
        .map(|mut step| step.description.split_off(COVERAGE_NOTE.len()));
}

fn step_kind(message: &str) -> StepKind {
    let name = quoted_name(message).unwrap_or_default();
    let wanted = message
        .split_once("waits here for ")
        .and_then(|(_, rest)| quoted_name(rest));
    match message {
        "reported here" => StepKind::Primary,
        "another blocks the task here, for ever" => StepKind::BlockedTask,
        "the task is spawned here" => StepKind::ListenerSpawn,
        "this wakes only those that already listen" => StepKind::Notification,
        "this overwrites the other call's update" => StepKind::LostUpdate,
        _ if message.starts_with("also holds ") => StepKind::FurtherHold(name),
        _ if message.starts_with("also") => StepKind::Further,
        _ if message.starts_with("calls `") => StepKind::Call(name),
        _ if message.starts_with("holds ") => StepKind::Hold(name),
        _ if message.starts_with(".. and waits") => StepKind::WaitWhileHolding(wanted),
        _ if message.starts_with("the macro has ") => StepKind::InMacro,
        _ if message.contains("readers queue behind it") => {
            StepKind::QueuedWriter(wanted.unwrap_or_default())
        }
        _ if message.ends_with("waits meanwhile, on a thread that the holder does not need") => {
            StepKind::DelayedWaiter
        }
        _ if wanted.is_some() => StepKind::Wait(wanted),
        _ => StepKind::Plain,
    }
}
