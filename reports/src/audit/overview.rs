//! Renders the table of several audits, and the differences between two records of one.

use interlock_claims::internal::VerdictKind;
use interlock_claims::{AuditDiff, ClaimDiff, Record, RecordedClaim, Trend};
use serde_json::{Value, json};

use crate::text::markdown::{cell, code, code_cell, prose};
use crate::text::visible::json_text;

/// Renders a Markdown table with one row per audit. An audit without a record has the reason
/// instead.
#[must_use]
pub fn audit_overview(audits: &[(String, Result<Record, String>)]) -> String {
    let mut text = "| audit | subject | verdicts | old bugs caught | decided |\n".to_owned()
        + "| --- | --- | --- | --- | --- |\n";
    for (name, record) in audits {
        let cells = match record {
            Ok(record) => row(record),
            Err(why) => ["", "not decided", "", why].map(str::to_owned),
        };
        let name = code_cell(name);
        text += &format!("| {name} | {} |\n", cells.map(|own| cell(&own)).join(" | "));
    }
    text
}

fn row(record: &Record) -> [String; 4] {
    let controls = || record.claims.iter().flat_map(|claim| &claim.controls);
    let n_noticed = controls().filter(|own| own.is_noticed()).count();
    [
        record.title.clone().unwrap_or_default(),
        tally(record),
        format!("{n_noticed} of {}", controls().count()),
        record.origin(),
    ]
}

/// Counts the claims of each verdict.
fn tally(record: &Record) -> String {
    if record.claims.is_empty() {
        return "none: edits are only watched".to_owned();
    }
    let mut counts = Vec::new();
    for value in VerdictKind::ALL {
        let found = record.claims.iter().filter_map(RecordedClaim::verdict_kind);
        let n_claims = found.filter(|found| *found == value).count();
        if n_claims > 0 {
            counts.push(format!("{n_claims} {value}"));
        }
    }
    counts.join(", ")
}

/// Renders the differences between two records as Markdown.
#[must_use]
pub fn audit_diff_markdown(diff: &AuditDiff<'_>) -> String {
    let (old, new) = (prose(&diff.old.origin()), prose(&diff.new.origin()));
    let mut text = format!("# Changes in the audit\n\n- **Old**: {old}\n- **New**: {new}\n\n");
    text += "| claim | old | new | trend |\n| --- | --- | --- | --- |\n";
    for claim in &diff.claims {
        let (id, trend) = (code_cell(claim.id), claim.trend.word());
        let (old, new) = (cell(&verdict(claim.old)), cell(&verdict(claim.new)));
        let of_what = if old == new && matches!(claim.trend, Trend::Better | Trend::Worse) {
            " evidence"
        } else {
            ""
        };
        text += &format!("| {id} | {old} | {new} | {trend}{of_what} |\n");
    }

    let claims = diff.claims.iter().map(|own| (code(own.id), details(own)));
    let files = ("The executed source".to_owned(), diff.files.of_files());
    for (heading, lines) in claims.chain([files]).filter(|own| !own.1.is_empty()) {
        text += &format!("\n## {heading}\n\n");
        text.extend(lines.iter().map(|line| format!("- {}\n", prose(line))));
    }
    text
}

fn verdict(claim: Option<&RecordedClaim>) -> String {
    claim.map_or("absent".to_owned(), |claim| claim.verdict.clone())
}

fn details(claim: &ClaimDiff<'_>) -> Vec<String> {
    let why = |label: &str, own: Option<&RecordedClaim>| {
        let own = own?;
        Some(format!("{label} {}: {}", own.verdict, own.reason.as_ref()?))
    };
    let (was, is) = (why("was", claim.old), why("is", claim.new));
    let mut lines = Vec::new();
    if claim.trend != Trend::Same || verdict(claim.old) != verdict(claim.new) {
        lines.extend(was);
    }
    lines.extend(is);
    if claim.is_redefined {
        lines.push("the manifest defines the claim differently".to_owned());
    }
    let functions = claim.functions.of_functions().into_iter();
    lines.extend(functions.map(|own| format!("functions {own}")));
    lines
}

/// Renders the differences between two records as one line of JSON.
#[must_use]
pub fn audit_diff_json(diff: &AuditDiff<'_>) -> String {
    let side = |own: &Record| json!({ "date": own.date, "commit": own.commit, "dirty": own.dirty });
    let state = |own: &RecordedClaim| json!({ "verdict": own.verdict, "confidence": own.confidence, "reason": own.reason });
    let changes = |own: &interlock_claims::Changes| {
        let moved = own.moved.iter();
        let moved: Value = moved.map(|(a, b)| json!({ "from": a, "to": b })).collect();
        json!({ "changed": own.changed, "moved": moved, "added": own.added, "removed": own.removed })
    };
    let claims = diff.claims.iter().map(|claim| {
        json!({
            "id": claim.id,
            "old": claim.old.map(state),
            "new": claim.new.map(state),
            "trend": claim.trend.word(),
            "redefined": claim.is_redefined,
            "functions": changes(&claim.functions),
        })
    });
    let document = json!({
        "schema": 1,
        "old": side(diff.old),
        "new": side(diff.new),
        "claims": claims.collect::<Value>(),
        "files": changes(&diff.files),
    });
    json_text(&document.to_string())
}
