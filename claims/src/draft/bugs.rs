//! Collects the checks and controls of one bug, and makes them one claim.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::candidates::{Trial, has_fitting_title, outcome};
use super::fix::Change;
use super::history::Commit;
use super::suspects::Suspect;
use super::{DraftClaim, DraftControl, prose};
use crate::audit::listing::Listing;
use crate::base::analysis::Analysis;
use crate::base::analysis::{INVERSION, REENTRIES};
use crate::base::evidence::Evidence;
use crate::checks::outcome::Status;
use crate::events::Role;
use crate::events::difference::{ChangeKind, ChangedPlace, FunctionChange};
use crate::{Bound, CheckKind, EventRule, Method, Place, Undo};

/// The lints that fall silent once a task's handle is kept, whether or not anything joins it.
pub(super) const ABOUT_HANDLES: [&str; 2] = ["dropped-task-handle", "unawaited-task-handle"];

/// A removed bug, with its witness.
pub(super) struct Bug {
    commit: Rc<Commit>,
    /// The lock classes involved.
    pub(super) locks: Vec<String>,
    /// The paths of the functions in which the bug lay.
    functions: BTreeSet<String>,
    /// The checks. The counterexample of the first is the witness.
    checks: Vec<Trial>,
    /// The controls that set one function back, each with the indices of the checks that notice it.
    undos: Vec<(Undo, Vec<usize>)>,
}

impl Bug {
    /// Creates a bug without checks. Its commit is the one that took the counterexample away.
    pub(super) fn of_suspect(change: &Change<'_, '_>, suspect: &Suspect, trial: &Trial) -> Bug {
        let history = &change.history;
        let places = places(&trial.counterexample).cloned();
        let mut old = Vec::from_iter(places.map(ChangedPlace::Old));
        old.sort_by_key(|at| at.place().item != suspect.function);
        let nearby = || {
            let fixed = change
                .differences
                .iter()
                .find(|own| *own.function().path == *suspect.function)?;
            Some(history.near(fixed, old.first()?))
        };
        let commit = old.iter().find_map(|at| history.at(at)).or_else(nearby);
        Bug {
            commit: commit.unwrap_or_else(|| Rc::clone(&history.whole)),
            locks: suspect.locks.clone(),
            functions: BTreeSet::new(),
            checks: Vec::new(),
            undos: Vec::new(),
        }
    }

    /// Adds a check that guards the change of the function at `path`.
    pub(super) fn add_check(&mut self, path: &str, trial: Trial) {
        self.functions.insert(path.to_owned());
        self.functions
            .extend(places(&trial.counterexample).map(|place| place.item.clone()));
        self.checks.push(trial);
    }

    pub(super) fn has_check(&self, check: &Method) -> bool {
        self.checks.iter().any(|own| own.claim.check == *check)
    }

    /// Returns the lines behind a false `cfg` that keep a check from being a proof.
    pub(super) fn unread(&self) -> impl Iterator<Item = (String, u32)> {
        self.checks.iter().flat_map(|trial| trial.unread.clone())
    }

    /// Returns the old steps of a bug of locks. Its checks know whether such a line does harm.
    pub(super) fn checked_steps(&self) -> impl Iterator<Item = &Place> {
        let proofs = self
            .checks
            .iter()
            .filter(|trial| trial.is_proof && !self.locks.is_empty());
        proofs.flat_map(|trial| places(&trial.counterexample))
    }

    fn lay_in(&self, change: &FunctionChange<'_>) -> bool {
        change
            .before
            .is_some_and(|old| self.functions.contains(&*old.path))
    }

