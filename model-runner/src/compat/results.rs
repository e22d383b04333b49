//! The released forms of a run and a report, and the functions that work on them.

use super::failure::Failure;
use super::verdict::Verdict;
use crate::discover::{EmptyBinary, ModelId};
use crate::protocol::bound::BoundDone;
use crate::protocol::exploration::Exploration;
use crate::protocol::failure::Diagnosis;
use crate::protocol::shard::Shard;
use crate::protocol::subject::Subject;
use crate::protocol::verdict::Judgement;
use crate::protocol::{Description, SearchPlan, Twin, old_wording};
use crate::results::annotate::{Annotator, AnnotatorOptions as ConcernOptions};
use crate::results::model_report::{self, ModelCommand, ModelCounts};
use crate::results::model_run;
use crate::results::set_aside::SetAside;
use crate::results::shard_results::ShardResults;
use crate::suite::ModelKind;

/// The result of one run of a model, with or without a known bug switched on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModelRun {
    /// The identity of the model.
    pub id: ModelId,
    /// The display name of the model.
    pub name: String,
    /// The kind of test.
    pub kind: ModelKind,
    /// The known bug that was switched on for this run, if any.
    pub twin: Option<Twin>,
    /// The model's own description, from its `model` line.
    pub description: Option<Description>,
    /// The part of the search that was run, if the search is split across machines.
    pub shard: Shard,
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The number of executions, excluding `prefixes` and `checked`.
    pub executions: u64,
    /// The number of executions that were started only to work out how to split the search among
    /// shards (separate machines).
    pub prefixes: u64,
    /// The number of executions of the determinism check.
    pub checked: u64,
    /// The limits on preemptions or delays within which every schedule was searched.
    pub bounds: Vec<BoundDone>,
    /// The total running time, in milliseconds.
    pub elapsed_ms: u64,
    /// The first failure.
    pub failure: Option<Failure>,
    /// The file that holds the replay token, if that is too long to print.
    pub replay_file: Option<String>,
    /// The command-line options that the model was built with, which a replay must repeat.
    pub replay_options: Vec<String>,
    /// `true` if the number of executions differs from the number that the model declares in
    /// `pinned`.
    pub is_off_pin: bool,
    /// Additional notes on the run.
    pub notes: Vec<String>,
}

/// The results of a `model` command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ModelReport {
    /// Name of the workspace.
    pub workspace: String,
    /// The subcommand that was run.
    pub command: ModelCommand,
    /// The part of the run that this machine executed.
    pub shard: Shard,
    /// The size of the searches: `ci` for the default, `full` for the larger one.
    pub scale: String,
    /// The time budget of each search, in milliseconds.
    pub budget_ms: u64,
    /// The result of each model, followed by the results of its twins (reruns with a known bug
    /// switched on).
    pub runs: Vec<ModelRun>,
    /// The runs left to another shard. Each is a model, with the name of a known bug if the run
    /// switches one on.
    pub elsewhere: Vec<(ModelId, Option<String>)>,
    /// The binaries that should contain a model but contain none.
    pub empty: Vec<EmptyBinary>,
    /// The reasons why the shards do not cover the whole run.
    pub problems: Vec<String>,
    /// Notes on code that the checker does not control, and on resources that the runner could not
    /// monitor.
    pub notes: Vec<String>,
}

/// Adds the names of the locks involved and the relevant lints to model failures. Each build
/// configuration is analysed once, on first use.
#[derive(Debug)]
pub struct Concerns {
    annotator: Annotator,
}

/// Merges the results of a run's shards into one report. Missing or mismatched shards are listed in
/// the report's `problems`, and the affected models count as cut off.
#[must_use]
pub fn merge(parts: &[ShardResults]) -> ModelReport {
    crate::results::merge::merge(parts).into()
}

impl Concerns {
    /// Creates an annotator that has not analysed anything yet.
    #[must_use]
    pub fn new(options: ConcernOptions) -> Concerns {
        Concerns {
            annotator: Annotator::new(options),
        }
    }

    /// Adds the lock class of each step to a run's failure, and the lints that detect such a failure.
    pub fn name(&mut self, run: &mut ModelRun) {
        let mut internal = run.to_internal();
        self.annotator.annotate(&mut internal);
        *run = internal.into();
    }
}

impl ModelRun {
    /// Returns `true` if this kind of test reports its number of executions.
    #[must_use]
    pub fn counts_executions(&self) -> bool {
        self.to_internal().counts_executions()
    }

    /// Returns the search that the model declared.
    #[must_use]
    pub fn search(&self) -> SearchPlan {
        self.to_internal().search()
    }

    /// Returns whether the model found the known bug that was switched on, or `None` if this run
    /// has no such bug.
    #[must_use]
    pub fn judgement(&self) -> Option<Judgement> {
        self.to_internal().judgement()
    }

    /// Returns `true` if the result is as expected: the search passed and went as far as requested,
    /// or it found the known bug that was switched on.
    #[must_use]
    pub fn is_fine(&self) -> bool {
        self.to_internal().is_fine()
    }

    /// Returns `true` if the run shows a defect: the model's property was violated, or the model
    /// did not find a known bug as declared.
    #[must_use]
    pub fn is_failure(&self) -> bool {
        self.to_internal().is_failure()
    }

