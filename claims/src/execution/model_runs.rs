//! Runs the models that checks name, and turns their verdicts into statuses.

use std::collections::BTreeMap;

use interlock_model_runner::internal::{
    FailureStep, ModelRun, RunEvent, run_all, run_without_twins,
};
use interlock_model_runner::{
    FoundModel, Judgement, ModelId, SuiteRequest, discover, matching, suites,
};

use super::runner::Site;
use super::{Execution, ExecutionKind, ExecutionResult, Observed, portable, shell_word};
use crate::base::nearest::{did_you_mean, nearest};
use crate::checks::outcome::Status;
use crate::{ControlMode, ModelCheck};

/// The maximum number of endless waits that are kept of one failure.
const N_STUCK_MAX: usize = 6;

/// The models that have been built, and their runs.
#[derive(Default)]
pub(super) struct Models {
    /// The models of each requested package, or the reason why they could not be built.
    found: BTreeMap<Option<String>, Result<Vec<FoundModel>, String>>,
    /// Each model's own run, followed by those of its twins.
    runs: BTreeMap<ModelId, Vec<ModelRun>>,
}

impl Models {
    pub(super) fn run(&mut self, site: &Site, checks: &[&ModelCheck], control_mode: ControlMode) {
        for package in checks.iter().map(|check| &check.package) {
            let found = self.found.entry(package.clone());
            found.or_insert_with(|| build(site, package.as_deref()));
        }
        let named = checks.iter().filter_map(|check| self.find(check).ok());
        let new = named.filter(|model| !self.runs.contains_key(&model.id));
        let new: BTreeMap<&ModelId, &FoundModel> = new.map(|model| (&model.id, model)).collect();
        let new: Vec<FoundModel> = new.into_values().cloned().collect();

        let mut tell = |event: RunEvent<'_>| match event {
            RunEvent::Started { name } => site.say(&format!("model {name}")),
            // An execution of whole servers has tens of thousands of steps.
            RunEvent::Finished(run) => run.failure.iter_mut().for_each(|failure| {
                failure.steps.retain(FailureStep::is_stuck);
            }),
            RunEvent::Progress { .. } | RunEvent::Paused { .. } => {}
        };
        let done = match control_mode {
            ControlMode::Run => run_all(&new, &site.search_options(), &mut tell),
            ControlMode::Skip => run_without_twins(&new, &site.search_options(), &mut tell),
        };
        for run in done.runs {
            self.runs.entry(run.id.clone()).or_default().push(run);
        }
    }

    pub(super) fn package(&self, check: &ModelCheck) -> Option<&str> {
        Some(&self.find(check).ok()?.id.package)
    }

    /// Returns the result of a model's own run. A model that misses one of its known bugs proves
    /// nothing, so it does not pass.
    pub(super) fn observed(
        &self,
        site: &Site,
        check: &ModelCheck,
        symptom: Option<&str>,
    ) -> Observed {
        let (run, twins) = match self.runs_of(check) {
            Ok(runs) => runs,
            Err(why) => return Observed::nothing(why),
        };
        let execution = execution(site, run, check);
        let failure = execution.failure.as_deref().unwrap_or_default();
        let status = match twins.iter().find(|twin| !twin.is_fine()) {
            _ if fails_with(run, failure, symptom) => Status::Fail,
            _ if run.is_failure() => {
                Status::Unresolved(format!("it fails, but not in the expected way: {failure}"))
            }
            _ if !run.is_fine() => Status::Unresolved(format!(
                "the model did not finish its search: {}",
                execution.summary
            )),
            Some(twin) => Status::Unresolved(format!(
                "the model does not find its known bug `{}`: {}",
                twin.twin.as_ref().map_or("", |twin| &twin.bug),
                summary(twin)
            )),
            None => Status::Pass,
        };
        Observed::of(status, execution)
    }

    /// Returns the result of the twin that switches `bug` on.
    pub(super) fn twin(&self, site: &Site, check: &ModelCheck, bug: &str) -> Observed {
        let twins = self.runs_of(check).map_or(&[][..], |(_, twins)| twins);
        let is_it = |run: &&ModelRun| run.twin.as_ref().is_some_and(|twin| twin.bug == bug);
        let Some(run) = twins.iter().find(is_it) else {
            return Observed::nothing(format!("the model lists no known bug `{bug}` in `twins`"));
        };
        let status = match run.judgement() {
            Some(Judgement::Caught) => Status::Fail,
            Some(Judgement::Missed) => Status::Pass,
            _ => Status::Unresolved(summary(run)),
        };
        Observed::of(status, execution(site, run, check))
    }

    fn runs_of(&self, check: &ModelCheck) -> Result<(&ModelRun, &[ModelRun]), String> {
        let runs = self.runs.get(&self.find(check)?.id);
        let runs = runs.and_then(|runs| runs.split_first());
        runs.ok_or_else(|| "the model gave no result".to_owned())
    }

    /// Returns the one model that has exactly the check's name.
    fn find(&self, check: &ModelCheck) -> Result<&FoundModel, String> {
        let name = &check.name;
        let all = self.found.get(&check.package).ok_or("it was not built")?;
        let all = all.as_ref().map_err(String::clone)?;
        let mut found = matching(all, name);
        found.retain(|own| [&own.name, &own.id.path, &own.id.to_string()].contains(&name));
        match found[..] {
            [model] => Ok(model),
            [] => {
                let near = nearest(name, all.iter().map(|model| model.name.as_str()), 3);
                let advice = did_you_mean(&near);
                Err(format!("no model is called `{name}`{advice}"))
            }
            _ => {
                let names: Vec<&str> = found.iter().map(|model| model.name.as_str()).collect();
                let names = names.join("`, `");
                Err(format!("`{name}` means several models: `{names}`"))
            }
        }
    }
}

