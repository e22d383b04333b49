//! Makes claims of the tests of a fix before any has run, and notes what a test has been shown to guard.

use interlock_claims::internal::{ChangedFunction, Commit, Version, make_ids_unique, test_claim};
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

    /// Offers the tests, or claims them if there is no other claim. Beside one, they stay offers,
    /// so that a test of something else cannot fail a good manifest.
    pub(super) fn claim_untried_tests(&mut self) {
        let command = format!("`cargo interlock audit --from-fix {}`", self.change.range());
        let (has_piece, mut tests) = (self.has_piece(), self.offered_tests());
        let n_all = tests.len() + self.tests.generating.len();
        tests.retain(|(test, _)| has_piece || test.is_concurrent || test.is_named);
        if tests.len() < n_all {
            self.remark(format!(
                "skipped the tests that run one thread or come from a macro; {command} tries them"
            ));
        }
        if tests.is_empty() {
            return;
        }

        let draft = &mut self.drafted.draft;
        let (list, state) = match draft.claims.is_empty() {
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
                whole
                    .pieces
                    .extend(self.only_function().map(|own| own.symbol.clone()));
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

    /// Returns `true` if the fix changes the synchronisation of a function.
    pub(super) fn has_piece(&self) -> bool {
        self.drafted
            .draft
            .fix
            .iter()
            .any(|outline| !outline.pieces.is_empty())
    }

    /// Returns the changed function, if the fix changes nothing else.
    pub(super) fn only_function(&self) -> Option<&ChangedFunction> {
        let function = self.drafted.functions.first()?;
        let mut unguarded = self
            .drafted
            .draft
            .fix
            .iter()
            .flat_map(|outline| &outline.unguarded);
        (self.drafted.n_functions == 1 && unguarded.all(|own| own.within == function.symbol))
            .then_some(function)
    }

    /// Returns the functions that nothing guards, and that a test would by failing without their change.
    pub(super) fn open_functions(&self) -> Vec<ChangedFunction> {
        let unguarded = || {
            self.drafted
                .draft
                .fix
                .iter()
                .flat_map(|outline| &outline.unguarded)
        };
        let is_open = |function: &&ChangedFunction| {
            function.is_one_edit && unguarded().any(|own| own.within == function.symbol)
        };
        self.drafted
            .functions
            .iter()
            .filter(is_open)
            .cloned()
            .collect()
    }

    pub(super) fn count_as_guarded(&mut self, symbol: &str) {
        let outline = self.drafted.draft.fix.get_or_insert_default();
        outline.unguarded.retain(|own| own.within != symbol);
        if !outline.pieces.iter().any(|own| own == symbol) {
            outline.pieces.push(symbol.to_owned());
        }
    }
}
