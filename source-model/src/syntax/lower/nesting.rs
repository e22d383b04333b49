//! Finds the code that is too deep or too large to parse, and removes it from the text.
//!
//! Such code is overwritten with spaces, keeping the first mention of each variable and adding a
//! `$`. The `$` is a syntax error, so error recovery leaves out the enclosing statement, match arm
//! or item.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::{Token, TokenKind, code_tokens, is_word};
use crate::syntax::ir::Gap;

/// The maximum bracket nesting depth.
const MAX_DEPTH: usize = 512;

/// The maximum number of operators, keywords and brackets between two separators. Operators and
/// method chains nest without brackets.
const MAX_RUN: usize = 2_048;

/// The maximum number of prefix operators on one operand.
const MAX_PREFIXES: usize = 256;

/// The maximum number of commas in one bracket. The parser needs about a kilobyte per element.
const MAX_ELEMENTS: usize = 1_000_000;

/// The number of leading operators or bracket levels that stay when over-long code is blanked out.
/// Error recovery needs them to recognise the kind of statement.
const N_KEPT: usize = 16;

/// The keywords that can nest code without an operator or a bracket.
const NESTING_WORDS: [&str; 14] = [
    "as", "become", "box", "break", "dyn", "fn", "for", "if", "impl", "let", "match", "return",
    "while", "yield",
];

/// A part of a text that exceeds a limit.
struct Excess {
    bytes: Range<usize>,
    reason: String,
}

/// The state of one open bracket.
#[derive(Default)]
struct Level {
    /// The offset of the bracket's contents.
    start: usize,
    /// `true` if the contents must be blanked out, because the brackets inside them nest too
    /// deeply.
    is_too_deep: bool,
    n_commas: usize,
    run: Run,
}

/// The tokens of one bracket level since the last separator.
#[derive(Default)]
struct Run {
    n_operators: usize,
    n_prefixes: usize,
    /// The offset from which the tokens are blanked out if they exceed a limit.
    middle: Option<usize>,
    /// The offset of the last token, which is kept because it may end the statement.
    last: usize,
    /// A description of the limit that these tokens exceed, if any.
    reason: Option<String>,
}

/// Returns the reason if the text nests too deeply to be parsed without overflowing the stack.
pub(crate) fn too_deep(text: &str) -> Option<String> {
    excesses(text).into_iter().next().map(|first| first.reason)
}

/// Blanks out the code that nests too deeply, without changing lines and columns. Returns the new
/// text and the range of each blanked part, or `None` if no code nests too deeply.
pub(crate) fn without_deep_code(text: &str) -> Option<(String, Vec<Gap>)> {
    let excesses = excesses(text);
    if excesses.is_empty() {
        return None;
    }

    let mut kept = String::with_capacity(text.len());
    let mut gaps = Vec::new();
    let (mut offset, mut end) = (0, LineCol { line: 1, column: 1 });
    for Excess { bytes, reason } in excesses {
        let (before, removed) = (&text[offset..bytes.start], &text[bytes.clone()]);
        kept.push_str(before);
        push_blanked(&mut kept, removed);

        let start = advanced(end, before);
        (offset, end) = (bytes.end, advanced(start, removed));
        let range = TextRange { start, end };
        gaps.push(Gap { range, reason });
    }
    Some((kept + &text[offset..], gaps))
}

/// Adds `removed`, the parts that were blanked out for nesting too deeply, to the unanalysed parts
/// in `gaps`. If error recovery already reported an overlapping part, only that part's reason is
/// replaced.
pub(crate) fn add_gaps(gaps: &mut Vec<Gap>, removed: Vec<Gap>) {
    for gap in removed {
        match gaps
            .iter_mut()
            .find(|outer| outer.range.start < gap.range.end && gap.range.start < outer.range.end)
        {
            Some(outer) => outer.reason = gap.reason,
            None => gaps.push(gap),
        }
    }
}

/// Returns the outermost parts of the text that exceed a limit, in order.
fn excesses(text: &str) -> Vec<Excess> {
    let mut found = Vec::new();
    let mut outer: Vec<Level> = Vec::new();
    let mut level = Level::default();
    let mut closed_brace = false;

    for token in code_tokens(text) {
        let written = &text.as_bytes()[token.bytes()];
        // `}` ends an item or statement unless the expression continues.
        if matches!(written, b"," | b";")
            || closed_brace && !matches!(written, b"else" | b"." | b"?")
        {
            level.run.end(&mut found);
        }

        level.n_commas += usize::from(written == b"," && !outer.is_empty());
        if token.kind != TokenKind::Close {
            level.run.add(text, token, closed_brace);
        } else if let Some(parent) = outer.pop() {
            std::mem::replace(&mut level, parent).close(token.start, &mut found);
        }
        if token.kind == TokenKind::Open {
            outer.push(std::mem::take(&mut level));
            level.start = token.end;
            if outer.len() > MAX_DEPTH {
                outer[N_KEPT].is_too_deep = true;
            }
        }
        closed_brace = written == b"}";
    }

    for level in std::iter::once(level).chain(outer.into_iter().rev()) {
        level.close(text.len(), &mut found);
    }

    found.sort_by_key(|excess| excess.bytes.start);
    found.dedup_by(|inner, outer| inner.bytes.start < outer.bytes.end);
    found
}

