//! The handling of a failure: its simplification, its report and its replay.

pub(super) mod accepted_races;
pub(super) mod failure;
pub(super) mod follow;
pub(super) mod further;
pub(super) mod nearby;
pub(super) mod one_thread;
mod pasted_test;
mod race_fingerprints;
pub(super) mod replay;
pub(super) mod scenario;
pub(super) mod simplify;
mod task_order;