    /// Returns the argument for `cargo interlock model replay`: the replay token, or the file that
    /// holds it.
    #[must_use]
    pub fn replay_argument(&self) -> Option<String> {
        self.to_internal().replay_argument()
    }

    /// Returns the command that replays the run's failure.
    #[must_use]
    pub fn replay_command(&self) -> Option<String> {
        self.to_internal().replay_command()
    }

    /// Returns the replay token of the run's failure: `NAME=TOKEN`, or `NAME+BUG=TOKEN` if a known
    /// bug was switched on.
    #[must_use]
    pub fn replay_token(&self) -> Option<String> {
        self.to_internal().replay_token()
    }

    /// Returns the reason why the test does not count as a model, if there is one. A declared model
    /// without a choice does count, because it was written to have one.
    #[must_use]
    pub fn set_aside(&self) -> Option<SetAside> {
        self.to_internal().set_aside()
    }

    /// Returns `true` if the result is not as expected, and the test is not set aside.
    #[must_use]
    pub fn needs_attention(&self) -> bool {
        self.to_internal().needs_attention()
    }

    /// Converts to the type on which the tool works.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> model_run::ModelRun {
        let notes = self
            .notes
            .iter()
            .map(|text| old_wording::note(text.clone(), self.verdict.cause()));
        model_run::ModelRun {
            subject: Subject::Test,
            id: self.id.clone(),
            name: self.name.clone(),
            kind: self.kind,
            twin: self.twin.clone(),
            description: self.description.clone(),
            shard: self.shard,
            verdict: self.verdict.to_internal(),
            executions: self.executions,
            prefixes: self.prefixes,
            checked: self.checked,
            bounds: self.bounds.clone(),
            elapsed_ms: self.elapsed_ms,
            failure: self.failure.as_ref().map(Failure::to_internal),
            replay_file: self.replay_file.clone(),
            replay_options: self.replay_options.clone(),
            is_off_pin: self.is_off_pin,
            notes: notes.collect(),
            diagnosis: Diagnosis::default(),
            exploration: Exploration::default(),
        }
    }
}

impl From<model_run::ModelRun> for ModelRun {
    fn from(run: model_run::ModelRun) -> ModelRun {
        let mut notes = Vec::from_iter(run.notes.into_iter().map(old_wording::released_note));
        // The released types have no other place for the explanation of a hang.
        let diagnosis = run
            .failure
            .as_ref()
            .map_or(&run.diagnosis, |failure| &failure.diagnosis);
        if !diagnosis.explanation.is_empty() {
            notes.push(diagnosis.explanation.join("\n"));
        }
        ModelRun {
            id: run.id,
            name: run.name,
            kind: run.kind,
            twin: run.twin,
            description: run.description,
            shard: run.shard,
            verdict: run.verdict.into(),
            executions: run.executions,
            prefixes: run.prefixes,
            checked: run.checked,
            bounds: run.bounds,
            elapsed_ms: run.elapsed_ms,
            failure: run.failure.map(Into::into),
            replay_file: run.replay_file,
            replay_options: run.replay_options,
            is_off_pin: run.is_off_pin,
            notes,
        }
    }
}

impl ModelReport {
    /// Returns the total numbers of models, of runs with a known bug switched on, and of
    /// executions.
    #[must_use]
    pub fn counts(&self) -> ModelCounts {
        self.to_internal().counts()
    }

    /// Returns the number of tests that are set aside for this reason.
    #[must_use]
    pub fn n_set_aside(&self, reason: SetAside) -> usize {
        self.to_internal().n_set_aside(reason)
    }

    /// Returns `true` if a whole run has tests, and explored none of them. A single shard cannot
    /// tell.
    #[must_use]
    pub fn explored_nothing(&self) -> bool {
        self.to_internal().explored_nothing()
    }

    /// Returns the first exit code that applies. It is 5 if nothing was found to run. It is 1 if a
    /// model failed or missed a known bug. It is 4 if a search did less than requested, shards are
    /// missing, or all tests are set aside. Otherwise it is 0. A replay returns 1 if the failure
    /// recurred, and 4 if it did not.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        self.to_internal().exit_code()
    }

    /// Converts to the type on which the tool works.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> model_report::ModelReport {
        model_report::ModelReport {
            workspace: self.workspace.clone(),
            command: self.command,
            shard: self.shard,
            scale: self.scale.clone(),
            budget_ms: self.budget_ms,
            runs: self.runs.iter().map(ModelRun::to_internal).collect(),
            elsewhere: self.elsewhere.clone(),
            empty: self.empty.clone(),
            problems: self.problems.clone(),
            notes: self.notes.clone(),
        }
    }
}

impl From<model_report::ModelReport> for ModelReport {
    fn from(report: model_report::ModelReport) -> ModelReport {
        ModelReport {
            workspace: report.workspace,
            command: report.command,
            shard: report.shard,
            scale: report.scale,
            budget_ms: report.budget_ms,
            runs: report.runs.into_iter().map(Into::into).collect(),
            elsewhere: report.elsewhere,
            empty: report.empty,
            problems: report.problems,
            notes: report.notes,
        }
    }
}