impl Level {
    fn close(mut self, end: usize, found: &mut Vec<Excess>) {
        if self.is_too_deep {
            found.push(Excess {
                bytes: self.start..end,
                reason: format!("brackets nested deeper than {MAX_DEPTH}"),
            });
        } else if self.n_commas > MAX_ELEMENTS {
            found.push(Excess {
                bytes: self.start..end,
                reason: format!("more than {MAX_ELEMENTS} elements in one list"),
            });
        }
        self.run.end(found);
    }
}

impl Run {
    fn add(&mut self, text: &str, token: Token, follows_brace: bool) {
        // Do not start blanking right after a `}`, because that would look like a new statement.
        if self.n_operators >= N_KEPT && !follows_brace {
            self.middle.get_or_insert(token.start);
        }
        self.last = token.start;
        self.n_operators += usize::from(can_nest(text, token));
        self.n_prefixes = match text.as_bytes()[token.start] {
            b'&' | b'*' | b'!' | b'-' => self.n_prefixes + 1,
            _ => 0,
        };

        if self.reason.is_some() {
            return;
        }
        if self.n_operators > MAX_RUN {
            self.reason = Some(format!("more than {MAX_RUN} operators in one expression"));
        } else if self.n_prefixes > MAX_PREFIXES {
            self.reason = Some(format!("more than {MAX_PREFIXES} operators in a row"));
        }
    }

    fn end(&mut self, found: &mut Vec<Excess>) {
        let run = std::mem::take(self);
        if let Some((start, reason)) = run.middle.zip(run.reason) {
            let bytes = start..run.last;
            found.push(Excess { bytes, reason });
        }
    }
}

/// Returns `true` if the token can add a level to the syntax tree. `==`, `..` and `..=` count once.
fn can_nest(text: &str, token: Token) -> bool {
    let before = &text.as_bytes()[..token.start];
    match &text.as_bytes()[token.bytes()] {
        word if token.kind == TokenKind::Word => {
            NESTING_WORDS.iter().any(|known| known.as_bytes() == word)
        }
        b":" => false,
        b"." => !before.ends_with(b".") || before.ends_with(b".."),
        b"=" => !matches!(before, [.., b'.' | b'=']),
        _ => true,
    }
}

/// Appends a blanked-out copy of `code` with the same number of characters. The copy keeps the line
/// breaks and the first mention of each possible variable. It also has one `$`, which forces a
/// syntax error.
fn push_blanked(text: &mut String, code: &str) {
    let mut names = BTreeSet::new();
    let mut is_marked = false;
    let mut offset = 0;
    let blank = |char| if char == '\n' { char } else { ' ' };

    for token in code_tokens(code) {
        let written = &code[token.bytes()];
        let is_name = written.starts_with(|char: char| char == '_' || char.is_lowercase())
            && written.chars().all(is_word)
            && (written == "await" || !code[..token.start].ends_with('.'));
        let (kept, n_bytes) = if is_name && names.insert(written) {
            (written, written.len())
        } else if !std::mem::replace(&mut is_marked, true) {
            ("$", written.ceil_char_boundary(1))
        } else {
            continue;
        };
        text.extend(code[offset..token.start].chars().map(blank));
        text.push_str(kept);
        offset = token.start + n_bytes;
    }
    text.extend(code[offset..].chars().map(blank));
}

/// Returns the position after `text`, which begins at `start`.
fn advanced(start: LineCol, text: &str) -> LineCol {
    text.chars()
        .fold(start, |LineCol { line, column }, char| match char {
            '\n' => LineCol {
                line: line.saturating_add(1),
                column: 1,
            },
            _ => LineCol {
                line,
                column: column.saturating_add(1),
            },
        })
}

#[cfg(test)]
mod tests {
    use super::too_deep;

    fn check(text: String, expected: bool) {
        assert_eq!(too_deep(&text).is_some(), expected);
    }

    #[test]
    fn brackets_and_operators_have_limits() {
        check("(".repeat(600) + &")".repeat(600), true);
        check("!".repeat(20_000), true);
        check(format!("[{}]", ",".repeat(1_000_001)), true);
        check("if a {} else ".repeat(5_000), true);
    }

    #[test]
    fn removed_code_is_one_gap_that_names_the_limit() {
        let text = "mod m {".repeat(600) + &"}".repeat(600) + "fn a() {}";
        let ir = crate::base::pool::in_pool(|| crate::syntax::lower::parse_file(&text));
        let reasons: Vec<_> = ir.gaps.iter().map(|gap| gap.reason.as_str()).collect();
        assert_eq!(reasons, ["brackets nested deeper than 512"]);
        assert_eq!(ir.items.len(), 2);
    }

    #[test]
    fn long_flat_code_is_read() {
        check("fn a() { b(); }".repeat(20_000), false);
        check(format!("[{}]", "1, ".repeat(20_000)), false);
        check("'a'..='z' | ".repeat(1_000), false);
        check("Code::Unknown | ".repeat(2_000), false);
        check("/* ( */ \"(\" '(' ".repeat(1_000), false);
    }
}
