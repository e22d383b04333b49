//! The search: it plans executions, judges them, and writes the lines of the model protocol.

mod failure;
mod places;
mod protocol;
mod runs;
mod steps;
mod systematic;
mod token;
mod verdict;

use std::time::Instant;

use runs::{Ending, Run, Runs};
use systematic::{Frontier, Searched};
use token::Schedule;
use verdict::Coverage;

use crate::fork_server::ForkServer;
use crate::random::{Random, mix};
use crate::settings::Settings;
use crate::shared::{Grain, Plan, Seen, Strategy};

/// The number of schedules that are sampled before the systematic search, whatever that covers.
const N_FIRST_SAMPLES: u64 = 200;
/// The number of executions of a test that varies only by the seeds of its hash maps.
const N_HASH_SEEDS: u64 = 100;
/// The time for which threads are held back in the executions that probe beyond `--max-delay`.
const PROBED_DELAYS_NS: [u64; 3] = [50_000_000, 2_000_000_000, 100_000_000_000];
/// The factor by which an endless execution must outlast all others to count as a livelock.
const LIVELOCK_FACTOR: u64 = 20;

/// The reason why a search ends early.
enum Halt {
    Failed(Box<Run>),
    /// A schedule that had passed failed when it was repeated.
    FailedAgain(Box<Run>),
    /// A limit was reached, or the test cannot be explored further, for this reason.
    CutOff(String),
}

/// A search in progress.
struct Search<'a> {
    runs: Runs<'a>,
    random: Random,
    coverage: Coverage,
    /// `true` if tokio's tasks may be run in parallel.
    is_parallel: bool,
    /// For each grain, the number of choices in its latest execution.
    n_choices: [u64; 4],
    /// The number of steps of the longest execution that ended.
    longest: Option<u64>,
}

/// Answers the runner's request.
pub(crate) fn answer(settings: &Settings, server: ForkServer) {
    let mut runs = Runs::new(settings, server);
    protocol::describe(settings);
    if let Some(token) = &settings.token {
        return failure::replay(&mut runs, token);
    }

    let seed = settings
        .test
        .bytes()
        .fold(0, |seed, byte| mix(seed, byte.into()));
    let mut search = Search {
        runs,
        random: Random(seed),
        coverage: Coverage {
            has_native_code: settings.has_native_code,
            ..Coverage::default()
        },
        is_parallel: !settings.keeps_runtime,
        n_choices: [0; 4],
        longest: None,
    };
    match search.explore() {
        Ok(()) => verdict::passed(&search.runs, &search.coverage),
        Err(Halt::CutOff(reason)) => verdict::cut_off(&search.runs, &search.coverage, &reason),
        Err(Halt::FailedAgain(run)) => {
            let message = failure::message(&run, &search.runs.server.output(), &settings.test);
            verdict::not_repeatable(&search.runs, &message);
        }
        Err(Halt::Failed(run)) => failure::report(&mut search.runs, *run),
    }
}

