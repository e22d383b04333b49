//! The bugs that a change leaves or adds: a refuted claim for each incomplete fix, and lists of the others.

use std::collections::BTreeSet;

use interlock_lints::Level;

use super::bug_list::{FoundPath, ListedBug};
use super::candidates::{guarded, outcome};
use super::fix::Change;
use super::names::Names;
use super::progress::Progress;
use super::{DraftClaim, DraftControl, findings, nestings};
use crate::base::evidence::Evidence;
use crate::checks::outcome::Status;

/// The number of functions that the claim about an incomplete fix checks.
const N_CHECKS_MAX: usize = 8;

impl Change<'_, '_> {
    /// Returns a claim for each bug whose fix is incomplete. It is REFUTED until the last path is gone.
    pub(super) fn incomplete_claims(&self) -> Vec<DraftClaim> {
        let mut claims = Vec::<DraftClaim>::new();
        let mut bugs = Vec::from_iter(&self.bugs);
        bugs.sort_by_key(|bug| bug.id.edges.len());
        for claim in bugs
            .into_iter()
            .filter_map(|bug| self.incomplete_claim(bug))
        {
            // One edge may be a part of many cycles.
            if claims
                .iter()
                .flat_map(DraftClaim::checks)
                .all(|check| *check != claim.check)
            {
                claims.push(claim);
            }
        }
        claims
    }

    fn incomplete_claim(&self, bug: &ListedBug<'_>) -> Option<DraftClaim> {
        match &bug.progress {
            Progress::Incomplete { gone, left } => self.claim_of_paths(bug, gone, left),
            _ => None,
        }
    }

    /// Returns the claim that the new paths at the indices `left` refute, after the old ones at `gone` were removed.
    pub(super) fn claim_of_paths(
        &self,
        bug: &ListedBug<'_>,
        gone: &[usize],
        left: &[usize],
    ) -> Option<DraftClaim> {
        let (before, after) = self.workspaces();
        let mut left = Vec::from_iter(left.iter().map(|idx| &bug.after[*idx]));
        // A cycle ends with any one of its edges.
        let first = *left.first()?;
        left.retain(|path| path.record.edge == first.record.edge);
        let mut seen = BTreeSet::new();
        let functions = left
            .iter()
            .filter(|path| seen.insert(&path.record.function));
        let mut refuted = functions
            .filter_map(|path| self.refuted_claim(path))
            .take(N_CHECKS_MAX);
        let mut claim = refuted.next()?;
        claim.further_checks = refuted.map(|other| other.check).collect();

        let old = &bug.before[gone.first().copied().unwrap_or(0)];
        claim.root_cause = Some(findings::root_cause(before, old.finding));
        (claim.symptom, claim.notes, claim.assumption) = (None, None, None);
        claim.control = Some(DraftControl::parent(self.parent));

        let account = &mut claim.account;
        if let Some(opponent) = bug
            .after
            .iter()
            .find(|path| path.record.edge != first.record.edge)
        {
            *account = super::effects::of_finding(first.finding, &first.record.function);
            let opponent = opponent.summary(after).message;
            account.effect = account
                .effect
                .take()
                .map(|effect| format!("{effect} On the other side, {opponent}."));
        }
        account.is_incomplete = true;
        account.gone = gone
            .iter()
            .map(|idx| bug.before[*idx].summary(before).located())
            .collect();
        let mut seen = BTreeSet::new();
        account.gone.retain(|path| seen.insert(path.clone()));
        Some(claim)
    }

    /// Returns the narrowest claim that a path of the new code refutes.
    fn refuted_claim(&self, path: &FoundPath<'_>) -> Option<DraftClaim> {
        // The path may be in a new function.
        let names = Names(std::slice::from_ref(self.after));
        let of_lint = findings::candidate(&names, self.after.workspace, path.finding);
        let of_edge = (path.record.edge.as_ref())
            .and_then(|edge| nestings::never_nested(&names, &path.record.function, edge));
        let all = of_edge
            .into_iter()
            .chain(of_lint.into_iter().flat_map(|it| it.0));
        all.map(|claim| guarded(&claim, Vec::new()))
            .find(|claim| outcome(self.after, &claim.check).status == Status::Fail)
    }

