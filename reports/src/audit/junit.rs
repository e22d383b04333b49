//! Renders audits as JUnit XML: one suite per audit, and one test case per claim.

use interlock_claims::internal::{ClaimResult, Verdict};

use crate::audit::fix::fix_notes;
use crate::audit::report::{AuditPage, claim_outcome, claim_override, unfollowed};
use crate::model::junit::escaped;

/// The XML element that marks a test case as no success.
#[derive(Clone, Copy, PartialEq)]
enum Element {
    Failure,
    Error,
    Skipped,
}

/// Renders [`audit_junit`](crate::audit_junit) with the pieces of each fix.
#[must_use]
pub fn pages_junit(pages: &[AuditPage<'_>]) -> String {
    let all = || pages.iter().flat_map(|page| &page.report.audit.claims);
    let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    text += &format!("<testsuites name=\"audits\" {}>\n", counts(all()));
    for page @ AuditPage { report, .. } in pages {
        let (name, claims) = (escaped(report.name), report.audit.claims.iter());
        let environment = report.audit.environment.as_ref();
        let time = environment.map_or(0, |own| own.duration_s);
        let is_skipped = |own: &&ClaimResult| element(own) == Some(Element::Skipped);
        let (counts, n_skipped) = (
            counts(claims.clone()),
            claims.clone().filter(is_skipped).count(),
        );
        text += &format!(
            "  <testsuite name=\"{name}\" {counts} skipped=\"{n_skipped}\" time=\"{time}\">\n"
        );
        text.extend(claims.map(|result| case(&name, result)));
        if page.fix.is_some() {
            let notes = escaped(&fix_notes(page).join("\n"));
            text += &format!("    <system-out>{notes}</system-out>\n");
        }
        text += "  </testsuite>\n";
    }
    text + "</testsuites>\n"
}

fn counts<'a>(claims: impl Iterator<Item = &'a ClaimResult>) -> String {
    let elements: Vec<_> = claims.map(element).collect();
    let n_of = |name| elements.iter().filter(|own| **own == Some(name)).count();
    let (n_tests, n_failures, n_errors) =
        (elements.len(), n_of(Element::Failure), n_of(Element::Error));
    format!("tests=\"{n_tests}\" failures=\"{n_failures}\" errors=\"{n_errors}\"")
}

/// Returns the XML element that marks a claim's test case, or `None` for a success.
fn element(result: &ClaimResult) -> Option<Element> {
    match result.verdict {
        Verdict::Verified | Verdict::Guarded | Verdict::Lowered => None,
        _ if result.is_overridden => Some(Element::Skipped),
        Verdict::NotRun(_) => Some(Element::Skipped),
        Verdict::Refuted => Some(Element::Failure),
        Verdict::Inconclusive(_) | Verdict::Stale => Some(Element::Error),
    }
}

fn case(suite: &str, result: &ClaimResult) -> String {
    let mut outcome = claim_outcome(result);
    outcome.extend(claim_override(result).map(|why| format!("; {why}")));
    let message = escaped(&outcome);
    let verdict = &result.verdict;
    let marker = match element(result) {
        Some(Element::Skipped) => format!("<skipped message=\"{message}\"/>"),
        Some(Element::Failure) => format!("<failure message=\"{message}\" type=\"{verdict}\"/>"),
        Some(Element::Error) => format!("<error message=\"{message}\" type=\"{verdict}\"/>"),
        None => String::new(),
    };

    let mut lines = vec![result.claim.title.clone(), outcome];
    for (method, check) in result.claim.methods.iter().zip(&result.checks) {
        lines.push(format!("{}: {method}", check.outcome.status.word()));
    }
    for call in unfollowed(result) {
        let (file, line) = (&call.primary.file, call.primary.range.start.line);
        lines.push(format!("not followed: {file}:{line}: {}", call.message));
    }
    for (number, control) in (1..).zip(&result.controls) {
        lines.push(format!("control {number}: {}", control.verdict.word()));
    }
    format!(
        "    <testcase name=\"{}\" classname=\"interlock.audit.{suite}\" time=\"0\">\n      {marker}<system-out>{}</system-out>\n    </testcase>\n",
        escaped(&result.claim.id),
        escaped(&lines.join("\n"))
    )
}
