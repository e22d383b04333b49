//! The public forms of a search's result, which have text in place of kinds.

use std::fmt;

use crate::verdict::{Bound, Verdict};

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The verdict of the search.
    pub verdict: Verdict,
    /// The total number of executions in the search, excluding those counted in `prefixes`.
    pub executions: u64,
    /// The number of executions that were started only to work out how to split the search among
    /// shards (separate machines).
    pub prefixes: u64,
    /// Each limit on preemptions or delays that was searched completely, with the number of
    /// executions that this took.
    pub bounds: Vec<(Bound, u64)>,
    /// The first execution that failed.
    pub failure: Option<Failure>,
    /// Caveats on the verdict, one sentence each.
    pub notes: Vec<String>,
    /// The duration of the search, in milliseconds.
    pub elapsed_ms: u64,
}

/// An execution that failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The message of the first panic, or a description of the deadlock.
    pub message: String,
    /// The number of the failing execution, starting at 1.
    pub execution: u64,
    /// The number of preemptions in the execution, if they are counted.
    pub preemptions: Option<u32>,
    /// The number of times that the execution skipped a task in the round-robin order, if the
    /// search counts these delays.
    pub delays: Option<u32>,
    /// The scheduler that produced the schedule: `bounded`, `delays`, `random`, `pct-3`, `urw` or
    /// `loom`.
    pub scheduler: String,
    /// The encoded schedule, which a replay follows.
    pub way: String,
    /// The steps in order; empty until the execution is replayed. A very long execution keeps only
    /// its last steps and the waits that never end.
    pub steps: Vec<Step>,
    /// The total number of steps, including omitted ones.
    pub n_steps: u64,
    /// The number of steps in the model's set-up and clean-up, where tasks run in one fixed order.
    pub n_quiet: u64,
    /// The lock classes (locks grouped by their declaration) that are known to be involved in the
    /// failure.
    pub classes: Vec<String>,
}

/// One row of a failure's step table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    /// The step's number in the execution, starting at 1.
    pub number: u64,
    /// `true` if the step is part of the model's set-up or clean-up, where tasks run in one fixed
    /// order.
    pub is_quiet: bool,
    /// The name of the task.
    pub task: String,
    /// The source location of the step, if known.
    pub place: Option<(String, u32)>,
    /// The action: `takes`, `waits`, `got`, `goes on`, `leaves`, `frees`, `does`, `fires`, or
    /// `STUCK` for a wait that never ends. If only context switches were recorded, `runs` or
    /// `interrupts`.
    pub what: String,
    /// The operation and the object that it acts on.
    pub object: String,
    /// The source location where the object was created, if known.
    pub made: Option<(String, u32)>,
    /// The holders of the object as text, if they are the reason why the task waits.
    pub held_by: Option<String>,
    /// The holders of the object as structured data, if the recorder knows them.
    pub holders: Vec<Holder>,
}

/// A task that holds an object, with the location of the acquisition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The name of the task.
    pub task: String,
    /// The operation that acquired the object.
    pub operation: String,
    /// The source location of the acquisition.
    pub place: (String, u32),
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, line) = &self.place;
        write!(f, "{}, {} at {file}:{line}", self.task, self.operation)
    }
}
