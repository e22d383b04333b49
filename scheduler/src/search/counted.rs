//! The search of `test --explore`. Its budget is counted, and no decision reads the clock, so a seed
//! gives the same executions on any machine and under any load.

use super::budget::{Budget, N_WHOLE_MIN};
use super::judge::limit_shift_for;
use super::portfolio::shares_nothing;
use super::runs::{Ending, Run};
use super::systematic::Searched;
use super::token::Schedule;
use super::verdict::Cut;
use super::{Halt, Search};
use crate::settings::Explore;
use crate::shared::{Granularity, Plan, Seen, Strategy};

/// The number of samples before the systematic search, and the number of its schedules.
const N_FIRST_SAMPLES: u64 = 150;
const N_SYSTEMATIC: u64 = 150;
/// The number of samples of a test whose threads seem to share nothing. They may still meet in plain
/// memory, in a call that has no hook, or on a path that only another order takes.
const N_UNSHARED_SAMPLES: u64 = 18;
/// The number of cut samples of a test that is too long, and the part of the budget for each.
const N_CUT_SAMPLES: u64 = 6;
const CUT_SAMPLE_DIVISOR: u64 = 100;
/// A `limit_shift` that no execution reaches.
const NO_LIMIT_SHIFT: u8 = 30;

impl Search<'_> {
    pub(super) fn explore_counted(&mut self, explore: &Explore) -> Result<(), Halt> {
        let budget = Budget::new(explore);
        self.try_regressions(&explore.first, &budget)?;

        let first = self.measure(&budget)?;
        if is_sequential(&first) {
            self.inject_faults(explore, &first)?;
            return Err(Halt::PassedOnce("nothing in the test is concurrent"));
        }
        self.is_parallel &= first.outcome.seen.has(Seen::RUNTIME);
        let work = first.outcome.work();
        if first.ending != Ending::Passed || work > budget.work / N_WHOLE_MIN {
            self.work_max = budget.work.div_ceil(CUT_SAMPLE_DIVISOR);
            self.sample_counted(&first, N_CUT_SAMPLES)?;
            return Err(Halt::CutOff(if first.ending == Ending::Threads {
                Cut::Threads
            } else {
                Cut::Work(budget.needed_for(work))
            }));
        }

        self.work_max = budget.work_per_execution(work);
        self.budget = Some(budget);
        match self.search_after(&first) {
            Ok(()) | Err(Halt::Saturated) => self.check_explored(&budget)?,
            halt => return halt,
        }
        self.inject_faults(explore, &first)
    }

    /// Runs the schedules that once failed. Those that no longer do leave no trace in the search.
    fn try_regressions(&mut self, tokens: &[String], budget: &Budget) -> Result<(), Halt> {
        for mut schedule in tokens.iter().filter_map(|token| Schedule::parse(token)) {
            // A known failure after a fault must not hide a new one without.
            if !schedule.plan.faults.kinds.is_empty() {
                continue;
            }
            schedule.plan.keeps_order = self.runs.keeps_order();
            schedule.plan.is_parallel &= self.is_parallel;
            schedule.plan.work_max = budget.work.max(1);
            let run = self.runs.run(&schedule).ok_or(Halt::OutOfTime)?;
            let run = self.retry_with_steady_clock(run, schedule.plan.work_max)?;
            if self.is_regression(&run)
                && self.fails_today(schedule)?
                && let Some(real) = self.real_failure(run.clone())?
            {
                self.runs.is_regression = real.schedule.token() == run.schedule.token();
                self.runs.n_executions = 1;
                return Err(Halt::Failed(Box::new(real)));
            }
        }
        self.runs.work = 0;
        self.needs_steady_clock = false;
        self.runs.server.shared().forget_executions();
        Ok(())
    }

    /// Returns `false` if a schedule fails only at its own date, which may precede a new certificate.
    pub(super) fn fails_today(&mut self, mut schedule: Schedule) -> Result<bool, Halt> {
        if std::mem::take(&mut schedule.plan.day) == 0 {
            return Ok(true);
        }
        let run = self.runs.run(&schedule).ok_or(Halt::OutOfTime)?;
        Ok(!run.is_acceptable())
    }

    /// Returns `true` if an old schedule's execution is a failure under today's settings.
    fn is_regression(&self, run: &Run) -> bool {
        let has_failed = match run.ending {
            Ending::Failed(_) | Ending::Killed(_) | Ending::Deadlock | Ending::OnlyTimers => {
                !run.outcome.seen.has(Seen::CLOCK_SKEW)
            }
            // A test that is still working may only have grown beyond the token's limit.
            Ending::Steps => run.outcome.was_waiting && !run.outcome.is_cut,
            _ => false,
        };
        run.has_cycle() || (has_failed && !self.is_late(run))
    }

    /// Runs the default schedule, at a pace of time that lets the test end. Ever faster time soon ends
    /// a loop that runs for some seconds, but drowns a fixed amount of work in periodic timers.
    fn measure(&mut self, budget: &Budget) -> Result<Run, Halt> {
        let mut plan = Plan {
            limit_shift: NO_LIMIT_SHIFT,
            ..self.default_plan()
        };
        self.work_max = (budget.work / N_WHOLE_MIN).max(1);
        let mut run = self.run_default(plan)?;
        if !matches!(run.ending, Ending::Passed | Ending::Threads) {
            // A sequential test needs only this execution. Any other is measured for the advice.
            let is_concurrent = run.outcome.seen.has_any(&[Seen::THREADS, Seen::TASKS]);
            self.work_max *= if is_concurrent { 2 } else { N_WHOLE_MIN - 1 };
            plan.is_unlimited = true;
            run = self.run_default(plan)?;
        }
        run.schedule.plan.has_steady_clock = self.needs_steady_clock;
        Ok(run)
    }

    /// Runs a plan without a limit on steps, and gives its schedule the limit that fits its length.
    fn run_default(&mut self, plan: Plan) -> Result<Run, Halt> {
        let mut result = self.run_and_check(&Schedule::of(plan));
        let run = match &mut result {
            Ok(run) => run,
            Err(Halt::Failed(run)) => &mut **run,
            Err(_) => return result,
        };
        let least = u8::from(run.schedule.plan.is_unlimited);
        run.schedule.plan.limit_shift = limit_shift_for(run.outcome.n_steps).max(least);
        if run.ending == Ending::Passed && !run.outcome.seen.has(Seen::INSTRUMENTED) {
            return Err(Halt::CutOff(Cut::NotInstrumented));
        }
        result
    }

    /// Searches until the budget is spent, or nothing is left to try.
    fn search_after(&mut self, first: &Run) -> Result<(), Halt> {
        self.repeat(first)?;
        self.sample_counted(first, N_UNSHARED_SAMPLES)?;
        let is_number_given = self
            .budget
            .is_some_and(|budget| budget.n_executions.is_some());
        if shares_nothing(first) && !self.coverage.seen.has(Seen::SHARING) && !is_number_given {
            return Ok(());
        }

        self.sample_counted(first, N_FIRST_SAMPLES)?;
        // So few schedules would vary only the last steps of a longer test.
        if self.n_choices[Granularity::Reduced as usize] <= N_SYSTEMATIC {
            // The coarse search gets further, but only the fine one can be complete.
            let mut plan = Plan {
                strategy: Strategy::Systematic,
                granularity: Granularity::Reduced,
                is_parallel: self.is_parallel,
                ..first.schedule.plan
            };
            let coarse = self.systematic(plan, u32::MAX, N_SYSTEMATIC);
            let is_small = self.coverage.is_complete();
            self.coverage.searched = Searched::Part;
            coarse?;
            if is_small {
                plan.granularity = Granularity::Around;
                self.systematic(plan, u32::MAX, 2 * N_SYSTEMATIC)?;
            }
        }
        if self.coverage.is_complete() {
            return Ok(());
        }
        self.sample_counted(first, u64::MAX)
    }

    /// Samples schedules until `n` have been sampled in all.
    fn sample_counted(&mut self, first: &Run, n: u64) -> Result<(), Halt> {
        while self.coverage.n_sampled < n {
            let plan = self.draw_counted_plan(first);
            let run = self.run_and_check(&Schedule::of(plan))?;
            // The sample is drawn again for the runtime that the test needs.
            if run.ending != Ending::NeedsCurrentThread {
                self.n_choices[plan.granularity as usize] = run.outcome.n_choices;
                self.coverage.n_sampled += 1;
            }
        }
        Ok(())
    }

    /// Halts a finished search that has too few whole executions.
    fn check_explored(&self, budget: &Budget) -> Result<(), Halt> {
        let n_whole = self.runs.totals.n_whole;
        if n_whole >= N_WHOLE_MIN {
            Ok(())
        } else if budget.n_executions.is_some_and(|n| n < N_WHOLE_MIN) {
            Err(Halt::CutOff(Cut::Executions))
        } else {
            let needed = budget.needed_for(self.runs.work / n_whole);
            Err(Halt::CutOff(Cut::Work(needed)))
        }
    }
}

/// Returns `true` if a test passed on one thread, with no tasks or futures whose order could vary.
fn is_sequential(first: &Run) -> bool {
    let seen = first.outcome.seen;
    let others = [
        Seen::THREADS,
        Seen::TASKS,
        Seen::BLOCKING_TASKS,
        Seen::FOREIGN_THREAD,
    ];
    if first.ending != Ending::Passed || seen.has_any(&others) {
        return false;
    }
    // A channel counts as shared even if one thread has both its ends.
    let may_vary =
        first.outcome.n_running > 1 || seen.has_any(&[Seen::RUNTIME, Seen::RANDOM, Seen::NESTING]);
    shares_nothing(first) || !may_vary
}
