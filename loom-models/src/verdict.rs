//! The verdict of a search, which says how much of the schedule space it covered.

use std::fmt;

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
