//! The search: it plans executions, judges them, and writes the lines of the model protocol.

mod departure;
mod failure;
mod hang;
mod hints;
mod history;
mod notes;
mod places;
mod protocol;
mod runs;
mod steps;
mod symbolizer;
mod symptom;
mod systematic;
mod table;
mod token;
mod turns;
mod verdict;

use std::time::Instant;

use runs::{Ending, Run, Runs};
use systematic::{Frontier, Searched};
use token::Schedule;
use verdict::Coverage;

use crate::json::Value;
use crate::random::{Random, mix};
use crate::settings::{N_EXECUTIONS_MIN, Settings};
use crate::shared::{Granularity, Plan, Seen, Strategy};
use crate::sys::ForkServer;

/// The number of schedules that are sampled before the systematic search, whatever that covers.
const N_FIRST_SAMPLES: u64 = 200;
/// The number of executions of a test that varies only by the seeds of its hash maps.
const N_HASH_SEEDS: u64 = 100;
/// The time for which threads are held back in the executions that probe beyond `--max-delay`.
const PROBED_DELAYS_NS: [u64; 3] = [50_000_000, 2_000_000_000, 100_000_000_000];
/// The factor by which an endless execution must outlast all others to count as a livelock.
const LIVELOCK_FACTOR: u64 = 20;
/// The number of first samples that hold threads back before a second lock, and the time for which
/// they may: a day.
const N_FIRST_HOLDING: u64 = 6;
const HELD_NS: u64 = 86_400_000_000_000;
/// The number of steps beyond which a test is a stress test, and the number to which its first samples
/// are cut when it shares a budget.
const STRESS_STEPS: u64 = 20_000;
const STRESS_SAMPLE_STEPS: u64 = 5_000;

/// The reason why a search ends early.
enum Halt {
    Failed(Box<Run>),
    /// A schedule that had passed failed when it was repeated.
    FailedAgain(Box<Run>),
    /// A limit was reached, or the test cannot be explored further, for this reason.
    CutOff(String),
    /// The budget or the turn is over.
    OutOfTime,
    /// The executions show no new orders.
    Saturated,
    /// The first execution is enough, for this reason.
    PassedOnce(&'static str),
}

impl Halt {
    /// Returns the halt of a schedule that has passed before.
    fn after_pass(self) -> Halt {
        match self {
            Halt::Failed(run) => Halt::FailedAgain(run),
            other => other,
        }
    }
}

/// A search in progress.
struct Search<'a> {
    runs: Runs<'a>,
    random: Random,
    coverage: Coverage,
    /// `true` if tokio's tasks may be run in parallel.
    is_parallel: bool,
    /// For each granularity, the number of choices in its latest execution.
    n_choices: [u64; 4],
    /// The number of steps of the longest execution that ended.
    longest: Option<u64>,
    /// `true` if the test shares a budget, and has been seen to end after many steps.
    is_stress: bool,
    /// The number of the last execution that showed a new order.
    last_new_order: u64,
    /// `true` once the systematic search has begun.
    has_searched: bool,
    /// The progress of the last turn, until the search has resumed from it.
    last_turn: Option<Value>,
}

