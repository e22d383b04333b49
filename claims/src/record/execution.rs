//! A run of a model or test, as a record stores it.

use serde::Deserialize;

use crate::internal::{self, ExecutionKind, ExecutionResult};

/// One run of a model or test.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Execution {
    /// The 1-based number of the check that names the model or test.
    pub check: usize,
    /// The 1-based number of the control that put a bug back for this run, if any.
    pub control: Option<usize>,
    /// `model` or `test`.
    pub kind: String,
    /// The name of the model or test.
    pub name: String,
    /// The bug that was switched on, if any.
    pub bug: Option<String>,
    /// The outcome as a fixed word: a model's verdict as in its JSON lines, or `passed`, `failed`,
    /// `hung` or `no-result` for a test.
    pub result: String,
    /// The outcome in words, including how much was explored.
    pub summary: String,
    /// The question that a model answers.
    pub question: Option<String>,
    /// The property that a model checks in every schedule.
    pub property: Option<String>,
    /// The number of schedules that a model ran.
    pub executions: Option<u64>,
    /// The message of the first failure.
    pub failure: Option<String>,
    /// The waits that never end in a model's failing schedule, one sentence each.
    pub stuck: Vec<String>,
    /// The command that runs it again.
    pub command: String,
    /// The argument of `cargo interlock model replay` that repeats the failing schedule.
    pub replay: Option<String>,
}

impl From<internal::Execution> for Execution {
    fn from(run: internal::Execution) -> Execution {
        Execution {
            check: run.check,
            control: run.control,
            kind: run.kind.word().to_owned(),
            name: run.name,
            bug: run.bug,
            result: run.result.word().to_owned(),
            summary: run.summary,
            question: run.question,
            property: run.property,
            executions: run.executions,
            failure: run.failure,
            stuck: run.stuck,
            command: run.command,
            replay: run.replay,
        }
    }
}

impl Execution {
    pub(crate) fn restored(&self) -> internal::Execution {
        let run = self.clone();
        internal::Execution {
            check: run.check,
            control: run.control,
            story: None,
            kind: ExecutionKind::parse(run.kind),
            name: run.name,
            bug: run.bug,
            result: ExecutionResult::parse(run.result),
            summary: run.summary,
            question: run.question,
            property: run.property,
            executions: run.executions,
            failure: run.failure,
            stuck: run.stuck,
            command: run.command,
            replay: run.replay,
        }
    }
}
