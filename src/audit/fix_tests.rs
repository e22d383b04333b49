//! Runs the tests of a fix with the fix undone, and adds each one that fails to the claim of its bug.

use anyhow::Context;
use interlock_claims::internal::{
    Audit, ClaimResult, ExecutionResult, Listing, Manifest, Terms, Undo, Verdict, make_ids_unique,
    test_claim,
};
use interlock_claims::{Copies, Draft, DraftClaim, Method, Runner, TreeChange};
use interlock_reports::internal::{audit_draft, claim_reason};

use super::decide::{self, RecordUse, new_runner};
use super::fix_draft::FixDraft;
use super::given_build::cargo_flags;
use super::manifests::MANIFEST;
use super::new_tests::FoundTest;
use super::tree_copy::TreeCopy;
use crate::args::DecideArgs;
use crate::output::progress;

/// The number of builds in which one function is set back for a test.
const N_BUILDS_MAX: usize = 4;

/// A draft whose claims are being decided in the tree of the fix.
pub(super) struct Trial<'a> {
    args: &'a DecideArgs,
    pub(super) fix: FixDraft,
    runner: Option<Runner>,
    /// The working tree's runner, which holds the lock of the directory that a snapshot is built in.
    _owner: Option<Runner>,
    /// The number of builds of one old function that were asked for.
    n_builds: usize,
}

/// A test that passes at the fix and fails without it.
pub(super) struct FailingTest {
    pub(super) found: FoundTest,
    /// The claim that has only this test.
    pub(super) claim: DraftClaim,
    /// `true` if the failure is a hang, or shows only in a record, under the overlay or with faults.
    pub(super) is_concurrency_bug: bool,
}

