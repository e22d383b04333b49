//! The model runner. It builds models as tests, lists them, runs each in its own process, judges
//! the results, and merges the results of shards.
//!
//! The contract with the processes is `docs/model-protocol.md`. Only the overlay's manifests know
//! about loom or shuttle.

mod bound;
mod build;
mod capture;
mod child;
mod concern;
mod deprecated;
mod discover;
mod merge;
mod model_report;
mod model_run;
mod overlay;
mod part;
mod process;
mod protocol;
mod replay_token;
mod run;
mod shard;
mod steps;
mod suite;
mod verdict;

pub use bound::{Bound, BoundDone, Counted};
pub use build::{BuildError, BuildOptions};
pub use concern::{ConcernOptions, Concerns};
pub use deprecated::*;
pub use discover::{Discovery, EmptyBinary, FoundModel, ModelId, discover, matching};
pub use merge::merge;
pub use model_report::{ModelCommand, ModelCounts, ModelReport};
pub use model_run::ModelRun;
pub use overlay::{OverlaidFrom, Overlay, OverlayError, OverlayLibrary, OverlayRequest, overlay};
pub use part::{PartError, ShardResults};
pub use protocol::{
    Description, Failure, FailureStep, HolderAt, LintConcerned, MadeAt, SearchPlan, Twin,
};
pub use replay_token::ReplayToken;
pub use run::{RunEvent, RunOptions, Runs, describe_all, replay, run_all};
pub use shard::Shard;
pub use steps::StepRow;
pub use suite::{ModelKind, ModelWorkspace, Suite, SuiteError, SuiteRequest, suites};
pub use verdict::{Judgement, Verdict};

/// Returns `true` if the memory of a model's process can be monitored on this system.
#[must_use]
pub fn watches_memory() -> bool {
    process::WATCHES_MEMORY
}
