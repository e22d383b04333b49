//! Renders an audit as JSON (`docs/schema/audit-1.json`): as a record, or as a full report, which
//! adds the evidence.

use std::collections::BTreeMap;

use interlock_claims::internal::{ClaimResult, Evidence, Execution};
use interlock_claims::{
    AppliedEdit, Confidence, ControlMode, Environment, Method, Place, Record, Restoration,
};
use serde_json::{Value, json};

use crate::audit::fix::{fix_json, ground_names, only_pins};
use crate::audit::report::{AuditPage, AuditReport, claim_reason};
use crate::text::visible::json_text;

/// Renders the record of an audit (`verdicts.json`), indented so that git shows its changes. There
/// can be thousands of functions, so each takes only one line.
#[must_use]
pub fn audit_record(report: &AuditReport<'_>) -> String {
    let text = format!("{:#}", record(report));
    let fields = text.strip_suffix("\n}").expect("a record is an object");
    let lines: Vec<String> = functions(report)
        .map(|own| format!("\n    {own}"))
        .collect();
    json_text(&format!(
        "{fields},\n  \"functions\": [{}\n  ]\n}}",
        lines.join(",")
    ))
}

/// Returns `true` if two records have the same results and digests. They may differ in when, where
/// and at which commit they were made, and in the messages of their runs.
#[must_use]
pub fn records_agree(one: &str, other: &str) -> bool {
    let remove = |value: &mut Value, keys: &[&str]| {
        if let Value::Object(fields) = value {
            fields.retain(|key, _| !keys.contains(&key.as_str()));
        }
    };
    let substance = |text: &str| {
        let mut record: Value = serde_json::from_str(text).ok()?;
        remove(&mut record, &["version", "date", "commit", "dirty"]);
        remove(
            record.get_mut("environment")?,
            &["rustc", "machine", "started", "duration_s"],
        );
        for claim in record.get_mut("claims")?.as_array_mut()? {
            remove(claim, &["executions"]);
        }
        Some(record)
    };
    substance(one).is_some_and(|one| Some(one) == substance(other))
}

/// Lists each function once, with the 1-based positions of the claims that rest on it.
fn functions(report: &AuditReport<'_>) -> impl Iterator<Item = Value> {
    let mut users: BTreeMap<(&String, &String), Vec<usize>> = BTreeMap::new();
    for (position, result) in (1..).zip(&report.audit.claims) {
        for function in &result.functions {
            users.entry(function).or_default().push(position);
        }
    }
    let entry =
        |((path, digest), claims)| json!({ "path": path, "digest": digest, "claims": claims });
    users.into_iter().map(entry)
}

