//! The search of a test that has only one thread, in which only chance and faults can vary.
//!
//! Such a test can still deadlock by chance: if it holds one entry of a `DashMap` while it inserts another, the
//! hash keys decide whether both are in one shard. So it gets new seeds for as long as they lead to other locks.

use std::collections::BTreeSet;

use super::{Halt, Search};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::N_COMPLETE_MIN;
use crate::search::executor::run::Run;
use crate::shared::{Plan, Seen};

/// The most seeds that a test on one thread gets, the most work for them unless it nests locks, and the
/// number in a row that may lead to the same locks.
const SEEDS_MAX: u64 = 100;
const SEEDS_WORK: u64 = 200_000;
const STALE_SEEDS_MAX: u32 = 3;
/// The numbers of executions of a test that reads the date, and the work for them.
const N_TIMES: [u64; 5] = [200, 100, 50, 20, N_COMPLETE_MIN];
const TIMES_WORK: u64 = 200_000;

impl Search<'_> {
    /// Repeats a test that has only one thread, with other random numbers.
    pub(super) fn search_one_thread(&mut self, first: &Run) -> Result<(), Halt> {
        let request = &self.settings.search;
        let seen = first.outcome.seen;
        let has_choice = seen.has_any(&[Seen::TIME, Seen::RANDOM, Seen::SHARING]);
        self.coverage.has_choice = has_choice || !request.needs_choice;
        let may_have_shards = seen.has(Seen::NESTING) && seen.has(Seen::HASHER);
        match request
            .executions
            .filter(|_| self.coverage.has_choice || may_have_shards)
        {
            Some(n_executions) => self.sample(first, n_executions.saturating_sub(1))?,
            None if seen.has(Seen::CLOCK_SEED) => self.try_times(first)?,
            None if seen.has_any(&[Seen::RANDOM, Seen::HASHER]) => self.try_seeds(first)?,
            None => {}
        }
        // The kernel orders the children anew each time, so these executions are their stress loop.
        let has_parallel_children = first.outcome.has_parallel_children;
        while has_parallel_children
            && self.oracle.runs.n_executions < request.executions.unwrap_or(N_COMPLETE_MIN)
        {
            self.run_with_new_seed(first)?;
        }
        self.probe_slow_children(first)?;
        self.inject_faults(first)?;
        if first.outcome.sleeps_beside_child || has_parallel_children {
            return Err(Halt::OnlyChildrenRace);
        }
        if self.coverage.has_choice
            && !(seen.has(Seen::CLOCK_SEED) && self.totals.n_complete >= N_COMPLETE_MIN)
        {
            return Err(Halt::PassedOnce("nothing in the test is concurrent"));
        }
        Ok(())
    }

    /// Repeats a test that may seed its random numbers from the clock, at other times of day.
    fn try_times(&mut self, first: &Run) -> Result<(), Halt> {
        let n_affordable = TIMES_WORK / first.outcome.total_work();
        let n_executions = N_TIMES
            .into_iter()
            .find(|n| *n <= n_affordable)
            .unwrap_or(1);
        while self.oracle.runs.n_executions < n_executions {
            self.run_with_new_seed(first)?;
        }
        if first.outcome.seen.has(Seen::NESTING) && first.outcome.seen.has(Seen::HASHER) {
            self.try_seeds(first)?;
        }
        Ok(())
    }

    fn run_with_new_seed(&mut self, first: &Run) -> Result<Run, Halt> {
        let seed = self.random.next();
        self.run_and_check(&Schedule::of(Plan {
            seed,
            set_up_seed: None,
            varies_date: first.outcome.seen.has(Seen::CLOCK_SEED),
            ..first.schedule.plan
        }))
    }

    /// Tries seeds while they lead to other nested locks, such as the shards that a hash picks.
    fn try_seeds(&mut self, first: &Run) -> Result<(), Halt> {
        let mut known = BTreeSet::from([first.outcome.lock_digest]);
        let mut n_stale = 0;
        let work_max = if first.outcome.seen.has(Seen::NESTING) {
            self.budget.steps
        } else {
            SEEDS_WORK
        };
        while n_stale < STALE_SEEDS_MAX
            && self.oracle.runs.n_executions < SEEDS_MAX
            && self.oracle.runs.work < work_max
        {
            let run = self.run_with_new_seed(first)?;
            let is_new =
                run.outcome.seen.has(Seen::NESTING) && known.insert(run.outcome.lock_digest);
            n_stale = if is_new { 0 } else { n_stale + 1 };
        }
        Ok(())
    }
}
