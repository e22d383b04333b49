//! Renders audits as SARIF 2.1.0: one run, with a rule for each claim and a result for each that does
//! not hold.

use std::collections::BTreeSet;

use interlock_claims::internal::{ClaimResult, Verdict};
use interlock_claims::{Place, Status};
use percent_encoding::utf8_percent_encode;
use serde_json::{Value, json};

use crate::audit::fix::fix_notes;
use crate::audit::report::{
    AuditPage, AuditReport, claim_outcome, claim_override, first_place, holds,
};
use crate::findings::sarif::{N_LOCATIONS_MAX, NOT_IN_PATHS, SCHEMA, message};
use crate::text::visible::{json_text, visible_line};

/// The maximum length of a rule's description that GitHub accepts.
const N_DESCRIPTION_CHARS_MAX: usize = 1024;

/// Renders [`audit_sarif`](crate::audit_sarif) with the pieces of each fix.
#[must_use]
pub fn pages_sarif(pages: &[AuditPage<'_>]) -> String {
    let reports = &Vec::from_iter(pages.iter().map(|page| page.report))[..];
    let claims = reports.iter().flat_map(|report| {
        let claims = report.audit.claims.iter();
        claims.map(move |own| (report, own, rule_id(reports, report, own)))
    });
    let rules: Value = claims.clone().map(|(_, own, id)| rule(own, &id)).collect();
    let open = claims.filter(|(_, own, _)| !holds(&own.verdict));
    let results: Value = open
        .map(|(report, own, id)| result(report, own, &id))
        .collect();

    let category = match reports {
        [only] => format!("interlock-audit/{}/", only.name),
        _ => "interlock-audit/".to_owned(),
    };
    let version = reports.first().map(|own| own.audit.tool_version);
    let version = version.unwrap_or(env!("CARGO_PKG_VERSION"));
    let mut run = json!({
        "tool": { "driver": { "name": "cargo-interlock", "semanticVersion": version, "rules": rules } },
        "automationDetails": { "id": category },
        "columnKind": "unicodeCodePoints",
        "invocations": pages.iter().map(invocation).collect::<Value>(),
        "results": results,
    });

    let commits = reports.iter().filter_map(|report| {
        let address = report.repository.filter(|own| own.contains("://"));
        address.zip(report.provenance.commit)
    });
    let commits: BTreeSet<_> = commits.collect();
    if !commits.is_empty() {
        let entry = |(address, id)| json!({ "repositoryUri": address, "revisionId": id });
        run["versionControlProvenance"] = commits.into_iter().map(entry).collect();
    }
    let log = json!({ "$schema": SCHEMA, "version": "2.1.0", "runs": [run] });
    json_text(&format!("{log:#}"))
}

/// Returns the claim's id, after the name of its audit if another audit has the same id.
fn rule_id(all: &[AuditReport<'_>], report: &AuditReport<'_>, result: &ClaimResult) -> String {
    let (id, claims) = (
        &result.claim.id,
        all.iter().flat_map(|own| &own.audit.claims),
    );
    match claims.filter(|own| own.claim.id == *id).count() {
        1 => id.clone(),
        _ => format!("{}/{id}", report.name),
    }
}

fn invocation(page: &AuditPage<'_>) -> Value {
    let report = &page.report;
    let audit = report.audit;
    let notes = audit.reading.differences.iter().chain(&audit.blind_spots);
    let guarded = audit.claims.iter().filter(|own| own.verdict.is_guarded());
    let guarded = guarded.map(|own| format!("{}: {}", own.claim.id, claim_outcome(own)));
    let notes = fix_notes(page)
        .into_iter()
        .chain(guarded)
        .chain(notes.cloned());
    let notes = notes.map(|note| json!({ "level": "note", "message": message(&note) }));
    json!({
        "executionSuccessful": true,
        "commandLine": report.provenance.command,
        "toolExecutionNotifications": notes.collect::<Value>(),
    })
}

fn rule(result: &ClaimResult, id: &str) -> Value {
    let claim = &result.claim;
    let bounded = |text: &str| {
        let text = Vec::from_iter(text.lines().map(visible_line)).join("\n");
        json!({ "text": text.chars().take(N_DESCRIPTION_CHARS_MAX).collect::<String>() })
    };
    let checks: Vec<String> = claim.methods.iter().map(ToString::to_string).collect();
    json!({
        "id": id,
        "shortDescription": bounded(&claim.title),
        "fullDescription": bounded(claim.root_cause.as_ref().unwrap_or(&claim.title)),
        "help": { "text": visible_line(&format!("The claim holds if {}.", checks.join(", and "))) },
        "properties": { "tags": ["concurrency", "audit"] },
    })
}

fn result(report: &AuditReport<'_>, result: &ClaimResult, rule_id: &str) -> Value {
    let (kind, level) = match result.verdict {
        Verdict::Refuted => ("fail", "error"),
        Verdict::Stale => ("review", "none"),
        _ => ("open", "none"),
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
        "ruleId": rule_id,
        "kind": kind,
        "level": level,
        "message": message(&format!("{}: {}", claim.title, claim_outcome(result))),
        "locations": [{ "physicalLocation": primary }],
        "relatedLocations": related.collect::<Value>(),
        "partialFingerprints": { "interlock/v1": format!("{}/{}", report.name, claim.id) },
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
