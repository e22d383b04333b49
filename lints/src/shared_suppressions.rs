//! Suppressions in a callee, which any function may call under a guard.
//!
//! Such a comment does not say which holders its author has seen. A baseline or an earlier revision
//! does, and the comment then covers no others.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{Span, Workspace};

use crate::suppressions::{comment_of, holder_spans, is_allowed};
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
        let findings = in_callees(workspace, report).map(|own| own.clone().at_most(Level::Allow));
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
        let is_later = |(finding, _): &mut (Finding, String)| {
            let Some((entry, None)) = is_in_callee(workspace, finding)
                .then(|| entries.next())
                .flatten()
            else {
                return false;
            };
            let older = self
                .0
                .entries
                .iter()
                .find(|old| has_same_callee(old, entry));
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

    /// Returns a remark for each comment that covers several holders.
    #[must_use]
    pub fn remarks(workspace: &Workspace, report: &Report) -> Vec<String> {
        let mut holders: BTreeMap<Span, BTreeSet<&str>> = BTreeMap::new();
        for finding in in_callees(workspace, report) {
            if let Some(comment) = comment_of(workspace, finding) {
                holders
                    .entry(comment)
                    .or_default()
                    .insert(finding.steps[0].item());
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
            .filter(|(_, holders)| holders.len() > 1)
            .map(remark)
            .collect()
    }
}

fn in_callees<'a>(workspace: &Workspace, report: &'a Report) -> impl Iterator<Item = &'a Finding> {
    let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
    suppressed.filter(|finding| is_in_callee(workspace, finding))
}

/// Returns `true` if a suppressed finding has no comment in the function that holds its lock.
fn is_in_callee(workspace: &Workspace, finding: &Finding) -> bool {
    let spans = holder_spans(finding);
    !spans.is_empty()
        && finding.steps[0].item() != finding.primary.item
        && !spans
            .iter()
            .any(|at| is_allowed(workspace, finding.lint, *at))
}

/// Returns `true` if one comment covers both entries. A cycle's entry has no callee, so its locks
/// stand in.
fn has_same_callee(old: &BaselineEntry, new: &BaselineEntry) -> bool {
    old.lint == new.lint
        && match old.is_cycle() {
            true => old.subjects.iter().all(|lock| new.subjects.contains(lock)),
            false => old.functions.last() == new.functions.last(),
        }
}
