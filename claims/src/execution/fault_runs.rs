//! Runs the tests that checks name with injected faults, and turns their results into statuses.

use std::collections::{BTreeMap, BTreeSet};

use interlock_model_runner::internal::{
    ExploreEvent, ExploreOptions, FailureStep, OrdinaryBuild, TestOutcome, TestResult, Unexplored,
    explore,
};

use super::overlay_runs::{build, only_test};
use super::runner::Site;
use super::test_runs::{Switch, switch_of};
use super::{
    Execution, ExecutionKind, ExecutionResult, Observed, model_runs, portable, shell_word,
};
use crate::manifest::FaultOptions;
use crate::outcome::Status;
use crate::{Method, ModelCheck, RestoredBug, TestCheck};

/// The result of each search, or the reason why there is none.
#[derive(Default)]
pub(super) struct FaultTests(BTreeMap<FaultRequest, Result<TestResult, String>>);

/// A search to run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FaultRequest {
    test: TestCheck,
    options: FaultOptions,
    switch: Option<Switch>,
}

impl FaultRequest {
    /// Returns the search that a check asks for, with the bug switched on if it has a switch.
    pub(super) fn of(
        method: &Method,
        bug: Option<&RestoredBug>,
    ) -> Result<FaultRequest, &'static str> {
        let Method::FaultTest(test, options) = method else {
            return Err("it injects no faults");
        };
        Ok(FaultRequest {
            test: test.clone(),
            options: *options,
            switch: switch_of(bug)?,
        })
    }

    fn command(&self, site: &Site) -> String {
        let options = self.options;
        let mut words = Vec::new();
        if let Some((variable, bug)) = &self.switch {
            words.push(format!("{variable}={}", shell_word(bug)));
        }
        words.push(format!(
            "cargo interlock test --explore --faults={}",
            options.kinds
        ));
        words.extend(options.is_tolerated.then(|| "--tolerate-faults".to_owned()));
        words.extend(options.executions.map(|n| format!("--executions {n}")));
        words.extend(options.steps.map(|n| format!("--steps {n}")));
        let arguments = site.workspace.test_arguments(&self.test.target);
        words.extend(arguments.iter().map(|word| shell_word(word)));
        words.push(format!("-- --exact {}", shell_word(&self.test.name)));
        words.join(" ")
    }
}

impl FaultTests {
    /// Runs the new searches. Those that differ only in the test's name run in parallel.
    pub(super) fn run(&mut self, site: &Site, requests: &[FaultRequest]) {
        let mut batches = BTreeMap::<_, Vec<&FaultRequest>>::new();
        for request in requests
            .iter()
            .filter(|request| !self.0.contains_key(request))
        {
            let key = (&request.test.target, request.options, &request.switch);
            batches.entry(key).or_default().push(request);
        }
        for batch in batches.into_values() {
            let results = search(site, &batch);
            for request in batch {
                let result = match &results {
                    Ok(results) => only_test(results, &request.test.name, |result| &result.run),
                    Err(why) => Err(why.clone()),
                };
                self.0.insert(request.clone(), result);
            }
        }
    }

    pub(super) fn package(&self, request: &FaultRequest) -> Option<&str> {
        Some(&self.0.get(request)?.as_ref().ok()?.run.id.package)
    }

    /// Returns the result of a search. A test without a fault point passes, because a fix may remove
    /// the last one, as by making a channel unbounded. The control shows that the check can fail.
    pub(super) fn observed(
        &self,
        site: &Site,
        request: &FaultRequest,
        symptom: Option<&str>,
    ) -> Observed {
        let found = match self.0.get(request) {
            Some(Ok(found)) => found,
            Some(Err(why)) => return Observed::nothing(why),
            None => return Observed::nothing("the test gave no result"),
        };
        let as_model = ModelCheck {
            name: request.test.name.clone(),
            package: None,
        };
        let explored = model_runs::execution(site, &found.run, &as_model);
        let failure = explored.failure.as_deref().unwrap_or_default();
        let summary = portable(&summary(found));

        let (result, status) = if found.outcome == TestOutcome::Failed {
            if model_runs::fails_with(&found.run, failure, symptom) {
                (ExecutionResult::Failed, Status::Fail)
            } else {
                let why = format!("it fails, but not in the expected way: {failure}");
                (ExecutionResult::Failed, Status::Unresolved(why))
            }
        } else if !found.has_passed() {
            (
                ExecutionResult::NoResult,
                Status::Unresolved(summary.clone()),
            )
        } else if found
            .faults
            .iter()
            .any(|search| search.n_tried() == 0 && search.n_untried() + search.unjudged > 0)
        {
            let why = format!("no run with an injected fault finished: {summary}");
            (ExecutionResult::NoResult, Status::Unresolved(why))
        } else {
            (ExecutionResult::Passed, Status::Pass)
        };

        let execution = Execution {
            kind: ExecutionKind::Test,
            name: request.test.name.clone(),
            bug: request.switch.as_ref().map(|(_, bug)| bug.clone()),
            result,
            summary,
            command: request.command(site),
            // A token is of no use without the options of the overlay's build.
            replay: None,
            ..explored
        };
        Observed {
            status,
            execution: Some(execution),
        }
    }
}

/// Builds the target of a batch, which is not empty, and explores its tests.
fn search(site: &Site, batch: &[&FaultRequest]) -> Result<Vec<TestResult>, String> {
    let FaultRequest {
        test,
        options,
        switch,
    } = batch[0];
    let (_overlay, mut tests) = build(site, &test.target)?;
    tests.retain(|found| {
        batch
            .iter()
            .any(|request| request.test.name == found.id.path)
    });

    let mut tolerating = BTreeSet::new();
    if options.is_tolerated {
        tolerating.extend(tests.iter().map(|found| found.id.clone()));
    }
    let search = ExploreOptions {
        executions: options.executions,
        steps: options.steps,
        faults: options.kinds,
        tolerating,
        variables: BTreeMap::from_iter(switch.clone()),
        ..ExploreOptions::default()
    };
    let ordinary = OrdinaryBuild {
        workspace: &site.workspace,
        features: test.target.features.clone(),
        no_default_features: test.target.no_default_features,
        options: site.options.build,
    };
    ordinary
        .build_programs(&tests)
        .map_err(|error| format!("the package's programs did not build: {error}"))?;
    let mut on_event = |event: ExploreEvent<'_>| match event {
        ExploreEvent::Started { name } => site.say(&format!("test {name}, with faults")),
        ExploreEvent::Finished(result) => {
            if let Some(failure) = &mut result.run.failure {
                failure.steps.retain(FailureStep::is_stuck);
            }
        }
        ExploreEvent::Progress { .. } | ExploreEvent::Paused { .. } => {}
    };
    Ok(explore(&tests, &search, &site.run, None, &mut on_event))
}

fn summary(result: &TestResult) -> String {
    match &result.outcome {
        TestOutcome::Passed | TestOutcome::NotConcurrent => {
            format!("passed; {}", result.faults.clone().unwrap_or_default())
        }
        TestOutcome::Failed if result.failing_faults().is_empty() => {
            "failed without a fault".to_owned()
        }
        TestOutcome::Failed => "failed after a fault".to_owned(),
        TestOutcome::Ignored => "the test is marked `#[ignore]`".to_owned(),
        TestOutcome::NotExplored(Unexplored::TimeLimit(limit)) => {
            format!("not explored within --budget {limit:?}")
        }
        TestOutcome::NotExplored(reason) => format!("not explored: {reason}"),
        TestOutcome::Unsupported { call } => format!("not supported: {call}"),
    }
}
