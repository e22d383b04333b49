//! Renders findings for the terminal as labelled source excerpts, followed by a summary of what was
//! and was not analysed.
//!
//! Excerpts follow the order of a finding's steps, with the steps of one function grouped together.

use std::fmt::Write as _;

use interlock_lints::internal::{Finding, Report};
use interlock_lints::{Certainty, Level};
use interlock_source::Span;
use miette::{GraphicalReportHandler, GraphicalTheme, Severity};

use crate::findings::coverage_text::{coverage_lines, verdict};
use crate::findings::explanation::{
    N_STEPS_MAX, Numbered, Part, folded_parts, further, short, short_id, short_path,
};
use crate::text::excerpt::{Excerpt, Listing};
use crate::text::place::{Files, format_location};
use crate::text::visible::{visible, visible_line};

/// The minimum output width that is still readable.
const WIDTH_MIN: usize = 40;

/// The formatting options for terminal output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HumanStyle {
    /// `true` if ANSI colours are used.
    pub color: bool,
    /// The column at which prose is wrapped. Source lines are not wrapped.
    pub width: usize,
}

/// Renders the report for a terminal, with every finding in full.
#[must_use]
pub fn human(report: &Report, files: &dyn Files, style: HumanStyle) -> String {
    let mut text = String::new();
    for finding in &report.findings {
        push_finding(&mut text, finding, files, style, N_STEPS_MAX);
        text.push('\n');
    }
    push_wrapped(&mut text, "", &verdict(report), style);
    for line in coverage_lines(&report.coverage) {
        push_wrapped(&mut text, "  ", &line, style);
    }
    text
}

/// Renders one finding in full.
#[must_use]
pub fn finding_text(finding: &Finding, files: &dyn Files, style: HumanStyle) -> String {
    let mut text = String::new();
    push_finding(&mut text, finding, files, style, N_STEPS_MAX);
    text
}

/// A heading, and labelled locations in one file.
struct Section {
    code: Option<String>,
    message: String,
    severity: Severity,
    labels: Vec<(Span, String)>,
}

/// Appends one finding with the source of at most `n_steps_max` steps.
pub(crate) fn push_finding(
    text: &mut String,
    finding: &Finding,
    files: &dyn Files,
    style: HumanStyle,
    n_steps_max: usize,
) {
    let (parts, primary) = (folded_parts(finding, n_steps_max), finding.primary.span);
    let first = match parts.first() {
        Some(Part::Steps(steps)) => steps.as_slice(),
        _ => &[],
    };

    push_section(
        text,
        first_section(finding, first, files),
        primary,
        files,
        style,
    );
    for part in parts.iter().skip(1) {
        match part {
            Part::Steps(steps) => push_section(text, later_section(steps), primary, files, style),
            Part::Omitted(steps) => {
                text.push_str(&format!(
                    "  .. steps {} to {} are not shown\n",
                    steps.start(),
                    steps.end()
                ));
            }
        }
    }

    if let Some(further) = further(finding, files) {
        push_wrapped(text, "  also: ", &further, style);
    }
    push_wrapped(text, "  certainty: ", &certainty(&finding.certainty), style);
    if let Some(help) = &finding.help.text() {
        push_wrapped(text, "  help: ", &short(help), style);
    }
    push_wrapped(text, "  id: ", short_id(finding), style);
    if let Some(command) = &finding.help.prove_command {
        // A wrapped command could not be copied.
        let label = painted("  prove: ", style);
        text.push_str(&format!("{label}{}\n", visible(command)));
    }
}

/// Draws a section. Only the lines around its labels are read, so that the time of a finding does
/// not grow with its file.
fn push_section(
    text: &mut String,
    section: Section,
    primary: Span,
    files: &dyn Files,
    style: HumanStyle,
) {
    let spans = || section.labels.iter().map(|(span, _)| *span);
    let file = spans().next().unwrap_or(primary).file;
    let first = spans().map(|own| own.range.start.line).min();
    let n_skipped = first.unwrap_or_default().saturating_sub(2);
    let last = spans().map(|own| own.range.end.line).max();
    let lines = files.text_from(file, n_skipped + 1).split_inclusive('\n');
    let lines = lines.take(last.unwrap_or_default().saturating_sub(n_skipped) as usize + 2);
    let listing = Listing {
        path: &visible_line(files.path(file)),
        text: &visible(&String::from_iter(lines)),
        n_skipped,
    };

    let label = |(span, text): (Span, String)| match span == primary {
        true => listing.primary_label(span.range, text),
        false => listing.label(span.range, text),
    };
    let mut excerpt = Excerpt {
        code: section.code,
        message: section.message,
        severity: section.severity,
        listing,
        labels: section.labels.into_iter().map(label).collect(),
    };
    let plain_labels = excerpt.take_undrawable_labels();
    let theme = match style.color {
        true => GraphicalTheme::unicode(),
        false => GraphicalTheme::unicode_nocolor(),
    };
    GraphicalReportHandler::new_themed(theme)
        .with_width(style.width.max(WIDTH_MIN))
        .without_syntax_highlighting()
        .render_report(text, &excerpt)
        .expect("a listing yields every span, and writing to a string succeeds");
    text.push_str(&plain_labels);
}

