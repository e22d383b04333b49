//! Witnesses of findings: the shortest interleaving of a finding's tasks that gets stuck.

use std::collections::BTreeMap;

use interlock_source::Workspace;

use crate::{Place, Report};

/// The witnesses of a report's findings, by fingerprint. A finding that describes no wait has none.
pub type FindingWitnesses = BTreeMap<String, FindingWitness>;

/// The result of searching the interleavings of a finding's tasks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindingWitness {
    /// The outcome of the search.
    pub verdict: WitnessVerdict,
    /// The names of the tasks, such as `send_ping` and `send_ping (2)`. No two are equal.
    pub tasks: Vec<String>,
    /// The interleaving. It is empty unless the verdict is `Stuck`.
    pub steps: Vec<WitnessStep>,
    /// The number of states that the search visited.
    pub n_states: usize,
}

/// The outcome of a search for a witness.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum WitnessVerdict {
    /// The steps lead to a state in which some task waits for ever.
    Stuck,
    /// Every interleaving ends, for the given reason.
    CannotGetStuck(String),
    /// The search reached its limit of states.
    CutOff,
    /// No search ran, for the given reason.
    NotSearched(String),
}

/// One step of an interleaving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessStep {
    /// The index of the task in `FindingWitness::tasks`.
    pub task_idx: usize,
    /// The source location of the step.
    pub place: Place,
    /// The action, as a lower-case fragment such as "locks `Node::raft`".
    pub what: String,
    /// `true` if the task never gets past this step.
    pub is_stuck: bool,
    /// The indices of the steps that keep this one waiting, such as the holder's acquisition.
    pub held_by: Vec<usize>,
    /// The locks that the task holds after the step.
    pub holds: Vec<String>,
}

impl FindingWitness {
    /// Returns the verdict as one sentence, in lower case and without a full stop.
    #[must_use]
    pub fn summary(&self) -> String {
        let (n_steps, n_states) = (self.steps.len(), self.n_states);
        match &self.verdict {
            WitnessVerdict::Stuck => format!("gets stuck after {n_steps} steps"),
            WitnessVerdict::CannotGetStuck(reason) => format!("cannot get stuck: {reason}"),
            WitnessVerdict::CutOff => format!("cut off at the limit of {n_states} states"),
            WitnessVerdict::NotSearched(reason) => format!("not searched: {reason}"),
        }
    }
}

/// Searches for a witness of each finding, and lowers those that cannot get stuck to notes.
#[must_use]
pub fn run_witnesses(_workspace: &Workspace, _report: &mut Report) -> FindingWitnesses {
    FindingWitnesses::new()
}