/// Returns `true` if a run failed, and has the symptom that the manifest expects, if any.
pub(super) fn fails_with(run: &ModelRun, message: &str, symptom: Option<&str>) -> bool {
    let Some(symptom) = symptom else {
        return run.is_failure();
    };
    let is_named = run.failure.iter().any(|failure| failure.is_called(symptom));
    run.is_failure() && (is_named || message.contains(symptom))
}

fn build(site: &Site, package: Option<&str>) -> Result<Vec<FoundModel>, String> {
    site.say("building the models");
    let request = SuiteRequest {
        packages: package.into_iter().map(str::to_owned).collect(),
        ..SuiteRequest::default()
    };
    let suites = suites(&site.workspace, &request, &site.options.suites)
        .map_err(|error| error.to_string())?;
    let mut workspace = site.workspace.clone();
    workspace.make_runs_private(site.private_runs().map_err(|error| error.to_string())?);
    if let Some(tools) = &site.overlay {
        workspace.make_scripts_private(tools.clone());
    }
    let discovery = discover(&workspace, &suites, site.options.build);
    Ok(discovery.map_err(|error| error.to_string())?.models)
}

pub(super) fn execution(site: &Site, run: &ModelRun, check: &ModelCheck) -> Execution {
    let described = |text: fn(&interlock_model_runner::Description) -> &String| {
        let text = run.description.as_ref().map(text);
        text.filter(|text| !text.is_empty()).cloned()
    };
    let steps = run.failure.iter().flat_map(|failure| &failure.steps);
    let message = run.failure.as_ref().map(|failure| failure.message.as_str());
    let cause = run.verdict.cause().filter(|_| run.verdict.is_failure());
    let package = check.package.as_deref().map(shell_word);
    let package = package.map_or(String::new(), |name| format!(" -p {name}"));
    let name = shell_word(&run.name);
    let flags = &site.workspace.flags;
    let mut options = String::from_iter(flags.all_features.then_some(" --all-features"));
    options.extend(
        flags
            .profile_argument()
            .map(|own| format!(" {}", shell_word(&own))),
    );
    Execution {
        kind: ExecutionKind::Model,
        name: run.name.clone(),
        bug: run.twin.as_ref().map(|twin| twin.bug.clone()),
        result: ExecutionResult::of_model(&run.verdict),
        summary: summary(run),
        question: described(|own| &own.question),
        property: described(|own| &own.property),
        executions: run.counts_executions().then_some(run.executions),
        failure: message.or(cause).map(portable),
        stuck: steps.take(N_STUCK_MAX).map(stuck).collect(),
        story: run.failure.as_ref().and_then(|it| it.story.clone()),
        command: format!("cargo interlock model run{package}{options} {name}"),
        // A token is of no use without the options of the build.
        replay: run.replay_token().filter(|_| options.is_empty()),
        ..Execution::default()
    }
}

fn summary(run: &ModelRun) -> String {
    let mut text = run.verdict.to_string();
    match &run.failure {
        Some(failure) if run.counts_executions() => {
            text += &format!(" in schedule {}", failure.execution);
        }
        _ => text.extend(run.verdict.cause().map(|cause| format!(": {cause}"))),
    }
    match run.judgement() {
        Some(Judgement::OtherSymptom) => text += ", but not in the expected way",
        Some(Judgement::Late { .. }) => text += ", later than its `found_within` allows",
        _ => {}
    }
    if run.failure.is_none() {
        text.extend(run.notes.iter().map(|note| format!("; {note}")));
    }
    text
}

fn stuck(step: &FailureStep) -> String {
    let place = step.file.as_ref().zip(step.line);
    let place = place.map_or(String::new(), |(file, line)| format!(" at {file}:{line}"));
    let holder = step.held_by.as_ref().filter(|holder| !holder.is_empty());
    let holder = holder.map_or(String::new(), |holder| format!(", held by {holder}"));
    let (task, object) = (&step.task, &step.object);
    portable(&format!(
        "task `{task}` waits forever{place}: {object}{holder}"
    ))
}
