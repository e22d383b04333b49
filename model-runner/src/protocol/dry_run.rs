//! The line `dry_run`, with the facts of a test's first execution (`scheduler/src/search/strategies/dry_run.rs`).

use serde::Deserialize;

/// The facts by which tests and pairs are chosen.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(crate) struct DryRun {
    pub(crate) passed: bool,
    /// `true` if the execution has failed, and was not merely cut.
    pub(crate) failed: bool,
    /// The cost of the execution, at about a microsecond for each unit.
    pub(crate) work: u64,
    /// `true` if the test started a thread or task, or joined futures.
    pub(crate) concurrent: bool,
    /// `true` if the test dealt with other processes, whose code is not seen.
    pub(crate) has_processes: bool,
    /// `true` if the test draws scenarios, of which only a few have run.
    pub(crate) has_scenarios: bool,
    /// The indices of the changed functions that were entered.
    pub(crate) entered: Vec<usize>,
    /// The crates under test.
    pub(crate) crates: Vec<String>,
    /// The resources, in the order of their first uses.
    pub(crate) uses: Vec<Use>,
    /// `true` if there were too many to list.
    pub(crate) has_more_uses: bool,
}

/// The ways in which a test has used a resource.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub(crate) struct Use {
    pub(crate) resource: Resource,
    pub(crate) reads: bool,
    /// `true` if the test added to it or subtracted from it.
    pub(crate) counts: bool,
    /// `true` if the test changed it in any other way, or locked it for writing.
    pub(crate) writes: bool,
    pub(crate) unlocks: u32,
}

/// A thing that all tests of one process have in common.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Resource {
    /// A static, by an address in the binary's file.
    Address(u64),
    /// A static, by its path.
    Static(String),
    Variable(String),
    /// The current directory.
    Directory,
    File(String),
    /// A program that no test has started, by its address.
    Server(String),
}
