//! Renders audits as unsigned in-toto statements with the predicate for test results.

use interlock_claims::{ClaimResult, Verdict};
use serde_json::{Value, json};

use crate::audit_report::AuditReport;
use crate::visible::json_text;

/// Renders each audit as one line with an in-toto statement. The commit is a subject only if the
/// audited source was exactly that commit's. A GUARDED claim is not proven, so it counts as warned.
#[must_use]
pub fn audit_in_toto(reports: &[AuditReport<'_>]) -> String {
    let line = |report| json_text(&statement(report).to_string());
    reports.iter().map(line).collect()
}

fn statement(report: &AuditReport<'_>) -> Value {
    let audit = report.audit;
    let commit = report.provenance.commit.filter(|_| !report.is_dirty);
    let name = report.repository.unwrap_or(&audit.target.name);
    let commit = commit.map(|id| json!({ "name": name, "digest": { "gitCommit": id } }));
    let source = json!({ "name": "analysed source", "digest": { "sha256": audit.reading.digest } });

    let ids = |is_such: fn(&Verdict) -> bool| -> Vec<&String> {
        let such = |own: &&ClaimResult| is_such(&own.verdict);
        let claims = audit.claims.iter().filter(such);
        claims.map(|own| &own.claim.id).collect()
    };
    let passed = ids(|own| *own == Verdict::Verified);
    let failed = ids(|own| *own == Verdict::Refuted);
    let warned = ids(|own| !matches!(own, Verdict::Verified | Verdict::Refuted));
    let result = match (failed.is_empty(), warned.is_empty()) {
        (false, _) => "FAILED",
        (true, false) => "WARNED",
        (true, true) => "PASSED",
    };
    json!({
        "_type": "https://in-toto.io/Statement/v1",
        "subject": commit.into_iter().chain([source]).collect::<Value>(),
        "predicateType": "https://in-toto.io/attestation/test-result/v0.1",
        "predicate": {
            "result": result,
            "configuration": [{
                "name": report.manifest_path,
                "digest": { "sha256": audit.config_digest },
                "annotations": {
                    "tool": format!("cargo-interlock {}", audit.tool_version),
                    "command": report.provenance.command,
                    "recalledFrom": audit.recalled,
                },
            }],
            "passedTests": passed,
            "warnedTests": warned,
            "failedTests": failed,
        },
    })
}
