//! Finds the bugs that the analysis sees before a change, and not after it.
//!
//! A bug gets a note instead of a claim if the change only moves it, renames its function, adds a
//! deadlock to that function, or keeps the offending call and hands the guard to code that is not
//! followed. A change that rewrites the bug into a form that is only a doubt is GUARDED, like a fix
//! that cannot be proven: read the report's first lines.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::internal::Finding;
use interlock_lints::{Certainty, Level};
use interlock_source::internal::Behaviour;
use interlock_source::{Function, Point, Span, Workspace};

use super::bug_list::ListedBug;
use super::bugs::{ABOUT_HANDLES, Bug};
use super::candidates::{Candidate, Rejection, Trial};
use super::findings::overlap;
use super::fix::{Change, counterpart};
use super::{Draft, effects, findings, nestings};
use crate::base::analysis::{INVERSION, LintGroup, REENTRIES};
use crate::base::callee::Callee;
use crate::base::points::points;
use crate::events::difference::{ChangeKind, EventChange, FunctionChange};
use crate::events::{DROPPED, PASSED_ON, Role};
use crate::internal::Evidence;
use crate::manifest::diff::key;
use crate::{CheckKind, Method, QualifierKey};

/// The number of suspects whose checks are tried.
const N_SUSPECTS_MAX: usize = 200;

/// A bug that a change may have removed, with the claims that would rule it out.
pub(super) struct Suspect {
    /// The path of the function whose change removed the bug.
    pub(super) function: String,
    /// `true` for a cycle of locks, which is one bug however many functions take part.
    pub(super) is_cycle: bool,
    /// The lock classes involved.
    pub(super) locks: Vec<String>,
    /// The location of the finding, if a lint has reported the bug.
    pub(super) at: Option<Span>,
    pub(super) candidate: Candidate,
}

/// The result of the search.
#[derive(Default)]
pub(super) struct Found {
    pub(super) bugs: Vec<Bug>,
    /// The paths of the functions that have a deadlock after the change.
    pub(super) unfixed: BTreeSet<String>,
    /// The warnings of the old code that are out of sight, and that no claim rules out, by their functions.
    pub(super) unsettled: BTreeMap<String, String>,
    /// Those of these functions that only have a new path, which keeps a check from comparing their versions.
    pub(super) renamed: BTreeSet<String>,
}

/// The way in which a bug was recognised.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// A guard was held too long. The check rules the bug out, whatever its shape.
    Lock,
    /// Another lint has fallen silent.
    Finding,
}

/// The weight of a suspect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Weight {
    /// A lint has warned of it.
    Warning,
    /// It may be a side effect of another fix.
    Hint,
}

type Source = fn(&Change<'_, '_>) -> Vec<Suspect>;

/// The sources of suspects, most telling first.
const SOURCES: [(Kind, Weight, Source); 7] = [
    (Kind::Lock, Weight::Warning, |change| {
        change.removed_findings(LintGroup::Guards, |own| !is_cycle(own))
    }),
    (Kind::Lock, Weight::Warning, nestings::uncycled),
    (Kind::Lock, Weight::Warning, |change| {
        change.removed_findings(LintGroup::Guards, is_cycle)
    }),
    (Kind::Finding, Weight::Warning, |change| {
        change.removed_findings(LintGroup::Default, |own| change.fixes(own))
    }),
    (Kind::Lock, Weight::Hint, nestings::reentered),
    (Kind::Lock, Weight::Hint, nestings::reordered),
    (Kind::Finding, Weight::Hint, |change| {
        change.removed_findings(LintGroup::Quiet, |own| {
            effects::effect(own.lint.id, "", "").is_some()
                && change.touches(own)
                && change.fixes(own)
                && !change.sweeps_away(own)
        })
    }),
];

