//! The repetition of a stall that a loop of the other threads has outlasted, with a hold as long as `--max-delay`.
//!
//! A test may wait for a thread with a thousand yields, and then rely on it. Most such loops have no bound, so the
//! sweep holds a thread only briefly, and the long holds have a budget of their own.

use super::checks::limit_shift_for;
use super::{Halt, Search};
use crate::execution::REAL_STEP_NS;
use crate::search::base::notes::Note;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::N_COMPLETE_MIN;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Plan, Sites};

/// The longest hold of each round, and the part of the budget that the round adds to a search. So the first waits of a
/// test cannot take from the others what a smaller `--max-delay` would give them.
const ROUNDS: [(u64, u64); N_ROUNDS] = [(5_000_000, 20), (u64::MAX, 1)];
pub(super) const N_ROUNDS: usize = 2;

impl Search<'_> {
    /// Repeats an execution of the sweep whose hold has run out. If that passes too, it leaves no trace in the search.
    pub(super) fn prolong_hold(&mut self, plan: &Plan, run: &Run) -> Result<(), Halt> {
        // The pass by stacks repeats the workspace's sites.
        if plan.stalls.sites == Sites::Stacks || !was_too_short(run) {
            return Ok(());
        }
        let wanted_ns = (self.settings.max_delay_ns).saturating_sub(run.outcome.delay_ns);
        let affordable_ns = (self.budget.total_steps / N_COMPLETE_MIN).saturating_mul(REAL_STEP_NS);
        let mut run = run.clone();
        let mut is_left = wanted_ns > affordable_ns;
        for (round, (longest_ns, divisor)) in ROUNDS.into_iter().enumerate() {
            let hold_ns = wanted_ns.min(affordable_ns).min(longest_ns);
            let schedule = with_hold(&run, hold_ns, self.work_max);
            if schedule.plan.hold_us <= run.schedule.plan.hold_us {
                continue;
            }
            if self.hold_work[round] >= self.budget.total_steps / divisor {
                is_left = true;
                break;
            }
            run = self.run_uncounted(&schedule)?;
            self.hold_work[round] += run.outcome.work();
            if run.ending != Ending::Passed {
                return self.check_long_hold(&schedule);
            }
            if !was_too_short(&run) {
                return Ok(());
            }
        }
        if is_left {
            *self.coverage.n_unswept_sites.get_or_insert(0) += 1;
        }
        Ok(())
    }

    fn check_long_hold(&mut self, schedule: &Schedule) -> Result<(), Halt> {
        // The budget of the stage must not hide a failure that has shown.
        let stage = self.stage.take();
        let checked = self.run_and_check(schedule);
        self.stage = stage;
        match checked {
            // The loop may have queued work up all the while, so the other executions are no measure for this one.
            Err(Halt::Failed(run))
                if matches!(run.ending, Ending::Steps | Ending::OnlyTimers) && !run.has_cycle() =>
            {
                self.oracle.runs.has_failed = false;
                let lines = self.busy_lines(run.outcome.busy_calls);
                self.coverage.endless_schedule = Some(Note::EndlessSchedule(lines));
                Ok(())
            }
            checked => checked.map(drop),
        }
    }
}

fn was_too_short(run: &Run) -> bool {
    run.ending == Ending::Passed && run.outcome.end_of_hold > 0
}

/// Returns the schedule of an execution up to the end of its hold, with a longer one.
fn with_hold(run: &Run, hold_ns: u64, work_max: u64) -> Schedule {
    let mut schedule = run.schedule.clone();
    let deviations = run.decisions.iter().filter(|it| !it.is_default);
    let earlier = deviations.take_while(|it| it.number <= run.outcome.end_of_hold);
    schedule.deviations.truncate(earlier.count());
    schedule.plan.hold_us = u32::try_from(hold_ns / 1_000).unwrap_or(u32::MAX);
    schedule.plan.work_max = work_max;
    let limit_shift = limit_shift_for(run.outcome.n_steps + hold_ns / REAL_STEP_NS);
    schedule.plan.limit_shift = schedule.plan.limit_shift.max(limit_shift);
    schedule
}
