//! A decided claim.

use std::collections::BTreeMap;

use super::{Confidence, Grounds, Verdict};
use crate::internal::{Account, CheckResult, ControlResult, Execution, Remark};
use crate::{Assume, Claim, SymbolDigest, SymbolRecord};

/// A claim with its verdict and the evidence for it.
#[derive(Clone, Debug)]
pub struct ClaimResult {
    /// The claim as the manifest states it.
    pub claim: Claim,
    /// The bug as a report presents it.
    pub account: Account,
    /// The verdict.
    pub verdict: Verdict,
    /// The confidence in a VERIFIED verdict. See [`Confidence::RULE`].
    pub confidence: Option<Confidence>,
    /// The kinds of evidence that support the verdict. They determine the confidence.
    pub grounds: Grounds,
    /// The checks, in the order of the manifest.
    pub checks: Vec<CheckResult>,
    /// The results of putting the bug back, one per control, in the order of the manifest.
    pub controls: Vec<ControlResult>,
    /// The functions that the claim names.
    pub symbols: Vec<SymbolRecord>,
    /// Digests of every function that the claim names or its checks examined, sorted by path.
    pub rests_on: Vec<SymbolDigest>,
    /// The assumptions in the manifest that the claim needs. Each exempts code that the checks
    /// reach but cannot analyse.
    pub assumed: Vec<Assume>,
    /// Code that the checks reached but that no build enables, with one sentence per `cfg`
    /// predicate.
    pub unread: Vec<String>,
    /// Advice that does not affect the verdict. It covers other items with the same name as a
    /// checked one, edits that were applied at another location, and unneeded assumptions.
    pub remarks: Vec<Remark>,
    /// The runs of models and tests: those of the checks, then those of the controls.
    pub executions: Vec<Execution>,
    /// For each control, the SHA-256 of its patch or edits, or the id of its commit.
    pub control_digests: Vec<Option<String>>,
    /// The digest of the claim's definition, as a record keeps it.
    pub definition: String,
    /// The digests of the functions in `rests_on`, as a record keeps them.
    pub functions: BTreeMap<String, String>,
    /// The changes since the record that make the claim STALE.
    pub changes: Vec<String>,
    /// The date and commit of the record, if the claim was VERIFIED there.
    pub last_verified: Option<String>,
    /// `true` if the claim's override accepts the verdict and has not expired.
    pub is_overridden: bool,
}
