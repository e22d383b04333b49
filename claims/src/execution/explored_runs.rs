//! Runs the counted search of `test --explore` for the checks with `overlay` or `faults`, and turns
//! its results into statuses.

use std::collections::{BTreeMap, BTreeSet};

use interlock_model_runner::FoundModel;
use interlock_model_runner::internal::{
    ExploreEvent, ExploreOptions, FailureKind, FailureStep, TestOutcome, TestResult, Unexplored,
    explore,
};

use super::instrumented_build::{build, build_programs};
use super::runner::Site;
use super::test_runs::{Switch, expects_hang, switch_of};
use super::{
    Execution, ExecutionKind, ExecutionResult, NoRun, Observed, SearchFacts, model_runs, portable,
    shell_word,
};
use crate::checks::outcome::Status;
use crate::manifest::SearchOptions;
use crate::{Method, ModelCheck, RestoredBug, TestCheck};

/// The number of executions with which the scheduler lets a search pass.
pub(super) const N_EXECUTIONS_MIN: u64 = 6;

/// A check's schedule shares one environment variable of 128 KiB with the saved ones.
const SCHEDULE_BYTES_MAX: usize = 8 * 1024;

/// The schedules that once failed, by the full name of their test.
pub type SavedSchedules = BTreeMap<String, Vec<String>>;

/// The state of each search, or the reason why it could not start.
#[derive(Default)]
pub(super) struct ExploredTests(BTreeMap<Search, Result<Searched, NoRun>>);

/// A search, and the least that it must have tried before it passes.
pub(super) struct SearchRequest {
    pub(super) search: Search,
    schedule: Option<String>,
    min_executions: u64,
}

/// The identity of a search. Its options lack the demands of a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Search {
    test: TestCheck,
    options: SearchOptions,
    switch: Option<Switch>,
}

struct Searched {
    result: TestResult,
    /// The schedules that were tried first.
    schedules: Vec<String>,
    /// The number of executions that ran or were asked for. A complete search needs fewer.
    n_executions: u64,
    /// The budget of steps, if not the default.
    steps: Option<u64>,
}

impl SearchRequest {
    /// Returns the search that a check asks for, if it explores a test.
    pub(super) fn of(method: &Method) -> Option<SearchRequest> {
        let (test, mut options) = method.search()?;
        Some(SearchRequest {
            schedule: options.schedule.take(),
            min_executions: options.min_executions.take().unwrap_or(0),
            search: Search {
                test: test.clone(),
                options,
                switch: None,
            },
        })
    }

    /// Returns the request with the bug switched on, if it has a switch.
    pub(super) fn under(
        mut self,
        bug: Option<&RestoredBug>,
    ) -> Result<SearchRequest, &'static str> {
        self.search.switch = switch_of(bug)?;
        Ok(self)
    }

    fn first_schedules(&self, site: &Site) -> Vec<String> {
        let saved = site
            .saved
            .iter()
            .filter(|(name, _)| self.search.test.is_called(name));
        let mut schedules = Vec::from_iter(saved.flat_map(|(_, tokens)| tokens.clone()));
        schedules.retain(|token| Some(token) != self.schedule.as_ref());
        schedules.splice(..0, self.schedule.clone());
        schedules
    }
}

impl ExploredTests {
    /// Runs the searches that are new, or have passed with less than is now asked. Those that differ
    /// only in the test's name start in parallel.
    pub(super) fn run(&mut self, site: &Site, requests: &[SearchRequest]) {
        let mut batches = BTreeMap::<_, Vec<&SearchRequest>>::new();
        for request in requests {
            let is_open = match self.0.get(&request.search) {
                Some(Ok(searched)) => searched.falls_short_of(request),
                Some(Err(_)) => false,
                None => true,
            };
            if is_open {
                let Search {
                    test,
                    options,
                    switch,
                } = &request.search;
                batches
                    .entry((&test.target, options, switch))
                    .or_default()
                    .push(request);
            }
        }
        for batch in batches.into_values() {
            if let Err(why) = self.run_batch(site, &batch) {
                self.0.extend(
                    batch
                        .iter()
                        .map(|request| (request.search.clone(), Err(why.clone()))),
                );
            }
        }
    }