/// Builds the headline with the first steps, or with the finding's location if it has no steps.
fn first_section(finding: &Finding, steps: &[Numbered<'_>], files: &dyn Files) -> Section {
    let (primary, mut labels) = (finding.primary.span, labels(steps));
    if labels.iter().all(|(span, _)| span.file == primary.file)
        && !finding.steps.iter().any(|step| step.place.span == primary)
    {
        let label = if steps.is_empty() {
            "here"
        } else {
            "reported here"
        };
        labels.push((primary, label.to_owned()));
    }

    let location = format_location(primary, files);
    Section {
        code: Some(format!("{}[{}] {location}", finding.level, finding.lint.id)),
        message: short(&finding.title()),
        severity: severity(finding.level),
        labels,
    }
}

fn later_section(steps: &[Numbered<'_>]) -> Section {
    Section {
        code: None,
        message: format!("in `{}`", short_path(&steps[0].1.place.item)),
        severity: Severity::Advice,
        labels: labels(steps),
    }
}

fn labels(steps: &[Numbered<'_>]) -> Vec<(Span, String)> {
    let label = |(position, step): &Numbered<'_>| {
        (
            step.place.span,
            format!("{position}. {}", short(&step.message())),
        )
    };
    steps.iter().map(label).collect()
}

fn severity(level: Level) -> Severity {
    match level {
        Level::Deny => Severity::Error,
        Level::Warn => Severity::Warning,
        Level::Note | Level::Allow => Severity::Advice,
    }
}

/// Formats a certainty, with its assumption if it has one.
fn certainty(certainty: &Certainty) -> String {
    match certainty {
        Certainty::Proven => "proven by a run that hung here".to_owned(),
        Certainty::Derived => "derived from the code, with no assumption".to_owned(),
        Certainty::Assumed(what) => format!("assumed: {}", short(what)),
    }
}

/// Appends `words` after `label`, wrapped so that continuation lines start at the same column.
pub(crate) fn push_wrapped(text: &mut String, label: &str, words: &str, style: HumanStyle) {
    let width = style.width.max(WIDTH_MIN);
    let indent = label.chars().count();
    let mut column = indent;
    text.push_str(&painted(label, style));
    for (word_idx, word) in visible(words).split_whitespace().enumerate() {
        let n_chars = word.chars().count();
        if word_idx > 0 && column + 1 + n_chars > width {
            write!(text, "\n{:indent$}", "").expect("writing to a string succeeds");
            column = indent;
        } else if word_idx > 0 {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += n_chars;
    }
    text.push('\n');
}

fn painted(label: &str, style: HumanStyle) -> String {
    match style.color && !label.trim().is_empty() {
        true => format!("\u{1b}[36m{label}\u{1b}[0m"),
        false => label.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{self, Sample};

    const PLAIN: HumanStyle = HumanStyle {
        color: false,
        width: 80,
    };

    #[test]
    fn a_report_reads_like_this() {
        let text = human(&sample::report(), &Sample, PLAIN);
        sample::check_document(&text, include_str!("../expected/report.txt"));
    }

    #[test]
    fn nothing_looked_at_reads_differently_from_nothing_found() {
        let empty = human(&Report::default(), &Sample, PLAIN);
        assert!(empty.starts_with("nothing was analysed: no source file was read"));
    }

    #[test]
    fn colour_is_a_parameter() {
        let coloured = human(
            &sample::report(),
            &Sample,
            HumanStyle {
                color: true,
                width: 80,
            },
        );
        assert!(
            coloured.starts_with("\u{1b}[31mdeny[reentrant-lock] src/store.rs:3:40\u{1b}[0m\n")
        );
        assert!(!human(&sample::report(), &Sample, PLAIN).contains('\u{1b}'));
    }

    #[test]
    fn prose_is_wrapped_under_its_label() {
        let mut text = String::new();
        let style = HumanStyle {
            color: false,
            width: 40,
        };
        push_wrapped(
            &mut text,
            "  help: ",
            "take the guard as a parameter of `flush`",
            style,
        );
        assert_eq!(
            text,
            "  help: take the guard as a parameter of\n        `flush`\n"
        );
    }
}
