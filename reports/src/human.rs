//! Renders findings for the terminal as labelled source excerpts, followed by a summary of what was
//! and was not analysed.
//!
//! Excerpts follow the order of a finding's steps, with the steps of one function grouped together.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use interlock_lints::{Certainty, Finding, Level, Report};
use interlock_source::FileId;
use miette::{GraphicalReportHandler, GraphicalTheme, LabeledSpan, Severity};

use crate::coverage_text::{coverage_lines, verdict};
use crate::excerpt::{Excerpt, Listing};
use crate::explanation::{Numbered, Part, further, parts, short, short_path};
use crate::place::{Files, format_location};
use crate::visible::{visible, visible_line};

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
        push_finding(&mut text, finding, files, style);
        text.push('\n');
    }
    push_wrapped(&mut text, "", &verdict(report), style);
    for line in coverage_lines(&report.coverage) {
        push_wrapped(&mut text, "  ", &line, style);
    }
    text
}

/// The files of one finding, with control characters replaced by visible symbols.
struct VisibleFiles(BTreeMap<FileId, (String, String)>);

impl VisibleFiles {
    fn of(finding: &Finding, files: &dyn Files) -> VisibleFiles {
        let ids: BTreeSet<FileId> = finding
            .steps
            .iter()
            .map(|step| step.place.span.file)
            .chain([finding.primary.span.file])
            .collect();
        VisibleFiles(
            ids.into_iter()
                .map(|id| (id, (visible_line(files.path(id)), visible(files.text(id)))))
                .collect(),
        )
    }
}

impl Files for VisibleFiles {
    fn path(&self, file: FileId) -> &str {
        &self.0[&file].0
    }

    fn text(&self, file: FileId) -> &str {
        &self.0[&file].1
    }
}

/// Appends one finding with its source excerpts.
pub(crate) fn push_finding(
    text: &mut String,
    finding: &Finding,
    files: &dyn Files,
    style: HumanStyle,
) {
    let files = &VisibleFiles::of(finding, files);
    let parts = parts(finding);
    let first = match parts.first() {
        Some(Part::Steps(steps)) => steps.as_slice(),
        _ => &[],
    };

    push_excerpt(text, first_excerpt(finding, first, files), style);
    for part in parts.iter().skip(1) {
        match part {
            Part::Steps(steps) => push_excerpt(text, steps_excerpt(finding, steps, files), style),
            Part::Omitted(steps) => {
                text.push_str(&format!(
                    "  .. steps {} to {} lead on\n",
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
    if let Some(help) = &finding.help {
        push_wrapped(text, "  help: ", &short(help), style);
    }
}

fn push_excerpt(text: &mut String, mut excerpt: Excerpt<'_>, style: HumanStyle) {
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

/// Builds the first excerpt: the headline and the first steps, or the finding's location if it has
/// no steps.
fn first_excerpt<'a>(
    finding: &Finding,
    steps: &[Numbered<'_>],
    files: &'a dyn Files,
) -> Excerpt<'a> {
    let primary = finding.primary.span;
    let file = steps
        .first()
        .map_or(primary.file, |(_, step)| step.place.span.file);
    let listing = listing(file, files);

    let mut labels = labels(finding, steps, listing);
    if file == primary.file && !finding.steps.iter().any(|step| step.place.span == primary) {
        let label = if steps.is_empty() {
            "here"
        } else {
            "reported here"
        };
        labels.push(listing.primary_label(primary.range, label.to_owned()));
    }

    let code = Some(format!(
        "{}[{}] {}",
        finding.level,
        finding.lint.id,
        format_location(primary, files)
    ));
    Excerpt {
        code,
        message: short(&finding.message),
        severity: severity(finding.level),
        listing,
        labels,
    }
}

fn steps_excerpt<'a>(
    finding: &Finding,
    steps: &[Numbered<'_>],
    files: &'a dyn Files,
) -> Excerpt<'a> {
    let place = &steps[0].1.place;
    let listing = listing(place.span.file, files);
    let message = format!("in `{}`", short_path(&place.item));
    Excerpt {
        code: None,
        message,
        severity: Severity::Advice,
        listing,
        labels: labels(finding, steps, listing),
    }
}

fn labels(finding: &Finding, steps: &[Numbered<'_>], listing: Listing<'_>) -> Vec<LabeledSpan> {
    let label = |(position, step): &Numbered<'_>| {
        let (range, text) = (
            step.place.span.range,
            format!("{position}. {}", short(&step.message)),
        );
        match step.place.span == finding.primary.span {
            true => listing.primary_label(range, text),
            false => listing.label(range, text),
        }
    };
    steps.iter().map(label).collect()
}

fn listing(file: FileId, files: &dyn Files) -> Listing<'_> {
    Listing {
        path: files.path(file),
        text: files.text(file),
    }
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
        Certainty::Proven | Certainty::Derived => certainty.word().to_owned(),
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
        sample::check_document(&text, include_str!("expected/report.txt"));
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
