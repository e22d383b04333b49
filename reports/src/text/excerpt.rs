//! A labelled excerpt of one source file, as a diagnostic for the terminal renderer.
//!
//! This module computes lines and columns itself, so that columns count Unicode scalar values as
//! they do elsewhere, and two distant locations in a long file stay separate excerpts.

use std::error::Error;
use std::fmt;

use interlock_source::{LineCol, TextRange};
use miette::{
    Diagnostic, LabeledSpan, MietteError, MietteSpanContents, Severity, SourceCode, SourceSpan,
    SpanContents,
};

use crate::text::place::{byte_range, clipped, is_too_long};

/// The maximum number of lines in a range that is drawn in full. Only the first line of a longer
/// range is drawn.
const N_LINES_MAX: u32 = 8;

/// A labelled excerpt of one source file.
#[derive(Debug)]
pub(crate) struct Excerpt<'a> {
    /// The line above the message, such as `deny[reentrant-lock]`.
    pub(crate) code: Option<String>,
    /// The message that heads the excerpt.
    pub(crate) message: String,
    /// The severity, which selects the colour and the icon.
    pub(crate) severity: Severity,
    /// The file.
    pub(crate) listing: Listing<'a>,
    /// The labelled source ranges.
    pub(crate) labels: Vec<LabeledSpan>,
}

impl Excerpt<'_> {
    /// Removes the labels if the excerpt would show a line that is too long to draw. Returns the
    /// removed labels as plain text, each with its location and the start of its code.
    pub(crate) fn take_undrawable_labels(&mut self) -> String {
        let listing = self.listing;
        let is_undrawable = |label: &LabeledSpan| {
            let start = listing.start_with_context(label.offset(), 1);
            let end = listing.end_with_context(label.offset() + label.len(), 1);
            listing.text[start..end].lines().any(is_too_long)
        };
        if !self.labels.iter().any(is_undrawable) {
            return String::new();
        }

        let plain = |label: LabeledSpan| {
            let (start, offset) = (listing.line_start(label.offset()), label.offset());
            let line = listing.n_lines_before(start) + 1;
            let column = listing.text[start..offset].chars().count() + 1;
            let code = clipped(&listing.text[start..listing.line_end(offset)], column);
            let (path, message) = (listing.path, label.label().unwrap_or_default());
            format!("    {path}:{line}:{column}: {message}\n      {code}\n")
        };
        self.labels.drain(..).map(plain).collect()
    }
}

impl fmt::Display for Excerpt<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Error for Excerpt<'_> {}

impl Diagnostic for Excerpt<'_> {
    fn code<'a>(&'a self) -> Option<Box<dyn fmt::Display + 'a>> {
        self.code
            .as_ref()
            .map(|code| Box::new(code) as Box<dyn fmt::Display>)
    }

    fn severity(&self) -> Option<Severity> {
        Some(self.severity)
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&self.listing)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        Some(Box::new(self.labels.iter().cloned()))
    }
}

/// The path of a file, and a part of its text.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Listing<'a> {
    /// The path, relative to the workspace root.
    pub(crate) path: &'a str,
    /// Consecutive lines of the file.
    pub(crate) text: &'a str,
    /// The number of lines before `text`.
    pub(crate) n_skipped: u32,
}

impl Listing<'_> {
    /// Creates a label for a range of the file.
    pub(crate) fn label(&self, range: TextRange, text: String) -> LabeledSpan {
        LabeledSpan::new_with_span(Some(text), self.drawn(range))
    }

    /// Creates the primary label, whose location appears in the excerpt's header.
    pub(crate) fn primary_label(&self, range: TextRange, text: String) -> LabeledSpan {
        LabeledSpan::new_primary_with_span(Some(text), self.drawn(range))
    }

    fn n_lines_before(&self, offset: usize) -> usize {
        self.n_skipped as usize + self.text[..offset].matches('\n').count()
    }

    fn drawn(&self, mut range: TextRange) -> SourceSpan {
        for end in [&mut range.start, &mut range.end] {
            end.line = end.line.saturating_sub(self.n_skipped);
        }
        byte_range(self.text, shortened(range)).into()
    }

    fn line_start(&self, offset: usize) -> usize {
        self.text[..offset]
            .rfind('\n')
            .map_or(0, |newline| newline + 1)
    }

    fn line_end(&self, offset: usize) -> usize {
        self.text[offset..]
            .find('\n')
            .map_or(self.text.len(), |newline| offset + newline + 1)
    }

    fn start_with_context(&self, offset: usize, n_lines: usize) -> usize {
        let line_start = self.line_start(offset);
        (0..n_lines).fold(line_start, |start, _| {
            self.line_start(start.saturating_sub(1))
        })
    }

    fn end_with_context(&self, offset: usize, n_lines: usize) -> usize {
        let line_end = self.line_end(offset);
        (0..n_lines).fold(line_end, |end, _| self.line_end(end))
    }
}

