//! The intermediate state of a claim: its checks, run in every build, and the assumptions that they
//! need.

use std::cell::RefCell;

use interlock_source::Workspace;

use crate::analysis::Analysis;
use crate::doubts::{CheckContext, VisitedCode};
use crate::neighbours::{Neighbours, duplicate_claim_doubt};
use crate::outcome::{Outcome, Status};
use crate::subject::counted;
use crate::symbol_record::{named_symbols, rests_on};
use crate::verdict::{Grounds, Verdict, confidence, verdict};
use crate::{Assume, CheckResult, Claim, ClaimResult, ControlResult, check, subject, suggestions};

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
    pub(super) remarks: Vec<String>,
    /// Signs that the manifest checks the wrong code. Any of them prevents a VERIFIED verdict.
    doubts: Vec<String>,
    assumed: Vec<Assume>,
}

impl<'m> Checked<'m> {
    /// Runs the claim's checks, then reruns them without each assumption to find assumptions that
    /// are not needed.
    pub(super) fn of(
        builds: &[Analysis<'_>],
        all: &[Claim],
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
                needless.push(format!(
                    "the assumption `{}` on line {} is not needed: remove it",
                    assume.about, assume.line
                ));
                checked = without;
            }
        }

        // A check that fails or examines nothing needs no assumptions, so report unneeded ones only
        // if all checks pass.
        if checked
            .checks
            .iter()
            .all(|check| check.outcome.status == Status::Pass)
        {
            checked.remarks.append(&mut needless);
        }
        checked.doubts.extend(duplicate_claim_doubt(claim, all));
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

        for (idx, check) in claim.checks.iter().enumerate() {
            report_progress(idx);
            let outcomes = builds.iter().enumerate().map(|(at, analysis)| {
                let context = CheckContext {
                    analysis,
                    assumes: &assumed,
                    builds: &workspaces,
                    trail: &trail,
                };
                let outcome = check::run(&context, &check.kind);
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

        if checks
            .iter()
            .all(|check| check.outcome.status == Status::Pass)
        {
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
            remarks,
            doubts,
            assumed,
        }
    }

    pub(super) fn result(self, builds: &[Analysis<'_>]) -> ClaimResult {
        let Checked {
            claim,
            checks,
            trail,
            controls,
            remarks,
            doubts,
            assumed,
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
        ClaimResult {
            claim: claim.clone(),
            confidence: confidence(&verdict, grounds),
            verdict,
            grounds,
            rests_on: rests_on(&workspaces, &symbols, &checks, &trail.followed),
            checks,
            controls,
            symbols,
            assumed,
            unread: unread(&trail),
            remarks,
        }
    }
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