    /// Returns the older warnings that refute no claim, if they are in a changed function or belong to a
    /// bug that has lost a path.
    pub(super) fn remaining_warnings(&self) -> Vec<Evidence> {
        let is_changed = |item: &str| {
            self.differences
                .iter()
                .any(|it| *it.function().path == *item)
        };
        let mut warnings = Vec::new();
        for bug in self
            .bugs
            .iter()
            .filter(|bug| !bug.before.is_empty() && self.incomplete_claim(bug).is_none())
        {
            // The corrected function may now make the other edge of the cycle.
            let has_thinned = |path: &FoundPath<'_>| {
                let n_alike = |side: &[FoundPath<'_>]| {
                    let edges = side.iter().map(|it| &it.record.edge);
                    edges.filter(|edge| **edge == path.record.edge).count()
                };
                n_alike(&bug.after) < n_alike(&bug.before)
            };
            let is_near = |path: &&FoundPath<'_>| {
                let is_changed = is_changed(&path.record.function)
                    || is_changed(&path.finding.primary.item)
                    || path.crosses(&|span| {
                        self.differences
                            .iter()
                            .filter_map(|it| it.after)
                            .any(|it| findings::overlap(it.span, span))
                    });
                let has_lost_path = bug.after.len() < bug.before.len() || has_thinned(path);
                // A note is named if its like counts as a witness of the fix.
                path.record.level >= Level::Warn && (is_changed || has_lost_path)
                    || bug
                        .removed()
                        .iter()
                        .any(|old| old.level <= path.record.level)
            };
            if let Some(path) = bug
                .after
                .iter()
                .filter(is_near)
                .min_by_key(|path| (!has_thinned(path), !is_changed(&path.record.function)))
            {
                let mut warning = path.summary(self.after.workspace);
                warning
                    .message
                    .extend(bug.is_cycle().then_some(", which closes a cycle"));
                warning
                    .message
                    .extend(path.record.is_accepted.then_some(" (accepted)"));
                if !warnings.contains(&warning) {
                    warnings.push(warning);
                }
            }
        }
        warnings
    }

    /// Returns the paths of the bugs that the change brings.
    pub(super) fn added_paths(&self) -> Vec<&FoundPath<'_>> {
        let old = || self.bugs.iter().filter(|bug| !bug.before.is_empty());
        let old_edges = BTreeSet::from_iter(old().flat_map(|bug| &bug.id.edges));
        let mut of_lost_functions =
            Vec::from_iter(old().flat_map(|bug| &bug.before).map(|path| path.finding));
        of_lost_functions.retain(|old| {
            findings::places(old).any(|it| self.after.workspace.find_functions(&it.item).is_empty())
        });

        // Only the shortest cycle through an edge is listed, so its fix may bring an older one to light.
        let is_older = |bug: &ListedBug<'_>| {
            bug.is_cycle() && bug.id.edges.iter().all(|edge| old_edges.contains(edge))
        };
        let bugs = self
            .bugs
            .iter()
            .filter(|bug| !is_older(bug) && !bug.is_incomplete());
        let mut added = Vec::from_iter(bugs.flat_map(ListedBug::added));
        // The finding of a renamed function is both gone and new.
        added.retain(|FoundPath { finding, .. }| {
            let old = of_lost_functions
                .iter()
                .position(|old| old.lint == finding.lint && old.message == finding.message);
            old.map(|idx| of_lost_functions.remove(idx)).is_none()
        });
        added
    }

    /// Counts the denied findings among [`Change::new_warnings`].
    pub(super) fn count_new_denials(&self) -> usize {
        let added = self.added_paths().into_iter().map(|path| &path.record);
        added
            .filter(|it| it.level == Level::Deny && !it.is_accepted)
            .count()
    }

    /// Returns the warnings that only the fixed code has, unless they are accepted.
    pub(super) fn new_warnings(&self) -> Vec<Evidence> {
        let mut added = self.added_paths();
        added.retain(|path| path.record.level >= Level::Warn && !path.record.is_accepted);
        added.sort_by_key(|path| {
            (
                std::cmp::Reverse(path.record.level),
                path.finding.primary.span,
            )
        });
        added
            .iter()
            .map(|path| Evidence::of_finding(self.after.workspace, path.finding))
            .collect()
    }
}
