//! The running of single executions, with their budgets and results.

pub(super) mod budget;
pub(super) mod fault_verdict;
pub(super) mod files;
pub(super) mod judge;
pub(super) mod panics;
pub(super) mod run;
pub(super) mod runs;
pub(super) mod scenario_run;
pub(super) mod symptom;
