//! Runs an audit. It runs the checks of every claim, then the controls (edits that put each bug
//! back), and then computes the verdicts.

pub(crate) mod checked;
mod controls;
pub(crate) mod fix_coverage;
pub(crate) mod listing;
mod moved_tests;
mod old_code;

use std::collections::BTreeSet;
use std::path::PathBuf;

use interlock_source::{Coverage, Workspace};

use crate::audit::listing::Listing;
use crate::base::analysis::Analysis;
use crate::controls::watch::{self, Watched};
use crate::controls::watched_bugs::Acceptance;
use crate::internal::{Manifest, Reading, Remark};
use crate::manifest::{Terms, VerdictKind};
use crate::record::{Recall, definition, moved_symbols};
use crate::upkeep::rename::relocation::{Relocation, relocate};
use crate::verdict::{ClaimResult, Verdict};
use crate::{
    ControlMode, Copies, Environment, Method, Preface, Record, Restoration, Runner, Target,
};
use checked::{Checked, Policy};

/// The resources that an audit may use besides the analysed source.
#[derive(Default)]
pub struct Means<'a> {
    /// Selects whether the controls run.
    pub control_mode: ControlMode,
    /// The runner of models and tests. Without one, their checks are not run.
    pub runner: Option<&'a mut Runner>,
    /// The source of changed copies. Without one, controls that need a copy are not run.
    pub copies: Option<&'a mut dyn Copies>,
    /// The record of an earlier audit, in which moved functions are looked up.
    pub record: Option<&'a Record>,
    /// `true` to take the results of controls, models and tests from `record`. A claim is then
    /// STALE if anything that it rests on has changed.
    pub is_recalled: bool,
    /// The current day as `YYYY-MM-DD`. Without it, no override applies.
    pub today: Option<&'a str>,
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
    /// The watched edits of the fix.
    pub watched: Vec<Watched>,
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

impl Audit {
    /// Returns the audit's exit code: 3 if a claim is REFUTED, otherwise 4 if one is undecided,
    /// otherwise 0. Claims whose override applies do not count.
    #[must_use]
    pub fn exit_code(&self, not_run: NotRunPolicy) -> u8 {
        let codes = self
            .claims
            .iter()
            .filter(|result| !result.is_overridden)
            .map(|result| exit_code(&result.verdict, not_run));
        // The lowest non-zero code wins, so that an undecided claim (4) does not hide a refuted one
        // (3).
        codes.filter(|code| *code != 0).min().unwrap_or(0)
    }
}

fn exit_code(verdict: &Verdict, not_run: NotRunPolicy) -> u8 {
    match (verdict, not_run) {
        (Verdict::Verified | Verdict::Guarded | Verdict::Lowered, _)
        | (Verdict::NotRun(_), NotRunPolicy::Allowed) => 0,
        (Verdict::Refuted, _) => 3,
        (Verdict::Inconclusive(_) | Verdict::Stale | Verdict::NotRun(_), _) => 4,
    }
}

