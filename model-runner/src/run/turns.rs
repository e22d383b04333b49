//! One budget for a suite of overlaid tests. They take turns, each of which is a process
//! (`scheduler/src/search/turns.rs`):
//!
//! 1. every test gets an equal share, for its first 100 executions;
//! 2. those that fell short catch up, the quickest first;
//! 3. the rest of the time is shared by the tests that still show new orders.
//!
//! A test that has met another one takes its turns alone, at the end of each round.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde_json::json;

use super::isolation::{self, Claims, is_provisional};
use super::{Job, RunEvent, RunOptions, in_parallel, scratch_file};
use crate::build::files::digest;
use crate::process::interrupt::is_interrupted;
use crate::protocol::note::Note;
use crate::protocol::verdict::{CutReason, Verdict};
use crate::results::model_run::ModelRun;

const TURN_VARIABLE: &str = "INTERLOCK_OVERLAY_TURN";

/// The number of executions from which a test counts as sampled.
const N_EXECUTIONS_MIN: u64 = 100;
/// The part of the budget that tests may use without showing new orders. A small suite so gets its
/// whole search.
const SPARE_PART: f64 = 0.2;
/// The shortest turn that is worth a process.
const SLICE_MIN: Duration = Duration::from_secs(1);
/// The number of shares by which an execution may outlast its turn.
const OVERTIME_SHARES: u32 = 2;
/// The least number of shares into which the budget is divided before every test is sampled.
const BASIC_TURNS_MIN: u32 = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Round {
    First,
    CatchUp,
    Further,
}

/// The budget of a suite.
struct SharedBudget<'a> {
    options: &'a RunOptions,
    start: Instant,
    /// The time that each test may use without showing new orders.
    spare_ms: u64,
}

/// A test whose search goes on.
struct OpenTest<'a> {
    job: Job<'a>,
    /// The result of its turns so far.
    last: ModelRun,
    /// The turn in which it met another test, if it has.
    meeting: Option<ModelRun>,
}

/// One turn of one test.
#[derive(Clone, Copy)]
struct Turn {
    round: Round,
    /// The number of tests that have yet to start in this round, with this one. A test that runs
    /// alone counts once for each job.
    n_waiting: usize,
    /// Each test's part of the time that was left at the start of the round.
    equal_share: Duration,
}

