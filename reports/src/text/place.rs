//! Converts a span to `file:line:column`, to a byte range, or to lines of source.

use std::ops::Range;
use std::path::Path;

use interlock_source::{FileId, LineCol, Span, TextRange, Workspace};

use crate::text::visible::visible_line;

/// The source of file paths and contents for the renderers.
pub trait Files {
    /// Returns the path relative to the workspace root, with `/` as the separator.
    fn path(&self, file: FileId) -> &str;
    /// Returns the text that was analysed.
    fn text(&self, file: FileId) -> &str;
    /// Returns the text from the start of a 1-based line to the end of the file.
    fn text_from(&self, file: FileId, line: u32) -> &str {
        let text = self.text(file);
        nth_line(text, line).map_or("", |line| &text[line.start..])
    }
}

impl Files for Workspace {
    fn path(&self, file: FileId) -> &str {
        &self.file(file).path
    }

    fn text(&self, file: FileId) -> &str {
        self.file(file).text()
    }

    fn text_from(&self, file: FileId, line: u32) -> &str {
        let (file, start) = (self.file(file), LineCol { line, column: 1 });
        &file.text()[file.bytes(TextRange { start, end: start }).start..]
    }
}

/// The files of a workspace that is a subdirectory of its repository. Code hosts expect paths
/// relative to the repository's root.
pub struct RepositoryFiles<'a> {
    workspace: &'a Workspace,
    paths: Vec<String>,
}

impl<'a> RepositoryFiles<'a> {
    /// Creates a view of the files with paths relative to `root`.
    #[must_use]
    pub fn of(workspace: &'a Workspace, root: &Path) -> RepositoryFiles<'a> {
        let paths = workspace
            .files()
            .iter()
            .map(|file| match file.absolute.strip_prefix(root) {
                Ok(path) => path
                    .to_string_lossy()
                    .replace(std::path::MAIN_SEPARATOR, "/"),
                Err(_) => file.path.clone(),
            });
        RepositoryFiles {
            workspace,
            paths: paths.collect(),
        }
    }
}

impl Files for RepositoryFiles<'_> {
    fn path(&self, file: FileId) -> &str {
        &self.paths[file.0 as usize]
    }

    fn text(&self, file: FileId) -> &str {
        self.workspace.file(file).text()
    }
}

/// Formats the start of a span as `file:line:column`.
pub(crate) fn format_location(span: Span, files: &dyn Files) -> String {
    let LineCol { line, column } = span.range.start;
    format!("{}:{line}:{column}", visible_line(files.path(span.file)))
}

/// Returns the byte range of a text range, clamped to the text.
pub(crate) fn byte_range(text: &str, range: TextRange) -> Range<usize> {
    let start = byte_offset(text, range.start);
    start..byte_offset(text, range.end).max(start)
}

/// Returns the byte offset of a position, clamped to the end of its line or of the text.
fn byte_offset(text: &str, place: LineCol) -> usize {
    let Some(line) = nth_line(text, place.line) else {
        return text.len();
    };
    let column_idx = place.column.saturating_sub(1) as usize;
    let content = text[line.clone()].trim_end_matches(['\r', '\n']);
    let in_line = content.char_indices().nth(column_idx);
    line.start + in_line.map_or(content.len(), |(offset, _)| offset)
}

/// Returns the byte range of a 1-based line, including its line break.
fn nth_line(text: &str, line: u32) -> Option<Range<usize>> {
    let skipped = line.checked_sub(1)? as usize;
    let content = text.split_inclusive('\n').nth(skipped)?;
    let start = content.as_ptr() as usize - text.as_ptr() as usize;
    Some(start..start + content.len())
}

/// The maximum number of characters in a source line that a report quotes in full.
const N_COLUMNS_MAX: usize = 1_000;

/// The number of characters quoted from a line that exceeds `N_COLUMNS_MAX`.
const N_COLUMNS_CLIPPED: usize = 80;

/// Returns `true` if a source line is too long to quote in full.
pub(crate) fn is_too_long(line: &str) -> bool {
    line.chars().nth(N_COLUMNS_MAX).is_some()
}

/// Returns a short part of a long line, starting at the 1-based `column`. Omitted text is marked
/// with `..`.
pub(crate) fn clipped(line: &str, column: usize) -> String {
    let mut rest = line.chars().skip(column.saturating_sub(1));
    let shown: String = rest.by_ref().take(N_COLUMNS_CLIPPED).collect();
    let before = if column > 1 { ".. " } else { "" };
    let after = if rest.next().is_some() { " .." } else { "" };
    format!("{before}{}{after}", shown.trim())
}

/// Returns the numbered lines that a range touches, at most `n_lines_max` of them. `text` starts
/// with the first.
pub(crate) fn excerpt_lines(text: &str, range: TextRange, n_lines_max: usize) -> Vec<(u32, &str)> {
    let first = range.start.line.max(1);
    (first..=range.end.line.max(first))
        .zip(text.lines())
        .take(n_lines_max)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::{Sample, range, span};

    #[track_caller]
    fn check(text: &str, range: TextRange, expected: &str) {
        assert_eq!(&text[byte_range(text, range)], expected);
    }

    #[test]
    fn columns_count_scalar_values_and_bytes_follow() {
        check("let é = \"µs\".lock();\n", range(1, 14, 1, 20), "lock()");
    }

    #[test]
    fn a_range_over_lines_keeps_their_breaks() {
        check(
            "a.insert(\r\n  1,\r\n);\r\n",
            range(1, 3, 3, 2),
            "insert(\r\n  1,\r\n)",
        );
    }

    #[test]
    fn a_place_beyond_its_line_is_its_end() {
        check("one\ntwo\n", range(1, 2, 1, 90), "ne");
        check("one\ntwo\n", range(9, 1, 9, 2), "");
        check("", range(1, 1, 1, 4), "");
    }

    #[test]
    fn a_place_reads_as_file_line_column() {
        assert_eq!(
            format_location(span(0, 3, 20, 26), &Sample),
            "src/cluster.rs:3:20"
        );
    }

    #[test]
    fn an_excerpt_is_the_touched_lines_and_no_more_than_allowed() {
        let text = "one\ntwo\nthree\nfour";
        assert_eq!(
            excerpt_lines(
                &text[nth_line(text, 2).unwrap().start..],
                range(2, 1, 4, 2),
                2
            ),
            [(2, "two"), (3, "three")]
        );
        assert_eq!(excerpt_lines("four", range(4, 1, 7, 2), 9), [(4, "four")]);
    }
}
