//! Suppressions in a callee, which any function may call under a guard.
//!
//! Such a comment does not say which holders its author has seen. A baseline or an earlier revision
//! does, and the comment then covers no others.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{Span, Workspace};

use crate::suppressions::{Accepted, accepted};
use crate::{Baseline, BaselineEntry, Finding, Level, Report};

/// The maximum number of holders that a remark names.
const MAX_NAMED: usize = 8;

/// The findings that comments in callees covered at some time. A baseline file has them at the level
/// `allow`.
#[derive(Debug)]
pub struct AcceptedHolders(Baseline);

impl AcceptedHolders {
    /// Collects the holders from a report of [`crate::run_by_place`].
    #[must_use]
    pub fn of(workspace: &Workspace, report: &Report) -> AcceptedHolders {
        let findings =
            in_callees(workspace, report).map(|own| own.finding.clone().at_most(Level::Allow));
        AcceptedHolders(Baseline::of(workspace, &Vec::from_iter(findings)))
    }

    /// Moves the holders out of a parsed baseline.
    pub fn take_from(baseline: &mut Baseline) -> AcceptedHolders {
        let mut holders = baseline.clone();
        holders.entries.retain(|own| own.level == Level::Allow);
        baseline.entries.retain(|own| own.level > Level::Allow);
        AcceptedHolders(holders)
    }

    /// Returns the entries for a baseline file.
    #[must_use]
    pub fn entries(&self) -> &[BaselineEntry] {
        &self.0.entries
    }

    /// Reports the suppressed findings whose callee had its comment before their holder called it.
    /// Returns the entries that show this.
    pub fn report_later_ones(
        &self,
        workspace: &Workspace,
        report: &mut Report,
    ) -> Vec<BaselineEntry> {
        if self.0.entries.is_empty() {
            return Vec::new();
        }
        let today = AcceptedHolders::of(workspace, report).0;
        let mut entries = today.entries.iter().zip(self.0.positions_of(&today));
        let mut evidence = BTreeSet::new();
        let mut are_in_callee = Vec::from_iter(
            accepted(workspace, report)
                .iter()
                .map(|own| own.is_in_callee),
        )
        .into_iter();
        let is_later = |_: &mut (Finding, String)| {
            let Some((entry, None)) = (are_in_callee.next() == Some(true))
                .then(|| entries.next())
                .flatten()
            else {
                return false;
            };
            let older = self
                .0
                .entries
                .iter()
                .find(|old| has_same_callee(&today, old, entry));
            evidence.extend(older.cloned());
            older.is_some()
        };
        let help = "the suppression in the callee is older than this holder; mend the holder, or \
                    accept it with a comment at its own line";
        let later = report.suppressed.extract_if(.., is_later);
        report
            .findings
            .extend(later.map(|(finding, _)| finding.with_help(help)));
        Vec::from_iter(evidence)
    }

    /// Returns a remark for each comment that covers several holders, unless all of them are `known`.
    #[must_use]
    pub fn remarks(
        known: &[AcceptedHolders],
        workspace: &Workspace,
        report: &Report,
    ) -> Vec<String> {
        if report.suppressed.len() < 2 {
            return Vec::new();
        }
        let today = AcceptedHolders::of(workspace, report).0;
        let positions = Vec::from_iter(known.iter().map(|own| own.0.positions_of(&today)));
        let mut holders: BTreeMap<Span, BTreeSet<&str>> = BTreeMap::new();
        let mut with_unknown = BTreeSet::new();
        for (at, own) in in_callees(workspace, report).enumerate() {
            holders
                .entry(own.comment)
                .or_default()
                .insert(own.finding.steps[0].item());
            if positions.iter().all(|known| known[at].is_none()) {
                with_unknown.insert(own.comment);
            }
        }
        let remark = |(at, holders): (Span, BTreeSet<&str>)| {
            format!(
                "the suppression at {}:{} hides {} holders: `{}`; move it to the line of each one that you accept",
                workspace.file(at.file).path,
                at.range.start.line,
                holders.len(),
                Vec::from_iter(holders.iter().copied().take(MAX_NAMED)).join("`, `")
            )
        };
        holders
            .into_iter()
            .filter(|(at, holders)| holders.len() > 1 && with_unknown.contains(at))
            .map(remark)
            .collect()
    }
}

fn in_callees<'a>(workspace: &Workspace, report: &'a Report) -> impl Iterator<Item = Accepted<'a>> {
    accepted(workspace, report)
        .into_iter()
        .filter(|own| own.is_in_callee)
}

/// Returns `true` if one comment may cover both entries. A name that is gone `today` may have become
/// any other. A cycle's entry has no callee.
fn has_same_callee(today: &Baseline, old: &BaselineEntry, new: &BaselineEntry) -> bool {
    let has_lock = |lock: &String| new.subjects.contains(lock) || !today.declares(lock);
    let has_callee =
        |callee: &String| new.functions.last() == Some(callee) || !today.declares(callee);
    old.lint == new.lint
        && old.subjects.iter().all(has_lock)
        && (old.is_cycle() || old.functions.last().is_some_and(has_callee))
}
