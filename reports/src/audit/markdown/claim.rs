//! Renders the details of one claim: the original issue, the implementation, the verification and the
//! status.

use interlock_claims::internal::{ClaimResult, Evidence, ExecutionKind};
use interlock_claims::{Method, Status};
use interlock_lints::Certainty;

use super::control::push_controls;
use super::evidence::{N_LISTED_MAX, push_evidence, push_sites};
use super::execution::{outcome, push_execution};
use super::link::Links;
use super::one_line;
use super::symbol::push_symbols;
use crate::audit::fix::ground_names;
use crate::audit::report::{claim_override, claim_reason};
use crate::text::markdown::{cell, code, fenced};
use crate::text::plural::counted;

/// Renders all that is known about a claim, apart from the texts that `brief` has in full.
pub(super) fn details(links: &Links, result: &ClaimResult, brief: &str) -> String {
    let claim = &result.claim;
    let mut details = format!("**{}**{}\n\n", result.verdict, because(result));
    let text = &mut details;

    text.push_str(&format!("- id: {}\n", code(&claim.id)));
    text.push_str(&format!("- origin: {}\n", stated(claim.origin.as_deref())));
    let statements = claim.methods.iter().map(ToString::to_string);
    text.push_str(&format!("- decided: {}\n", super::listed(statements)));
    text.push_str(&format!("- method: {}\n", method(result)));

    push_issue(text, result, brief);
    push_overview(text, result);
    text.push_str("\n### Implementation\n");
    push_symbols(text, links, result);

    text.push_str("\n### Verification\n");
    for idx in 0..result.checks.len() {
        push_check(text, links, result, idx);
    }
    push_controls(text, links, result);
    if !result.rests_on.is_empty() {
        let functions = counted(result.rests_on.len(), "function");
        text.push_str(&format!(
            "\n**Depends on** {functions}; the JSON report has their hashes.\n"
        ));
    }

    push_status(text, result);
    details
}

/// Returns the explanation that follows the verdict's name.
fn because(result: &ClaimResult) -> String {
    match claim_reason(result) {
        Some(why) => format!(": {}", one_line(&why)),
        None => format!(": {}{}", verified(result), on_assumptions(result)),
    }
}

fn verified(result: &ClaimResult) -> String {
    let n_sites = result
        .checks
        .iter()
        .map(|check| check.outcome.sites.len())
        .sum();
    let verb = if result.checks.len() == 1 {
        "passes"
    } else {
        "pass"
    };
    let mut checks = format!("{} {verb}", counted(result.checks.len(), "check"));
    if !result.grounds.execution {
        checks += &format!(" at {}", counted(n_sites, "site"));
    }
    match result.controls.len() {
        0 => checks,
        1 => format!("{checks}, and the bug was caught when it was put back"),
        n_controls => {
            format!("{checks}, and the bug was caught in all {n_controls} ways of putting it back")
        }
    }
}

fn stated(field: Option<&str>) -> String {
    field.map_or_else(|| "not stated".to_owned(), one_line)
}

