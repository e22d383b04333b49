//! Renders the result of an attempt to prove a finding, for a terminal, as Markdown or as JSON
//! (`docs/schema/prove-1.json`).

use interlock_lints::internal::Finding;
use interlock_model_runner::internal::story::Story;
use interlock_model_runner::{Failure, FailureStep};
use serde_json::{Value, json};

use crate::Heading;
use crate::findings::explanation::short;
use crate::findings::json::span_object;
use crate::model::text::table;
use crate::model::words::declared;
use crate::story::markdown::story_markdown;
use crate::story::text::story_text;
use crate::text::markdown::{code, fenced, prose};
use crate::text::place::{Files, format_location};
use crate::text::visible::{json_text, visible, visible_line};

const SCHEMA: u32 = 1;

/// The number of steps that a terminal shows. These are the last ones.
const N_STEPS_MAX: usize = 40;

/// The number of characters of a fingerprint that a terminal shows.
const N_SHOWN: usize = 12;

/// An attempt to prove a finding.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ProofReport {
    /// The file to which the tests were appended.
    pub file: Option<String>,
    /// The reasons for which some call could not be written.
    pub obstacles: Vec<String>,
    /// The name of each test that proved nothing, and its result as a lower-case fragment.
    pub misses: Vec<(String, String)>,
    /// The name of the test that proves the finding, and its hang.
    pub proof: Option<(String, Failure)>,
    /// The statements of the test that proves the finding, if it was generated.
    pub statements: Vec<String>,
    /// The story of the hang.
    #[doc(hidden)]
    pub story: Option<Story>,
    /// The numbers of the steps that release a lock, whose verb differs from that in the JSON.
    #[doc(hidden)]
    pub releases: Vec<u64>,
}

/// Renders an attempt for a terminal.
#[must_use]
pub fn proof_text(report: &ProofReport, finding: &Finding, files: &dyn Files) -> String {
    let mut lines = vec![
        title(finding, files),
        format!("  {}\n", short(&finding.title())),
    ];

    let Some((name, failure)) = &report.proof else {
        lines.extend(report.obstacles.iter().map(|own| format!("  {own}")));
        let mut results: Vec<&String> = Vec::new();
        for (name, result) in &report.misses {
            if !results.contains(&result) {
                results.push(result);
                let n_same = report.misses.iter().filter(|own| own.1 == *result).count();
                lines.push(match n_same - 1 {
                    0 => format!("  {name}: {result}"),
                    n_more => format!("  {name} and {n_more} more: {result}"),
                });
            }
        }
        lines.push("\nnot proven, which does not mean that the finding is false".to_owned());
        lines.extend(report.file.iter().map(|_| {
            "  edit a test and prove with it: --export-test FILE, then --with-test FILE".to_owned()
        }));
        return visible(&(lines.join("\n") + "\n"));
    };

    if !report.statements.is_empty() {
        lines.extend(report.statements.iter().map(|own| format!("    {own}")));
        lines.push(String::new());
    }
    if let Some(story) = &report.story {
        lines.push(story_text(story));
    } else {
        let mut rows = vec![["step", "task", "place", "what", "held by"].map(str::to_owned)];
        rows.extend(
            shown(&failure.steps)
                .into_iter()
                .map(|step| row(report, step)),
        );
        lines.extend(table(&rows, &[0]).iter().map(|own| format!("  {own}")));
    }
    lines.push(format!("\n{}", proven(name)));
    visible(&(lines.join("\n") + "\n"))
}

/// Renders an attempt as Markdown.
#[must_use]
pub fn proof_markdown(report: &ProofReport, finding: &Finding, files: &dyn Files) -> String {
    let mut text = format!("# {}\n\n", code(&title(finding, files)));
    let (Some((name, _)), Some(story)) = (&report.proof, &report.story) else {
        return text + &fenced("text", &proof_text(report, finding, files));
    };
    text += &format!("{}\n", prose(&short(&finding.title())));
    if !report.statements.is_empty() {
        text += &format!("\n{}", fenced("rust", &report.statements.join("\n")));
    }
    format!(
        "{text}{}\n{}\n",
        story_markdown(story),
        prose(&proven(name))
    )
}

pub(crate) fn title(finding: &Finding, files: &dyn Files) -> String {
    let place = format_location(finding.primary.span, files);
    format!("{}[{}] {place}", finding.level, finding.lint.id)
}

pub(crate) fn proven(test: &str) -> String {
    format!("proven: {test} hangs at the lines that the finding names")
}

/// Renders an attempt as one JSON object.
#[must_use]
pub fn proof_json(
    report: &ProofReport,
    finding: &Finding,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    let misses = report.misses.iter();
    let misses = misses.map(|(test, result)| json!({"test": test, "result": result}));
    let mut document = json!({
        "schema": SCHEMA,
        "version": heading.version,
        "workspace": heading.workspace,
        "lint": finding.lint.id,
        "fingerprint": finding.fingerprint,
        "primary": span_object(finding.primary.span, files),
        "proven": report.proof.is_some(),
        "obstacles": report.obstacles,
        "misses": misses.collect::<Value>(),
    });
    if let Some(file) = &report.file {
        document["file"] = json!(file);
    }
    if let Some((test, failure)) = &report.proof {
        document["proof"] = json!({
            "test": test,
            "statements": report.statements,
            "message": failure.message,
            "steps": failure.steps.iter().map(step_object).collect::<Value>(),
        });
    }
    json_text(&document.to_string())
}

/// Renders one line for each finding that can be proven, starting with its fingerprint.
#[must_use]
pub fn provable_text(findings: &[&Finding], files: &dyn Files) -> String {
    let row = |finding: &&Finding| {
        [
            finding.fingerprint.chars().take(N_SHOWN).collect(),
            finding.certainty.word().to_owned(),
            finding.lint.id.to_owned(),
            visible_line(&format_location(finding.primary.span, files)),
        ]
    };
    let rows: Vec<[String; 4]> = findings.iter().map(row).collect();
    let lines = table(&rows, &[]).into_iter();
    lines.map(|line| line + "\n").collect()
}

/// Returns the last steps. Of a task's consecutive steps on one line, only the last two are kept.
fn shown(steps: &[FailureStep]) -> Vec<&FailureStep> {
    let on_one_line =
        steps.chunk_by(|a, b| (&a.task, &a.file, a.line) == (&b.task, &b.file, b.line));
    let mut kept: Vec<&FailureStep> = on_one_line
        .flat_map(|own| &own[own.len().saturating_sub(2)..])
        .collect();
    kept.split_off(kept.len().saturating_sub(N_STEPS_MAX))
}

fn row(report: &ProofReport, step: &FailureStep) -> [String; 5] {
    let action = if report.releases.contains(&step.step) {
        "releases"
    } else {
        &step.what
    };
    let place = step.file.as_ref().zip(step.line);
    let cells = [
        step.step.to_string(),
        step.task.clone(),
        place.map_or_else(String::new, |(file, line)| format!("{file}:{line}")),
        match &step.class {
            Some(class) => format!("{action} {} ({})", step.object, declared(class)),
            None => format!("{action} {}", step.object),
        },
        step.held_by.clone().unwrap_or_default(),
    ];
    cells.map(|cell| visible_line(cell.trim()))
}

fn step_object(step: &FailureStep) -> Value {
    let mut object = json!({"task": step.task, "what": step.what, "object": step.object});
    if let Some((file, line)) = step.file.as_ref().zip(step.line) {
        (object["file"], object["line"]) = (json!(file), json!(line));
    }
    object
}
