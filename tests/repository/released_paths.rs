//! The paths that 09bd164 re-exports from other crates, which `cargo semver-checks` cannot follow.
//! This file stops compiling if one of them goes away.
#![allow(unused_imports, deprecated, reason = "the imports are the test")]

use interlock_claims::models::{
    Bound, BoundDone, BuildError, BuildOptions, ConcernOptions, Concerns, Counted, Description,
    Discovery, EmptyBinary, Failure, FailureStep, FoundModel, HolderAt, InstrumentError,
    Instrumentation, Judgement, LintConcerned, ListEvent, MadeAt, ModelCommand, ModelCounts,
    ModelId, ModelKind, ModelReport, ModelRun, ModelWorkspace, OverlaidFrom, Overlay, OverlayError,
    OverlayLibrary, OverlayRequest, PartError, ReplayToken, RunEvent, RunOptions, Runs, SearchPlan,
    SetAside, Shard, ShardResults, StepRow, Suite, SuiteError, SuiteRequest, TestBinaries,
    TestTarget, TestVerdict, Twin, Verdict, can_instrument, describe_all, discover, instrument,
    list, matching, merge, overlay, replay, run_all, run_as_compiler, run_without_twins, suites,
    watches_memory, *,
};
use interlock_lockgraph::program::Wait;
