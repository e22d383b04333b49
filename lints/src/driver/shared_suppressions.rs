//! Suppressions in a callee, which any function may call under a guard.
//!
//! Such a comment does not say which holders its author has seen. A baseline or an earlier revision
//! does, and the comment then covers no others.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{Span, Workspace};

use crate::driver::suppressions::{Accepted, accepted};
use crate::findings::report::Report;
use crate::{Baseline, BaselineEntry, Level};

/// The maximum number of holders that a remark names.
const MAX_NAMED: usize = 8;

/// The findings that comments in callees covered at some time. A baseline file has them at the
/// level `allow`.
#[derive(Debug)]
pub struct AcceptedHolders(Baseline);

impl AcceptedHolders {
    /// Collects the holders from a report of [`crate::run_by_place`].
    #[must_use]
    pub fn of(workspace: &Workspace, report: &Report) -> AcceptedHolders {
        let findings = in_callees(workspace, report)
            .map(|accepted| accepted.finding.clone().at_most(Level::Allow));
        AcceptedHolders(Baseline::of_findings(workspace, &Vec::from_iter(findings)))
    }

    /// Moves the holders out of a parsed baseline.
    pub fn take_from(baseline: &mut Baseline) -> AcceptedHolders {
        let mut holders = baseline.clone();
        holders.entries.retain(|entry| entry.level == Level::Allow);
        baseline.entries.retain(|entry| entry.level > Level::Allow);
        AcceptedHolders(holders)
    }

    /// Returns the entries for a baseline file.
    #[must_use]
    pub fn entries(&self) -> &[BaselineEntry] {
        &self.0.entries
    }

    /// Reports the suppressed findings whose callee had its comment before their holder called it.
    /// Returns the entries of the holders that are gone, where they show this.
    pub fn report_later_ones(
        &self,
        workspace: &Workspace,
        report: &mut Report,
    ) -> Vec<BaselineEntry> {
        if self.0.entries.is_empty() {
            return Vec::new();
        }
        let today = AcceptedHolders::of(workspace, report).0;
        let (positions, gone) = self.matched(&today);
        let all = accepted(workspace, report);
        let shared = || {
            (0_usize..)
                .zip(&all)
                .filter(|(_, accepted)| accepted.is_in_callee)
                .zip(&positions)
        };
        let with_old_holder: BTreeSet<Span> = shared()
            .filter_map(|((_, accepted), position)| position.map(|_| accepted.comment))
            .collect();

        let (mut later, mut evidence) = (BTreeSet::new(), BTreeSet::new());
        for (((at, own), position), entry) in shared().zip(&today.entries) {
            let replaced = gone.iter().find(|old| has_same_callee(&today, old, entry));
            if position.is_none() && (with_old_holder.contains(&own.comment) || replaced.is_some())
            {
                later.insert(at);
                evidence.extend(replaced.copied().cloned());
            }
        }

        let mut ats = 0..;
        let is_later = |_: &mut _| ats.next().is_some_and(|at| later.contains(&at));
        let help = "the called function's `allow` comment is older than this caller; fix the \
             caller, or give it its own comment";
        let later = report.suppressed.extract_if(.., is_later);
        report
            .findings
            .extend(later.map(|(finding, _)| finding.with_help(help)));
        Vec::from_iter(evidence)
    }

    /// Returns the position here of each of today's holders, and the entries that match none. A
    /// holder stays the same if its callee is renamed.
    fn matched(&self, today: &Baseline) -> (Vec<Option<usize>>, Vec<&BaselineEntry>) {
        let (old, mut positions) = (&self.0.entries, self.0.positions_of(today));
        let taken = BTreeSet::from_iter(positions.iter().flatten());
        let mut gone = Vec::from_iter((0..old.len()).filter(|at| !taken.contains(at)));
        for (position, new) in positions.iter_mut().zip(&today.entries) {
            let is_same = |at: &mut usize| {
                let old = &old[*at];
                !old.is_cycle()
                    && (old.functions.first(), &old.subjects)
                        == (new.functions.first(), &new.subjects)
                    && has_same_callee(today, old, new)
            };
            *position = position.or_else(|| gone.extract_if(.., is_same).next());
        }
        (positions, gone.into_iter().map(|at| &old[at]).collect())
    }

    /// Returns a remark for each comment that covers several holders, unless all of them are
    /// `known`.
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
        let positions = Vec::from_iter(known.iter().map(|baseline| baseline.matched(&today).0));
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
        .filter(|accepted| accepted.is_in_callee)
}

/// Returns `true` if one comment may cover both entries. A name that is gone `today` may have
/// become any other. A cycle's entry has no callee, so its locks stand in.
fn has_same_callee(today: &Baseline, old: &BaselineEntry, new: &BaselineEntry) -> bool {
    let has_lock = |lock: &String| new.subjects.contains(lock) || !today.declares(lock);
    let has_callee =
        |callee: &String| new.functions.last() == Some(callee) || !today.declares(callee);
    old.lint == new.lint
        && match old.is_cycle() {
            true => old.subjects.iter().all(has_lock),
            false => old.functions.last().is_some_and(has_callee),
        }
}
