//! The released functions that run models.

use super::results::ModelRun;
use crate::discover::{FoundModel, ModelId};
use crate::run::{self, RunOptions};

/// The results of this machine's part of a run (its shard), and the list of runs left to other
/// shards.
#[derive(Clone, Debug, Default)]
pub struct Runs {
    /// The result of each model, followed by the results of its twins (reruns with a known bug
    /// switched on).
    pub runs: Vec<ModelRun>,
    /// The runs that cannot be split and are left to another shard. Each is a model, with the name
    /// of a known bug if the run switches one on.
    pub elsewhere: Vec<(ModelId, Option<String>)>,
}

/// A progress event of a run.
#[derive(Debug)]
pub enum RunEvent<'a> {
    /// A process has started.
    Started {
        /// The model's name, followed by `+BUG` if a known bug is switched on.
        name: String,
    },
    /// A process has reported progress.
    Progress {
        /// The model's name, followed by `+BUG` if a known bug is switched on.
        name: String,
        /// The current limit on preemptions or delays.
        bound: Option<u32>,
        /// Executions so far.
        executions: u64,
        /// The time since the process started, in milliseconds.
        elapsed_ms: u64,
    },
    /// A process has finished. The handler may move large parts of the result to files, because
    /// results stay in memory until all runs are done.
    Finished(&'a mut ModelRun),
}

/// Requests each model's description. A model that does not respond gets a verdict with the reason.
pub fn describe_all(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let runs = run::describe_all(models, options, &mut |event| forward(event, on_event));
    runs.into_iter().map(Into::into).collect()
}

/// Runs each model once normally, and once with each of its known bugs switched on.
pub fn run_all(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    run::run_all(models, options, &mut |event| forward(event, on_event)).into()
}

/// Runs each model once, without any of its known bugs.
pub fn run_without_twins(
    models: &[FoundModel],
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Runs {
    run::run_without_twins(models, options, &mut |event| forward(event, on_event)).into()
}

/// Replays a failure of a model, with the known bug `bug` switched on if one is given.
pub fn replay(
    model: &FoundModel,
    bug: Option<&str>,
    token: &str,
    options: &RunOptions,
) -> ModelRun {
    run::replay(model, bug, token, options).into()
}

impl From<run::Runs> for Runs {
    fn from(runs: run::Runs) -> Runs {
        Runs {
            runs: runs.runs.into_iter().map(Into::into).collect(),
            elsewhere: runs.elsewhere,
        }
    }
}

fn forward(event: run::RunEvent<'_>, on_event: &mut dyn FnMut(RunEvent<'_>)) {
    match event {
        run::RunEvent::Started { name } => on_event(RunEvent::Started { name }),
        run::RunEvent::Progress {
            name,
            bound,
            executions,
            elapsed_ms,
        } => on_event(RunEvent::Progress {
            name,
            bound,
            executions,
            elapsed_ms,
        }),
        run::RunEvent::Paused { .. } => {}
        run::RunEvent::Finished(run) => {
            // The handler may change the result.
            let mut released = ModelRun::from(std::mem::take(run));
            on_event(RunEvent::Finished(&mut released));
            *run = released.to_internal();
        }
    }
}