impl<'a> Trial<'a> {
    /// Prepares the tree of the fix for running its tests, if there are any to run.
    pub(super) fn of(mut fix: FixDraft, args: &'a DecideArgs) -> anyhow::Result<Trial<'a>> {
        let tests = &fix.tests;
        let runs =
            !args.no_run && tests.written.len() + tests.generating.len() + tests.reaching.len() > 0;
        let flags = cargo_flags(&fix.build, &args.selection, fix.after.root())?;
        let mut runner = runs
            .then(|| new_runner(&fix.root, flags, args).map(Runner::for_drafting))
            .transpose()?;
        let mut owner = None;
        if let (Some(own), Some(snapshot)) = (&mut runner, &mut fix.snapshot) {
            own.reserve_copies();
            snapshot.complete()?;
            fix.copies =
                TreeCopy::of_snapshot(snapshot, &fix.build).with_analysis_of(&mut fix.copies);
            let in_snapshot = own.for_copy(&snapshot.root());
            owner = runner.replace(in_snapshot);
        }
        Ok(Trial {
            args,
            fix,
            runner,
            _owner: owner,
            n_builds: 0,
        })
    }

    pub(super) fn decide(&mut self, manifest: (&Manifest, &Terms)) -> (Audit, Vec<Listing>) {
        let means = (self.runner.as_mut(), &mut self.fix.copies, RecordUse::None);
        decide::run(
            manifest,
            std::slice::from_ref(&self.fix.after),
            means,
            self.args,
        )
    }

    /// Claims the tests that pass at the fix and fail without it. The runner remembers every run
    /// for the audit.
    pub(super) fn try_tests(&mut self) -> anyhow::Result<()> {
        self.list_generated_tests();
        let n_static = self.fix.drafted.draft.claims.len();
        let mut failing = self.failing_tests()?;
        if failing.is_empty() {
            failing.extend(self.failing_after_fault()?);
        }
        for test in failing {
            let host = self.host_of(&test, n_static)?;
            self.add(test, host, n_static)?;
        }
        if let Some(n_over @ 1..) = self.n_builds.checked_sub(N_BUILDS_MAX) {
            self.fix.remark(format!("to save build time, skipped {n_over} of {} test runs that each undo the fix in one function", self.n_builds));
        }
        make_ids_unique(&mut self.fix.drafted.draft);
        Ok(())
    }

    /// Adds the tests that the binaries of the fix list and those of the parent do not, in the
    /// modules whose macros have changed.
    fn list_generated_tests(&mut self) {
        let (Some(runner), fix) = (&mut self.runner, &mut self.fix) else {
            return;
        };
        let mut at_parent = None;
        for module in std::mem::take(&mut fix.tests.generating) {
            let (target, prefix) = (&module.check.target, &module.check.name);
            let added = runner.listed_tests(target).and_then(|mut names| {
                let is_known = |name: &String| {
                    fix.tests
                        .written
                        .iter()
                        .any(|own| own.check.name == *name && own.check.target == *target)
                };
                names.retain(|name| name.starts_with(prefix) && !is_known(name));
                if names.is_empty()
                    || fix
                        .change
                        .text_at(&fix.change.parent, &module.file)
                        .is_empty()
                {
                    return Ok(names);
                }
                let parent = at_parent.get_or_insert_with(|| {
                    runner.reserve_copies();
                    let (revision, files) = (&fix.change.parent, &[]);
                    let copy = fix.copies.change(TreeChange::Commit { revision, files });
                    copy.map(|copy| runner.for_copy(&copy.root))
                });
                let old = parent
                    .as_mut()
                    .map_err(|why| why.clone())?
                    .listed_tests(target)?;
                Ok(&names - &old)
            });
            match added {
                Ok(names) => fix
                    .tests
                    .written
                    .extend(names.into_iter().map(|name| module.named(name))),
                Err(why) => fix.remark(format!(
                    "skipped the tests that macros declare in {}: {why}",
                    module.file
                )),
            }
        }
    }

    /// Runs the tests with and without the fix. One that passes both times is recorded, and then
    /// tried under the overlay, and then with faults.
    fn failing_tests(&mut self) -> anyhow::Result<Vec<FailingTest>> {
        let (mut open, mut failing) = (self.fix.offered_tests(), Vec::new());
        while !open.is_empty() {
            progress(
                self.args.quiet,
                "trying the added tests with and without the fix",
            );
            let results = self.results(open.iter().map(|(_, claim)| claim.clone()).collect())?;
            for ((found, mut claim), result) in std::mem::take(&mut open).into_iter().zip(results) {
                if result.verdict == Verdict::Verified {
                    let is_concurrency_bug = ended_at_parent(&result, &ExecutionResult::Hung)
                        || !matches!(claim.check, Method::Test(_));
                    failing.push(FailingTest {
                        found,
                        claim,
                        is_concurrency_bug,
                    });
                } else if self.may_need_parent(&claim, &result) {
                    (claim.undos, claim.control) = (Vec::new(), Some(self.fix.parent_control()));
                    open.push((found, claim));
                } else if let Some(next) = next_method(&self.fix, &claim.check, &result) {
                    open.push((found, self.fix.with_control(test_claim(next, None))));
                } else {
                    self.fix.remark(why_left_out(&claim, &result));
                }
            }
        }
        Ok(failing)
    }

    /// Returns `true` if a test may fail only with the parent's manifests, which the old code of
    /// functions does not restore.
    fn may_need_parent(&self, claim: &DraftClaim, result: &ClaimResult) -> bool {
        let passes = result
            .executions
            .iter()
            .any(|own| own.control.is_none() && own.result == ExecutionResult::Passed);
        passes
            && matches!(claim.check, Method::Test(_))
            && claim.control.is_none()
            && !self.fix.change.cargo_files.is_empty()
    }

    /// Returns the index of the static claim whose bug a test reproduces.
    fn host_of(&mut self, test: &FailingTest, n_static: usize) -> anyhow::Result<Option<usize>> {
        let is_about_threads = test.found.is_concurrent || test.is_concurrency_bug;
        if test.claim.undos.is_empty() {
            return Ok(None);
        }
        if n_static == 1 && (is_about_threads || self.fix.only_function().is_some()) {
            return Ok(Some(0));
        }

        let (commit, claims) = (
            self.fix.commit_of(&test.found),
            &self.fix.drafted.draft.claims[..n_static],
        );
        let controls = claims
            .iter()
            .enumerate()
            .filter_map(|(idx, claim)| Some((idx, claim.undos.first()?.0.clone())));
        let mut controls = Vec::from_iter(controls);
        controls.sort_by_key(|(idx, _)| claims[*idx].origin.as_ref() != Some(&commit.id));
        for (idx, undo) in controls {
            if self.notices(test, undo)? {
                return Ok(Some(idx));
            }
        }
        Ok(None)
    }

    /// Adds a test to the claim at `host`, or else to the claim of its commit's other tests.
    fn add(
        &mut self,
        test: FailingTest,
        host: Option<usize>,
        n_static: usize,
    ) -> anyhow::Result<()> {
        let found = &test.found;
        if host.is_none()
            && !(found.is_concurrent
                || found.is_named
                || test.is_concurrency_bug
                || self.fix.drafted.changes_synchronisation)
        {
            self.fix.remark(format!(
                "skipped the test `{}`, because it runs one thread and does not hang, and no \
             synchronisation has changed",
                found.check.name
            ));
            return Ok(());
        }

        let undos = test.claim.undos.into_iter().map(|(undo, _)| undo);
        let commit = self.fix.commit_of(found);
        let mut claim = test_claim(test.claim.check, found.is_concurrent.then_some(&commit));
        (claim.origin, claim.control) = (Some(commit.id), test.claim.control);
        let claims = &mut self.fix.drafted.draft.claims;
        let is_sibling = |other: &DraftClaim| {
            other.origin == claim.origin && other.control.is_none() && claim.control.is_none()
        };
        let idx = host
            .or((n_static..claims.len()).find(|idx| is_sibling(&claims[*idx])))
            .unwrap_or(claims.len());
        match claims.get_mut(idx) {
            Some(host) => host.further_checks.push(claim.check),
            None => claims.push(claim),
        }
        let check = claims[idx].further_checks.len();
        claims[idx]
            .undos
            .extend(undos.map(|undo| (undo, vec![check])));
        Ok(())
    }

    /// Returns `true` if a test builds and fails with `undo` alone, and builds are left to show it.
    fn notices(&mut self, test: &FailingTest, undo: Undo) -> anyhow::Result<bool> {
        self.n_builds += 1;
        if self.n_builds > N_BUILDS_MAX {
            return Ok(false);
        }
        let mut claim = test.claim.clone();
        (claim.undos, claim.control) = (vec![(undo, vec![0])], None);
        Ok(self
            .results(vec![claim])?
            .iter()
            .all(|own| own.verdict == Verdict::Verified))
    }

    /// Decides claims by the strict rule, under which every control must be noticed.
    pub(super) fn results(&mut self, claims: Vec<DraftClaim>) -> anyhow::Result<Vec<ClaimResult>> {
        let mut draft = Draft::default();
        draft.claims = claims;
        make_ids_unique(&mut draft);
        let text = audit_draft(&draft, ".", &self.fix.build);
        let manifest = Manifest::parse(MANIFEST, &text).context("failed to draft a manifest")?;
        Ok(self.decide((&manifest, &Terms::default())).0.claims)
    }
}

/// Returns the next dearer way to run a test that has not told the fix from its parent.
fn next_method(fix: &FixDraft, tried: &Method, result: &ClaimResult) -> Option<Method> {
    match tried {
        Method::Test(test) if ended_at_parent(result, &ExecutionResult::Passed) => {
            Some(Method::RecordedTest(test.clone()))
        }
        Method::RecordedTest(test) => Some(Method::OverlaidTest(test.clone())),
        Method::OverlaidTest(test)
            if fix.tests.tries_faults && result.verdict != Verdict::Refuted =>
        {
            Some(fix.with_faults(test))
        }
        _ => None,
    }
}

fn ended_at_parent(result: &ClaimResult, ending: &ExecutionResult) -> bool {
    let mut runs = result.executions.iter();
    runs.any(|own| own.control.is_some() && own.result == *ending)
}

fn why_left_out(claim: &DraftClaim, result: &ClaimResult) -> String {
    let name = claim.check.test().map_or(&claim.id, |test| &test.name);
    let at_fix = result.checks.iter().map(|own| &own.outcome.status).next();
    let at_parent = result.controls.iter().find_map(|own| own.verdict.reason());
    let reason = || claim_reason(result).unwrap_or_default();
    let why = match at_fix.and_then(|own| own.reason()) {
        _ if ended_at_parent(result, &ExecutionResult::Passed) => {
            "it passes before the fix too, even under many schedules".to_owned()
        }
        Some(why) => format!("it gives no result after the fix: {why}"),
        None if result.verdict == Verdict::Refuted => {
            format!("it still fails after the fix: {}", reason())
        }
        None => format!(
            "it gives no result before the fix: {}",
            at_parent.unwrap_or_default()
        ),
    };
    match claim.check {
        Method::FaultTest(..) if ended_at_parent(result, &ExecutionResult::Passed) => {
            format!("skipped the test `{name}`, because {why} and with injected faults")
        }
        Method::FaultTest(..) => format!(
            "skipped the test `{name}`, because it passes before the fix too, and with injected \
             faults {why}"
        ),
        Method::OverlaidTest(_) if !ended_at_parent(result, &ExecutionResult::Passed) => format!(
            "skipped the test `{name}`, because it passes before the fix too, and under many \
             schedules {why}"
        ),
        _ => format!("skipped the test `{name}`, because {why}"),
    }
}