/// Runs the jobs within `options.budget`.
pub(super) fn perform(
    jobs: Vec<Job<'_>>,
    options: &RunOptions,
    on_event: &mut dyn FnMut(RunEvent<'_>),
) -> Vec<ModelRun> {
    let spare = share_among(options, options.budget.mul_f64(SPARE_PART), jobs.len());
    let budget = SharedBudget {
        options,
        start: Instant::now(),
        spare_ms: spare.as_millis() as u64,
    };
    let mut open = Vec::new();
    let mut done = Vec::new();
    for job in jobs {
        // A run that was killed may have left the file.
        let _ = std::fs::remove_file(progress_file(&job.run, options));
        open.push(OpenTest {
            last: job.run.clone().cut_off(CutReason::Budget),
            meeting: None,
            job,
        });
    }

    for round in [Round::First, Round::CatchUp, Round::CatchUp]
        .into_iter()
        .chain(std::iter::repeat(Round::Further))
    {
        let is_spent = budget.left() < SLICE_MIN && round != Round::First;
        if open.is_empty() || is_interrupted() || is_spent {
            break;
        }
        open.sort_by_key(|test| time_to_catch_up(&test.last));
        let (mut together, mut alone): (Vec<_>, Vec<_>) =
            open.drain(..).partition(|test| test.meeting.is_none());
        let n_waiting = together.len() + alone.len() * options.jobs;
        let mut turn = Turn {
            round,
            n_waiting,
            equal_share: share_among(options, budget.left(), n_waiting).max(SLICE_MIN),
        };
        budget.take_turns(&mut together, turn, options, on_event);

        alone.extend(together.extract_if(.., |test| test.meeting.is_some()));
        turn.n_waiting = alone.len() * options.jobs;
        budget.take_turns(
            &mut alone,
            turn,
            &isolation::one_at_a_time(options),
            on_event,
        );
        for test in together.into_iter().chain(alone) {
            if progress_file(&test.last, options).exists() {
                open.push(test);
            } else {
                done.push(test.last);
            }
        }
    }

    for OpenTest { last: mut run, .. } in open {
        let _ = std::fs::remove_file(progress_file(&run, options));
        on_event(RunEvent::Finished(&mut run));
        done.push(run);
    }
    done
}

impl SharedBudget<'_> {
    fn left(&self) -> Duration {
        self.options.budget.saturating_sub(self.start.elapsed())
    }

    /// Gives each test a turn, `options.jobs` at once. A turn that met another test is taken back.
    fn take_turns(
        &self,
        tests: &mut [OpenTest<'_>],
        first: Turn,
        options: &RunOptions,
        on_event: &mut dyn FnMut(RunEvent<'_>),
    ) {
        let claims = Claims::among(options, tests.len());
        let mut saved = Vec::new();
        for test in tests.iter() {
            saved.push(std::fs::read(progress_file(&test.last, options)));
        }
        let weight = self.options.jobs / options.jobs.max(1);
        let runs = in_parallel(
            tests.len(),
            options,
            &|at, report| {
                let turn = Turn {
                    n_waiting: first.n_waiting - at * weight,
                    ..first
                };
                self.take_turn(claims.as_ref(), at, &tests[at], &turn, report)
            },
            &mut |event| match event {
                RunEvent::Finished(run) if progress_file(run, options).exists() => {}
                RunEvent::Finished(run) if claims.is_some() && is_provisional(run) => {}
                event => on_event(event),
            },
        );

        for (at, mut run) in runs.into_iter().enumerate() {
            let test = &mut tests[at];
            if claims.is_none() || !is_provisional(&run) {
                test.last = run;
            } else if isolation::settle(at, &test.job, &mut run, options) {
                let _ = std::fs::remove_file(progress_file(&run, options));
                on_event(RunEvent::Finished(&mut run));
                test.last = run;
            } else {
                // Without its progress, the search only starts again.
                if let Ok(progress) = &saved[at] {
                    let _ = std::fs::write(progress_file(&run, options), progress);
                }
                test.meeting = Some(run);
            }
        }
    }

    /// Continues a test's search, and returns its result so far.
    fn take_turn(
        &self,
        claims: Option<&Claims>,
        at: usize,
        OpenTest { job, last, meeting }: &OpenTest<'_>,
        turn: &Turn,
        report: &dyn Fn(RunEvent<'static>),
    ) -> ModelRun {
        let left = self.left();
        // Tests that will never catch up must leave time for the others' further turns.
        let share = share_among(self.options, left, turn.n_waiting)
            .min(self.options.budget / BASIC_TURNS_MIN);
        let Some(slice) = turn.slice(last, share, left) else {
            // A turn that went wrong, and that there is no time to repeat, must leave no pass.
            if let Some(run) = meeting
                && run.exploration.collision.is_none()
                && !last.exploration.ran_in_turn
            {
                let mut last = last.clone().cut_off(CutReason::Budget);
                let text = format!(
                    "the test ended as `{}` while others were running, and there was no time to \
                     repeat it alone",
                    run.verdict
                );
                last.notes.push(Note::about("unconfirmed", text));
                return last;
            }
            return last.clone();
        };

        let request = json!({
            "file": progress_file(last, self.options).to_string_lossy(),
            "slice_ms": slice.as_millis() as u64,
            "basic": last.executions < N_EXECUTIONS_MIN,
            "spare_ms": self.spare_ms.saturating_sub(last.elapsed_ms),
        });
        let mut model = job.model.clone();
        model
            .environment
            .insert(TURN_VARIABLE.to_owned(), request.to_string());
        let job = Job {
            model: &model,
            ..job.clone()
        };
        let options = RunOptions {
            budget: left.min(slice + OVERTIME_SHARES * share.max(SLICE_MIN)),
            ..self.options.clone()
        };
        let mut run = isolation::search(claims, at, &job, &options, report);
        if let Some(meeting) = meeting {
            isolation::note_turn(&mut run, meeting);
        }
        after(last, run)
    }
}

impl Turn {
    /// Returns the length of the turn, or `None` if the test sits this round out.
    fn slice(&self, last: &ModelRun, share: Duration, left: Duration) -> Option<Duration> {
        if left.is_zero() {
            return None;
        }
        match self.round {
            Round::First => Some(share / 2),
            Round::CatchUp if last.executions >= N_EXECUTIONS_MIN => None,
            // An execution that did not fit into two shares will not fit into one.
            Round::CatchUp if last.executions == 0 => {
                (last.elapsed_ms < 2 * share.as_millis() as u64).then_some(share)
            }
            Round::CatchUp => Some(share.max((2 * time_to_catch_up(last)).min(left / 4))),
            Round::Further => Some(self.equal_share),
        }
    }
}

/// Returns each test's part of `time`, given that `options.jobs` tests run at once.
fn share_among(options: &RunOptions, time: Duration, n_tests: usize) -> Duration {
    time.mul_f64((options.jobs as f64 / n_tests.max(1) as f64).min(1.0))
}

/// Returns the file that a test's search leaves if it should go on.
fn progress_file(run: &ModelRun, options: &RunOptions) -> PathBuf {
    scratch_file(options, &format!("{}.turn", digest(run.id.to_string())))
}

/// Estimates the time until a test counts as sampled.
fn time_to_catch_up(run: &ModelRun) -> Duration {
    Duration::from_millis(
        run.elapsed_ms * N_EXECUTIONS_MIN.saturating_sub(run.executions) / run.executions.max(1),
    )
}

/// Returns a test's result after a further turn. An interrupted turn takes nothing away.
fn after(last: &ModelRun, run: ModelRun) -> ModelRun {
    let elapsed_ms = last.elapsed_ms + run.elapsed_ms;
    let is_lost =
        is_interrupted() && last.is_fine() && matches!(run.verdict, Verdict::CutOff { .. });
    ModelRun {
        elapsed_ms,
        ..if is_lost { last.clone() } else { run }
    }
}
