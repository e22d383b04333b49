//! The stress loop: some runs of a test without the scheduler, after a search that was thin or gave no answer.
//!
//! The scheduler switches threads only at its hooks, and can afford few executions of a long test. Real threads have
//! neither limit. The search decides how many runs there are (`scheduler/src/search/strategies/stress_loop.rs`).

use std::time::{Duration, Instant};

use super::accepted::{before, entries_for_plain_runs, fingerprints};
use super::plain::{PlainRuns, Unscheduled, run_unscheduled};
use super::{Job, RunOptions, run_confirmed, start};
use crate::discover::FoundModel;
use crate::process::child::{Ended, Limits, Stop, Termination};
use crate::process::interrupt::is_interrupted;
use crate::protocol::accepted_failure::{AcceptedFailure, FailureClass};
use crate::protocol::exploration::StressLoop;
use crate::protocol::explore_request::{FALLBACK_VARIABLE, FURTHER_FAILURES_MAX};
use crate::protocol::explore_result::WORK_MAX;
use crate::protocol::failure::{Diagnosis, Failure, FailureKind, UNSCHEDULED};
use crate::protocol::failure_text::PANIC_CODE;
use crate::protocol::note::{Note, NoteKind};
use crate::protocol::panic_report::PANIC;
use crate::protocol::step::StepKind;
use crate::protocol::subject::Subject;
use crate::protocol::verdict::Verdict;
use crate::results::model_run::ModelRun;
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The part of the search's processor time after which a loop ends in any case, and the least such time. It takes over
/// a second to be sure of a standstill.
const TIME_DIVISOR: u64 = 3;
const TIME_MIN: Duration = Duration::from_secs(2);
/// The limits of the loop that confirms a failure. An optimised or uninstrumented test may fail less often.
const N_CONFIRMING_RUNS: u64 = 1_000;
const CONFIRMING_TIME: Duration = Duration::from_secs(20);
/// The number of its runs if the failure may be a timeout, which any long loop would meet again by chance.
const N_TIMED_RUNS: u64 = 5;
/// The factor by which that time must exceed what a run should take to tell a hang, and the number of runs that look for one.
const OVERDUE_FACTOR: u32 = 10;
const N_OVERDUE_RUNS: u64 = 20;
/// The factor by which the search for a replay may be larger than the first.
const SEARCH_FACTOR: u64 = 3;
/// The search for a failure that only needs a slow thread: its delays as a multiple of the failed run's time, and its size.
const SLOW_FACTOR: u32 = 2;
const N_SLOW_EXECUTIONS: u64 = 200;
/// The ends of the message of a panic that unwraps a timeout of tokio or of a channel.
const TIMEOUT_ERRORS: [&str; 2] = [": Elapsed(())", ": Timeout"];
/// The number of runs in which `--accept` looks for further failures.
const N_LISTING_RUNS: u64 = 200;
/// The number of accepted standstills whose time a loop does not count.
const N_FREE_STANDSTILLS: u64 = 4;
/// The time for which a test that seems to spin for ever is run without the scheduler.
pub(super) const SPINNING_TIME: Duration = Duration::from_secs(5);

/// The extent of a loop, and what fails it.
#[derive(Clone)]
struct Loop {
    n_runs: u64,
    time: Duration,
    /// `true` if any panic is a failure, as for a program that has caught none in its search.
    counts_any_panic: bool,
    /// The accepted failures that the search has found, and all that are accepted. The loop goes on after both.
    found: Vec<AcceptedFailure>,
    listed: Vec<AcceptedFailure>,
    /// The number of runs after a new failure.
    n_further: u64,
}

impl Loop {
    fn after(run: &ModelRun) -> Loop {
        let search = run.exploration.result.unwrap_or_default();
        Loop {
            n_runs: search.n_plain_runs,
            time: TIME_MIN.max(Duration::from_millis(run.exploration.cpu_ms / TIME_DIVISOR)),
            counts_any_panic: run.subject == Subject::Program && !search.bears_panics,
            found: entries_for_plain_runs(run.accepted_failure()),
            listed: Vec::new(),
            n_further: 0,
        }
    }

    /// Returns a loop that also goes on after the accepted failures that the search has not found.
    fn past(job: &Job<'_>, run: &ModelRun) -> Loop {
        Loop {
            listed: job.search.accepted.clone(),
            ..Loop::after(run)
        }
    }

