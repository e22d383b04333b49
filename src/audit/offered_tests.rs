//! Makes claims of the tests of a fix before any has run.

use interlock_claims::internal::{Commit, Version, make_ids_unique, test_claim};
use interlock_claims::{DraftClaim, DraftControl, Method};
use interlock_reports::internal::counted;

use super::blame::blamed_lines;
use super::fix_draft::FixDraft;
use super::new_tests::FoundTest;
use crate::output::print_stderr;

impl FixDraft {
    /// Returns the tests within the limit, the most promising first, each with a claim of its own.
    pub(super) fn offered_tests(&mut self) -> Vec<(FoundTest, DraftClaim)> {
        let mut tests = self.tests.written.clone();
        tests.sort_by_key(|test| (!test.is_named, !test.is_concurrent));
        if let Some(n_over @ 1..) = tests.len().checked_sub(self.limit) {
            self.remark(format!(
                "skipped {} over the limit (`--limit`)",
                counted(n_over, "test")
            ));
        }
        let offer = |test: FoundTest| {
            let claim = test_claim(Method::Test(test.check.clone()), None);
            (test, self.with_control(claim))
        };
        tests.into_iter().take(self.limit).map(offer).collect()
    }

    /// Offers the tests, or claims them if the draft has nothing else. Otherwise they stay offers,
    /// so that a test of something else cannot fail a good manifest.
    pub(super) fn claim_untried_tests(&mut self) {
        let command = format!("`cargo interlock audit --from-fix {}`", self.change.range());
        let (is_watched, mut tests) = (self.drafted.changes_synchronisation, self.offered_tests());
        let n_all = tests.len() + self.tests.generating.len();
        tests.retain(|(test, _)| is_watched || test.is_concurrent || test.is_named);
        if tests.len() < n_all {
            self.remark(format!(
                "skipped the tests that run one thread or come from a macro; {command} tries them"
            ));
        }
        if tests.is_empty() {
            return;
        }

        let draft = &mut self.drafted.draft;
        let (list, state) = match draft.claims.is_empty() && !is_watched {
            true => (&mut draft.claims, "claimed"),
            false => (&mut draft.tests, "commented out"),
        };
        list.extend(tests.into_iter().map(|(_, claim)| claim));
        make_ids_unique(draft);
        print_stderr(&format!(
            "note: the added tests are {state} in the draft, but were not run; {command} runs \
             them and keeps those that catch the bug"
        ));
    }

    /// Gives the claim of a test the control that undoes the whole fix.
    pub(super) fn with_control(&self, mut claim: DraftClaim) -> DraftClaim {
        match self.drafted.whole.clone() {
            Some(mut whole) => {
                whole.pieces.extend(self.only_function().cloned());
                claim.undos.push((whole, vec![0]));
            }
            None => claim.control = Some(self.parent_control()),
        }
        claim
    }

    pub(super) fn parent_control(&self) -> DraftControl {
        DraftControl::Commit {
            id: self.change.parent.clone(),
            files: Vec::new(),
        }
    }

    /// Returns the commit that wrote a test.
    pub(super) fn commit_of(&self, test: &FoundTest) -> Commit {
        let lines = blamed_lines(&self.change, Version::Fix, &test.file);
        let written = lines.range(test.lines.clone()).next();
        written.map_or_else(
            || Commit::of(&self.change.commit()),
            |(_, commit)| Commit::clone(commit),
        )
    }

    /// Returns the symbol of the changed function, if the fix changes nothing else.
    pub(super) fn only_function(&self) -> Option<&String> {
        let outline = self.drafted.draft.fix.as_ref()?;
        match (&outline.watches[..], &outline.unguarded[..]) {
            ([only], []) => Some(&only.function),
            _ => None,
        }
    }
}