fn method(result: &ClaimResult) -> String {
    let words = |label: &str, is_such: fn(&Method) -> bool| {
        let such = result.claim.methods.iter().filter(|own| is_such(own));
        let words = each_once(such.map(|own| code(own.word())));
        (!words.is_empty()).then(|| format!("{label}{}", words.join(", ")))
    };
    let parts = [
        words("static analysis by ", |own| {
            !own.is_executed() && !own.is_incomplete()
        }),
        words("execution of a ", Method::is_executed),
        words("incomplete: ", Method::is_incomplete),
        Some(counted(result.claim.controls.len(), "control")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn each_once(items: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = Vec::new();
    for item in items {
        if !seen.contains(&item) {
            seen.push(item);
        }
    }
    seen
}

fn push_issue(text: &mut String, result: &ClaimResult, brief: &str) {
    let claim = &result.claim;
    let texts = [
        ("Title", Some(&claim.title)),
        ("Symptom", claim.symptom.as_ref()),
        ("Root cause", claim.root_cause.as_ref()),
        ("Why the fix works", claim.fix.as_ref()),
        ("Not shown", claim.limits.as_ref()),
        ("Notes", claim.notes.as_ref()),
    ];
    for (label, value) in texts {
        if let Some(value) = value.filter(|own| !brief.contains(&one_line(own))) {
            let lines = value.lines().filter(|line| !line.trim().is_empty());
            let lines: Vec<String> = lines.map(one_line).collect();
            text.push_str(&format!("\n**{label}**: {}\n", lines.join("\\\n")));
        }
    }
}

/// Appends a table of the checks, each with the controls that made it fail.
fn push_overview(text: &mut String, result: &ClaimResult) {
    text.push_str("\n### Evidence in short\n\n| # | check | on the audited code | fails with this bug put back |\n");
    text.push_str("| --- | --- | --- | --- |\n");
    for (idx, (method, check)) in result.claim.methods.iter().zip(&result.checks).enumerate() {
        let status = check.outcome.status.word();
        let found = match runs_of(result, idx).next() {
            Some(run) if run.kind == ExecutionKind::Model => format!("{status}: {}", outcome(run)),
            None if !check.outcome.sites.is_empty() => {
                format!(
                    "{status}: {} read",
                    counted(check.outcome.sites.len(), "place")
                )
            }
            _ => status.to_owned(),
        };
        let controls = (1..).zip(&result.controls);
        let noticed = controls.filter(|(_, own)| own.failed_checks.contains(&idx));
        let bugs: Vec<String> = noticed
            .map(|(number, own): (usize, _)| match &own.title {
                Some(title) => format!("{title} (control {number})"),
                None => format!("control {number}"),
            })
            .collect();
        let bugs = if bugs.is_empty() {
            "none".to_owned()
        } else {
            bugs.join("; ")
        };
        let (statement, found) = (cell(&method.to_string()), found.replace('|', "\\|"));
        text.push_str(&format!(
            "| {} | {statement} | {found} | {} |\n",
            idx + 1,
            cell(&bugs)
        ));
    }
}

/// Returns the runs of a check on the unchanged code.
pub(super) fn runs_of(
    result: &ClaimResult,
    check: usize,
) -> impl Iterator<Item = &interlock_claims::internal::Execution> {
    let runs = result.executions.iter();
    runs.filter(move |run| run.check == check + 1 && run.control.is_none())
}

fn push_check(text: &mut String, links: &Links, result: &ClaimResult, idx: usize) {
    let (check, outcome) = (&result.checks[idx].check, &result.checks[idx].outcome);
    let (method, status) = (&result.claim.methods[idx], outcome.status.word());
    text.push_str(&format!("\n#### Check {}: {status}\n\n", idx + 1));
    let (statement, kind, line) = (
        one_line(&method.to_string()),
        code(method.word()),
        check.line,
    );
    text.push_str(&format!(
        "{statement} ({kind}, line {line} of the manifest)\n"
    ));

    if let Some(why) = outcome.status.reason() {
        text.push_str(&format!("\nReason: {}\n", one_line(why)));
    }
    for run in runs_of(result, idx) {
        text.push('\n');
        push_execution(text, run);
    }
    if !method.is_executed() {
        push_sites(text, links, &outcome.sites);
    }
    push_evidence(
        text,
        links,
        evidence_label(&outcome.status),
        &outcome.evidence,
        N_LISTED_MAX,
    );
}

fn evidence_label(status: &Status) -> &'static str {
    match status {
        Status::Pass => "Evidence",
        Status::Fail => "Finding",
        Status::Vacuous(_) | Status::Unresolved(_) | Status::NotRun(_) => "Doubt",
    }
}

fn push_status(text: &mut String, result: &ClaimResult) {
    text.push_str("\n### Status\n\n");
    text.push_str(&format!("- confidence: {}\n", confidence(result)));
    text.push_str(&format!("- assumptions: {}\n", assumptions(result)));
    for assume in &result.assumed {
        let (about, reason) = (code(&assume.about.to_string()), one_line(&assume.reason));
        text.push_str(&format!(
            "- assumed by the author on line {} of the manifest: {about}: {reason}\n",
            assume.line
        ));
    }
    result
        .unread
        .iter()
        .for_each(|unread| text.push_str(&format!("- not read: {}\n", one_line(unread))));
    for remark in &result.remarks {
        text.push_str(&format!("- remark: {}\n", one_line(&remark.text)));
        if let Some(toml) = &remark.toml {
            text.push_str(&format!("\n{}\n", fenced("toml", toml)));
        }
    }
    let history = [
        ("override", claim_override(result)),
        ("last verified", result.last_verified.clone()),
    ];
    for (label, value) in history {
        text.extend(value.map(|value| format!("- {label}: {}\n", one_line(&value))));
    }
}

/// Returns the suffix for a verdict or confidence that depends on assumptions stated in the
/// manifest.
pub(crate) fn on_assumptions(result: &ClaimResult) -> String {
    match result.assumed.len() {
        0 => String::new(),
        n => format!(", on {}", counted(n, "assumption")),
    }
}

fn confidence(result: &ClaimResult) -> String {
    match result.confidence {
        Some(confidence) => format!(
            "{confidence} ({}){}",
            ground_names(result).join(", "),
            on_assumptions(result)
        ),
        None => "none; only a VERIFIED claim has a confidence".to_owned(),
    }
}

fn assumptions(result: &ClaimResult) -> String {
    let evidence = result
        .checks
        .iter()
        .flat_map(|check| &check.outcome.evidence)
        // Recorded doubts are listed with their check, and nobody has assumed them away.
        .filter(|_| !result.verdict.is_guarded());
    super::listed(each_once(evidence.filter_map(assumption).map(str::to_owned)).into_iter())
}

fn assumption(evidence: &Evidence) -> Option<&str> {
    match &evidence.certainty {
        Certainty::Assumed(what) => Some(what),
        Certainty::Proven | Certainty::Derived => None,
    }
}