    /// Adds the failure of the last run to a result, unless that or the search has it already.
    fn note(&self, done: &mut StressLoop, mut failure: Failure) {
        failure.execution = done.n_runs;
        let earlier = done.put_aside.iter().chain(done.failure.as_deref());
        let mut known = Vec::from_iter(earlier.flat_map(Failure::entries));
        known.extend_from_slice(&self.found);
        if failure.is_among(&known) {
            return;
        }
        known.extend_from_slice(&self.listed);
        if done.failure.is_none() && !failure.is_among(&known) {
            done.failure = Some(Box::new(failure));
        } else if done.put_aside.len() < FURTHER_FAILURES_MAX {
            done.put_aside.push(failure);
        }
    }
}

/// Runs the loop that a search has asked for, unless that has failed.
pub(super) fn follow_search(job: &Job<'_>, run: &mut ModelRun, options: &RunOptions) {
    let test = job.model;
    let is_open = matches!(run.verdict, Verdict::Sampled(_) | Verdict::CutOff { .. })
        || run.accepted_failure().is_some();
    if is_open && run.exploration.unsupported.is_none() && !test.binary.lacks_runner {
        run.exploration.stress_loop = repeat(
            test,
            Loop::past(job, run),
            options,
            &mut run.exploration.cpu_ms,
        );
    }
    let done = &run.exploration.stress_loop;
    let unfinished = done
        .is_unfinished()
        .then_some("it was still running at the loop's end");
    if let Some(reason) = done.obstacle.as_deref().or(unfinished) {
        let text = format!(
            "the stress loop was cut short, because a run without the scheduler gave no result: {reason}"
        );
        run.notes.push(Note::about("cut-loop", text));
    } else if done.is_unsafe && done.failure.is_none() {
        let text = "the stress loop was cut short, because a run without the scheduler has started a program or reached a server";
        run.notes.push(Note::about("cut-loop", text));
    }
}

/// Returns `true` if a test that no schedule passes, but one plain run has, fails in a loop of those.
pub(super) fn fails_too(test: &FoundModel, result: &mut TestResult, options: &RunOptions) -> bool {
    let any_failure = Loop {
        found: Vec::new(),
        ..Loop::after(&result.run)
    };
    let done = repeat(test, any_failure, options, &mut result.cpu_ms);
    result.run.exploration.stress_loop.n_runs += done.n_runs;
    done.failure
        .is_some_and(|failure| !may_be_timeout(&failure, None))
}

/// Returns `true` if a test has failed only because it seems to keep running, in every schedule that was tried.
pub(super) fn seems_endless(result: &TestResult) -> bool {
    let is_livelock =
        (result.run.failure.as_ref()).is_some_and(|failure| failure.kind == FailureKind::Livelock);
    result.outcome == TestOutcome::Failed
        && is_livelock
        && result.run.exploration.control.is_none()
        && result.failing_faults().is_empty()
}

/// Withdraws the failure of a test that seems endless, if it ends on real threads. The scheduler does not see a static, where
/// a loop may keep its progress. A test that was stopped early, as in its set-up, is searched again.
pub(super) fn check_endless(
    job: &Job<'_>,
    result: &mut TestResult,
    options: &RunOptions,
    judge: impl Fn(ModelRun) -> TestResult,
) {
    let test = job.model;
    let once = Loop {
        n_runs: 1,
        time: SPINNING_TIME,
        ..Loop::after(&result.run)
    };
    let done = repeat(test, once, options, &mut result.cpu_ms);
    let fails_on_doubt = (result.run.exploration.result).is_some_and(|it| it.fails_on_doubt);
    if done.has_ended && fails_on_doubt {
        let mut job = job.clone();
        job.search.trusts_end = true;
        let run = run_confirmed(0, &job, options, &|_| ());
        let cpu_ms = result.cpu_ms;
        *result = judge(run);
        result.cpu_ms += cpu_ms;
    } else if done.has_ended && done.failure.is_none() {
        result.outcome = TestOutcome::NotExplored(Unexplored::FailsOnlyWhenScheduled);
        let noun = test.subject().noun();
        let text = format!(
            "the {noun} ends without the scheduler, so its loop may only be long, with its progress in plain memory"
        );
        result
            .run
            .notes
            .retain(|note| note.kind != NoteKind::FirstExecution);
        result.run.notes.insert(0, Note::about("plain-run", text));
    }
}

/// Returns `true` if a plain run of a passing test has taken far longer than its executions suggest, and has not ended.
pub(super) fn is_overdue(result: &TestResult) -> bool {
    let exploration = &result.run.exploration;
    let search = exploration.result.unwrap_or_default();
    let expected_ms = search.plain_ms + exploration.cpu_ms / search.n_complete.max(1);
    let cannot_hang =
        |accepted: &Failure| (accepted.entries().iter()).all(|it| it.class != FailureClass::Hangs);
    (result.has_passed() || result.run.accepted_failure().is_some_and(cannot_hang))
        && exploration.stress_loop.is_unfinished()
        && Duration::from_millis(expected_ms) * OVERDUE_FACTOR < CONFIRMING_TIME
}