/// Decides every claim on the given terms, and also returns the code of each.
///
/// # Panics
/// Panics if `builds` is empty.
pub fn run_with_listings(
    (manifest, terms): (&Manifest, &Terms),
    builds: &[&Workspace],
    (means, accepts): (Means<'_>, Acceptance<'_>),
    progress: &mut dyn FnMut(Progress<'_>),
) -> (Audit, Vec<Listing>) {
    let policy = match terms.is_lenient {
        true => Policy::Lenient,
        false => Policy::Strict,
    };
    let (mut audit, mut listings) = decide((manifest, terms), builds, (means, policy), progress);
    for result in &mut audit.claims {
        if let Some(account) = terms.accounts.get(&result.claim.id) {
            result.account = account.clone();
        }
    }

    if let Some(fix) = &terms.fix {
        let is_decided =
            |edit: &Watched| audit.claims.iter().any(|it| old_code::outranks(it, edit));
        audit.watched = watch::judge(builds[0], &fix.watches, &is_decided, accepts);
    }
    if let Some(result) = old_code::refutation(&audit.watched) {
        audit.claims.push(result);
        listings.push(Listing::default());
    }
    (audit, listings)
}

pub(crate) fn decide(
    (manifest, terms): (&Manifest, &Terms),
    builds: &[&Workspace],
    (mut means, policy): (Means<'_>, Policy),
    progress: &mut dyn FnMut(Progress<'_>),
) -> (Audit, Vec<Listing>) {
    let (workspace, n_claims) = (builds[0], manifest.claims.len());
    let analyses: Vec<Analysis<'_>> = builds
        .iter()
        .map(|build| Analysis::of(build, None))
        .collect();
    let mut manifest = manifest.clone();
    let relocations = match policy {
        Policy::Lenient => follow_moves(&analyses[0], &mut means, &mut manifest),
        _ => Vec::new(),
    };
    let manifest = &manifest;
    let mut report_progress = |at: usize, activity| {
        progress(Progress {
            claim: &manifest.claims[at].id,
            claim_number: at + 1,
            n_claims,
            activity,
        })
    };

    let check = |(at, claim)| {
        Checked::of(&analyses, manifest, claim, policy, &mut |check| {
            report_progress(at, Activity::Check(check + 1))
        })
    };
    let mut checked: Vec<Checked<'_>> = manifest.claims.iter().enumerate().map(check).collect();
    for (claim, relocations) in checked.iter_mut().zip(relocations) {
        for Relocation { written, found } in relocations {
            let remark = format!("`{written}` is taken to mean `{found}`");
            claim.remarks.push(Remark::new(remark));
        }
    }

    let recalled = means.record.filter(|_| means.is_recalled);
    let recall = recalled.map(|record| Recall::of(record, workspace));
    let environment = if let Some(recall) = &recall {
        for claim in &mut checked {
            claim.recall(recall.claim(
                claim.claim,
                &definition(claim.claim, &manifest.builds, workspace),
            ));
        }
        recalled.and_then(|record| record.environment.clone())
    } else {
        let environment = execute(manifest, &mut checked, &mut means);
        controls::run(&analyses[0], &mut checked, &mut means, &mut report_progress);
        environment
    };

    let finish = |claim: Checked<'_>| {
        let listing = match &terms.fix {
            Some(fix) => {
                let account = terms.accounts.get(&claim.claim.id);
                claim
                    .listing
                    .take_of_draft(fix, account.and_then(|it| it.fixed_in.as_deref()))
            }
            None => claim.listing.take(&claim.executions),
        };
        let mut result = claim.result(&analyses, &manifest.builds);
        if let Some(recall) = &recall {
            recall.age(&mut result, builds, means.copies.as_deref());
        }
        add_history(&mut result, workspace, &means);
        let listing = listing.unwrap_or_else(|| Listing::of_audited(workspace, &result));
        (result, listing)
    };
    let (claims, listings) = checked.into_iter().map(finish).unzip();
    let audit = Audit {
        target: TargetInfo {
            name: workspace.name().to_owned(),
            root: workspace.root().to_owned(),
            target: manifest.target.clone(),
        },
        claims,
        watched: Vec::new(),
        coverage: workspace.coverage().clone(),
        blind_spots: blind_spots(workspace.coverage()),
        tool_version: env!("CARGO_PKG_VERSION"),
        manifest_file: manifest.file.clone(),
        config_digest: manifest.digest.clone(),
        control_mode: means.control_mode,
        reading: Reading::of(&manifest.builds, builds),
        preface: manifest.preface.clone(),
        environment,
        recalled: recalled.map(Record::origin),
    };
    (audit, listings)
}

/// Makes each claim name its functions, locks and tests as they are found today.
fn follow_moves(
    analysis: &Analysis<'_>,
    means: &mut Means<'_>,
    manifest: &mut Manifest,
) -> Vec<BTreeSet<Relocation>> {
    let claims = &mut manifest.claims;
    let mut relocations = Vec::from_iter(claims.iter_mut().map(|claim| relocate(analysis, claim)));
    if let Some(runner) = means.runner.as_deref_mut().filter(|_| !means.is_recalled) {
        let methods = claims.iter().flat_map(|claim| &claim.methods);
        runner.prepare(
            &Vec::from_iter(methods.filter(|it| it.test().is_some())),
            means.control_mode,
        );
        for (claim, relocations) in claims.iter_mut().zip(&mut relocations) {
            relocations.extend(moved_tests::relocate_tests(runner, claim));
        }
    }
    relocations
}

/// Runs the models and tests of all claims, and returns the circumstances of these runs.
fn execute(
    manifest: &Manifest,
    claims: &mut [Checked<'_>],
    means: &mut Means<'_>,
) -> Option<Environment> {
    let runner = means
        .runner
        .as_deref_mut()
        .filter(|_| manifest.executes())?;
    let methods = manifest.claims.iter().flat_map(|claim| &claim.methods);
    let methods: Vec<&Method> = methods.collect();
    runner.prepare(&methods, means.control_mode);
    claims.iter_mut().for_each(|claim| claim.execute(runner));

    let bugs = manifest.claims.iter().flat_map(|claim| &claim.bugs);
    let variables: BTreeSet<&str> = bugs
        .filter_map(|bug| match &bug.by {
            Restoration::Switch { variable, .. } => variable.as_deref(),
            _ => None,
        })
        .collect();
    runner.environment(&methods, &variables)
}

/// Adds what the record and the claim's override say about a result.
fn add_history(result: &mut ClaimResult, workspace: &Workspace, means: &Means<'_>) {
    let claim = &result.claim;
    if let Some(record) = means.record
        && let Some(then) = record.claim(&claim.id)
    {
        let is_same = then.verdict_kind() == Some(VerdictKind::Verified)
            && then.definition == result.definition;
        result.last_verified = is_same.then(|| record.origin());
        let moved = moved_symbols(workspace, claim, then);
        result.remarks.extend(moved.into_iter().map(Remark::new));
    }

    let Some((decision, today)) = claim.overridden.as_ref().zip(means.today) else {
        return;
    };
    let (accepts, until) = (&decision.accepts, &decision.until);
    if VerdictKind::parse(accepts) != Some(result.verdict.kind()) {
        let remark =
            format!("`[claim.override]` accepts only the verdict {accepts}, so it does not apply");
        result.remarks.push(Remark::new(remark));
    } else if until.as_str() < today {
        let remark = format!("the override expired after {until}");
        result.remarks.push(Remark::new(remark));
    } else {
        result.is_overridden = true;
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
            "calls of methods such as `lock` on a value of unknown type",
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
        (
            coverage.n_files_unreached,
            "files that no analysed target includes",
        ),
        (
            coverage.n_build_scripts,
            "build scripts, which are not analysed",
        ),
    ];
    let counted = counted
        .into_iter()
        .filter(|(n, _)| *n > 0)
        .map(|(n, what)| format!("{what}: {n}"));

    let always = [
        "dependencies are assumed to call only the code that is passed to them, and not a panic \
         hook, an allocator or a signal handler",
        "code that a library's user supplies is not known: a type for a type parameter, a closure, or an implementation of a trait",
        "code that is only guessed to run (a stored closure, a value of unknown type, a call known only by its name) or that is generated counts only if it can reach the lock",
        "unsafe code, foreign functions and the output of derives are not followed",
        "locks from one declaration are not told apart: a claim about a field covers that field \
         in every instance",
        "a task that nobody waits for is analysed apart from the code that spawns it; a wait \
         for a socket, a file or another lock is not followed to the code that ends it",
    ];
    counted.chain(always.map(str::to_owned)).collect()
}
