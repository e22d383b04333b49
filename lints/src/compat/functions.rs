//! The released functions that take or return findings.

use interlock_lockgraph::LockGraph;
use interlock_source::Workspace;

use super::old_wording;
use crate::{Baseline, Config, Finding, FindingWitnesses, ProofGoal, Report, internal};

/// Runs all enabled lints and returns their findings, merged by cause.
#[must_use]
pub fn run(workspace: &Workspace, graph: &LockGraph, config: &Config) -> Report {
    internal::run(workspace, graph, config).into()
}

/// Runs all enabled lints and reports each location separately, without capping, merging or
/// fingerprinting.
#[must_use]
pub fn run_by_place(workspace: &Workspace, graph: &LockGraph, config: &Config) -> Report {
    internal::run_by_place(workspace, graph, config).into()
}

/// Turns a report from [`run_by_place`] into the merged form that [`run`] returns. The caller may
/// have removed findings in between.
#[must_use]
pub fn join_places(workspace: &Workspace, report: Report) -> Report {
    let mut report = report.to_internal();
    for finding in &mut report.findings {
        old_wording::restore_coverage_note(finding);
    }
    internal::join_places(workspace, report).into()
}

/// Searches for a witness of each finding, and adds the counts to the report's coverage notes.
///
/// A finding that cannot get stuck is lowered to a note. No level or certainty is ever raised.
#[must_use]
pub fn run_witnesses(workspace: &Workspace, report: &mut Report) -> FindingWitnesses {
    let mut typed = report.to_internal();
    let witnesses = internal::run_witnesses(workspace, &mut typed);
    *report = typed.into();
    witnesses
}

/// Returns `true` if the facts of the analysis suggest a fix. This is cheap, because it does not
/// check the rewrite's preconditions.
#[must_use]
pub fn may_have_fix(workspace: &Workspace, finding: &Finding) -> bool {
    internal::may_have_fix(workspace, &finding.to_internal())
}

impl Baseline {
    /// Creates a baseline with one entry per finding of [`crate::run_by_place`], in the same order.
    #[must_use]
    pub fn of(workspace: &Workspace, findings: &[Finding]) -> Baseline {
        let findings = Vec::from_iter(findings.iter().map(Finding::to_internal));
        Baseline::of_findings(workspace, &findings)
    }

    /// If `finding` is a known lock cycle that has grown, moves its primary location to the first
    /// new function and lists the new functions in its message.
    pub fn point_to_new_places(&self, finding: &mut Finding) {
        let mut typed = finding.to_internal();
        self.point_to_new_holders(&mut typed);
        *finding = typed.into();
    }
}

impl ProofGoal {
    /// Returns the goal of a finding.
    ///
    /// # Errors
    /// Fails with the reason if the finding describes no threads that wait for locks.
    pub fn of(workspace: &Workspace, finding: &Finding) -> Result<ProofGoal, String> {
        ProofGoal::of_finding(workspace, &finding.to_internal())
    }
}
