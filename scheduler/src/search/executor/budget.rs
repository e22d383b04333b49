//! The budget of a search, in whole executions, [step count and work](crate::work).

use super::judge::LIVELOCK_FACTOR;
use crate::explore_request::ExploreRequest;
pub(crate) use crate::explore_result::{N_COMPLETE_MIN, WORK_MAX};
use crate::settings::Settings;

/// The factor by which a sample of an expensive test may cost more than the default schedule.
const SAMPLE_FACTOR: u64 = 8;
/// The numbers of whole executions at which a search decides whether to go on. Work varies a little
/// with dates, ports and the names of temporary files, which should not change the result.
#[rustfmt::skip]
const CHECKPOINTS: [u64; 27] = [
    N_COMPLETE_MIN, 8, 10, 12, 15, 20, 25, 30, 40, 50, 60, 70, 85, 100, 125, 150, 200, 250, 300, 400, 500, 700,
    1_000, 1_250, 1_500, 2_000, 3_000,
];
/// The least number of whole or partial runs of a test that has call sites left.
pub(crate) const N_UNSWEPT_RUNS: u64 = 20;
/// The work without a new order after which a search ends.
const STALE_WORK: u64 = 80_000;

/// A part of the search. Each later one is less likely to find a bug, and goes on only while it is cheap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The opening, and the sweep of the workspace's own call sites.
    OwnSites,
    /// The sweep of all call stacks, and the systematic search.
    AllSites,
    /// The random samples that follow even a sweep which was cut short.
    FirstSamples,
    Samples,
    /// The samples with faults.
    Faults,
}

/// The part of a budget that is used.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Spent {
    pub(crate) n_complete: u64,
    pub(crate) counted_steps: u64,
    pub(crate) work: u64,
}

/// The limits of one test's search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    /// The number of whole executions that the user asked for.
    pub(crate) n_executions: Option<u64>,
    /// The step count that [`N_COMPLETE_MIN`] executions may have.
    pub(crate) steps: u64,
    /// The step count after which no further execution starts.
    pub(crate) total_steps: u64,
    /// The partial runs of the test's beginning, which come on top.
    pub(crate) beginnings: Beginnings,
}

/// The number and the cost of some partial runs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Beginnings {
    pub(crate) n_runs: u64,
    pub(crate) work: u64,
}

impl Stage {
    /// Returns numbers of whole executions, each with the work from which it is enough.
    fn enough(self) -> &'static [(u64, u64)] {
        match self {
            Stage::OwnSites => &[
                (N_COMPLETE_MIN, 5_000_000),
                (15, 2_500_000),
                (100, 1_500_000),
            ],
            Stage::AllSites | Stage::Samples => &[
                (10, 4_000_000),
                (15, 1_000_000),
                (30, 600_000),
                (100, 350_000),
            ],
            Stage::FirstSamples => &[],
            Stage::Faults => &[(50, 3_000_000), (100, 1_000_000), (1_000, 0)],
        }
    }
}

impl Spent {
    /// Returns `true` if the executions since `earlier` are a third of all, and have had some work.
    pub(crate) fn is_long_after(&self, earlier: Spent) -> bool {
        2 * self.n_complete >= 3 * earlier.n_complete && self.work >= earlier.work + STALE_WORK
    }
}

impl Budget {
    pub(crate) fn new(request: &ExploreRequest) -> Budget {
        let n_shares = request
            .executions
            .unwrap_or(1)
            .div_ceil(N_COMPLETE_MIN)
            .max(1);
        Budget {
            beginnings: Beginnings::default(),
            n_executions: request.executions,
            steps: request.steps.unwrap_or(WORK_MAX),
            total_steps: request.steps.unwrap_or(WORK_MAX.saturating_mul(n_shares)),
        }
    }

    /// Returns the budget with a part of its steps, unless the user has asked for a number of executions.
    pub(crate) fn part(mut self, divisor: u64) -> Budget {
        if self.n_executions.is_none() {
            self.total_steps /= divisor;
        }
        self
    }

    /// Returns the work after which an execution is cut, given that of the default schedule. It takes a
    /// long execution to show that a test never ends, which an expensive test cannot afford.
    pub(crate) fn work_per_execution(&self, work: u64) -> u64 {
        let spare_work = self.steps / 4 * 3;
        if 2 * LIVELOCK_FACTOR * work <= spare_work {
            spare_work
        } else {
            (SAMPLE_FACTOR * work).min(spare_work.max(SAMPLE_FACTOR / 2 * work))
        }
    }

