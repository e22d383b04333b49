//! Tries the tests of a fix with and without it, until a run is the witness of each bug.
//!
//! A search comes first, because its failure has a story. Each later stage costs further builds, and
//! runs only while no run is a witness. The older tests run in any case: they may show a race that is left.

use std::collections::{BTreeMap, BTreeSet};

use interlock_model_runner::internal::FaultKinds;
use interlock_model_runner::internal::story::Site;
use interlock_source::{PointKind, Workspace};

use super::added_tests::make_ids_unique;
use super::failures::{
    Racers, raced_object, racers, racing_sites, reason, sites, symptom, symptom_sites,
};
use super::fix::DraftedFix;
use super::history::Commit;
use super::progress::{Progress, Side, Symptom, progress};
use super::reaching_tests::N_REACHING_MAX;
use super::test_choice::{FixTests, FoundTest, Origin};
use super::test_controls::OLD_BODIES;
use crate::controls::watch::is_site_of;
use crate::events::Role;
use crate::events::difference::FunctionChange;
use crate::execution::copies::confirm_in_copy;
use crate::execution::{NoRun, Observed};
use crate::manifest::SearchOptions;
use crate::manifest::subject::counted;
use crate::{ControlMode, Copies, Method, Restoration, Runner, Status};

/// The number of different races up to which a further test joins a claim unasked.
const N_RACES_MAX: usize = 3;

/// The means for trying the tests of a fix.
pub struct Trials<'a> {
    /// The runner of the fixed code. It remembers every run for the audit.
    pub runner: &'a mut Runner,
    /// The source of copies with the old code.
    pub copies: &'a mut dyn Copies,
    /// The workspaces before and after the fix.
    pub workspaces: (&'a Workspace, &'a Workspace),
    /// The id of the commit before the fix.
    pub parent: &'a str,
    /// `true` if the fix changes a `Cargo.toml` or the lock file.
    pub changes_manifests: bool,
    /// Returns the commit that wrote a test.
    pub commit_of: &'a dyn Fn(&FoundTest) -> Commit,
}

/// The error that a test of the fix does not compile. Cargo has printed the reason.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TrialError(String);

/// The state of the trials.
pub(super) struct Session<'a> {
    pub(super) means: Trials<'a>,
    pub(super) fix: &'a mut DraftedFix,
    pub(super) tests: &'a FixTests,
    /// The indices of the static claims that have no test yet.
    pub(super) open_claims: Vec<usize>,
    /// The commits that have a witness, each with the index of its claim.
    pub(super) witnessed: BTreeMap<String, usize>,
    /// The races of the witnesses.
    races: BTreeSet<Racers>,
    /// The calls in which the witnesses have raced or waited.
    symptom_sites: Vec<Site>,
    /// The object of the first race of each claim, by the claim's index.
    pub(super) raced: BTreeMap<usize, String>,
    /// The numbers of builds of old code that failed, and of those that looked for a test's claim.
    pub(super) n_failed_builds: usize,
    pub(super) n_host_builds: usize,
    /// The symptoms that the fix has left, each with the index of its claim.
    pub(super) left: Vec<(Symptom, usize)>,
    /// The reason why each tried test is no witness, by its index.
    in_vain: BTreeMap<usize, String>,
    /// The failure of each test that fails at the fix and has no claim, by its index.
    failing: BTreeMap<usize, String>,
    /// Those of them whose failure is accepted, and would otherwise refute the fix.
    accepted: Vec<Refutation>,
    /// The failure of each test that only panics on an injected fault.
    unready: BTreeMap<usize, String>,
    /// The explored tests that are not worth the build for a plain run.
    exhausted: BTreeSet<usize>,
    /// The tests that no later stage can use.
    unusable: BTreeSet<usize>,
    /// `true` if a test does not compile at the fix.
    has_unbuilt_test: bool,
}

/// A test that has given a result at the fix.
pub(super) struct Candidate<'a> {
    idx: usize,
    pub(super) test: &'a FoundTest,
    pub(super) method: Method,
    pub(super) at_fix: Observed,
}

