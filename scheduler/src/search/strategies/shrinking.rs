//! The shrinking of a failing scenario. A smaller one has other steps, so it gets a search of its own.
//!
//! If six calls on three threads fail, the variants without a thread or a call are tried, and then those in which a
//! racing call is made before the others. The first variant that fails alike replaces the scenario, until none
//! does. Each remaining call is then likely to be needed.

use std::collections::BTreeSet;

use super::Search;
use crate::script::{Call, Cancel, List, OperationId, Scenario};
use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::WORK_MAX;
use crate::search::executor::fault_verdict::Harm;
use crate::search::executor::panics::Outline;
use crate::search::executor::run::Run;
use crate::search::executor::runs::Runs;
use crate::search::explain::probe_budget::ProbeBudget;
use crate::search::triage::failure;
use crate::shared::Seen;

/// The budget for one failure.
const EXECUTIONS: u64 = 5_000;
/// The numbers of schedules that each smaller scenario gets, in the first pass and in the second.
const N_SCHEDULES: [u64; 2] = [12, 60];

/// The things by which two failures differ, whatever their scenarios.
#[derive(PartialEq, Eq)]
pub(super) struct Identity {
    outline: Outline,
    harm: Option<Harm>,
    has_cycle: bool,
    violator: Option<OperationId>,
}

/// A scenario that can be edited.
#[derive(Clone)]
struct Parts {
    size: u8,
    n_threads: u8,
    /// The calls, each with the number of its group. The numbers leave room for new groups.
    calls: Vec<(usize, Call)>,
}

impl Identity {
    pub(super) fn of_last_execution(runs: &mut Runs<'_>, run: &Run) -> Identity {
        Identity {
            outline: Outline::of_last_execution(runs, run),
            harm: run.harm(),
            has_cycle: run.has_cycle(),
            violator: run
                .violation()
                .map(|(violation, _)| run.scenario().calls()[violation.call_idx].operation),
        }
    }
}

impl Search<'_> {
    /// Returns the same failure in the smallest scenario that the budget finds, as the last execution.
    pub(super) fn shrink(&mut self, first: &Run, mut run: Run) -> Run {
        let (work, deadline) = (self.oracle.runs.work, self.oracle.runs.deadline);
        failure::begin_report(&mut self.oracle, &run, self.totals.n_truncated);
        if let Some(list) = self.oracle.list().filter(|list| list.only.is_none()) {
            let cut = self.shrink_in_place(first, &list, &mut run).err();
            self.oracle.scenarios.shrinking_cut = self.oracle.scenarios.shrinking_cut.or(cut);
        }
        self.oracle.run(&run.schedule);
        (self.oracle.runs.work, self.oracle.runs.deadline) = (work, deadline);
        run
    }

    fn shrink_in_place(
        &mut self,
        first: &Run,
        list: &List,
        run: &mut Run,
    ) -> Result<(), LimitReached> {
        let mut probe_budget = ProbeBudget::new(&self.oracle, EXECUTIONS, WORK_MAX);
        let again = probe_budget.run(&mut self.oracle, &run.schedule)?;
        let identity = Identity::of_last_execution(&mut self.oracle.runs, &again);
        if again.ending != run.ending {
            return Ok(());
        }
        for n_schedules in N_SCHEDULES {
            let mut tried = BTreeSet::from([*run.scenario()]);
            while let Some(smaller) = smaller_scenarios(list, run)
                .into_iter()
                .find(|it| tried.insert(*it))
            {
                let mut schedule = run.schedule.clone();
                schedule.plan.scenario.calls = smaller;
                self.restart_sweep();
                for n_earlier in 0..n_schedules {
                    let attempt = probe_budget.run(&mut self.oracle, &schedule)?;
                    if Identity::of_last_execution(&mut self.oracle.runs, &attempt) == identity
                        && !self.is_late(&attempt)
                        && !attempt.outcome.seen.has(Seen::CLOCK_SKEW)
                    {
                        *run = attempt;
                        break;
                    }
                    self.sweep
                        .note(&schedule.plan, attempt.outcome.n_new_stalls);
                    self.n_choices[schedule.plan.granularity as usize] = attempt.outcome.n_choices;
                    schedule =
                        Schedule::of(self.draw_schedule(first, schedule.plan.scenario, n_earlier));
                    schedule.plan.faults = run.schedule.plan.faults;
                }
            }
        }
        Ok(())
    }
}

/// Returns the scenarios that are a little smaller or plainer than a failure's, the likeliest first.
fn smaller_scenarios(list: &List, run: &Run) -> Vec<Scenario> {
    let (scenario, history) = (run.scenario(), run.history());
    let mut whole = Parts {
        size: scenario.size,
        n_threads: scenario.n_threads,
        calls: Vec::new(),
    };
    for (group_idx, group) in scenario.groups().enumerate() {
        let made = group.filter(|at| history.records[*at].is_made());
        whole
            .calls
            .extend(made.map(|at| (2 * group_idx + 1, scenario.calls()[at])));
    }
    let positions = 0..whole.calls.len();

    let mut smaller = vec![whole.clone()];
    if list.n_threads.is_none() && whole.n_threads > 1 {
        smaller.extend((0..whole.n_threads).map(|thread| whole.without_thread(thread)));
    }
    smaller.extend(positions.clone().rev().map(|at| whole.without(&[at])));
    if whole.size > 1 {
        // A smaller capacity is filled by fewer calls.
        let least = Parts {
            size: 1,
            ..whole.clone()
        };
        smaller.extend(positions.clone().map(|at| least.without(&[at])));
        smaller.push(least);
    }
    for at in positions.clone() {
        smaller.extend(whole.plainer_at(at));
    }
    // One call may undo another, as `recv` does `send`.
    for second in positions {
        smaller.extend((0..second).map(|first| whole.without(&[first, second])));
    }
    smaller.retain(|parts| !parts.calls.is_empty());
    smaller.into_iter().map(Parts::into_scenario).collect()
}

impl Parts {
    fn without(&self, positions: &[usize]) -> Parts {
        let kept = (0..self.calls.len()).filter(|at| !positions.contains(at));
        Parts {
            calls: kept.map(|at| self.calls[at]).collect(),
            ..*self
        }
    }

    fn without_thread(&self, thread: u8) -> Parts {
        let mut parts = self.clone();
        parts.n_threads -= 1;
        parts.calls.retain(|(_, call)| call.thread != thread);
        for (_, call) in &mut parts.calls {
            call.thread -= u8::from(call.thread > thread);
        }
        parts
    }

    /// Returns the variants in which a call is not cancelled, or is made before or after its race.
    fn plainer_at(&self, at: usize) -> Vec<Parts> {
        let (group, call) = self.calls[at];
        let mut replacements = vec![(
            group,
            Call {
                cancel: Cancel::Never,
                ..call
            },
        )];
        let is_own = |other: &(usize, Call)| other.0 == group && other.1.thread == call.thread;
        if !self.calls[..at].iter().any(is_own) {
            replacements.push((group - 1, call));
        }
        if !self.calls[at + 1..].iter().any(is_own) {
            replacements.push((group + 1, call));
        }
        let variants = replacements.into_iter().map(|replacement| {
            let mut parts = self.clone();
            parts.calls[at] = replacement;
            parts
        });
        variants.collect()
    }

    fn into_scenario(mut self) -> Scenario {
        self.calls.sort_by_key(|(group, _)| *group);
        let groups = self.calls.chunk_by(|a, b| a.0 == b.0);
        let groups = groups.map(|group| group.iter().map(|(_, call)| *call).collect());
        Scenario::of_groups(self.size, self.n_threads, groups.collect())
    }
}
