//! The scenario in which a test of `interlock-scenarios` has failed (`scheduler/src/search/triage/scenario.rs`).

use serde::Deserialize;

use super::failure::FailureKind;
use super::story::words;
use crate::protocol::faults::Fault;

/// The calls of a failing execution.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Scenario {
    /// The constructor's argument.
    pub size: u32,
    /// The names of the threads.
    pub threads: Vec<String>,
    /// The calls that were made, by group and thread.
    pub calls: Vec<ScenarioCall>,
    /// The arguments of `run_only` that repeat the scenario.
    pub lines: Vec<String>,
    /// The source of a test with that call, if the user's test could be copied.
    pub test: Option<String>,
    /// `false` if the test names this scenario itself.
    pub drawn: bool,
}

/// One call of a scenario.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct ScenarioCall {
    /// The number of the call's group. The threads of a group run together, after the group before.
    pub group: usize,
    /// The position of the call's thread.
    pub thread: usize,
    /// The operation's name, with its arguments.
    pub call: String,
    /// The call's state at the failure.
    pub fate: CallFate,
    /// The `Debug` text of the result, unless that is `()`.
    pub result: Option<String>,
}

words! {
    /// The state of a call at the failure.
    CallFate {
        /// It has returned.
        Returned = "returned",
        /// No order of whole calls gives its result.
        WrongResult = "wrong-result",
        /// Its future was dropped.
        Cancelled = "cancelled",
        /// It has panicked.
        Panicked = "panicked",
        /// It waits for ever, and should not.
        Stuck = "stuck",
        /// It waits, perhaps rightly.
        Waiting = "waiting",
        /// The failure came before its end.
        Running = "running",
    }
}

/// A failure that the search has found after the first.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct FurtherFailure {
    /// The way in which it has failed.
    pub kind: FailureKind,
    /// The same in words.
    pub message: String,
    /// Its scenario, if it has one and the constructor has not failed.
    pub scenario: Option<Scenario>,
    /// The injected faults.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// See [`Failure::fingerprints`](super::failure::Failure::fingerprints).
    #[serde(default)]
    pub fingerprints: Vec<u32>,
}
