//! The results of runs: their verdicts, their reports, and the merging of shards.

pub(crate) mod concern;
pub(crate) mod merge;
pub(crate) mod model_report;
pub(crate) mod model_run;
pub(crate) mod order_assumption;
pub(crate) mod part;
pub(crate) mod set_aside;
