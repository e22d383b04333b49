//! The limits of each execution of a search, and the judgement of its end: whole, cut or failed.

use super::budget::N_WHOLE_MIN;
use super::runs::{Ending, Run};
use super::token::Schedule;
use super::verdict::Cut;
use super::{Halt, Search, failure};
use crate::execution::CHOICES_MAX;
use crate::settings::N_EXECUTIONS_MIN;
use crate::shared::{Plan, Seen, Strategy};

/// The factor by which an endless execution must outlast all others to count as a livelock.
pub(super) const LIVELOCK_FACTOR: u64 = 20;
/// The number of steps beyond which a test is a stress test.
const STRESS_STEPS: u64 = 20_000;
/// The number of steps at which the samples of a test with too many threads are cut.
const CUT_SAMPLE_STEPS: u64 = 5_000;
/// The part of a counted budget that a sample may take which holds threads back while timers fire.
const HOLDING_DIVISOR: u64 = N_WHOLE_MIN;

impl Search<'_> {
    /// Runs a schedule, and halts the search if it shows a failure or a limit.
    pub(super) fn run_and_check(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        self.check_budget()?;
        let mut schedule = schedule.clone();
        self.limit(&mut schedule.plan);
        let run = self.runs.run(&schedule).ok_or(Halt::OutOfTime)?;
        let run = self.retry_with_steady_clock(run, schedule.plan.work_max)?;
        self.learn(&run);
        match self.judge(&schedule.plan, run) {
            Err(Halt::Failed(run)) => match self.real_failure((*run).clone())? {
                Some(real) => Err(Halt::Failed(Box::new(real))),
                None => Ok(Run {
                    ending: Ending::NeedsCurrentThread,
                    ..*run
                }),
            },
            result => result,
        }
    }

    /// Returns `true` if an execution needed a longer delay than is allowed.
    pub(super) fn is_late(&self, run: &Run) -> bool {
        run.outcome.delay_ns > self.runs.settings.max_delay_ns
    }

    /// Replaces a failure by a pass if it is only due to the speeding up of time. Busy threads that
    /// often read the clock look as if they waited for it.
    pub(super) fn retry_with_steady_clock(&mut self, run: Run, work_max: u64) -> Result<Run, Halt> {
        let is_suspect =
            matches!(run.ending, Ending::Failed(_)) && run.outcome.seen.has(Seen::SPED_UP);
        if !is_suspect || self.is_late(&run) {
            return Ok(run);
        }
        let mut steady = run.schedule.clone();
        steady.plan.has_steady_clock = true;
        steady.plan.is_unlimited = true;
        steady.plan.work_max = work_max;
        let was_working = run.outcome.seen.has(Seen::CLOCK_SKEW);
        if !(was_working && run.schedule.plan.is_unlimited) {
            steady.plan.steps_max = LIVELOCK_FACTOR * run.outcome.n_steps;
        }
        let steady = self.runs.run(&steady).ok_or(Halt::OutOfTime)?;
        self.needs_steady_clock |= steady.ending == Ending::Passed;
        let is_out_of_work = (1..=steady.outcome.work()).contains(&work_max);
        Ok(match steady.ending {
            Ending::Passed => Run {
                schedule: run.schedule,
                decisions: run.decisions,
                ..steady
            },
            Ending::Failed(_) if was_working => steady,
            Ending::Steps if is_out_of_work => steady,
            _ => run,
        })
    }

    fn check_budget(&self) -> Result<(), Halt> {
        let n_whole = self.runs.totals.n_whole;
        if self
            .budget
            .is_some_and(|budget| budget.is_spent(n_whole, self.runs.work))
        {
            return Err(Halt::Saturated);
        }
        if self.is_stress && n_whole == 0 && self.runs.n_executions >= N_EXECUTIONS_MIN {
            return Err(Halt::CutOff(Cut::Threads));
        }
        match &self.runs.settings.turn {
            Some(turn) if self.runs.n_executions > 0 => self.check_turn(turn),
            _ => Ok(()),
        }
    }

    fn limit(&self, plan: &mut Plan) {
        plan.work_max = self.work_max;
        if let Some(budget) = self.budget
            && is_holding(plan)
        {
            plan.work_max = plan.work_max.min(budget.work / HOLDING_DIVISOR);
        }
        if !self.is_stress {
            return;
        }
        match self.longest {
            Some(longest) => {
                plan.is_unlimited = true;
                plan.limit_shift = limit_shift_for(longest);
            }
            None => plan.steps_max = CUT_SAMPLE_STEPS,
        }
    }

    /// Notes what an execution shows about the test, however it ended.
    fn learn(&mut self, run: &Run) {
        let settings = self.runs.settings;
        self.runs.n_executions += 1;
        if run.outcome.has_new_order {
            self.last_new_order = self.runs.n_executions;
        }
        let is_long = (run.ending == Ending::Passed && run.outcome.n_steps > STRESS_STEPS)
            || run.ending == Ending::Threads;
        self.is_stress |= is_long && settings.turn.is_some() && self.runs.n_executions <= 2;
        // A runtime that is left on one thread says nothing about the parallel one, but may be all
        // that a counted search can afford.
        let is_typical = run.schedule.plan.is_parallel == self.is_parallel;
        if is_typical || settings.explore.is_some() {
            self.coverage.seen.add(run.outcome.seen);
        }
        self.coverage.foreign_start = self.coverage.foreign_start.max(run.outcome.foreign_start);
    }

    fn judge(&mut self, plan: &Plan, run: Run) -> Result<Run, Halt> {
        let settings = self.runs.settings;
        let is_late = self.is_late(&run);
        let is_skewed = run.outcome.seen.has(Seen::CLOCK_SKEW);
        let is_endless = self
            .longest
            .is_some_and(|longest| longest * LIVELOCK_FACTOR <= run.outcome.n_steps);
        let is_working = (self.is_stress || self.longest.is_some()) && !run.outcome.was_waiting;
        let may_be_cut = settings.explore.is_some() || (settings.turn.is_some() && is_working);
        let totals = &mut self.runs.totals;
        // Among hundreds of random ports, one belongs to another program.
        let has_taken_port = run.outcome.seen.has(Seen::TAKEN_PORT);
        self.coverage.copes_with_taken_port |= has_taken_port && run.ending == Ending::Passed;
        let is_unlucky =
            has_taken_port && totals.n_whole > 0 && !self.coverage.copes_with_taken_port;
        match run.ending {
            Ending::Passed => {
                totals.n_whole += 1;
                self.longest = self.longest.max(Some(run.outcome.n_steps));
            }
            Ending::NeedsCurrentThread => self.is_parallel = false,
            Ending::Unsupported => {
                return Err(Halt::CutOff(Cut::Unsupported(
                    run.outcome.unsupported.name(),
                )));
            }
            // A cycle is a deadlock whatever delay it needs. Other late failures are only notes.
            _ if run.has_cycle() => return Err(Halt::Failed(Box::new(run))),
            _ if is_unlucky => totals.n_cut += 1,
            Ending::Steps if run.outcome.is_cut => totals.n_cut += 1,
            Ending::Steps | Ending::Threads | Ending::WaitsOutside if is_late => {}
            _ if is_late && is_holding(plan) => {}
            _ if is_late => self.coverage.late_failure = Some(failure::late(&mut self.runs, &run)),
            Ending::Steps if is_endless && !(is_skewed && plan.limit_shift > 0) => {
                return Err(Halt::Failed(Box::new(run)));
            }
            Ending::Steps | Ending::Threads if may_be_cut => totals.n_cut += 1,
            Ending::Steps => return Err(Halt::CutOff(Cut::Steps)),
            Ending::Threads => return Err(Halt::CutOff(Cut::Threads)),
            Ending::WaitsOutside => return Err(Halt::CutOff(Cut::Outside)),
            _ if is_skewed && may_be_cut => totals.n_cut += 1,
            _ if is_skewed => return Err(Halt::CutOff(Cut::ClockSkew)),
            _ => return Err(Halt::Failed(Box::new(run))),
        }
        Ok(run)
    }
}

/// Returns the `limit_shift` that only a livelock reaches, in a test that ends after `n_steps`. A finer
/// granularity doubles the steps.
pub(super) fn limit_shift_for(n_steps: u64) -> u8 {
    let n_limits = (2 * LIVELOCK_FACTOR * n_steps).div_ceil(CHOICES_MAX);
    n_limits.next_power_of_two().ilog2() as u8
}

fn is_holding(plan: &Plan) -> bool {
    matches!(plan.strategy, Strategy::Aimed | Strategy::Nested)
}
