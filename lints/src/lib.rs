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

pub use driver::baseline::{Baseline, BaselineEntry, BaselineError};
pub use driver::registry::{UnknownLint, find, latest_release, lints, lints_after, subject};
pub use driver::run::{join_places, run, run_by_place};
pub use explain::hang::{
    BlockerKind, DetectedCycle, Dump, DumpError, DumpFormat, DumpGap, Hang, HangBlocker,
    HangConfidence, HangCycle, HangEdge, HangFrame, HangGuard, HangLock, HangParty, HangState,
    HangSuspension, HangVerdict, HangWait, explain_hang,
};
pub use explain::proof::{ProofGoal, ProofRecord, StuckTask, TaskAt};
pub use explain::rings::inverted_rings;
pub use explain::silence::{Fate, LineAnswer, LineQuestion, Lowering, WhyRun, why};
pub use explain::witness::{
    FindingWitness, FindingWitnesses, WitnessStep, WitnessVerdict, run_witnesses,
};
pub use findings::config::Config;
pub use findings::context::LintContext;
pub use findings::finding::{Certainty, Finding, Level, Place, Step};
pub use findings::lint::normalised_id;
pub use findings::lint::{Lint, Subject};
pub use findings::report::Report;
pub use fixes::{AppliedFix, FixRun, Fixes, RefusedFix, automatic_fix, fix, may_have_fix};

/// Items that only the crates of this workspace use. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::driver::causes::join_callers;
    pub use crate::driver::run::run_joined;
    pub use crate::driver::shared_suppressions::AcceptedHolders;
    pub use crate::explain::proof::aims::{SourceLines, locking_lines, waiting_lines};
    pub use crate::explain::silence::observations::observations;
    pub use crate::findings::levels::sort_by_harm;
    pub use crate::recorded::{Joined, Record, RecordError, is_recorded, lock_names};
}
