//! The result of exploring one ordinary test, in a user's terms.

use std::time::Duration;

use crate::protocol::explore_result::SearchEnd;
use crate::protocol::faults::{FaultKinds, FaultSearch};
use crate::protocol::subject::Subject;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::results::model_run::ModelRun;
use crate::results::set_aside::SetAside;

/// The result of one test under `test --explore`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestResult {
    /// The verdict that a user is shown.
    pub outcome: TestOutcome,
    /// The test's name, failure and notes.
    pub run: ModelRun,
    /// The number of executions that reached the test's end.
    pub n_complete: u64,
    /// The number of executions that were cut short.
    pub n_cut: u64,
    /// The part of the budget that was used.
    pub n_steps: u64,
    /// The processor time of all the test's processes, in milliseconds.
    pub cpu_ms: u64,
    /// `true` if the test met another one, and was then searched alone.
    pub ran_in_turn: bool,
    /// `true` if the test has threads or tasks that meet, or `None` if the search did not say.
    pub is_concurrent: Option<bool>,
    /// The account of the faults, if the search came to them.
    pub faults: Option<FaultSearch>,
    /// The things that the tests of a failed pair share, in words.
    pub shared: Vec<String>,
}

/// The verdict on a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TestOutcome {
    /// Enough whole executions ran, and none failed.
    Passed,
    /// The test passed, and nothing in it is concurrent.
    NotConcurrent,
    /// The test is marked `#[ignore]`.
    Ignored,
    /// The test failed, and the run has the failure.
    Failed,
    /// The search shows neither a pass nor a failure.
    NotExplored(Unexplored),
    /// The test makes a call that the scheduler cannot emulate.
    Unsupported {
        /// The name of the call.
        call: String,
    },
}

/// The reason why a test was not explored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unexplored {
    /// The outer limit on time was reached. No other reason depends on the machine's speed.
    TimeLimit(Duration),
    /// The user interrupted the run.
    Interrupted,
    /// No execution reached the test's end within the budget.
    NoCompleteExecution,
    /// Too few executions did.
    TooFewExecutions,
    /// One schedule both passed and failed.
    NotRepeatable,
    /// Even without the scheduler, the test passes only after other tests.
    DependsOnOtherTests,
    /// The test passes without the scheduler, and failed under every schedule that was tried.
    FailsOnlyWhenScheduled,
    /// The test has failed in the stress loop, but in no run of the user's own build.
    FailedInLoop,
    /// The test passes in the user's own build, and fails in the tool's even without the scheduler.
    FailsOnlyWhenInstrumented {
        /// `true` if the user's build is optimised, which the tool's never is.
        is_optimised: bool,
    },
    /// A thread blocks or loops where the scheduler does not see it.
    Stalled,
    /// The test exceeded its limit on memory.
    OutOfMemory,
    /// Any other reason, as text that is only shown.
    Other(String),
}

impl TestResult {
    /// Judges the run of a counted search, which had this limit on time.
    pub(crate) fn of(run: ModelRun, time_limit: Duration) -> TestResult {
        let outcome = outcome(&run, time_limit);
        TestResult::new(run, outcome)
    }

    /// Creates a result with the counts of `run`.
    #[must_use]
    pub fn new(run: ModelRun, outcome: TestOutcome) -> TestResult {
        let search = run.exploration.result.unwrap_or_default();
        TestResult {
            outcome,
            is_concurrent: (run.exploration.result).map(|it| it.end != SearchEnd::Sequential),
            n_complete: search.n_complete,
            n_cut: search.n_truncated,
            n_steps: search.counted_steps,
            cpu_ms: run.exploration.cpu_ms,
            ran_in_turn: run.exploration.ran_in_turn,
            faults: run.exploration.faults.clone(),
            shared: Vec::new(),
            run,
        }
    }

    /// Returns `true` if the test passed, whether or not it is concurrent.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        matches!(
            self.outcome,
            TestOutcome::Passed | TestOutcome::NotConcurrent
        )
    }

    /// Returns `true` if the test has failed, but passed under another schedule.
    #[must_use]
    pub fn has_passing_schedule(&self) -> bool {
        let control = self.run.exploration.control.as_ref();
        // Faults are only injected into schedules that have passed.
        control.is_some_and(|control| control.token.is_some()) || !self.failing_faults().is_empty()
    }

    /// Returns the number of scenarios that have run, if the test has a list of operations.
    #[must_use]
    pub fn n_scenarios(&self) -> Option<u64> {
        Some(self.run.exploration.result?.n_scenarios).filter(|n| *n > 0)
    }

    /// Returns the number of call sites at which the budget has left no stall.
    #[must_use]
    pub fn n_unswept_sites(&self) -> u64 {
        self.run
            .exploration
            .result
            .unwrap_or_default()
            .n_unswept_sites
    }

    /// Returns the number of runs of the stress loop.
    #[must_use]
    pub fn n_plain_runs(&self) -> u64 {
        self.run.exploration.stress_loop.n_runs
    }

    /// Returns the budget that a test needs, if it was too long to be explored.
    #[must_use]
    pub fn needed_steps(&self) -> Option<u64> {
        self.run.exploration.result?.end.needed_steps()
    }

    /// Returns the kinds of the faults that the test's failure needs.
    #[must_use]
    pub fn failing_faults(&self) -> FaultKinds {
        let faults = self.run.failure.iter().flat_map(|failure| &failure.faults);
        faults.map(|fault| fault.kind).collect()
    }

    /// Returns `true` if the result is known to be that of the search without faults. A process that
    /// was killed has not said how far it came.
    #[must_use]
    pub fn has_ended_before_faults(&self) -> bool {
        self.run.exploration.result.is_some()
            && self.faults.is_none()
            && self.failing_faults().is_empty()
    }
}

