//! The lints, one per file under `rules/`. Each queries the analysed workspace and pushes findings.
//! None of them prints.

mod compat;
mod driver;
mod explain;
mod findings;
#[expect(clippy::disallowed_methods, reason = "a fix edits the text")]
mod fixes;
mod queries;
mod recorded;
mod rules;

pub use compat::finding::{Finding, Report, Step};
pub use compat::functions::{join_places, may_have_fix, run, run_by_place, run_witnesses};
pub use compat::hang::{Hang, explain_hang};
pub use compat::runs::{FixRun, LineAnswer, WhyRun, fix, why};
pub use driver::baseline::{Baseline, BaselineEntry, BaselineError};
pub use driver::registry::{UnknownLint, find, latest_release, lints, lints_after, subject};
pub use explain::hang::{
    BlockerKind, DetectedCycle, Dump, DumpError, DumpFormat, DumpGap, HangBlocker, HangConfidence,
    HangCycle, HangEdge, HangFrame, HangGuard, HangLock, HangParty, HangState, HangSuspension,
    HangVerdict, HangWait,
};
pub use explain::proof::{ProofGoal, ProofRecord, StuckTask, TaskAt};
pub use explain::rings::inverted_rings;
pub use explain::silence::{Fate, LineQuestion, Lowering};
pub use explain::witness::{FindingWitness, FindingWitnesses, WitnessStep, WitnessVerdict};
pub use findings::config::Config;
pub use findings::context::LintContext;
pub use findings::finding::{Certainty, Level, Place};
pub use findings::lint::normalised_id;
pub use findings::lint::{Lint, Subject};
pub use fixes::{AppliedFix, Fixes, RefusedFix, automatic_fix};

/// Items that only the crates of this workspace use. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::driver::causes::join_callers;
    pub use crate::driver::run::{join_places, run, run_by_place, run_joined, single_cycles};
    pub use crate::driver::shared_suppressions::AcceptedHolders;
    pub use crate::explain::hang::{Hang, explain_hang};
    pub use crate::explain::proof::aims::{SourceLines, locking_lines, waiting_lines};
    pub use crate::explain::silence::observations::observations;
    pub use crate::explain::silence::{LineAnswer, WhyRun, why};
    pub use crate::explain::witness::run_witnesses;
    pub use crate::findings::finding::Finding;
    pub use crate::findings::help::{Help, HelpKind};
    pub use crate::findings::levels::sort_by_harm;
    pub use crate::findings::report::Report;
    pub use crate::findings::step::{Observation, Step, StepKind};
    pub use crate::fixes::{FixRun, fix, may_have_fix};
    pub use crate::recorded::{Joined, Record, RecordError, is_recorded, lock_names};

    // Only the tests use these. As unit tests, they would compile this crate a second time.
    pub use crate::explain::hang::columns::{has_macro, may_call_at};
    pub use crate::explain::hang::named_frames;
    pub use crate::explain::hang::symbol::Symbol;
    pub use crate::findings::allow_comments::read as read_allow_comment;
    pub use crate::queries::words::is_stop_name;
}
