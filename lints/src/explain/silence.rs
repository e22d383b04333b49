//! The reasons for which a lint reports nothing at a line.
//!
//! Each reason is observed rather than inferred. A finding is followed through the stages of a run,
//! or the run is repeated with a lint turned on or a deadlock condition turned off.

mod guards;
pub(crate) mod observations;
mod pairs;
mod tasks;

use std::collections::BTreeSet;

use interlock_source::{Body, Condition, FileId, LineGap, Point, PointKind, Span, Workspace};

use crate::driver::run::join_places;
use crate::driver::{run, suppressions};
use crate::findings::finding::Finding;
use crate::findings::help::HelpKind;
use crate::findings::report::Report;
use crate::{Certainty, Config, Level, Lint};

/// A line, and the lint that a question about it concerns.
#[derive(Clone, Copy, Debug)]
pub struct LineQuestion {
    /// The file.
    pub file: FileId,
    /// The 1-based line.
    pub line: u32,
    /// The lint, or `None` for all lints.
    pub lint: Option<&'static Lint>,
}

/// The stages of a run, and its variations. Reports have the form of
/// [`run_by_place`](crate::run_by_place).
pub trait WhyRun {
    /// Runs the lints at the run's levels.
    fn findings(&self) -> Report;

    /// Runs the lints with those turned on that are off.
    fn findings_of_all_lints(&self) -> Report;

    /// Analyses the workspace without some deadlock conditions, and runs the lint in question, or
    /// else at least those that are on.
    fn findings_without(&self, conditions: &[Condition]) -> Report;

    /// Removes the findings in path dependencies outside the repository.
    fn remove_external(&self, report: &mut Report);

    /// Removes the findings that the baseline accepts.
    fn remove_baselined(&self, report: &mut Report);

    /// Returns the levels that apply in a file.
    fn config(&self, file: FileId) -> &Config;
}

/// The answer to a [`LineQuestion`].
#[derive(Debug)]
pub struct LineAnswer<'w> {
    /// The findings that involve the line, each with the way in which the run treats it.
    pub findings: Vec<(Finding, Fate)>,
    /// The other lints that report the line, if the question names a lint.
    pub other_lints: BTreeSet<&'static str>,
    /// The gaps in the analysis of the line.
    pub gaps: Vec<LineGap>,
    /// The events of the line, in evaluation order.
    pub points: Vec<(&'w Body, &'w Point)>,
}

/// The way in which a run treats a finding.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fate {
    /// The finding is reported at the line, below the lint's level if a reason is given.
    Reported(Option<Lowering>),
    /// The finding is reported elsewhere, and lists the line as a location with the same cause.
    Merged,
    /// The finding is reported elsewhere, and the line is its step with this message.
    Step(String),
    /// The finding is one of too many for its locks, and is only counted.
    Capped,
    /// A comment suppresses the finding.
    Suppressed {
        /// The comment.
        comment: Span,
        /// The reason that the comment gives.
        reason: String,
    },
    /// The baseline accepts the finding.
    Baselined,
    /// The finding lies in a path dependency outside the repository.
    External,
    /// The lint is off, and would otherwise report the finding.
    Off,
    /// The finding appears without any one of these conditions. If the list is empty, it only
    /// appears without all conditions.
    RuledOut(Vec<Condition>),
}

/// The reason why a finding is below the level of its lint.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lowering {
    /// The code or its lock is unused, as the text says.
    Unused(String),
    /// The finding depends on the given assumption.
    Assumed(String),
    /// The level is higher without this deadlock condition.
    Condition(Condition),
    /// The lint rates this form of its pattern as less serious.
    ByLint,
}

