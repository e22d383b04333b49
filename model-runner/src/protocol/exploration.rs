//! The facts that only the scheduler of an instrumented overlay reports.
//!
//! | `line` | fields | written |
//! | --- | --- | --- |
//! | `collision` | `resource`, `has_failed` | when another test is using a port or server; the process ends without `end` |
//! | `stopped` | `reason` | when the test's files cannot be kept private; the process ends likewise |
//! | `updates` | `paths older inputs` | at the end, if every pass of a test has changed a file of the project |
//! | `created` | `paths` | after the first pass of a test that has left only new files in the project |
//! | `dropped` | `paths` | after an execution of a program that has changed further files |
//! | `survey` | those of [`DryRun`] | after the first execution, if the request asks for it |
//! | `control` | `token tried` | after the `end` of a failure: a schedule that passed, or null |
//!
//! The `end` of a counted search has the field `explore`, which is an [`ExploreResult`] as text, and
//! after a search with faults `fault_search`, which is a [`FaultSearch`].

use std::path::PathBuf;
use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer};

use crate::protocol::accepted_failure::AcceptedFailure;
use crate::protocol::dry_run::DryRun;
use crate::protocol::explore_result::ExploreResult;
use crate::protocol::failure::Failure;
use crate::protocol::faults::FaultSearch;

/// The result of writing a passing run's changes to the user's files.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub(crate) enum WriteBack {
    Unchanged,
    Written {
        paths: Vec<PathBuf>,
        /// The folder with the old versions.
        replaced: PathBuf,
    },
    Refused {
        reason: String,
    },
}

/// The facts about one process of an overlaid test. The results of a shard do not keep them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Exploration {
    pub(crate) result: Option<ExploreResult>,
    pub(crate) faults: Option<FaultSearch>,
    /// The call that the scheduler cannot emulate.
    pub(crate) unsupported: Option<String>,
    /// The port at which the search stopped, because another test was using it.
    pub(crate) collision: Option<String>,
    /// `true` if an execution had failed by then.
    pub(crate) has_failed_before_collision: bool,
    pub(crate) control: Option<Control>,
    pub(crate) dry_run: Option<DryRun>,
    /// The steps in the function that the request follows.
    pub followed: Option<super::story::Story>,
    /// The processor time of the process and its descendants.
    pub(crate) cpu_ms: u64,
    /// `true` if the runner stopped the process at its time limit.
    pub(crate) is_overdue: bool,
    /// `true` if the search was repeated alone, because it had met another test.
    pub(crate) ran_in_turn: bool,
    pub(crate) stress_loop: StressLoop,
    /// The paths that the test changes, if every pass has changed a file of the project.
    pub(crate) updates: Vec<PathBuf>,
    /// Those of them that were taken before.
    pub(crate) updated_files: Vec<PathBuf>,
    /// The files of the project that such a test has seen, each with its inode.
    pub(crate) inputs: Vec<(PathBuf, u64)>,
    /// The test's entries among the accepted results.
    pub(crate) accepted: Vec<AcceptedFailure>,
    /// The new paths in the project, after a pass that has changed no older file.
    pub(crate) created: Vec<PathBuf>,
}

/// The result of running a test several times without the scheduler.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StressLoop {
    /// The number of runs, of which the last may have been cut short.
    pub(crate) n_runs: u64,
    /// The real time of the last one, whether it has ended by itself, and its failure.
    pub(crate) duration: Duration,
    pub(crate) has_ended: bool,
    pub(crate) failure: Option<Box<Failure>>,
    /// `true` if every thread of the last run has waited for ever.
    pub(crate) has_stood_still: bool,
    /// The different failures after which the loop has gone on, other than those of the search.
    pub(crate) put_aside: Vec<Failure>,
    /// The reason why a further run has given no result.
    pub(crate) obstacle: Option<String>,
    /// `true` if no further run may follow, because nothing undoes the effects of the last.
    pub(crate) is_unsafe: bool,
}

impl StressLoop {
    /// Returns `true` if a limit has ended the last run, without a failure.
    pub(crate) fn is_unfinished(&self) -> bool {
        self.n_runs > 0 && !self.has_ended && !self.has_stood_still && self.failure.is_none()
    }
}

/// The result of looking for a schedule under which a failing test passes.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct Control {
    pub(crate) token: Option<String>,
    /// The number of schedules that were tried, if none passed.
    pub(crate) tried: u64,
}

impl<'de> Deserialize<'de> for ExploreResult {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<ExploreResult, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}
