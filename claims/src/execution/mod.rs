//! Executed evidence: the runs of models and tests that decide checks of kind `model` and `test`.

pub(crate) mod copies;
mod explored_runs;
mod instrumented_build;
mod model_runs;
mod recording;
mod result;
mod runner;
mod test_runs;

use std::collections::BTreeMap;

use interlock_model_runner::internal::story::Story;
use serde::Deserialize;

use crate::Method;
use crate::checks::outcome::Status;
pub use explored_runs::SavedSchedules;
pub use recording::{Recorder, Recording};
pub use result::{ExecutionKind, ExecutionResult};
pub use runner::{Runner, RunnerOptions};
pub(crate) use test_runs::expects_hang;

/// Selects whether an audit runs its controls: source edits that put a bug back, to show that the
/// checks can fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ControlMode {
    /// Run the controls.
    #[default]
    Run,
    /// Skip the controls (the edits that put a bug back). No claim that has or needs one can then
    /// be VERIFIED.
    Skip,
}

/// One run of a model or test.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Execution {
    /// The 1-based number of the check that names the model or test.
    pub check: usize,
    /// The 1-based number of the control that put a bug back for this run, if any.
    pub control: Option<usize>,
    /// The kind of code that ran.
    pub kind: ExecutionKind,
    /// The name of the model or test.
    pub name: String,
    /// The bug that was switched on, if any.
    pub bug: Option<String>,
    /// The way in which the run ended.
    pub result: ExecutionResult,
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
    /// The story of an explored test's failure. A record does not keep it.
    pub story: Option<Story>,
    /// The command that runs it again.
    pub command: String,
    /// The argument of `cargo interlock model replay` that repeats the failing schedule.
    pub replay: Option<String>,
}

/// The circumstances in which an audit's models and tests ran.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Environment {
    /// The compiler's version and host.
    pub rustc: String,
    /// The operating system, architecture and number of processors.
    pub machine: String,
    /// The environment variables that were set and can change a result.
    pub variables: BTreeMap<String, String>,
    /// The start of the audit, in RFC 3339 format.
    pub started: String,
    /// The duration of the audit, including builds.
    pub duration_s: u64,
    /// The directories of the packages that were built, relative to the workspace.
    pub folders: Vec<String>,
    /// The digest of each file that those packages are built from.
    pub files: BTreeMap<String, String>,
}

/// A run, with the status that it gives its check.
#[derive(Clone, Debug)]
pub(crate) struct Observed {
    pub(crate) status: Status,
    /// The run, or `None` if nothing could be run.
    pub(crate) execution: Option<Execution>,
    /// `true` if nothing ran because the code does not compile.
    pub(crate) is_unbuilt: bool,
    /// The facts of the search, if the test was explored.
    pub(crate) search: Option<SearchFacts>,
}

/// The facts that only the search of a test's schedules gives.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchFacts {
    /// The failing schedule, unless it is too long to pass on.
    pub(crate) schedule: Option<String>,
    /// The number of executions up to the failure.
    pub(crate) n_to_fail: Option<u64>,
    /// `true` if the failing test passes under another schedule.
    pub(crate) has_passing_schedule: bool,
    /// `true` if the test passed, and has only one schedule.
    pub(crate) is_sequential: bool,
    /// `true` if the failure is that the test never ends.
    pub(crate) is_stuck: bool,
    /// The steps in the function that the search was to follow.
    pub(crate) followed: Option<Story>,
}

/// The reason why a test did not run.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NoRun {
    /// The code does not compile. Cargo has printed the errors.
    #[error("{0}")]
    Unbuilt(String),
    #[error("{0}")]
    Other(String),
}

impl Observed {
    fn of(status: Status, execution: Execution) -> Observed {
        Observed {
            status,
            execution: Some(execution),
            is_unbuilt: false,
            search: None,
        }
    }

    fn nothing(why: impl Into<String>) -> Observed {
        Observed::without_run(&NoRun::Other(why.into()))
    }

    pub(crate) fn without_run(why: &NoRun) -> Observed {
        Observed {
            status: Status::Unresolved(why.to_string()),
            execution: None,
            is_unbuilt: matches!(why, NoRun::Unbuilt(_)),
            search: None,
        }
    }

    /// Returns `true` if the test never ended.
    pub(crate) fn hangs(&self) -> bool {
        self.search.iter().any(|facts| facts.is_stuck)
            || self
                .execution
                .iter()
                .any(|run| run.result == ExecutionResult::Hung)
    }

    /// Returns `true` if the test hangs, or fails under only some schedules.
    pub(crate) fn depends_on_concurrency(&self) -> bool {
        self.hangs() || self.search.iter().any(|facts| facts.has_passing_schedule)
    }

    /// Returns `method` with the demand to search at least as hard as this failing run did.
    pub(crate) fn demand_on(&self, method: &Method) -> Method {
        let (Some((test, mut options)), Some(facts)) = (method.search(), &self.search) else {
            return method.clone();
        };
        options.schedule.clone_from(&facts.schedule);
        options.min_executions = facts
            .n_to_fail
            .filter(|n| *n > explored_runs::N_EXECUTIONS_MIN);
        Method::ExploredTest(test.clone(), options)
    }
}

/// Returns `word` as the shell must receive it.
#[must_use]
pub fn shell_word(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "-_./=:,".contains(c);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// Removes the directory of cargo's registry from the paths in a message, because a record is
/// shared with people whose machines differ.
fn portable(message: &str) -> String {
    let mut folders = ["/registry/src/", r"\registry\src\"].into_iter();
    let Some((before, after)) = folders.find_map(|own| message.split_once(own)) else {
        return message.to_owned();
    };
    let start = before.trim_end_matches(|own: char| !own.is_whitespace() && own != '(');
    let path = after
        .split_once(['/', '\\'])
        .map_or(after, |(_, path)| path);
    format!("{start}{}", portable(path))
}

#[cfg(test)]
mod tests {
    use super::portable;

    #[test]
    fn a_dependency_is_named_without_the_registry() {
        let message = "lost (/home/a/.cargo/registry/src/index-1f/raft-0.7.0/src/raw.rs:6:1)";
        assert_eq!(portable(message), "lost (raft-0.7.0/src/raw.rs:6:1)");
        let message = r"lost (C:\Users\a\.cargo\registry\src\index-1f\raft-0.7.0\src\raw.rs:6:1)";
        assert_eq!(portable(message), r"lost (raft-0.7.0\src\raw.rs:6:1)");
        assert_eq!(portable("lost (src/a.rs:6:1)"), "lost (src/a.rs:6:1)");
    }
}
