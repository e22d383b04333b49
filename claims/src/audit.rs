//! Running an audit: every claim's checks, then its controls, then its verdict.

mod checked;

use std::path::PathBuf;

use interlock_source::{Coverage, Workspace};

use crate::analysis::Analysis;
use crate::control::{self, Plan, Trial};
use crate::outcome::{Outcome, Status};
use crate::symbol_record::{SymbolDigest, SymbolRecord};
use crate::verdict::{Confidence, Grounds, Verdict};
use crate::{Assume, Check, Claim, ControlResult, ControlVerdict, Manifest, Reading, Target};
use checked::{Checked, NextDoor};

/// Whether the controls are run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ControlMode {
    /// They are.
    #[default]
    Run,
    /// They are not: no claim that has, or needs, a control is VERIFIED then.
    Skip,
}

/// Whether a claim that is NOT RUN makes the audit fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NotRunPolicy {
    /// It does.
    #[default]
    Fails,
    /// It does not.
    Allowed,
}

/// How far an audit is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress<'a> {
    /// Id of the claim that is worked on.
    pub claim: &'a str,
    /// Its number, from 1.
    pub claim_number: usize,
    /// Number of claims.
    pub n_claims: usize,
    /// What is done for it.
    pub activity: Activity,
}

/// What is done for a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// A check is run; its number, from 1.
    Check(usize),
    /// A control is run; its number, from 1.
    Control(usize),
}

/// What an audit found.
#[derive(Clone, Debug)]
pub struct Audit {
    /// What was audited.
    pub target: TargetInfo,
    /// The claims, in the order of the manifest.
    pub claims: Vec<ClaimResult>,
    /// What was and was not seen.
    pub coverage: Coverage,
    /// What the audit cannot see, in sentences.
    pub blind_spots: Vec<String>,
    /// Version of this tool.
    pub tool_version: &'static str,
    /// The manifest, as the caller named it.
    pub manifest_file: String,
    /// SHA-256 of the manifest.
    pub config_digest: String,
    /// Whether the controls were run.
    pub control_mode: ControlMode,
    /// The files, builds and models that were read.
    pub reading: Reading,
}

/// What was audited.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetInfo {
    /// Name of the workspace.
    pub name: String,
    /// Its root.
    pub root: PathBuf,
    /// The target as the manifest names it.
    pub target: Target,
}

/// A claim with its verdict and everything that the verdict rests on.
#[derive(Clone, Debug)]
pub struct ClaimResult {
    /// The claim as the manifest states it.
    pub claim: Claim,
    /// The verdict.
    pub verdict: Verdict,
    /// The confidence in a VERIFIED; see [`Confidence::RULE`].
    pub confidence: Option<Confidence>,
    /// What the confidence is computed from.
    pub grounds: Grounds,
    /// The checks, in the order of the manifest.
    pub checks: Vec<CheckResult>,
    /// The controls, in the order of the manifest.
    pub controls: Vec<ControlResult>,
    /// The functions that the claim names.
    pub symbols: Vec<SymbolRecord>,
    /// Digests of every function that the claim names or looked into, sorted by path.
    pub rests_on: Vec<SymbolDigest>,
    /// The assumptions without which the checks would have more doubts.
    pub assumed: Vec<Assume>,
    /// Code on the way of the checks that no build has read, a sentence for each predicate.
    pub unread: Vec<String>,
    /// Advice that does not change the verdict: twins, moved controls, assumptions that are not needed.
    pub remarks: Vec<String>,
}

/// A check with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check.
    pub check: Check,
    /// How it came out.
    pub outcome: Outcome,
}

impl Audit {
    /// The exit code of the audit: 3 for a REFUTED claim, 4 for one that is not decided, else 0.
    #[must_use]
    pub fn exit_code(&self, not_run: NotRunPolicy) -> u8 {
        let codes = self
            .claims
            .iter()
            .map(|result| exit_code(&result.verdict, not_run));
        // 3 comes before 4: a refuted claim is not hidden by an undecided one.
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

/// Decides every claim of a manifest in one workspace by its checks and controls alone, telling `progress` what it is
/// about to do. The same bug beside what a check names is a remark.
pub fn run(
    manifest: &Manifest,
    workspace: &Workspace,
    control_mode: ControlMode,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    decide(
        manifest,
        &[workspace],
        (control_mode, NextDoor::Remark),
        progress,
    )
}

/// Decides every claim as the command does: in a workspace for each of [`Manifest::builds`], and with the same bug beside
/// what a check names as a doubt. Controls run in the first build.
///
/// # Panics
/// Without a workspace.
pub fn run_builds(
    manifest: &Manifest,
    builds: &[&Workspace],
    control_mode: ControlMode,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    decide(manifest, builds, (control_mode, NextDoor::Doubt), progress)
}

fn decide(
    manifest: &Manifest,
    builds: &[&Workspace],
    (control_mode, next_door): (ControlMode, NextDoor),
    progress: &mut dyn FnMut(Progress<'_>),
) -> Audit {
    let (workspace, n_claims) = (builds[0], manifest.claims.len());
    let analyses: Vec<Analysis<'_>> = builds
        .iter()
        .map(|build| Analysis::of(build, None))
        .collect();
    let mut tell = |at: usize, activity| {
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
            next_door,
            &mut |check| tell(at, Activity::Check(check + 1)),
        )
    };
    let mut checked: Vec<Checked<'_>> = manifest.claims.iter().enumerate().map(check).collect();
    run_controls(&analyses[0], &mut checked, control_mode, &mut tell);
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
    tell: &mut dyn FnMut(usize, Activity),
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
        tell(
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

/// What the audit cannot see, in sentences; the counted ones only where there is something to count.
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