/// Answers the runner's request.
pub(crate) fn answer(settings: &Settings, server: ForkServer) {
    let mut runs = Runs::new(settings, server);
    protocol::describe(
        settings,
        settings
            .turn
            .as_ref()
            .map_or(settings.n_schedules, |_| N_EXECUTIONS_MIN),
    );
    if let Some(token) = &settings.token {
        return failure::replay(&mut runs, token);
    }

    // The name is the seed, so that a test gets the same samples in every run.
    let seed = settings
        .test
        .bytes()
        .fold(0, |seed, byte| mix(seed, byte.into()));
    let last_turn = settings.turn.as_ref().and_then(turns::take_progress);
    let mut search = Search {
        runs,
        random: Random(seed),
        coverage: Coverage {
            has_native_code: settings.has_native_code,
            has_choice: true,
            ..Coverage::default()
        },
        is_parallel: !settings.keeps_runtime,
        n_choices: [0; 4],
        longest: None,
        is_stress: last_turn
            .as_ref()
            .is_some_and(|progress| progress["stress"] == true),
        last_new_order: 0,
        has_searched: false,
        last_turn,
    };
    match search.explore() {
        Ok(()) | Err(Halt::Saturated) => verdict::passed(&mut search.runs, &search.coverage),
        Err(Halt::PassedOnce(reason)) => verdict::passed_once(&mut search.runs, reason),
        Err(Halt::OutOfTime) => {
            search.resume();
            match settings
                .turn
                .as_ref()
                .map_or(Ok(()), |turn| search.save(turn))
            {
                Ok(()) => verdict::out_of_time(&mut search.runs, &search.coverage),
                Err(error) => {
                    let reason = format!("its progress could not be saved: {error}");
                    verdict::cut_off(&mut search.runs, &search.coverage, &reason);
                }
            }
        }
        Err(Halt::CutOff(reason)) => verdict::cut_off(&mut search.runs, &search.coverage, &reason),
        Err(Halt::FailedAgain(run)) => {
            let message = failure::message(&run, &search.runs.server.output(), &settings.test);
            verdict::not_repeatable(&search.runs, &message);
        }
        Err(Halt::Failed(run)) => failure::report(&mut search.runs, *run),
    }
}