/// Identifies a finding across runs of the same source.
type Identity = (&'static str, Vec<String>, BTreeSet<Span>);

/// Explains the findings at a line, or their absence.
#[must_use]
pub fn why<'w>(
    workspace: &'w Workspace,
    question: LineQuestion,
    run: &dyn WhyRun,
) -> LineAnswer<'w> {
    let gaps = workspace.gaps_at(question.file, question.line);
    let found = run.findings();
    let other_lints = found.findings.iter().filter(|finding| {
        question.has(finding.primary.span) && question.lint.is_some_and(|lint| lint != finding.lint)
    });
    let other_lints = other_lints.map(|finding| finding.lint.id).collect();
    let mut findings = question.fates(workspace, found, run);

    let all = run.findings_of_all_lints();
    let is_off = |finding: &&Finding| {
        run.config(finding.primary.span.file).level(finding.lint) == Level::Allow
    };
    let off = question.involved(&all).filter(is_off);
    findings.extend(off.map(|finding| (finding.clone(), Fate::Off)));

    let is_skipped = |gap: &LineGap| {
        matches!(
            gap,
            LineGap::Unparsed(_) | LineGap::Disabled(_) | LineGap::NoFunction
        )
    };
    if !gaps.iter().any(is_skipped) {
        question.add_conditions(&mut findings, &all, run);
    }

    let bodies = workspace.bodies().iter();
    let points = bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)));
    let points = points.filter(|(_, point)| {
        let span = match point.kind {
            PointKind::Await { at } => at,
            _ => point.span,
        };
        span.file == question.file && span.range.start.line == question.line
    });
    LineAnswer {
        findings,
        other_lints,
        gaps,
        points: points.collect(),
    }
}

impl LineQuestion {
    fn has(self, span: Span) -> bool {
        span.file == self.file && (span.range.start.line..=span.range.end.line).contains(&self.line)
    }

    fn involves(self, finding: &Finding) -> bool {
        let mut spans = finding.steps.iter().map(|step| step.place.span);
        self.lint.is_none_or(|lint| lint == finding.lint)
            && (self.has(finding.primary.span) || spans.any(|span| self.has(span)))
    }

    /// Returns the active and suppressed findings that involve the line.
    fn involved(self, report: &Report) -> impl Iterator<Item = &Finding> {
        let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
        let all = report.findings.iter().chain(suppressed);
        all.filter(move |finding| self.involves(finding))
    }

    /// Follows the findings that involve the line through the stages of the run.
    fn fates(
        self,
        workspace: &Workspace,
        mut report: Report,
        run: &dyn WhyRun,
    ) -> Vec<(Finding, Fate)> {
        let mut fates = Vec::new();
        for own in suppressions::accepted(workspace, &report) {
            if self.involves(own.finding) {
                let (comment, reason) = (own.comment, own.reason.to_owned());
                fates.push((own.finding.clone(), Fate::Suppressed { comment, reason }));
            }
        }

        let involved = report
            .findings
            .iter()
            .filter(|finding| self.involves(finding));
        let mut open: Vec<Finding> = involved.cloned().collect();
        let mut note_removed = |report: &Report, fate: Fate| {
            let left: BTreeSet<Identity> = report.findings.iter().map(identity).collect();
            let removed = open.extract_if(.., |finding| !left.contains(&identity(finding)));
            fates.extend(removed.map(|finding| (finding, fate.clone())));
        };
        run.remove_external(&mut report);
        note_removed(&report, Fate::External);
        run.remove_baselined(&mut report);
        note_removed(&report, Fate::Baselined);
        let uncut = Report {
            findings: crate::driver::limits::cut(report.findings.clone()).0,
            ..Report::default()
        };
        note_removed(&uncut, Fate::Capped);

        for finding in crate::driver::causes::join_callers(join_places(workspace, report).findings)
        {
            let spans = identity(&finding).2;
            let is_member = |member: &Finding| spans.contains(&member.primary.span);
            let (story, _) = finding.story();
            let step = story.iter().find(|step| self.has(step.place.span));
            let is_asked = self.lint.is_none_or(|lint| lint == finding.lint);
            let fate = match step {
                _ if !self.involves(&finding) && !open.iter().any(is_member) => continue,
                _ if is_asked && self.has(finding.primary.span) => {
                    let config = run.config(finding.primary.span.file);
                    Fate::Reported(lowering(workspace, &finding, config))
                }
                Some(step) if is_asked => Fate::Step(step.message()),
                // A finding can be merged into one of another lint, but only if they share a lock.
                _ if is_asked || open.iter().any(|other| is_merged_into(other, &finding)) => {
                    Fate::Merged
                }
                _ => continue,
            };
            fates.push((finding, fate));
        }
        fates
    }

