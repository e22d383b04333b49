//! A minimal lexer that records only token positions. It is used to compare code regardless of
//! formatting, and to find comments.

use std::ops::Range;

use crate::base::span::{LineCol, TextRange};

/// Returns the tokens of a range joined by single spaces, which removes formatting and comments.
#[must_use]
pub fn normalised_tokens(text: &str, range: TextRange) -> String {
    joined_tokens(&text[byte_range(text, range)])
}

/// Returns the tokens of `text` without comments, separated by single spaces.
pub(crate) fn joined_tokens(text: &str) -> String {
    let mut joined = String::with_capacity(text.len());
    for token in code_tokens(text) {
        if !joined.is_empty() {
            joined.push(' ');
        }
        joined.push_str(&text[token.bytes()]);
    }
    joined
}

/// Returns the byte range that `range` covers, clamped to the text.
#[must_use]
pub fn byte_range(text: &str, range: TextRange) -> Range<usize> {
    let start = byte_offset(text, range.start);
    start..byte_offset(text, range.end).max(start)
}

/// Returns the byte offset of a position, clamped to the end of its line.
#[must_use]
pub(crate) fn byte_offset(text: &str, place: LineCol) -> usize {
    offset_in(text, line_starts(text), place)
}

/// Returns the byte offset of each line. A byte order mark is not part of the first line.
pub(crate) fn line_starts(text: &str) -> impl Iterator<Item = usize> {
    let first = text.len() - text.trim_start_matches('\u{feff}').len();
    std::iter::once(first).chain(text.match_indices('\n').map(|(at, _)| at + 1))
}

/// Like [`byte_offset`], for a text whose lines begin at `starts`.
pub(crate) fn offset_in(
    text: &str,
    mut starts: impl Iterator<Item = usize>,
    place: LineCol,
) -> usize {
    let line_start = starts
        .nth(place.line.saturating_sub(1) as usize)
        .unwrap_or(text.len());
    let line = text[line_start..].split('\n').next().unwrap_or_default();
    let column = place.column.saturating_sub(1) as usize;
    line_start
        + line
            .char_indices()
            .nth(column)
            .map_or(line.len(), |(at, _)| at)
}

/// Returns the line and column of a byte offset.
#[must_use]
pub(crate) fn position_of(text: &str, offset: usize) -> LineCol {
    let before = &text[..offset];
    let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
    let columns = before[line_start..]
        .trim_start_matches('\u{feff}')
        .chars()
        .count();
    let position = |count: usize| u32::try_from(count).unwrap_or(u32::MAX - 1) + 1;
    LineCol {
        line: position(before.bytes().filter(|byte| *byte == b'\n').count()),
        column: position(columns),
    }
}

/// The kind of a token, in just enough detail for comparing code and matching brackets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TokenKind {
    /// An identifier, keyword, number, string, character or lifetime.
    Word,
    /// One character of punctuation.
    Punct,
    /// `(`, `[` or `{`.
    Open,
    /// `)`, `]` or `}`.
    Close,
    /// A comment of any kind, doc comments included.
    Comment,
}

/// A token and its byte range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) kind: TokenKind,
    pub(crate) start: usize,
    pub(crate) end: usize,
}

impl Token {
    pub(crate) fn bytes(self) -> Range<usize> {
        self.start..self.end
    }
}

/// Returns all tokens of `text`, including comments. Never fails: an unclosed string or comment
/// extends to the end.
pub(crate) fn tokens(text: &str) -> impl Iterator<Item = Token> + '_ {
    let mut lexer = Lexer { text, at: 0 };
    std::iter::from_fn(move || lexer.next_token())
}

/// Returns the tokens of `text` without comments.
pub(crate) fn code_tokens(text: &str) -> impl Iterator<Item = Token> + '_ {
    tokens(text).filter(|token| token.kind != TokenKind::Comment)
}

struct Lexer<'a> {
    text: &'a str,
    at: usize,
}

