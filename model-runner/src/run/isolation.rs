//! Keeps overlaid tests that run side by side from deciding each other's verdicts
//! (`model-runner/docs/isolation.md`). Each has its own process, so their static locks exclude nothing.
//!
//! A search stops before it uses a port or server that another one has claimed. Claims do not cover everything,
//! so a failure beside other tests is provisional too. Both wait until no other test runs.

use std::path::PathBuf;

use super::confirm::{Recurrence, check_control, recurrence};
use super::stress_loop::follow_search;
use super::{Job, RunEvent, RunOptions, in_parallel, run_confirmed, scratch_file, start};
use crate::process::interrupt::is_interrupted;
use crate::protocol::note::Note;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::results::model_run::ModelRun;
use crate::suite::ModelKind;

const CLAIMS_VARIABLE: &str = "INTERLOCK_OVERLAY_CLAIMS";

const FAILED_BESIDE_OTHERS: &str = "it failed while other tests ran, and not alone: if they take turns at \
                     something outside, such as a device, pass `-- --test-threads=1`";

/// The file through which searches claim ports (`scheduler/src/sys/footprint/claims.rs`).
struct Claims(PathBuf);

impl Claims {
    /// Returns the claims of `n_tests` tests, or `None` if these run one at a time.
    fn among(options: &RunOptions, n_tests: usize) -> Option<Claims> {
        if options.jobs.min(n_tests) <= 1 {
            return None;
        }
        let path = scratch_file(options, "all.claims");
        // Without the file, a collision is a failure that does not recur alone.
        let _ = std::fs::write(&path, "");
        Some(Claims(path))
    }
}

impl Drop for Claims {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Runs the jobs in parallel, up to the job limit, and then those that need it one at a time. The
/// results are in the order of the jobs.
pub(super) fn perform(
    jobs: Vec<Job<'_>>,
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let claims = Claims::among(options, jobs.len());
    let mut runs = in_parallel(
        jobs.len(),
        options,
        &|at, report| search(claims.as_ref(), at, &jobs[at], options, report),
        &mut |event| match event {
            RunEvent::Finished(run) if claims.is_some() && is_provisional(run) => {
                on_event(RunEvent::Paused {
                    name: run.full_name(),
                })
            }
            event => on_event(event),
        },
    );
    if claims.is_none() {
        return runs;
    }

    let mut in_turn = Vec::new();
    for (at, run) in runs.iter_mut().enumerate() {
        if !is_provisional(run) {
            continue;
        }
        if settle(at, &jobs[at], run, options) {
            on_event(RunEvent::Finished(run));
        } else {
            in_turn.push(at);
        }
    }

    let repeated = in_parallel(
        in_turn.len(),
        &one_at_a_time(options),
        &|index, report| {
            let at = in_turn[index];
            // A search that went wrong must not pass for lack of time to repeat it.
            let deadline = jobs[at].deadline.filter(|_| !has_gone_wrong(&runs[at]));
            let job = Job {
                deadline,
                ..jobs[at].clone()
            };
            let mut run = run_confirmed(at, &job, options, report);
            note_turn(&mut run, &runs[at]);
            run
        },
        on_event,
    );
    for (at, run) in in_turn.into_iter().zip(repeated) {
        runs[at] = run;
    }
    runs
}

/// Runs a job: beside others if there are `claims`, and otherwise alone, to its final result.
fn search(
    claims: Option<&Claims>,
    at: usize,
    job: &Job<'_>,
    options: &RunOptions,
    report: &dyn Fn(RunEvent<'static>),
) -> ModelRun {
    let Some(Claims(file)) = claims.filter(|_| job.run.kind == ModelKind::Overlaid) else {
        return run_confirmed(at, job, options, report);
    };
    let mut model = job.model.clone();
    model
        .environment
        .insert(CLAIMS_VARIABLE.to_owned(), file.display().to_string());
    let claiming = Job {
        model: &model,
        loops: false,
        ..job.clone()
    };
    let mut run = start(at, &claiming, options, report);
    if job.loops && !loops_alone(&run) {
        follow_search(job, &mut run, options);
    }
    run
}

/// Returns `true` if a search asks for a stress loop that could collide, since its claims have ended with it.
fn loops_alone(run: &ModelRun) -> bool {
    (run.exploration.result).is_some_and(|search| search.has_claims && search.n_plain_runs > 0)
}

/// Returns `true` if another test may have caused the result of a run beside it, or could disturb the rest.
fn is_provisional(run: &ModelRun) -> bool {
    run.kind == ModelKind::Overlaid
        && (has_gone_wrong(run) || run.exploration.collision.is_some() || loops_alone(run))
}

fn has_gone_wrong(run: &ModelRun) -> bool {
    match run.exploration.collision {
        Some(_) => run.exploration.has_failed_before_collision,
        None => matches!(
            run.verdict,
            Verdict::Failed | Verdict::Crashed(_) | Verdict::Hung(_) | Verdict::NotDeterministic(_)
        ),
    }
}

/// Makes a provisional result final, while no other test runs. Returns `false` if that takes a new
/// search.
fn settle(at: usize, job: &Job<'_>, run: &mut ModelRun, options: &RunOptions) -> bool {
    if loops_alone(run) && !has_gone_wrong(run) {
        if job.loops {
            follow_search(job, run, options);
        }
        return true;
    }
    if recurrence(at, job, run, options) == Recurrence::Recurs {
        check_control(at, job, run, options);
        if job.loops && loops_alone(run) {
            follow_search(job, run, options);
        }
        return true;
    }
    if !is_interrupted() {
        return false;
    }
    if run.exploration.collision.is_some() {
        *run = job.run.clone().cut_off(CutReason::Interrupted);
    } else {
        let text = "the run was interrupted before this test was repeated alone, so another test may be the cause";
        run.notes.push(Note::about("unconfirmed", text));
    }
    true
}

/// Marks a run that has replaced a provisional one.
fn note_turn(run: &mut ModelRun, provisional: &ModelRun) {
    run.exploration.cpu_ms += provisional.exploration.cpu_ms;
    if let Some(resource) = &provisional.exploration.collision {
        let text = format!(
            "it ran alone, because it uses {resource}, which another test has kept for itself"
        );
        run.exploration.ran_in_turn = true;
        run.notes.push(Note::about("ran-alone", text));
    }
    if has_gone_wrong(provisional) && !has_gone_wrong(run) {
        // Nothing shows that another test was the cause, or that `cargo test` would keep the two apart.
        run.verdict = Verdict::NotDeterministic(FAILED_BESIDE_OTHERS.to_owned());
        run.failure.clone_from(&provisional.failure);
    }
}

fn one_at_a_time(options: &RunOptions) -> RunOptions {
    RunOptions {
        jobs: 1,
        ..options.clone()
    }
}
