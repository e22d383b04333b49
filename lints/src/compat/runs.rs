//! The released forms of `why` and `fix`, whose caller runs the lints.

use std::collections::BTreeSet;

use interlock_source::{Body, Condition, FileId, LineGap, Point, Workspace};

use crate::{Config, Fate, Finding, Fixes, LineQuestion, Report, internal};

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

/// The decisions of the run that asks for fixes.
pub trait FixRun {
    /// Runs the lints at the run's levels, as [`run_by_place`](crate::run_by_place) does.
    fn findings(&self, workspace: &Workspace) -> Report;

    /// Returns the findings of `all` that the run reports.
    fn reported(&self, workspace: &Workspace, all: Report) -> Vec<Finding>;

    /// Returns the reason why a file must not be edited, as a lower-case fragment.
    fn protection(&self, workspace: &Workspace, file: FileId) -> Option<String>;
}

/// A caller's run, with its reports converted in both directions.
struct Adapter<R>(R);

/// Explains the findings at a line, or their absence.
#[must_use]
pub fn why<'w>(
    workspace: &'w Workspace,
    question: LineQuestion,
    run: &dyn WhyRun,
) -> LineAnswer<'w> {
    let answer = internal::why(workspace, question, &Adapter(run));
    LineAnswer {
        findings: answer
            .findings
            .into_iter()
            .map(|(finding, fate)| (finding.into(), fate))
            .collect(),
        other_lints: answer.other_lints,
        gaps: answer.gaps,
        points: answer.points,
    }
}

/// Fixes the findings that `run` reports, where a rewrite's preconditions hold.
#[must_use]
pub fn fix(original: &Workspace, run: &dyn FixRun) -> Fixes {
    internal::fix(original, &Adapter(run))
}

impl<'w> LineAnswer<'w> {
    /// Recovers the kinds of the findings' parts from their wording.
    #[doc(hidden)]
    #[must_use]
    pub fn to_internal(&self) -> internal::LineAnswer<'w> {
        internal::LineAnswer {
            findings: self
                .findings
                .iter()
                .map(|(finding, fate)| (finding.to_internal(), fate.clone()))
                .collect(),
            other_lints: self.other_lints.clone(),
            gaps: self.gaps.clone(),
            points: self.points.clone(),
        }
    }
}

impl internal::WhyRun for Adapter<&dyn WhyRun> {
    fn findings(&self) -> internal::Report {
        self.0.findings().to_internal()
    }

    fn findings_of_all_lints(&self) -> internal::Report {
        self.0.findings_of_all_lints().to_internal()
    }

    fn findings_without(&self, conditions: &[Condition]) -> internal::Report {
        self.0.findings_without(conditions).to_internal()
    }

    fn remove_external(&self, report: &mut internal::Report) {
        let mut released = Report::from(std::mem::take(report));
        self.0.remove_external(&mut released);
        *report = released.to_internal();
    }

    fn remove_baselined(&self, report: &mut internal::Report) {
        let mut released = Report::from(std::mem::take(report));
        self.0.remove_baselined(&mut released);
        *report = released.to_internal();
    }

    fn config(&self, file: FileId) -> &Config {
        self.0.config(file)
    }
}

impl internal::FixRun for Adapter<&dyn FixRun> {
    fn findings(&self, workspace: &Workspace) -> internal::Report {
        self.0.findings(workspace).to_internal()
    }

    fn reported(&self, workspace: &Workspace, all: internal::Report) -> Vec<internal::Finding> {
        let reported = self.0.reported(workspace, all.into());
        reported.iter().map(Finding::to_internal).collect()
    }

    fn protection(&self, workspace: &Workspace, file: FileId) -> Option<String> {
        self.0.protection(workspace, file)
    }
}