impl Lexer<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn byte(&self, ahead: usize) -> u8 {
        self.text
            .as_bytes()
            .get(self.at + ahead)
            .copied()
            .unwrap_or(0)
    }

    fn next_token(&mut self) -> Option<Token> {
        while self.byte(0).is_ascii_whitespace() {
            self.at += 1;
        }
        if !self.byte(0).is_ascii_graphic() {
            let code = self
                .rest()
                .trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
            self.at = self.text.len() - code.len();
        }
        let start = self.at;
        let first = self.rest().chars().next()?;

        let (kind, length) = match first {
            '/' if self.byte(1) == b'/' => (
                TokenKind::Comment,
                self.rest().find('\n').unwrap_or(self.rest().len()),
            ),
            '/' if self.byte(1) == b'*' => (TokenKind::Comment, block_comment(self.rest())),
            '(' | '[' | '{' => (TokenKind::Open, 1),
            ')' | ']' | '}' => (TokenKind::Close, 1),
            '"' => (TokenKind::Word, quoted(self.rest(), b'"')),
            '\'' => (TokenKind::Word, quote(self.rest())),
            '0'..='9' => (TokenKind::Word, number(self.rest())),
            c if is_word(c) => (TokenKind::Word, word(self.rest())),
            c => (TokenKind::Punct, c.len_utf8()),
        };

        self.at = start + length;
        Some(Token {
            kind,
            start,
            end: self.at,
        })
    }
}

/// Returns `true` if `c` can be part of an identifier.
pub(crate) fn is_word(c: char) -> bool {
    c == '_' || c.is_alphanumeric()
}

fn word_length(text: &str) -> usize {
    let is_plain = |byte: u8| byte == b'_' || byte.is_ascii_alphanumeric();
    match text.bytes().position(|byte| !is_plain(byte)) {
        Some(end) if text.as_bytes()[end].is_ascii() => end,
        _ => text.find(|c| !is_word(c)).unwrap_or(text.len()),
    }
}

/// Returns the length of an identifier, or of a literal whose prefix looks like one: `r"`, `br#"`,
/// `c"`, `b'`, `r#name`.
fn word(text: &str) -> usize {
    let length = word_length(text);
    let rest = &text[length..];
    let next = rest.as_bytes().first();
    match (&text[..length], next) {
        ("r" | "br" | "cr", Some(b'"' | b'#')) => length + raw(rest),
        ("b" | "c", Some(b'"')) => length + quoted(rest, b'"'),
        ("b", Some(b'\'')) => length + quoted(rest, b'\''),
        _ => length,
    }
}

/// Returns the length of a raw string or raw identifier after its prefix.
fn raw(text: &str) -> usize {
    let n_hashes = text.bytes().take_while(|byte| *byte == b'#').count();
    if text.as_bytes().get(n_hashes) != Some(&b'"') {
        return if n_hashes == 1 {
            1 + word_length(&text[1..])
        } else {
            0
        };
    }
    let close = format!("\"{}", "#".repeat(n_hashes));
    let body = n_hashes + 1;
    text[body..]
        .find(&close)
        .map_or(text.len(), |at| body + at + close.len())
}

/// Returns the length from an opening quote through the next unescaped `mark`.
fn quoted(text: &str, mark: u8) -> usize {
    let mut bytes = text.bytes().enumerate().skip(1);
    while let Some((at, byte)) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            _ if byte == mark => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Returns the length of a character literal or a lifetime.
fn quote(text: &str) -> usize {
    let mut chars = text.chars().skip(1);
    match (chars.next(), chars.next()) {
        (Some('\\'), _) | (Some(_), Some('\'')) => quoted(text, b'\''),
        _ => 1 + word_length(&text[1..]),
    }
}

fn number(text: &str) -> usize {
    let mut length = word_length(text);
    let mut after = text[length..].chars();
    let is_fraction = after.next() == Some('.') && after.next().is_some_and(|c| c.is_ascii_digit());
    if is_fraction {
        length += 1 + word_length(&text[length + 1..]);
    }
    // An exponent has only digits before its `e`. This excludes hexadecimal numbers and suffixes
    // such as `usize`.
    let mantissa = text[..length].strip_suffix(['e', 'E']);
    let is_decimal = |digits: &str| {
        digits
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'_' | b'.'))
    };
    if mantissa.is_some_and(is_decimal) && text[length..].starts_with(['+', '-']) {
        length += 1 + word_length(&text[length + 1..]);
    }
    length
}

