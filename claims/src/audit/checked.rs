//! The intermediate state of a claim: its checks, run in every build, and the assumptions that they
//! need.

use std::cell::RefCell;

use interlock_source::{Name, Workspace};

use crate::analysis::Analysis;
use crate::doubts::{CheckContext, VisitedCode};
use crate::listing::BestListing;
use crate::neighbours::{Neighbours, duplicate_claim_doubt};
use crate::outcome::{Outcome, Status};
use crate::record::{definition, function_digests};
use crate::subject::counted;
use crate::symbol_record::{named_symbols, rests_on};
use crate::verdict::{Grounds, Verdict, confidence, verdict};
use crate::{
    Assume, Build, CheckResult, Claim, ClaimResult, ControlResult, ControlVerdict, Execution,
    Manifest, Method, RecordedClaim, Runner, check, control, subject, suggestions,
};

/// The maximum number of locations listed per `cfg` predicate. The rest are only counted.
const N_PLACES_MAX: usize = 8;

/// The effect of finding a similar bug near the checked code: `Remark` only mentions it, and
/// `Doubt` prevents a VERIFIED verdict.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum NearbyBugPolicy {
    Remark,
    Doubt,
}

/// A claim whose checks have run.
pub(super) struct Checked<'m> {
    pub(super) claim: &'m Claim,
    pub(super) checks: Vec<CheckResult>,
    pub(super) trail: VisitedCode,
    pub(super) controls: Vec<ControlResult>,
    pub(super) control_digests: Vec<Option<String>>,
    pub(super) listing: BestListing,
    pub(super) executions: Vec<Execution>,
    pub(super) remarks: Vec<String>,
    /// Signs that the manifest checks the wrong code. Any of them prevents a VERIFIED verdict.
    doubts: Vec<String>,
    assumed: Vec<Assume>,
}

impl<'m> Checked<'m> {
    /// Runs the claim's static checks, then reruns them without each assumption to find assumptions
    /// that are not needed.
    pub(super) fn of(
        builds: &[Analysis<'_>],
        manifest: &Manifest,
        claim: &'m Claim,
        nearby_bugs: NearbyBugPolicy,
        report_progress: &mut dyn FnMut(usize),
    ) -> Checked<'m> {
        let mut checked = Checked::assuming(builds, claim, claim.assumes.clone(), report_progress);

        let mut needless = Vec::new();
        for assume in &claim.assumes {
            let others = checked
                .assumed
                .iter()
                .filter(|other| *other != assume)
                .cloned()
                .collect();
            let without = Checked::assuming(builds, claim, others, &mut |_| ());
            if without.checks == checked.checks && without.doubts == checked.doubts {
                needless.extend((!manifest.assumes.contains(assume)).then(|| {
                    format!(
                        "the assumption `{}` on line {} is not needed: remove it",
                        assume.about, assume.line
                    )
                }));
                checked = without;
            }
        }

        // A check that fails or examines nothing needs no assumptions, so report unneeded ones only
        // if all checks pass.
        if static_checks_pass(claim, &checked.checks) {
            checked.remarks.append(&mut needless);
        }
        checked
            .doubts
            .extend(duplicate_claim_doubt(claim, &manifest.claims));
        if nearby_bugs == NearbyBugPolicy::Remark {
            checked.remarks.append(&mut checked.doubts);
        }

        checked
    }

    fn assuming(
        builds: &[Analysis<'_>],
        claim: &'m Claim,
        assumed: Vec<Assume>,
        report_progress: &mut dyn FnMut(usize),
    ) -> Checked<'m> {
        let (trail, mut neighbours, mut checks) =
            (RefCell::default(), Neighbours::default(), Vec::new());
        let workspaces: Vec<&Workspace> = builds.iter().map(|build| build.workspace).collect();

        for (idx, (check, method)) in claim.checks.iter().zip(&claim.methods).enumerate() {
            report_progress(idx);
            let outcomes = builds.iter().enumerate().map(|(at, analysis)| {
                let context = CheckContext {
                    analysis,
                    assumes: &assumed,
                    builds: &workspaces,
                    trail: &trail,
                };
                let outcome = check::run(&context, method);
                if outcome.status == Status::Pass {
                    neighbours.add(&context, claim, &check.kind);
                }
                if at == 0 {
                    outcome
                } else {
                    in_build(at + 1, outcome)
                }
            });
            checks.extend(outcomes.reduce(Outcome::and).map(|outcome| CheckResult {
                check: check.clone(),
                outcome,
            }));
        }

        if static_checks_pass(claim, &checks) && !claim.methods.iter().all(Method::is_executed) {
            let context = CheckContext {
                analysis: &builds[0],
                assumes: &assumed,
                builds: &workspaces,
                trail: &trail,
            };
            neighbours.add_title(&context, claim);
            neighbours.add_described_lock(&context, claim);
            neighbours.add_default_features(&context);
        }

        let (remarks, doubts) = (
            neighbours.namesakes.into_iter().collect(),
            neighbours.doubts.into_iter().collect(),
        );
        Checked {
            claim,
            checks,
            trail: trail.into_inner(),
            controls: Vec::new(),
            control_digests: Vec::new(),
            listing: BestListing::default(),
            executions: Vec::new(),
            remarks,
            doubts,
            assumed,
        }
    }