impl Search<'_> {
    fn explore(&mut self) -> Result<(), Halt> {
        if !self.runs.settings.roll_call.is_empty() {
            return self.call_roll();
        }
        let first = self.first_run()?;
        let seen = first.outcome.seen;
        let settings = self.runs.settings;
        self.coverage.has_choice = has_choice(&first) || first.ending != Ending::Passed;
        if !self.coverage.has_choice {
            let n_seeds =
                if seen.has(Seen::HASHER) && (settings.turn.is_none() || seen.has(Seen::NESTING)) {
                    N_HASH_SEEDS
                } else {
                    0
                };
            self.resume();
            return self.sample(settings.n_schedules.min(n_seeds));
        }
        // A search relies on a schedule having the same steps each time.
        let again = self
            .run_and_check(&first.schedule)
            .map_err(Halt::after_pass)?;
        self.coverage.is_nondeterministic =
            !self.is_stress && again.outcome.digest != first.outcome.digest;
        self.resume();

        let coarse = Plan {
            strategy: Strategy::Systematic,
            granularity: Granularity::Reduced,
            ..first.schedule.plan
        };
        let fine = Plan {
            granularity: Granularity::Around,
            ..coarse
        };
        if let Some(bound) = settings.preemptions {
            return self.systematic(fine, bound, u64::MAX);
        }
        if self.coverage.n_sampled < N_FIRST_HOLDING {
            self.sample(settings.n_schedules.min(N_FIRST_HOLDING))?;
            self.probe_timers(first.schedule.plan)?;
        }
        self.sample(settings.n_schedules.min(N_FIRST_SAMPLES))?;
        if std::mem::replace(&mut self.has_searched, true) {
            return self.sample(settings.n_schedules);
        }
        // The coarse search gets further, but only the fine one can be complete.
        self.systematic(coarse, u32::MAX, settings.n_schedules / 2)?;
        let is_small = self.coverage.is_complete();
        self.coverage.searched = Searched::Part;
        if is_small {
            self.systematic(fine, u32::MAX, settings.n_schedules)?;
        }
        if !self.coverage.is_complete() {
            self.sample(settings.n_schedules)?;
        }
        Ok(())
    }

    /// Runs the canary's test once, and names the known functions that it did not enter.
    fn call_roll(&mut self) -> Result<(), Halt> {
        self.runs.server.shared().roll_call.is_on = true;
        self.first_run()?;
        let parts = &self.runs.settings.roll_call;
        let absent = self.runs.server.shared().roll_call.absent(parts);
        if absent.is_empty() {
            return Err(Halt::PassedOnce("every known function was entered"));
        }
        let names = absent.join("`, `");
        Err(Halt::CutOff(format!(
            "no function is recognised as `{names}`"
        )))
    }

    /// Runs the default schedule: first with the runtime that the test asks for, so that a test which
    /// fails in any case is reported as it is.
    fn first_run(&mut self) -> Result<Run, Halt> {
        let plan = Plan {
            seed: self.random.next(),
            granularity: Granularity::Operations,
            keeps_order: self.runs.keeps_order(),
            ..Plan::default()
        };
        let is_unlimited = self.runs.settings.turn.is_some() && !self.is_stress;
        let has_passed = self
            .last_turn
            .as_ref()
            .is_some_and(|progress| progress["executions"].as_u64() != Some(0));
        let mut run = self
            .run_and_check(&Schedule::of(Plan {
                is_unlimited,
                ..plan
            }))
            .map_err(|halt| if has_passed { halt.after_pass() } else { halt })?;
        run.schedule.plan.is_unlimited = false;
        if !run.outcome.seen.has(Seen::INSTRUMENTED) {
            return Err(Halt::CutOff(
                "the test was built without instrumentation".to_owned(),
            ));
        }
        if self.runs.places.hints.only_aimed && run.ending == Ending::Passed && !self.runs.aim() {
            return Err(Halt::PassedOnce(
                "the test takes no lock in the aimed lines",
            ));
        }
        if self.runs.settings.turn.is_some() && shares_nothing(&run) {
            if has_choice(&run) || run.outcome.seen.has(Seen::RUNTIME) {
                return Err(Halt::PassedOnce(
                    "no two threads or tasks touch a common object, so one execution is enough",
                ));
            }
            return Ok(run);
        }
        self.is_parallel &= run.outcome.seen.has(Seen::RUNTIME);
        if !self.is_parallel {
            self.coverage.seen = run.outcome.seen;
            return Ok(run);
        }
        self.coverage.seen = Seen::default();
        let parallel = self.run_and_check(&Schedule::of(Plan {
            is_parallel: true,
            ..plan
        }))?;
        if self.is_parallel {
            return Ok(parallel);
        }
        // The test has turned out to need its current-thread runtime.
        self.coverage.seen = run.outcome.seen;
        Ok(run)
    }

    /// Runs the default order while each timer fires as early as it can. Few samples have a long
    /// delay, so they can all miss even a sleep that stands in for a join.
    fn probe_timers(&mut self, plan: Plan) -> Result<(), Halt> {
        for max_delay_ns in PROBED_DELAYS_NS {
            if self.probes() {
                self.run_and_check(&Schedule::of(Plan {
                    max_delay_ns,
                    is_parallel: self.is_parallel,
                    ..plan
                }))?;
            }
        }
        Ok(())
    }

    /// Returns `true` while delays beyond `--max-delay` are worth trying.
    fn probes(&self) -> bool {
        self.coverage.seen.has(Seen::TIME) && self.coverage.late_failure.is_none()
    }

    /// Samples schedules until `n` have been sampled in all.
    fn sample(&mut self, n: u64) -> Result<(), Halt> {
        while self.coverage.n_sampled < n {
            // The next turn must draw an unfinished sample again: a long one may be the hang.
            let before = self.random.clone();
            let plan = self.draw_plan();
            let run = self
                .run_and_check(&Schedule::of(plan))
                .inspect_err(|_| self.random = before)?;
            self.n_choices[plan.granularity as usize] = run.outcome.n_choices;
            self.coverage.n_sampled += 1;
        }
        Ok(())
    }

    fn draw_plan(&mut self) -> Plan {
        use Granularity::{Around, Inside, Operations, Reduced};
        use Strategy::{Pct, Pos, Sites};
        let probes = self.probes();
        let n_sampled = self.coverage.n_sampled;
        let holds = self.coverage.seen.has(Seen::NESTING)
            && (n_sampled < N_FIRST_HOLDING || n_sampled.is_multiple_of(8));
        let aims =
            holds && self.runs.aim() && (n_sampled < N_FIRST_HOLDING || self.random.one_in(2));
        let random = &mut self.random;
        let granularity = random.among(&[Reduced, Operations, Operations, Around, Around, Inside]);
        let allowed_ns = self.runs.settings.max_delay_ns;
        let max_delay_ns = match random.below(8) {
            _ if holds => HELD_NS,
            0 if probes => random.among(&PROBED_DELAYS_NS).max(allowed_ns),
            0..5 => allowed_ns,
            _ => 0,
        };
        Plan {
            seed: random.next(),
            strategy: if aims {
                Strategy::Aimed
            } else if holds {
                Strategy::Nested
            } else {
                random.among(&[Strategy::Random, Pct, Pos, Sites])
            },
            keeps_order: self.runs.keeps_order(),
            granularity,
            is_parallel: self.is_parallel && !random.one_in(3),
            max_delay_ns,
            n_choices: self.n_choices[granularity as usize],
            ..Plan::default()
        }
    }

    /// Runs at most `n` schedules with at most `bound` preemptions, those with fewer first.
    fn systematic(&mut self, plan: Plan, bound: u32, n: u64) -> Result<(), Halt> {
        // An unbounded search leaves time for the remaining samples.
        let left = self.runs.deadline.saturating_duration_since(Instant::now());
        let until = (n < u64::MAX).then(|| Instant::now() + left / 4);

        let mut frontier = Frontier::new(bound, n);
        self.coverage.is_pruned = false;
        while let Some(deviations) = frontier.next() {
            let run = self.run_and_check(&Schedule { plan, deviations })?;
            self.coverage.is_nondeterministic |=
                run.outcome.n_applied != run.schedule.deviations.len();
            self.coverage.is_pruned |= run.outcome.seen.has(Seen::PRUNED);
            frontier.extend(&run.decisions);
            self.coverage.searched = frontier.searched();
            // The samples cover the fine granularity better than a part of its search would.
            let cannot_finish = plan.granularity == Granularity::Around && frontier.is_overfull();
            if cannot_finish || until.is_some_and(|until| Instant::now() > until) {
                break;
            }
        }
        Ok(())
    }

    /// Replaces a failure by a pass if it is only due to the speeding up of time. Busy threads that
    /// often read the clock look as if they waited for it.
    fn retry_with_steady_clock(&mut self, run: Run) -> Result<Run, Halt> {
        let is_suspect =
            matches!(run.ending, Ending::Failed(_)) && run.outcome.seen.has(Seen::SPED_UP);
        if !is_suspect || run.outcome.delay_ns > self.runs.settings.max_delay_ns {
            return Ok(run);
        }
        let mut steady = run.schedule.clone();
        steady.plan.has_steady_clock = true;
        steady.plan.is_unlimited = true;
        let was_working = run.outcome.seen.has(Seen::CLOCK_SKEW);
        if !(was_working && run.schedule.plan.is_unlimited) {
            steady.plan.steps_max = LIVELOCK_FACTOR * run.outcome.n_steps;
        }
        let steady = self.runs.run(&steady).ok_or(Halt::OutOfTime)?;
        Ok(match steady.ending {
            Ending::Passed => Run {
                schedule: run.schedule,
                decisions: run.decisions,
                ..steady
            },
            Ending::Failed(_) if was_working => steady,
            _ => run,
        })
    }

    /// Runs a schedule, and halts the search if it shows a failure or a limit.
    fn run_and_check(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        let turn = self.runs.settings.turn.as_ref();
        if let Some(turn) = turn.filter(|_| self.runs.n_executions > 0) {
            self.check_turn(turn)?;
        }
        let mut schedule = schedule.clone();
        let is_shortened =
            self.is_stress && (self.last_turn.is_some() || turn.is_some_and(|turn| turn.is_basic));
        if is_shortened {
            schedule.plan.steps_max = STRESS_SAMPLE_STEPS;
        }
        let run = self.runs.run(&schedule).ok_or(Halt::OutOfTime)?;
        let run = self.retry_with_steady_clock(run)?;
        self.runs.n_executions += 1;
        if run.outcome.has_new_order || is_shortened {
            self.last_new_order = self.runs.n_executions;
        }
        let is_long = (run.ending == Ending::Passed && run.outcome.n_steps > STRESS_STEPS)
            || run.ending == Ending::Threads;
        self.is_stress |= is_long && turn.is_some() && self.runs.n_executions <= 2;
        if schedule.plan.is_parallel == self.is_parallel {
            self.coverage.seen.add(run.outcome.seen);
        }
        self.coverage.foreign_start = self.coverage.foreign_start.max(run.outcome.foreign_start);
        let is_late = run.outcome.delay_ns > self.runs.settings.max_delay_ns;
        let is_endless = self
            .longest
            .is_some_and(|longest| longest * LIVELOCK_FACTOR <= run.outcome.n_steps);
        // A test that never ends must not pass as a stress test.
        let may_be_cut = turn.is_some()
            && (self.is_stress || self.longest.is_some())
            && !run.outcome.was_waiting;
        let is_holding = matches!(schedule.plan.strategy, Strategy::Aimed | Strategy::Nested);
        match run.ending {
            Ending::Passed => self.longest = self.longest.max(Some(run.outcome.n_steps)),
            Ending::NeedsCurrentThread => self.is_parallel = false,
            // A cycle is a deadlock whatever delay it needs. Other late failures are only notes.
            _ if run.has_cycle() => return Err(Halt::Failed(Box::new(run))),
            Ending::Steps if is_shortened => self.coverage.n_cut += 1,
            Ending::Steps | Ending::Threads | Ending::WaitsOutside if is_late => {}
            _ if is_late && is_holding => {}
            _ if is_late => self.coverage.late_failure = Some(failure::late(&mut self.runs, &run)),
            Ending::Steps if is_endless => return Err(Halt::Failed(Box::new(run))),
            Ending::Steps | Ending::Threads if may_be_cut => self.coverage.n_cut += 1,
            Ending::Steps => return cut_off("steps"),
            Ending::Threads => return cut_off("threads"),
            Ending::WaitsOutside => return cut_off(&verdict::gap(&self.coverage)),
            _ if run.outcome.seen.has(Seen::CLOCK_SKEW) && may_be_cut => self.coverage.n_cut += 1,
            _ if run.outcome.seen.has(Seen::CLOCK_SKEW) => {
                return cut_off("steps: a timer fired during a long computation");
            }
            _ => return Err(Halt::Failed(Box::new(run))),
        }
        Ok(run)
    }
}

fn cut_off(reason: &str) -> Result<Run, Halt> {
    Err(Halt::CutOff(reason.to_owned()))
}

fn has_choice(first: &Run) -> bool {
    let sources = [
        Seen::TIME,
        Seen::RANDOM,
        Seen::THREADS,
        Seen::TASKS,
        Seen::TASK_CHOICE,
        Seen::SHARING,
    ];
    first.outcome.n_choices > 0 || first.outcome.seen.has_any(&sources)
}

/// Returns `true` if the order of an execution's steps cannot matter. Nested locks can, even on one
/// thread: they may belong to joined futures, or be shards that a hash picks.
fn shares_nothing(run: &Run) -> bool {
    let seen = run.outcome.seen;
    run.ending == Ending::Passed
        && run.outcome.n_running == 1
        && !seen.has_any(&[Seen::SHARING, Seen::TASKS, Seen::FOREIGN_THREAD])
        && !(seen.has(Seen::SOCKET) && seen.has(Seen::THREADS))
        && !(seen.has(Seen::NESTING) && seen.has_any(&[Seen::HASHER, Seen::TASK_CHOICE]))
}
