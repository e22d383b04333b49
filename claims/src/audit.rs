//! Runs an audit. It runs the checks of every claim, then the controls (edits that put each bug
//! back), and then computes the verdicts.

mod checked;

use std::path::PathBuf;

use interlock_source::{Coverage, Workspace};

use crate::analysis::Analysis;
use crate::control::{self, Plan, Trial};
use crate::outcome::{Outcome, Status};
use crate::symbol_record::{SymbolDigest, SymbolRecord};
use crate::verdict::{Confidence, Grounds, Verdict};
use crate::{Assume, Check, Claim, ControlResult, ControlVerdict, Manifest, Reading, Target};
use checked::{Checked, NearbyBugPolicy};

/// Selects whether an audit runs its controls: source edits that put a bug back, to show that the
/// checks can fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ControlMode {
    /// Run the controls.
    #[default]
    Run,
    /// Skip the controls (the edits that put a bug back). No claim that has or needs one can then
    /// be VERIFIED.
    Skip,
}

/// The effect of a NOT RUN claim on the audit's exit code.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NotRunPolicy {
    /// A NOT RUN claim fails the audit.
    #[default]
    Fails,
    /// A NOT RUN claim does not fail the audit.
    Allowed,
}

/// A progress update from a running audit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress<'a> {
    /// The id of the current claim.
    pub claim: &'a str,
    /// The 1-based position of the current claim.
    pub claim_number: usize,
    /// The total number of claims.
    pub n_claims: usize,
    /// The check or control that is about to run.
    pub activity: Activity,
}

/// The current step in deciding a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// Running the check with this 1-based number.
    Check(usize),
    /// Running the control with this 1-based number.
    Control(usize),
}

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
}

/// The identity of the audited workspace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetInfo {
    /// Name of the workspace.
    pub name: String,
    /// The workspace's root directory.
    pub root: PathBuf,
    /// The target as declared in the manifest.
    pub target: Target,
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
}

/// A check with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check as the manifest states it.
    pub check: Check,
    /// The result of running the check.
    pub outcome: Outcome,
}

impl Audit {
    /// Returns the audit's exit code: 3 if a claim is REFUTED, otherwise 4 if one is undecided,
    /// otherwise 0.
    #[must_use]
    pub fn exit_code(&self, not_run: NotRunPolicy) -> u8 {
        let codes = self
            .claims
            .iter()
            .map(|result| exit_code(&result.verdict, not_run));
        // The lowest non-zero code wins, so that an undecided claim (4) does not hide a refuted one
        // (3).
        codes.filter(|code| *code != 0).min().unwrap_or(0)
    }
}

fn exit_code(verdict: &Verdict, not_run: NotRunPolicy) -> u8 {
    match (verdict, not_run) {
        (Verdict::Verified, _) | (Verdict::NotRun(_), NotRunPolicy::Allowed) => 0,
        (Verdict::Refuted, _) => 3,
        (Verdict::Inconclusive(_) | Verdict::Stale | Verdict::NotRun(_), _) => 4,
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
    decide(
        manifest,
        &[workspace],
        (control_mode, NearbyBugPolicy::Remark),
        progress,
    )
}

/// Decides every claim as the `audit` command does, with one workspace for each of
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
    decide(
        manifest,
        builds,
        (control_mode, NearbyBugPolicy::Doubt),
        progress,
    )
}

fn decide(
    manifest: &Manifest,
    builds: &[&Workspace],
    (control_mode, nearby_bugs): (ControlMode, NearbyBugPolicy),
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    let (workspace, n_claims) = (builds[0], manifest.claims.len());
    let analyses: Vec<Analysis<'_>> = builds
        .iter()
        .map(|build| Analysis::of(build, None))
        .collect();
    let mut report_progress = |at: usize, activity| {
        progress(Progress {
            claim: &manifest.claims[at].id,
            claim_number: at + 1,
            n_claims,
            activity,
        })
    };

    let check = |(at, claim)| {
        Checked::of(
            &analyses,
            &manifest.claims,
            claim,
            nearby_bugs,
            &mut |check| report_progress(at, Activity::Check(check + 1)),
        )
    };
    let mut checked: Vec<Checked<'_>> = manifest.claims.iter().enumerate().map(check).collect();
    run_controls(
        &analyses[0],
        &mut checked,
        control_mode,
        &mut report_progress,
    );
    let claims = checked
        .into_iter()
        .map(|claim| claim.result(&analyses))
        .collect();

    Audit {
        target: TargetInfo {
            name: workspace.name().to_owned(),
            root: workspace.root().to_owned(),
            target: manifest.target.clone(),
        },
        claims,
        coverage: workspace.coverage().clone(),
        blind_spots: blind_spots(workspace.coverage()),
        tool_version: env!("CARGO_PKG_VERSION"),
        manifest_file: manifest.file.clone(),
        config_digest: manifest.digest.clone(),
        control_mode,
        reading: Reading::of(&manifest.builds, builds),
    }
}