/// Renders [`audit_json`](crate::audit_json) with the pieces of each fix.
#[must_use]
pub fn pages_json(pages: &[AuditPage<'_>]) -> String {
    let line = |page| json_text(&full(page).to_string());
    pages.iter().map(line).collect()
}

fn record(report: &AuditReport<'_>) -> Value {
    let audit = report.audit;
    json!({
        "schema": Record::SCHEMA,
        "version": audit.tool_version,
        "name": report.name,
        "title": audit.preface.title,
        "date": report.provenance.date,
        "commit": report.provenance.commit,
        "dirty": report.is_dirty,
        "manifest_digest": audit.config_digest,
        "source_digest": audit.reading.digest,
        "environment": audit.environment.as_ref().map(environment),
        "claims": audit.claims.iter().map(recorded_claim).collect::<Value>(),
    })
}

fn environment(own: &Environment) -> Value {
    json!({
        "rustc": own.rustc,
        "machine": own.machine,
        "variables": own.variables,
        "started": own.started,
        "duration_s": own.duration_s,
        "folders": own.folders,
        "files": own.files,
    })
}

fn recorded_claim(result: &ClaimResult) -> Value {
    let checks = result.claim.methods.iter().zip(&result.checks);
    let checks = checks.map(|(method, check)| {
        json!({
            "kind": method.word(),
            "statement": method.to_string(),
            "status": check.outcome.status.word(),
            "reason": check.outcome.status.reason(),
            "sites_examined": check.outcome.sites.len(),
        })
    });
    let controls = result.controls.iter().enumerate().map(|(idx, control)| {
        json!({
            "title": control.title,
            "result": control.verdict.word(),
            "reason": control.verdict.reason(),
            "failed_checks": numbers(&control.failed_checks),
            "digest": result.control_digests.get(idx),
        })
    });
    let overridden = result.claim.overridden.as_ref().map(|own| {
        json!({
            "accepts": own.accepts, "by": own.by, "reason": own.reason, "until": own.until,
            "applies": result.is_overridden,
        })
    });
    json!({
        "id": result.claim.id,
        "title": result.claim.title,
        "verdict": result.verdict.to_string(),
        "reason": claim_reason(result),
        "confidence": result.confidence.map(|own| own.to_string()),
        "override": overridden,
        "definition": result.definition,
        "checks": checks.collect::<Value>(),
        "controls": controls.collect::<Value>(),
        "executions": result.executions.iter().map(execution).collect::<Value>(),
    })
}

fn execution(run: &Execution) -> Value {
    let mut fields = json!({
        "check": run.check,
        "control": run.control,
        "kind": run.kind.word(),
        "name": run.name,
        "bug": run.bug,
        "result": run.result.word(),
        "summary": run.summary,
        "question": run.question,
        "property": run.property,
        "executions": run.executions,
        "failure": run.failure,
        "stuck": run.stuck,
        "command": run.command,
        "replay": run.replay,
    });
    if let Value::Object(fields) = &mut fields {
        fields.retain(|_, value| !value.is_null() && *value != json!([]));
    }
    fields
}

fn numbers(indices: &[usize]) -> Value {
    indices.iter().map(|idx| idx + 1).collect()
}

fn extend(object: &mut Value, more: Value) {
    if let (Value::Object(object), Value::Object(more)) = (object, more) {
        object.extend(more);
    }
}

fn full(AuditPage { report, fix, .. }: &AuditPage<'_>) -> Value {
    let (audit, mut document) = (report.audit, record(report));
    let builds = audit.reading.builds.iter().map(ToString::to_string);
    let more = json!({
        "functions": functions(report).collect::<Value>(),
        "workspace": audit.target.name,
        "repository": report.repository,
        "manifest": audit.manifest_file,
        "command": report.provenance.command,
        "about": audit.preface.about,
        "not_claimed": audit.preface.not_claimed,
        "builds": builds.collect::<Value>(),
        "differences": audit.reading.differences,
        "controls_run": audit.control_mode == ControlMode::Run,
        "recalled_from": audit.recalled,
        "confidence_rule": Confidence::RULE,
        "blind_spots": audit.blind_spots,
    });
    extend(&mut document, more);
    for (idx, result) in audit.claims.iter().enumerate() {
        add_evidence(&mut document["claims"][idx], result);
        if fix.is_some() {
            document["claims"][idx]["grounds"] = json!(ground_names(result));
        }
    }
    if let Some(fix) = fix {
        document["fix"] = fix_json(audit, fix);
    }
    document
}

fn add_evidence(object: &mut Value, result: &ClaimResult) {
    let claim = &result.claim;
    let symbols = result.symbols.iter().map(
        |own| json!({ "symbol": own.symbol, "place": place(&own.place), "sha256": own.digest }),
    );
    let assumed = result.assumed.iter();
    let assumed =
        assumed.map(|own| json!({ "about": own.about.to_string(), "reason": own.reason }));
    let more = json!({
        "origin": claim.origin,
        "bug_kind": result.account.kind,
        "bug": result.account.bug,
        "effect": result.account.effect,
        "symptom": claim.symptom,
        "root_cause": claim.root_cause,
        "fix": claim.fix,
        "limits": claim.limits,
        "notes": claim.notes,
        "grounds": result.grounds.names(),
        "only_pins": only_pins(result),
        "scope": symbols.collect::<Value>(),
        "assumptions": assumed.collect::<Value>(),
        "unread": result.unread,
        "remarks": Value::from_iter(result.remarks.iter().map(ToString::to_string)),
        "changes": result.changes,
        "last_verified": result.last_verified,
    });
    extend(object, more);

    let checks = claim.methods.iter().zip(&result.checks);
    for ((method, check), object) in checks.zip(elements(object, "checks")) {
        if let Method::Guarded { doubts, .. } = method {
            extend(object, json!({ "recorded_doubts": doubts }));
        }
        let sites = check.outcome.sites.iter();
        let sites = sites.map(|site| json!({ "place": place(&site.place), "message": site.what }));
        let more = json!({
            "line": check.check.line,
            "sites": sites.collect::<Value>(),
            "evidence": check.outcome.evidence.iter().map(evidence).collect::<Value>(),
        });
        extend(object, more);
    }
    let controls = claim.controls.iter().zip(&claim.bugs).zip(&result.controls);
    for (((wanted, bug), control), object) in controls.zip(elements(object, "controls")) {
        let more = json!({
            "line": wanted.line,
            "kind": restoration(&bug.by),
            "expected_checks": numbers(&wanted.checks),
            "expected_symptom": bug.symptom,
            "edits": control.edits.iter().map(edit).collect::<Value>(),
            "evidence": control.evidence.iter().map(evidence).collect::<Value>(),
        });
        extend(object, more);
    }
}

fn elements<'v>(object: &'v mut Value, key: &str) -> impl Iterator<Item = &'v mut Value> + use<'v> {
    object[key].as_array_mut().into_iter().flatten()
}

fn restoration(by: &Restoration) -> &'static str {
    match by {
        Restoration::Patch { .. } => "patch",
        Restoration::Commit { .. } | Restoration::CommitWithTests { .. } => "commit",
        Restoration::Switch { .. } => "bug",
        Restoration::Undo(_) => "undo",
        _ => "edit",
    }
}

fn edit(edit: &AppliedEdit) -> Value {
    json!({ "place": place(&edit.place), "before": edit.before.text, "after": edit.after.text })
}

fn evidence(found: &Evidence) -> Value {
    let steps = found.steps.iter();
    let steps = steps.map(|step| json!({ "place": place(&step.place), "message": step.message }));
    json!({
        "certainty": found.certainty.word(),
        "place": place(&found.primary),
        "message": found.message,
        "steps": steps.collect::<Value>(),
    })
}

fn place(place: &Place) -> Value {
    let (start, end) = (place.range.start, place.range.end);
    json!({
        "file": place.file, "item": place.item,
        "line": start.line, "column": start.column, "end_line": end.line, "end_column": end.column,
    })
}