/// A test that fails with the fix as it does without.
struct Refutation {
    idx: usize,
    method: Method,
    by: Restoration,
    symptom: Symptom,
    at_fix: Observed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Explored,
    Plain,
    Reaching,
    Recorded,
    Faults,
    /// The search of the accepted tests that are known to be no witnesses.
    Accepted,
}

impl DraftedFix {
    /// Claims the tests that pass with the fix and fail without it, one for each bug.
    ///
    /// # Errors
    /// A test that is named, added or changed does not compile with the fix.
    pub fn try_tests<'a>(
        &'a mut self,
        means: Trials<'a>,
        tests: &'a mut FixTests,
    ) -> Result<(), TrialError> {
        means.runner.reserve_copies();
        let mut listed = BTreeMap::new();
        for usage in std::mem::take(&mut tests.generating) {
            let target = &usage.check.target;
            match listed
                .entry(target.clone())
                .or_insert_with(|| means.runner.listed_tests(target))
            {
                Ok(names) => tests.add_generated(&usage, names),
                Err(NoRun::Unbuilt(why)) => return Err(TrialError(why.clone())),
                Err(why) => self.draft.remarks.push(format!(
                    "skipped the tests that macros declare in {}: {why}",
                    usage.file
                )),
            }
        }
        tests.rank(self);

        let mut with_older = tests.clone();
        let mut session = Session {
            has_unbuilt_test: false,
            open_claims: (0..self.draft.claims.len()).collect(),
            means: Trials {
                copies: &mut *means.copies,
                ..means
            },
            fix: self,
            tests,
            witnessed: BTreeMap::new(),
            races: BTreeSet::new(),
            symptom_sites: Vec::new(),
            raced: BTreeMap::new(),
            n_failed_builds: 0,
            n_host_builds: 0,
            in_vain: BTreeMap::new(),
            left: Vec::new(),
            failing: BTreeMap::new(),
            accepted: Vec::new(),
            unready: BTreeMap::new(),
            exhausted: BTreeSet::new(),
            unusable: BTreeSet::new(),
        };
        session.run_until_witness(&[Stage::Explored, Stage::Plain])?;
        if !session.has_unbuilt_test {
            let (_, after) = session.means.workspaces;
            with_older.found.extend(session.tests.reaching(
                session.means.runner,
                (after, &session.symptom_sites),
                session.fix,
            ));
        }
        session.tests = &with_older;
        session.run(Stage::Reaching)?;
        session.run_until_witness(&[Stage::Faults])?;
        if !session.witnessed.is_empty() {
            // The fix is about faults, so its own tests must survive them.
            let is_own = |idx: &usize, _: &mut String| !with_older.found[*idx].origin.is_older();
            session
                .failing
                .extend(session.unready.extract_if(.., is_own));
        }
        session.run_until_witness(&[Stage::Recorded])?;
        session.refute_by_accepted()?;
        session.finish();
        Ok(())
    }
}

impl<'a> Session<'a> {
    fn run_until_witness(&mut self, stages: &[Stage]) -> Result<(), TrialError> {
        for stage in stages {
            if self.witnessed.is_empty() {
                self.run(*stage)?;
            }
        }
        Ok(())
    }

    /// Tries the tests of a stage, one binary after another.
    fn run(&mut self, stage: Stage) -> Result<(), TrialError> {
        let tests = &self.tests.found;
        let mut open = Vec::from_iter((0..tests.len()).filter(|idx| self.takes_part(stage, *idx)));
        if stage != Stage::Faults || !self.tests.request.asks_for_faults {
            let reaching = open
                .iter()
                .filter(|idx| tests[**idx].origin == Origin::Reaching);
            let surplus = Vec::from_iter(reaching.skip(N_REACHING_MAX).copied());
            open.retain(|idx| !surplus.contains(idx));
            let why = match stage {
                Stage::Faults => "in the search with faults (`--faults` tries them)",
                _ => "that may reach the fix (`--test NAME` tries one)",
            };
            self.fix.draft.left_out(surplus.len(), "older test", why);
        }
        while let Some(&first) = open.first() {
            let is_alike = |idx: &mut usize| tests[*idx].check.target == tests[first].check.target;
            let mut batch = Vec::from_iter(open.extract_if(.., is_alike));
            if stage == Stage::Faults {
                self.keep_related(&mut batch);
            }
            if batch.is_empty() {
                continue;
            }
            let n_tests = counted(batch.len(), "test");
            self.means.runner.say(&format!(
                "trying {n_tests} with and without the fix, {}",
                stage.manner()
            ));

            let candidates = self.run_at_fix(stage, &batch)?;
            self.try_without_fix(&candidates, &mut |session, candidate, by, run| {
                session.judge(stage, candidate, by, run)
            });
            open.retain(|idx| !self.unusable.contains(idx));
            // A test must pass with the fix even if it is not needed as a witness, but an older one need not bear faults.
            open.retain(|idx| {
                let test = &tests[*idx];
                stage != Stage::Faults || !test.origin.is_older() || self.is_worth_trying(test)
            });
        }
        Ok(())
    }