    /// Returns `true` if no further execution starts. `novel` is the state at the last new order.
    pub(crate) fn is_spent(&self, stage: Stage, spent: Spent, novel: Spent) -> bool {
        if spent.counted_steps >= self.total_steps {
            return true;
        }
        if let Some(n_executions) = self.n_executions {
            return spent.n_complete >= n_executions;
        }
        let Ok(at) = CHECKPOINTS.binary_search(&spent.n_complete) else {
            return false;
        };
        let has_few_runs =
            stage == Stage::OwnSites && spent.n_complete + self.beginnings.n_runs < N_UNSWEPT_RUNS;
        let mut enough = stage.enough().iter().filter(|_| !has_few_runs);
        // A larger `--steps` buys as many more executions.
        let factor = (self.steps / WORK_MAX).max(1);
        enough.any(|&(n, work)| spent.n_complete >= n && spent.work >= work.saturating_mul(factor))
            || (stage == Stage::Samples && spent.is_long_after(novel))
            || CHECKPOINTS
                .get(at + 1)
                .is_none_or(|next| spent.counted_steps / spent.n_complete * next > self.total_steps)
    }

    /// Returns a round value of `--steps` with which a test is explored, given the step count of one
    /// execution. Samples switch more often than the default schedule, so it leaves them room.
    pub(crate) fn needed_for(&self, counted_steps: u64) -> u64 {
        let needed = counted_steps
            .saturating_mul(N_COMPLETE_MIN)
            .max(self.steps)
            .saturating_mul(2);
        let unit = 10_u64.pow(needed.max(1).ilog10());
        needed.div_ceil(unit).saturating_mul(unit)
    }
}

/// Returns the work that the examination of a test's failure may take.
pub(crate) fn work_of(settings: &Settings) -> u64 {
    settings.search.steps.unwrap_or(WORK_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of executions of a test whose first `n_novel` show new orders.
    fn n_executions(
        request: &ExploreRequest,
        stage: Stage,
        work: u64,
        n_novel: u64,
    ) -> Option<u64> {
        let after = |n_complete| Spent {
            n_complete,
            counted_steps: n_complete * work,
            work: n_complete * work,
        };
        let budget = Budget::new(request);
        (0..10_000).find(|n| budget.is_spent(stage, after(*n), after(n_novel.min(*n))))
    }

    #[test]
    fn a_more_expensive_test_gets_fewer_executions() {
        let request = ExploreRequest::default();
        let works = [900, 4_000, 4_100, 30_000, 900_000, 1_600_000];
        assert_eq!(
            works.map(|work| n_executions(&request, Stage::Samples, work, u64::MAX)),
            [400, 100, 100, 30, 10, 6].map(Some)
        );
    }

    #[test]
    fn the_number_of_executions_grows_with_the_limit_on_steps() {
        let request = ExploreRequest {
            steps: Some(10 * WORK_MAX),
            ..ExploreRequest::default()
        };
        assert_eq!(
            n_executions(&request, Stage::OwnSites, 900_000, u64::MAX),
            Some(30)
        );
    }

    #[test]
    fn a_test_with_sites_left_gets_twenty_runs() {
        let request = ExploreRequest::default();
        assert_eq!(
            n_executions(&request, Stage::OwnSites, 400_000, u64::MAX),
            Some(20)
        );
    }

    #[test]
    fn a_lack_of_new_orders_ends_the_samples_but_no_sweep() {
        let request = ExploreRequest::default();
        assert_eq!(n_executions(&request, Stage::Samples, 1_000, 20), Some(100));
        assert_eq!(
            n_executions(&request, Stage::Samples, 1_000, 120),
            Some(200)
        );
        assert_eq!(
            n_executions(&request, Stage::OwnSites, 1_000, 20),
            Some(1_500)
        );
    }

    #[test]
    fn a_number_of_executions_yields_only_to_a_given_limit() {
        let mut request = ExploreRequest {
            executions: Some(5_000),
            ..ExploreRequest::default()
        };
        assert_eq!(
            n_executions(&request, Stage::Samples, 900_000, 0),
            Some(5_000)
        );
        request.steps = Some(9_000);
        assert_eq!(n_executions(&request, Stage::Samples, 900, 0), Some(10));
    }
}
