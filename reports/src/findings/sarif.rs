//! Renders findings as SARIF 2.1.0, with everything that GitHub's code scanning requires. Each
//! thread of a deadlock becomes a SARIF thread flow.

use std::cmp::Reverse;

use interlock_lints::internal::{Finding, Report, Step};
use interlock_lints::{Level, Lint, lints};
use interlock_source::Span;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::Heading;
use crate::findings::coverage_text::coverage_lines;
use crate::findings::explanation::{assumption, short};
use crate::text::place::Files;
use crate::text::visible::{json_text, visible_line};

pub(crate) const SCHEMA: &str =
    "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json";
pub(crate) const NOT_IN_PATHS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'/')
    .remove(b'.')
    .remove(b'-')
    .remove(b'_');

/// The maximum number of results. GitHub rejects a run with more.
pub(crate) const N_RESULTS_MAX: usize = 25_000;
/// The maximum number of locations per result that GitHub keeps.
pub(crate) const N_LOCATIONS_MAX: usize = 100;

/// Renders the report as one SARIF run. Suppressed findings are omitted, because GitHub would open
/// an alert for each.
#[must_use]
pub fn sarif(report: &Report, heading: Heading<'_>, files: &dyn Files) -> String {
    let mut findings: Vec<&Finding> = report.findings.iter().collect();
    findings.sort_by_key(|finding| Reverse(finding.level));
    let mut notes = coverage_lines(&report.coverage);
    if findings.len() > N_RESULTS_MAX {
        notes.push(format!(
            "{} findings of the lowest levels are left out",
            findings.split_off(N_RESULTS_MAX).len()
        ));
    }
    let notes: Value = notes
        .iter()
        .map(|note| json!({ "level": "note", "message": message(note) }))
        .collect();

    let rules: Value = lints().map(rule).collect();
    let run = json!({
        "tool": { "driver": { "name": "cargo-interlock", "semanticVersion": heading.version, "rules": rules } },
        "columnKind": "unicodeCodePoints",
        "invocations": [{ "executionSuccessful": report.coverage.n_bodies > 0, "toolExecutionNotifications": notes }],
        "results": findings.iter().map(|finding| result(finding, files)).collect::<Value>(),
    });
    json_text(&format!(
        "{:#}",
        json!({ "$schema": SCHEMA, "version": "2.1.0", "runs": [run] })
    ))
}

fn rule(lint: &Lint) -> Value {
    let docs = lint
        .docs
        .iter()
        .map(|line| line.strip_prefix(' ').unwrap_or(line))
        .collect::<Vec<_>>()
        .join("\n");
    let prose = lint
        .docs
        .iter()
        .map(|line| line.trim())
        .skip_while(|line| line.is_empty() || line.starts_with('#'));
    let first: Vec<&str> = prose.take_while(|line| !line.is_empty()).collect();
    json!({
        "id": lint.id,
        "shortDescription": { "text": lint.summary },
        "fullDescription": { "text": first.join(" ") },
        "help": { "text": docs, "markdown": docs },
        "defaultConfiguration": { "level": severity(lint.level) },
        "properties": { "tags": ["concurrency", "correctness"] },
    })
}

fn result(finding: &Finding, files: &dyn Files) -> Value {
    let help = finding
        .help
        .text()
        .map(|help| format!("help: {}", short(&help)));
    let sentences: Vec<String> = [short(&finding.title())]
        .into_iter()
        .chain(assumption(finding))
        .chain(help)
        .collect();
    let step = |step: &Step| json!({ "physicalLocation": location(step.place.span, files), "message": message(&short(&step.message())) });
    let numbered = |(id, own): (usize, &Step)| {
        let mut related = step(own);
        related["id"] = id.into();
        related
    };

    let mut result = json!({
        "ruleId": finding.lint.id,
        "level": severity(finding.level),
        "message": message(&sentences.join("; ")),
        "locations": [{ "physicalLocation": location(finding.primary.span, files) }],
        "relatedLocations": (1..=N_LOCATIONS_MAX).zip(&finding.steps).map(numbered).collect::<Value>(),
        "partialFingerprints": { "interlock/v1": finding.fingerprint },
        "properties": { "certainty": finding.certainty.word(), "locks": finding.locks },
    });

    let flow = |steps: &Vec<&Step>| {
        let locations: Value = steps
            .iter()
            .take(N_LOCATIONS_MAX)
            .map(|own| json!({ "location": step(own) }))
            .collect();
        json!({ "message": message(&format!("`{}`", steps[0].place.item)), "locations": locations })
    };
    let threads: Vec<Value> = finding
        .threads()
        .iter()
        .take(N_LOCATIONS_MAX)
        .map(flow)
        .collect();
    if !threads.is_empty() {
        result["codeFlows"] = json!([{ "threadFlows": threads }]);
    }
    result
}

fn location(span: Span, files: &dyn Files) -> Value {
    let (start, end) = (span.range.start, span.range.end);
    json!({
        "artifactLocation": { "uri": utf8_percent_encode(files.path(span.file), NOT_IN_PATHS).to_string() },
        "region": { "startLine": start.line, "startColumn": start.column, "endLine": end.line, "endColumn": end.column },
    })
}

/// Builds a SARIF message, escaping `[..](..)`, which would be a link, and `{0}`, which would be a
/// placeholder.
pub(crate) fn message(text: &str) -> Value {
    json!({ "text": visible_line(text).replace("](", "\\](").replace('{', "{{").replace('}', "}}") })
}

/// Returns the name that SARIF and rustc use for a level.
pub(crate) fn severity(level: Level) -> &'static str {
    match level {
        Level::Deny => "error",
        Level::Warn => "warning",
        Level::Note | Level::Allow => "note",
    }
}
