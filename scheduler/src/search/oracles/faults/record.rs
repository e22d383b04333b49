//! The input of the verdict on a fault. It is plain data, so a test can write it down.

use super::cancel::FinalState;
use crate::cancel::Control;
use crate::faults::{Fact, FaultKind, InjectedFault};
use crate::search::base::places::Locations;
use crate::search::executor::run::Ending;
use crate::shared::Actor;
use crate::trace::Entry;

/// An execution in which a fault was injected, and the control runs that the rules have asked for.
pub(super) struct Record<'a> {
    pub(super) run: &'a Observation,
    pub(super) controls: &'a [(ControlRun, Observation)],
    /// The meaning of each of their addresses.
    pub(super) locations: &'a Locations,
}

/// A further execution of the same schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ControlRun {
    Faultless,
    FaultlessTraced,
    Traced,
    Cancel(Control),
    Repeated,
}

/// All that the rules know of one execution.
#[derive(Clone)]
pub(super) struct Observation {
    pub(super) ending: Ending,
    /// The actor that runs the test's function.
    pub(super) main: Actor,
    pub(super) is_tolerated: bool,
    pub(super) has_cycle: bool,
    /// `true` if the execution has used up its budget.
    pub(super) is_cut: bool,
    /// `true` if the ending may be due to the scheduler.
    pub(super) is_at_limit: bool,
    pub(super) injected_faults: Vec<InjectedFault>,
    pub(super) facts: Vec<Fact>,
    /// `true` if some facts found no room.
    pub(super) lacks_facts: bool,
    /// The trace, if one was written and had room. Its calls are offsets from `start_of_code`.
    pub(super) trace: Option<Vec<Entry>>,
    pub(super) start_of_code: usize,
    pub(super) cancel: FinalState,
}

impl<'a> Record<'a> {
    /// Returns the result of a control run, or else the request for it.
    pub(super) fn control(&self, wanted: ControlRun) -> Result<&'a Observation, ControlRun> {
        let found = self.controls.iter().find(|(control, _)| *control == wanted);
        found.map(|(_, observation)| observation).ok_or(wanted)
    }
}

impl Observation {
    pub(super) fn has_injected(&self, kind: FaultKind) -> bool {
        self.injected_faults
            .iter()
            .any(|injected_fault| injected_fault.fault.kind == kind)
    }

    pub(super) fn has_shrunk(&self) -> bool {
        self.has_injected(FaultKind::Capacity)
    }

    pub(super) fn has_background_panic(&self) -> bool {
        let mut facts = self.facts.iter();
        facts.any(|fact| fact.kind.is_panic() && fact.actor != self.main)
    }

    /// Returns every address of code that a rule may ask about.
    pub(super) fn addresses(&self) -> impl Iterator<Item = usize> {
        let points = self
            .injected_faults
            .iter()
            .map(|injected_fault| &injected_fault.point.stack);
        let stacks = points.chain(self.facts.iter().map(|fact| &fact.stack));
        let entries = self.trace.iter().flatten();
        let offsets = entries.flat_map(|entry| entry.calls.iter().take_while(|call| **call != 0));
        let tasks = self.cancel.tasks.iter();
        stacks
            .flat_map(|stack| stack.iter().copied())
            .chain(offsets.map(|offset| self.start_of_code + *offset as usize))
            .chain(tasks.flat_map(|task| [task.spawn, task.position.call]))
            .chain([self.cancel.main.call])
    }
}
