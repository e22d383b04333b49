//! The budget of a search that examines a failure. It is counted, so that the result does not depend
//! on the machine or its load.

use std::time::Instant;

use super::budget::{WORK_MAX, work_of};
use super::runs::{Ending, Run, Runs};
use super::token::Schedule;
use crate::shared::Seen;

/// The work that a hang with sockets counts as, because it waits for late data in real time.
pub(super) const SOCKET_WAIT_WORK: u64 = 100_000;

/// The executions and the work that are left.
pub(super) struct ProbeBudget {
    n_executions: u64,
    work: u64,
    /// The outer limit. It leaves time to report the failure without this search's result.
    until: Instant,
}

/// The reason why a search did not reach its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LimitReached {
    Budget,
    TimeLimit,
}

impl ProbeBudget {
    /// Takes `work` as a share of the default budget, which grows and shrinks with `--steps`.
    pub(super) fn new(runs: &Runs<'_>, n_executions: u64, work: u64) -> ProbeBudget {
        let now = Instant::now();
        let share = work.saturating_mul(work_of(runs.settings)) / WORK_MAX;
        ProbeBudget {
            n_executions,
            work: share.min(runs.report_work_max.saturating_sub(runs.work)),
            until: now + runs.deadline.saturating_duration_since(now) / 2,
        }
    }

    /// Runs a schedule, and pays for it. The last execution may overdraw this budget, but not the
    /// budget of the whole report.
    pub(super) fn run(
        &mut self,
        runs: &mut Runs<'_>,
        schedule: &Schedule,
    ) -> Result<Run, LimitReached> {
        if self.n_executions == 0 || self.work == 0 {
            return Err(LimitReached::Budget);
        }
        if Instant::now() > self.until {
            return Err(LimitReached::TimeLimit);
        }
        let work_before = runs.work;
        let mut schedule = schedule.clone();
        schedule.plan.work_max = runs.report_work_max.saturating_sub(work_before).max(1);
        let run = runs.run(&schedule).ok_or(LimitReached::TimeLimit)?;
        if run.outcome.work() > schedule.plan.work_max {
            return Err(LimitReached::Budget);
        }
        self.n_executions -= 1;
        // The verdict on a fault takes further executions.
        if !run.injected_faults.is_empty() {
            self.spend(runs.work - work_before);
            return Ok(run);
        }
        self.spend(run.outcome.total_work() - run.outcome.forked_work);
        if run.ending == Ending::Deadlock && !run.has_cycle() && run.outcome.seen.has(Seen::SOCKET)
        {
            self.spend(SOCKET_WAIT_WORK);
        }
        Ok(run)
    }

    pub(super) fn spend(&mut self, work: u64) {
        self.work = self.work.saturating_sub(work);
    }
}

impl LimitReached {
    /// Returns the option that raises the limit.
    pub(super) fn option(self) -> &'static str {
        match self {
            LimitReached::Budget => "`test --explore --steps N`",
            LimitReached::TimeLimit => "`test --explore --time-limit TIME`",
        }
    }
}

impl std::fmt::Display for LimitReached {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            LimitReached::Budget => "used up its budget",
            LimitReached::TimeLimit => "reached the time limit",
        })
    }
}
