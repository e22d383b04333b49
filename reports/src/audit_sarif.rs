//! Renders audits as SARIF 2.1.0: one run per audit, and one rule and result per claim.

use interlock_claims::{ClaimResult, Place, Status, Verdict};
use percent_encoding::utf8_percent_encode;
use serde_json::{Value, json};

use crate::audit_report::{AuditReport, claim_outcome, claim_override, first_place};
use crate::sarif::{N_LOCATIONS_MAX, NOT_IN_PATHS, SCHEMA, message};
use crate::visible::{json_text, visible_line};

/// The maximum length of a rule's description that GitHub accepts.
const N_DESCRIPTION_CHARS_MAX: usize = 1024;

/// Renders audits as one SARIF log. A result's `kind` is `pass` for VERIFIED, `fail` for REFUTED,
/// `review` for STALE, and otherwise `open`.
#[must_use]
pub fn audit_sarif(reports: &[AuditReport<'_>]) -> String {
    let runs: Value = reports.iter().map(run).collect();
    let log = json!({ "$schema": SCHEMA, "version": "2.1.0", "runs": runs });
    json_text(&format!("{log:#}"))
}

fn run(report: &AuditReport<'_>) -> Value {
    let (audit, claims) = (report.audit, report.audit.claims.iter());
    let rules: Value = claims.clone().map(rule).collect();
    let notes = audit.reading.differences.iter().chain(&audit.blind_spots);
    let notes = notes.map(|note| json!({ "level": "note", "message": message(note) }));
    let mut run = json!({
        "tool": { "driver": { "name": "cargo-interlock", "semanticVersion": audit.tool_version, "rules": rules } },
        "automationDetails": { "id": format!("interlock-audit/{}/", report.name) },
        "columnKind": "unicodeCodePoints",
        "invocations": [{
            "executionSuccessful": true,
            "commandLine": report.provenance.command,
            "toolExecutionNotifications": notes.collect::<Value>(),
        }],
        "results": claims.map(|claim| result(report, claim)).collect::<Value>(),
    });
    let address = report.repository.filter(|own| own.contains("://"));
    if let Some((address, commit)) = address.zip(report.provenance.commit) {
        run["versionControlProvenance"] =
            json!([{ "repositoryUri": address, "revisionId": commit }]);
    }
    run
}

fn rule(result: &ClaimResult) -> Value {
    let claim = &result.claim;
    let bounded = |text: &str| {
        let text = visible_line(text);
        json!({ "text": text.chars().take(N_DESCRIPTION_CHARS_MAX).collect::<String>() })
    };
    let checks: Vec<String> = claim.methods.iter().map(ToString::to_string).collect();
    json!({
        "id": claim.id,
        "shortDescription": bounded(&claim.title),
        "fullDescription": bounded(claim.root_cause.as_ref().unwrap_or(&claim.title)),
        "help": { "text": visible_line(&format!("The claim holds if {}.", checks.join(", and "))) },
        "properties": { "tags": ["concurrency", "audit"] },
    })
}

fn result(report: &AuditReport<'_>, result: &ClaimResult) -> Value {
    let (kind, level) = match result.verdict {
        Verdict::Verified => ("pass", "none"),
        Verdict::Refuted => ("fail", "error"),
        Verdict::Stale => ("review", "none"),
        Verdict::Inconclusive(_) | Verdict::NotRun(_) => ("open", "none"),
    };
    let in_manifest = || {
        let line = result.claim.checks.first().map_or(1, |check| check.line);
        json!({
            "artifactLocation": { "uri": uri(report.manifest_path) },
            "region": { "startLine": line, "startColumn": 1, "endLine": line, "endColumn": 2 },
        })
    };
    let primary = first_place(result).map_or_else(in_manifest, |place| location(report, place));

    let outcomes = result.checks.iter().map(|check| &check.outcome);
    let steps = outcomes
        .filter(|outcome| outcome.status != Status::Pass)
        .flat_map(|outcome| outcome.evidence.first())
        .flat_map(|found| &found.steps);
    let related = (1..=N_LOCATIONS_MAX).zip(steps).map(|(id, step)| {
        json!({ "id": id, "physicalLocation": location(report, &step.place), "message": message(&step.message) })
    });

    let claim = &result.claim;
    let mut object = json!({
        "ruleId": claim.id,
        "kind": kind,
        "level": level,
        "message": message(&format!("{}: {}", claim.title, claim_outcome(result))),
        "locations": [{ "physicalLocation": primary }],
        "relatedLocations": related.collect::<Value>(),
        "partialFingerprints": { "primaryLocationLineHash": format!("{}/{}", report.name, claim.id) },
        "properties": {
            "verdict": result.verdict.to_string(),
            "confidence": result.confidence.map(|own| own.to_string()),
        },
    });
    if let Some(why) = claim_override(result) {
        object["suppressions"] =
            json!([{ "kind": "external", "status": "accepted", "justification": why }]);
    }
    object
}

fn location(report: &AuditReport<'_>, place: &Place) -> Value {
    let (start, end) = (place.range.start, place.range.end);
    let mut parts: Vec<&str> = report.workspace_prefix.split_terminator('/').collect();
    for part in place.file.split('/') {
        if part != ".." || parts.pop_if(|last| *last != "..").is_none() {
            parts.push(part);
        }
    }
    json!({
        "artifactLocation": { "uri": uri(&parts.join("/")) },
        "region": { "startLine": start.line, "startColumn": start.column, "endLine": end.line, "endColumn": end.column },
    })
}

fn uri(path: &str) -> String {
    utf8_percent_encode(path, NOT_IN_PATHS).to_string()
}
