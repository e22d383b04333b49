//! The results of `test --explore`, as every format gets them.

use interlock_model_runner::Shard;
use interlock_model_runner::internal::{
    FaultKinds, PairCounts, TestOutcome, TestResult, Unexplored,
};

use crate::text::next_command::NextCommand;

/// The results of one run.
#[derive(Clone, Debug, Default)]
pub struct ExploreReport {
    /// The workspace's name.
    pub workspace: String,
    /// The seed of the schedules.
    pub seed: u64,
    /// The kinds of fault that were asked for.
    pub faults: FaultKinds,
    /// The part of the selected tests that ran.
    pub shard: Shard,
    /// The tests of this shard, sorted by id.
    pub tests: Vec<ExploredTest>,
    /// The number of tests that the filters left out.
    pub n_filtered_out: usize,
    /// `true` if a program has run, and no tests.
    pub is_program: bool,
    /// The account of the pairs of tests.
    pub pairs: PairCounts,
    /// The number of tests that `--since` left out.
    pub n_unaffected: usize,
    /// The changed concurrent functions that no test executes.
    pub unreached: Vec<UnreachedFunction>,
    /// The number of selected tests that belong to other shards.
    pub n_in_other_shards: usize,
    /// The names of the accepted tests that passed.
    pub now_passing: Vec<String>,
    /// The names of the accepted tests that no longer exist.
    pub gone: Vec<String>,
    /// Notes on the whole run.
    pub notes: Vec<String>,
    /// `true` if the user interrupted the run.
    pub is_interrupted: bool,
    /// The tests that the interrupt has stopped, each with its executions so far.
    pub stopped: Vec<(String, u64)>,
    /// The time after the build, in milliseconds.
    pub elapsed_ms: u64,
    /// The command that the user most likely wants now.
    pub next: Option<NextCommand>,
}

/// A changed function that no test executes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
pub struct UnreachedFunction {
    /// The file, from the workspace's root.
    pub file: String,
    /// The first line.
    pub line: u32,
    /// The path, from the crate.
    pub path: String,
}

/// One test of a run.
#[derive(Clone, Debug)]
pub struct ExploredTest {
    /// The result of the search.
    pub result: TestResult,
    /// The name in a list: the test's path, or its full name if another binary has that path too.
    pub label: String,
    /// `true` if the test did not pass, and the team has accepted that.
    pub is_accepted: bool,
    /// The command that replays the failure.
    pub replay: Option<String>,
    /// The same by the test's name, which works only where its schedule has been saved.
    pub replay_by_name: Option<String>,
}

/// The heading under which the summary counts a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TestStatus {
    /// The test passed.
    Ok,
    /// The test failed.
    Failed,
    /// The search gave no answer.
    NotExplored,
    /// The test makes a call that the scheduler cannot emulate.
    NotSupported,
    /// The test is one of the three above, and accepted.
    Accepted,
    /// The test is marked `#[ignore]`.
    Ignored,
}

/// The result of a whole run, which decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SuiteStatus {
    /// Every test passed, or is ignored or accepted.
    Ok,
    /// A test failed.
    Failed,
    /// No test failed, but some have no answer.
    Incomplete,
    /// No shard has a test.
    Empty,
}

impl ExploreReport {
    /// Returns the result of the run.
    #[must_use]
    pub fn status(&self) -> SuiteStatus {
        if self.count(TestStatus::Failed) > 0 {
            SuiteStatus::Failed
        } else if self.is_interrupted || self.tests.iter().any(ExploredTest::needs_attention) {
            SuiteStatus::Incomplete
        } else if self.tests.is_empty() && self.n_in_other_shards + self.n_unaffected == 0 {
            SuiteStatus::Empty
        } else {
            SuiteStatus::Ok
        }
    }

    /// Returns the number of concurrent tests that passed.
    #[must_use]
    pub fn n_explored(&self) -> usize {
        self.tests
            .iter()
            .filter(|test| matches!(test.result.outcome, TestOutcome::Passed))
            .count()
    }

    pub(super) fn with_status(&self, status: TestStatus) -> impl Iterator<Item = &ExploredTest> {
        self.tests
            .iter()
            .filter(move |test| test.status() == status)
    }

    pub(super) fn count(&self, status: TestStatus) -> usize {
        self.with_status(status).count()
    }
}

impl ExploredTest {
    /// Returns the heading under which the test is counted.
    #[must_use]
    pub fn status(&self) -> TestStatus {
        match self.result.outcome {
            TestOutcome::Passed | TestOutcome::NotConcurrent => TestStatus::Ok,
            TestOutcome::Ignored => TestStatus::Ignored,
            _ if self.is_accepted => TestStatus::Accepted,
            TestOutcome::Failed => TestStatus::Failed,
            TestOutcome::NotExplored(_) => TestStatus::NotExplored,
            TestOutcome::Unsupported { .. } => TestStatus::NotSupported,
        }
    }

    /// Returns `true` if Ctrl-C came before the test's end. A terminal only counts such tests, which would
    /// push the failures off the screen.
    #[must_use]
    pub fn is_interrupted(&self) -> bool {
        self.result.outcome == TestOutcome::NotExplored(Unexplored::Interrupted)
    }

    /// Returns `true` if the test passed, but has fault points at which nothing was injected.
    pub(super) fn has_untried_faults(&self) -> bool {
        let search = self.result.faults.as_ref();
        self.result.has_passed()
            && search.is_some_and(|search| search.more_points || search.n_untried() > 0)
    }

    /// Returns `true` if the test keeps the run from succeeding.
    pub(crate) fn needs_attention(&self) -> bool {
        matches!(
            self.status(),
            TestStatus::Failed | TestStatus::NotExplored | TestStatus::NotSupported
        )
    }
}
