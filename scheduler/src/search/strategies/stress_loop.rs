//! The length of the stress loop, with which the runner follows a thin search (`model-runner/src/run/stress_loop.rs`).
//!
//! The loop may cost a fifth of the search. A test with 50 executions that mostly compute so gets about five plain runs,
//! and one that sleeps for a minute gets none. A thorough search is followed by a single run, or ten if the test reads the date.

use super::Search;
use crate::explore_result::SearchEnd;
use crate::search::base::notes::Note;
use crate::search::executor::run::Run;
use crate::shared::Seen;

/// The number of whole executions from which a search that has nothing left to try is thorough.
pub(super) const N_THOROUGH: u64 = 100;
/// The part of the search's work that the loop may cost.
const LOOP_DIVISOR: u64 = 5;
/// The work of starting a process on a private copy, and the factor by which a step is faster without the scheduler.
const START_WORK: u64 = 10_000;
const SPEED_UP: u64 = 10;
const NS_PER_WORK: u64 = 1_000;
/// The work of a search from which the test gets a run in any case, which the runner may cut short.
const ONE_RUN_WORK: u64 = 4_000_000;
/// The cost of the runs that even the smallest search can afford. Most of that is sleep.
const CHEAP_RUNS_WORK: u64 = 1_500_000;
/// The number of runs of a test that no schedule has passed, before the scheduler gets the blame.
const N_RUNS_AFTER_FAILURE: u64 = 50;
/// The number of runs of a test that reads the date. Two real readings may be equal, and no simulated ones are.
const N_DATE_RUNS: u64 = 10;
/// The least number after a thin search.
const N_THIN_RUNS: u64 = 5;
/// The possible numbers of runs. Work varies a little with dates and ports, which should not change the result.
const N_RUNS: [u64; 9] = [500, 200, 100, 50, 20, 10, 5, 2, 1];

/// Returns the cost of a plain run, with its sleeps, given the first execution. A list of operations has no such run.
pub(super) fn plain_work(first: &Run) -> Option<u64> {
    let outcome = &first.outcome;
    // A function call is no faster, because only the scheduler removes its hooks.
    let of_calls = outcome.work_of_calls();
    let of_steps = (outcome.total_work() - of_calls) / SPEED_UP;
    (first.scenario_run.is_none())
        .then(|| START_WORK + of_calls + of_steps + outcome.now_ns / NS_PER_WORK)
}

impl Search<'_> {
    /// Returns the time that a plain run should take, in milliseconds.
    pub(super) fn plain_ms(&self) -> u64 {
        self.coverage
            .plain_work
            .unwrap_or(0)
            .saturating_mul(NS_PER_WORK)
            / 1_000_000
    }

    /// Returns the reason why no plain run follows a search that needs one, unless the user has asked for that.
    pub(super) fn lack_of_loop(&self) -> Option<Note> {
        let is_lacking = self.n_needed_runs() > 0
            && self.budget.n_executions.is_none()
            && !self.coverage.has_rested
            && self.coverage.plain_work.is_some()
            && self.n_plain_runs() == 0;
        is_lacking.then(|| {
            if self.may_loop() {
                Note::NoLoop
            } else {
                Note::UnsafeLoop
            }
        })
    }

    fn is_thin(&self) -> bool {
        let (coverage, totals) = (&self.coverage, &self.totals);
        match totals.end {
            SearchEnd::Sequential | SearchEnd::Complete | SearchEnd::Executions => false,
            SearchEnd::Sampled => {
                totals.n_complete < N_THOROUGH
                    || totals.n_truncated > 0
                    || coverage.n_unswept_sites.is_some()
                    || coverage.timed_loop.is_some()
                    || coverage.computes_in_parallel
            }
            _ => true,
        }
    }

    /// Returns the number of plain runs that a search gets if they are cheap, however little it has cost.
    fn n_needed_runs(&self) -> u64 {
        let seen = self.coverage.seen;
        match self.totals.end {
            SearchEnd::Executions => 0,
            _ if seen.has(Seen::CLOCK_SEED) => N_DATE_RUNS,
            _ if self.is_thin() => N_THIN_RUNS,
            SearchEnd::Sequential => u64::from(seen.has(Seen::TIME)),
            // No number of executions sees plain memory, or the real time that a computation takes.
            _ => 1,
        }
    }

    fn may_loop(&self) -> bool {
        let coverage = &self.coverage;
        // Nothing undoes what a test tells another process, and a server never ends.
        let is_harmless = !coverage.seen.has(Seen::PROCESS)
            && !coverage.has_datagram_socket
            && !self.oracle.runs.has_used_server
            && !coverage.has_rested;
        is_harmless && self.budget.n_executions.is_none()
    }

    /// Returns the number of plain runs that should follow the search.
    pub(super) fn n_plain_runs(&self) -> u64 {
        if self.may_loop() && self.is_thin() && self.coverage.has_failed {
            return N_RUNS_AFTER_FAILURE;
        }
        let Some(plain_work) = self.coverage.plain_work.filter(|_| self.may_loop()) else {
            return 0;
        };

        let runs = &self.oracle.runs;
        let work = runs.work + runs.set_up_work + self.budget.beginnings.work;
        let n_cheap = (CHEAP_RUNS_WORK / plain_work).max(u64::from(work >= ONE_RUN_WORK));
        let n_least = n_cheap.min(self.n_needed_runs());
        let n_runs = match self.is_thin() {
            true => n_least.max(work / LOOP_DIVISOR / plain_work),
            false => n_least,
        };
        N_RUNS.into_iter().find(|n| *n <= n_runs).unwrap_or(0)
    }
}