impl Search<'_> {
    fn explore(&mut self) -> Result<(), Halt> {
        let first = self.first_run()?;
        let (seen, settings) = (first.outcome.seen, self.runs.settings);
        let may_vary = seen.has_any(&[Seen::TIME, Seen::RANDOM, Seen::THREADS]);
        self.coverage.has_choice = first.outcome.n_choices > 0 || may_vary;
        if !self.coverage.has_choice {
            let n_seeds = if seen.has(Seen::HASHER) {
                N_HASH_SEEDS
            } else {
                0
            };
            return self.sample(settings.n_schedules.min(n_seeds));
        }
        let again = self.judge(&first.schedule).map_err(|halt| match halt {
            Halt::Failed(run) => Halt::FailedAgain(run),
            other => other,
        })?;
        self.coverage.is_erratic = again.outcome.digest != first.outcome.digest;

        let with_grain = |grain| Plan {
            strategy: Strategy::Systematic,
            grain,
            ..first.schedule.plan
        };
        if let Some(bound) = settings.preemptions {
            return self.systematic(with_grain(Grain::Around), bound, u64::MAX);
        }
        self.sample(settings.n_schedules.min(N_FIRST_SAMPLES))?;
        self.probe_timers(first.schedule.plan)?;
        // The coarse search gets further, but only the fine one can be complete.
        self.systematic(
            with_grain(Grain::Reduced),
            u32::MAX,
            settings.n_schedules / 2,
        )?;
        let is_small = self.coverage.is_complete();
        self.coverage.searched = Searched::Part;
        if is_small {
            self.systematic(with_grain(Grain::Around), u32::MAX, settings.n_schedules)?;
        }
        if !self.coverage.is_complete() {
            self.sample(settings.n_schedules)?;
        }
        Ok(())
    }

    /// Runs the default schedule: first with the runtime that the test asks for, so that a test which
    /// fails in any case is reported as it is.
    fn first_run(&mut self) -> Result<Run, Halt> {
        let plan = Plan {
            seed: self.random.next(),
            grain: Grain::Operations,
            ..Plan::default()
        };
        let run = self.judge(&Schedule::of(plan))?;
        if !run.outcome.seen.has(Seen::INSTRUMENTED) {
            return Err(Halt::CutOff(
                "the test was built without instrumentation".to_owned(),
            ));
        }
        self.is_parallel &= run.outcome.seen.has(Seen::RUNTIME);
        if !self.is_parallel {
            self.coverage.seen = run.outcome.seen;
            return Ok(run);
        }
        self.coverage.seen = Seen::default();
        let parallel = self.judge(&Schedule::of(Plan {
            is_parallel: true,
            ..plan
        }))?;
        if !self.is_parallel {
            self.coverage.seen = run.outcome.seen;
        }
        Ok(if self.is_parallel { parallel } else { run })
    }

    /// Runs the default order while each timer fires as early as it can. Few samples have a long
    /// delay, so they can all miss even a sleep that stands in for a join.
    fn probe_timers(&mut self, plan: Plan) -> Result<(), Halt> {
        for max_delay_ns in PROBED_DELAYS_NS {
            if self.probes() {
                self.judge(&Schedule::of(Plan {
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
            let plan = self.draw_plan();
            let run = self.judge(&Schedule::of(plan))?;
            self.n_choices[plan.grain as usize] = run.outcome.n_choices;
            self.coverage.n_sampled += 1;
        }
        Ok(())
    }

    fn draw_plan(&mut self) -> Plan {
        use Grain::{Around, Inside, Operations, Reduced};
        use Strategy::{Pct, Pos, Sites};
        let probes = self.probes();
        let random = &mut self.random;
        let grain = random.among(&[Reduced, Operations, Operations, Around, Around, Inside]);
        let allowed_ns = self.runs.settings.max_delay_ns;
        let max_delay_ns = match random.below(8) {
            0 if probes => random.among(&PROBED_DELAYS_NS).max(allowed_ns),
            0..5 => allowed_ns,
            _ => 0,
        };
        Plan {
            seed: random.next(),
            strategy: random.among(&[Strategy::Random, Pct, Pos, Sites]),
            grain,
            is_parallel: self.is_parallel && !random.one_in(8),
            max_delay_ns,
            n_choices: self.n_choices[grain as usize],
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
            let run = self.judge(&Schedule { plan, deviations })?;
            self.coverage.is_erratic |= run.outcome.n_applied != run.schedule.deviations.len();
            self.coverage.is_pruned |= run.outcome.seen.has_any(&[Seen::PRUNED, Seen::LOCAL_TASKS]);
            frontier.extend(&run.decisions);
            self.coverage.searched = frontier.searched();
            // The samples cover the fine grain better than a part of its search would.
            let is_pointless = plan.grain == Grain::Around && frontier.is_overfull();
            if is_pointless || until.is_some_and(|until| Instant::now() > until) {
                break;
            }
        }
        Ok(())
    }

    /// Runs a schedule, and halts the search if it shows a failure or a limit.
    fn judge(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        let run = self
            .runs
            .run(schedule)
            .ok_or_else(|| Halt::CutOff("budget".to_owned()))?;
        self.runs.n_executions += 1;
        if schedule.plan.is_parallel == self.is_parallel {
            self.coverage.seen.add(run.outcome.seen);
        }
        self.coverage.foreign_start = self.coverage.foreign_start.max(run.outcome.foreign_start);
        let is_late = run.outcome.delay_ns > self.runs.settings.max_delay_ns;
        let is_endless = self
            .longest
            .is_some_and(|longest| longest * LIVELOCK_FACTOR <= run.outcome.n_steps);
        let cut_off = |reason: &str| Err(Halt::CutOff(reason.to_owned()));
        match run.ending {
            Ending::Passed => self.longest = self.longest.max(Some(run.outcome.n_steps)),
            Ending::NeedsCurrentThread => self.is_parallel = false,
            Ending::Steps | Ending::Threads | Ending::WaitsOutside if is_late => {}
            _ if is_late => self.coverage.late_failure = Some(failure::late(&mut self.runs, &run)),
            Ending::Steps if is_endless => return Err(Halt::Failed(Box::new(run))),
            Ending::Steps => return cut_off("steps"),
            Ending::Threads => return cut_off("threads"),
            Ending::WaitsOutside => return cut_off(&verdict::gap(&self.coverage)),
            _ if run.outcome.seen.has(Seen::HURRIED) => {
                return cut_off("steps: a timer fired during a long computation");
            }
            _ => return Err(Halt::Failed(Box::new(run))),
        }
        Ok(run)
    }
}