/// Withdraws the pass of such a test, unless it ends while no other test runs. It may only be slow, so it does not fail.
pub(super) fn check_overdue(job: &Job<'_>, result: &mut TestResult, options: &RunOptions) {
    let test = job.model;
    let longer = Loop {
        n_runs: N_OVERDUE_RUNS,
        time: CONFIRMING_TIME,
        ..Loop::past(job, &result.run)
    };
    let mut done = repeat(test, longer, options, &mut result.cpu_ms);
    let first = &mut result.run.exploration.stress_loop;
    first.put_aside.append(&mut done.put_aside);
    if done.failure.is_some() {
        done.put_aside = std::mem::take(&mut first.put_aside);
        *first = done;
    } else if done.is_unfinished() && done.duration > CONFIRMING_TIME / 2 {
        let reason = "it keeps running without the scheduler";
        result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
        let text = format!(
            "the {} ends in every execution, but two plain runs have not, one of them alone. It may wait for an update that a race in plain memory has lost",
            test.subject().noun()
        );
        result.run.notes.insert(0, Note::about("stress-loop", text));
    }
}

/// Corrects the result of a test that has failed in its loop. No other test may run meanwhile.
pub(super) fn settle(
    job: &Job<'_>,
    plain_runs: &mut PlainRuns<'_>,
    options: &RunOptions,
    result: &mut TestResult,
) {
    let seen = result.run.exploration.stress_loop.clone();
    let Some(first) = &seen.failure else {
        return;
    };
    let accepts_all = job.search.accepts_all;
    let job = &past_accepted(job, result.run.accepted_failure());
    let searched = search_again(job, options);
    result.cpu_ms += searched.cpu_ms;
    if searched.outcome == TestOutcome::Failed && searched.run.accepted_failure().is_none() {
        take_replay(result, searched);
        let mut seen = seen.clone();
        // The search may have found another bug.
        seen.put_aside
            .extend(accepts_all.then(|| (**first).clone()));
        result.run.exploration.stress_loop = seen;
        return;
    }

    let slowed = search_with_slow_threads(job, seen.duration, options);
    result.cpu_ms += slowed.exploration.cpu_ms;
    let when_slow = (slowed.failure.as_ref()).filter(|_| slowed.accepted_failure().is_none());
    let may_be_timeout = |failure: &Failure| may_be_timeout(failure, when_slow);
    let noun = job.model.subject().noun();
    let is_timed = may_be_timeout(first);
    let ordinary = plain_runs.in_ordinary_build(job.model);
    let test = ordinary.as_ref().unwrap_or(job.model);
    let longer = Loop {
        n_runs: if is_timed {
            N_TIMED_RUNS
        } else {
            N_CONFIRMING_RUNS
        },
        time: CONFIRMING_TIME,
        n_further: if accepts_all { N_LISTING_RUNS } else { 0 },
        ..Loop::past(job, &result.run)
    };
    let again = repeat(test, longer, options, &mut result.cpu_ms);
    (result.run.exploration.stress_loop.put_aside).extend(again.put_aside);
    let slow = "on the real clock, which may only have been too slow";
    if is_timed && again.failure.is_none() {
        let text = format!("the {noun} failed in a run {slow}: {}", first.message);
        return result.run.notes.push(Note::about("real-timeout", text));
    }

    let build = if ordinary.is_some() {
        " in the build of `cargo test`"
    } else {
        ""
    };
    let text = match again.failure {
        // Too little time and a race in plain memory fail the same assertion.
        Some(failure) if may_be_timeout(&failure) => {
            let reason = "it fails without the scheduler, by a race or for lack of time";
            result.outcome = TestOutcome::NotExplored(Unexplored::Other(reason.to_owned()));
            format!(
                "the {noun} failed twice {slow}, once alone{build}: {}",
                failure.message
            )
        }
        Some(mut failure) => {
            let n_runs = failure.execution;
            let has_passed = (result.run.accepted_failure())
                .map_or(Some(result.has_passed()), |it| it.has_passed_otherwise);
            failure.has_passed_otherwise = has_passed.filter(|_| accepts_all);
            (result.outcome, result.run.verdict) = (TestOutcome::Failed, Verdict::Failed);
            result.run.failure = Some(before(*failure, result.run.accepted_failure()));
            result.run.notes.clear();
            format!(
                "the {noun} failed in run {} without the scheduler, and alone in run {n_runs}{build}. There is no replay, because the \
                 search has not found it: the race may be very rare, or in plain memory",
                seen.n_runs
            )
        }
        None => {
            // The tool's build lacks the optimisation that may keep a large value off the stack.
            let is_optimised = ordinary.is_some() && job.model.binary.is_optimised;
            result.outcome = TestOutcome::NotExplored(
                match is_optimised && seen.n_runs == 1 && first.kind == FailureKind::Signal {
                    true => Unexplored::FailsOnlyWhenInstrumented { is_optimised },
                    false => Unexplored::FailedInLoop,
                },
            );
            format!(
                "the {noun} failed in run {} without the scheduler, and then passed {} runs alone{build}: {}",
                seen.n_runs, again.n_runs, first.message
            )
        }
    };
    result.run.notes.insert(0, Note::about("stress-loop", text));
}

