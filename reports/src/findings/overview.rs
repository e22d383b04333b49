//! The terminal formats that list a whole report: the most harmful findings first, or one line each.

use std::collections::BTreeMap;

use interlock_lints::internal::{Finding, Report, sort_by_harm};
use interlock_lints::{FindingWitnesses, Level, WitnessVerdict};

use crate::findings::coverage_text::{LEVELS, coverage_lines, verdict};
use crate::findings::explanation::{N_STEPS_FOLDED, N_STEPS_MAX, headline, short_id};
use crate::findings::human::{HumanStyle, push_finding, push_wrapped};
use crate::findings::witness_table::push_witness;
use crate::model::text::table;
use crate::text::place::{Files, format_location};
use crate::text::plural::counted;
use crate::text::visible::visible_line;

/// The number of lines within which [`first_screen`] shows findings with their source.
const N_LINES: usize = 200;

/// The maximum number of findings that [`first_screen`] lists. Only generated code has more.
const N_LISTED_MAX: usize = 400;

/// The maximum number of lines of coverage in [`first_screen`].
const N_COVERAGE_MAX: usize = 12;

/// Renders the findings at or above `shown`, the most harmful first, and counts the others. Findings
/// have their source as long as a line is left for each of the rest. Witnesses do not count.
#[must_use]
pub fn first_screen(
    report: &Report,
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
    shown: Level,
    remarks: &[String],
    baseline_options: Option<&[String]>,
) -> String {
    let is_listed = |own: &&Finding| own.level >= shown || is_refuted(own, witnesses);
    let (mut listed, notes): (Vec<&Finding>, Vec<&Finding>) =
        report.findings.iter().partition(is_listed);
    sort_by_harm(&mut listed);

    let mut coverage = coverage_lines(&report.coverage);
    if coverage.len() > N_COVERAGE_MAX {
        let n_more = coverage.split_off(N_COVERAGE_MAX - 1).len();
        coverage.push(format!(
            "{n_more} more lines on what was analysed: --format full"
        ));
    }
    let mut end = String::new();
    if !notes.is_empty() {
        end += &format!(
            "{} not shown: --format full\n\n",
            counted(notes.len(), "note")
        );
    }
    push_summary(&mut end, report, &coverage, remarks, style);
    if let Some(options) = baseline_options {
        push_baseline_advice(&mut end, options, style);
    }

    // The list has a heading and a blank line, and stderr has the progress, the result and the next
    // command.
    let mut n_lines = end.lines().count() + listed.len() + 8;
    let (mut text, mut n_whole) = (String::new(), 0);
    for finding in listed.iter().take_while(|own| own.level >= shown) {
        let mut whole = String::new();
        push_finding(&mut whole, finding, files, style, N_STEPS_FOLDED);
        n_lines += whole.lines().count();
        if n_whole > 0 && n_lines > N_LINES {
            break;
        }
        text += &whole;
        if let Some(witness) = witnesses.get(&finding.fingerprint) {
            push_witness(&mut text, finding, witness, files, style);
        }
        text.push('\n');
        n_whole += 1;
    }

    let rest = &listed[n_whole..];
    if rest.first().is_some_and(|own| own.level >= shown) {
        let cut = if rest.len() > N_LISTED_MAX {
            format!(", of which {N_LISTED_MAX} follow")
        } else {
            String::new()
        };
        text += &format!(
            "{}{cut}; to see their source: --format full\n",
            counted(rest.len(), "more finding")
        );
    }
    push_lines(
        &mut text,
        &rest[..rest.len().min(N_LISTED_MAX)],
        witnesses,
        files,
        style,
    );
    text + &end
}

/// Renders the report for a terminal, with the witness under each finding that is shown in full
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
    sort_by_harm(&mut findings);
    let (major, minor) =
        findings.split_at(findings.partition_point(|finding| finding.level >= in_full));

    let mut text = String::new();
    for finding in major {
        push_finding(&mut text, finding, files, style, N_STEPS_MAX);
        if let Some(witness) = witnesses.get(&finding.fingerprint) {
            push_witness(&mut text, finding, witness, files, style);
        }
        text.push('\n');
    }
    push_lines(&mut text, minor, witnesses, files, style);
    push_summary(
        &mut text,
        report,
        &coverage_lines(&report.coverage),
        remarks,
        style,
    );
    text
}

/// Renders one compiler-style line per finding, followed by the verdict.
#[must_use]
pub fn short(report: &Report, files: &dyn Files) -> String {
    report
        .findings
        .iter()
        .map(|finding| line(finding, files) + "\n")
        .collect::<String>()
        + &verdict(report)
        + "\n"
}

fn line(finding: &Finding, files: &dyn Files) -> String {
    let location = format_location(finding.primary.span, files);
    format!(
        "{location}: {}[{}]: {}",
        finding.level,
        finding.lint.id,
        headline(finding)
    )
}

/// Returns `true` if a search has shown that the finding cannot get stuck.
fn is_refuted(finding: &Finding, witnesses: &FindingWitnesses) -> bool {
    let witness = witnesses.get(&finding.fingerprint);
    witness.is_some_and(|own| matches!(own.verdict, WitnessVerdict::CannotGetStuck(_)))
}

/// Appends a paragraph with one line for each finding, and the witness of each refuted one.
fn push_lines(
    text: &mut String,
    findings: &[&Finding],
    witnesses: &FindingWitnesses,
    files: &dyn Files,
    style: HumanStyle,
) {
    for finding in findings {
        *text += &format!("{} (id {})\n", line(finding, files), short_id(finding));
        if is_refuted(finding, witnesses) {
            push_witness(
                text,
                finding,
                &witnesses[&finding.fingerprint],
                files,
                style,
            );
        }
    }
    text.extend(findings.first().map(|_| '\n'));
}

fn push_summary(
    text: &mut String,
    report: &Report,
    coverage: &[String],
    remarks: &[String],
    style: HumanStyle,
) {
    for line in coverage {
        push_wrapped(text, "  ", line, style);
    }
    text.push('\n');
    push_counts(text, &report.findings);
    push_wrapped(text, "", &verdict(report), style);
    for remark in remarks {
        push_wrapped(text, "  ", remark, style);
    }
}

/// Appends the `baseline` command. It is never wrapped, so that it can be pasted.
fn push_baseline_advice(text: &mut String, options: &[String], style: HumanStyle) {
    let purpose = "accept all, and fail only on new ones:";
    let command = format!("cargo interlock baseline {}", options.join(" "));
    let command = visible_line(command.trim_end());
    let line = format!("  {purpose} {command}");
    if line.chars().count() <= style.width {
        text.push_str(&format!("{line}\n"));
    } else {
        push_wrapped(text, "  ", purpose, style);
        text.push_str(&format!("    {command}\n"));
    }
}

/// Appends a table of each lint's findings by level, with the most severe lint first.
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
    counts.sort_by_key(|(counts, _)| std::cmp::Reverse(*counts));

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
