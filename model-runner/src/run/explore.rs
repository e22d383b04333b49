//! Explores ordinary tests, each with a budget of its own in executions and steps.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::accepted::add_put_aside;
use super::dry_run::Reach;
use super::plain::{BuildOrdinary, PlainRuns, n_tried_in_vain};
use super::{Job, RunEvent, RunOptions, is_wanted, isolation, job, stress_loop, updates};
use crate::discover::{FoundModel, ModelId};
use crate::protocol::accepted_failure::AcceptedFailure;
use crate::protocol::explore_request::ExploreRequest;
use crate::protocol::explore_result::N_COMPLETE_MIN;
use crate::protocol::faults::FaultKinds;
use crate::protocol::note::Note;
use crate::protocol::shard::Shard;
use crate::protocol::subject::Subject;
use crate::results::model_run::ModelRun;
use crate::results::set_aside::SetAside;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The options of each test's search.
#[derive(Clone, Debug, Default)]
pub struct ExploreOptions {
    /// The seed of the sampled schedules.
    pub seed: u64,
    /// The number of whole executions, if not the scheduler's default.
    pub executions: Option<u64>,
    /// The limit on the steps of all executions, if not the scheduler's default.
    pub steps: Option<u64>,
    /// The limits of single tests, which replace the common ones.
    pub limits: BTreeMap<ModelId, TestLimits>,
    /// The schedules that once failed, which are tried first.
    pub first: BTreeMap<ModelId, Vec<String>>,
    /// The kinds of fault to inject.
    pub faults: FaultKinds,
    /// The tests whose assertions must hold after a fault too.
    pub tolerating: BTreeSet<ModelId>,
    /// Further environment variables of the tests.
    pub variables: BTreeMap<String, String>,
    /// `true` if no test is run without the scheduler, to judge its failure or to keep its updates.
    pub skips_plain_runs: bool,
    /// `true` if a stress loop follows a thin search.
    pub has_stress_loop: bool,
    /// `true` if the results are to be searched for pairs.
    pub lists_uses: bool,
    /// `true` if a search of scenarios goes on after a failure.
    pub all_failures: bool,
    /// The failures after which a search goes on, by the full name of their test.
    pub accepted: BTreeMap<String, Vec<AcceptedFailure>>,
    /// `true` if a search goes on after any failure.
    pub accepts_all: bool,
    /// `true` if nobody reads the steps of a failure that was accepted before.
    pub omits_accepted_steps: bool,
    /// The file and the symbol of a function. Only the first schedule is then run, for its steps in that function.
    pub follows: Option<(String, String)>,
    /// The dry runs that `--since` has made, which the search for pairs reuses.
    pub reach: Reach,
}

/// The limits of one test's search.
#[derive(Clone, Copy, Debug, Default)]
pub struct TestLimits {
    /// `--executions`.
    pub executions: Option<u64>,
    /// `--steps`.
    pub steps: Option<u64>,
    /// `--max-delay`.
    pub max_delay: Option<Duration>,
    /// `--time-limit`.
    pub time_limit: Option<Duration>,
}

/// A progress event of [`explore`].
#[derive(Debug)]
pub enum ExploreEvent<'a> {
    /// A test's search has started, perhaps for the second time.
    Started {
        /// The test's name.
        name: String,
    },
    /// A search has reported progress.
    Progress {
        /// The test's name.
        name: String,
        /// Executions so far.
        executions: u64,
        /// The time since the search started, in milliseconds.
        elapsed_ms: u64,
    },
    /// A search has ended, and its result waits for the other searches.
    Paused {
        /// The test's name.
        name: String,
    },
    /// A test has its final result, which the handler may change.
    Finished(&'a mut TestResult),
}

