//! Drafts one claim for each bug that a change removes, and a watch for each function that it edits.
//!
//! 1. `bug_list` pairs the findings of both versions, and `progress` judges each bug.
//! 2. `leftovers` makes a refuted claim of each incomplete fix.
//! 3. `suspects` finds the witnesses: the findings and the nestings of locks that are gone.
//! 4. `bugs` sets their functions back one by one, to see which checks notice it, and makes a claim.
//! 5. `watches` keeps the old code of every changed function.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use interlock_source::{Function, Name, Workspace, in_pool};

use super::bug_list::{self, ListedBug};
use super::bugs::Bug;
use super::bypassed::KeptDeadlock;
use super::fault_concern::concerns_faults;
use super::history::{Blame, BlamedLines, History};
use super::names::Names;
use super::progress::{BugId, Progress};
use super::suspects::Found;
use super::trials::changes_locks;
use super::{Draft, DraftControl, FixCommit, bugs, findings, leads, prose, suspects, watches};
use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::controls::watched_bugs::{Acceptance, AcceptsNothing};
use crate::events::Role;
use crate::events::changed_code::synchronises;
use crate::events::difference::{FunctionChange, differences};
use crate::{FixOutline, Undo};

/// The static claims of a fix, with the facts that are needed to add its tests.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct DraftedFix {
    /// The claims, and the outline of the fix.
    pub draft: Draft,
    /// `true` if a function synchronises in a new way, and that may be a fix.
    pub changes_synchronisation: bool,
    /// The paths of the changed functions, at the fix.
    pub functions: BTreeSet<Name>,
    /// `true` if a changed function synchronises, even if it does so as before.
    pub is_concurrent: bool,
    /// `true` if the fix changes locks, or the code that runs under them.
    pub changes_locks: bool,
    /// `true` if the fix concerns an error or a cancel.
    pub concerns_faults: bool,
    /// The locks that the claims are about.
    pub objects: BTreeSet<String>,
    /// The control that undoes the whole fix, unless the fix is too large.
    pub whole: Option<Undo>,
    /// The files and lines behind a false `cfg` that keep a check from being a proof.
    pub unread: BTreeSet<(String, u32)>,
    /// The bugs that are fixed, or whose fix is incomplete.
    pub(super) judged: BTreeSet<BugId>,
    /// The functions whose bugs are among the outline's unsettled ones, because of a new path.
    pub(super) renamed: Vec<RenamedFunction>,
    /// The deadlocks that remain, and that no test has been stuck in so far.
    pub(super) kept: Vec<KeptDeadlock>,
}

/// A function of the old code that has a finding, and another path after the change.
#[derive(Debug)]
pub(super) struct RenamedFunction {
    pub(super) path: String,
    pub(super) bugs: BTreeSet<BugId>,
    /// Its entry in [`FixOutline::unsettled_bugs`].
    pub(super) remark: String,
}

/// A workspace before and after a change.
pub(super) struct Change<'a, 'w> {
    pub(super) before: &'a Analysis<'w>,
    pub(super) after: &'a Analysis<'w>,
    pub(super) names: Names<'a, 'w>,
    /// The functions that differ. Tests are left out.
    pub(super) differences: Vec<FunctionChange<'w>>,
    pub(super) bugs: Vec<ListedBug<'a>>,
    pub(super) accepts: Acceptance<'a>,
    pub(super) history: History<'a>,
    /// The id of the commit before the change.
    pub(super) parent: &'a str,
    whole: OnceCell<Option<Undo>>,
}

impl Draft {
    /// Proposes at most `limit` claims, one for each bug that `before` has and `after` lacks. These
    /// are the workspaces at the parent of `fix` and at `fix`. The parent is the control of each claim.
    #[must_use]
    pub fn of_fix(
        (before, after): (&Workspace, &Workspace),
        fix: &FixCommit<'_>,
        limit: usize,
    ) -> Draft {
        let mut draft = DraftedFix::of(
            (before, after),
            fix,
            limit,
            &|_, _| BlamedLines::new(),
            &AcceptsNothing,
        )
        .draft;
        draft.claims.retain(|claim| !claim.account.is_incomplete);
        draft.fix = None;
        for claim in &mut draft.claims {
            claim.undos.clear();
            claim.control = Some(DraftControl::parent(fix.parent));
        }
        draft
    }
}