    pub(super) fn package(&self, request: &SearchRequest) -> Option<&str> {
        Some(
            &self
                .0
                .get(&request.search)?
                .as_ref()
                .ok()?
                .result
                .run
                .id
                .package,
        )
    }

    /// Returns the result of a search. A test without a fault point passes, because a fix may remove
    /// the last one, as by making a channel unbounded. The control shows that the check can fail.
    pub(super) fn observed(
        &self,
        site: &Site,
        request: &SearchRequest,
        bug: Option<&RestoredBug>,
    ) -> Observed {
        let search = &request.search;
        let found = match self.0.get(search) {
            Some(Ok(searched)) => &searched.result,
            Some(Err(why)) => return Observed::without_run(why),
            None => return Observed::nothing("the test gave no result"),
        };
        let as_model = ModelCheck {
            name: search.test.name.clone(),
            package: None,
        };
        let explored = model_runs::execution(site, &found.run, &as_model);
        let failure = explored.failure.as_deref().unwrap_or_default();
        let symptom = bug.and_then(|bug| bug.symptom.as_deref());
        let summary = portable(&search.summary(found));

        let is_stalled =
            found.outcome == TestOutcome::NotExplored(Unexplored::Stalled) && !search.has_faults();
        let has_no_finished_fault = found
            .faults
            .iter()
            .any(|faults| faults.n_tried() == 0 && faults.n_untried() + faults.unjudged > 0);
        let (result, status) = if found.outcome == TestOutcome::Failed {
            if model_runs::fails_with(&found.run, failure, symptom) {
                (ExecutionResult::Failed, Status::Fail)
            } else {
                let why = format!("it fails, but not in the expected way: {failure}");
                (ExecutionResult::Failed, Status::Unresolved(why))
            }
        } else if is_stalled && expects_hang(bug, &explored.summary) {
            (ExecutionResult::Hung, Status::Fail)
        } else if is_stalled {
            (ExecutionResult::Hung, Status::Unresolved(summary.clone()))
        } else if !found.has_passed() {
            (
                ExecutionResult::NoResult,
                Status::Unresolved(summary.clone()),
            )
        } else if has_no_finished_fault {
            let why = format!("no run with an injected fault finished: {summary}");
            (ExecutionResult::NoResult, Status::Unresolved(why))
        } else {
            (ExecutionResult::Passed, Status::Pass)
        };

        let execution = Execution {
            kind: ExecutionKind::Test,
            name: search.test.name.clone(),
            bug: search.switch.as_ref().map(|(_, bug)| bug.clone()),
            result,
            summary,
            command: search.command(site),
            // A token is of no use without the options of the overlay's build.
            replay: None,
            ..explored
        };
        Observed {
            search: Some(facts(found)),
            ..Observed::of(status, execution)
        }
    }

    /// Builds the target of a batch, which is not empty, and explores its tests.
    fn run_batch(&mut self, site: &Site, batch: &[&SearchRequest]) -> Result<(), NoRun> {
        let common = &batch[0].search;
        let (_overlay, listed) = build(site, &common.test.target)?;
        let mut found = Vec::new();
        for request in batch {
            match only_test(&listed, &request.search.test.name) {
                Ok(test) => found.push((*request, test)),
                Err(why) => {
                    _ = self
                        .0
                        .insert(request.search.clone(), Err(NoRun::Other(why)))
                }
            }
        }

        let mut new = found.clone();
        let mut seen = BTreeSet::new();
        new.retain(|(request, _)| {
            !self.0.contains_key(&request.search) && seen.insert(&request.search)
        });
        if common.has_faults() {
            let tests = Vec::from_iter(new.iter().map(|(_, test)| (*test).clone()));
            build_programs(site, &common.test.target, &tests)?;
        }
        for ((request, _), result) in new.iter().zip(search(site, &common.options, &new)) {
            let searched = Searched {
                schedules: request.first_schedules(site),
                n_executions: result.run.executions,
                steps: common.options.steps,
                result,
            };
            self.0.insert(request.search.clone(), Ok(searched));
        }

        for (request, test) in found {
            if let Some(Ok(searched)) = self.0.get_mut(&request.search) {
                searched.complete(site, request, test);
            }
        }
        Ok(())
    }
}

