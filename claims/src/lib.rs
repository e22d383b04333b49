//! Audits: claims about a target, the checks that decide them, the controls that restore the bug,
//! and the verdicts.
//!
//! This crate renders nothing and does not write to the analysed tree, except in its target
//! directory.

mod analysis;
mod audit;
mod callee;
mod check;
mod checks;
mod control;
mod doubts;
mod manifest;
mod nearest;
mod neighbours;
mod outcome;
mod place;
mod points;
mod reading;
mod subject;
mod suggestions;
mod symbol_record;
mod traversal;
mod verdict;

pub use audit::{
    Activity, Audit, CheckResult, ClaimResult, ControlMode, NotRunPolicy, Progress, TargetInfo,
    run, run_builds,
};
pub use control::{AppliedEdit, ControlResult, ControlVerdict};
pub use manifest::{
    Assume, Assumed, Build, Change, Check, CheckKind, Claim, Control, ControlEdit, Manifest,
    ManifestError, Problem, Symbol, Target, TargetSource,
};
pub use outcome::{Evidence, EvidenceStep, Outcome, Status};
pub use place::{Excerpt, Place, Site};
pub use reading::Reading;
pub use symbol_record::{SymbolDigest, SymbolRecord};
pub use verdict::{Confidence, Grounds, Verdict, recorded_verdict};

/// The former path of the crate `interlock-model-runner`.
#[deprecated(note = "use the crate `interlock-model-runner`")]
pub mod models {
    pub use interlock_model_runner::*;
}