/// Replaces a result by that of a further search which has failed. Its accepted failures stay.
fn take_replay(result: &mut TestResult, mut searched: TestResult) {
    let new = searched.run.failure.take();
    searched.run.failure = new.map(|new| before(new, result.run.accepted_failure()));
    searched.cpu_ms = result.cpu_ms;
    *result = searched;
}

/// Returns a search that goes on after the failures found so far, but ends at a new one even with `--accept`.
fn past_accepted<'a>(job: &Job<'a>, accepted: Option<&Failure>) -> Job<'a> {
    let mut job = job.clone();
    job.search
        .accepted
        .extend(accepted.into_iter().flat_map(Failure::entries));
    // Only a request with an entry gets fingerprints, and no failure has this one.
    if std::mem::take(&mut job.search.accepts_all) {
        let unused = AcceptedFailure::all_of(FailureClass::Fails, &[UNSCHEDULED], &[]);
        job.search.accepted.extend(unused);
    }
    job
}

/// Searches a test where only real threads have switched so far, and then with other seeds and a larger budget.
fn search_again(job: &Job<'_>, options: &RunOptions) -> TestResult {
    let mut job = without_extras(job);
    job.search.follows_plain_failure = true;
    job.search.seed = !job.search.seed;
    job.search.steps = Some(
        job.search
            .steps
            .unwrap_or(WORK_MAX)
            .saturating_mul(SEARCH_FACTOR),
    );
    let run = run_confirmed(0, &job, options, &|_| ());
    TestResult::of(run, job.time_limit.unwrap_or(options.budget))
}

/// Searches a test while any timeout can elapse that fits into a run of this `duration`.
fn search_with_slow_threads(job: &Job<'_>, duration: Duration, options: &RunOptions) -> ModelRun {
    let mut job = without_extras(job);
    job.search.max_delay_ns = u64::try_from((SLOW_FACTOR * duration).as_nanos()).ok();
    job.search.executions = Some(N_SLOW_EXECUTIONS);
    job.search.steps = job.search.steps.or(Some(WORK_MAX));
    start(0, &job, options, &|_| ())
}

fn without_extras<'a>(job: &Job<'a>) -> Job<'a> {
    let mut job = job.clone();
    job.loops = false;
    job.search.faults.clear();
    job
}

/// Returns `true` if a failure unwraps a timeout, or panics where the test does with slow threads, as in `slowed`.
fn may_be_timeout(failure: &Failure, slowed: Option<&Failure>) -> bool {
    let (_, panic) = failure.printed_panics.split_once(PANIC).unwrap_or_default();
    let said = panic.lines().nth(1).unwrap_or_default();
    let is_like_slowed = slowed.is_some_and(|slowed| panics_alike(failure, slowed));
    !matches!(failure.kind, FailureKind::Deadlock | FailureKind::Signal)
        && (is_like_slowed || TIMEOUT_ERRORS.iter().any(|error| said.ends_with(error)))
}

/// Returns `true` if the first panic of a plain run is at a line at which an execution has panicked, or if neither has.
fn panics_alike(plain: &Failure, scheduled: &Failure) -> bool {
    let Some((_, place)) = plain.printed_panics.split_once(PANIC) else {
        return scheduled.kind != FailureKind::Panic;
    };
    let panics = scheduled
        .steps
        .iter()
        .filter(|step| step.kind == StepKind::Panic);
    let mut lines = panics.filter_map(|step| step.file.as_ref().zip(step.line));
    lines.any(|(file, line)| place.starts_with(&format!("{file}:{line}:")))
}

