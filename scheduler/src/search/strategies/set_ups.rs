//! The seeds of a set-up that executions share (`execution/set_up.rs`), and the check that sharing it has
//! not caused a failure.
//!
//! If a test fills a store for a second and then races for a millisecond, its executions are forked after the
//! filling. They would all have that store's hash keys, so the set-up is run again with a new seed once the forks
//! have cost twice as much. It so takes at most a third of the work.

use super::{Halt, Search};
use crate::search::executor::run::Run;
use crate::shared::Seen;

/// The multiple of a set-up's work after which it is run again, with another seed.
const WORK_FACTOR: u64 = 2;
/// The number of executions for each seed of a test that draws on chance, and the part of the budget that
/// such set-ups may take. A thread keeps its hash keys, so even a later map has those of the set-up.
const EXECUTIONS_PER_SEED: u64 = 3;
const CHANCE_DIVISOR: u64 = 3;

/// The set-up that the next samples share.
#[derive(Clone, Copy, Default)]
pub(super) struct SharedSetUp {
    pub(super) seed: u64,
    /// The number of executions and their work when it was made.
    pub(super) n_executions: u64,
    pub(super) work: u64,
}

impl Search<'_> {
    /// Returns the seed of the shared set-up, if the test has one.
    pub(super) fn draw_set_up_seed(&mut self, first: &Run) -> Option<u64> {
        let (work, cost) = (self.spent().work, first.outcome.forked_work);
        let set_up = self.set_up.as_mut()?;
        let has_chance = self.coverage.seen.has_any(&[Seen::HASHER, Seen::RANDOM]);
        let wants_seed = has_chance
            && self.oracle.runs.n_executions >= set_up.n_executions + EXECUTIONS_PER_SEED;
        let can_afford = self.oracle.runs.set_up_work + cost <= self.budget.steps / CHANCE_DIVISOR;
        if (wants_seed && can_afford) || work >= set_up.work + WORK_FACTOR * cost {
            *set_up = SharedSetUp {
                seed: self.random.next(),
                n_executions: self.oracle.runs.n_executions,
                work,
            };
            self.coverage.n_further_set_ups += 1;
        }
        self.coverage.lacks_set_ups |= wants_seed && !can_afford;
        Some(set_up.seed)
    }

    /// Returns `true` if a failure is due to the fork, as it is in a test that has kept its process's id.
    /// Each further execution then runs its own set-up.
    pub(super) fn is_due_to_fork(&mut self, failed: &Run) -> Result<bool, Halt> {
        if failed.outcome.forked_work == 0 {
            return Ok(false);
        }
        let mut schedule = failed.schedule.clone();
        schedule.plan.work_max = 2 * failed.outcome.work();
        self.oracle.runs.server.refuses_set_ups = true;
        let alone = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
        let is_due = alone.ending != failed.ending;
        self.oracle.runs.server.refuses_set_ups = is_due;
        self.set_up.take_if(|_| is_due);
        Ok(is_due)
    }
}