impl Searched {
    fn falls_short_of(&self, request: &SearchRequest) -> bool {
        let has_one_execution =
            self.result.outcome == TestOutcome::NotConcurrent && !request.search.has_faults();
        let lacks_schedule = request
            .schedule
            .iter()
            .any(|token| !self.schedules.contains(token));
        self.result.has_passed()
            && !has_one_execution
            && (lacks_schedule || self.n_executions < request.min_executions)
    }

    /// Searches again, if the budget was too small for the test or for the request.
    fn complete(&mut self, site: &Site, request: &SearchRequest, test: &FoundModel) {
        let mut options = request.search.options.clone();
        // A bare `explore = true` states no budget, so a long test gets the steps that it needs. A
        // draft runs such a test without the scheduler instead.
        let may_grow =
            options == SearchOptions::default() && self.steps.is_none() && !site.is_drafting;
        if let (true, Some(n_steps)) = (may_grow, self.result.needed_steps()) {
            self.steps = Some(n_steps);
            options.steps = self.steps;
            self.result = search_one(site, &options, (request, test));
            self.n_executions = self.result.run.executions;
        }
        if !self.falls_short_of(request) {
            return;
        }

        let needs_more = self.n_executions < request.min_executions;
        let n_executions = if needs_more {
            request.min_executions
        } else {
            0
        }
        .max(N_EXECUTIONS_MIN);
        // A list of operations cannot pass with so few.
        if needs_more || self.result.n_scenarios().is_none() {
            options.executions = Some(n_executions);
        }
        // A given number of steps is for all executions together, and has sufficed for six.
        options.steps = self
            .steps
            .map(|n_steps| n_steps.saturating_mul(n_executions.div_ceil(N_EXECUTIONS_MIN)));
        let result = search_one(site, &options, (request, test));
        if needs_more || !result.has_passed() {
            self.result = result;
        }
        self.n_executions = self.n_executions.max(n_executions);
        self.schedules.extend(request.schedule.clone());
    }
}

impl Search {
    fn has_faults(&self) -> bool {
        !self.options.kinds.is_empty()
    }

    fn command(&self, site: &Site) -> String {
        let options = &self.options;
        let mut words = Vec::new();
        if let Some((variable, bug)) = &self.switch {
            words.push(format!("{variable}={}", shell_word(bug)));
        }
        words.push("cargo interlock test --explore".to_owned());
        if self.has_faults() {
            words.push(format!("--faults={}", options.kinds));
        }
        if options.is_tolerated {
            words.push("--tolerate-faults".to_owned());
        }
        words.extend(options.executions.map(|n| format!("--executions {n}")));
        words.extend(options.steps.map(|n| format!("--steps {n}")));
        let arguments = site.workspace.test_arguments(&self.test.target);
        words.extend(arguments.iter().map(|word| shell_word(word)));
        words.push(format!("-- --exact {}", shell_word(&self.test.name)));
        words.join(" ")
    }

