//! Checks that a failure is due to its schedule: in a new process that schedule fails again, and one
//! that had passed still passes.

use super::{Job, RunOptions, is_scheduled, run_one};
use crate::process::interrupt::is_interrupted;
use crate::protocol::RequestKind;
use crate::protocol::verdict::Verdict;
use crate::results::model_run::ModelRun;

/// The explanation for a failure that does not recur when its schedule is replayed in a fresh
/// process.
const NOT_REPRODUCIBLE: &str = "the failing schedule passes when it runs alone in a process: some state, such as a `static`, \
 carries over from one execution to the next";

/// The same under the scheduler, whose executions share no memory.
const DEPENDS_ON_OUTSIDE: &str = "the failing schedule does not fail in a new process: the test depends on something \
                     outside, such as a file, a port or a signal";

const CONTROL_FAILS: &str = "a schedule that had passed now fails too: earlier executions have changed something \
                     outside, such as a file";

/// The result of replaying a failure.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recurrence {
    Recurs,
    Gone,
    /// There is no failure to replay, or the replay timed out or did not run.
    Unknown,
}

/// Makes a run not deterministic if its failure is not due to its schedule.
pub(super) fn confirm(at: usize, job: &Job<'_>, run: &mut ModelRun, options: &RunOptions) {
    match recurrence(at, job, run, options) {
        Recurrence::Recurs => check_control(at, job, run, options),
        Recurrence::Gone if is_scheduled(job.model) => {
            run.verdict = Verdict::NotDeterministic(DEPENDS_ON_OUTSIDE.to_owned());
        }
        Recurrence::Gone => run.verdict = Verdict::NotDeterministic(NOT_REPRODUCIBLE.to_owned()),
        Recurrence::Unknown => {}
    }
}

/// Replays the failure of a search, unless a known bug was switched on.
pub(super) fn recurrence(
    at: usize,
    job: &Job<'_>,
    run: &mut ModelRun,
    options: &RunOptions,
) -> Recurrence {
    let is_found =
        job.ask == RequestKind::Run && run.twin.is_none() && run.verdict == Verdict::Failed;
    let token = match &run.failure {
        Some(failure) if is_found && !failure.token.is_empty() => failure.token.clone(),
        _ => return Recurrence::Unknown,
    };
    if is_accepted(job, run) {
        return Recurrence::Recurs;
    }
    match replay_once(at, job, run, token, options) {
        Verdict::Failed => Recurrence::Recurs,
        Verdict::NotDeterministic(_) => Recurrence::Gone,
        _ => Recurrence::Unknown,
    }
}

/// Makes a failed run not deterministic if a schedule that had passed now fails.
pub(super) fn check_control(at: usize, job: &Job<'_>, run: &mut ModelRun, options: &RunOptions) {
    let control = run.exploration.control.clone();
    let Some(token) = control.and_then(|control| control.token) else {
        return;
    };
    if !is_accepted(job, run) && replay_once(at, job, run, token, options) == Verdict::Failed {
        run.verdict = Verdict::NotDeterministic(CONTROL_FAILS.to_owned());
    }
}

/// Returns `true` if a search has only met failures that were accepted before. They have been confirmed then, and a doubt
/// about one would fail a run that has found nothing new.
fn is_accepted(job: &Job<'_>, run: &ModelRun) -> bool {
    !job.search.accepts_all && run.accepted_failure().is_some()
}

/// Runs one schedule in a new process, and adds its processor time to `run`.
fn replay_once(
    at: usize,
    job: &Job<'_>,
    run: &mut ModelRun,
    token: String,
    options: &RunOptions,
) -> Verdict {
    if is_interrupted() {
        return Verdict::NotRun;
    }
    let job = Job {
        ask: RequestKind::Confirm(token),
        ..job.clone()
    };
    let replayed = run_one(at, &job, options, &|_| ());
    run.exploration.cpu_ms += replayed.exploration.cpu_ms;
    replayed.verdict
}