/// Returns at most `limit` bugs, and adds a remark to `draft` for each suspect that is left out.
pub(super) fn search(change: &Change<'_, '_>, limit: usize, draft: &mut Draft) -> Found {
    let (mut found, mut remarks) = (Found::default(), BTreeSet::new());
    let hanging = found.note_added_deadlocks(change, &mut remarks);
    let mut hidden = Vec::new();

    // Each claimed suspect comes with the index of its bug.
    let (mut claimed, mut checks) = (Vec::<(Suspect, usize)>::new(), BTreeSet::new());
    let (mut n_tried, mut n_untried, mut rejected) = (0, 0, Vec::new());
    for (kind, weight, source) in SOURCES {
        let is_explained =
            !claimed.is_empty() || !draft.claims.is_empty() || !found.unfixed.is_empty();
        // The lints that are off by default are often wrong, so they only explain a fix that nothing
        // else explains.
        if is_explained && (kind, weight) == (Kind::Finding, Weight::Hint) {
            continue;
        }
        for suspect in source(change) {
            let path = &suspect.function;
            // No check can name a function both before and after its renaming.
            if change.after.workspace.find_functions(path).is_empty() {
                remarks.insert(format!(
                    "a bug in `{path}`, which the change renames or removes"
                ));
                if weight == Weight::Warning && change.adds_functions() {
                    found.leave_renamed(path);
                }
                continue;
            }
            // The check of a cycle examines only this function, and the other may still close it.
            if let Some(other) = change.renamed_party(&suspect) {
                found.leave_renamed(&other);
                continue;
            }
            let same = claimed
                .iter()
                .find(|(own, _)| own.is_like(&suspect, weight))
                .map(|(_, idx)| *idx);
            let is_new_place = change.has_changed(path)
                && !found.unfixed.contains(path)
                && (kind == Kind::Lock && same.is_none()
                    || claimed.iter().all(|(own, _)| own.function != *path));
            let is_side_effect = same.is_some() || weight == Weight::Hint && is_explained;
            if is_side_effect && !is_new_place
                || hanging.contains(path)
                || !checks.insert(suspect.candidate.0[0].check.to_string())
            {
                continue;
            }
            if n_tried == N_SUSPECTS_MAX || same.is_none() && found.bugs.len() == limit {
                n_untried += 1;
                continue;
            }

            n_tried += 1;
            match change.best_trial(&suspect.candidate) {
                Ok(trial)
                    if found
                        .bugs
                        .iter()
                        .any(|bug| bug.has_check(&trial.claim.check)) => {}
                Ok(trial) => {
                    let idx = same.unwrap_or(found.bugs.len());
                    found.bugs.extend(
                        same.is_none()
                            .then(|| Bug::of_suspect(change, &suspect, &trial)),
                    );
                    found.bugs[idx].add_check(path, trial);
                    claimed.push((suspect, idx));
                }
                Err(Rejection::Persists(at)) if !suspect.locks.is_empty() => {
                    remarks.insert(format!("a bug that the change does not remove, at {at}"));
                    found
                        .unfixed
                        .extend((kind == Kind::Lock).then_some(suspect.function));
                }
                Err(Rejection::Hidden(at)) => {
                    remarks.insert(format!("a bug that the change may only hide, at {at}"));
                    found.leave_open(path, &format!("the change may only hide it, at {at}"));
                    found.unfixed.insert(suspect.function.clone());
                    hidden.extend(suspect.is_cycle.then_some(suspect));
                }
                Err(_) => rejected.push(suspect.function),
            }
        }
    }

    found.drop_bugs_of(&hidden, &claimed);
    draft.remarks.extend(
        remarks
            .iter()
            .map(|what| format!("wrote no claim for {what}")),
    );
    draft.left_out(n_untried, "possible claim", "over the limit (`--limit`)");
    remark_on_rejected(&rejected, draft);
    found.unfixed.extend(hanging);
    found
}

/// Adds a remark about the functions whose checks do not tell the fix from the code before it.
fn remark_on_rejected(rejected: &[String], draft: &mut Draft) {
    if let Some(first) = rejected.first() {
        let why = format!(
            "whose check does not go from failing before the commit to passing after it (the first is about `{first}`)"
        );
        draft.left_out(rejected.len(), "possible claim", &why);
    }
}

