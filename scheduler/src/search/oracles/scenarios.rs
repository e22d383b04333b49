//! The ending of a scenario's execution. A call may rightly wait for ever, and a result may be wrong without
//! a panic, so the oracle decides. Its references are executions of their own, which nobody else sees.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::rc::Rc;

use super::Oracle;
use crate::failure_text::PANIC_CODE;
use crate::script::{self, History, List, State, Verdict, Violation, ViolationKind};
use crate::search::base::notes::LimitReached;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::work_of;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Certainty, Granularity, Plan, Recording, ScenarioPlan};

/// A `limit_shift` that leaves room for an execution with the long timeout.
pub(crate) const LIMIT_SHIFT: u8 = 4;

/// All that is known of a test's scenarios.
#[derive(Default)]
pub(crate) struct Knowledge {
    list: Option<Rc<List>>,
    /// The history of each reference, by its scenario and seed.
    references: BTreeMap<(ScenarioPlan, u64), Option<History>>,
    /// The ruling on each scenario, hash of a history and number of faults.
    rulings: BTreeMap<(ScenarioPlan, u64, usize), Ruling>,
    pub(crate) n_scenarios: u64,
    /// The number of the search's executions on which the oracle has no verdict.
    pub(crate) n_undecided: u64,
    /// The reason why a smaller scenario may fail too.
    pub(crate) shrinking_cut: Option<LimitReached>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ruling {
    Passes,
    Fails(Violation),
    Unknown,
    /// The calls go on if they get more time.
    NeedsLongerTimeout,
}

impl Oracle<'_> {
    /// Returns the test's list, unless it is that of a newer library.
    pub(crate) fn list(&mut self) -> Option<Rc<List>> {
        if self.scenarios.list.is_none() {
            self.scenarios.list = self.runs.server.shared().list.read().map(Rc::new);
        }
        self.scenarios.list.clone()
    }

    /// Returns `true` if a saved scenario has an operation that the list has lost.
    pub(crate) fn lacks_operation(&mut self, run: &Run) -> bool {
        let mut calls = run.scenario().calls().iter();
        calls.any(|call| {
            self.list()
                .is_none_or(|list| list.name(call.operation).is_none())
        })
    }

    /// Gives the last execution the ending that its scenario deserves. Returns `None` if the time is up.
    pub(crate) fn judge_scenario(&mut self, mut run: Run, recording: Recording) -> Option<Run> {
        let Some(list) = run.has_come_to_rest().then(|| self.list()).flatten() else {
            return Some(run);
        };
        // A lock that is taken twice hangs in each reference too. With a kept guard, that is the scenario's doing.
        let history = run.history();
        if run.outcome.cycle >= Certainty::Likely
            && history.records.iter().all(|record| record.n_kept == 0)
        {
            return Some(run);
        }
        run.outcome.cycle = Certainty::None;

        let (key, work) = (
            (
                run.schedule.plan.scenario,
                digest(&history),
                run.injected_faults.len(),
            ),
            self.runs.work,
        );
        let ruling = match self.scenarios.rulings.get(&key) {
            Some(known) => *known,
            None => self.rule(&list, &run)?,
        };
        self.scenarios.rulings.insert(key, ruling);
        let scenario_run = run.scenario_run.as_mut()?;
        run.ending = match ruling {
            Ruling::NeedsLongerTimeout => return self.execute(&with_long_timeout(&run), recording),
            Ruling::Passes | Ruling::Unknown => Ending::Passed,
            Ruling::Fails(violation) => {
                scenario_run.violation =
                    Some((violation, violation.message(&list, &key.0.calls, &history)));
                match violation.kind {
                    ViolationKind::Wait => Ending::Deadlock,
                    ViolationKind::Result => Ending::Failed(PANIC_CODE),
                }
            }
        };
        scenario_run.is_undecided = ruling == Ruling::Unknown;

        // The caller may read the output and the shared memory of the last execution.
        let is_read = run.ending != Ending::Passed
            || recording != Recording::Off
            || !run.schedule.plan.faults.kinds.is_empty();
        if is_read && self.runs.work > work {
            self.runs.execute(&run.schedule, recording)?;
        }
        Some(run)
    }

    /// Returns `true` if an execution's calls get further when they are awaited for longer.
    pub(crate) fn needs_longer_timeout(&mut self, run: &Run) -> Option<bool> {
        if run
            .scenario_run
            .as_ref()
            .is_none_or(|scenario_run| !scenario_run.log.timed_out_early)
        {
            return Some(false);
        }
        let longer = self.runs.execute(&with_long_timeout(run), Recording::Off)?;
        Some(longer.ending != Ending::Deadlock || longer.history().records != run.history().records)
    }

    fn rule(&mut self, list: &List, run: &Run) -> Option<Ruling> {
        let mut plan = Plan {
            granularity: Granularity::Operations,
            limit_shift: LIMIT_SHIFT,
            work_max: work_of(self.runs.settings),
            scenario: run.schedule.plan.scenario,
            ..Plan::default()
        };
        let mut verdict = self.ask_oracle(list, run, plan)?;
        if matches!(verdict, Verdict::Fails(_) | Verdict::FailsIfRetryReturns(_)) {
            if self.needs_longer_timeout(run)? {
                return Some(Ruling::NeedsLongerTimeout);
            }
            // The type may draw on chance, as for the keys of its hashes.
            (plan.seed, plan.scenario.has_long_timeout) = (run.schedule.plan.seed, true);
            verdict = self.ask_oracle(list, run, plan)?;
        }
        Some(match verdict {
            Verdict::Fails(violation) => Ruling::Fails(violation),
            Verdict::FailsIfRetryReturns(violation)
                if self.retry_returns(run, violation.call_idx)? =>
            {
                Ruling::Fails(violation)
            }
            Verdict::Passes | Verdict::FailsIfRetryReturns(_) => Ruling::Passes,
            Verdict::Unknown => Ruling::Unknown,
        })
    }

    fn ask_oracle(&mut self, list: &List, run: &Run, mut plan: Plan) -> Option<Verdict> {
        let mut has_time = true;
        let judge = if run.injected_faults.is_empty() {
            script::judge
        } else {
            script::judge_after_fault
        };
        let verdict = judge(list, run.scenario(), &run.history(), &mut |calls| {
            plan.scenario.calls = *calls;
            let key = (plan.scenario, plan.seed);
            if !self.scenarios.references.contains_key(&key) {
                let reference = self.runs.execute(&Schedule::of(plan), Recording::Off);
                has_time &= reference.is_some();
                let reference = reference?;
                let history = reference.has_come_to_rest().then(|| reference.history());
                self.scenarios.references.insert(key, history);
            }
            self.scenarios.references[&key]
        });
        has_time.then_some(verdict)
    }

    fn retry_returns(&mut self, run: &Run, call_idx: usize) -> Option<bool> {
        let mut schedule = run.schedule.clone();
        schedule.plan.scenario.retried = Some(call_idx);
        let retried = self.runs.execute(&schedule, Recording::Off)?;
        Some(retried.history().records[call_idx].state == State::Returned)
    }
}

pub(crate) fn digest(history: &History) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(history)
}

fn with_long_timeout(run: &Run) -> Schedule {
    let mut schedule = run.schedule.clone();
    schedule.plan.scenario.has_long_timeout = true;
    schedule
}