/// Returns the length of a block comment, which may be nested.
fn block_comment(text: &str) -> usize {
    let bytes = text.as_bytes();
    let (mut at, mut depth) = (0, 0_usize);
    while at < bytes.len() {
        match &bytes[at..] {
            [b'/', b'*', ..] => (depth, at) = (depth + 1, at + 2),
            [b'*', b'/', ..] if depth == 1 => return at + 2,
            [b'*', b'/', ..] => (depth, at) = (depth - 1, at + 2),
            _ => at += 1,
        }
    }
    bytes.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &str) {
        let range = TextRange {
            start: LineCol { line: 1, column: 1 },
            end: LineCol {
                line: u32::MAX,
                column: 1,
            },
        };
        assert_eq!(normalised_tokens(text, range), expected);
    }

    #[test]
    fn layout_and_comments_do_not_count() {
        check("a . b(/* c /* d */ e */ f) // g\n  ;", "a . b ( f ) ;");
        check("/// doc\nfn  f ( ) {\n}", "fn f ( ) { }");
    }

    #[test]
    fn strings_are_kept_whole() {
        check(
            r##"f("a // b", r#"c "d" "#, b"\"", 'x', '\'', b'\\')"##,
            r##"f ( "a // b" , r#"c "d" "# , b"\"" , 'x' , '\'' , b'\\' )"##,
        );
    }

    #[test]
    fn lifetimes_are_no_characters() {
        check(
            "&'a T + 'static; 'b: loop {}",
            "& 'a T + 'static ; 'b : loop { }",
        );
    }

    #[test]
    fn numbers_end_before_ranges_and_methods() {
        check(
            "0..10 1.5e-3 2.max(3) 0xEE-1",
            "0 . . 10 1.5e-3 2 . max ( 3 ) 0xEE - 1",
        );
    }

    #[test]
    fn a_suffix_in_e_is_no_exponent() {
        check(
            "1usize-1 2_isize+x 1e-3f64 1_0E+2",
            "1usize - 1 2_isize + x 1e-3f64 1_0E+2",
        );
    }

    #[test]
    fn unclosed_text_ends() {
        check("f(\"abc", "f ( \"abc");
        check("f /* abc", "f");
        check("r#\"abc", "r#\"abc");
    }

    #[test]
    fn ranges_count_characters_not_bytes() {
        let text = "\u{feff}äö x\nß y";
        let range = |line, from, to| TextRange {
            start: LineCol { line, column: from },
            end: LineCol { line, column: to },
        };
        assert_eq!(&text[byte_range(text, range(1, 4, 5))], "x");
        assert_eq!(&text[byte_range(text, range(2, 3, 4))], "y");
        assert_eq!(
            position_of(text, text.find('x').unwrap()),
            LineCol { line: 1, column: 4 }
        );
        assert_eq!(
            position_of(text, text.find('y').unwrap()),
            LineCol { line: 2, column: 3 }
        );
    }

    #[test]
    fn ranges_outside_the_text_are_clamped() {
        let far = LineCol { line: 9, column: 9 };
        assert_eq!(
            byte_range(
                "ab",
                TextRange {
                    start: far,
                    end: far
                }
            ),
            2..2
        );
        assert_eq!(
            byte_range(
                "ab\ncd",
                TextRange {
                    start: LineCol { line: 1, column: 9 },
                    end: far
                }
            ),
            2..5
        );
    }
}
