//! The intermediate state of a claim: its checks, run in every build, and the assumptions that they
//! need.

use std::cell::RefCell;

use interlock_source::{Name, Workspace};

use super::controls::awaits_execution;
use crate::audit::listing::BestListing;
use crate::base::analysis::Analysis;
use crate::base::digests::function_digests;
use crate::checks::check;
use crate::checks::context::{CheckContext, VisitedCode};
use crate::checks::doubts::{Doubt, Relevance, assuming_block, merged, numbered, recording_block};
use crate::checks::outcome::{Outcome, Status, doubtful_reason};
use crate::internal::{
    Build, CheckResult, ClaimResult, ControlResult, ControlVerdict, Execution, Manifest, Remark,
};
use crate::manifest::subject::counted;
use crate::manifest::{Account, subject};
use crate::record::{RecordedExecution, definition};
use crate::upkeep::neighbours::{Neighbours, duplicate_claim_doubt};
use crate::upkeep::suggestions;
use crate::verdict::symbol_record::{named_symbols, rests_on};
use crate::verdict::{Grounds, Verdict, confidence, lenient_verdict, verdict};
use crate::{Assume, Assumed, Claim, Method, RecordedClaim, Runner, controls};

/// The maximum number of locations listed per `cfg` predicate. The rest are only counted.
const N_PLACES_MAX: usize = 8;

/// The effect of doubts and lapsed controls on a verdict.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Policy {
    /// Like `Strict`, except that a similar bug near the checked code is only mentioned.
    MentionNearbyBugs,
    /// They make a claim INCONCLUSIVE, unless the manifest records the doubts.
    Strict,
    /// They lower VERIFIED to GUARDED, unless a doubt is the claim's own bug.
    Lenient,
}

/// The doubts of a claim's checks, sorted by their effect.
#[derive(Default)]
struct SortedDoubts {
    /// The indices of the checks that pass in spite of their doubts.
    guarded: Vec<usize>,
    /// The indices of those among them that have a doubt which the manifest does not record.
    excused: Vec<usize>,
    /// `true` if a doubt leads to the lock without a guess, which speaks against the claim.
    reaches_lock: bool,
    /// The doubts that need an assumption.
    open: Vec<Doubt>,
    remarks: Vec<Remark>,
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
    pub(super) remarks: Vec<Remark>,
    /// Signs that the manifest checks the wrong code. Any of them prevents a VERIFIED verdict.
    doubts: Vec<String>,
    /// The assumptions that the checks rely on.
    pub(super) assumed: Vec<Assume>,
    /// The indices of the checks that pass in spite of their doubts.
    guarded: Vec<usize>,
    /// The indices of the checks that pass only because the audit is not strict.
    excused: Vec<usize>,
    /// `true` if a run that catches the old bug verifies the claim in spite of its recorded doubts.
    trusts_runs: bool,
    /// The objections that only lower the verdict. It is `None` in a strict audit.
    objections: Option<Vec<String>>,
}

impl SortedDoubts {
    /// Sorts the doubts of the check with the index `idx`, and makes it pass if `policy` accepts them.
    fn add(
        &mut self,
        policy: Policy,
        (idx, method): (usize, &Method),
        outcome: &mut Outcome,
        doubts: Vec<Doubt>,
    ) {
        let recorded = match method {
            _ if doubts.is_empty() => return,
            Method::Guarded { doubts, .. } => doubts.as_slice(),
            _ if policy == Policy::Lenient => &[],
            _ => return self.open.extend(doubts),
        };
        self.reaches_lock |= doubts.iter().any(|doubt| doubt.reaches_lock);
        match accept(outcome, idx + 1, &doubts, recorded) {
            Ok(()) => {
                self.guarded
                    .extend((!outcome.evidence.is_empty()).then_some(idx));
                let others = doubts
                    .iter()
                    .filter(|doubt| doubt.relevance == Relevance::Elsewhere);
                self.remarks.extend(others.map(|doubt| {
                    Remark::new(format!(
                        "a similar bug, which this claim does not cover, is at {}",
                        doubt.evidence.located()
                    ))
                }));
            }
            Err(block) => {
                self.remarks.extend(block);
                if policy == Policy::Lenient
                    && !doubts.iter().any(|doubt| doubt.is_own_bug(recorded))
                {
                    outcome.status = Status::Pass;
                    self.guarded.push(idx);
                    self.excused.push(idx);
                }
            }
        }
    }
}

