//! A story for a terminal: its sentences, its steps in a column for each actor, and the source.

use std::collections::BTreeMap;

use interlock_model_runner::internal::story::Story;
use interlock_source::{LineCol, TextRange};
use miette::{GraphicalReportHandler, GraphicalTheme, Severity};

use super::words::{RenderedStory, Row};
use crate::text::excerpt::{Excerpt, Listing};
use crate::text::visible::{visible, visible_line};

/// The column at which sentences are wrapped, and which the steps try to keep.
const WIDTH: usize = 100;
/// The widest that a column needs to be. A row has only one cell, which may run on into the next.
const COLUMN_WIDTH_MAX: usize = 28;
/// The distance up to which two steps share an excerpt.
const NEAR_LINES_MAX: u32 = 4;

/// Renders a story in paragraphs, without a final line break.
pub(crate) fn story_text(story: &Story) -> String {
    let rendered = RenderedStory::of(story);
    let sentences = Vec::from_iter(rendered.sentences.iter().flat_map(|it| wrapped(it)));
    let shown = Vec::from_iter(rendered.excerpts.iter().map(|at| &rendered.rows[*at]));
    let excerpts = shown.chunk_by(|a, b| are_near(a, b)).flat_map(excerpt);
    let mut paragraphs = vec![sentences, steps(&rendered), excerpts.collect()];
    paragraphs.retain(|lines| !lines.is_empty());
    Vec::from_iter(paragraphs.iter().map(|lines| lines.join("\n"))).join("\n\n")
}

/// Breaks a sentence into lines, but not within a name.
fn wrapped(sentence: &str) -> Vec<String> {
    let mut is_in_code = false;
    let words = sentence.split(|char| {
        is_in_code ^= char == '`';
        char == ' ' && !is_in_code
    });
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if width(line) + 1 + width(word) <= WIDTH => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

fn steps(rendered: &RenderedStory<'_>) -> Vec<String> {
    let cells = Vec::from_iter(rendered.rows.iter().map(|row| {
        let mark = row.mark.map(|mark| format!("  <- {mark}"));
        row.text.replace('`', "") + &mark.unwrap_or_default()
    }));
    let places = rendered.rows.iter().map(|row| width(&row.place));
    let place_width = places.max().unwrap_or(0);
    let room = WIDTH.saturating_sub(place_width + 7);
    let rows = rendered.rows.iter().zip(&cells);
    let fitting =
        rows.filter_map(|(row, cell)| room.saturating_sub(width(cell)).checked_div(row.column));
    let fitting = fitting.fold(COLUMN_WIDTH_MAX, usize::min);
    let widths = Vec::from_iter(
        rendered
            .columns
            .iter()
            .map(|name| fitting.max(width(name) + 2).max(8)),
    );

    let line = |number: &str, place: &str, cells: &[&str]| {
        let mut line = format!("{number:>3}  {}", padded(place, place_width + 2));
        line.extend(
            cells
                .iter()
                .zip(&widths)
                .map(|(cell, width)| padded(cell, *width)),
        );
        line.trim_end().to_owned()
    };
    let header = Vec::from_iter(rendered.columns.iter().map(String::as_str));
    let mut lines = vec![line("", "", &header)];
    for (row, cell) in rendered.rows.iter().zip(&cells) {
        let mut cells = vec!["·"; row.column];
        cells.push(cell);
        lines.push(line(&row.number, &row.place, &cells));
    }
    lines
}

/// Returns `true` if the source of two rows fits into one frame.
fn are_near(a: &Row<'_>, b: &Row<'_>) -> bool {
    a.source()
        .zip(b.source())
        .is_some_and(|((a, ..), (b, ..))| {
            a.file == b.file && a.line.abs_diff(b.line) <= NEAR_LINES_MAX
        })
}

fn excerpt(rows: &[&Row<'_>]) -> Vec<String> {
    let sources = Vec::from_iter(rows.iter().filter_map(|row| row.source()));
    let wanted = sources
        .iter()
        .flat_map(|(.., lines)| lines)
        .map(|(number, _)| *number);
    let (Some((site, ..)), Some(first), Some(last)) =
        (sources.first(), wanted.clone().min(), wanted.max())
    else {
        return Vec::new();
    };
    let quoted = sources
        .iter()
        .flat_map(|(_, quote, _)| (quote.first_line..=last).zip(&quote.lines));
    let lines = BTreeMap::from_iter(quoted.filter(|(number, _)| *number >= first));
    let text = visible(&String::from_iter(
        lines.values().flat_map(|line| [line, "\n"]),
    ));
    let listing = Listing {
        path: &visible_line(&site.file),
        text: &text,
        n_skipped: first.saturating_sub(1),
    };
    let labels = rows.iter().zip(&sources).map(|(row, (_, quote, _))| {
        // A call gives up the part of it that has a label of its own, such as an argument.
        let inner = sources.iter().map(|(_, other, _)| other.start);
        let end = inner
            .filter(|it| *it > quote.start)
            .fold(quote.end, Ord::min);
        let [start, end] = [quote.start, end].map(|(line, column)| LineCol { line, column });
        listing.label(TextRange { start, end }, row.label.clone())
    });
    let excerpt = Excerpt {
        code: None,
        message: String::new(),
        severity: Severity::Error,
        listing,
        labels: labels.collect(),
    };
    let mut drawn = String::new();
    GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor())
        .with_context_lines(lines.len())
        .without_syntax_highlighting()
        .render_report(&mut drawn, &excerpt)
        .expect("a listing yields every span, and writing to a string succeeds");

    // The frame follows the line of the empty message.
    let frame = drawn.lines().skip_while(|line| !line.contains('╭'));
    let mut lines = Vec::from_iter(frame.map(|line| line.trim_end().to_owned()));
    let mut rows = rows.to_vec();
    rows.dedup_by_key(|row| row.callers());
    for row in &rows {
        let who = String::from_iter((rows.len() > 1).then(|| format!("{}: ", row.actor)));
        lines.extend(
            row.callers()
                .iter()
                .map(|caller| format!("      {who}{caller}")),
        );
    }
    lines
}

fn width(text: &str) -> usize {
    text.chars().count()
}

fn padded(text: &str, n_columns: usize) -> String {
    format!("{text:n_columns$}")
}
