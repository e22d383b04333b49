//! The search of a test that has only one thread, in which only chance and faults can vary.

use std::collections::BTreeSet;

use super::runs::Run;
use super::token::Schedule;
use super::{Halt, Search};
use crate::shared::{Plan, Seen};

/// The most seeds that a test on one thread gets, the most work for them unless it nests locks, and the
/// number in a row that may lead to the same locks.
const SEEDS_MAX: u64 = 100;
const SEEDS_WORK: u64 = 200_000;
const STALE_SEEDS_MAX: u32 = 3;

impl Search<'_> {
    /// Repeats a test that has only one thread, with other random numbers.
    pub(super) fn search_one_thread(&mut self, first: &Run) -> Result<(), Halt> {
        let request = &self.runs.settings.search;
        let seen = first.outcome.seen;
        let has_choice = seen.has_any(&[Seen::TIME, Seen::RANDOM, Seen::SHARING]);
        self.coverage.has_choice = has_choice || !request.needs_choice;
        let may_have_shards = seen.has(Seen::NESTING) && seen.has(Seen::HASHER);
        match request
            .executions
            .filter(|_| self.coverage.has_choice || may_have_shards)
        {
            Some(n_executions) => self.sample(first, n_executions.saturating_sub(1))?,
            None if seen.has_any(&[Seen::RANDOM, Seen::HASHER]) => self.try_seeds(first)?,
            None => {}
        }
        self.inject_faults(first)?;
        if self.coverage.has_choice {
            return Err(Halt::PassedOnce("nothing in the test is concurrent"));
        }
        Ok(())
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
            && self.runs.n_executions < SEEDS_MAX
            && self.runs.work < work_max
        {
            let seed = self.random.next();
            let run = self.run_and_check(&Schedule::of(Plan {
                seed,
                set_up_seed: None,
                ..first.schedule.plan
            }))?;
            let is_new =
                run.outcome.seen.has(Seen::NESTING) && known.insert(run.outcome.lock_digest);
            n_stale = if is_new { 0 } else { n_stale + 1 };
        }
        Ok(())
    }
}