impl<'m> Checked<'m> {
    /// Runs the claim's static checks.
    pub(super) fn of(
        builds: &[Analysis<'_>],
        manifest: &Manifest,
        claim: &'m Claim,
        policy: Policy,
        report_progress: &mut dyn FnMut(usize),
    ) -> Checked<'m> {
        let (trail, mut neighbours) = (RefCell::default(), Neighbours::default());
        let workspaces: Vec<&Workspace> = builds.iter().map(|build| build.workspace).collect();
        let context = CheckContext {
            analysis: &builds[0],
            assumes: &claim.assumes,
            builds: &workspaces,
            trail: &trail,
            is_guarded: false,
            seeks_doubts: true,
        };

        let is_lenient = policy == Policy::Lenient;
        let (mut checks, mut sorted) = (Vec::new(), SortedDoubts::default());
        for (idx, (check, method)) in claim.checks.iter().zip(&claim.methods).enumerate() {
            report_progress(idx);
            let (mut outcome, doubts) =
                in_builds(context, builds, (claim, method), &mut neighbours);
            sorted.add(
                policy,
                (idx, method),
                &mut outcome,
                doubts.unwrap_or_default(),
            );
            let check = check.clone();
            checks.push(CheckResult {
                check,
                is_executed: method.is_executed(),
                outcome,
            });
        }

        let passes = static_checks_pass(claim, &checks);
        if passes && !claim.methods.iter().all(Method::is_executed) {
            neighbours.add_title(&context, claim);
            neighbours.add_described_lock(&context, claim);
            neighbours.add_default_features(&context);
        }
        let mut doubts = Vec::from_iter(neighbours.doubts);
        doubts.extend(
            neighbours
                .bugs
                .first()
                .map(|_| doubtful_reason(&neighbours.bugs)),
        );
        doubts.extend(duplicate_claim_doubt(claim, &manifest.claims));

        let trail: VisitedCode = trail.into_inner();
        let (mut remarks, mut assumed) = (Vec::from_iter(neighbours.namesakes), Vec::new());
        for (idx, assume) in claim.assumes.iter().enumerate() {
            if trail.relied_on.contains(&idx) {
                assumed.push(assume.clone());
            } else if passes && !manifest.assumes.contains(assume) {
                let Assume { about, line, .. } = assume;
                remarks.push(format!(
                    "the assumption `{about}` on line {line} is not needed: remove it"
                ));
            }
        }
        let mut objections = Vec::new();
        match policy {
            Policy::MentionNearbyBugs => remarks.append(&mut doubts),
            Policy::Lenient if !neighbours.bugs.iter().any(|bug| bug.is_own_bug(&[])) => {
                objections.append(&mut doubts)
            }
            Policy::Strict | Policy::Lenient => sorted.open.extend(neighbours.bugs),
        }
        let mut remarks = Vec::from_iter(remarks.into_iter().map(Remark::new));
        remarks.extend(sorted.remarks);
        remarks.extend(assuming_block(&sorted.open));

        Checked {
            claim,
            checks,
            trail,
            controls: Vec::new(),
            control_digests: Vec::new(),
            listing: BestListing::default(),
            executions: Vec::new(),
            remarks,
            doubts,
            assumed,
            guarded: sorted.guarded,
            excused: sorted.excused,
            trusts_runs: is_lenient && !sorted.reaches_lock,
            objections: is_lenient.then_some(objections),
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
            let not_run = ControlVerdict::NotRun("no result was saved for it".to_owned());
            self.controls.push(match recorded {
                Some(recorded) => recorded.restored(control.title.clone()),
                None => controls::without_edits(control, not_run),
            });
            let digest = recorded.and_then(|recorded| recorded.digest.clone());
            self.control_digests.push(digest);
        }

        let Some(then) = then else { return };
        let methods = self.claim.methods.iter().enumerate();
        for (idx, _) in methods.filter(|(_, method)| method.is_executed()) {
            self.checks[idx].outcome = Outcome::without_sites(then.status(idx));
        }
        self.executions = then
            .executions
            .iter()
            .map(RecordedExecution::restored)
            .collect();

        // A record has one result for all controls that were not run. Its checks tell them apart.
        let statuses = Vec::from_iter((0..self.checks.len()).map(|idx| then.status(idx)));
        if statuses.contains(&Status::Fail) {
            return;
        }
        for idx in 0..self.controls.len() {
            if !self.controls[idx].verdict.was_tried() && awaits_execution(self, idx) {
                self.controls[idx].verdict = ControlVerdict::AwaitsExecution;
            }
        }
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
            mut checks,
            guarded,
            trail,
            controls,
            control_digests,
            executions,
            mut remarks,
            doubts,
            assumed,
            excused,
            objections,
            ..
        } = self;
        let workspaces: Vec<&Workspace> = builds.iter().map(|build| build.workspace).collect();

        let is_run_decisive = self.trusts_runs && checks.iter().any(|check| check.is_executed);
        let (verdict, mut lapses) = match objections {
            Some(_) => lenient_verdict(&checks, &controls),
            None => (verdict(&checks, &controls), Vec::new()),
        };
        lapses.extend(objections.into_iter().flatten());
        let verdict = match scope_verdict(workspaces[0], claim, verdict) {
            Verdict::Verified if !doubts.is_empty() => Verdict::Inconclusive(doubts.join("; ")),
            Verdict::Verified if !lapses.is_empty() || !excused.is_empty() => Verdict::Lowered,
            Verdict::Verified if !guarded.is_empty() && !is_run_decisive => Verdict::Guarded,
            Verdict::Inconclusive(why) => {
                let advice = advice_on_names(&builds[0], claim, &checks, &mut remarks);
                Verdict::Inconclusive([vec![why], doubts, advice].concat().join("; "))
            }
            verdict => verdict,
        };