    fn summary(&self, result: &TestResult) -> String {
        match &result.outcome {
            TestOutcome::Passed | TestOutcome::NotConcurrent if self.has_faults() => {
                format!("passed; {}", result.faults.clone().unwrap_or_default())
            }
            TestOutcome::Passed => "passed".to_owned(),
            TestOutcome::NotConcurrent => "passed; nothing in it is concurrent".to_owned(),
            TestOutcome::Failed if !result.failing_faults().is_empty() => {
                "failed after a fault".to_owned()
            }
            TestOutcome::Failed if self.has_faults() => "failed without a fault".to_owned(),
            TestOutcome::Failed => match &result.run.failure {
                Some(failure) => format!("failed in schedule {}", failure.execution),
                None => "failed".to_owned(),
            },
            TestOutcome::Ignored => "the test is marked `#[ignore]`".to_owned(),
            TestOutcome::NotExplored(Unexplored::TimeLimit(limit)) => {
                format!("not explored within --budget {limit:?}")
            }
            TestOutcome::NotExplored(reason) => format!("not explored: {reason}"),
            TestOutcome::Unsupported { call } => format!("not supported: {call}"),
        }
    }
}

/// Explores distinct tests that have the same switch, and returns their results in order.
fn search(
    site: &Site,
    options: &SearchOptions,
    tests: &[(&SearchRequest, &FoundModel)],
) -> Vec<TestResult> {
    let mut search = ExploreOptions {
        executions: options.executions,
        steps: options.steps,
        faults: options.kinds,
        follows: options.follows.clone(),
        // A test that fails under every schedule breaks the claim, whatever a run in real time does.
        skips_plain_runs: options.kinds.is_empty(),
        ..ExploreOptions::default()
    };
    for (request, test) in tests {
        search
            .first
            .insert(test.id.clone(), request.first_schedules(site));
        search.variables.extend(request.search.switch.clone());
        if options.is_tolerated {
            search.tolerating.insert(test.id.clone());
        }
    }

    let manner = if options.kinds.is_empty() {
        "under many schedules"
    } else {
        "with faults"
    };
    let mut on_event = |event: ExploreEvent<'_>| match event {
        ExploreEvent::Started { name } => site.say(&format!("test {name}, {manner}")),
        ExploreEvent::Finished(result) => {
            if let Some(failure) = &mut result.run.failure {
                failure.steps.retain(FailureStep::is_stuck);
            }
        }
        ExploreEvent::Progress { .. } | ExploreEvent::Paused { .. } => {}
    };
    let limits = site.search_options();
    let tests = Vec::from_iter(tests.iter().map(|(_, test)| (*test).clone()));
    explore(&tests, &search, &limits, None, &mut on_event)
}

fn search_one(
    site: &Site,
    options: &SearchOptions,
    test: (&SearchRequest, &FoundModel),
) -> TestResult {
    search(site, options, &[test])
        .pop()
        .expect("each test has a result")
}

fn only_test<'t>(tests: &'t [FoundModel], name: &str) -> Result<&'t FoundModel, String> {
    match Vec::from_iter(tests.iter().filter(|test| test.id.path == name))[..] {
        [test] => Ok(test),
        [] => Err(format!("no test is called `{name}`")),
        _ => Err(format!(
            "several binaries have a test `{name}`: add `package` or `target`"
        )),
    }
}

fn facts(result: &TestResult) -> SearchFacts {
    let Some(failure) = &result.run.failure else {
        return SearchFacts {
            is_sequential: result.outcome == TestOutcome::NotConcurrent,
            followed: result.run.exploration.followed.clone(),
            ..SearchFacts::default()
        };
    };
    let is_short = (1..=SCHEDULE_BYTES_MAX).contains(&failure.token.len());
    SearchFacts {
        schedule: is_short.then(|| failure.token.clone()),
        n_to_fail: Some(failure.execution),
        has_passing_schedule: result.has_passing_schedule(),
        is_sequential: false,
        followed: None,
        is_stuck: matches!(
            failure.kind,
            FailureKind::Deadlock | FailureKind::Livelock | FailureKind::Hang
        ),
    }
}
