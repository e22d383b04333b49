//! The line endings and indentation of inserted code, taken from the code around it.

use std::ops::Range;

use crate::base::tokens::{TokenKind, tokens};

/// The width at which rustfmt breaks a line by default.
const MAX_WIDTH: usize = 100;

/// The number of columns that rustfmt counts for a tab.
const TAB_WIDTH: usize = 4;

/// The layout of one line.
#[derive(Clone)]
pub(super) struct Layout<'a> {
    text: &'a str,
    newline: &'static str,
    indent: String,
    /// One level of indentation.
    unit: &'a str,
}

impl<'a> Layout<'a> {
    /// Returns the layout of the line that contains the byte `at`.
    pub(super) fn at(text: &'a str, at: usize) -> Layout<'a> {
        let end = text[at..].find('\n').map(|n| at + n);
        let is_crlf = end
            .or_else(|| text.rfind('\n'))
            .is_some_and(|end| text[..end].ends_with('\r'));
        let indent = indent_of(&text[line_start(text, at)..]);

        // The nearest line above with less indentation opens the enclosing block.
        let above = text[..line_start(text, at)].lines().rev();
        let unit = above
            .filter(|line| !line.trim().is_empty())
            .find_map(|line| Some(indent.strip_prefix(indent_of(line))?).filter(|n| !n.is_empty()));
        Layout {
            text,
            newline: if is_crlf { "\r\n" } else { "\n" },
            indent: indent.to_owned(),
            unit: unit.unwrap_or("    "),
        }
    }

    /// Returns the layout of a block that opens on this line.
    pub(super) fn deeper(&self) -> Layout<'a> {
        Layout {
            indent: format!("{}{}", self.indent, self.unit),
            ..self.clone()
        }
    }

    /// Returns a line break followed by the indentation.
    pub(super) fn line(&self) -> String {
        format!("{}{}", self.newline, self.indent)
    }

    /// Returns the text between an inserted statement and the statement at the byte `at`.
    pub(super) fn separator(&self, at: usize) -> String {
        if self.text[line_start(self.text, at)..at].trim().is_empty() {
            self.line()
        } else {
            " ".to_owned()
        }
    }

    /// Returns the code in `bytes`, moved from a line with the layout `from` to one with this
    /// layout. Lines inside string literals stay as they are.
    pub(super) fn moved(&self, bytes: Range<usize>, from: &Layout<'_>) -> String {
        let code = &self.text[bytes];
        let literals: Vec<Range<usize>> = tokens(code)
            .filter(|token| token.kind == TokenKind::Word && code[token.bytes()].contains('\n'))
            .map(|token| token.bytes())
            .collect();

        let (mut moved, mut at) = (String::new(), 0);
        for line in code.split_inclusive('\n') {
            let is_in_literal = literals
                .iter()
                .any(|literal| literal.start < at && at < literal.end);
            let is_blank = line.ends_with('\n') && line.trim().is_empty();
            match line.strip_prefix(&from.indent) {
                Some(rest) if at > 0 && !is_in_literal && !is_blank => {
                    moved.push_str(&self.indent);
                    moved.push_str(rest);
                }
                _ => moved.push_str(line),
            }
            at += line.len();
        }
        moved
    }

    /// Returns the statement `let PATTERN = VALUE;` for the code in `value`.
    pub(super) fn binding(&self, pattern: &str, value: Range<usize>) -> String {
        let from = Layout::at(self.text, value.start);
        let moved = self.moved(value.clone(), &from);
        let statement = format!("let {pattern} = {moved};");
        let broken = self.deeper();
        if !moved.contains('\n') && !self.fits(&statement) && broken.fits(&format!("{moved};")) {
            return format!("let {pattern} ={}{moved};", broken.line());
        }
        statement
    }

    fn fits(&self, code: &str) -> bool {
        let width = |char| if char == '\t' { TAB_WIDTH } else { 1 };
        self.indent
            .chars()
            .chain(code.chars())
            .map(width)
            .sum::<usize>()
            <= MAX_WIDTH
    }
}

fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |newline| newline + 1)
}

fn indent_of(line: &str) -> &str {
    &line[..line.len() - line.trim_start_matches([' ', '\t']).len()]
}
