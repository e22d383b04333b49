//! Renders audits as the summary of a GitHub Actions step.

use interlock_claims::Verdict;

use crate::audit_markdown::{audit_pages, claim_section};
use crate::audit_report::AuditReport;

/// The size of a step's summary above which GitHub drops all of it, less room for the last line.
const N_BYTES_MAX: usize = 1024 * 1024 - 1024;

/// Renders the first page of each audit, followed by the claims that are not VERIFIED. Sections
/// that do not fit GitHub's limit are left out and counted.
#[must_use]
pub fn audit_github_summary(reports: &[AuditReport<'_>]) -> String {
    within(reports, N_BYTES_MAX)
}

fn within(reports: &[AuditReport<'_>], n_bytes_max: usize) -> String {
    // The details that the first page links to are not part of the summary.
    let first_page = |report: &AuditReport<'_>| {
        let page = audit_pages(report.audit, report.provenance).0;
        let lines = page
            .lines()
            .map(|line| match line.rsplit_once(" [details](#") {
                Some((claim, _)) => claim.to_owned(),
                None => line
                    .replace("[blind spots](#what-was-not-analysed)", "blind spots")
                    .replace("[list](#assumptions-and-exclusions)", "full report"),
            });
        lines.map(|line| line + "\n").collect::<Vec<_>>()
    };
    let open_claims = reports.iter().flat_map(|report| {
        let claims = (1..).zip(&report.audit.claims);
        let open = claims.filter(|(_, own)| own.verdict != Verdict::Verified);
        open.map(|(position, own)| claim_section(position, own, report.provenance.command))
    });

    let lines = reports
        .iter()
        .flat_map(|report| [first_page(report), vec!["\n".to_owned()]]);
    let (mut text, mut n_left_out) = (String::new(), 0);
    for part in lines.flatten().chain(open_claims) {
        if text.len() + part.len() <= n_bytes_max {
            text += &part;
        } else {
            n_left_out += 1;
        }
    }
    if n_left_out > 0 {
        text += &format!(
            "\n**{n_left_out} lines or sections did not fit. The full report has them.**\n"
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::within;
    use crate::sample_audit;

    #[test]
    fn the_summary_has_only_open_claims_and_counts_what_does_not_fit() {
        let audit = sample_audit::audit();
        let reports = [sample_audit::report(&audit)];
        let whole = within(&reports, usize::MAX);
        assert!(whole.contains("## Claim 2:") && !whole.contains("## Claim 1:"));
        assert!(!whole.contains("did not fit") && !whole.contains("](#"));

        let cut = within(&reports, 3000);
        assert!(cut.len() < 3100 && whole.len() > 3100, "{cut}");
        assert!(
            cut.contains("REFUTED") && cut.contains("did not fit"),
            "{cut}"
        );
    }
}
