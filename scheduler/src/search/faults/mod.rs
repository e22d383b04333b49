//! The search with faults, and the verdict on an execution in which one was injected. Each kind of fault
//! adds its [`Rules`].
//!
//! Only `stages`, `observer` and `account` see executions. The rules are functions of a `record`.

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
mod stages;
#[cfg(test)]
mod tests;
mod verdict;

pub(super) use account::{Account, injected_faults_to_json, message_lines};
use evidence::Evidence;
pub(super) use observer::judge;
pub(super) use verdict::Verdict;

use super::places::{Locations, Place};
use crate::faults::{Fact, FaultKind, InjectedFault, Point};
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

/// The reason why an execution with a fault is a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    Hang,
    /// A background thread or task has died, and nobody has noticed.
    Died,
    /// A task that ends without the fault never does.
    Stranded,
    Crash,
    /// A test that tolerates faults has failed.
    Assertion,
}

/// A thread or task that a fault has harmed.
#[derive(Clone, Debug)]
pub(super) struct Victim {
    pub(super) harm: Harm,
    pub(super) actor: Actor,
    /// The line at which it has died or waits.
    pub(super) place: Option<Place>,
    /// The failure's message, without that line.
    pub(super) text: String,
}

/// A consequence of a fault that may be a bug.
#[derive(Clone, Debug)]
pub(super) struct FaultNote {
    /// The protocol's id. A test gets one note for each id and place.
    id: &'static str,
    place: Option<Place>,
    text: String,
}

/// Says what a fault did, without its line.
pub(super) fn describe(injected_fault: &InjectedFault) -> String {
    rules(injected_fault.fault.kind).describe(injected_fault)
}

fn rules(kind: FaultKind) -> &'static dyn Rules {
    match kind {
        FaultKind::Io => &io::Io,
        FaultKind::Cancel => &cancel::Cancel,
        FaultKind::Capacity => &capacity::Capacity,
    }
}