impl Unexplored {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn id(&self) -> &'static str {
        match self {
            Unexplored::TimeLimit(_) => "time-limit",
            Unexplored::Interrupted => "interrupted",
            Unexplored::NoCompleteExecution => "no-whole-execution",
            Unexplored::TooFewExecutions => "too-few-executions",
            Unexplored::NotRepeatable => "not-repeatable",
            Unexplored::DependsOnOtherTests => "depends-on-other-tests",
            Unexplored::FailsOnlyWhenScheduled => "fails-only-when-scheduled",
            Unexplored::FailsOnlyWhenInstrumented { .. } => "fails-only-when-instrumented",
            Unexplored::FailedInLoop => "failed-in-loop",
            Unexplored::Stalled => "stalled",
            Unexplored::OutOfMemory => "out-of-memory",
            Unexplored::Other(_) => "other",
        }
    }
}

impl std::fmt::Display for Unexplored {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Unexplored::TimeLimit(limit) => {
                return write!(f, "ran out of time, at --time-limit {limit:?}");
            }
            Unexplored::Interrupted => "interrupted",
            Unexplored::NoCompleteExecution => "no execution ended within --steps",
            Unexplored::TooFewExecutions => "too few executions finished within the limits",
            Unexplored::NotRepeatable => "the same schedule passed once and failed once",
            Unexplored::DependsOnOtherTests => "it passes only after other tests",
            Unexplored::FailsOnlyWhenScheduled => {
                "it passes only when the tool does not schedule its threads"
            }
            Unexplored::FailsOnlyWhenInstrumented { is_optimised: true } => {
                "it passes only with its profile's optimisation"
            }
            Unexplored::FailsOnlyWhenInstrumented { .. } => {
                "it passes only in the build of `cargo test`"
            }
            Unexplored::FailedInLoop => "it failed once without the scheduler, and not again",
            Unexplored::Stalled => "it blocks or loops in code that the tool cannot schedule",
            Unexplored::OutOfMemory => "out of memory",
            Unexplored::Other(text) => text,
        })
    }
}

fn outcome(run: &ModelRun, time_limit: Duration) -> TestOutcome {
    if run.set_aside() == Some(SetAside::Ignored) {
        return TestOutcome::Ignored;
    }
    if let Some(call) = run.exploration.unsupported.clone() {
        return TestOutcome::Unsupported { call };
    }

    // The verdict comes first, because the runner may have overruled the search.
    let search = run.exploration.result.unwrap_or_default();
    let reason = match (&run.verdict, search.end) {
        (Verdict::Failed, _) => return TestOutcome::Failed,
        (verdict, SearchEnd::Sequential) if verdict.claims_completion() => {
            return TestOutcome::NotConcurrent;
        }
        (verdict, SearchEnd::Complete | SearchEnd::Sampled) if verdict.claims_completion() => {
            return TestOutcome::Passed;
        }
        (Verdict::CutOff { reason, .. }, ended) => match ended {
            _ if *reason == CutReason::Interrupted => Unexplored::Interrupted,
            _ if run.exploration.is_overdue => Unexplored::TimeLimit(time_limit),
            SearchEnd::TimeLimit => Unexplored::TimeLimit(time_limit),
            SearchEnd::Steps { .. } if search.n_complete == 0 => Unexplored::NoCompleteExecution,
            SearchEnd::Steps { .. } | SearchEnd::Executions => Unexplored::TooFewExecutions,
            SearchEnd::Threads if run.subject == Subject::Program => {
                Unexplored::NoCompleteExecution
            }
            SearchEnd::Threads => Unexplored::Other("it starts too many threads".to_owned()),
            _ => Unexplored::Other(reason.to_string()),
        },
        (Verdict::NotDeterministic(_), _) => Unexplored::NotRepeatable,
        (Verdict::Hung(_), _) => Unexplored::Stalled,
        (Verdict::OutOfMemory(_), _) => Unexplored::OutOfMemory,
        // A crash of the test is a failure of its execution. This is one of the search.
        (Verdict::Crashed(_), _) => Unexplored::Other("the scheduler crashed".to_owned()),
        _ => Unexplored::Other("the scheduler gave no result".to_owned()),
    };
    TestOutcome::NotExplored(reason)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::explore_result::ExploreResult;

    const LIMIT: Duration = Duration::from_secs(9);

    fn run(verdict: Verdict, end: SearchEnd) -> ModelRun {
        let mut run = ModelRun {
            verdict,
            ..ModelRun::default()
        };
        run.exploration.result = Some(ExploreResult {
            n_complete: 500,
            end,
            ..ExploreResult::default()
        });
        run
    }

    #[test]
    fn a_pass_needs_both_the_count_and_the_verdict() {
        let passed = run(Verdict::Sampled(500), SearchEnd::Sampled);
        assert_eq!(outcome(&passed, LIMIT), TestOutcome::Passed);

        let distrusted = passed.cut_off(CutReason::Other("the canary fails".to_owned()));
        let uncounted = run(Verdict::Sampled(500), SearchEnd::Other);
        for run in [distrusted, uncounted] {
            assert!(matches!(outcome(&run, LIMIT), TestOutcome::NotExplored(_)));
        }
    }

    #[test]
    fn the_time_limit_is_named_whoever_enforces_it() {
        let by_search = run(Verdict::NotRun, SearchEnd::TimeLimit).cut_off(CutReason::Budget);
        let mut by_runner = ModelRun::default().cut_off(CutReason::Other("stopped".to_owned()));
        by_runner.exploration.is_overdue = true;
        for run in [by_search, by_runner] {
            let expected = TestOutcome::NotExplored(Unexplored::TimeLimit(LIMIT));
            assert_eq!(outcome(&run, LIMIT), expected);
        }
    }
}
