//! Renders audits as unsigned in-toto statements with the predicate for test results.

use interlock_claims::internal::{ClaimResult, Verdict};
use serde_json::{Value, json};

use crate::audit::fix::{fix_json, pinning_claims};
use crate::audit::report::AuditPage;
use crate::text::visible::json_text;

/// Renders [`audit_in_toto`](crate::audit_in_toto) with the pieces of each fix.
#[must_use]
pub fn pages_in_toto(pages: &[AuditPage<'_>]) -> String {
    let line = |page| json_text(&statement(page).to_string());
    pages.iter().map(line).collect()
}

fn statement(page: &AuditPage<'_>) -> Value {
    let report = &page.report;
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
    let is_whole = page.fix.is_none_or(|fix| fix.is_whole);
    let result = match (failed.is_empty(), warned.is_empty() && is_whole) {
        (false, _) => "FAILED",
        (true, false) => "WARNED",
        (true, true) => "PASSED",
    };
    let mut statement = json!({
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
    });
    if let Some(fix) = page.fix {
        let annotations = &mut statement["predicate"]["configuration"][0]["annotations"];
        annotations["fix"] = fix_json(audit, fix);
        annotations["onlyPins"] = json!(pinning_claims(page));
    }
    statement
}
