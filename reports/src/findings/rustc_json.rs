//! Findings as the lines of `cargo check --message-format json`, for editors.

use interlock_lints::internal::{Finding, Report};
use interlock_source::{FileId, Span, Workspace};
use serde_json::{Value, json};

use crate::findings::explanation::{assumption, headline, short};
use crate::findings::human::{HumanStyle, push_finding};
use crate::findings::sarif::severity;
use crate::text::place::{Files, excerpt_lines, is_too_long};
use crate::text::visible::json_text;

/// The maximum number of steps per finding that are sent to an editor.
const N_STEPS_MAX: usize = 100;

/// Renders a `compiler-message` line for each finding. The caller writes `build-finished`, so that
/// it can add cargo's own messages first.
#[must_use]
pub fn rustc_json(report: &Report, workspace: &Workspace, style: HumanStyle) -> String {
    let line = |finding: &Finding| {
        let mut line = envelope(finding.primary.span.file, workspace);
        line["message"] = diagnostic(finding, workspace, style);
        json_text(&line.to_string())
    };
    report.findings.iter().map(line).collect()
}

fn envelope(file: FileId, workspace: &Workspace) -> Value {
    let owner = workspace.owner_of(file);
    json!({
        "reason": "compiler-message",
        "package_id": owner.package_id,
        "manifest_path": owner.manifest.to_string_lossy(),
        "target": {
            "name": owner.crate_name.as_str(),
            "kind": [owner.kind],
            "crate_types": [if matches!(owner.kind, "lib" | "proc-macro") { owner.kind } else { "bin" }],
            "src_path": owner.root.to_string_lossy(),
            "edition": owner.edition,
        },
    })
}

fn diagnostic(finding: &Finding, workspace: &Workspace, style: HumanStyle) -> Value {
    let child = |level: &str, message: String, spans: Vec<Value>| json!({ "message": message, "code": null, "level": level, "spans": spans, "children": [], "rendered": null });
    let steps = (1..=N_STEPS_MAX).zip(&finding.steps).map(|(number, step)| {
        child(
            "note",
            format!("{number}. {}", short(&step.message())),
            vec![span(step.place.span, workspace)],
        )
    });
    let assumed = assumption(finding).map(|text| child("note", text, Vec::new()));
    let help = finding
        .help
        .text()
        .map(|help| child("help", short(&help), Vec::new()));

    let mut rendered = String::new();
    push_finding(
        &mut rendered,
        finding,
        workspace,
        style,
        crate::findings::explanation::N_STEPS_MAX,
    );
    json!({
        "$message_type": "diagnostic",
        "message": headline(finding),
        "code": { "code": format!("interlock::{}", finding.lint.id), "explanation": null },
        "level": severity(finding.level),
        "spans": [span(finding.primary.span, workspace)],
        "children": steps.chain(assumed).chain(help).collect::<Value>(),
        "rendered": rendered,
    })
}

fn span(span: Span, workspace: &Workspace) -> Value {
    let (file, start, end) = (workspace.file(span.file), span.range.start, span.range.end);
    let lines = excerpt_lines(
        workspace
            .text_from(span.file, start.line)
            .trim_start_matches('\u{feff}'),
        span.range,
        usize::MAX,
    )
    .into_iter()
    .take_while(|(_, text)| !is_too_long(text))
    .map(|(number, text)| {
        let from = if number == start.line {
            start.column
        } else {
            1
        };
        let to = if number == end.line {
            end.column as usize
        } else {
            text.chars().count() + 1
        };
        json!({ "text": text, "highlight_start": from, "highlight_end": to })
    });

    let bytes = file.bytes(span.range);
    json!({
        "file_name": workspace.path(span.file),
        "byte_start": bytes.start,
        "byte_end": bytes.end,
        "line_start": start.line,
        "line_end": end.line,
        "column_start": start.column,
        "column_end": end.column,
        "is_primary": true,
        "text": lines.collect::<Value>(),
        "label": null,
        "suggested_replacement": null,
        "suggestion_applicability": null,
        "expansion": null,
    })
}
