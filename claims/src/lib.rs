//! Audits: claims about a target, the checks that decide them, the controls that restore the bug,
//! the verdicts and their records.
//!
//! This crate renders nothing and does not write to the analysed tree, except in its target
//! directory.

mod analysis;
mod audit;
mod callee;
mod check;
mod checks;
mod context;
mod control;
mod copies;
mod doubts;
mod draft;
mod execution;
mod listing;
mod manifest;
mod nearest;
mod neighbours;
mod outcome;
mod place;
mod points;
mod reading;
mod record;
mod subject;
mod suggestions;
mod symbol_record;
mod traversal;
mod verdict;

pub use audit::{
    Activity, Audit, CheckResult, ClaimResult, ControlMode, Means, NotRunPolicy, Progress,
    TargetInfo, run, run_builds, run_with,
};
pub use control::{AppliedEdit, ControlResult, ControlVerdict};
pub use copies::{ChangedCopy, Copies, TreeChange};
pub use draft::{Draft, DraftClaim, DraftControl, FixCommit, Head};
pub use execution::{Environment, Execution, Runner, RunnerOptions, shell_word};
pub use manifest::{
    Assume, Assumed, Build, Change, Check, CheckKind, Claim, Control, ControlEdit, Manifest,
    ManifestError, Method, ModelCheck, OrderRule, Override, Preface, Problem, Restoration,
    RestoredBug, Symbol, Target, TargetSource, TestCheck,
};
pub use outcome::{Evidence, EvidenceStep, Outcome, Status};
pub use place::{Excerpt, Place, Site};
pub use reading::Reading;
pub use record::{
    AuditDiff, Changes, ClaimDiff, Record, RecordError, RecordedCheck, RecordedClaim,
    RecordedControl, Trend,
};
pub use symbol_record::{SymbolDigest, SymbolRecord};
pub use verdict::{Confidence, Grounds, Verdict, recorded_verdict};

/// Items that only this project's crates share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit::run_with_listings;
    pub use crate::draft::added_tests::offer_tests;
    pub use crate::listing::{ListedLine, Listing};
}

/// The former path of the crate `interlock-model-runner`.
#[deprecated(note = "use the crate `interlock-model-runner`")]
pub mod models {
    pub use interlock_model_runner::*;
}
