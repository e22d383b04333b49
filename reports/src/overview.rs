//! Two terminal formats: an overview with the most important findings last, and a short format with
//! one line per finding.

use std::collections::BTreeMap;

use interlock_lints::{Finding, FindingWitnesses, Level, Report, WitnessVerdict};

use crate::coverage_text::{LEVELS, coverage_lines, verdict};
use crate::explanation::{proven_mark, short as short_names};
use crate::human::{HumanStyle, push_finding, push_wrapped};
use crate::model_text::table;
use crate::place::{Files, format_location};
use crate::witness_table::push_witness;

/// The minimum number of characters of a truncated message that is worth showing.
const MESSAGE_MIN: usize = 24;

/// Renders the report for a terminal. A finding below the level `in_full` gets one line, and the
/// others are shown with their source. The coverage, the counts and `remarks` follow.
#[must_use]
pub fn overview(
    report: &Report,
    files: &dyn Files,
    style: HumanStyle,
    in_full: Level,
    remarks: &[String],
) -> String {
    let witnesses = FindingWitnesses::new();
    overview_with_witnesses(report, &witnesses, files, style, in_full, remarks)
}

/// Renders the report like [`overview`], with the witness under each finding that is shown in full
/// or cannot get stuck.
#[must_use]
pub fn overview_with_witnesses(
    report: &Report,
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
    in_full: Level,
    remarks: &[String],
) -> String {
    let mut findings: Vec<&Finding> = report.findings.iter().collect();
    findings.sort_by_key(|finding| finding.level);
    let (minor, major) =
        findings.split_at(findings.partition_point(|finding| finding.level < in_full));

    let mut text = String::new();
    for finding in minor {
        text.push_str(&line(finding, files, style.width));
        if let Some(witness) = witnesses.get(&finding.fingerprint)
            && matches!(witness.verdict, WitnessVerdict::CannotGetStuck(_))
        {
            push_witness(&mut text, finding, witness, files, style);
        }
    }
    text.extend(minor.first().map(|_| '\n'));
    for finding in major {
        push_finding(&mut text, finding, files, style);
        if let Some(witness) = witnesses.get(&finding.fingerprint) {
            push_witness(&mut text, finding, witness, files, style);
        }
        text.push('\n');
    }

    coverage_lines(&report.coverage)
        .iter()
        .for_each(|line| push_wrapped(&mut text, "  ", line, style));
    text.push('\n');
    push_counts(&mut text, &report.findings);
    push_wrapped(&mut text, "", &verdict(report), style);
    remarks
        .iter()
        .for_each(|remark| push_wrapped(&mut text, "  ", remark, style));
    text
}

/// Renders one compiler-style line per finding, followed by the verdict.
#[must_use]
pub fn short(report: &Report, files: &dyn Files) -> String {
    report
        .findings
        .iter()
        .map(|finding| line(finding, files, usize::MAX))
        .collect::<String>()
        + &verdict(report)
        + "\n"
}

/// Formats a finding as one line. The message is truncated to `width`, but the location never is.
fn line(finding: &Finding, files: &dyn Files, width: usize) -> String {
    let head = format!(
        "{}: {}[{}]",
        format_location(finding.primary.span, files),
        finding.level,
        finding.lint.id
    );
    let (message, room) = (
        format!("{}{}", proven_mark(finding), short_names(&finding.message)),
        width.saturating_sub(head.chars().count() + 2),
    );
    match message.chars().count() {
        length if length <= room => format!("{head}: {message}\n"),
        _ if room < MESSAGE_MIN => format!("{head}\n"),
        _ => format!(
            "{head}: {}…\n",
            message.chars().take(room - 1).collect::<String>()
        ),
    }
}

/// Appends a table of each lint's findings by level, with the most severe lint last.
fn push_counts(text: &mut String, findings: &[Finding]) {
    let mut by_lint: BTreeMap<&str, Vec<Level>> = BTreeMap::new();
    findings.iter().for_each(|finding| {
        by_lint
            .entry(finding.lint.id)
            .or_default()
            .push(finding.level)
    });
    let count =
        |levels: &[Level]| LEVELS.map(|level| levels.iter().filter(|own| **own == level).count());
    let mut counts: Vec<_> = by_lint
        .iter()
        .map(|(lint, levels)| (count(levels), *lint))
        .collect();
    counts.sort_unstable();

    let mut rows = vec![["deny", "warn", "note", "lint"].map(str::to_owned)];
    rows.extend(counts.iter().map(|([deny, warn, note], lint)| {
        [
            deny.to_string(),
            warn.to_string(),
            note.to_string(),
            (*lint).to_owned(),
        ]
    }));
    if !findings.is_empty() {
        text.extend(
            table(&rows, &[0, 1, 2])
                .iter()
                .map(|row| format!("  {row}\n")),
        );
        text.push('\n');
    }
}
