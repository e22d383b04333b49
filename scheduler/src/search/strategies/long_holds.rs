//! The repetition of a stall that a loop of the other threads has outlasted, with a hold as long as `--max-delay`.
//!
//! A test may wait for a thread with a thousand yields, and then rely on it. Most such loops have no bound, so the
//! sweep holds a thread only briefly, and the long holds have a small budget of their own.

use super::checks::limit_shift_for;
use super::{Halt, Search};
use crate::execution::REAL_STEP_NS;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::N_COMPLETE_MIN;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Plan, Sites};

/// The part of the budget that long holds add to a search.
const HOLDS_DIVISOR: u64 = 20;

impl Search<'_> {
    /// Repeats an execution of the sweep whose hold has run out. If that passes too, it leaves no trace in the search.
    pub(super) fn prolong_hold(&mut self, plan: &Plan, run: &Run) -> Result<(), Halt> {
        let outcome = &run.outcome;
        let hold_ns = (self.settings.max_delay_ns.saturating_sub(outcome.delay_ns))
            .min((self.budget.steps / N_COMPLETE_MIN).saturating_mul(REAL_STEP_NS));
        let hold_us = u32::try_from(hold_ns / 1_000).unwrap_or(u32::MAX);
        // The pass by stacks repeats the workspace's sites.
        let is_due = outcome.end_of_hold > 0 && plan.stalls.sites != Sites::Stacks;
        if !is_due || run.ending != Ending::Passed || hold_us <= plan.hold_us {
            return Ok(());
        }
        if self.hold_work >= self.budget.total_steps / HOLDS_DIVISOR {
            *self.coverage.n_unswept_sites.get_or_insert(0) += 1;
            return Ok(());
        }

        let mut schedule = run.schedule.clone();
        let deviations = run.decisions.iter().filter(|it| !it.is_default);
        let n_earlier = deviations.take_while(|it| it.number <= outcome.end_of_hold);
        schedule.deviations.truncate(n_earlier.count());
        schedule.plan.hold_us = hold_us;
        schedule.plan.work_max = self.work_max;
        let limit_shift = limit_shift_for(outcome.n_steps + hold_ns / REAL_STEP_NS);
        schedule.plan.limit_shift = schedule.plan.limit_shift.max(limit_shift);
        self.try_long_hold(&schedule)
    }

    fn try_long_hold(&mut self, schedule: &Schedule) -> Result<(), Halt> {
        let held = self.run_uncounted(schedule)?;
        self.hold_work += held.outcome.work();
        if held.ending != Ending::Passed {
            // The budget of the stage must not hide a failure that has shown.
            let stage = self.stage.take();
            let checked = self.run_and_check(schedule);
            self.stage = stage;
            checked?;
        }
        Ok(())
    }
}
