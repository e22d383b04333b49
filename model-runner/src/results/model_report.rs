//! The report of a `model` command: the runs, any gaps in coverage, and the exit code.

use crate::discover::{EmptyBinary, ModelId};
use crate::protocol::shard::Shard;
use crate::protocol::verdict::{Judgement, Verdict};
use crate::results::model_run::ModelRun;
use crate::results::set_aside::SetAside;

/// The `model` subcommand that produced a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ModelCommand {
    /// The models were listed.
    #[default]
    List,
    /// The models were run.
    Run,
    /// The shards of a run were merged.
    Merge,
    /// One failure was replayed.
    Replay,
}

impl ModelCommand {
    /// Returns the name used in JSON lines.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            ModelCommand::List => "list",
            ModelCommand::Run => "run",
            ModelCommand::Merge => "merge",
            ModelCommand::Replay => "replay",
        }
    }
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

/// The totals of a report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ModelCounts {
    /// The number of models that were run or listed, without the tests that are set aside.
    pub models: usize,
    /// The number of models that were explored as far as requested.
    pub models_fine: usize,
    /// The number of twins: runs of a model with a known bug switched on.
    pub twins: usize,
    /// The number of runs with a known bug switched on in which the model found that bug as
    /// declared.
    pub twins_caught: usize,
    /// The total number of executions of all runs.
    pub executions: u64,
}

impl ModelReport {
    /// Returns the total numbers of models, of runs with a known bug switched on, and of
    /// executions.
    #[must_use]
    pub fn counts(&self) -> ModelCounts {
        let mut counts = ModelCounts::default();
        for run in &self.runs {
            counts.executions += run.executions;
            match (&run.twin, run.is_fine()) {
                (None, _) if run.set_aside().is_some() => {}
                (None, is_fine) => {
                    counts.models += 1;
                    counts.models_fine += usize::from(is_fine);
                }
                (Some(_), _) => {
                    counts.twins += 1;
                    counts.twins_caught += usize::from(run.judgement() == Some(Judgement::Caught));
                }
            }
        }
        counts
    }

    /// Returns the number of tests that are set aside for this reason.
    #[must_use]
    pub fn n_set_aside(&self, reason: SetAside) -> usize {
        let runs = self.runs.iter();
        runs.filter(|run| run.set_aside() == Some(reason)).count()
    }

    /// Returns `true` if a whole run has tests, and explored none of them. A single shard cannot
    /// tell.
    #[must_use]
    pub fn explored_nothing(&self) -> bool {
        let is_unexplored = |run: &ModelRun| matches!(run.verdict, Verdict::NothingExplored(_));
        self.shard.is_whole() && !self.runs.is_empty() && self.runs.iter().all(is_unexplored)
    }

    /// Returns the first exit code that applies. It is 5 if nothing was found to run. It is 1 if a
    /// model failed or missed a known bug. It is 4 if a search did less than requested, shards are
    /// missing, or all tests are set aside. Otherwise it is 0. A replay returns 1 if the failure
    /// recurred, and 4 if it did not.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        if !self.empty.is_empty() || (self.runs.is_empty() && self.elsewhere.is_empty()) {
            return 5;
        }
        if self.command == ModelCommand::Replay {
            return if self.runs.iter().any(|run| run.verdict.is_failure()) {
                1
            } else {
                4
            };
        }
        if self.runs.iter().any(ModelRun::is_failure) {
            return 1;
        }
        let is_open = !self.problems.is_empty()
            || self.explored_nothing()
            || self.runs.iter().any(ModelRun::needs_attention);
        if is_open { 4 } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::bound::Bound;
    use crate::protocol::{Description, SearchPlan, Twin};

    fn model(verdict: Verdict) -> ModelRun {
        let search = SearchPlan::Bounded { preemptions: 2 };
        let description = Some(Description {
            search,
            ..Description::default()
        });
        ModelRun {
            verdict,
            description,
            ..ModelRun::default()
        }
    }

    fn twin(verdict: Verdict) -> ModelRun {
        ModelRun {
            twin: Some(Twin::default()),
            ..model(verdict)
        }
    }

    #[track_caller]
    fn check(runs: &[ModelRun], expected: u8) {
        let report = ModelReport {
            runs: runs.to_vec(),
            ..ModelReport::default()
        };
        assert_eq!(report.exit_code(), expected);
    }

    #[test]
    fn the_gravest_outcome_is_the_exit_code() {
        let up_to = |n| {
            model(Verdict::CompleteUpTo {
                bound: Bound::Preemptions(n),
                passed_over: None,
            })
        };
        let fine = up_to(2);
        let open = up_to(1);
        check(&[], 5);
        check(std::slice::from_ref(&fine), 0);
        check(&[fine.clone(), open.clone()], 4);
        check(&[fine.clone(), open, model(Verdict::Failed)], 1);
        check(&[fine.clone(), model(Verdict::Crashed(String::new()))], 1);
        check(&[fine.clone(), twin(Verdict::Failed)], 0);
        check(&[fine, twin(Verdict::Complete)], 1);
    }

    #[test]
    fn an_empty_binary_is_no_success() {
        let empty = vec![EmptyBinary {
            package: String::new(),
            suite: String::new(),
            binary: String::new(),
            cause: String::new(),
        }];
        let report = ModelReport {
            runs: vec![model(Verdict::Complete)],
            empty,
            ..ModelReport::default()
        };
        assert_eq!(report.exit_code(), 5);
    }

    #[test]
    fn shards_that_do_not_cover_are_no_success() {
        let problems = vec!["shard 2/4 is missing".to_owned()];
        let report = ModelReport {
            runs: vec![model(Verdict::Complete)],
            problems,
            ..ModelReport::default()
        };
        assert_eq!(report.exit_code(), 4);
    }
}
