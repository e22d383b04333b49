//! Renders audits as the summary of a GitHub Actions step.

use crate::audit::markdown::parts;
use crate::audit::report::AuditPage;

/// The size of a step's summary above which GitHub drops all of it, less room for the last line.
const N_BYTES_MAX: usize = 1024 * 1024 - 1024;

/// Renders [`audit_github_summary`](crate::audit_github_summary) with the code of each claim.
#[must_use]
pub fn pages_github_summary(pages: &[AuditPage<'_>]) -> String {
    within(pages, N_BYTES_MAX)
}

fn within(pages: &[AuditPage<'_>], n_bytes_max: usize) -> String {
    let parts = pages.iter().flat_map(|page| parts(&page.travelling()));
    let mut parts: Vec<_> = parts.enumerate().collect();
    parts.sort_by_key(|(_, part)| part.kind);

    let (n_parts, mut n_bytes) = (parts.len(), 0);
    parts.retain(|(_, part)| {
        let fits = n_bytes + part.text.len() <= n_bytes_max;
        n_bytes += if fits { part.text.len() } else { 0 };
        fits
    });
    parts.sort_by_key(|(idx, _)| *idx);

    let mut text: String = parts.iter().map(|(_, part)| &*part.text).collect();
    if let n_left_out @ 1.. = n_parts - parts.len() {
        text += &format!("**{n_left_out} sections did not fit. The full report has them.**\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::{AuditPage, within};
    use crate::sample;

    #[test]
    fn the_details_are_the_first_to_go() {
        let audit = sample::audit::audit();
        let pages = [AuditPage::without_code(sample::audit::report(&audit))];
        let whole = within(&pages, usize::MAX);
        assert!(!whole.contains("did not fit") && !whole.contains("]("));

        let cut = within(&pages, 4000);
        assert!(cut.len() < 4100 && whole.len() > 4100, "{cut}");
        assert!(
            cut.contains("## 5. ") && cut.contains("did not fit"),
            "{cut}"
        );
    }
}