fn run_controls(
    analysis: &Analysis<'_>,
    claims: &mut [Checked<'_>],
    control_mode: ControlMode,
    report_progress: &mut dyn FnMut(usize, Activity),
) {
    let (mut trials, mut positions, mut results) = (Vec::new(), Vec::new(), Vec::new());
    for (at, claim) in claims.iter().enumerate() {
        let (checks, followed) = (claim.checks.as_slice(), &claim.trail.followed);
        for (idx, control) in claim.claim.controls.iter().enumerate() {
            let plan = match why_no_controls(checks, control_mode) {
                Some(why) => Err(ControlVerdict::NotRun(why.to_owned())),
                None => {
                    Plan::of(analysis, control, followed).map_err(ControlVerdict::CouldNotApply)
                }
            };
            match plan {
                Ok(plan) => {
                    positions.push((at, idx, plan.moved.clone()));
                    trials.push(Trial {
                        control,
                        checks,
                        plan,
                        followed,
                    });
                }
                Err(verdict) => {
                    results.push(((at, idx, None), control::without_edits(control, verdict)))
                }
            }
        }
    }

    let ran = control::run_all(analysis, &trials, &mut |trial| {
        report_progress(
            positions[trial].0,
            Activity::Control(positions[trial].1 + 1),
        )
    });
    results.extend(positions.into_iter().zip(ran));
    results.sort_by_key(|((at, idx, _), _)| (*at, *idx));

    for ((at, idx, moved), result) in results {
        claims[at]
            .remarks
            .extend(moved.map(|moved| format!("control {}: {moved}", idx + 1)));
        claims[at].controls.push(result);
    }
}

fn why_no_controls(checks: &[CheckResult], control_mode: ControlMode) -> Option<&'static str> {
    let has = |wanted: &Status| checks.iter().any(|check| check.outcome.status == *wanted);
    if control_mode == ControlMode::Skip {
        Some("the audit was told not to run controls")
    } else if has(&Status::Fail) {
        Some("a check fails without it")
    } else if !has(&Status::Pass) {
        Some("no check passes without it")
    } else {
        None
    }
}

/// Describes the audit's limitations, one sentence each. Coverage gaps with a count of zero are
/// omitted.
fn blind_spots(coverage: &Coverage) -> Vec<String> {
    let counted = [
        (
            coverage.unparsed.len(),
            "files or items that could not be read",
        ),
        (
            coverage.n_receivers_unknown,
            "calls named like an acquisition whose receiver has an unknown type",
        ),
        (coverage.n_calls_unknown, "calls whose target is not known"),
        (
            coverage.n_macros_unread,
            "macro calls whose arguments were not read",
        ),
        (
            coverage.n_cfg_skipped,
            "items skipped because their `cfg` predicate is false",
        ),
        (coverage.n_files_unreached, "files that no target reaches"),
        (
            coverage.n_build_scripts,
            "build scripts, which are not analysed",
        ),
    ];
    let counted = counted
        .into_iter()
        .filter(|(n, _)| *n > 0)
        .map(|(n, what)| format!("{n} {what}"));

    let always = [
        "code outside the workspace is taken to run only what it is given: not a panic hook, an allocator or a signal handler",
        "implementations of the workspace's traits in crates that depend on it are not known",
        "unsafe code, foreign functions and the output of derives are not followed",
        "locks of one class are not told apart: a claim about a class holds for all of its instances",
        "a task that nobody waits for is another root; a wait for a socket, a file or another lock is not followed to the other side",
    ];
    counted.chain(always.map(str::to_owned)).collect()
}