        remarks.extend(lapses.into_iter().map(Remark::new));

        // Recorded doubts let the controls run, but they are no proof.
        for idx in guarded {
            let outcome = &mut checks[idx].outcome;
            let doubts = counted(outcome.evidence.len(), "doubt");
            outcome.status = Status::Unresolved(match excused.contains(&idx) {
                true => format!(
                    "{doubts} (code that could hide the bug), not all listed in the manifest"
                ),
                false => format!("{doubts} (code that could hide the bug), listed in the manifest"),
            });
        }
        let assumes_a_call = |own: &Assume| matches!(own.about, Assumed::Call(_));
        let is_lowered = assumed.iter().any(assumes_a_call);

        let (grounds, symbols) = (
            Grounds::of_results(&checks, &controls),
            named_symbols(workspaces[0], claim),
        );
        let rests_on = rests_on(&workspaces, &symbols, &checks, &trail.followed);
        let paths = rests_on.iter().map(|function| function.path.as_str());
        ClaimResult {
            claim: claim.clone(),
            account: Account::default(),
            executions,
            control_digests,
            definition: definition(claim, declared, workspaces[0]),
            functions: function_digests(&workspaces, paths),
            changes: Vec::new(),
            last_verified: None,
            is_overridden: false,
            confidence: confidence(&verdict, grounds)
                .map(|own| if is_lowered { own.lowered() } else { own }),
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

/// Returns the advice for an undecided claim whose functions may have been renamed, or adds it to `remarks`.
fn advice_on_names(
    analysis: &Analysis<'_>,
    claim: &Claim,
    checks: &[CheckResult],
    remarks: &mut Vec<Remark>,
) -> Vec<String> {
    let rename = suggestions::for_rename(analysis, claim, checks);
    // Editing the check alone would leave the old name in the kept code.
    if claim.bugs.iter().any(|bug| bug.by.undo().is_some()) {
        return Vec::from_iter(rename);
    }
    remarks.extend(rename.map(Remark::new));
    Vec::from_iter(suggestions::for_names(analysis, claim))
}

/// Runs a check in every build. Also returns its doubts, unless something else keeps it from
/// passing. The doubts of a guarded check include the bugs nearby, which otherwise go to `neighbours`.
pub(crate) fn in_builds(
    context: CheckContext<'_, '_>,
    builds: &[Analysis<'_>],
    (claim, method): (&Claim, &Method),
    neighbours: &mut Neighbours,
) -> (Outcome, Option<Vec<Doubt>>) {
    let (is_guarded, n_bugs) = (
        matches!(method, Method::Guarded { .. }),
        neighbours.bugs.len(),
    );
    let (mut doubts, mut has_only_doubts) = (Vec::new(), true);
    let outcomes = builds.iter().enumerate().map(|(at, analysis)| {
        let context = CheckContext {
            analysis,
            assumes: context.assumes,
            builds: context.builds,
            trail: context.trail,
            is_guarded: false,
            seeks_doubts: true,
        };
        let outcome = check::run(&context, method);
        let own = std::mem::take(&mut context.trail.borrow_mut().doubts);
        let is_doubtful = matches!(outcome.status, Status::Unresolved(_)) && !own.is_empty();
        has_only_doubts &= is_doubtful || outcome.status == Status::Pass;
        doubts.extend(own);
        if outcome.status == Status::Pass || is_doubtful {
            neighbours.add(&context, claim, method);
        }
        match at {
            0 => outcome,
            _ => in_build(at + 1, outcome),
        }
    });
    let outcome = outcomes.reduce(Outcome::and).expect("an audit has a build");
    if is_guarded {
        doubts.extend(neighbours.bugs.drain(n_bugs..));
    }
    (outcome, has_only_doubts.then(|| numbered(merged(doubts))))
}

/// Makes a check pass if the manifest records all of its `doubts`.
///
/// # Errors
/// A doubt is new. The remark has the block that records them all, if they can be recorded.
fn accept(
    outcome: &mut Outcome,
    check: usize,
    doubts: &[Doubt],
    recorded: &[String],
) -> Result<(), Option<Remark>> {
    let (new, known): (Vec<&Doubt>, Vec<&Doubt>) =
        doubts.iter().partition(|own| !own.is_among(recorded));
    let known = known
        .iter()
        .filter(|own| own.relevance != Relevance::Elsewhere);
    let evidence = new.iter().chain(known).map(|own| own.evidence.clone());
    outcome.evidence = evidence.collect();
    let Some(first) = new.first() else {
        outcome.status = Status::Pass;
        return Ok(());
    };
    if let Some(found) = new.iter().find(|own| own.relevance == Relevance::Found) {
        outcome.status = Status::Unresolved(found.evidence.located());
        return Err(None);
    }
    let doubts_are = match new.len() {
        1 => "new code could hide the bug, at".to_owned(),
        n => format!("new code in {n} places could hide the bug, the first at"),
    };
    outcome.status = Status::Unresolved(format!("{doubts_are} {}", first.evidence.located()));
    Err(Some(recording_block(check, doubts, &new)))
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
