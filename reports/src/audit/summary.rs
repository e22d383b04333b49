//! Renders audits within the limits of GitHub: as the summary of a step, or as a comment.

use crate::audit::markdown::{Part, parts};
use crate::audit::report::AuditPage;

/// The size of a step's summary above which GitHub drops all of it, less room for the last line.
const N_BYTES_MAX: usize = 1024 * 1024 - 1024;

/// The length of a pull request's comment, less room for the last lines.
const N_COMMENT_BYTES_MAX: usize = 65_536 - 512;

/// Renders as much of an audit as fits into a comment.
#[must_use]
pub fn page_comment(page: &AuditPage<'_>) -> String {
    fitted(parts(page), N_COMMENT_BYTES_MAX, "`report.html`")
        .trim_end()
        .to_owned()
        + "\n"
}

/// Renders [`audit_github_summary`](crate::audit_github_summary) with the code of each claim.
#[must_use]
pub fn pages_github_summary(pages: &[AuditPage<'_>]) -> String {
    within(pages, N_BYTES_MAX)
}

fn within(pages: &[AuditPage<'_>], n_bytes_max: usize) -> String {
    let parts = pages.iter().flat_map(|page| parts(&page.travelling()));
    fitted(parts.collect(), n_bytes_max, "The full report")
}

/// Joins the most important parts that fit. `whole` names the document that has all.
fn fitted(parts: Vec<Part>, n_bytes_max: usize, whole: &str) -> String {
    let mut parts: Vec<_> = parts.into_iter().enumerate().collect();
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
        text += &match n_left_out {
            1 => format!("**1 section did not fit. {whole} has it.**\n"),
            _ => format!("**{n_left_out} sections did not fit. {whole} has them.**\n"),
        };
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
