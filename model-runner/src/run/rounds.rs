//! The time that the tests of a suite share. They are searched in rounds of counted budgets: the first
//! is that of `test --explore`, and each later one gives twice as much to the tests that can use it.

use std::time::{Duration, Instant};

use super::{Job, RunEvent, RunOptions, isolation};
use crate::process::interrupt::is_interrupted;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::results::model_run::ModelRun;

/// The number of equal shares of the remaining time that one search may take. Most take far less.
const SHARES_MAX: f64 = 4.0;
/// The least time that is worth a process.
const TIME_MIN: Duration = Duration::from_secs(1);

/// Runs the jobs within `options.budget`.
pub(super) fn perform(
    jobs: Vec<Job<'_>>,
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let deadline = Instant::now() + options.budget;
    let left = || deadline.saturating_duration_since(Instant::now());
    let mut open = Vec::from_iter(jobs.into_iter().map(|job| {
        let last = job.run.clone().cut_off(CutReason::Budget);
        (job, last)
    }));
    let mut done = Vec::new();
    loop {
        // A test that never ends must leave time for those that wait behind it.
        let n_waves = open.len().div_ceil(options.jobs.max(1)) as f64;
        let time_limit = left().mul_f64(SHARES_MAX / (SHARES_MAX + n_waves - 1.0));
        let jobs = open.iter().map(|(job, _)| Job {
            time_limit: Some(time_limit.max(TIME_MIN)),
            deadline: Some(deadline),
            ..job.clone()
        });
        let runs = isolation::perform(jobs.collect(), options, &mut |event| match event {
            RunEvent::Finished(run) if !is_final(run) => {}
            event => on_event(event),
        });

        for ((mut job, last), mut run) in std::mem::take(&mut open).into_iter().zip(runs) {
            run.elapsed_ms += last.elapsed_ms;
            if is_final(&run) {
                done.push(run);
                continue;
            }
            double_budget(&mut job, &run);
            // A round that has not finished takes nothing away.
            let is_worse = !run.is_fine() && last.is_fine();
            open.push((job, if is_worse { last } else { run }));
        }
        if open.is_empty() || is_interrupted() || left() < TIME_MIN {
            break;
        }
        open.sort_by_key(|(_, last)| (last.is_fine(), last.elapsed_ms));
    }

    for (_, mut run) in open {
        on_event(RunEvent::Finished(&mut run));
        done.push(run);
    }
    done
}

/// Returns `false` if more time or a larger budget could change a result.
fn is_final(run: &ModelRun) -> bool {
    let result = run.exploration.result.unwrap_or_default();
    match run.verdict {
        Verdict::Sampled(_) => !result.wants_more,
        Verdict::CutOff {
            reason: CutReason::Budget | CutReason::Interrupted,
            ..
        } => false,
        Verdict::CutOff { .. } => result.end.needed_steps().is_none() || !result.wants_more,
        _ => true,
    }
}

fn double_budget(job: &mut Job<'_>, run: &ModelRun) {
    let result = run.exploration.result.unwrap_or_default();
    let search = &mut job.search;
    search.seed += 1;
    if let Verdict::Sampled(n_executions) = run.verdict {
        search.executions = Some(2 * n_executions);
        search.steps = search.steps.map(|steps| steps.saturating_mul(2));
    } else {
        search.steps = result.end.needed_steps().or(search.steps);
    }
}
