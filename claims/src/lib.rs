//! Audits: claims about a target, the checks that decide them, the controls that restore the bug,
//! the verdicts and their records.
//!
//! This crate renders nothing and does not write to the analysed tree, except in its target
//! directory.
//!
//! The lints' analysis follows only resolved calls, so it can refute a claim but not prove it. For
//! audits, **`prover`** lowers functions again, recording every expression. It then searches the
//! graph of everything they might run (rules). `prover/reaching` finds the functions that can
//! acquire the lock. Code that is only guessed to run is searched too, and after a second guess
//! only if it is among them. `prover/paths` traces each doubt back to a call in the checked
//! function. Where `flow` has no rule, it gives lints the shortest guard scope and the prover the
//! longest. In `claims/src`, `checks/` combines counterexamples with *doubts* (calls that cannot be
//! followed). `neighbours` looks for nearby bugs that the claim misses, `controls` puts the bug
//! back, and `verdict` decides.
//!
//! **`orders`** (in `source-model`) reduces each function to its control flow and calls, and runs a
//! declared order's automaton over them. The lint and the audit check share it.
//!
//! `execution` runs the models and tests that checks name, through `model-runner`, once per
//! command. `audit/controls` splits each control into a static and an executed half. An edit is
//! analysed in memory; everything else that changes source uses a copy from
//! `src/audit/tree_copy.rs`. `record` reads `verdicts.json`, which `reports` writes, and compares
//! its digests with today's source. `draft` proposes the claims of `audit new`, and `draft/fix`
//! those of a fix.
//!
//! The tool works on the types in `internal`. `compat` converts them to the released ones, which
//! have the same names.
//!
//! In `src/audit`, `change` resolves a fix, `needed_build` picks its features, and `fix_draft`
//! analyses it and its parent once each. `draft/trials` tries its tests. `listing`
//! selects the lines that explain a fix. An edit that nothing witnesses becomes a `watch`.

mod audit;
mod base;
mod checks;
mod compat;
mod controls;
mod draft;
mod events;
mod execution;
mod manifest;
mod record;
mod review;
mod upkeep;
mod verdict;

pub use audit::{Activity, Means, NotRunPolicy, Progress, TargetInfo};
pub use base::place::{Excerpt, Place, Site};
pub use checks::outcome::Status;
pub use compat::audit::{Audit, ClaimResult, run, run_builds, run_with};
pub use compat::manifest::{Build, Manifest, Reading};
pub use compat::outcome::{CheckResult, ControlResult, Evidence, EvidenceStep, Outcome};
pub use compat::verdict::{ControlVerdict, Verdict, recorded_verdict};
pub use controls::AppliedEdit;
pub use draft::{Draft, DraftClaim, DraftControl, FixCommit, Head};
pub use execution::ControlMode;
pub use execution::copies::{ChangedCopy, Copies, TreeChange};
pub use execution::{Environment, Runner, RunnerOptions, shell_word};
use internal::{Diff, FixOutline, OldCode, Undo, UndoEdit};
pub use manifest::{
    Assume, Assumed, Bound, Change, Check, CheckKind, Claim, Control, ControlEdit, EventRule,
    ManifestError, Method, ModelCheck, OrderRule, Override, Preface, Problem, Qualifier,
    QualifierKey, Restoration, RestoredBug, Symbol, Target, TargetSource, TestCheck,
};
pub use record::{
    AuditDiff, Changes, ClaimDiff, Execution, Record, RecordError, RecordedCheck, RecordedClaim,
    RecordedControl, Trend,
};
pub use verdict::symbol_record::{SymbolDigest, SymbolRecord};
pub use verdict::{Confidence, Grounds};

/// Items that only this project's crates share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit::fix_coverage::{FixCoverage, Piece};
    pub use crate::audit::listing::Listing;
    pub use crate::audit::{Audit, run_with_listings};
    pub use crate::base::evidence::{Evidence, EvidenceStep};
    pub use crate::base::place::ListedLine;
    pub use crate::base::remark::Remark;
    pub use crate::checks::outcome::CheckResult;
    pub use crate::checks::outcome::Outcome;
    pub use crate::controls::watch::{WatchState, Watched};
    pub use crate::controls::watched_bugs::{Acceptance, Accepts, AcceptsNothing};
    pub use crate::controls::{ControlResult, ControlVerdict};
    pub use crate::draft::fix::DraftedFix;
    pub use crate::draft::history::{BlamedLines, Commit, Version};
    pub use crate::draft::other_changes::{
        FixedFile, unguarded_in_dependencies, unguarded_in_file,
    };
    pub use crate::draft::parting::{MovedStep, Parting};
    pub use crate::draft::range::CommitInRange;
    pub use crate::draft::test_choice::{
        FixTests, FoundTest, TestFeatures, TestFile, TestRequest, TestTree,
    };
    pub use crate::draft::trials::{TrialError, Trials};
    pub use crate::draft::upgrade::Upgrade;
    pub use crate::events::Role;
    pub use crate::events::changed_code::{
        FileVersions, callers_of, changed_code, concurrent_functions, edited_code, function_lines,
        is_named_in,
    };
    pub use crate::execution::{
        Execution, ExecutionKind, ExecutionResult, Recorder, Recording, SavedSchedules,
    };
    pub use crate::manifest::VerdictKind;
    pub use crate::manifest::{
        Account, AlikeLines, Build, FixOutline, Leads, LeftFindings, Manifest, PublicFunction,
        RemovedLine, SearchOptions, Terms, Unguarded, Watch, WatchedBug, WatchedObject,
        parse_with_terms,
    };
    pub use crate::manifest::{Diff, OldCode, Undo, UndoEdit};
    pub use crate::record::reading::Reading;
    pub use crate::review::{
        ChangedFunction, Review, ReviewItem, ReviewTopic, ReviewVerdict, ReviewedVersion,
        SavedAudit, Siblings,
    };
    pub use crate::upkeep::rename::{Rename, SourceNames};
    pub use crate::verdict::ClaimResult;
    pub use crate::verdict::Verdict;
}

/// The former path of the crate `interlock-model-runner`.
#[deprecated(note = "use the crate `interlock-model-runner`")]
pub mod models {
    pub use interlock_model_runner::*;
}
