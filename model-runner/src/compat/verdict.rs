//! The released form of a verdict, whose reason for a cut is text.

use crate::protocol::SearchPlan;
use crate::protocol::bound::Bound;
use crate::protocol::verdict::{CutReason, Verdict as Internal};

/// The outcome of running one model.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// Every schedule was run.
    Complete,
    /// Every schedule within a bound was run.
    CompleteUpTo {
        /// The limit on preemptions or delays.
        bound: Bound,
        /// The number of times that yielding tasks may skip a runnable task, if the search reached
        /// that limit.
        passed_over: Option<u32>,
    },
    /// This many sampled schedules were run.
    Sampled(u64),
    /// A test of another library passed. The runner does not know how much it explored.
    Passed,
    /// The search stopped before it had done what was requested.
    CutOff {
        /// The limit that stopped the search.
        reason: String,
        /// The highest limit on preemptions or delays that was searched completely.
        done: Option<Bound>,
    },
    /// An execution violated the property.
    Failed,
    /// The process crashed, or exited without a verdict.
    Crashed(String),
    /// The process was killed because it showed no sign of life.
    Hung(String),
    /// The process exceeded its memory limit.
    OutOfMemory(String),
    /// The same schedule did not give the same execution twice.
    NotDeterministic(String),
    /// The process succeeded, but explored nothing.
    NothingExplored(String),
    /// The model was only listed.
    #[default]
    NotRun,
    /// The model refused the request, for example a replay token from a different source.
    Refused(String),
    /// The model's output was not understood.
    Unknown(String),
}

impl Verdict {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.to_internal().kind()
    }

    /// Returns `true` if the verdict means that the property is violated.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        self.to_internal().is_failure()
    }

    /// Returns `true` if the run passed and explored at least as much as `search` requests.
    #[must_use]
    pub fn answers(&self, search: &SearchPlan, n_shards: u32) -> bool {
        self.to_internal().answers(search, n_shards)
    }

    /// Returns the cause of this verdict, if known.
    #[must_use]
    pub fn cause(&self) -> Option<&str> {
        let cause = match self {
            Verdict::Crashed(cause)
            | Verdict::Hung(cause)
            | Verdict::OutOfMemory(cause)
            | Verdict::NotDeterministic(cause)
            | Verdict::NothingExplored(cause)
            | Verdict::Refused(cause)
            | Verdict::Unknown(cause) => cause,
            _ => return None,
        };
        Some(cause.as_str()).filter(|cause| !cause.is_empty())
    }

    pub(super) fn to_internal(&self) -> Internal {
        match self.clone() {
            Verdict::Complete => Internal::Complete,
            Verdict::CompleteUpTo { bound, passed_over } => {
                Internal::CompleteUpTo { bound, passed_over }
            }
            Verdict::Sampled(n_schedules) => Internal::Sampled(n_schedules),
            Verdict::Passed => Internal::Passed,
            Verdict::CutOff { reason, done } => Internal::CutOff {
                reason: CutReason::from_protocol(reason),
                done,
            },
            Verdict::Failed => Internal::Failed,
            Verdict::Crashed(cause) => Internal::Crashed(cause),
            Verdict::Hung(cause) => Internal::Hung(cause),
            Verdict::OutOfMemory(cause) => Internal::OutOfMemory(cause),
            Verdict::NotDeterministic(cause) => Internal::NotDeterministic(cause),
            Verdict::NothingExplored(cause) => Internal::NothingExplored(cause),
            Verdict::NotRun => Internal::NotRun,
            Verdict::Refused(cause) => Internal::Refused(cause),
            Verdict::Unknown(cause) => Internal::Unknown(cause),
        }
    }
}

impl From<Internal> for Verdict {
    fn from(verdict: Internal) -> Verdict {
        match verdict {
            Internal::Complete => Verdict::Complete,
            Internal::CompleteUpTo { bound, passed_over } => {
                Verdict::CompleteUpTo { bound, passed_over }
            }
            Internal::Sampled(n_schedules) => Verdict::Sampled(n_schedules),
            Internal::Passed => Verdict::Passed,
            Internal::CutOff { reason, done } => Verdict::CutOff {
                reason: reason.to_protocol(),
                done,
            },
            Internal::Failed => Verdict::Failed,
            Internal::Crashed(cause) => Verdict::Crashed(cause),
            Internal::Hung(cause) => Verdict::Hung(cause),
            Internal::OutOfMemory(cause) => Verdict::OutOfMemory(cause),
            Internal::NotDeterministic(cause) => Verdict::NotDeterministic(cause),
            Internal::NothingExplored(cause) => Verdict::NothingExplored(cause),
            Internal::NotRun => Verdict::NotRun,
            Internal::Refused(cause) => Verdict::Refused(cause),
            Internal::Unknown(cause) => Verdict::Unknown(cause),
        }
    }
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.to_internal().fmt(f)
    }
}