    fn takes_part(&self, stage: Stage, idx: usize) -> bool {
        let (test, explores) = (&self.tests.found[idx], self.tests.request.explores);
        !self.unusable.contains(&idx)
            && self.tests.request.is_no_witness(test) == (stage == Stage::Accepted)
            && match stage {
                Stage::Explored => explores && test.origin != Origin::Reaching,
                Stage::Plain => !test.origin.is_older() && !self.exhausted.contains(&idx),
                Stage::Reaching => {
                    test.origin == Origin::Reaching && (test.is_concurrent || test.has_failed)
                }
                Stage::Recorded => !test.origin.is_older() && self.fix.changes_locks,
                Stage::Faults => explores && self.tests.wants_faults(test),
                Stage::Accepted => true,
            }
    }

    /// Returns `true` if a test may show a new bug, or a further race of a commit that fixes one.
    pub(super) fn is_worth_trying(&self, test: &FoundTest) -> bool {
        self.may_add_witness(test)
            || ((1..N_RACES_MAX).contains(&self.races.len()) && !test.origin.is_older())
    }

    /// Returns `true` if a test may show a bug that no run has shown yet.
    pub(super) fn may_add_witness(&self, test: &FoundTest) -> bool {
        match test.origin {
            _ if self.witnessed.is_empty() => true,
            Origin::Named => true,
            Origin::Reaching => false,
            _ => !self.open_claims.is_empty() || self.witnessed_claim(test).is_none(),
        }
    }

    fn method(&self, stage: Stage, test: &FoundTest) -> Method {
        let (check, request) = (test.check.clone(), &self.tests.request);
        match stage {
            Stage::Explored | Stage::Reaching | Stage::Accepted => Method::OverlaidTest(check),
            Stage::Plain => Method::Test(check),
            Stage::Recorded => Method::RecordedTest(check),
            Stage::Faults => {
                let options = SearchOptions {
                    kinds: FaultKinds::standard(),
                    is_tolerated: request.tolerating.iter().any(|name| check.is_called(name)),
                    ..SearchOptions::default()
                };
                Method::ExploredTest(check, options)
            }
        }
    }

    fn run_at_fix(
        &mut self,
        stage: Stage,
        batch: &[usize],
    ) -> Result<Vec<Candidate<'a>>, TrialError> {
        let tests = &self.tests.found;
        let methods = Vec::from_iter(batch.iter().map(|idx| self.method(stage, &tests[*idx])));
        self.means
            .runner
            .prepare(&Vec::from_iter(&methods), ControlMode::Skip);

