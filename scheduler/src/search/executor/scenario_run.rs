//! The calls that an execution of a scenario has made, and their results.

use super::run::{Ending, Run};
use crate::script::{History, Scenario, State, Violation};
use crate::shared::{Actor, ScenarioLog, Shared};

/// The scenario of a finished execution.
#[derive(Clone, Default)]
pub(crate) struct ScenarioRun {
    pub(crate) log: ScenarioLog,
    /// The call that no reference explains, with the failure's message.
    pub(crate) violation: Option<(Violation, String)>,
    pub(crate) is_undecided: bool,
    /// The thread or task that has panicked last.
    pub(crate) panicker: Option<Actor>,
}

impl ScenarioRun {
    /// Returns `true` for a thread that makes the scenario's calls.
    pub(crate) fn is_caller(&self, actor: Actor) -> bool {
        matches!(actor, Actor::Thread(thread @ 1..) if self.log.threads.contains(&thread))
    }

    /// Returns `true` if the constructor has returned, and a call has been made.
    pub(crate) fn has_begun(&self) -> bool {
        self.log.history != History::default()
    }

    pub(crate) fn of(shared: &Shared) -> ScenarioRun {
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
    pub(crate) fn violation(&self) -> Option<&(Violation, String)> {
        self.scenario_run.as_ref()?.violation.as_ref()
    }

    /// Returns the thread whose wait is the failure of a hang.
    pub(crate) fn main_waiter(&self) -> Actor {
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

    pub(crate) fn scenario(&self) -> &Scenario {
        &self.schedule.plan.scenario.calls
    }

    pub(crate) fn history(&self) -> History {
        self.scenario_run
            .as_ref()
            .map_or_else(History::default, |scenario_run| scenario_run.log.history)
    }

    /// Returns `true` if the scenario's calls have all ended or come to rest.
    pub(crate) fn has_come_to_rest(&self) -> bool {
        self.scenario_run
            .as_ref()
            .is_some_and(|scenario_run| scenario_run.has_begun())
            && matches!(self.ending, Ending::Passed | Ending::Deadlock)
    }
}
