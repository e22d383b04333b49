//! Makes claims of the tests of a fix, or adds a test to the static claim about its bug.

use super::added_tests::{make_ids_unique, test_claim};
use super::bugs::{is_about_deadlock, is_about_handle};
use super::fix::DraftedFix;
use super::progress::Symptom;
use super::test_choice::{FixTests, FoundTest, Origin};
use super::trials::Session;
use super::{DraftClaim, DraftControl};
use crate::execution::Observed;
use crate::{Method, Restoration, Status, Undo};

/// The number of builds in which the code of one claim is set back for a test.
const N_HOST_BUILDS_MAX: usize = 4;

impl DraftedFix {
    /// Offers the tests without a run, or claims them if the draft has nothing else. Otherwise they
    /// stay offers, so that a test of something else cannot fail a good manifest. `command` would
    /// try them. Returns the number of tests in the draft.
    pub fn offer_tests(&mut self, tests: &FixTests, parent: &str, command: &str) -> usize {
        let is_watched = self.changes_synchronisation;
        let mut offered = Vec::from_iter(
            tests
                .found
                .iter()
                .filter(|test| test.origin <= Origin::Added),
        );
        offered.retain(|test| is_watched || test.is_concurrent || test.origin == Origin::Named);
        if offered.len() < tests.found.len() + tests.generating.len() {
            self.draft.remarks.push(format!(
                "skipped the tests that run one thread, come from a macro or are only changed; {command} tries them"
            ));
        }

        let claims = Vec::from_iter(offered.iter().map(|test| {
            let mut claim = test_claim(Method::Test(test.check.clone()), None);
            add_control(
                &mut claim,
                self.whole.as_ref().map(|whole| self.as_control(whole)),
                parent,
            );
            claim
        }));
        if self.draft.claims.is_empty() && !is_watched {
            self.draft.claims = claims;
        } else {
            self.draft.tests.extend(claims);
            if let Some(outline) = &mut self.draft.fix {
                outline.leads.n_untried_tests = offered.len();
            }
        }
        make_ids_unique(&mut self.draft);
        offered.len()
    }

    /// Returns the symbol of the changed function, if the fix otherwise only adds functions.
    pub(super) fn only_function(&self) -> Option<&String> {
        let outline = self.draft.fix.as_ref()?;
        let watches = outline.watches.iter();
        let edits = Vec::from_iter(watches.filter(|it| it.old_digest.is_some() || it.fails));
        match (&edits[..], &outline.unguarded[..]) {
            ([], []) if outline.watches.len() == 1 => Some(&outline.watches[0].function),
            ([only], []) => Some(&only.function),
            _ => None,
        }
    }

    /// Returns an undo of the fix with the function that it guards, and an id that no other edits have.
    fn as_control(&self, undo: &Undo) -> Undo {
        let mut undo = undo.clone();
        undo.pieces.extend(self.only_function().cloned());
        let others = Vec::from_iter(self.draft.claims.iter().flat_map(|claim| &claim.undos));
        if others
            .iter()
            .any(|(other, _)| other.id == undo.id && other.edits != undo.edits)
        {
            undo.id += &format!(" ({})", others.len());
        }
        undo
    }
}

