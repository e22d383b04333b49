//! The report as Markdown: a summary by lint, each finding with its numbered steps, coverage.

use std::cmp::Reverse;

use interlock_lints::internal::{Finding, Report};
use interlock_lints::{Certainty, FindingWitnesses, Level, Place};
use interlock_source::{Cause, Coverage};

use crate::Heading;
use crate::findings::coverage_text::{coverage_lines, verdict};
use crate::findings::explanation::{Numbered, Part, further, parts};
use crate::findings::witness_table::witness_markdown;
use crate::text::markdown::{cell, code, code_cell, listing, prose};
use crate::text::place::{Files, clipped, excerpt_lines, format_location, is_too_long};
use crate::text::plural::counted;

/// The maximum number of lines in the excerpt of one location.
const N_LINES_MAX: usize = 8;

/// Renders the report as Markdown, with each finding's witness as a table.
#[must_use]
pub fn markdown_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    heading: Heading<'_>,
    files: &dyn Files,
) -> String {
    let mut text = format!("# Concurrency report of {}\n\n", code(heading.workspace));
    text.push_str(&format!("{}\n", prose(&verdict(report))));
    push_summary(&mut text, report);
    push_findings(&mut text, &report.findings, witnesses, files);
    push_suppressed(&mut text, &report.suppressed, files);
    push_coverage(&mut text, &report.coverage);
    text.push_str(&format!(
        "\nWritten by cargo-interlock {}.\n",
        heading.version
    ));
    text
}

fn push_summary(text: &mut String, report: &Report) {
    let rows = summary(report);
    if rows.is_empty() {
        return;
    }
    text.push_str("\n| lint | level | findings | suppressed |\n| --- | --- | --- | --- |\n");
    for Row {
        lint,
        level,
        n_findings,
        n_suppressed,
    } in rows
    {
        text.push_str(&format!(
            "| {} | {level} | {n_findings} | {n_suppressed} |\n",
            code(lint)
        ));
    }
}

/// One row of the summary. A lint has one row per level.
struct Row {
    lint: &'static str,
    level: Level,
    n_findings: usize,
    n_suppressed: usize,
}

/// Returns the summary's rows, sorted by level (most severe first) and then by lint.
fn summary(report: &Report) -> Vec<Row> {
    let standing = report.findings.iter().map(|finding| (key(finding), 1, 0));
    let suppressed = report
        .suppressed
        .iter()
        .map(|(finding, _)| (key(finding), 0, 1));
    let mut counts: Vec<_> = standing.chain(suppressed).collect();
    counts.sort_unstable();
    counts
        .chunk_by(|left, right| left.0 == right.0)
        .map(row)
        .collect()
}

