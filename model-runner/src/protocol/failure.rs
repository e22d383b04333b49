//! A failing execution, as its process reports it.

use std::path::Path;

use serde::Deserialize;

use crate::protocol::accepted_failure::{AcceptedFailure, FailureClass};
use crate::protocol::bound::Counted;
use crate::protocol::explore_request::FURTHER_FAILURES_MAX;
use crate::protocol::faults::Fault;
use crate::protocol::scenario::{FurtherFailure, Scenario};
use crate::protocol::step::FailureStep;
use crate::protocol::story::{Story, read_story};

/// The fingerprint of a failure that has no place, such as a hang in the stress loop.
pub const UNSCHEDULED: u32 = 0;

/// The first failure of a model.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Failure {
    /// The way in which the execution failed.
    pub kind: FailureKind,
    /// The message of the first panic.
    pub message: String,
    /// Number of the execution, from 1.
    pub execution: u64,
    /// The number of preemptions in the failing schedule, if they are counted.
    pub preemptions: Option<u32>,
    /// The number of times that the failing schedule skips a task in the round-robin order, if
    /// these delays are counted.
    pub delays: Option<u32>,
    /// The scheduler that produced the schedule.
    pub scheduler: String,
    /// The schedule, as the model's own library encodes it.
    pub token: String,
    /// The steps of the execution. For a long execution, only some of them.
    pub steps: Vec<FailureStep>,
    /// The total number of steps. If it is missing, `steps` is complete.
    pub steps_total: u64,
    /// The number of steps in the model's set-up and clean-up, where tasks run in one fixed order.
    pub steps_quiet: u64,
    /// The file that contains all steps, if `steps` is incomplete.
    pub steps_file: Option<String>,
    /// The lock classes (locks grouped by their declaration) involved in the failure.
    pub classes: Vec<String>,
    /// The lints related to the failure.
    pub lints: Vec<RelatedLint>,
    /// The injected faults that the failure needs.
    pub faults: Vec<Fault>,
    /// The name of the harm that those faults did, such as `died`. It is only passed on.
    pub harm: Option<String>,
    /// The race or the waits, with the steps that lead there.
    #[serde(deserialize_with = "read_story")]
    pub story: Option<Story>,
    /// The same story with more of the steps. The results of a shard do not keep it.
    #[serde(deserialize_with = "read_story")]
    pub long_story: Option<Story>,
    /// The calls, if the test has a list of operations.
    pub scenario: Option<Scenario>,
    /// The other failures of the test.
    pub further: Vec<FurtherFailure>,
    /// A hash of each failing statement, if the search was told of accepted failures.
    pub fingerprints: Vec<u32>,
    /// The fingerprints of the races behind the accepted failures, unless those are accepted too.
    pub races: Vec<u32>,
    /// The number of accepted failures that may hide a new race, since the search has not found theirs.
    pub n_untraced: u32,
    /// The first lines of each panic, for a failure without a schedule.
    pub printed_panics: String,
    /// Whether the rest of the search has passed, if that has gone on after each failure.
    pub has_passed_otherwise: Option<bool>,
    /// The test's output, and the account of a hang.
    #[serde(flatten)]
    pub diagnosis: Diagnosis,
}

/// The way in which an execution failed.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// Tasks wait, and nothing can wake them.
    Deadlock,
    /// Tasks or timers keep running, but the test does not end.
    Livelock,
    /// The test waits for something outside the checker, such as a socket.
    Hang,
    /// A task panicked.
    Panic,
    /// The test returned an error.
    Error,
    /// The process exited with an error code.
    Exit,
    /// A signal killed the process.
    Signal,
    /// A writer has given only text. The readers of lines and shards replace this kind.
    #[default]
    Unstated,
    /// Any other kind, such as one of a later version.
    #[serde(other)]
    Other,
}

impl FailureKind {
    /// Returns the word by which an accepted result names it.
    #[must_use]
    pub fn class(self) -> FailureClass {
        match self {
            FailureKind::Deadlock | FailureKind::Livelock | FailureKind::Hang => {
                FailureClass::Hangs
            }
            FailureKind::Signal => FailureClass::Crashes,
            _ => FailureClass::Fails,
        }
    }
}