        let mut candidates = Vec::new();
        for (&idx, method) in batch.iter().zip(methods) {
            let (test, at_fix) = (&tests[idx], self.means.runner.observed(&method, None));
            if at_fix.status != Status::Pass {
                self.note_failure_at_fix(stage, idx, &at_fix);
            }
            if at_fix.status == Status::Pass || self.may_refute(stage, test, &at_fix) {
                candidates.push(Candidate {
                    idx,
                    test,
                    method,
                    at_fix,
                });
                continue;
            }
            if at_fix.is_unbuilt {
                // An edit of a test with one thread is no reason to refuse the audit of the source.
                if !test.origin.is_older() && !test.is_incidental() && self.witnessed.is_empty() {
                    return Err(TrialError(reason(&at_fix)));
                }
                if !test.origin.is_older() && !test.is_incidental() {
                    let remark = format!(
                        "the test `{}` does not compile with the fix",
                        test.check.name
                    );
                    self.in_vain.remove(&idx);
                    self.failing.insert(idx, remark);
                }
                // Nobody has asked for the older tests, so the draft goes on without them.
                self.has_unbuilt_test = true;
                self.unusable
                    .extend((0..tests.len()).filter(|idx| tests[*idx].origin.is_older()));
            }
        }
        Ok(candidates)
    }

    /// Returns `true` if a run at the fix has failed, and the test is about that fix.
    fn may_refute(&self, stage: Stage, test: &FoundTest, run: &Observed) -> bool {
        let watches = || self.fix.draft.fix.iter().flat_map(|fix| &fix.watches);
        let is_own = || match test.origin {
            Origin::Named => true,
            _ if self.is_aimed_at(run) => true,
            Origin::Added => run.depends_on_concurrency() || self.unrelated(&[test]).is_empty(),
            // A change that has a bug of its own is not aimed at every older failure that passes through its code.
            Origin::Saved
                if self
                    .fix
                    .draft
                    .claims
                    .iter()
                    .any(|it| !it.account.is_incomplete) =>
            {
                false
            }
            Origin::Changed | Origin::Saved => {
                sites(run).any(|site| watches().any(|watch| watch.has_site(site)))
            }
            Origin::Reaching => false,
        };
        // Most tests are not written to survive faults, but they end.
        run.status == Status::Fail && (stage != Stage::Faults || run.hangs()) && is_own()
    }

    /// Returns `true` if a run races in lines that the fix has written, or in a changed function on a witness's object.
    fn is_aimed_at(&self, run: &Observed) -> bool {
        let watches = || self.fix.draft.fix.iter().flat_map(|fix| &fix.watches);
        let is_known_race =
            raced_object(run).is_some_and(|it| self.raced.values().any(|known| *known == it));
        racing_sites(run).any(|site| {
            watches()
                .any(|watch| watch.has_written(site) || (is_known_race && watch.has_site(site)))
        })
    }

    /// Claims a test that fails with the fix as it does without.
    fn refute(&mut self, candidate: &Candidate<'_>, by: &Restoration, [old, new]: [&Observed; 2]) {
        let [before, after] = [old, new].map(|run| Side {
            failure: symptom(run),
            ..Side::default()
        });
        let (Progress::Incomplete { .. }, Some(symptom)) =
            (progress(&before, &after), after.failure)
        else {
            return;
        };
        let refutation = Refutation {
            idx: candidate.idx,
            method: new.demand_on(&candidate.method),
            by: by.clone(),
            symptom,
            at_fix: new.clone(),
        };
        match self.tests.request.accepts_failure_of(candidate.test) {
            true => self.accepted.push(refutation),
            false => self.claim_refutation(refutation),
        }
    }

    fn claim_refutation(&mut self, refutation: Refutation) {
        if self.failing.remove(&refutation.idx).is_some() {
            let test = &self.tests.found[refutation.idx];
            let failure = (refutation.symptom, raced_object(&refutation.at_fix));
            self.claim_incomplete(test, refutation.method, &refutation.by, failure);
        }
    }

    /// Lets the accepted failures count at which a proven fix is aimed. Any other change is not meant to end them.
    fn refute_by_accepted(&mut self) -> Result<(), TrialError> {
        if self.fix.draft.claims.is_empty() {
            let FixTests { found, request, .. } = self.tests;
            let n_tests = found.iter().filter(|it| request.is_no_witness(it)).count();
            let why = "that the job has not seen to pass with the change";
            self.fix.draft.left_out(n_tests, "accepted test", why);
            if let Some(outline) = &mut self.fix.draft.fix {
                outline.n_untried_older_tests += n_tests;
            }
            return Ok(());
        }
        self.run(Stage::Accepted)?;
        let mut accepted = std::mem::take(&mut self.accepted);
        accepted.retain(|it| self.is_aimed_at(&it.at_fix));
        for refutation in accepted {
            self.claim_refutation(refutation);
        }
        Ok(())
    }

    /// Notes a test that does not pass at the fix. Once it has failed there, no later stage may claim it.
    fn note_failure_at_fix(&mut self, stage: Stage, idx: usize, run: &Observed) {
        let (manner, why) = (stage.manner(), reason(run));
        if stage == Stage::Plain || run.status == Status::Fail && stage != Stage::Faults {
            self.unusable.insert(idx);
        }
        if run.status == Status::Fail {
            let name = &self.tests.found[idx].check.name;
            let remark = format!("the test `{name}` still failed after the fix, {manner}: {why}");
            if stage != Stage::Faults || run.hangs() {
                self.in_vain.remove(&idx);
                self.failing.insert(idx, remark);
            } else {
                self.unready.insert(idx, remark);
            }
        } else {
            let why = format!("it gives no result after the fix, {manner}: {why}");
            self.in_vain.entry(idx).or_insert(why);
        }
    }

    /// Claims a test if its `run` with the old code is a witness, and otherwise notes why not.
    fn judge(&mut self, stage: Stage, candidate: &Candidate<'_>, by: &Restoration, run: &Observed) {
        if candidate.at_fix.status == Status::Fail {
            return self.refute(candidate, by, [run, &candidate.at_fix]);
        }
        let idx = candidate.idx;
        // An earlier form of the old code may not have compiled.
        self.unusable.remove(&idx);
        let is_sequential = |run: &Observed| run.search.iter().any(|facts| facts.is_sequential);
        let why = match run.status {
            Status::Fail => {
                self.in_vain.remove(&idx);
                let Err(why) = self.accept(stage, candidate, by, run) else {
                    return;
                };
                self.unusable.insert(idx);
                why
            }
            Status::Pass if stage == Stage::Faults => {
                "it passes before the fix too, even with injected faults".to_owned()
            }
            Status::Pass => {
                if candidate.test.is_incidental()
                    || is_sequential(run) && is_sequential(&candidate.at_fix)
                {
                    self.exhausted.insert(idx);
                }
                "it passes before the fix too".to_owned()
            }
            _ if run.is_unbuilt => {
                self.unusable.insert(idx);
                "it does not compile without the fix".to_owned()
            }
            _ => format!(
                "it gives no result before the fix, {}: {}",
                stage.manner(),
                reason(run)
            ),
        };
        self.in_vain.insert(idx, why);
    }

    fn accept(
        &mut self,
        stage: Stage,
        candidate: &Candidate<'_>,
        by: &Restoration,
        failure: &Observed,
    ) -> Result<(), String> {
        let test = candidate.test;
        // One commit may fix two races, and a test of one need not notice the other.
        let new_race =
            racers(failure).filter(|it| !self.races.contains(it) && self.races.len() < N_RACES_MAX);
        let is_wanted = test.origin == Origin::Named || new_race.is_some();
        if !self.may_add_witness(test) && !is_wanted {
            self.note_redundant(test);
            return Ok(());
        }
        let method = failure.demand_on(&candidate.method);
        self.means.runner.prepare(&[&method], ControlMode::Skip);
        let at_fix = self.means.runner.observed(&method, None);
        if at_fix.status != Status::Pass {
            self.note_failure_at_fix(stage, candidate.idx, &at_fix);
            // It has passed a shorter search, so even an older test is about this fix.
            if at_fix.status == Status::Fail {
                let harder = Candidate {
                    method,
                    at_fix,
                    ..*candidate
                };
                self.refute(&harder, by, [failure, &harder.at_fix]);
            }
            return Ok(());
        }

        let is_concurrency_bug = failure.depends_on_concurrency() || stage == Stage::Recorded;
        let story = failure.execution.iter().flat_map(|run| &run.story).next();
        let bypassed = story.and_then(|story| self.fix.note_bypass(&test.check.name, story));
        let host = bypassed.or_else(|| by.undo().and_then(|_| self.host_of(&method, failure)));
        // This mixture never existed, and a test of any new feature fails in it.
        if host.is_none()
            && !is_concurrency_bug
            && by.undo().is_some_and(|undo| undo.id == OLD_BODIES)
        {
            return Err("it needs the new types, and with the old functions it neither hangs nor depends on the schedule".to_owned());
        }
        let is_relevant = is_concurrency_bug
            || test.is_concurrent
            || test.origin == Origin::Named
            || self.fix.changes_synchronisation;
        if host.is_none() && !is_relevant {
            return Err(
                "it runs one thread and does not hang, and no synchronisation has changed"
                    .to_owned(),
            );
        }
        let witnessed = self.witnessed_claim(test);
        if host.is_none() && witnessed.is_some() && !is_wanted {
            self.note_redundant(test);
            return Ok(());
        }
        confirm_in_copy((self.means.runner, self.means.copies), &method, failure)?;
        let object = raced_object(failure);
        let host = host.or_else(|| self.claim_of_race(witnessed, object.as_deref()));
        let fixed_in = host.is_none().then(|| self.deciding_edit(&method, failure));
        let symbol = fixed_in.clone().flatten();
        let parting = symbol.and_then(|symbol| self.parting(&method, by, failure, &symbol));
        self.claim(test, method, by, (host, object));
        if let Some((claim, fixed_in)) = self.fix.draft.claims.last_mut().zip(fixed_in) {
            claim.account.fixed_in = fixed_in;
            claim.parting = parting;
        }
        self.races.extend(new_race);
        self.symptom_sites.extend(symptom_sites(failure).cloned());
        self.fix.settle(|function| {
            failure.hangs()
                && function.bugs.len() <= 1
                && sites(failure).any(|site| is_site_of(&function.path, site))
        });
        Ok(())
    }

    fn note_redundant(&mut self, test: &FoundTest) {
        self.fix.draft.remarks.push(format!(
            "the test `{}` also fails without the fix; `--test NAME` adds it to the audit",
            test.check.name
        ));
    }

    /// Says why tests are no witnesses.
    fn finish(self) {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (idx, why) in &self.in_vain {
            let test = &self.tests.found[*idx];
            groups
                .entry((test.origin.is_older(), why))
                .or_default()
                .push(&test.check.name);
        }

        let (draft, has_witness) = (&mut self.fix.draft, !self.witnessed.is_empty());
        for ((is_older, why), names) in groups {
            let age = if is_older { "older " } else { "" };
            let others = match names.len() - 1 {
                0 => String::new(),
                n_others => format!(" (and {n_others} more)"),
            };
            let tests = format!("the {age}test `{}`{others}", names[0]);
            if !is_older {
                let remark = |name| format!("skipped the test `{name}`, because {why}");
                draft.remarks.extend(names.iter().map(remark));
            } else if !has_witness {
                draft
                    .remarks
                    .push(format!("skipped {tests}, because {why}"));
            }
            if let Some(outline) = draft.fix.as_mut().filter(|_| !has_witness) {
                outline
                    .vain_tests
                    .push(format!("{tests} shows no bug, because {why}"));
            }
        }
        draft.remarks.extend(self.unready.into_values());
        draft.remarks.extend(self.failing.values().cloned());
        if let Some(outline) = &mut draft.fix {
            outline.failing_tests.extend(self.failing.into_values());
        }
        make_ids_unique(draft);
    }
}

impl Stage {
    fn manner(self) -> &'static str {
        match self {
            Stage::Explored | Stage::Reaching | Stage::Accepted => "under many schedules",
            Stage::Plain => "in an ordinary run",
            Stage::Recorded => "in a recorded run",
            Stage::Faults => "with injected faults",
        }
    }
}

/// Returns `true` if the record of a function's locks may differ after a change. Any edit of a
/// function that takes a lock counts, because the events do not tell two parameters' locks apart.
pub(super) fn changes_locks(after: &Workspace, change: &FunctionChange<'_>) -> bool {
    let bodies = change.after.iter().flat_map(|function| &function.bodies);
    let mut points = bodies.flat_map(|body| &after.body(*body).points);
    points.any(|point| matches!(point.kind, PointKind::Acquire(_)))
        || change.changes.iter().any(|edit| edit.role == Role::Acquire)
}
