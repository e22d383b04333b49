//! The ending of a scenario's execution. A call may rightly wait for ever, and a result may be wrong without
//! a panic, so the oracle decides. Its references are executions of their own, which nobody else sees.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::rc::Rc;

use super::LIMIT_SHIFT;
use crate::execution::PANIC_CODE;
use crate::json::Value;
use crate::script::{self, History, List, Scenario, State, Verdict, Violation, ViolationKind};
use crate::search::budget::work_of;
use crate::search::probe_budget::LimitReached;
use crate::search::runs::{Ending, Run, Runs};
use crate::search::token::Schedule;
use crate::shared::{
    Actor, Certainty, Granularity, Plan, Recording, ScenarioLog, ScenarioPlan, Shared,
};

/// All that is known of a test's scenarios.
#[derive(Default)]
pub(in crate::search) struct Knowledge {
    list: Option<Rc<List>>,
    /// The history of each reference, by its scenario and seed.
    references: BTreeMap<(ScenarioPlan, u64), Option<History>>,
    /// The ruling on each scenario, hash of a history and number of faults.
    rulings: BTreeMap<(ScenarioPlan, u64, usize), Ruling>,
    pub(in crate::search) n_scenarios: u64,
    /// The number of the search's executions on which the oracle has no verdict.
    pub(in crate::search) n_undecided: u64,
    /// The reason why a smaller scenario may fail too.
    pub(in crate::search) shrinking_cut: Option<LimitReached>,
    /// The reports of the failures after the first.
    pub(in crate::search) further_failures: Vec<Value>,
    /// `true` if the search for those was cut short.
    pub(in crate::search) may_have_further_failures: bool,
}

/// The scenario of a finished execution.
#[derive(Clone, Default)]
pub(in crate::search) struct ScenarioRun {
    pub(super) log: ScenarioLog,
    /// The call that no reference explains, with the failure's message.
    pub(in crate::search) violation: Option<(Violation, String)>,
    pub(super) is_undecided: bool,
    /// The thread or task that has panicked last.
    pub(super) panicker: Option<Actor>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ruling {
    Passes,
    Fails(Violation),
    Unknown,
    /// The calls go on if they get more time.
    NeedsLongerTimeout,
}

impl ScenarioRun {
    /// Returns `true` for a thread that makes the scenario's calls.
    pub(in crate::search) fn is_caller(&self, actor: Actor) -> bool {
        matches!(actor, Actor::Thread(thread @ 1..) if self.log.threads.contains(&thread))
    }

    /// Returns `true` if the constructor has returned, and a call has been made.
    pub(in crate::search) fn has_begun(&self) -> bool {
        self.log.history != History::default()
    }

    pub(in crate::search) fn of(shared: &Shared) -> ScenarioRun {
        let panic = shared
            .faults
            .facts
            .iter()
            .rfind(|fact| fact.kind.is_panic());
        ScenarioRun {
            log: shared.scenario,
            panicker: panic.map(|panic| panic.actor),
            ..ScenarioRun::default()
        }
    }
}

impl Run {
    pub(in crate::search) fn violation(&self) -> Option<&(Violation, String)> {
        self.scenario_run.as_ref()?.violation.as_ref()
    }

    /// Returns the thread whose wait is the failure of a hang.
    pub(in crate::search) fn main_waiter(&self) -> Actor {
        let in_scenario = self.scenario_run.as_ref().and_then(|scenario_run| {
            let violating = scenario_run
                .violation
                .as_ref()
                .map(|(violation, _)| violation.call_idx);
            let call_idx =
                violating.or(scenario_run.log.history.calls_in(State::Running).next())?;
            Some(scenario_run.log.threads[usize::from(self.scenario().calls()[call_idx].thread)])
        });
        Actor::Thread(in_scenario.unwrap_or(self.outcome.test_thread))
    }

    pub(in crate::search) fn scenario(&self) -> &Scenario {
        &self.schedule.plan.scenario.calls
    }

    pub(super) fn history(&self) -> History {
        self.scenario_run
            .as_ref()
            .map_or_else(History::default, |scenario_run| scenario_run.log.history)
    }

    /// Returns `true` if the scenario's calls have all ended or come to rest.
    fn has_come_to_rest(&self) -> bool {
        self.scenario_run
            .as_ref()
            .is_some_and(|scenario_run| scenario_run.has_begun())
            && matches!(self.ending, Ending::Passed | Ending::Deadlock)
    }
}

impl Runs<'_> {
    /// Returns the test's list, unless it is that of a newer library.
    pub(super) fn list(&mut self) -> Option<Rc<List>> {
        if self.scenarios.list.is_none() {
            self.scenarios.list = self.server.shared().list.read().map(Rc::new);
        }
        self.scenarios.list.clone()
    }

    /// Returns `true` if a saved scenario has an operation that the list has lost.
    pub(in crate::search) fn lacks_operation(&mut self, run: &Run) -> bool {
        let mut calls = run.scenario().calls().iter();
        calls.any(|call| {
            self.list()
                .is_none_or(|list| list.name(call.operation).is_none())
        })
    }

    /// Gives the last execution the ending that its scenario deserves. Returns `None` if the time is up.
    pub(in crate::search) fn judge_scenario(
        &mut self,
        mut run: Run,
        recording: Recording,
    ) -> Option<Run> {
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
            self.work,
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
        if is_read && self.work > work {
            self.execute_unjudged(&run.schedule, recording)?;
        }
        Some(run)
    }

    /// Returns `true` if an execution's calls get further when they are awaited for longer.
    pub(super) fn needs_longer_timeout(&mut self, run: &Run) -> Option<bool> {
        if run
            .scenario_run
            .as_ref()
            .is_none_or(|scenario_run| !scenario_run.log.timed_out_early)
        {
            return Some(false);
        }
        let longer = self.execute_unjudged(&with_long_timeout(run), Recording::Off)?;
        Some(longer.ending != Ending::Deadlock || longer.history().records != run.history().records)
    }

    fn rule(&mut self, list: &List, run: &Run) -> Option<Ruling> {
        let mut plan = Plan {
            granularity: Granularity::Operations,
            limit_shift: LIMIT_SHIFT,
            work_max: work_of(self.settings),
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
                let reference = self.execute_unjudged(&Schedule::of(plan), Recording::Off);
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
        let retried = self.execute_unjudged(&schedule, Recording::Off)?;
        Some(retried.history().records[call_idx].state == State::Returned)
    }
}

pub(super) fn digest(history: &History) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(history)
}

fn with_long_timeout(run: &Run) -> Schedule {
    let mut schedule = run.schedule.clone();
    schedule.plan.scenario.has_long_timeout = true;
    schedule
}