impl Session<'_> {
    /// Returns the index of the claim with the witness of a test's commit. An older test belongs to any commit.
    pub(super) fn witnessed_claim(&self, test: &FoundTest) -> Option<usize> {
        match test.origin {
            Origin::Added | Origin::Changed => self
                .witnessed
                .get(&(self.means.commit_of)(test).id)
                .copied(),
            _ => self.witnessed.values().max().copied(),
        }
    }

    /// Returns the index of the static claim whose bug makes a test fail: the test must fail with
    /// only that claim's code set back. Where that cannot be built, a hang or a recorded finding is
    /// taken for the bug of the only claim.
    pub(super) fn host_of(&mut self, method: &Method, failure: &Observed) -> Option<usize> {
        let is_only_claim = self.fix.draft.claims.len() == 1;
        for idx in self.open_claims.clone() {
            // A leaked task blocks nobody, so a hang is a second bug of the same code.
            let kind = self.fix.draft.claims[idx].check.kind();
            if failure.hangs() && is_about_handle(&kind) {
                continue;
            }
            // Neither does a failed assertion show a deadlock.
            let shows_deadlock = failure.hangs() || matches!(method, Method::RecordedTest(_));
            if !shows_deadlock && is_about_deadlock(&kind) {
                continue;
            }
            if is_only_claim && self.fix.only_function().is_some() {
                return Some(idx);
            }
            let mut undos = self.fix.draft.claims[idx]
                .undos
                .iter()
                .map(|(undo, _)| undo);
            let mut status = None;
            if let Some(undo) = undos.find(|undo| undo.edits_functions()).cloned()
                && self.n_host_builds < N_HOST_BUILDS_MAX
            {
                self.n_host_builds += 1;
                status = self
                    .observe(&[method], &Restoration::Undo(undo))
                    .pop()
                    .map(|run| run.status);
            }
            let is_host = match status {
                Some(Status::Fail) => true,
                Some(Status::Pass) => false,
                _ => is_only_claim && shows_deadlock,
            };
            if is_host {
                return Some(idx);
            }
        }
        None
    }

    /// Adds a test that fails with the fix as it does without, to the claim about its bug or to a new one.
    pub(super) fn claim_incomplete(
        &mut self,
        test: &FoundTest,
        method: Method,
        by: &Restoration,
        (symptom, object): (Symptom, Option<String>),
    ) {
        let claims = &self.fix.draft.claims;
        let same = self
            .left
            .iter()
            .find(|(known, _)| known.is_like(&symptom))
            .map(|(_, idx)| *idx);
        // No build can tell whose bug it is, since the test fails in all of them.
        let is_of_only_claim =
            claims.len() == 1 && (self.fix.only_function().is_some() || symptom == Symptom::Hang);
        let host = self.claim_of_race(same.or(is_of_only_claim.then_some(0)), object.as_deref());
        let idx = host.unwrap_or(claims.len());
        self.claim(test, method, by, (host, object));
        self.fix.draft.claims[idx].account.is_incomplete = true;
        self.left.push((symptom, idx));
    }

    /// Returns the claim that a race on `object` belongs to. That is the `likely` one, unless it has a race on another.
    pub(super) fn claim_of_race(
        &self,
        likely: Option<usize>,
        object: Option<&str>,
    ) -> Option<usize> {
        let mut raced = self.raced.iter();
        let same = raced
            .find(|(_, known)| Some(known.as_str()) == object)
            .map(|(idx, _)| *idx);
        same.or(likely.filter(|idx| object.is_none() || !self.raced.contains_key(idx)))
    }

    /// Adds a test that fails under the control `by`, in a race on `object`, to the claim at `host` or to a new one.
    pub(super) fn claim(
        &mut self,
        test: &FoundTest,
        method: Method,
        by: &Restoration,
        (host, object): (Option<usize>, Option<String>),
    ) {
        let commit = (self.means.commit_of)(test);
        let undo = by.undo().map(|undo| self.fix.as_control(undo));
        let claims = &mut self.fix.draft.claims;
        let position = host.unwrap_or(claims.len());
        self.witnessed.insert(commit.id.clone(), position);
        if let Some(object) = object {
            self.raced.entry(position).or_insert(object);
        }
        if let Some(idx) = host {
            claims[idx].further_checks.push(method);
            add_control(&mut claims[idx], undo, self.means.parent);
            self.open_claims.retain(|open| *open != idx);
        } else {
            let mut claim = test_claim(method, test.is_concurrent.then_some(&commit));
            claim.origin = Some(commit.id.clone());
            add_control(&mut claim, undo, self.means.parent);
            claims.push(claim);
        }
    }
}

/// Adds the control that the claim's last check must notice: `undo`, or else the parent commit.
fn add_control(claim: &mut DraftClaim, undo: Option<Undo>, parent: &str) {
    let check = claim.further_checks.len();
    match undo {
        Some(undo) => match claim.undos.last_mut() {
            Some((last, checks)) if *last == undo && !checks.is_empty() => checks.push(check),
            _ => claim.undos.push((undo, vec![check])),
        },
        None => claim.control = Some(DraftControl::parent(parent)),
    }
}
