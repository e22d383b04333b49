//! The kind of a run, and the way in which it ended.

use interlock_model_runner::Bound;
use interlock_model_runner::internal::Verdict;

/// The kind of code that ran.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExecutionKind {
    /// A model.
    Model,
    /// A test, in whichever build.
    #[default]
    Test,
    /// A kind that a later version has recorded.
    Other(String),
}

impl ExecutionKind {
    /// Returns the name in records and JSON reports.
    #[must_use]
    pub fn word(&self) -> &str {
        match self {
            Self::Model => "model",
            Self::Test => "test",
            Self::Other(word) => word,
        }
    }

    pub(crate) fn parse(word: String) -> Self {
        let known = [Self::Model, Self::Test];
        let found = known.into_iter().find(|known| known.word() == word);
        found.unwrap_or(Self::Other(word))
    }
}

/// The way in which a run ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExecutionResult {
    /// Every schedule passed.
    Complete,
    /// Every schedule within a bound on preemptions passed.
    CompleteUpToPreemptions,
    /// Every schedule within a bound on delays passed.
    CompleteUpToDelays,
    /// A sample of the schedules passed.
    Sampled,
    /// A test passed, or a model whose bound is not known.
    Passed,
    /// The model or test failed.
    Failed,
    /// The model's process crashed.
    Crashed,
    /// The process was stopped because it made no progress.
    Hung,
    /// The test neither passed nor failed.
    #[default]
    NoResult,
    /// Another ending, which decides nothing, by its name in a record.
    Other(String),
}

impl ExecutionResult {
    pub(super) fn of_model(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Complete => Self::Complete,
            Verdict::CompleteUpTo { bound, .. } => match bound {
                Bound::Preemptions(_) => Self::CompleteUpToPreemptions,
                Bound::Delays(_) => Self::CompleteUpToDelays,
            },
            Verdict::Sampled(_) => Self::Sampled,
            Verdict::Passed => Self::Passed,
            Verdict::Failed => Self::Failed,
            Verdict::Crashed(_) => Self::Crashed,
            Verdict::Hung(_) => Self::Hung,
            other => Self::Other(other.kind().to_owned()),
        }
    }

    /// Returns the name in records and JSON reports.
    #[must_use]
    pub fn word(&self) -> &str {
        match self {
            Self::Complete => "complete",
            Self::CompleteUpToPreemptions => "complete-up-to",
            Self::CompleteUpToDelays => "complete-up-to-delays",
            Self::Sampled => "sampled",
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Crashed => "crashed",
            Self::Hung => "hung",
            Self::NoResult => "no-result",
            Self::Other(word) => word,
        }
    }

    pub(crate) fn parse(word: String) -> Self {
        let known = [
            Self::Complete,
            Self::CompleteUpToPreemptions,
            Self::CompleteUpToDelays,
            Self::Sampled,
            Self::Passed,
            Self::Failed,
            Self::Crashed,
            Self::Hung,
            Self::NoResult,
        ];
        let found = known.into_iter().find(|known| known.word() == word);
        found.unwrap_or(Self::Other(word))
    }
}
