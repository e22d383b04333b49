//! The released function that drafts claims from findings.

use interlock_lints::Finding;
use interlock_source::Workspace;

use crate::{Draft, Head};

impl Draft {
    /// Proposes a claim for each of the most severe findings at `warn` or `deny`, at most `limit`,
    /// and one for the lock order. A finding's claim is refuted until its bug is fixed.
    #[must_use]
    pub fn of_findings(
        workspace: &Workspace,
        findings: &[Finding],
        head: Option<&Head<'_>>,
        limit: usize,
    ) -> Draft {
        let findings = Vec::from_iter(findings.iter().map(Finding::to_internal));
        Draft::from_findings(workspace, &findings, head, limit)
    }
}
