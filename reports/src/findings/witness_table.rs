//! Renders the witness of a finding: its verdict, and a table with one row for each step.

use interlock_lints::internal::Finding;
use interlock_lints::{FindingWitness, WitnessStep};

use crate::findings::explanation::short;
use crate::findings::human::{HumanStyle, push_wrapped};
use crate::model::text::table;
use crate::text::markdown::{cell, prose};
use crate::text::place::Files;

const COLUMNS: [&str; 5] = ["step", "task", "place", "what", "held by"];

/// Appends the witness for a terminal.
pub(crate) fn push_witness(
    text: &mut String,
    finding: &Finding,
    witness: &FindingWitness,
    files: &dyn Files,
    style: HumanStyle,
) {
    push_wrapped(text, "  witness: ", &short(&witness.summary()), style);
    if !witness.steps.is_empty() {
        let mut all = vec![COLUMNS.map(str::to_owned)];
        all.extend(rows(finding, witness, files));
        text.extend(table(&all, &[0]).iter().map(|line| format!("    {line}\n")));
    }
}

/// Returns the witness as Markdown.
pub(crate) fn witness_markdown(
    finding: &Finding,
    witness: &FindingWitness,
    files: &dyn Files,
) -> String {
    let mut text = format!("\nWitness: {}.\n", prose(&witness.summary()));
    if !witness.steps.is_empty() {
        text.push_str(&format!(
            "\n| {} |\n|{}\n",
            COLUMNS.join(" | "),
            " --- |".repeat(5)
        ));
    }
    for row in rows(finding, witness, files) {
        text.push_str(&format!("| {} |\n", row.map(|own| cell(&own)).join(" | ")));
    }
    text
}

fn rows(finding: &Finding, witness: &FindingWitness, files: &dyn Files) -> Vec<[String; 5]> {
    let holder = |step_idx: &usize| {
        let step = &witness.steps[*step_idx];
        let behind = if step.is_stuck { "behind " } else { "" };
        format!(
            "{behind}{}, step {}",
            witness.tasks[step.task_idx],
            step_idx + 1
        )
    };
    let row = |(position, step): (usize, &WitnessStep)| {
        let span = step.place.span;
        // The headline already shows the directory of the primary location.
        let file = match files.path(span.file).rsplit_once('/') {
            Some((_, name)) if span.file == finding.primary.span.file => name,
            _ => files.path(span.file),
        };
        [
            position.to_string(),
            witness.tasks[step.task_idx].clone(),
            format!("{file}:{}", span.range.start.line),
            short(&step.what),
            Vec::from_iter(step.held_by.iter().map(holder)).join("; "),
        ]
    };
    (1..).zip(&witness.steps).map(row).collect()
}
