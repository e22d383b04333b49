//! Adds to the draft of a range the bugs that only its single commits show: one that comes and goes within the
//! range, and one that a commit fixes and a later one brings back.

use interlock_lints::Level;
use interlock_source::{Workspace, in_pool};

use super::bug_list::ListedBug;
use super::fix::{Change, DraftedFix};
use super::history::BlamedLines;
use super::progress::Progress;
use super::watches::watches;
use super::{DraftClaim, FixCommit};
use crate::base::analysis::Analysis;
use crate::controls::watch::{WatchState, Watched};
use crate::controls::watched_bugs::{Acceptance, AcceptsNothing};
use crate::events::difference::{FunctionChange, differences};

/// The versions of a workspace by which one commit of a range is judged.
#[derive(Clone, Copy)]
pub struct CommitInRange<'a> {
    /// The commit.
    pub commit: FixCommit<'a>,
    /// The workspace at its parent.
    pub before: &'a Workspace,
    /// The workspace at the commit.
    pub after: &'a Workspace,
    /// The workspace at the end of the range.
    pub end: &'a Workspace,
}

impl DraftedFix {
    /// Adds a claim for each further bug that a commit is aimed at, as the end of the range has that bug.
    pub fn add_commit(&mut self, step: CommitInRange<'_>, limit: usize, accepts: Acceptance<'_>) {
        in_pool(|| {
            let edits = differences(step.before, step.after);
            if edits
                .iter()
                .all(|it| it.changes.is_empty() && !it.edits_concurrent_code)
            {
                return;
            }
            let blame = |_, _: &str| BlamedLines::new();
            let analyses = |after| {
                [
                    Analysis::of(step.before, Some(after)),
                    Analysis::of(after, None),
                ]
            };
            let (to_commit, to_end) = (analyses(step.after), analyses(step.end));
            // The user's baseline is about the end.
            let own = Change::new(&to_commit, &step.commit, &blame, &AcceptsNothing);
            let aims = Vec::from_iter(
                own.bugs
                    .iter()
                    .filter(|bug| own.is_aimed_at(bug) && !self.judged.contains(&bug.id)),
            );
            if aims.is_empty() {
                return self.note_undone_edits(step, &edits);
            }

            let mut change = Change::new(&to_end, &step.commit, &blame, accepts);
            change
                .bugs
                .retain(|bug| aims.iter().any(|aim| aim.has_old_paths_of(bug)));
            change.bugs.iter_mut().for_each(ListedBug::take_as_aim);
            let drafted = change.drafted(&step.commit, limit);

            let known = Vec::from_iter(
                self.draft
                    .claims
                    .iter()
                    .flat_map(DraftClaim::checks)
                    .cloned(),
            );
            // The commit that has the fix may come after the one that renames its function.
            self.settle(|it| !it.bugs.is_empty() && it.bugs.is_subset(&drafted.judged));
            (self.renamed).retain(|it| drafted.renamed.iter().all(|own| own.path != it.path));
            if let Some((outline, own)) = self.draft.fix.as_mut().zip(drafted.draft.fix) {
                let bugs = &mut outline.unsettled_bugs;
                bugs.extend(own.unsettled_bugs);
                bugs.sort();
                bugs.dedup();
            }
            let mut claims = drafted.draft.claims;
            claims.retain(|claim| !known.contains(&claim.check));
            for claim in &mut claims {
                claim.account.found_in = Some(step.commit.parent.to_owned());
                // Controls with one id must have one text.
                for (undo, _) in &mut claim.undos {
                    undo.id += &format!(" at {:.12}", step.commit.parent);
                }
            }
            self.draft.claims.extend(claims);
            self.draft = std::mem::take(&mut self.draft).with_unique_ids();
            self.judged.extend(drafted.judged);
            self.objects.extend(drafted.objects);
            self.unread.extend(drafted.unread);
            self.note_undone_edits(step, &edits);
        });
    }

    /// Notes the functions whose new synchronisation the range takes back. Only a test may have shown their bugs.
    fn note_undone_edits(&mut self, step: CommitInRange<'_>, edits: &[FunctionChange<'_>]) {
        // A refuted claim already tells of the old code that is back.
        let is_refuted = (self.draft.claims.iter()).any(|claim| claim.account.is_incomplete);
        let Some(outline) = self.draft.fix.as_mut().filter(|_| !is_refuted) else {
            return;
        };
        for watch in watches((step.before, step.after), edits, &[]) {
            if watch.fails && Watched::of(step.end, &watch).state == WatchState::OldCode {
                outline.unsettled_bugs.push(format!(
                    "commit {:.12} changes the synchronisation of `{}`, which has its old code again at the end of the range",
                    step.commit.id, watch.function
                ));
            }
        }
    }
}

impl Change<'_, '_> {
    /// Returns `true` if the change fixes a bug of which a lint warns, in whole or in part.
    fn is_aimed_at(&self, bug: &ListedBug<'_>) -> bool {
        let mut warned = bug
            .before
            .iter()
            .filter(|path| path.record.level >= Level::Warn);
        warned.any(|path| {
            bug.is_incomplete() || bug.progress == Progress::Fixed && self.fixes(path.finding)
        })
    }
}