    /// Requires the new join of a task whose handle was dropped: keeping the handle fixes nothing.
    pub(super) fn require_join(&mut self, change: &Change<'_, '_>) {
        if !is_about_handle(&self.checks[0].claim.check.kind()) {
            return;
        }
        let mut joins = Vec::new();
        for function in &change.differences {
            for edit in &function.changes {
                if edit.kind == ChangeKind::Added
                    && edit.role == Role::Join
                    && change.history.near(function, &edit.at) == self.commit
                {
                    joins.push((function.function().path, edit));
                }
            }
        }
        // Among several joins, it is not known which is that of this task.
        let [(path, join)] = joins[..] else { return };
        let Some(within) = change.names.function(&path) else {
            return;
        };
        let rules = vec![EventRule {
            event: join.effect.as_ref().unwrap_or(&join.event).to_string(),
            qualifiers: Vec::new(),
            bound: Bound::AtLeast(1),
        }];
        let claim = DraftClaim::new(&[], Method::Events { within, rules });
        if let Ok(trial) = Trial::of((change.before, change.after), &claim) {
            self.add_check(&path, trial);
        }
    }

    pub(super) fn into_claim(self, change: &Change<'_, '_>) -> DraftClaim {
        let (witness, others) = (&self.checks[0], &self.checks[1..]);
        let fixed = Vec::from_iter(change.differences.iter().filter(|it| self.lay_in(it)));
        let mut claim = prose::told(change, witness, &fixed);
        claim.further_checks = others.iter().map(|it| it.claim.check.clone()).collect();
        claim.account.old_lines = Listing::of_parent(
            change.workspaces().into(),
            &claim.check,
            &witness.counterexample,
        );

        let plain = claim.title.clone();
        claim.credit(&self.commit);
        // A subject may name code that the checks are not about.
        let followed = self.checks.iter().flat_map(|trial| trial.followed.clone());
        if !has_fitting_title(change.after, &claim, followed.collect()) {
            claim.title = plain;
        }

        let is_challenged = |idx| self.undos.iter().any(|(_, checks)| checks.contains(&idx));
        // A control names no checks, so that any of them may notice it after later edits.
        let undos = self
            .undos
            .iter()
            .map(|(undo, _)| (undo.clone(), Vec::new()));
        claim.undos = undos.collect();
        if !(0..self.checks.len()).all(is_challenged) {
            match change.whole() {
                Some(whole) => claim.undos.push((whole.clone(), Vec::new())),
                None => claim.control = Some(DraftControl::parent(change.parent)),
            }
        }
        claim
    }
}

/// Makes the old code of a function a control of each bug whose checks notice it.
pub(super) fn challenge(change: &Change<'_, '_>, function: &FunctionChange<'_>, bugs: &mut [Bug]) {
    if !bugs.iter().any(|bug| bug.lay_in(function)) {
        return;
    }
    let Some(undo) = change.undo_of(function) else {
        return;
    };
    let Ok(workspace) = undo.applied_to(change.after.workspace) else {
        return;
    };
    let undone = Analysis::of(&workspace, Some(change.after.workspace));
    for bug in bugs.iter_mut().filter(|bug| bug.lay_in(function)) {
        let fails =
            |idx: &usize| outcome(&undone, &bug.checks[*idx].claim.check).status == Status::Fail;
        let failing = Vec::from_iter((0..bug.checks.len()).filter(fails));
        if !failing.is_empty() {
            bug.undos.push((undo.clone(), failing));
        }
    }
}

pub(super) fn is_about_handle(check: &CheckKind) -> bool {
    matches!(check, CheckKind::LintAbsent { lint, .. } if ABOUT_HANDLES.contains(&&**lint))
}

/// Returns `true` for a check that rules out a deadlock of locks.
pub(super) fn is_about_deadlock(check: &CheckKind) -> bool {
    match check {
        CheckKind::LintAbsent { lint, .. } => lint == INVERSION || REENTRIES.contains(&&**lint),
        CheckKind::LockNotAcquiredWhile { .. } | CheckKind::LockNotReachable { .. } => true,
        _ => false,
    }
}

fn places(found: &Evidence) -> impl Iterator<Item = &Place> {
    let steps = found.steps.iter().rev().map(|step| &step.place);
    std::iter::once(&found.primary).chain(steps)
}
