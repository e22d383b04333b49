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
//! followed). `neighbours` looks for nearby bugs that the claim misses, `control` puts the bug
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

mod analysis;
mod audit;
mod callee;
mod check;
mod checks;
mod compat;
mod context;
mod control;
mod copies;
mod doubts;
mod draft;
mod events;
mod execution;
mod fix_coverage;
mod item_head;
mod listing;
mod manifest;
mod nearest;
mod neighbours;
mod outcome;
mod place;
mod points;
mod reading;
mod record;
mod remark;
mod rename;
mod review;
mod subject;
mod suggestions;
mod symbol_record;
mod traversal;
mod undo;
mod verdict;
mod watch;

pub use audit::{Activity, ControlMode, Means, NotRunPolicy, Progress, TargetInfo};
pub use compat::audit::{Audit, ClaimResult, run, run_builds, run_with};
pub use compat::manifest::{Build, Manifest, Reading};
pub use compat::outcome::{CheckResult, ControlResult, Evidence, EvidenceStep, Outcome};
pub use compat::verdict::{ControlVerdict, Verdict, recorded_verdict};
pub use control::AppliedEdit;
pub use copies::{ChangedCopy, Copies, TreeChange};
pub use draft::{Draft, DraftClaim, DraftControl, FixCommit, Head};
pub use execution::{Environment, Runner, RunnerOptions, shell_word};
use internal::{Diff, FixOutline, OldCode, Undo, UndoEdit};
pub use manifest::{
    Assume, Assumed, Bound, Change, Check, CheckKind, Claim, Control, ControlEdit, EventRule,
    ManifestError, Method, ModelCheck, OrderRule, Override, Preface, Problem, Qualifier,
    QualifierKey, Restoration, RestoredBug, Symbol, Target, TargetSource, TestCheck,
};
pub use outcome::Status;
pub use place::{Excerpt, Place, Site};
pub use record::{
    AuditDiff, Changes, ClaimDiff, Execution, Record, RecordError, RecordedCheck, RecordedClaim,
    RecordedControl, Trend,
};
pub use symbol_record::{SymbolDigest, SymbolRecord};
pub use verdict::{Confidence, Grounds};

/// Items that only this project's crates share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit::{Audit, CheckResult, ClaimResult, run_with_listings};
    pub use crate::control::{ControlResult, ControlVerdict};
    pub use crate::draft::fix::DraftedFix;
    pub use crate::draft::history::{BlamedLines, Commit, Version};
    pub use crate::draft::other_changes::{
        FixedFile, unguarded_in_dependencies, unguarded_in_file,
    };
    pub use crate::draft::test_choice::{FixTests, FoundTest, TestFile, TestRequest, TestTree};
    pub use crate::draft::trials::{TrialError, Trials};
    pub use crate::draft::upgrade::Upgrade;
    pub use crate::events::Role;
    pub use crate::execution::{
        Execution, ExecutionKind, ExecutionResult, Recorder, Recording, SavedSchedules,
    };
    pub use crate::fix_coverage::{FixCoverage, Piece};
    pub use crate::listing::Listing;
    pub use crate::manifest::{
        Account, Build, FixOutline, Manifest, SearchOptions, Terms, Unguarded, Watch,
        parse_with_terms,
    };
    pub use crate::outcome::{Evidence, EvidenceStep, Outcome};
    pub use crate::place::ListedLine;
    pub use crate::reading::Reading;
    pub use crate::remark::Remark;
    pub use crate::rename::{Rename, SourceNames};
    pub use crate::review::{
        Review, ReviewItem, ReviewTopic, ReviewVerdict, ReviewedVersion, SavedAudit, Siblings,
    };
    pub use crate::undo::{Diff, OldCode, Undo, UndoEdit};
    pub use crate::verdict::{Verdict, VerdictKind};
    pub use crate::watch::{WatchState, Watched};
}

/// The former path of the crate `interlock-model-runner`.
#[deprecated(note = "use the crate `interlock-model-runner`")]
pub mod models {
    pub use interlock_model_runner::*;
}