/// Explores the tests of `options.shard`, and returns their results in the order of `tests`.
/// `options.budget` is the outer limit on the time of each search. A test that never passes is also
/// tried in the user's own build, if `ordinary` makes that. One that updates a file gets its event
/// `Finished` from [`updates::keep_updates`].
pub fn explore(
    tests: &[FoundModel],
    search: &ExploreOptions,
    options: &RunOptions,
    ordinary: Option<BuildOrdinary<'_>>,
    on_event: &mut dyn FnMut(ExploreEvent<'_>),
) -> Vec<TestResult> {
    let mut results = BTreeMap::new();
    let mut searched = Vec::new();
    for test in tests {
        if !options.shard.has(&test.name) {
            continue;
        }
        if is_wanted(test) {
            let mut test = test.clone();
            test.environment.extend(search.variables.clone());
            searched.push(test);
            continue;
        }
        let mut run = ModelRun::of(test, None, Shard::WHOLE);
        run.notes.push(SetAside::Ignored.to_note());
        let mut result = TestResult::of(run, options.budget);
        on_event(ExploreEvent::Finished(&mut result));
        results.insert(test.id.clone(), result);
    }

    // These results wait for plain runs, beside which no other test may run.
    let mut unsettled = BTreeMap::new();
    let mut on_run_event = |event: RunEvent<'_>| match event {
        RunEvent::Started { name } => on_event(ExploreEvent::Started { name }),
        RunEvent::Paused { name } => on_event(ExploreEvent::Paused { name }),
        RunEvent::Progress {
            name,
            executions,
            elapsed_ms,
            ..
        } => on_event(ExploreEvent::Progress {
            name,
            executions,
            elapsed_ms,
        }),
        RunEvent::Finished(run) => {
            let id = run.id.clone();
            let mut result = search.result_of(std::mem::take(run), options);
            if search.needs_plain_runs(&result) {
                let name = result.run.name.clone();
                on_event(ExploreEvent::Paused { name });
                unsettled.insert(id, result);
            } else if search.makes_update(&result) {
                let name = result.run.name.clone();
                on_event(ExploreEvent::Paused { name });
                results.insert(id, result);
            } else {
                on_event(ExploreEvent::Finished(&mut result));
                results.insert(id, result);
            }
        }
    };
    let jobs = searched.iter().map(|test| search.job_for(test));
    isolation::perform(jobs.collect(), options, &mut on_run_event);

    let selected = Vec::from_iter(tests.iter().filter(|test| is_wanted(test)));
    let mut plain_runs = PlainRuns::new(&selected, options, ordinary);
    for test in &searched {
        let Some(mut result) = unsettled.remove(&test.id) else {
            continue;
        };
        let job = search.job_for(test);
        if stress_loop::seems_endless(&result) {
            stress_loop::check_endless(&job, &mut result, options, |run| {
                search.result_of(run, options)
            });
        }
        if stress_loop::is_overdue(&result) {
            stress_loop::check_overdue(&job, &mut result, options);
        }
        stress_loop::settle(&job, &mut plain_runs, options, &mut result);
        add_put_aside(&mut result);
        if let Some(n_tried) = n_tried_in_vain(&result) {
            plain_runs.judge(&job, &mut result, n_tried);
        }
        if !search.makes_update(&result) {
            on_event(ExploreEvent::Finished(&mut result));
        }
        results.insert(test.id.clone(), result);
    }

    (tests.iter().filter_map(|test| results.remove(&test.id))).collect()
}

impl TestLimits {
    /// Returns these limits, with those of `other` where they have none.
    #[must_use]
    pub fn or(self, other: TestLimits) -> TestLimits {
        TestLimits {
            executions: self.executions.or(other.executions),
            steps: self.steps.or(other.steps),
            max_delay: self.max_delay.or(other.max_delay),
            time_limit: self.time_limit.or(other.time_limit),
        }
    }
}

impl ExploreOptions {
    pub(super) fn limits_of(&self, test: &ModelId) -> TestLimits {
        self.limits.get(test).copied().unwrap_or_default()
    }

