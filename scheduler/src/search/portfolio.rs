//! The search of `model run --overlay`: a number of samples and a systematic search, within a time.

use std::time::Instant;

use super::plans::{EXTREME_POLICIES, N_FIRST_HOLDING, PROBED_DELAYS_NS};
use super::runs::{Ending, Run};
use super::systematic::{Frontier, Searched};
use super::token::Schedule;
use super::verdict::Cut;
use super::{Halt, Search};
use crate::shared::{Granularity, Plan, Seen, Strategy};

/// The number of schedules that are sampled before the systematic search, whatever that covers.
const N_FIRST_SAMPLES: u64 = 200;
/// The number of executions of a test that varies only by the seeds of its hash maps.
const N_HASH_SEEDS: u64 = 100;
/// The number of samples after which a test that shares a budget gets the extreme orders of threads.
const N_BEFORE_EXTREMES: u64 = 24;
/// The number of samples that may be drawn for each whole one that is asked for.
const DRAWS_PER_SAMPLE: u64 = 8;

impl Search<'_> {
    pub(super) fn explore(&mut self) -> Result<(), Halt> {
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
        // A later turn has just repeated the first schedule, which is dear in a stress test.
        if !self.is_stress || self.last_turn.is_none() {
            self.repeat(&first)?;
        }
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
        if settings.turn.is_some() && self.coverage.n_sampled < N_BEFORE_EXTREMES {
            self.sample(N_BEFORE_EXTREMES)?;
            for policy in EXTREME_POLICIES {
                let is_parallel = self.is_parallel;
                self.run_and_check(&Schedule::of(Plan {
                    policy,
                    is_parallel,
                    ..first.schedule.plan
                }))?;
            }
        }
        self.sample(settings.n_schedules.min(N_FIRST_SAMPLES))?;
        if std::mem::replace(&mut self.has_searched, true) {
            return self.sample_whole(settings.n_schedules);
        }
        // The coarse search gets further, but only the fine one can be complete.
        self.systematic(coarse, u32::MAX, settings.n_schedules / 2)?;
        let is_small = self.coverage.is_complete();
        self.coverage.searched = Searched::Part;
        if is_small {
            self.systematic(fine, u32::MAX, settings.n_schedules)?;
        }
        if !self.coverage.is_complete() {
            self.sample_whole(settings.n_schedules)?;
        }
        Ok(())
    }

    /// Runs the canary's test once, and names the known functions that it did not enter.
    pub(super) fn call_roll(&mut self) -> Result<(), Halt> {
        self.runs.server.shared().roll_call.is_on = true;
        self.first_run()?;
        let parts = &self.runs.settings.roll_call;
        let absent = self.runs.server.shared().roll_call.absent(parts);
        if absent.is_empty() {
            return Err(Halt::PassedOnce("every known function was entered"));
        }
        Err(Halt::CutOff(Cut::Unrecognised(absent)))
    }

    /// Runs the default schedule: first with the runtime that the test asks for, so that a test which
    /// fails in any case is reported as it is.
    fn first_run(&mut self) -> Result<Run, Halt> {
        let plan = self.default_plan();
        let is_unlimited = self.runs.settings.turn.is_some();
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
            return Err(Halt::CutOff(Cut::NotInstrumented));
        }
        if self.runs.places.hints.only_aimed && run.ending == Ending::Passed && !self.runs.aim() {
            return Err(Halt::PassedOnce(
                "the test takes no lock in the lines of the finding",
            ));
        }
        if self.runs.settings.turn.is_some() && self.is_order_irrelevant(&run)? {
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

    /// Returns `true` if the threads share nothing, in the first execution and in the extreme orders.
    /// A thread that nobody waits for may have ended in time only by chance.
    fn is_order_irrelevant(&mut self, first: &Run) -> Result<bool, Halt> {
        if !shares_nothing(first) || !first.outcome.seen.has(Seen::THREADS) {
            return Ok(shares_nothing(first));
        }
        for policy in EXTREME_POLICIES {
            let run = self.run_and_check(&Schedule::of(Plan {
                policy,
                ..first.schedule.plan
            }))?;
            if run.ending != Ending::Passed || run.outcome.seen.has(Seen::SHARING) {
                return Ok(false);
            }
        }
        // These were checks of the one execution that the verdict names.
        self.runs.n_executions = 1;
        Ok(true)
    }

    /// Runs the first schedule again. A search relies on its having the same steps each time.
    pub(super) fn repeat(&mut self, first: &Run) -> Result<(), Halt> {
        let again = self
            .run_and_check(&first.schedule)
            .map_err(Halt::after_pass)?;
        self.coverage.is_nondeterministic =
            !self.is_stress && again.outcome.digest != first.outcome.digest;
        Ok(())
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
            self.coverage.n_whole_samples += u64::from(run.ending == Ending::Passed);
        }
        Ok(())
    }

    /// Samples schedules until `n` samples have reached the test's end.
    fn sample_whole(&mut self, n: u64) -> Result<(), Halt> {
        while self.coverage.n_whole_samples < n {
            if self.coverage.n_sampled / DRAWS_PER_SAMPLE >= n {
                return Err(Halt::CutOff(Cut::Executions));
            }
            self.sample(self.coverage.n_sampled + 1)?;
        }
        Ok(())
    }

    /// Runs at most `n` schedules with at most `bound` preemptions, those with fewer first.
    pub(super) fn systematic(&mut self, plan: Plan, bound: u32, n: u64) -> Result<(), Halt> {
        // An unbounded search leaves time for the remaining samples.
        let is_timed = n < u64::MAX && self.runs.settings.explore.is_none();
        let now = Instant::now();
        let until = is_timed.then(|| now + self.runs.deadline.saturating_duration_since(now) / 4);

        let mut frontier = Frontier::new(bound, n);
        self.coverage.is_pruned = false;
        while let Some(deviations) = frontier.next() {
            let run = self.run_and_check(&Schedule { plan, deviations })?;
            self.coverage.is_nondeterministic |=
                run.outcome.n_applied != run.schedule.deviations.len();
            self.coverage.is_pruned |=
                run.outcome.seen.has(Seen::PRUNED) || run.ending != Ending::Passed;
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
pub(super) fn shares_nothing(run: &Run) -> bool {
    let seen = run.outcome.seen;
    run.ending == Ending::Passed
        && run.outcome.n_running == 1
        && !seen.has_any(&[Seen::SHARING, Seen::TASKS, Seen::FOREIGN_THREAD])
        && !(seen.has(Seen::SOCKET) && seen.has(Seen::THREADS))
        && !(seen.has(Seen::NESTING) && seen.has_any(&[Seen::HASHER, Seen::TASK_CHOICE]))
}
