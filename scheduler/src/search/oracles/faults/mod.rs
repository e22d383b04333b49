//! The verdict on an execution in which one was injected. Each kind of fault
//! adds its [`Rules`].
//!
//! Only `observer` and `account` see executions. The rules are functions of a `record`.

mod account;
mod cancel;
mod capacity;
mod deaths;
mod evidence;
mod hangs;
mod io;
mod observer;
mod record;
mod reset;
#[cfg(test)]
mod tests;
mod verdict;

pub(crate) use account::{Account, injected_faults_to_json, message_lines};
use evidence::Evidence;
pub(crate) use observer::judge;

use crate::faults::{Fact, FaultKind, InjectedFault, Point};
use crate::search::base::places::Locations;
use crate::search::executor::fault_verdict::{FaultNote, Victim};
use crate::shared::Actor;

/// The knowledge of one kind of fault. Evidence is only shown to the kinds that were injected.
trait Rules {
    /// Says what a fault did, without its line.
    fn describe(&self, injected_fault: &InjectedFault) -> String;

    /// Returns `false` if a fault at this point could say nothing about the code under test.
    fn is_worth_trying(&self, _locations: &Locations, _point: &Point) -> bool {
        true
    }

    /// Returns `true` if the evidence must have a history and a baseline, although the test has ended.
    fn needs_trace(&self, _facts: &[Fact]) -> bool {
        false
    }

    /// Returns the parts of the test that were told of the fault.
    fn handed_to(&self, _evidence: &Evidence<'_>) -> Vec<Actor> {
        Vec::new()
    }

    /// Returns `true` if a hang is the test's own doing.
    fn excuses_hang(&self, _evidence: &Evidence<'_>) -> bool {
        false
    }

    /// Returns a thread or task whose fate is a failure, however the test has ended.
    fn victim(&self, _evidence: &Evidence<'_>) -> Option<Victim> {
        None
    }

    /// Returns the notes on an execution that is no failure.
    fn notes(&self, _evidence: &Evidence<'_>) -> Vec<FaultNote> {
        Vec::new()
    }
}

/// Says what a fault did, without its line.
pub(crate) fn describe(injected_fault: &InjectedFault) -> String {
    rules(injected_fault.fault.kind).describe(injected_fault)
}

fn rules(kind: FaultKind) -> &'static dyn Rules {
    match kind {
        FaultKind::Io => &io::Io,
        FaultKind::Cancel => &cancel::Cancel,
        FaultKind::Capacity => &capacity::Capacity,
    }
}
