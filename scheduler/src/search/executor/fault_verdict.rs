//! The result of an execution in which a fault was injected. `oracles/faults` decides it.

use super::run::{Ending, Run};
use crate::faults::FaultKind;
use crate::search::base::places::Place;
use crate::shared::Actor;

/// The meaning of an execution with faults.
#[derive(Clone, Debug)]
pub(crate) enum Verdict {
    /// The way in which the test has ended is a failure.
    Fails(Harm),
    Harms(Victim),
    Survives(Vec<FaultNote>),
    /// The execution has reached a limit, or could not be repeated.
    Unknown,
}

/// The reason why an execution with a fault is a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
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
pub(crate) struct Victim {
    pub(crate) harm: Harm,
    pub(crate) actor: Actor,
    /// The line at which it has died or waits.
    pub(crate) place: Option<Place>,
    /// The failure's message, without that line.
    pub(crate) text: String,
}

/// A consequence of a fault that may be a bug.
#[derive(Clone, Debug)]
pub(crate) struct FaultNote {
    /// The protocol's id. A test gets one note for each id and place.
    pub(crate) id: &'static str,
    pub(crate) place: Option<Place>,
    pub(crate) text: String,
}

impl Harm {
    /// Returns the protocol's id.
    pub(crate) fn id(self) -> &'static str {
        match self {
            Harm::Hang => "hang",
            Harm::Died => "died",
            Harm::Stranded => "stranded",
            Harm::Crash => "crash",
            Harm::Assertion => "assertion",
        }
    }
}

impl Run {
    /// Returns the reason why the execution's faults make it a failure.
    pub(crate) fn harm(&self) -> Option<Harm> {
        match self.verdict.as_ref()? {
            Verdict::Fails(harm) => Some(*harm),
            Verdict::Harms(victim) => Some(victim.harm),
            Verdict::Survives(_) | Verdict::Unknown => None,
        }
    }

    pub(crate) fn victim(&self) -> Option<&Victim> {
        match &self.verdict {
            Some(Verdict::Harms(victim)) => Some(victim),
            _ => None,
        }
    }

    pub(crate) fn has_shrunk(&self) -> bool {
        self.injected_faults
            .iter()
            .any(|injected_fault| injected_fault.fault.kind == FaultKind::Capacity)
    }

    /// Returns `true` if the test has passed, and nothing is noted.
    pub(crate) fn is_unaffected(&self) -> bool {
        self.ending == Ending::Passed
            && match &self.verdict {
                Some(Verdict::Survives(notes)) => notes.is_empty(),
                verdict => verdict.is_none(),
            }
    }

    /// Returns `true` if the test has passed, or has ended in a way that its faults excuse.
    pub(crate) fn is_acceptable(&self) -> bool {
        match &self.verdict {
            Some(verdict) => matches!(verdict, Verdict::Survives(_)),
            None => self.ending == Ending::Passed,
        }
    }
}
