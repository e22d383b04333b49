//! The budget of a counted search, in whole executions and in [work](crate::work).

use super::judge::LIVELOCK_FACTOR;
use crate::settings::{Explore, Settings};

/// The number of whole executions from which a test counts as explored: the default schedule twice,
/// three extreme orders of the threads, and one in which they alternate wherever they meet. With
/// fewer, a whole kind of race has not been tried.
pub(super) const N_WHOLE_MIN: u64 = 6;
/// The default limit on a test's work.
pub(super) const WORK_MAX: u64 = 10_000_000;
/// The factor by which a sample of a dear test may cost more than the default schedule.
const SAMPLE_FACTOR: u64 = 8;
/// Numbers of whole executions, each with the work from which it is enough. Most races show early,
/// so further executions are only run while they are cheap.
const ENOUGH: [(u64, u64); 3] = [(50, 3_000_000), (100, 1_000_000), (1_000, 0)];
/// The numbers of whole executions at which a search decides whether to go on. Work varies a little
/// with dates, ports and the names of temporary files, which should not change the result.
const CHECKPOINTS: [u64; 15] = [
    N_WHOLE_MIN,
    8,
    10,
    15,
    20,
    30,
    50,
    70,
    100,
    150,
    200,
    300,
    500,
    700,
    1_000,
];

/// The limits of one test's search.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    /// The number of whole executions that the user asked for.
    pub(super) n_executions: Option<u64>,
    /// The work that [`N_WHOLE_MIN`] executions may take.
    pub(super) work: u64,
    /// The work after which no further execution starts.
    total_work: u64,
}

impl Budget {
    pub(super) fn new(explore: &Explore) -> Budget {
        let n_shares = explore.executions.unwrap_or(1).div_ceil(N_WHOLE_MIN).max(1);
        Budget {
            n_executions: explore.executions,
            work: explore.steps.unwrap_or(WORK_MAX),
            total_work: explore.steps.unwrap_or(WORK_MAX.saturating_mul(n_shares)),
        }
    }

    /// Returns the budget with a part of its work, unless the user has asked for a number of executions.
    pub(super) fn part(mut self, divisor: u64) -> Budget {
        if self.n_executions.is_none() {
            self.total_work /= divisor;
        }
        self
    }

    /// Returns the work after which an execution is cut, given that of the default schedule. It takes a
    /// long execution to show that a test never ends, which a dear test cannot afford.
    pub(super) fn work_per_execution(&self, work: u64) -> u64 {
        let spare_work = self.work / 4 * 3;
        if 2 * LIVELOCK_FACTOR * work <= spare_work {
            spare_work
        } else {
            (SAMPLE_FACTOR * work).min(spare_work)
        }
    }

    /// Returns `true` if no further execution starts.
    pub(super) fn is_spent(&self, n_whole: u64, work: u64) -> bool {
        if work >= self.total_work {
            return true;
        }
        if let Some(n_executions) = self.n_executions {
            return n_whole >= n_executions;
        }
        let Ok(at) = CHECKPOINTS.binary_search(&n_whole) else {
            return false;
        };
        let is_enough = ENOUGH
            .iter()
            .any(|&(n, least)| n_whole >= n && work >= least);
        is_enough || work / n_whole * CHECKPOINTS[at + 1] > self.total_work
    }

    /// Returns a round limit on work under which a test is explored, given the work of one execution.
    /// Samples switch more often than the default schedule, so it leaves them room.
    pub(super) fn needed_for(&self, work: u64) -> u64 {
        let needed = (work * N_WHOLE_MIN).max(self.work).saturating_mul(2);
        let unit = 10_u64.pow(needed.max(1).ilog10());
        needed.div_ceil(unit).saturating_mul(unit)
    }
}

/// Returns the work that a test's search may take, and so may the examination of its failure.
pub(super) fn work_of(settings: &Settings) -> u64 {
    let steps = settings.explore.as_ref().and_then(|explore| explore.steps);
    steps.unwrap_or(WORK_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn n_executions(executions: Option<u64>, steps: Option<u64>, work: u64) -> Option<u64> {
        let budget = Budget::new(&Explore {
            executions,
            steps,
            ..Explore::default()
        });
        (0..10_000).find(|n| budget.is_spent(*n, n * work))
    }

    #[test]
    fn a_dearer_test_gets_fewer_executions() {
        let works = [900, 4_000, 4_100, 30_000, 100_000, 900_000, 1_600_000];
        assert_eq!(
            works.map(|work| n_executions(None, None, work)),
            [1_000, 300, 300, 100, 50, 10, 6].map(Some)
        );
    }

    #[test]
    fn more_steps_go_only_to_the_tests_that_lack_them() {
        assert_eq!(n_executions(None, Some(u64::MAX), 4_000), Some(300));
        assert_eq!(n_executions(None, Some(u64::MAX), 900_000), Some(50));
    }

    #[test]
    fn a_number_of_executions_yields_only_to_a_given_limit() {
        assert_eq!(n_executions(Some(5_000), None, 900_000), Some(5_000));
        assert_eq!(n_executions(Some(5_000), Some(9_000), 900), Some(10));
    }
}