impl Found {
    /// Notes the cycles that a change adds, and returns the functions to which it adds a second acquisition.
    fn note_added_deadlocks(
        &mut self,
        change: &Change<'_, '_>,
        remarks: &mut BTreeSet<String>,
    ) -> BTreeSet<String> {
        let mut hanging = BTreeSet::new();
        for finding in change.added_deadlocks() {
            let at = Evidence::of_finding(change.after.workspace, finding).located();
            remarks.insert(format!(
                "a function to which the change adds a deadlock, at {at}"
            ));
            // The bug may only have moved to another lock.
            let mut lost = change
                .removed(LintGroup::Guards, |_| true)
                .into_iter()
                .flat_map(findings::places);
            if let Some(place) =
                lost.find(|old| findings::places(finding).any(|new| new.item == old.item))
            {
                self.leave_open(
                    &place.item,
                    &format!("the change brings another deadlock there, at {at}"),
                );
            }
            let mut items = findings::places(finding).map(|place| place.item.clone());
            match is_cycle(finding) {
                true => self.unfixed.extend(items),
                false => hanging.extend(items.next()),
            }
        }
        hanging
    }

    /// Withdraws the claims about cycles that are only hidden in another of their functions.
    fn drop_bugs_of(&mut self, hidden: &[Suspect], claimed: &[(Suspect, usize)]) {
        let is_hidden = |own: &Suspect| {
            own.is_cycle && hidden.iter().any(|it| it.is_like(own, Weight::Warning))
        };
        let positions = claimed
            .iter()
            .filter(|(own, _)| is_hidden(own))
            .map(|(_, idx)| *idx);
        for idx in BTreeSet::from_iter(positions).into_iter().rev() {
            self.bugs.remove(idx);
        }
    }

    fn leave_renamed(&mut self, function: &str) {
        self.leave_open(function, "the change renames or moves that function");
        self.renamed.insert(function.to_owned());
    }

    fn leave_open(&mut self, function: &str, why: &str) {
        let text =
            format!("a bug in `{function}` is no longer found, but has no verdict, because {why}");
        self.unsettled.entry(function.to_owned()).or_insert(text);
    }
}

impl Suspect {
    /// Returns `true` if both are the same bug. A mere hint belongs to any bug of its function and lock.
    fn is_like(&self, other: &Suspect, weight: Weight) -> bool {
        let n_shared = self.locks.iter().filter(|own| other.locks.contains(own));
        let (n_shared, n_fewest) = (n_shared.count(), self.locks.len().min(other.locks.len()));
        let is_one_place = self
            .at
            .zip(other.at)
            .is_some_and(|(one, other)| overlap(one, other));
        let may_join = weight == Weight::Hint || !(self.is_cycle || other.is_cycle);
        (may_join && self.function == other.function && (n_shared > 0 || is_one_place))
            || (self.is_cycle && other.is_cycle && n_shared >= n_fewest.min(2))
    }
}

fn is_cycle(finding: &Finding) -> bool {
    finding.lint.id == INVERSION
}

impl Change<'_, '_> {
    /// Returns the cycles and certain reentries that the changed functions have only after the change.
    fn added_deadlocks(&self) -> Vec<&Finding> {
        let mut added = Vec::from_iter(self.added_paths().into_iter().map(|path| path.finding));
        added.retain(|own| {
            let is_reentry =
                REENTRIES.contains(&own.lint.id) && own.certainty == Certainty::Derived;
            is_reentry || is_cycle(own) && self.touches(own)
        });
        added
    }

    /// Returns the findings of a group that the change removes, most severe first.
    pub(super) fn removed(
        &self,
        group: LintGroup,
        keep: impl Fn(&Finding) -> bool,
    ) -> Vec<&Finding> {
        if group == LintGroup::Quiet {
            return findings::gone_notes((self.before, self.after), keep);
        }
        let mut gone = Vec::from_iter(self.bugs.iter().flat_map(ListedBug::removed));
        gone.retain(|own| LintGroup::of(own.lint) == group && keep(own));
        gone.sort_by_key(|own| {
            let at = own.primary.span;
            (
                std::cmp::Reverse(own.level.min(own.lint.level)),
                &self.before.workspace.file(at.file).path,
                at,
            )
        });
        gone
    }