    /// Adds the findings that a deadlock condition rules out, and names the condition that lowers a
    /// reported finding. `all` holds the findings with every condition.
    fn add_conditions(self, findings: &mut Vec<(Finding, Fate)>, all: &Report, run: &dyn WhyRun) {
        // A condition may only change the steps of a finding, such as its other party.
        let key = |finding: &Finding| (finding.lint.id, finding.locks.clone());
        let known: BTreeSet<_> = self.involved(all).map(key).collect();

        // The last four each cost an analysis. The two rare ones are tried only for a change that
        // the run without any condition shows, and no other run explains.
        let usual = [
            Condition::Exclusive,
            Condition::Threads,
            Condition::Opponents,
            Condition::Paths,
        ];
        let rare = [Condition::Objects, Condition::Owners];
        let mut is_raised = false;
        for single in usual
            .map(Some)
            .into_iter()
            .chain([None])
            .chain(rare.map(Some))
        {
            let is_open = |(_, fate): &(Finding, Fate)| match fate {
                Fate::RuledOut(by) => by.is_empty(),
                _ => is_raised && *fate == Fate::Reported(Some(Lowering::ByLint)),
            };
            if single.is_some_and(|level| rare.contains(&level)) && !findings.iter().any(is_open) {
                break;
            }
            let conditions = if single.is_some() {
                single.as_slice()
            } else {
                &Condition::ALL
            };
            for found in self.involved(&run.findings_without(conditions)) {
                let is_new = !known.contains(&key(found));
                let mut same = findings
                    .iter_mut()
                    .filter(|(other, _)| key(other) == key(found));
                match (same.next(), single) {
                    (Some((_, Fate::RuledOut(by))), Some(single)) if !by.contains(&single) => {
                        by.push(single);
                    }
                    (Some((own, Fate::Reported(Some(lowering @ Lowering::ByLint)))), _)
                        if found.primary.span == own.primary.span && found.level > own.level =>
                    {
                        is_raised = true;
                        *lowering = single.map_or(Lowering::ByLint, Lowering::Condition);
                    }
                    (None, _) if is_new => {
                        findings
                            .push((found.clone(), Fate::RuledOut(single.into_iter().collect())));
                    }
                    _ => {}
                }
            }
        }
    }
}

fn identity(finding: &Finding) -> Identity {
    let spans = finding.steps.iter().map(|step| step.place.span);
    let spans = spans.chain([finding.primary.span]).collect();
    (finding.lint.id, finding.locks.clone(), spans)
}

fn is_merged_into(member: &Finding, whole: &Finding) -> bool {
    let (_, further) = whole.story();
    let spans = identity(member).2;
    further.iter().any(|step| spans.contains(&step.place.span))
        && member.locks.iter().all(|lock| whole.locks.contains(lock))
}

fn lowering(workspace: &Workspace, finding: &Finding, config: &Config) -> Option<Lowering> {
    if finding.level >= config.level(finding.lint) {
        return None;
    }
    let unused = run::reason_if_unused(workspace, finding);
    Some(match (unused, &finding.certainty) {
        (Some(reason), _) if finding.help.has(HelpKind::Unused) => Lowering::Unused(reason),
        (_, Certainty::Assumed(assumption)) if finding.level == Level::Warn => {
            Lowering::Assumed(assumption.clone())
        }
        _ => Lowering::ByLint,
    })
}