/// Returns the range, or only its first line if it is long.
fn shortened(range: TextRange) -> TextRange {
    if range.end.line - range.start.line.min(range.end.line) < N_LINES_MAX {
        return range;
    }
    let end = LineCol {
        line: range.start.line,
        column: u32::MAX,
    };
    TextRange {
        start: range.start,
        end,
    }
}

impl SourceCode for Listing<'_> {
    fn read_span<'a>(
        &'a self,
        span: &SourceSpan,
        context_lines_before: usize,
        context_lines_after: usize,
    ) -> Result<Box<dyn SpanContents<'a> + 'a>, MietteError> {
        let last = span.offset() + span.len().saturating_sub(1);
        if !self.text.is_char_boundary(span.offset()) || last > self.text.len() {
            return Err(MietteError::OutOfBounds);
        }

        // Without context lines, the contents start at the span, so their column is the label's
        // column.
        let start = match context_lines_before {
            0 => span.offset(),
            n_lines => self.start_with_context(span.offset(), n_lines),
        };
        let end = self.end_with_context(self.text.floor_char_boundary(last), context_lines_after);
        let data = &self.text[start..end];
        let line = self.n_lines_before(start);
        let column = self.text[self.line_start(start)..start].chars().count();

        Ok(Box::new(MietteSpanContents::new_named(
            self.path.to_owned(),
            data.as_bytes(),
            (start, data.len()).into(),
            line,
            column,
            data.lines().count(),
        )))
    }
}

#[cfg(test)]
mod tests {
    use miette::{GraphicalReportHandler, GraphicalTheme};

    use super::*;
    use crate::sample::range;

    const TEXT: &str = "one\nzwölf µ\nthree\nfour\n";

    #[track_caller]
    fn check(range: TextRange, n_context: usize, expected: (&str, usize, usize, usize)) {
        let listing = Listing {
            n_skipped: 0,
            path: "src/lib.rs",
            text: TEXT,
        };
        let contents = listing
            .read_span(&listing.drawn(range), n_context, n_context)
            .unwrap();
        let data = std::str::from_utf8(contents.data()).unwrap();
        let shape = (
            data,
            contents.line(),
            contents.column(),
            contents.line_count(),
        );
        assert_eq!(shape, expected);
    }

    #[test]
    fn context_is_whole_lines() {
        check(range(3, 2, 3, 4), 1, ("zwölf µ\nthree\nfour\n", 1, 0, 3));
    }

    #[test]
    fn context_ends_with_the_file() {
        check(range(1, 1, 1, 4), 1, ("one\nzwölf µ\n", 0, 0, 2));
        check(range(4, 1, 4, 5), 2, ("zwölf µ\nthree\nfour\n", 1, 0, 3));
        check(range(9, 1, 9, 5), 0, ("", 4, 0, 0));
    }

    #[test]
    fn without_context_the_column_counts_scalar_values() {
        check(range(2, 7, 2, 8), 0, ("µ\n", 1, 6, 1));
    }

    #[test]
    fn a_long_range_is_drawn_by_its_first_line() {
        let text = "fn long() {\n".to_owned() + &"    step();\n".repeat(9) + "}\n";
        let listing = Listing {
            n_skipped: 0,
            path: "src/lib.rs",
            text: &text,
        };
        assert_eq!(listing.drawn(range(1, 4, 11, 2)), (3..11).into());
        assert_eq!(listing.drawn(range(1, 4, 2, 3)), (3..14).into());
    }

    #[test]
    fn places_far_apart_are_two_excerpts() {
        let text = "    step();\r\n".repeat(900);
        let listing = Listing {
            n_skipped: 0,
            path: "src/lib.rs",
            text: &text,
        };
        let label = |line| listing.label(range(line, 5, line, 11), "here".to_owned());
        let excerpt = Excerpt {
            code: None,
            message: "message".to_owned(),
            severity: Severity::Warning,
            listing,
            labels: vec![label(500), label(800)],
        };
        let mut drawn = String::new();
        let handler = GraphicalReportHandler::new_themed(GraphicalTheme::unicode_nocolor());
        handler.render_report(&mut drawn, &excerpt).unwrap();
        let is_head = |line: &&str| line.contains('╭');
        let heads: Vec<_> = drawn.lines().filter(is_head).map(str::trim).collect();
        assert_eq!(heads, ["╭─[src/lib.rs:500:5]", "╭─[src/lib.rs:800:5]"]);
        assert!(drawn.contains(" 500 │     step();\n"));
    }
}
