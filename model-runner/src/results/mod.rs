//! The results of runs: their verdicts, their reports, and the merging of shards.

pub(crate) mod annotate;
pub(crate) mod deadlock_lints;
pub(crate) mod meetings;
pub(crate) mod merge;
pub(crate) mod model_report;
pub(crate) mod model_run;
pub(crate) mod set_aside;
pub(crate) mod shard_results;
mod story_of_steps;
mod story_source;
pub(crate) mod test_result;
pub(crate) mod transcript;