/// The output of a test that failed or did not end, and the account of its waits.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Diagnosis {
    /// Lines that say who could have ended each wait, and what became of them.
    pub explanation: Vec<String>,
    /// The end of the test's captured output.
    pub output: String,
    /// `true` if `output` says no more than the failure's message.
    pub repeats_message: bool,
    /// `true` if `output` has all of it, as in a replay.
    #[serde(skip)]
    pub is_whole_output: bool,
}

/// A lint that covers the kind of bug that a failure shows.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct RelatedLint {
    /// The lint's id.
    pub id: String,
    /// The reason why the lint applies, such as "a and b wait for each other".
    pub because: String,
    /// The lint's findings on the same locks, each as `file:line: message`.
    pub findings: Vec<String>,
}

impl Failure {
    /// Returns the entries that would accept this failure and the further ones.
    pub(crate) fn entries(&self) -> Vec<AcceptedFailure> {
        let further = (self.further.iter()).map(|it| (it.kind, &it.fingerprints, &it.faults));
        let all = [(self.kind, &self.fingerprints, &self.faults)]
            .into_iter()
            .chain(further);
        Vec::from_iter(all.flat_map(|(kind, fingerprints, faults)| {
            let faults = Vec::from_iter(faults.iter().map(|it| it.kind.id()));
            AcceptedFailure::all_of(kind.class(), fingerprints, &faults)
        }))
    }

    /// Returns `true` if the failure has fingerprints, and the `entries` accept them all.
    pub(crate) fn is_among(&self, entries: &[AcceptedFailure]) -> bool {
        !self.fingerprints.is_empty() && self.entries().iter().all(|it| it.is_among(entries))
    }

    /// Returns `true` if the test has more failures than a search lists.
    #[must_use]
    pub fn has_too_many_forms(&self) -> bool {
        self.further.len() >= FURTHER_FAILURES_MAX
    }

    /// Returns `true` if two failures have the same signature at the end of their tokens, or lack one and have the same message.
    pub(crate) fn is_like(&self, other: &Failure) -> bool {
        match [self, other].map(|it| it.token.rsplit_once('~')) {
            [Some((_, own)), Some((_, others))] => own == others,
            _ => self.message == other.message,
        }
    }

    /// Returns `true` if a symptom that a twin or control expects is the name of the failure's kind.
    /// Such a symptom holds however the message is worded.
    #[must_use]
    pub fn is_called(&self, symptom: &str) -> bool {
        matches!(
            (&self.kind, symptom),
            (FailureKind::Deadlock, "deadlock") | (FailureKind::Livelock, "livelock")
        )
    }

    /// Returns how far a search had to go to find this failure: its number of preemptions, delays
    /// or schedules, as `counted` selects.
    pub(crate) fn counted_in(&self, counted: Counted) -> Option<u64> {
        match counted {
            Counted::Preemptions => self.preemptions.map(u64::from),
            Counted::Delays => self.delays.map(u64::from),
            Counted::Schedules => Some(self.execution),
        }
    }

    /// Makes paths in the workspace relative to its root, as the compiler already reports most of
    /// them.
    pub(crate) fn relative_to(&mut self, root: &Path) {
        let root = format!("{}/", root.display());
        for step in &mut self.steps {
            let creation = step.made.iter_mut().map(|made| &mut made.file);
            let acquisitions = step.holders.iter_mut().map(|holder| &mut holder.file);
            for file in step.file.iter_mut().chain(creation).chain(acquisitions) {
                if let Some(relative) = file.strip_prefix(&root) {
                    *file = relative.to_owned();
                }
            }
            if let Some(held_by) = &mut step.held_by {
                *held_by = held_by.replace(&root, "");
            }
        }
    }
}

impl FailureKind {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn id(self) -> &'static str {
        match self {
            FailureKind::Deadlock => "deadlock",
            FailureKind::Livelock => "livelock",
            FailureKind::Hang => "hang",
            FailureKind::Panic => "panic",
            FailureKind::Error => "error",
            FailureKind::Exit => "exit",
            FailureKind::Signal => "signal",
            FailureKind::Unstated => "unstated",
            FailureKind::Other => "other",
        }
    }
}

impl Diagnosis {
    /// Returns `true` if there is nothing to show.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.explanation.is_empty() && self.output.trim().is_empty()
    }
}
