//! The result of a search: its findings and how much of the schedule space it covered.

use std::fmt;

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

impl Outcome {
    /// Creates an outcome with the given verdict and all other fields empty.
    #[cfg(any(feature = "model-shuttle", feature = "model-loom"))]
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
}

/// The limit on how often a schedule may deviate from the default. A limit on preemptions cannot be
/// compared with a limit on delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// The maximum number of switches away from a task that could continue. Switches away from a
    /// blocked task are not counted.
    Preemptions(u32),
    /// The maximum number of times that the next task in the round-robin order is skipped.
    Delays(u32),
}

impl Bound {
    /// Returns the number of preemptions or delays.
    pub fn number(self) -> u32 {
        match self {
            Bound::Preemptions(number) | Bound::Delays(number) => number,
        }
    }

    /// Returns a bound of the same kind with a different number.
    #[cfg(feature = "model-shuttle")]
    pub(crate) fn with_number(self, number: u32) -> Bound {
        match self {
            Bound::Preemptions(_) => Bound::Preemptions(number),
            Bound::Delays(_) => Bound::Delays(number),
        }
    }

    /// Returns the protocol's name for the unit of the bound.
    pub fn word(self) -> &'static str {
        match self {
            Bound::Preemptions(_) => "preemptions",
            Bound::Delays(_) => "delays",
        }
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = self.word();
        match self.number() {
            1 => write!(f, "1 {}", &words[..words.len() - 1]),
            number => write!(f, "{number} {words}"),
        }
    }
}

/// The conclusion of a search. No verdict claims more than was explored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Every execution was explored, without a bound.
    Complete,
    /// Every execution within this bound was explored.
    CompleteUpTo {
        /// The highest limit on preemptions or delays that was searched completely.
        bound: Bound,
        /// The number of times that yielding tasks may skip a runnable task, if the search reached
        /// that limit. Executions with more skips were not explored.
        passed_over: Option<u32>,
    },
    /// Schedules were sampled at random, and none failed.
    Sampled {
        /// The number of sampled schedules.
        schedules: u64,
    },
    /// The search stopped before it was finished.
    CutOff {
        /// The limit that stopped the search.
        reason: Cut,
        /// The highest limit on preemptions or delays that was searched completely.
        done: Option<Bound>,
    },
    /// An execution failed.
    Failed,
    /// The same schedule produced different executions.
    NotDeterministic {
        /// The observed difference and its likely causes.
        cause: String,
    },
    /// There was nothing to explore: no execution ran, or the scheduler never had a choice.
    NothingExplored,
}

/// The limit that stopped a search early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// The time budget ran out.
    Budget,
    /// The limit on executions was reached.
    Executions,
    /// An execution exceeded the step limit.
    Steps,
}

impl Cut {
    /// Returns the name used in the protocol.
    pub fn word(self) -> &'static str {
        match self {
            Cut::Budget => "budget",
            Cut::Executions => "executions",
            Cut::Steps => "steps",
        }
    }
}

impl Verdict {
    /// Returns `true` if the search found neither a failure nor non-determinism.
    #[cfg(feature = "model-shuttle")]
    pub(crate) fn is_without_failure(&self) -> bool {
        !matches!(self, Verdict::Failed | Verdict::NotDeterministic { .. })
    }

    /// Returns the protocol's name for this kind of verdict.
    pub fn word(&self) -> &'static str {
        match self {
            Verdict::Complete => "complete",
            Verdict::CompleteUpTo {
                bound: Bound::Preemptions(_),
                ..
            } => "complete-up-to",
            Verdict::CompleteUpTo {
                bound: Bound::Delays(_),
                ..
            } => "complete-up-to-delays",
            Verdict::Sampled { .. } => "sampled",
            Verdict::CutOff { .. } => "cut-off",
            Verdict::Failed => "failed",
            Verdict::NotDeterministic { .. } => "not-deterministic",
            Verdict::NothingExplored => "nothing-explored",
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Complete => write!(f, "complete"),
            Verdict::CompleteUpTo { bound, passed_over } => {
                write!(f, "complete up to {bound}")?;
                match passed_over {
                    Some(times) => {
                        write!(f, ", no task passed over by yields more than {times} times")
                    }
                    None => Ok(()),
                }
            }
            Verdict::Sampled { schedules } => write!(f, "sampled {schedules} schedules"),
            Verdict::CutOff {
                reason,
                done: Some(done),
            } => {
                write!(f, "cut off ({}), complete up to {done}", reason.word())
            }
            Verdict::CutOff { reason, .. } => write!(f, "cut off ({})", reason.word()),
            Verdict::Failed => write!(f, "failed"),
            Verdict::NotDeterministic { cause } => write!(f, "not deterministic: {cause}"),
            Verdict::NothingExplored => write!(f, "nothing explored"),
        }
    }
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
