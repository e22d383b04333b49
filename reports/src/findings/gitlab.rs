//! Findings as a Code Quality report of GitLab.

use interlock_lints::Level;
use interlock_lints::internal::{Finding, Report};
use serde_json::{Value, json};

use crate::findings::explanation::headline;
use crate::text::place::Files;
use crate::text::visible::json_text;

/// Renders the report as one JSON array.
#[must_use]
pub fn gitlab(report: &Report, files: &dyn Files) -> String {
    json_text(&format!(
        "{:#}",
        report
            .findings
            .iter()
            .map(|finding| issue(finding, files))
            .collect::<Value>()
    ))
}

fn issue(finding: &Finding, files: &dyn Files) -> Value {
    let span = finding.primary.span;
    let severity = match finding.level {
        Level::Deny => "critical",
        Level::Warn => "minor",
        Level::Note | Level::Allow => "info",
    };
    json!({
        "check_name": finding.lint.id,
        "description": headline(finding),
        "fingerprint": finding.fingerprint,
        "severity": severity,
        "location": {
            "path": files.path(span.file),
            "lines": { "begin": span.range.start.line, "end": span.range.end.line },
        },
    })
}
