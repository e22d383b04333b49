//! Findings as JUnit XML: one test case per finding, and one for the analysis itself.

use interlock_lints::Level;
use interlock_lints::internal::{Finding, Report};

use crate::Heading;
use crate::findings::coverage_text::{coverage_lines, verdict};
use crate::findings::explanation::{headline, plain_explanation};
use crate::model::junit::escaped;
use crate::text::place::{Files, format_location};

/// Renders the report as JUnit XML. Findings at or above `fail_on` are failures, and the others are
/// skipped. A run that analysed nothing is an error.
#[must_use]
pub fn junit(report: &Report, heading: Heading<'_>, files: &dyn Files, fail_on: Level) -> String {
    let n_failures = report
        .findings
        .iter()
        .filter(|finding| finding.level >= fail_on)
        .count();
    let (n_tests, n_errors) = (
        report.findings.len() + 1,
        usize::from(report.coverage.n_bodies == 0),
    );
    let counts = format!(
        r#"name="{}" tests="{n_tests}" failures="{n_failures}" errors="{n_errors}""#,
        escaped(heading.workspace)
    );

    let mut text = format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {counts}>\n");
    text += &format!(
        "  <testsuite {counts} skipped=\"{}\" time=\"0\">\n",
        report.findings.len() - n_failures
    );
    text.extend(
        report
            .findings
            .iter()
            .map(|finding| of_finding(finding, files, fail_on)),
    );

    let (verdict, coverage) = (
        escaped(&verdict(report)),
        escaped(&coverage_lines(&report.coverage).join("\n")),
    );
    let result = match n_errors {
        0 => format!("<system-out>{verdict}&#10;{coverage}</system-out>"),
        _ => format!(r#"<error message="{verdict}" type="nothing analysed">{coverage}</error>"#),
    };
    text + &case("coverage", "analysis", &result) + "  </testsuite>\n</testsuites>\n"
}

fn of_finding(finding: &Finding, files: &dyn Files, fail_on: Level) -> String {
    let message = escaped(&format!(
        "{}: {}",
        format_location(finding.primary.span, files),
        headline(finding)
    ));
    let story = escaped(&plain_explanation(finding, files));
    let result = match finding.level >= fail_on {
        true => format!(
            r#"<failure message="{message}" type="{}">{story}</failure>"#,
            finding.level
        ),
        false => format!(r#"<skipped message="{message}"/><system-out>{story}</system-out>"#),
    };
    // The name has no line number, because each edit would then make it a new test.
    case(
        finding.lint.id,
        &format!("{} {}", finding.primary.item, finding.fingerprint),
        &result,
    )
}

fn case(class: &str, name: &str, result: &str) -> String {
    let name = escaped(name.trim());
    format!(
        "    <testcase name=\"{name}\" classname=\"interlock.{class}\" time=\"0\">\n      {result}\n    </testcase>\n"
    )
}