impl DraftedFix {
    /// Drafts like [`Draft::of_fix`]. The words of `fix` serve only where `blame` names no commit.
    #[must_use]
    pub fn of(
        (before, after): (&Workspace, &Workspace),
        fix: &FixCommit<'_>,
        limit: usize,
        blame: Blame<'_>,
        accepts: Acceptance<'_>,
    ) -> DraftedFix {
        // The prover lowers functions in the pool, and would otherwise change threads for each.
        in_pool(|| {
            // The parent has every bug, and is analysed as a control is.
            let analyses = [Analysis::of(before, Some(after)), Analysis::of(after, None)];
            Change::new(&analyses, fix, blame, accepts).drafted(fix, limit)
        })
    }

    /// Takes the renamed functions whose bugs have got a verdict off the list of those without one.
    pub(super) fn settle(&mut self, has_verdict: impl Fn(&RenamedFunction) -> bool) {
        for function in self.renamed.extract_if(.., |it| has_verdict(it)) {
            if let Some(outline) = &mut self.draft.fix {
                outline.unsettled_bugs.retain(|it| *it != function.remark);
            }
        }
    }
}

impl<'a, 'w> Change<'a, 'w> {
    pub(super) fn new(
        analyses: &'a [Analysis<'w>; 2],
        fix: &FixCommit<'a>,
        blame: Blame<'a>,
        accepts: Acceptance<'a>,
    ) -> Change<'a, 'w> {
        let [before, after] = analyses;
        let differences = differences(before.workspace, after.workspace);
        Change {
            before,
            after,
            names: Names(analyses),
            bugs: bug_list::list((before, after), &differences, accepts),
            differences,
            accepts,
            history: History::new((before.workspace, after.workspace), fix, blame),
            parent: fix.parent,
            whole: OnceCell::new(),
        }
    }

    /// Returns the functions that both versions have at one path, and that differ.
    pub(super) fn edited(&self) -> impl Iterator<Item = (&'w Function, &'w Function)> {
        let pairs = self
            .differences
            .iter()
            .filter_map(|own| own.before.zip(own.after));
        pairs.filter(|(old, new)| old.path == new.path)
    }

    pub(super) fn has_changed(&self, path: &str) -> bool {
        self.edited().any(|(own, _)| *own.path == *path)
    }

    pub(super) fn workspaces(&self) -> (&'w Workspace, &'w Workspace) {
        (self.before.workspace, self.after.workspace)
    }

    /// Returns the control that undoes the whole change, if a manifest can hold it.
    pub(super) fn whole(&self) -> Option<&Undo> {
        self.whole
            .get_or_init(|| Undo::of_fix(self.workspaces(), self.parent).ok())
            .as_ref()
    }

    /// Returns the control that sets one function back.
    pub(super) fn undo_of(&self, function: &FunctionChange<'_>) -> Option<Undo> {
        let symbol = self.names.function(&function.after?.path)?.pattern;
        Undo::of_piece(self.workspaces(), function, &symbol, self.parent).ok()
    }

    pub(super) fn drafted(&self, fix: &FixCommit<'_>, limit: usize) -> DraftedFix {
        let mut draft = Draft {
            claims: self.incomplete_claims(),
            ..Draft::default()
        };
        let mut found = suspects::search(self, limit, &mut draft);
        for bug in &mut found.bugs {
            bug.require_join(self);
        }
        for function in &self.differences {
            bugs::challenge(self, function, &mut found.bugs);
        }
        let renamed = self.renamed_functions(&found);
        let checked = Vec::from_iter(found.bugs.iter().flat_map(Bug::checked_steps));
        let mut watches = watches::watches(self.workspaces(), &self.differences, &checked);
        watches::add_bugs(self, &mut watches);
        let replaces_function = watches
            .iter()
            .any(|it| it.old_digest.is_none() && !it.removed_lines.is_empty());
        draft.fix = Some(FixOutline {
            commit: Some(fix.id.to_owned()),
            parent: Some(fix.parent.to_owned()),
            message: prose::symptom(fix.subject),
            watches,
            unsettled_bugs: std::mem::take(&mut found.unsettled)
                .into_values()
                .chain(self.avoided_deadlocks())
                .collect(),
            remaining_warnings: self.remaining_warnings(),
            leads: leads::leads(self.after.workspace, &self.differences),
            new_warnings: self.new_warnings(),
            n_new_denials: self.count_new_denials(),
            ..FixOutline::default()
        });

        let objects = found
            .bugs
            .iter()
            .flat_map(|bug| bug.locks.clone())
            .collect();
        let unread = found.bugs.iter().flat_map(Bug::unread).collect();
        draft
            .claims
            .extend(found.bugs.into_iter().map(|bug| bug.into_claim(self)));
        let changed = self.differences.iter().filter_map(|change| change.after);
        DraftedFix {
            changes_locks: !draft.claims.is_empty()
                || self
                    .differences
                    .iter()
                    .any(|it| changes_locks(self.after.workspace, it)),
            draft: draft.with_unique_ids(),
            changes_synchronisation: replaces_function
                || self
                    .differences
                    .iter()
                    .any(|it| may_be_fix(it, &found.unfixed)),
            functions: changed.map(|function| function.path).collect(),
            is_concurrent: self.is_concurrent(),
            concerns_faults: concerns_faults(self.workspaces(), &self.differences),
            objects,
            unread,
            judged: (self.bugs.iter())
                .filter(|bug| bug.progress == Progress::Fixed || bug.is_incomplete())
                .filter(|bug| !renamed.iter().any(|it| it.bugs.contains(&bug.id)))
                .map(|bug| bug.id.clone())
                .collect(),
            renamed,
            kept: self.kept_deadlocks(),
            whole: self.whole().cloned(),
        }
    }

    fn renamed_functions(&self, found: &Found) -> Vec<RenamedFunction> {
        let function = |path: &String| {
            let is_its = |bug: &&ListedBug<'_>| {
                let mut places = bug
                    .before
                    .iter()
                    .flat_map(|it| findings::places(it.finding));
                bug.progress == Progress::Fixed && places.any(|place| place.item == *path)
            };
            RenamedFunction {
                path: path.clone(),
                bugs: (self.bugs.iter().filter(is_its))
                    .map(|bug| bug.id.clone())
                    .collect(),
                remark: found.unsettled[path].clone(),
            }
        };
        found.renamed.iter().map(function).collect()
    }

    fn is_concurrent(&self) -> bool {
        self.edited()
            .any(|(_, function)| synchronises(self.after.workspace, function))
    }
}

/// Returns `true` if a function's new synchronisation may fix something. New locking does not, in
/// a function that still deadlocks, or that is new and has no changed caller.
fn may_be_fix(function: &FunctionChange<'_>, unfixed: &BTreeSet<String>) -> bool {
    let path = function.function().path;
    let least = match (function.before, function.after) {
        _ if unfixed.contains(&*path) => Role::Poll,
        _ if bare_name(&path) == "drop" => Role::Value,
        (None, _) => Role::Atomic,
        (_, None) => return false,
        _ => Role::Value,
    };
    function.changes.iter().any(|edit| edit.role >= least)
}

/// Returns the function of `workspace` that has the path of `function`.
pub(super) fn counterpart<'w>(
    workspace: &'w Workspace,
    function: &Function,
) -> Option<&'w Function> {
    let all = workspace.functions();
    let idx = all.binary_search_by(|own| (*own.path).cmp(&function.path));
    idx.ok().map(|idx| &all[idx])
}
