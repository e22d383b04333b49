//! The budget of a search that examines a failure. It is counted, so that the result does not depend
//! on the machine or its load.

use std::time::Instant;

use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{WORK_MAX, work_of};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::runs::SOCKET_WAIT_WORK;
use crate::search::oracles::Oracle;
use crate::shared::Seen;

/// The executions and the work that are left.
pub(crate) struct ProbeBudget {
    n_executions: u64,
    work: u64,
    /// The outer limit. It leaves time to report the failure without this search's result.
    until: Instant,
}

impl ProbeBudget {
    /// Takes `work` as a share of the default budget, which grows and shrinks with `--steps`.
    pub(crate) fn new(oracle: &Oracle<'_>, n_executions: u64, work: u64) -> ProbeBudget {
        let now = Instant::now();
        let share = work.saturating_mul(work_of(oracle.runs.settings)) / WORK_MAX;
        ProbeBudget {
            n_executions,
            work: share.min(oracle.runs.report_work_max.saturating_sub(oracle.runs.work)),
            until: now + oracle.runs.deadline.saturating_duration_since(now) / 2,
        }
    }

    /// Runs a schedule, and pays for it. The last execution may overdraw this budget, but not the
    /// budget of the whole report.
    pub(crate) fn run(
        &mut self,
        oracle: &mut Oracle<'_>,
        schedule: &Schedule,
    ) -> Result<Run, LimitReached> {
        if self.n_executions == 0 || self.work == 0 {
            return Err(LimitReached::Budget);
        }
        if Instant::now() > self.until {
            return Err(LimitReached::TimeLimit);
        }
        let work_before = oracle.runs.work;
        let mut schedule = schedule.clone();
        schedule.plan.work_max = oracle
            .runs
            .report_work_max
            .saturating_sub(work_before)
            .max(1);
        schedule.plan.hang_after_ns = oracle.hang_after_ns;
        let run = oracle.run(&schedule).ok_or(LimitReached::TimeLimit)?;
        if run.outcome.work() > schedule.plan.work_max {
            return Err(LimitReached::Budget);
        }
        self.n_executions -= 1;
        // The verdict on a fault takes further executions.
        if !run.injected_faults.is_empty() {
            self.spend(oracle.runs.work - work_before);
            return Ok(run);
        }
        self.spend(run.outcome.total_work() - run.outcome.forked_work);
        if run.ending == Ending::Deadlock && !run.has_cycle() && run.outcome.seen.has(Seen::SOCKET)
        {
            self.spend(SOCKET_WAIT_WORK);
        }
        Ok(run)
    }

    pub(crate) fn spend(&mut self, work: u64) {
        self.work = self.work.saturating_sub(work);
    }
}