/// Runs a test until it fails, or the loop is over.
fn repeat(test: &FoundModel, extent: Loop, options: &RunOptions, cpu_ms: &mut u64) -> StressLoop {
    let mut time = extent.time;
    let began = Instant::now();
    let mut done = StressLoop::default();
    // No run starts that is unlikely to end in time.
    while done.n_runs < extent.n_runs
        && (done.failure.as_ref()).is_none_or(|it| done.n_runs < it.execution + extent.n_further)
        && began.elapsed() + done.duration < time
        && !done.is_unsafe
        && !is_interrupted()
    {
        let limits = Limits {
            time: time.saturating_sub(began.elapsed()).max(TIME_MIN),
            // Only a standstill is a hang, however slow the machine is.
            silence: Duration::MAX,
            memory_bytes: options.memory_bytes,
            kept_bytes: super::KEPT_BYTES,
        };
        // A test that passes under no schedule without io_uring gets no loop.
        let mut command = test.command();
        command.env(FALLBACK_VARIABLE, "1");
        let ended = match run_unscheduled(test, command, limits) {
            Ok(run @ Unscheduled { doubt: None, .. }) => {
                done.is_unsafe = run.has_reached_outside && done.n_runs + 1 < extent.n_runs;
                run.ended
            }
            Ok(Unscheduled {
                doubt: Some(reason),
                ..
            }) => {
                return StressLoop {
                    obstacle: Some(reason),
                    ..done
                };
            }
            Err(error) => {
                return StressLoop {
                    obstacle: Some(error.to_string()),
                    ..done
                };
            }
        };
        *cpu_ms += ended.cpu_ms;
        done.n_runs += 1;
        done.duration = ended.elapsed;
        done.has_ended = matches!(ended.ending, Termination::Ended(_));
        done.has_stood_still = matches!(ended.ending, Termination::Stopped(Stop::Silent { .. }));
        let Some(failure) = failure_of(&test.id.path, &ended, &extent, options) else {
            continue;
        };
        if done.has_stood_still && done.n_runs <= N_FREE_STANDSTILLS {
            time += ended.elapsed;
        }
        extent.note(&mut done, failure);
    }
    done
}

/// Returns the failure of a run, if it has one.
fn failure_of(test: &str, ended: &Ended, extent: &Loop, options: &RunOptions) -> Option<Failure> {
    let (kind, message) = symptom(ended, extent)?;
    let (stdout, stderr, printed_panics) =
        (ended.stdout_text(), ended.stderr_text(), ended.panics());
    let fingerprints = if extent.counts_any_panic && kind == FailureKind::Panic {
        // The search of such a program ends at its first panic.
        let end = printed_panics.match_indices(PANIC).nth(1);
        let first = &printed_panics[..end.map_or(printed_panics.len(), |(at, _)| at)];
        fingerprints(&options.root, test, "", first, Some(PANIC_CODE))
    } else {
        let code = match &ended.ending {
            Termination::Ended(status) => status.code(),
            _ => None,
        };
        let output = format!("{stdout}{stderr}");
        fingerprints(&options.root, test, &output, &printed_panics, code)
    };
    Some(Failure {
        kind,
        message,
        fingerprints,
        printed_panics,
        diagnosis: Diagnosis {
            output: without_harness(&stdout).to_owned() + &stderr,
            ..Diagnosis::default()
        },
        ..Failure::default()
    })
}

/// Returns the way in which a run has failed, if it has. A limit on time or memory fails nothing.
fn symptom(ended: &Ended, extent: &Loop) -> Option<(FailureKind, String)> {
    let panic = ended
        .first_panic()
        .map(|message| (FailureKind::Panic, message));
    match &ended.ending {
        Termination::Ended(status) if status.code().is_none() => Some((
            FailureKind::Signal,
            format!("the process crashed with {status}"),
        )),
        Termination::Ended(status) if !status.success() => panic.or_else(|| {
            Some((
                FailureKind::Exit,
                format!("the process ended with {status}"),
            ))
        }),
        _ if extent.counts_any_panic && panic.is_some() => panic,
        Termination::Stopped(Stop::Silent { .. }) => Some((
            FailureKind::Deadlock,
            "deadlock! every thread waits, and nothing can wake one".to_owned(),
        )),
        _ => None,
    }
}

/// Returns what a test has printed between the lines of libtest.
fn without_harness(stdout: &str) -> &str {
    let Some(report) = stdout.strip_prefix("\nrunning 1 test\n") else {
        return stdout;
    };
    let own = report.split_once(" ... ").map_or(report, |(_, own)| own);
    own.rsplit_once("FAILED\n\nfailures:")
        .map_or(own, |(own, _)| own)
}