    /// Returns a function that has nested the locks of a suspected cycle, and may now have another path.
    fn renamed_party(&self, suspect: &Suspect) -> Option<String> {
        if !suspect.is_cycle || !self.adds_functions() {
            return None;
        }
        let is_same = |cycle: &Finding| {
            is_cycle(cycle) && suspect.locks.iter().all(|lock| cycle.locks.contains(lock))
        };
        let cycles = self.removed(LintGroup::Guards, is_same);
        let mut items = cycles
            .into_iter()
            .flat_map(findings::places)
            .map(|place| &place.item);
        items
            .find(|item| {
                self.after.workspace.find_functions(item).is_empty() && !self.only_renames(item)
            })
            .cloned()
    }

    /// Returns `true` if a new function has the very body of the old one at `path`.
    fn only_renames(&self, path: &str) -> bool {
        let (before, after) = self.workspaces();
        let body = |workspace: &Workspace, function: &Function| {
            Some(key(workspace.text(function.span).split_once('{')?.1))
        };
        let added = || (after.functions().iter()).filter(|it| counterpart(before, it).is_none());
        let mut old = before.find_functions(path).into_iter();
        old.any(|old| added().any(|new| body(after, new) == body(before, old)))
    }

    /// Returns `true` if a missing function may have a successor.
    fn adds_functions(&self) -> bool {
        let (before, after) = self.workspaces();
        let mut functions = after.functions().iter();
        functions.any(|it| !it.is_test && counterpart(before, it).is_none())
    }

    fn touches(&self, finding: &Finding) -> bool {
        findings::places(finding).any(|place| self.has_changed(&place.item))
    }

    /// Returns `false` if a finding's code does what it did, so that the lint has only lost sight of
    /// it. The lints that deny, and those about locks, go by more than the shape of the code.
    pub(super) fn fixes(&self, finding: &Finding) -> bool {
        let is_edited = |place: &interlock_lints::Place| {
            self.differences.iter().any(|own| {
                let is_piece = own.before.is_some_and(|old| *old.path == *place.item)
                    && (!own.changes.is_empty() || self.moves_guard(own, place.span));
                is_piece || own.touched.iter().any(|span| overlap(*span, place.span))
            })
        };
        // The cure of a leaked task may be a new destructor of its owner, and nothing else.
        let has_new_abort = |place: &interlock_lints::Place| {
            let owner = place.item.rsplit_once("::").unwrap_or_default().0;
            self.differences.iter().any(|own| {
                own.before.is_none()
                    && *own.function().path == *format!("{owner}::drop")
                    && own.changes.iter().any(|edit| edit.role >= Role::Abort)
            })
        };
        finding.lint.level == Level::Deny
            || !finding.locks.is_empty()
            || (findings::places(finding).any(is_edited)
                || ABOUT_HANDLES.contains(&finding.lint.id) && has_new_abort(&finding.primary))
                && !self.only_moves(finding)
                && !self.only_reads_elsewhere(finding)
    }

    /// Returns `true` if the only edited steps of a finding are reads, for which other reads stand in. The lint
    /// may not connect those with the rest.
    fn only_reads_elsewhere(&self, finding: &Finding) -> bool {
        let mut n_replaced = 0;
        for function in &self.differences {
            let reads = function
                .changes
                .iter()
                .filter(|edit| matches!(edit.role, Role::Load | Role::Acquire));
            let has_new_read = reads.clone().any(|edit| edit.kind == ChangeKind::Added);
            let is_touched = |step: &Span| function.touched.iter().any(|it| overlap(*it, *step));
            for step in findings::places(finding)
                .map(|it| it.span)
                .filter(is_touched)
            {
                let mut removed = reads
                    .clone()
                    .filter(|edit| edit.kind == ChangeKind::Removed);
                let is_read = removed.any(|edit| edit.at.place().range.end == step.range.end);
                if !is_read || !has_new_read || step == finding.primary.span {
                    return false;
                }
                n_replaced += 1;
            }
        }
        n_replaced > 0
    }

