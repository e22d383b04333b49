//! The length of the stress loop, with which the runner follows a thin search (`model-runner/src/run/stress_loop.rs`).
//!
//! The loop may cost a fifth of the search. A test with 6 executions of a second each so gets about ten plain runs,
//! and one that sleeps for a minute gets none.

use super::Search;
use crate::explore_result::SearchEnd;
use crate::search::executor::run::Run;
use crate::shared::Seen;

/// The number of whole executions from which a search that has nothing left to try needs no loop.
pub(super) const N_THOROUGH: u64 = 100;
/// The part of the search's work that the loop may cost.
const LOOP_DIVISOR: u64 = 5;
/// The work of starting a process on a private copy, and the factor by which a test is faster without the scheduler.
const START_WORK: u64 = 10_000;
const SPEED_UP: u64 = 10;
const NS_PER_WORK: u64 = 1_000;
/// The work of a search from which the test gets a run in any case, which the runner may cut short.
const ONE_RUN_WORK: u64 = 4_000_000;
/// The cost of a run that even the smallest search can afford.
const CHEAP_RUN_WORK: u64 = 30_000;
/// The number of runs of a test that no schedule has passed, before the scheduler gets the blame.
const N_RUNS_AFTER_FAILURE: u64 = 50;
/// The possible numbers of runs. Work varies a little with dates and ports, which should not change the result.
const N_RUNS: [u64; 9] = [500, 200, 100, 50, 20, 10, 5, 2, 1];

/// Returns the cost of a plain run, with its sleeps, given the first execution. A list of operations has no such run.
pub(super) fn plain_work(first: &Run) -> Option<u64> {
    let outcome = &first.outcome;
    (first.scenario_run.is_none())
        .then(|| START_WORK + outcome.total_work() / SPEED_UP + outcome.now_ns / NS_PER_WORK)
}

impl Search<'_> {
    /// Returns the number of plain runs that should follow the search.
    pub(super) fn n_plain_runs(&self) -> u64 {
        let (coverage, totals) = (&self.coverage, &self.totals);
        let is_thin = match totals.end {
            SearchEnd::Sequential | SearchEnd::Complete | SearchEnd::Executions => false,
            SearchEnd::Sampled => {
                totals.n_complete < N_THOROUGH
                    || totals.n_truncated > 0
                    || coverage.n_unswept_sites.is_some()
                    || coverage.timed_loop.is_some()
            }
            _ => true,
        };
        // Nothing undoes what a test tells another process, and a server never ends.
        let is_harmless = !coverage.seen.has(Seen::PROCESS)
            && !coverage.has_datagram_socket
            && !coverage.has_rested;
        let is_wanted = is_thin && is_harmless && self.budget.n_executions.is_none();
        if is_wanted && coverage.has_failed {
            return N_RUNS_AFTER_FAILURE;
        }
        let Some(plain_work) = coverage.plain_work.filter(|_| is_wanted) else {
            return 0;
        };

        let runs = &self.oracle.runs;
        let work = runs.work + runs.set_up_work + self.budget.beginnings.work;
        let n_affordable = work / LOOP_DIVISOR / plain_work;
        (N_RUNS.into_iter().find(|n| *n <= n_affordable)).unwrap_or(u64::from(
            work >= ONE_RUN_WORK || plain_work <= CHEAP_RUN_WORK,
        ))
    }
}
