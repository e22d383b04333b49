//! The released results of an audit, and the functions that run one.

use std::collections::BTreeMap;

use interlock_source::{Coverage, Workspace};

use super::{old_wording, released};
use crate::audit::checked::Policy;
use crate::audit::decide;
use crate::manifest::Terms;
use crate::{
    Assume, CheckResult, Claim, Confidence, ControlMode, ControlResult, Environment, Execution,
    Grounds, Manifest, Means, NotRunPolicy, Preface, Progress, Reading, SymbolDigest, SymbolRecord,
    TargetInfo, Verdict, internal,
};

/// The result of an audit.
#[derive(Clone, Debug)]
pub struct Audit {
    /// The audited workspace.
    pub target: TargetInfo,
    /// The claims, in the order of the manifest.
    pub claims: Vec<ClaimResult>,
    /// Counts of the code that was and was not analysed.
    pub coverage: Coverage,
    /// The limitations of the audit, one sentence each.
    pub blind_spots: Vec<String>,
    /// Version of this tool.
    pub tool_version: &'static str,
    /// The manifest's path, as the caller passed it.
    pub manifest_file: String,
    /// SHA-256 of the manifest.
    pub config_digest: String,
    /// Records if the controls, which put each bug back, were run or skipped.
    pub control_mode: ControlMode,
    /// The files, builds and library models that were read.
    pub reading: Reading,
    /// The author's introduction.
    pub preface: Preface,
    /// The circumstances in which models and tests ran, if any did.
    pub environment: Option<Environment>,
    /// The date and commit of the record that controls, models and tests were taken from, if they
    /// were not run.
    pub recalled: Option<String>,
}

impl From<internal::Audit> for Audit {
    fn from(rich: internal::Audit) -> Audit {
        Audit {
            target: rich.target,
            claims: released(rich.claims),
            coverage: rich.coverage,
            blind_spots: rich.blind_spots,
            tool_version: rich.tool_version,
            manifest_file: rich.manifest_file,
            config_digest: rich.config_digest,
            control_mode: rich.control_mode,
            reading: rich.reading.into(),
            preface: rich.preface,
            environment: rich.environment,
            recalled: rich.recalled,
        }
    }
}

impl Audit {
    /// Returns the audit's exit code: 3 if a claim is REFUTED, otherwise 4 if one is undecided,
    /// otherwise 0. Claims whose override applies do not count.
    #[must_use]
    pub fn exit_code(&self, not_run: NotRunPolicy) -> u8 {
        self.to_internal().exit_code(not_run)
    }

    /// Returns the form that the tool works on.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::Audit {
        internal::Audit {
            watched: Vec::new(),
            target: self.target.clone(),
            claims: self.claims.iter().map(ClaimResult::to_internal).collect(),
            coverage: self.coverage.clone(),
            blind_spots: self.blind_spots.clone(),
            tool_version: self.tool_version,
            manifest_file: self.manifest_file.clone(),
            config_digest: self.config_digest.clone(),
            control_mode: self.control_mode,
            reading: self.reading.to_internal(),
            preface: self.preface.clone(),
            environment: self.environment.clone(),
            recalled: self.recalled.clone(),
        }
    }
}

/// A claim with its verdict and the evidence for it.
#[derive(Clone, Debug)]
pub struct ClaimResult {
    /// The claim as the manifest states it.
    pub claim: Claim,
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
    pub remarks: Vec<String>,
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

impl From<internal::ClaimResult> for ClaimResult {
    fn from(rich: internal::ClaimResult) -> ClaimResult {
        ClaimResult {
            claim: old_wording::write_claim(rich.claim),
            verdict: rich.verdict.into(),
            confidence: rich.confidence,
            grounds: rich.grounds,
            checks: released(rich.checks),
            controls: released(rich.controls),
            symbols: rich.symbols,
            rests_on: rich.rests_on,
            assumed: rich.assumed,
            unread: rich.unread,
            remarks: rich.remarks.iter().map(ToString::to_string).collect(),
            executions: released(rich.executions),
            control_digests: rich.control_digests,
            definition: rich.definition,
            functions: rich.functions,
            changes: rich.changes,
            last_verified: rich.last_verified,
            is_overridden: rich.is_overridden,
        }
    }
}

impl ClaimResult {
    /// Returns the form that the tool works on.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::ClaimResult {
        internal::ClaimResult {
            account: internal::Account::default(),
            claim: old_wording::read_claim(&self.claim),
            verdict: self.verdict.to_internal(),
            confidence: self.confidence,
            grounds: self.grounds,
            checks: self.checks.iter().map(CheckResult::to_internal).collect(),
            controls: self
                .controls
                .iter()
                .map(ControlResult::to_internal)
                .collect(),
            symbols: self.symbols.clone(),
            rests_on: self.rests_on.clone(),
            assumed: self.assumed.clone(),
            unread: self.unread.clone(),
            remarks: self
                .remarks
                .iter()
                .map(|text| old_wording::read_remark(text))
                .collect(),
            executions: self.executions.iter().map(Execution::restored).collect(),
            control_digests: self.control_digests.clone(),
            definition: self.definition.clone(),
            functions: self.functions.clone(),
            changes: self.changes.clone(),
            last_verified: self.last_verified.clone(),
            is_overridden: self.is_overridden,
        }
    }
}

/// Decides every claim of a manifest in one workspace. Calls `progress` before each check and each
/// control. A similar bug found near the checked code is only a remark, and does not affect the
/// verdict.
pub fn run(
    manifest: &Manifest,
    workspace: &Workspace,
    control_mode: ControlMode,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    let means = Means {
        control_mode,
        ..Means::default()
    };
    let policy = Policy::MentionNearbyBugs;
    let (audit, _) = decide(
        (&manifest.to_internal(), &Terms::default()),
        &[workspace],
        (means, policy),
        progress,
    );
    audit.into()
}

/// Decides every claim without executing anything, with one workspace for each of
/// [`Manifest::builds`]. A similar bug found near the checked code prevents a VERIFIED verdict.
/// Bugs are put back only in the first build.
///
/// # Panics
/// Panics if `builds` is empty.
pub fn run_builds(
    manifest: &Manifest,
    builds: &[&Workspace],
    control_mode: ControlMode,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    let means = Means {
        control_mode,
        ..Means::default()
    };
    run_with(manifest, builds, means, progress)
}

/// Decides every claim as the `audit` command does: like [`run_builds`], and with models, tests,
/// patches, commits and records as far as `means` provides them. The audit is strict, whatever the
/// manifest's key `strict` says.
///
/// # Panics
/// Panics if `builds` is empty.
pub fn run_with(
    manifest: &Manifest,
    builds: &[&Workspace],
    means: Means<'_>,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    let (audit, _) = decide(
        (&manifest.to_internal(), &Terms::default()),
        builds,
        (means, Policy::Strict),
        progress,
    );
    audit.into()
}