    /// Returns `true` if a finding is about a lost result, and the change keeps its call without doing anything
    /// about that. The lint does not follow a result into every wrapper or helper.
    fn only_moves(&self, finding: &Finding) -> bool {
        let addresses = |edit: &EventChange| match &edit.kind {
            ChangeKind::Gained(it) => *it == QualifierKey::Result.of(PASSED_ON),
            ChangeKind::Lost(it) => *it == QualifierKey::Result.of(DROPPED),
            ChangeKind::Added if Behaviour::LimitsTime.has_name(&edit.event.operation) => false,
            // The task may now see that it is to stop.
            ChangeKind::Added => {
                matches!(edit.role, Role::Exit | Role::Load) || edit.role.is_signal()
            }
            _ => false,
        };
        let is_deleted = |span: &Span| overlap(*span, finding.primary.span);
        (ABOUT_HANDLES.contains(&finding.lint.id) || finding.lint.id == "swallowed-io-error")
            && !self.differences.iter().any(|function| {
                function.changes.iter().any(addresses) || function.removed.iter().any(is_deleted)
            })
    }

    /// Returns `true` if a finding's call is deleted in a wider rewrite, which then says nothing about
    /// whether that call was a bug.
    fn sweeps_away(&self, finding: &Finding) -> bool {
        let deletes = |function: &FunctionChange<'_>| {
            function
                .removed
                .iter()
                .any(|span| overlap(*span, finding.primary.span))
        };
        let functions = || self.differences.iter();
        functions().any(deletes) && functions().any(|it| it.edits_concurrent_code && !deletes(it))
    }

    /// Returns `true` if the new version makes the call at `old_call` under more or fewer guards.
    /// No event shows that for a future, whose guards are those at its await.
    fn moves_guard(&self, function: &FunctionChange<'_>, old_call: Span) -> bool {
        let (before, after) = self.workspaces();
        let callee = |point: &Point| Some(Callee::at(point)?.name());
        let name = points(before, function.before.as_slice())
            .filter(|(_, point)| overlap(point.span, old_call))
            .find_map(|(_, point)| callee(point));
        let n_guards = |workspace: &Workspace, function: Option<&Function>| {
            let calls = points(workspace, function.as_slice());
            let calls = calls.filter(|(_, point)| name.is_some() && callee(point) == name);
            BTreeSet::from_iter(calls.filter_map(|(_, Point { span, .. })| {
                let start = span.range.start;
                let held = workspace.held_at(span.file, start.line, Some(start.column));
                Some(held.ok()?.first()?.own.len())
            }))
        };
        let now = n_guards(after, function.after);
        !now.is_empty() && now != n_guards(before, function.before)
    }

    fn removed_findings(&self, group: LintGroup, keep: impl Fn(&Finding) -> bool) -> Vec<Suspect> {
        let suspect = |finding: &Finding| {
            let mut items = findings::places(finding).map(|place| &place.item);
            let holder = &findings::places(finding).next()?.item;
            let fixed = items.find(|own| self.has_changed(own)).unwrap_or(holder);
            Some(Suspect {
                function: fixed.clone(),
                is_cycle: is_cycle(finding),
                locks: finding.locks.clone(),
                at: Some(finding.primary.span),
                candidate: findings::candidate(&self.names, self.before.workspace, finding)?,
            })
        };
        let gone = self.removed(group, keep);
        gone.into_iter().filter_map(suspect).collect()
    }

    /// Returns the first of a candidate's claims that is proven after the change, or else the first
    /// that has only doubts there. Either fails before the change.
    fn best_trial(&self, candidate: &Candidate) -> Result<Trial, Rejection> {
        let mut best = Err(Rejection::Silent);
        for claim in &candidate.0 {
            // A lint's check has the same doubts, except that it lets a map be read twice.
            let is_narrower = matches!(&claim.check, Method::LintAbsentFor { lint, .. } if lint.starts_with("dashmap"));
            let is_lint = matches!(claim.check.kind(), CheckKind::LintAbsent { .. });
            if is_lint && !is_narrower && best.is_ok() {
                break;
            }
            match (Trial::of((self.before, self.after), claim), &best) {
                (Err(hidden @ Rejection::Hidden(_)), _) => return Err(hidden),
                (Ok(trial), _) if trial.is_proof => return Ok(trial),
                (trial @ Ok(_), Err(_)) | (trial, Err(Rejection::Silent)) => best = trial,
                _ => {}
            }
        }
        best
    }
}
