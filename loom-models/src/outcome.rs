//! The result of a search, with the kinds by which the runner decides.

use crate::released;
use crate::step::Step;
use crate::verdict::{Bound, Verdict};

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// The verdict of the search.
    pub(crate) verdict: Verdict,
    /// The total number of executions in the search, excluding those counted in `prefixes`.
    pub(crate) executions: u64,
    /// The number of executions that were started only to work out how to split the search among
    /// shards (separate machines).
    pub(crate) prefixes: u64,
    /// Each limit on preemptions or delays that was searched completely, with the number of
    /// executions that this took.
    pub(crate) bounds: Vec<(Bound, u64)>,
    /// The first execution that failed.
    pub(crate) failure: Option<Failure>,
    /// Caveats on the verdict, one sentence each.
    pub(crate) notes: Vec<Note>,
    /// The duration of the search, in milliseconds.
    pub(crate) elapsed_ms: u64,
}

/// An execution that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) kind: FailureKind,
    /// The message of the first panic, or a description of the deadlock.
    pub(crate) message: String,
    /// The number of the failing execution, starting at 1.
    pub(crate) execution: u64,
    /// The number of preemptions in the execution, if they are counted.
    pub(crate) preemptions: Option<u32>,
    /// The number of times that the execution skipped a task in the round-robin order, if the
    /// search counts these delays.
    pub(crate) delays: Option<u32>,
    /// The scheduler that produced the schedule: `bounded`, `delays`, `random`, `pct-3`, `urw` or
    /// `loom`.
    pub(crate) scheduler: String,
    /// The encoded schedule, which a replay follows.
    pub(crate) way: String,
    /// The steps in order; empty until the execution is replayed. A very long execution keeps only
    /// its last steps and the waits that never end.
    pub(crate) steps: Vec<Step>,
    /// The total number of steps, including omitted ones.
    pub(crate) n_steps: u64,
    /// The number of steps in the model's set-up and clean-up, where tasks run in one fixed order.
    pub(crate) n_quiet: u64,
    /// The lock classes (locks grouped by their declaration) that are known to be involved in the
    /// failure.
    pub(crate) classes: Vec<String>,
}

/// The way in which an execution failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    Deadlock,
    Panic,
}

/// A sentence that qualifies a verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Note {
    /// The note's entry in the protocol's `note_kinds`.
    pub(crate) topic: &'static str,
    pub(crate) text: String,
}

impl Outcome {
    /// Creates an outcome with the given verdict and all other fields empty.
    pub(crate) fn of(verdict: Verdict) -> Outcome {
        Outcome {
            verdict,
            executions: 0,
            prefixes: 0,
            bounds: Vec::new(),
            failure: None,
            notes: Vec::new(),
            elapsed_ms: 0,
        }
    }

    pub(crate) fn note(&mut self, topic: &'static str, text: impl Into<String>) {
        self.notes.push(Note {
            topic,
            text: text.into(),
        });
    }

    pub(crate) fn into_released(self) -> released::Outcome {
        released::Outcome {
            verdict: self.verdict,
            executions: self.executions,
            prefixes: self.prefixes,
            bounds: self.bounds,
            failure: self.failure.map(Failure::into_released),
            notes: self.notes.into_iter().map(|note| note.text).collect(),
            elapsed_ms: self.elapsed_ms,
        }
    }
}

impl Failure {
    fn into_released(self) -> released::Failure {
        released::Failure {
            message: self.message,
            execution: self.execution,
            preemptions: self.preemptions,
            delays: self.delays,
            scheduler: self.scheduler,
            way: self.way,
            steps: self.steps.into_iter().map(Step::into_released).collect(),
            n_steps: self.n_steps,
            n_quiet: self.n_quiet,
            classes: self.classes,
        }
    }
}

impl FailureKind {
    /// Classifies a panic. Shuttle and loom report a deadlock in no other way than by its message.
    pub(crate) fn of_panic(message: &str) -> FailureKind {
        if message.starts_with("deadlock!") || message.starts_with("deadlock;") {
            FailureKind::Deadlock
        } else {
            FailureKind::Panic
        }
    }

    /// Returns the name used in the protocol.
    pub(crate) fn id(self) -> &'static str {
        match self {
            FailureKind::Deadlock => "deadlock",
            FailureKind::Panic => "panic",
        }
    }
}
