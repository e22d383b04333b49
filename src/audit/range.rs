//! Reads the single commits of a range, whose ends may not show every bug that they are aimed at.

use std::rc::Rc;

use interlock_claims::FixCommit;
use interlock_claims::internal::{Acceptance, CommitInRange, DraftedFix};
use interlock_source::Workspace;

use super::change::Change;
use super::tree_copy::TreeCopy;
use crate::git::{commit_of, git};

/// The number of commits of a range that are read singly. Each costs an analysis.
const N_COMMITS_MAX: usize = 16;

/// The ends of a range, and the source of the versions between them.
pub(super) struct Range<'a> {
    pub(super) change: &'a Change,
    pub(super) start: &'a Workspace,
    pub(super) end: &'a Workspace,
    /// One for the version before a commit and one for that after, because an analysis needs its copy.
    pub(super) copies: [TreeCopy; 2],
}

impl<'a> Range<'a> {
    /// Adds the further bugs of the newest commits to a draft, and counts the commits that were not read.
    pub(super) fn add_bugs(
        mut self,
        drafted: &mut DraftedFix,
        limit: usize,
        accepts: Acceptance<'_>,
    ) {
        let commits = &self.change.commits;
        let mut n_unread =
            self.count_cut_histories(drafted) + commits.len().saturating_sub(N_COMMITS_MAX);
        let n_read = if commits.len() < 2 { 0 } else { N_COMMITS_MAX };
        for commit in commits.iter().take(n_read).rev() {
            let parent = commit_of(&self.change.repository, &format!("{}^", commit.id));
            let parent = parent.unwrap_or_else(|| self.change.parent.clone());
            // The version after one commit is usually that before the next.
            self.copies.swap(0, 1);
            let versions =
                (self.read(0, &parent)).and_then(|before| Ok((before, self.read(1, &commit.id)?)));
            match &versions {
                Ok((before, after)) => {
                    let step = CommitInRange {
                        commit: FixCommit {
                            id: &commit.id,
                            parent: &parent,
                            subject: &commit.message,
                        },
                        before: before.workspace(),
                        after: after.workspace(),
                        end: self.end,
                    };
                    drafted.add_commit(step, limit, accepts);
                }
                Err(error) => {
                    n_unread += 1;
                    let remark =
                        format!("commit {:.12} was not read by itself: {error:#}", commit.id);
                    drafted.draft.remarks.push(remark);
                }
            }
        }
        drafted.draft.fix.get_or_insert_default().n_unread_commits = n_unread;
    }

    /// Counts the commits of the range at which a shallow clone ends, since others may precede each.
    fn count_cut_histories(&self, drafted: &mut DraftedFix) -> usize {
        let Change {
            repository,
            parent,
            id,
            ..
        } = self.change;
        let roots = git(
            repository,
            &["rev-list", "--max-parents=0", &format!("{parent}..{id}")],
        )
        .unwrap_or_default();
        // The object of such a commit still names its parents, which may be before the range.
        let is_in_range = |commit: &str| {
            git(repository, &["merge-base", "--is-ancestor", commit, parent]).is_none()
        };
        let is_cut = |root: &&str| {
            let object = git(repository, &["cat-file", "commit", root]).unwrap_or_default();
            let mut parents = object
                .lines()
                .skip(1)
                .map_while(|line| line.strip_prefix("parent "));
            parents.any(is_in_range)
        };
        let remark = |root: &str| {
            format!(
                "the commits before {root:.12} are missing from this shallow clone; run `git fetch --unshallow`"
            )
        };
        let remarks = Vec::from_iter(roots.lines().filter(is_cut).map(remark));
        drafted.draft.remarks.extend_from_slice(&remarks);
        remarks.len()
    }

    fn read(&mut self, copy_idx: usize, commit: &str) -> anyhow::Result<Version<'a>> {
        let has_sources_of = |end: &str| {
            let query = ["diff-tree", "-r", "--name-only", commit, end, "--", "*.rs"];
            git(&self.change.repository, &query).is_some_and(|names| names.is_empty())
        };
        Ok(if has_sources_of(&self.change.id) {
            Version::OfAnEnd(self.end)
        } else if has_sources_of(&self.change.parent) {
            Version::OfAnEnd(self.start)
        } else {
            Version::Between(self.copies[copy_idx].analysed_at(commit, &[])?)
        })
    }
}

/// The analysis of one commit.
enum Version<'a> {
    OfAnEnd(&'a Workspace),
    Between(Rc<Workspace>),
}

impl Version<'_> {
    fn workspace(&self) -> &Workspace {
        match self {
            Version::OfAnEnd(workspace) => workspace,
            Version::Between(workspace) => workspace,
        }
    }
}
