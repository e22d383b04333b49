//! Adds to the draft of a range the bugs that only its single commits show: one that comes and goes within the
//! range, and one that a commit fixes and a later one brings back.

use interlock_lints::Level;
use interlock_source::{Workspace, in_pool};

use super::bug_list::{self, Acceptance, ListedBug};
use super::fix::{Change, DraftedFix};
use super::history::BlamedLines;
use super::progress::Progress;
use super::{DraftClaim, FixCommit};
use crate::base::analysis::Analysis;
use crate::events::difference::differences;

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
            let analyses = [
                Analysis::of(step.before, Some(step.end)),
                Analysis::of(step.end, None),
            ];
            let at_commit = Analysis::of(step.after, None);
            let mut aims = bug_list::list((&analyses[0], &at_commit), &edits, &|all| {
                vec![false; all.len()]
            });
            aims.retain(|bug| is_aim(bug) && !self.judged.contains(&bug.id));
            if aims.is_empty() {
                return;
            }

            let blame = |_, _: &str| BlamedLines::new();
            let mut change = Change::new(&analyses, &step.commit, &blame, accepts);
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
        });
    }
}

fn is_aim(bug: &ListedBug<'_>) -> bool {
    (bug.progress == Progress::Fixed || bug.is_incomplete())
        && (bug.before.iter()).any(|path| path.record.level >= Level::Warn)
}
