//! The released renderers of audits, which take the released types of `interlock-claims`.

use interlock_claims::{Audit, Build, ClaimResult, Draft, TargetSource};

use crate::Provenance;
use crate::internal::{self, AuditPage};

/// An audit, with the facts about its run that the formats for machines need.
#[derive(Clone, Copy, Debug)]
pub struct AuditReport<'a> {
    /// The audit's name: that of its directory or manifest.
    pub name: &'a str,
    /// The audit.
    pub audit: &'a Audit,
    /// The date, commit and command line.
    pub provenance: Provenance<'a>,
    /// The address of the target's repository, if it has one.
    pub repository: Option<&'a str>,
    /// `true` if the audited source differs from the commit.
    pub is_dirty: bool,
    /// The workspace's directory within its repository. It is empty, or ends in `/`.
    pub workspace_prefix: &'a str,
    /// The manifest's path within its repository.
    pub manifest_path: &'a str,
}

/// Renders the audit as Markdown.
#[must_use]
pub fn audit_markdown(audit: &Audit, provenance: Provenance<'_>) -> String {
    let path = match &audit.target.target.source {
        TargetSource::Path(path) => Some(path.as_str()),
        TargetSource::Commit { .. } => None,
    };
    let report = AuditReport {
        name: &audit.target.name,
        audit,
        provenance: Provenance {
            source_base: provenance.source_base.or(path),
            ..provenance
        },
        repository: None,
        is_dirty: false,
        workspace_prefix: "",
        manifest_path: &audit.manifest_file,
    };
    render(&[report], |pages| internal::page_markdown(&pages[0]))
}

/// Renders audits as an HTML page without scripts or external resources. In print, each audit starts
/// a page, and ends with a line to sign.
#[must_use]
pub fn audit_html(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_html)
}

/// Renders each audit as one line with an in-toto statement. The commit is a subject only if the
/// audited source was exactly that commit's. A GUARDED claim is not proven, so it counts as warned.
#[must_use]
pub fn audit_in_toto(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_in_toto)
}

/// Renders each audit as one line of JSON.
#[must_use]
pub fn audit_json(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_json)
}

/// Renders audits as JUnit XML. A REFUTED claim is a failure, and an INCONCLUSIVE or STALE one an
/// error. A claim that was NOT RUN, or whose override applies, is skipped. A GUARDED claim passes,
/// and its output lists the calls that were not followed.
#[must_use]
pub fn audit_junit(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_junit)
}

/// Renders audits as one SARIF log with one run. A result's `kind` is `fail` for REFUTED, `review`
/// for STALE, and otherwise `open`. A VERIFIED or GUARDED claim has no result, because code scanning
/// shows every result as an open alert.
#[must_use]
pub fn audit_sarif(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_sarif)
}

/// Renders the Markdown report of each audit. Sections that do not fit GitHub's limit are left out
/// and counted, the folded ones first.
#[must_use]
pub fn audit_github_summary(reports: &[AuditReport<'_>]) -> String {
    render(reports, internal::pages_github_summary)
}

/// Renders the record of an audit (`verdicts.json`), indented so that git shows its changes.
#[must_use]
pub fn audit_record(report: &AuditReport<'_>) -> String {
    render(&[*report], |pages| internal::audit_record(&pages[0].report))
}

/// Renders a manifest for the workspace at `path`. Offered tests and assumptions are commented out.
#[must_use]
pub fn audit_draft(draft: &Draft, path: &str, build: &Build) -> String {
    internal::audit_draft(draft, path, &build.to_internal())
}

/// Returns the reason for a verdict other than VERIFIED, as unescaped text.
#[must_use]
pub fn claim_reason(result: &ClaimResult) -> Option<String> {
    internal::claim_reason(&result.to_internal())
}

/// Describes the override that applies to a claim, as unescaped text.
#[must_use]
pub fn claim_override(result: &ClaimResult) -> Option<String> {
    internal::claim_override(&result.to_internal())
}

fn render(reports: &[AuditReport<'_>], renderer: fn(&[AuditPage<'_>]) -> String) -> String {
    let audits = Vec::from_iter(reports.iter().map(|report| report.audit.to_internal()));
    let mut pages = Vec::new();
    for (report, audit) in reports.iter().zip(&audits) {
        pages.push(AuditPage::without_code(internal::AuditReport {
            name: report.name,
            audit,
            provenance: report.provenance,
            repository: report.repository,
            is_dirty: report.is_dirty,
            workspace_prefix: report.workspace_prefix,
            manifest_path: report.manifest_path,
        }));
    }
    renderer(&pages)
}