/// The level and lint that identify a row.
type Key = (Reverse<Level>, &'static str);

fn key(finding: &Finding) -> Key {
    (Reverse(finding.level), finding.lint.id)
}

fn row(counts: &[(Key, usize, usize)]) -> Row {
    let (Reverse(level), lint) = counts[0].0;
    Row {
        lint,
        level,
        n_findings: counts.iter().map(|(_, standing, _)| standing).sum(),
        n_suppressed: counts.iter().map(|(.., suppressed)| suppressed).sum(),
    }
}

fn push_findings(
    text: &mut String,
    findings: &[Finding],
    witnesses: &FindingWitnesses,
    files: &dyn Files,
) {
    if findings.is_empty() {
        return;
    }
    text.push_str("\n## Findings\n");
    for (position, finding) in (1..).zip(findings) {
        push_finding(text, position, finding, files);
        let witness = witnesses.get(&finding.fingerprint);
        text.extend(witness.map(|witness| witness_markdown(finding, witness, files)));
    }
}

fn push_finding(text: &mut String, position: usize, finding: &Finding, files: &dyn Files) {
    let (level, message) = (finding.level, prose(&finding.title()));
    text.push_str(&format!("\n### {position}. {level}: {message}\n\n"));
    text.push_str(&format!("- lint: {}\n", code(finding.lint.id)));
    text.push_str(&format!("- place: {}\n", place(&finding.primary, files)));
    text.push_str(&format!("- certainty: {}\n", certainty(&finding.certainty)));
    if !finding.locks.is_empty() {
        let locks: Vec<_> = finding.locks.iter().map(|lock| code(lock)).collect();
        text.push_str(&format!("- locks: {}\n", locks.join(", ")));
    }
    text.push_str(&format!(
        "- fingerprint: {}\n\n",
        code(&finding.fingerprint)
    ));
    text.push_str(&finding_markdown(finding, files));
}

/// Renders the code, the steps and the help of a finding.
pub(crate) fn finding_markdown(finding: &Finding, files: &dyn Files) -> String {
    let mut text = source(&finding.primary, files, 0);
    push_steps(&mut text, finding, files);
    if let Some(help) = &finding.help.text() {
        text.push_str(&format!("\n**Help:** {}\n", prose(help)));
    }
    text
}

fn push_steps(text: &mut String, finding: &Finding, files: &dyn Files) {
    let parts = parts(finding);
    if !parts.is_empty() {
        text.push('\n');
    }
    for part in &parts {
        match part {
            Part::Steps(steps) => steps.iter().for_each(|step| push_step(text, *step, files)),
            Part::Omitted(steps) => text.push_str(&format!(
                "Steps {} to {} are not shown.\n\n",
                steps.start(),
                steps.end()
            )),
        }
    }
    if let Some(further) = further(finding, files) {
        text.push_str(&format!("**Also:** {}\n", prose(&further)));
    }
}

fn push_step(text: &mut String, (position, step): Numbered<'_>, files: &dyn Files) {
    let marker = format!("{position}. ");
    let (place, message) = (place(&step.place, files), prose(&step.message()));
    text.push_str(&format!("{marker}{place}: {message}\n\n"));
    text.push_str(&source(&step.place, files, marker.len()));
}

fn place(place: &Place, files: &dyn Files) -> String {
    format!(
        "{} in {}",
        code(&format_location(place.span, files)),
        code(&place.item)
    )
}

fn source(place: &Place, files: &dyn Files, indent: usize) -> String {
    let text = files.text_from(place.span.file, place.span.range.start.line);
    let lines = excerpt_lines(text, place.span.range, N_LINES_MAX);
    match lines.as_slice() {
        [(number, first), ..] if lines.iter().any(|(_, line)| is_too_long(line)) => {
            let column = place.span.range.start.column as usize;
            listing(&[(*number, &clipped(first, column))], indent)
        }
        _ => listing(&lines, indent),
    }
}

fn certainty(certainty: &Certainty) -> String {
    match certainty {
        Certainty::Proven | Certainty::Derived => certainty.word().to_owned(),
        Certainty::Assumed(what) => format!("assumed: {}", prose(what)),
    }
}

fn push_suppressed(text: &mut String, suppressed: &[(Finding, String)], files: &dyn Files) {
    if suppressed.is_empty() {
        return;
    }
    text.push_str("\n## Suppressed\n\n| lint | place | message | reason |\n");
    text.push_str("| --- | --- | --- | --- |\n");
    for (finding, reason) in suppressed {
        let (lint, place) = (
            code(finding.lint.id),
            code_cell(&format_location(finding.primary.span, files)),
        );
        let (message, reason) = (cell(&finding.title()), cell(reason));
        text.push_str(&format!("| {lint} | {place} | {message} | {reason} |\n"));
    }
}

fn push_coverage(text: &mut String, coverage: &Coverage) {
    text.push_str("\n## Coverage\n\n");
    for line in coverage_lines(coverage) {
        text.push_str(&format!("- {}\n", prose(&line)));
    }
    push_causes(
        text,
        "For these reasons, the type that a method such as `lock` is called on is unknown:",
        &coverage.unknown_receivers,
    );
    push_causes(
        text,
        "For these reasons, the function that a call runs is unknown:",
        &coverage.unknown_calls,
    );
}

fn push_causes(text: &mut String, title: &str, causes: &[Cause]) {
    if causes.is_empty() {
        return;
    }
    text.push_str(&format!("\n{title}\n\n"));
    for known in causes {
        text.push_str(&format!(
            "- {}: {}\n",
            prose(known.cause),
            counted(known.count, "place")
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, HEADING, Sample};

    #[test]
    fn a_report_reads_like_this() {
        let text = markdown_with_witnesses(
            &sample::report(),
            &FindingWitnesses::new(),
            HEADING,
            &Sample,
        );
        sample::check_document(&text, include_str!("../expected/report.md"));
    }

    #[test]
    fn an_empty_report_has_its_coverage_only() {
        let text = markdown_with_witnesses(
            &Report::default(),
            &FindingWitnesses::new(),
            HEADING,
            &Sample,
        );
        let headings: Vec<_> = text.lines().filter(|line| line.starts_with('#')).collect();
        assert_eq!(
            headings,
            ["# Concurrency report of `mycrate`", "## Coverage"]
        );
    }
}
