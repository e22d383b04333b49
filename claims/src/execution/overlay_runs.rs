//! Runs the tests that checks name under the overlay, and turns their verdicts into statuses.

use std::collections::{BTreeMap, BTreeSet};

use interlock_model_runner::internal::{
    FailureStep, ModelRun, RunEvent, Verdict, instrument_in, run_without_twins,
};
use interlock_model_runner::{
    FoundModel, Instrumentation, Overlay, OverlayRequest, Suite, TestTarget, can_instrument,
    discover,
};

use super::runner::Site;
use super::test_runs::expects_hang;
use super::{Execution, ExecutionKind, ExecutionResult, Observed, model_runs, shell_word};
use crate::outcome::Status;
use crate::{ModelCheck, RestoredBug, TestCheck};

/// The run of each test under the overlay, or the reason why there is none.
#[derive(Default)]
pub(super) struct OverlaidTests(BTreeMap<TestCheck, Result<ModelRun, String>>);

impl OverlaidTests {
    pub(super) fn run(&mut self, site: &Site, tests: &[&TestCheck]) {
        let mut new: BTreeMap<&TestTarget, BTreeSet<&TestCheck>> = BTreeMap::new();
        for test in tests.iter().filter(|own| !self.0.contains_key(own)) {
            new.entry(&test.target).or_default().insert(test);
        }
        for (target, tests) in new {
            let runs = explore(site, target, &tests);
            for test in tests {
                let runs = runs.as_deref().map_err(String::clone);
                let run = runs.and_then(|runs| only_test(runs, &test.name, |run| run));
                self.0.insert(test.clone(), run);
            }
        }
    }

    pub(super) fn package(&self, test: &TestCheck) -> Option<&str> {
        Some(&self.0.get(test)?.as_ref().ok()?.id.package)
    }

    /// Returns the result of a test. It passes only if its search was not cut off.
    pub(super) fn observed(
        &self,
        site: &Site,
        test: &TestCheck,
        bug: Option<&RestoredBug>,
    ) -> Observed {
        let run = match self.0.get(test) {
            Some(Ok(run)) => run,
            Some(Err(why)) => return Observed::nothing(why),
            None => return Observed::nothing("the test gave no result"),
        };
        let as_model = ModelCheck {
            name: test.name.clone(),
            package: None,
        };
        let explored = model_runs::execution(site, run, &as_model);
        let (summary, failure) = (&explored.summary, explored.failure.as_deref());
        let (failure, symptom) = (
            failure.unwrap_or_default(),
            bug.and_then(|own| own.symptom.as_deref()),
        );
        let unresolved = || Status::Unresolved(format!("the search ended with: {summary}"));
        let (result, status) = match &run.verdict {
            _ if model_runs::fails_with(run, failure, symptom) => {
                (ExecutionResult::Failed, Status::Fail)
            }
            _ if run.is_failure() => {
                let why = format!("it fails, but not in the expected way: {failure}");
                (ExecutionResult::Failed, Status::Unresolved(why))
            }
            Verdict::Hung(_) if expects_hang(bug, summary) => (ExecutionResult::Hung, Status::Fail),
            Verdict::Hung(_) => (ExecutionResult::Hung, unresolved()),
            verdict if run.is_fine() && *verdict != Verdict::NotRun => {
                (ExecutionResult::Passed, Status::Pass)
            }
            _ => (ExecutionResult::NoResult, unresolved()),
        };

        let mut arguments = site.workspace.test_arguments(&test.target);
        arguments.retain(|own| own != "--tests");
        arguments.push(test.name.clone());
        let arguments = Vec::from_iter(arguments.iter().map(|own| shell_word(own)));
        let execution = Execution {
            kind: ExecutionKind::Test,
            name: test.name.clone(),
            result,
            summary: format!("{summary}, with `overlay = true`"),
            command: format!(
                "cargo interlock model run --overlay {}",
                arguments.join(" ")
            ),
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

/// Builds a target for the scheduler, and searches the schedules of `tests`.
fn explore(
    site: &Site,
    target: &TestTarget,
    tests: &BTreeSet<&TestCheck>,
) -> Result<Vec<ModelRun>, String> {
    let (_overlay, mut models) = build(site, target)?;
    models.retain(|own| tests.iter().any(|test| test.name == own.id.path));

    let mut tell = |event: RunEvent<'_>| match event {
        RunEvent::Started { name } => site.say(&format!("test {name}, under the overlay")),
        RunEvent::Finished(run) => run.failure.iter_mut().for_each(|failure| {
            failure.steps.retain(FailureStep::is_stuck);
        }),
        RunEvent::Progress { .. } | RunEvent::Paused { .. } => {}
    };
    Ok(run_without_twins(&models, &site.run, &mut tell).runs)
}

/// Builds a target for the scheduler, and lists its tests. The overlay locks their directory.
pub(super) fn build(
    site: &Site,
    target: &TestTarget,
) -> Result<(Overlay, Vec<FoundModel>), String> {
    let tools = site
        .overlay
        .clone()
        .ok_or("this audit cannot run tests under many schedules")?;
    if !can_instrument(&site.workspace.root) {
        return Err("a test with `overlay = true` needs x86-64 or aarch64 Linux".to_owned());
    }
    let arguments = site.workspace.test_arguments(target).join(" ");
    site.say(&format!(
        "building the tests ({arguments}) to run them under many schedules"
    ));
    let failed = |why: String| {
        format!("failed to build the tests ({arguments}) to run them under many schedules: {why}")
    };

    let (target, mut flags) = (
        site.workspace.with_test_features(target),
        site.workspace.flags.clone(),
    );
    if let Some(name) = &target.package {
        flags.packages = vec![name.clone()];
    }
    let request = OverlayRequest {
        packages: flags.packages.clone(),
        features: target.features.clone(),
        ..OverlayRequest::default()
    };
    let tools = Instrumentation {
        no_default_features: target.no_default_features,
        ..tools
    };
    let manifest = site.workspace.root.join("Cargo.toml");
    let place = (Some(manifest.as_path()), site.test_target.as_deref());
    let waits = || site.say("waiting for another run, which is using the same build directory");
    let overlay = instrument_in(place, (&request, &flags), tools, site.options.build, &waits)
        .map_err(|error| failed(error.to_string()))?;

    let suites = overlay.suites(&Suite {
        features: target.features.clone(),
        no_default_features: target.no_default_features,
        tests: Vec::from_iter(target.name.clone().filter(|own| own != "lib")),
        lib: target.name.as_deref() == Some("lib"),
        ..Suite::default()
    });
    let found = discover(&overlay.workspace, &suites, site.options.build);
    let models = found.map_err(|error| failed(error.to_string()))?.models;
    Ok((overlay, models))
}

/// Returns the result of the one test that has this name.
pub(super) fn only_test<T: Clone>(
    results: &[T],
    name: &str,
    run_of: fn(&T) -> &ModelRun,
) -> Result<T, String> {
    match Vec::from_iter(
        results
            .iter()
            .filter(|result| run_of(result).id.path == name),
    )[..]
    {
        [result] => Ok(result.clone()),
        [] => Err(format!("no test is called `{name}`")),
        _ => Err(format!(
            "several binaries have a test `{name}`: add `package` or `target`"
        )),
    }
}
