//! The deadlocks that a change leaves as they are, but around which it may lead one of their callers.
//!
//! No finding changes then. If a test was stuck in such a deadlock before the change, that was aimed at it.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::Level;
use interlock_model_runner::internal::story::{Action, Awaited, Story};
use interlock_source::Name;

use super::DraftClaim;
use super::bug_list::{FoundPath, ListedBug};
use super::fix::{Change, DraftedFix};
use super::progress::{Edge, Progress};
use crate::base::nearest::field_name;
use crate::base::traversal::callees;
use crate::controls::watch::is_site_of;

/// A deadlock that both versions have, in code that a changed function used to reach.
#[derive(Debug)]
pub(super) struct KeptDeadlock {
    /// The paths of the new code, by their edges. A double lock has one group.
    groups: Vec<Vec<KeptPath>>,
    /// The claim that it refutes, if a path is denied.
    claim: Option<DraftClaim>,
    /// The statement that it is still found.
    remark: String,
}

#[derive(Debug)]
struct KeptPath {
    /// The function that holds the first guard.
    function: String,
    /// The name of the lock that it waits for.
    lock: String,
}

impl Change<'_, '_> {
    pub(super) fn kept_deadlocks(&self) -> Vec<KeptDeadlock> {
        let remaining = (self.bugs.iter()).filter(|bug| bug.progress == Progress::Remains);
        let changed = self.differences.iter().filter_map(|it| it.before);
        let paths = || changed.clone().map(|function| function.path.as_str());
        let called = callees(self.before.workspace, paths());
        let reached = BTreeSet::from_iter(called.iter().map(|it| it.as_str()).chain(paths()));
        remaining
            .filter_map(|bug| self.kept_deadlock(bug, &reached))
            .collect()
    }

    /// Describes the denied deadlocks that remain, but into which the changed functions no longer run.
    pub(super) fn avoided_deadlocks(&self) -> Vec<String> {
        let old = self.differences.iter().filter_map(|it| it.before);
        let new = self.differences.iter().filter_map(|it| it.after);
        let then = callees(self.before.workspace, old.map(|it| it.path.as_str()));
        let now = callees(self.after.workspace, new.map(|it| it.path.as_str()));
        let is_avoided = |path: &&FoundPath<'_>| {
            let is_holder = |function: &Name| **function == *path.record.function;
            let is_denied = path.record.level == Level::Deny && !path.record.is_accepted;
            is_denied && then.iter().any(is_holder) && !now.iter().any(is_holder)
        };

        let remaining = (self.bugs.iter()).filter(|bug| bug.progress == Progress::Remains);
        let paths = remaining.filter_map(|bug| bug.after.iter().find(is_avoided));
        let describe = |path: &FoundPath<'_>| {
            let place = path.summary(self.after.workspace).located();
            format!(
                "the change only leads some code around a deadlock that is still found: {place}"
            )
        };
        paths.map(describe).collect()
    }

    fn kept_deadlock(&self, bug: &ListedBug<'_>, reached: &BTreeSet<&str>) -> Option<KeptDeadlock> {
        let is_open =
            |path: &FoundPath<'_>| path.record.level >= Level::Warn && !path.record.is_accepted;
        let mut groups = BTreeMap::<Option<&Edge>, Vec<KeptPath>>::new();
        for path in bug.after.iter().filter(|path| is_open(path)) {
            groups
                .entry(path.record.edge.as_ref())
                .or_default()
                .push(KeptPath {
                    function: path.record.function.clone(),
                    lock: field_name(&path.wanted_lock()?).to_owned(),
                });
        }
        let is_near = |idx: &usize| {
            is_open(&bug.after[*idx]) && reached.contains(&*bug.after[*idx].record.function)
        };
        let near = Vec::from_iter((0..bug.after.len()).filter(is_near));
        let remark = bug.after[*near.first()?]
            .summary(self.after.workspace)
            .located();
        let denied = (near.into_iter()).filter(|idx| bug.after[*idx].record.level == Level::Deny);
        Some(KeptDeadlock {
            groups: groups.into_values().collect(),
            claim: self.claim_of_paths(bug, &[], &Vec::from_iter(denied)),
            remark,
        })
    }
}

impl DraftedFix {
    /// Notes that `test` was stuck in a deadlock which is still there, if the `story` of its old code shows one. Returns the
    /// index of the refuted claim. A warning refutes nothing, but leaves the bug without a verdict.
    pub(super) fn note_bypass(&mut self, test: &str, story: &Story) -> Option<usize> {
        let is_shown = |bug: &KeptDeadlock| {
            (bug.groups.iter()).all(|paths| paths.iter().any(|path| path.is_stuck_in(story)))
        };
        let bug = self.kept.remove(self.kept.iter().position(is_shown)?);
        let outline = self.draft.fix.as_mut()?;
        let Some(mut claim) = bug.claim else {
            outline.unsettled_bugs.push(format!(
                "the test `{test}` was stuck in a deadlock that is still found: {}",
                bug.remark
            ));
            return None;
        };
        let mut calls = (story.stuck.iter()).flat_map(|it| &story.steps[it.step].calls);
        let changed = calls.find(|site| self.functions.iter().any(|it| is_site_of(it, site)));
        claim.account.gone.extend(changed.map(|site| {
            let (file, line, function) = (&site.file, site.line, &site.function);
            format!(
                "{file}:{line}: the call in `{function}` by which the test `{test}` ran into it"
            )
        }));
        self.draft.claims.push(claim);
        Some(self.draft.claims.len() - 1)
    }
}

impl KeptPath {
    fn is_stuck_in(&self, story: &Story) -> bool {
        let mut steps = story.stuck.iter().map(|it| &story.steps[it.step]);
        steps.any(|step| {
            let name = step.object.and_then(|at| story.objects[at].name.as_deref());
            matches!(
                step.action,
                Action::Wait {
                    until: Awaited::Lock
                }
            ) && name.is_none_or(|name| field_name(name) == self.lock)
                && (step.calls.iter()).any(|site| is_site_of(&self.function, site))
        })
    }
}
