//! The model runner. It builds and lists models (tests that run under a model checker), runs each
//! in its own process, and judges the results. It also merges the results of a run that was split
//! across machines.
//!
//! The module `protocol` describes how the runner talks to these processes. Loom and shuttle
//! appear only in the manifests that `overlay` generates.
//!
//! A *model* is a test for a model checker, and a *twin* reruns it with a bug put back.
//! `model-runner` finds the test targets (`suite`), builds them (`build`) and lists their models
//! (`discover`). Each model and twin runs as a child process (`run`, `child`). The child reads its
//! request from the environment and appends JSON lines to a file (protocol). Those lines and the
//! exit status make the verdict (`transcript`). For a failure, `annotate` asks the analyser which
//! lock each step uses.
//!
//! `model list` gets a target's tests from `declared_tests` in `source-model`, and builds the
//! target only if its source does not settle them (`listing`). `set_aside` decides which tests are
//! no models.

mod build;
mod collect;
mod compat;
mod discover;
mod process;
mod protocol;
mod results;
mod run;
mod stand_ins;
mod suite;

pub use build::BuildError;
pub use build::instrument::{InstrumentError, instrument};
pub use build::wrapper::run_as_compiler;
pub use collect::discover;
pub use collect::listing::{ListEvent, list};
#[expect(deprecated, reason = "the former name stays exported")]
pub use compat::Part;
#[doc(hidden)]
pub use compat::Told;
pub use compat::{
    ConcernOptions, Concerns, Failure, FailureStep, HolderAt, LintConcerned, ModelReport, ModelRun,
    RunEvent, Runs, StepRow, Verdict, describe_all, merge, replay, run_all, run_without_twins,
};
pub use discover::{Discovery, EmptyBinary, FoundModel, ModelId, matching};
pub use protocol::bound::{Bound, BoundDone, Counted};
pub use protocol::replay_token::ReplayToken;
pub use protocol::shard::Shard;
pub use protocol::step::MadeAt;
pub use protocol::verdict::Judgement;
pub use protocol::{Description, SearchPlan, Twin};
pub use results::model_report::{ModelCommand, ModelCounts};
pub use results::set_aside::SetAside;
pub use results::shard_results::{PartError, ShardResults};
pub use run::RunOptions;
pub use run::test_run::{TestBinaries, TestVerdict};
pub use stand_ins::{Overlay, OverlayError, OverlayLibrary, OverlayRequest, overlay};
pub use suite::cargo_flags::BuildOptions;
pub use suite::instrumented::Instrumentation;
pub use suite::platform::can_instrument;
pub use suite::test_target::TestTarget;
pub use suite::{ModelKind, ModelWorkspace, OverlaidFrom, Suite, SuiteError, SuiteRequest, suites};

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::build::canary::Canary;
    pub use crate::build::instrument::instrument_in;
    pub use crate::build::instrument::lacks_scheduler;
    pub use crate::build::recording::private_steps::StepPlan;
    pub use crate::build::recording::{
        RECORD_VARIABLE, RecordedBuild, TESTS_VARIABLE, built_programs,
    };
    pub use crate::build::shared_folder::SharedFolder;
    pub use crate::build::wrapper::run_as_wrapper;
    pub use crate::collect::discover_tests;
    pub use crate::collect::programs::OrdinaryBuild;
    pub use crate::discover::guidance::Guidance;
    pub use crate::process::interrupt::{catch_interrupt, is_interrupted};
    pub use crate::process::late_builds::guard_late_builds;
    pub use crate::process::notice::{FileNotice, on_file_notice};
    pub use crate::process::temporary_copy::{TEMPORARY_COPY_MARKER, take_stopped_build};
    pub use crate::protocol::abridge::StepRow;
    pub use crate::protocol::accepted_failure::{AcceptedFailure, FailureClass, UNAVOIDABLE};
    pub use crate::protocol::exploration::Exploration;
    pub use crate::protocol::failure::{Diagnosis, Failure, FailureKind, RelatedLint, UNSCHEDULED};
    pub use crate::protocol::faults::{
        Fault, FaultCount, FaultKind, FaultKinds, FaultNote, FaultSearch, has_faults,
    };
    pub use crate::protocol::note::{Note, NoteKind};
    pub use crate::protocol::replay_token::{has_joint_build, has_optimised_build};
    pub use crate::protocol::scenario::{CallFate, FurtherFailure, Scenario, ScenarioCall};
    pub use crate::protocol::shard::ShardGap;
    pub use crate::protocol::step::{FailureStep, HolderAt, ObjectKind, StepKind, mode_name};
    pub use crate::protocol::subject::{PAIR_SEPARATOR, PROGRAM_PREFIX, Subject, tests_of_pair};
    pub use crate::protocol::verdict::{CutReason, Verdict};
    pub use crate::results::annotate::{Annotator, AnnotatorOptions, StaticFacts};
    pub use crate::results::merge::merge;
    pub use crate::results::model_report::ModelReport;
    pub use crate::results::model_run::ModelRun;
    pub use crate::results::test_result::{TestOutcome, TestResult, Unexplored};
    pub use crate::run::dry_run::{Reach, ReachingTest};
    pub use crate::run::explore::{ExploreEvent, ExploreOptions, TestLimits, explore};
    pub use crate::run::pairs::{PairCounts, PairSearch};
    pub use crate::run::replay::{Debugger, ReplaySteps, Replayed, replay_test};
    pub use crate::run::sequence::SerialRuns;
    pub use crate::run::updates::{CargoTest, keep_updates};
    pub use crate::run::{
        RunEvent, Runs, describe_all, replay, run_all, run_in_rounds, run_without_twins,
    };
    pub use crate::stand_ins::overlay_with;
    pub use crate::suite::cargo_flags::{CargoFlags, UsersSelection};
    pub use crate::suite::instrumented::PrivateRuns;
    pub use crate::suite::platform::SCHEDULED_PLATFORMS;
    pub use crate::suite::target_filter::{TargetFilter, TargetKind};
    pub use interlock_waits::internal::Mode as LockMode;

    /// The story of a failure.
    pub mod story {
        pub use crate::protocol::story::{
            Action, Actor, ActorKind, Awaited, Fate, IoVerb, Object, Peer, Quote, Race, Site, Step,
            Story, Stuck,
        };
    }
}

/// Returns `true` if the memory of a model's process can be monitored on this system.
#[must_use]
pub fn watches_memory() -> bool {
    process::WATCHES_MEMORY
}