    /// Judges the run of a search, before any plain run.
    fn result_of(&self, run: ModelRun, options: &RunOptions) -> TestResult {
        let time_limit = self.limits_of(&run.id).time_limit.unwrap_or(options.budget);
        let mut result = TestResult::of(run, time_limit);
        result.run.exploration.accepted = self
            .accepted
            .get(&result.run.name)
            .cloned()
            .unwrap_or_default();
        if !self.faults.is_empty() && result.has_passed() && result.faults.is_none() {
            let reason = "the scheduler did not look for faults".to_owned();
            result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason));
        }
        if self.reach.failed.contains(&result.run.id)
            && (result.has_passed() || has_only_later_accepted_failures(&result.run))
        {
            result.outcome = TestOutcome::NotExplored(Unexplored::NotRepeatable);
            let text = "it failed or got stuck in the run that selected it, which may have changed something outside, as at a server";
            result.run.notes.push(Note::about("first-run", text));
        }
        result.run.notes.extend(advice(&result));
        result
    }

    fn needs_plain_runs(&self, result: &TestResult) -> bool {
        let done = &result.run.exploration.stress_loop;
        let has_failed_in_loop = done.failure.is_some() || !done.put_aside.is_empty();
        !self.skips_plain_runs
            && (has_failed_in_loop
                || stress_loop::seems_endless(result)
                || stress_loop::is_overdue(result)
                || n_tried_in_vain(result).is_some())
    }

    /// Returns `true` if a result waits for a last run, whose changes to the project are kept.
    fn makes_update(&self, result: &TestResult) -> bool {
        !self.skips_plain_runs && updates::is_updating(result)
    }

    fn job_for<'t>(&self, test: &'t FoundModel) -> Job<'t> {
        Job {
            search: self.request_for(test),
            time_limit: self.limits_of(&test.id).time_limit,
            loops: self.has_stress_loop && !self.skips_plain_runs,
            ..job(test, &ModelRun::default(), None, Shard::WHOLE)
        }
    }

    fn request_for(&self, model: &FoundModel) -> ExploreRequest {
        let test = &model.id;
        let limits = self.limits_of(test);
        ExploreRequest {
            seed: self.seed,
            executions: limits.executions.or(self.executions),
            steps: limits.steps.or(self.steps),
            max_delay_ns: limits
                .max_delay
                .map(|delay| delay.as_nanos().try_into().unwrap_or(u64::MAX)),
            first: self.first.get(test).cloned().unwrap_or_default(),
            faults: self.faults.ids().into_iter().map(str::to_owned).collect(),
            accepted: self.accepted.get(&model.name).cloned().unwrap_or_default(),
            accepts_all: self.accepts_all,
            omits_accepted_steps: self.omits_accepted_steps,
            // Its line says whether the first execution passes this time.
            lists_uses: self.lists_uses || self.reach.failed.contains(test),
            all_failures: self.all_failures,
            follows: self.follows.clone(),
            tolerates_faults: self.tolerating.contains(test),
            ..ExploreRequest::default()
        }
    }
}

/// Returns `true` if a test's first execution has passed, and the others have no new failure.
fn has_only_later_accepted_failures(run: &ModelRun) -> bool {
    (run.exploration.dry_run.as_ref()).is_some_and(|first| first.passed)
        && run.accepted_failure().is_some()
}

/// Returns the note that says how a result came about, or which option would change it.
fn advice(result: &TestResult) -> Option<Note> {
    let search = result.run.exploration.result.unwrap_or_default();
    let reason = match &result.outcome {
        TestOutcome::Failed if search.is_regression => {
            let text = "this schedule had failed before, so it was tried first";
            return Some(Note::about("regression", text));
        }
        TestOutcome::NotExplored(reason) => reason,
        _ => return None,
    };
    let (least, noun) = (N_COMPLETE_MIN, result.run.subject.noun());
    let text = match (reason, search.end.needed_steps()) {
        (Unexplored::TimeLimit(_), _) => {
            "this result depends on the machine's speed; raise --time-limit".to_owned()
        }
        (Unexplored::NoCompleteExecution, _) if result.run.subject == Subject::Program => {
            "only a program that ends can pass; --executions N tries more partial runs, and \
             --steps N longer ones"
                .to_owned()
        }
        (Unexplored::NoCompleteExecution, Some(n_steps)) => {
            format!(
                "to count as passed, the {noun} must run to its end {least} times, which needs at \
             least --steps {n_steps}"
            )
        }
        (Unexplored::TooFewExecutions, Some(n_steps)) => {
            format!(
                "to count as passed, the {noun} must run to its end {least} times; try --steps {n_steps}"
            )
        }
        (Unexplored::TooFewExecutions, None) => {
            format!("to count as passed, the {noun} must run to its end {least} times")
        }
        _ => return None,
    };
    let setting = match (search.end.needed_steps(), result.run.subject) {
        (Some(n_steps), Subject::Test) if !matches!(reason, Unexplored::TimeLimit(_)) => format!(
            " (for this test alone: `steps = {n_steps}` under `[test.{:?}]` in interlock.toml)",
            result.run.name
        ),
        _ => String::new(),
    };
    Some(Note::about("budget", text + &setting))
}