    /// Takes the results of the claim's models and tests from a runner that has prepared them.
    pub(super) fn execute(&mut self, runner: &Runner) {
        let methods = self.claim.methods.iter().enumerate();
        for (idx, method) in methods.filter(|(_, method)| method.is_executed()) {
            let observed = runner.observed(method, None);
            self.checks[idx].outcome = Outcome::without_sites(observed.status);
            let numbered = |execution| Execution {
                check: idx + 1,
                ..execution
            };
            self.executions.extend(observed.execution.map(numbered));
        }
    }

    /// Takes the results of the claim's controls, models and tests from its record, if it has one.
    pub(super) fn recall(&mut self, then: Option<&RecordedClaim>) {
        for (idx, control) in self.claim.controls.iter().enumerate() {
            let recorded = then.map(|then| &then.controls[idx]);
            let not_run = ControlVerdict::NotRun("the record has no result for it".to_owned());
            self.controls.push(match recorded {
                Some(recorded) => recorded.restored(control.title.clone()),
                None => control::without_edits(control, not_run),
            });
            let digest = recorded.and_then(|recorded| recorded.digest.clone());
            self.control_digests.push(digest);
        }

        let Some(then) = then else { return };
        let methods = self.claim.methods.iter().enumerate();
        for (idx, _) in methods.filter(|(_, method)| method.is_executed()) {
            self.checks[idx].outcome = Outcome::without_sites(then.status(idx));
        }
        self.executions.clone_from(&then.executions);
    }

    /// Returns the paths of the functions that the claim names or its checks examined.
    pub(super) fn named_functions(&self, workspace: &Workspace) -> impl Iterator<Item = Name> {
        let named = named_symbols(workspace, self.claim).into_iter();
        let named = named.map(|symbol| Name::new(&symbol.place.item));
        named.chain(self.trail.followed.iter().copied())
    }

    pub(super) fn result(self, builds: &[Analysis<'_>], declared: &[Build]) -> ClaimResult {
        let Checked {
            claim,
            checks,
            trail,
            controls,
            control_digests,
            executions,
            remarks,
            doubts,
            assumed,
            ..
        } = self;
        let workspaces: Vec<&Workspace> = builds.iter().map(|build| build.workspace).collect();

        let verdict = match scope_verdict(workspaces[0], claim, verdict(&checks, &controls)) {
            Verdict::Verified if !doubts.is_empty() => Verdict::Inconclusive(doubts.join("; ")),
            Verdict::Inconclusive(why) => {
                let advice = suggestions::for_names(&builds[0], claim);
                Verdict::Inconclusive(
                    [why]
                        .into_iter()
                        .chain(doubts)
                        .chain(advice)
                        .collect::<Vec<_>>()
                        .join("; "),
                )
            }
            verdict => verdict,
        };

        let (grounds, symbols) = (
            Grounds::of(&checks, &controls),
            named_symbols(workspaces[0], claim),
        );
        let rests_on = rests_on(&workspaces, &symbols, &checks, &trail.followed);
        let paths = rests_on.iter().map(|function| function.path.as_str());
        ClaimResult {
            claim: claim.clone(),
            executions,
            control_digests,
            definition: definition(claim, declared, workspaces[0]),
            functions: function_digests(&workspaces, paths),
            changes: Vec::new(),
            last_verified: None,
            is_overridden: false,
            confidence: confidence(&verdict, grounds),
            verdict,
            grounds,
            rests_on,
            checks,
            controls,
            symbols,
            assumed,
            unread: unread(&trail),
            remarks,
        }
    }
}

fn static_checks_pass(claim: &Claim, checks: &[CheckResult]) -> bool {
    let mut checks = claim.methods.iter().zip(checks);
    checks.all(|(method, check)| method.is_executed() || check.outcome.status == Status::Pass)
}

/// Prefixes the messages of an outcome with the number of its build, unless the check passed or was
/// not run.
fn in_build(number: usize, mut outcome: Outcome) -> Outcome {
    let prefix = format!("in build {number}: ");
    match &mut outcome.status {
        Status::Vacuous(why) | Status::Unresolved(why) => why.insert_str(0, &prefix),
        Status::Fail => outcome
            .evidence
            .iter_mut()
            .for_each(|found| found.message.insert_str(0, &prefix)),
        Status::Pass | Status::NotRun(_) => {}
    }
    outcome
}

fn unread(trail: &VisitedCode) -> Vec<String> {
    let all: Vec<_> = trail.left_out.iter().collect();
    let sentence = |same: &[&(String, String, u32)]| {
        let places: Vec<String> = same
            .iter()
            .take(N_PLACES_MAX)
            .map(|(_, file, line)| format!("{file}:{line}"))
            .collect();
        let more = if same.len() > places.len() {
            ", .."
        } else {
            ""
        };
        format!(
            "{} behind `cfg({})`: {}{more}",
            counted(same.len(), "place"),
            same[0].0,
            places.join(", ")
        )
    };
    all.chunk_by(|one, other| one.0 == other.0)
        .map(sentence)
        .collect()
}

/// Turns a VERIFIED verdict into INCONCLUSIVE if the claim's scope names a function that does not
/// exist.
fn scope_verdict(workspace: &Workspace, claim: &Claim, verdict: Verdict) -> Verdict {
    if verdict != Verdict::Verified {
        return verdict;
    }
    let missing = claim
        .scope
        .iter()
        .filter_map(|symbol| subject::functions(workspace, symbol).err());
    match missing.collect::<Vec<_>>() {
        missing if missing.is_empty() => verdict,
        missing => Verdict::Inconclusive(format!("scope: {}", missing.join("; "))),
    }
}
