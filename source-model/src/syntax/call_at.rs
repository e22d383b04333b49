//! The call at a position that debug information gives. It is read from tokens, so it may be in a
//! macro's arguments or in a dependency of any edition.

use std::ops::Range;

use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::{Token, TokenKind, byte_offset, code_tokens, position_of};

/// The keywords that may come before an expression, and are no part of it.
const KEYWORDS: [&str; 14] = [
    "async", "break", "else", "fn", "for", "if", "in", "let", "loop", "match", "move", "mut",
    "return", "while",
];
/// The number of characters beyond which arguments are left out.
const ARGUMENTS_MAX: usize = 24;

/// A call or an `await`, as it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenCall {
    /// The whole expression, from the start of its receiver.
    pub range: TextRange,
    /// The same on one line, with `..` for long arguments.
    pub code: String,
    /// The expression whose method is called, or that is awaited.
    pub receiver: Option<String>,
    /// The name of the method or function.
    pub method: Option<String>,
    /// The variable that a `let` gives the result.
    pub binding: Option<String>,
}

/// The tokens of a file.
pub struct WrittenCalls<'a> {
    text: &'a str,
    tokens: Vec<Token>,
}

impl<'a> WrittenCalls<'a> {
    /// Reads a file, which need not parse.
    #[must_use]
    pub fn of(text: &'a str) -> WrittenCalls<'a> {
        WrittenCalls {
            text,
            tokens: code_tokens(text).collect(),
        }
    }

    /// Returns the call whose method, `await` or first word is at a position.
    #[must_use]
    pub fn at(&self, position: LineCol) -> Option<WrittenCall> {
        let offset = byte_offset(self.text, position);
        let at = (self.tokens.binary_search_by_key(&offset, |it| it.start)).ok()?;
        if !self.is_name(at) {
            return None;
        }
        let (start, end) = (self.start_of_chain(at), self.end_of_call(at)?);
        let call = self.awaited(start..end);
        let is_bound = start >= 3
            && self.word(start - 1) == "="
            && matches!(self.word(start - 3), "let" | "mut");
        Some(WrittenCall {
            range: TextRange {
                start: position_of(self.text, self.tokens[start].start),
                end: position_of(self.text, self.tokens[end - 1].end),
            },
            code: self.on_one_line(start..end),
            receiver: self.receiver(call.clone()).map(|it| self.on_one_line(it)),
            method: self
                .callee(call)
                .map(|(name, _)| self.word(name).to_owned()),
            binding: is_bound.then(|| self.word(start - 2).to_owned()),
        })
    }

    fn word(&self, at: usize) -> &'a str {
        self.tokens.get(at).map_or("", |it| &self.text[it.bytes()])
    }

    fn is_name(&self, at: usize) -> bool {
        (self.tokens.get(at)).is_some_and(|token| token.kind == TokenKind::Word)
            && !KEYWORDS.contains(&self.word(at))
    }

    /// Returns the first bracket of `candidates` that matches the one with which they begin.
    fn partner(&self, mut candidates: impl Iterator<Item = usize>) -> Option<usize> {
        let mut depth = 0;
        candidates.find(|at| {
            match self.tokens[*at].kind {
                TokenKind::Open => depth += 1,
                TokenKind::Close => depth -= 1,
                _ => {}
            }
            depth == 0
        })
    }

    fn start_of_chain(&self, mut start: usize) -> usize {
        loop {
            let before = |n: usize| self.word(start.wrapping_sub(n));
            let mut at = match (before(2), before(1)) {
                (":", ":") if start >= 3 => start - 3,
                (previous, ".") if !matches!(previous, "." | "") => start - 2,
                _ => return start,
            };
            while matches!(self.word(at), ")" | "]" | "?") {
                start = self.partner((0..=at).rev()).unwrap_or(at);
                at = start.wrapping_sub(1);
            }
            if self.word(at) == ">" && self.word(start) == "(" {
                at = self.before_turbofish(at).unwrap_or(at);
            }
            if !self.is_name(at) {
                return start;
            }
            start = at;
        }
    }

    /// Returns the name whose generic arguments end at `end`, as in `pending::<()>`.
    fn before_turbofish(&self, end: usize) -> Option<usize> {
        let mut earlier = (0..end)
            .rev()
            .take_while(|at| !matches!(self.word(*at), ";" | "{" | "}" | "="));
        earlier.find(|at| [1, 2, 3].map(|n| self.word(at + n)) == [":", ":", "<"])
    }

    /// Returns the position after the first arguments that follow a name, or else after its path.
    fn end_of_call(&self, mut at: usize) -> Option<usize> {
        loop {
            let closing = |open: usize| self.partner(open..self.tokens.len());
            at = match (self.word(at + 1), self.word(at + 2)) {
                _ if self.word(at) == "await" => return Some(at + 1),
                ("(", _) => return Some(closing(at + 1)? + 1),
                ("!", "(" | "[" | "{") => return Some(closing(at + 2)? + 1),
                (":", ":") if self.word(at + 3) == "<" => (at..self.tokens.len())
                    .find(|it| (self.word(*it), self.word(it + 1)) == (">", "("))?,
                (":", ":") if self.is_name(at + 3) => at + 3,
                (".", _) if self.is_name(at + 2) => at + 2,
                _ => return Some(at + 1),
            };
        }
    }

    /// Returns a call without its `.await`.
    fn awaited(&self, Range { start, end }: Range<usize>) -> Range<usize> {
        let is_awaited = self.word(end - 1) == "await" && end > start + 2;
        start..if is_awaited { end - 2 } else { end }
    }

    /// Returns the position of the called name, and that of the bracket before the arguments.
    fn callee(&self, call: Range<usize>) -> Option<(usize, usize)> {
        let open = self
            .partner(call.clone().rev())
            .filter(|it| self.word(*it) == "(")?;
        let mut name = open.checked_sub(1)?;
        if self.word(name) == ">" {
            name = self.before_turbofish(name)?;
        }
        (call.contains(&name) && self.is_name(name)).then_some((name, open))
    }

    fn receiver(&self, Range { start, end }: Range<usize>) -> Option<Range<usize>> {
        if self.is_name(end - 1) {
            return Some(start..end);
        }
        let (name, open) = self.callee(start..end)?;
        if name > start && self.word(name - 1) == "." {
            return Some(start..name - 1);
        }
        // As in `Arc::strong_count(&shared)`.
        let argument = open + 2..end - 1;
        let is_path = argument
            .clone()
            .all(|at| self.is_name(at) || self.word(at) == ".");
        (self.word(open + 1) == "&" && is_path).then_some(argument)
    }

    fn on_one_line(&self, range: Range<usize>) -> String {
        let mut line = String::new();
        let mut at = range.start;
        while at < range.end {
            let last = self.partner(at..range.end).unwrap_or(at);
            let text = &self.text[self.tokens[at].start..self.tokens[last].end];
            if last > at && (text.len() > ARGUMENTS_MAX + 2 || text.contains('\n')) {
                line.extend([self.word(at), "..", self.word(last)]);
            } else {
                line.push_str(text);
            }
            at = last + 1;
        }
        line
    }
}
