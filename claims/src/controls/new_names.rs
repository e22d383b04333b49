//! The comparison of code in which variables and fields may have been renamed.
//!
//! Two lines are *alike* if they differ only in such names, as `let n = self.sold.load(SeqCst);` and
//! `let k = self.cash.load(SeqCst);` do. Functions, types, variants and literals must be the same. A draft counts the lines
//! that are alike to a removed one, so a neighbour that was always there is not taken for it, whatever its names are by now.

use std::collections::BTreeSet;

use interlock_source::internal::has_field;
use interlock_source::{Function, Workspace};

use crate::base::words::{is_name, tokens};
use crate::manifest::diff::code_digest;

/// The keywords that can stand where a variable could.
const KEYWORDS: [&str; 24] = [
    "as", "async", "await", "break", "const", "continue", "else", "false", "fn", "for", "if", "in",
    "let", "loop", "match", "move", "mut", "pub", "ref", "return", "self", "true", "unsafe",
    "while",
];

/// The tokens of some code.
pub(super) struct Tokens(Vec<Token>);

#[derive(PartialEq, Eq)]
enum Token {
    /// A variable, static or constant.
    Variable(String),
    Field {
        name: String,
        is_of_self: bool,
    },
    Other(String),
}

impl Tokens {
    pub(super) fn of(code: &str) -> Tokens {
        let text = tokens(code).replace("let mut ", "let ");
        // A formatter adds and removes commas.
        let all = Vec::from_iter(text.split(' ').filter(|token| !matches!(*token, "," | "")));
        Tokens(Vec::from_iter(
            (0..all.len()).map(|idx| Token::at(&all, idx)),
        ))
    }

    /// Returns the number of places that are alike to `part`.
    pub(super) fn count_alike(&self, part: &Tokens) -> usize {
        self.alike(part).count()
    }

    /// Returns `true` if a place is `part` under new names. Each name that differs must be declared by `part` itself, or no
    /// longer be in use here. A field of `self` must be gone from its type, which `is_field` knows.
    pub(super) fn has_renamed(&self, part: &Tokens, is_field: &dyn Fn(&str) -> bool) -> bool {
        let is_free = |old: &Token| match old {
            Token::Field {
                name,
                is_of_self: true,
            } if is_field(name) => false,
            _ => !self.0.contains(old) || part.declares(old),
        };
        self.alike(part).any(|place| {
            part.0
                .iter()
                .zip(place)
                .all(|(old, new)| old == new || is_free(old))
        })
    }

    /// Returns `true` if all fields of `part` are used here.
    pub(super) fn uses_fields_of(&self, part: &Tokens) -> bool {
        part.fields().all(|field| self.0.contains(field))
    }

    /// Returns `true` if the objects of this line have outlasted a fix, so that it takes a rename for them to go. They are its
    /// fields, or else the variables whose methods it calls.
    pub(super) fn has_objects_in(&self, function: &Tokens, file: &Tokens) -> bool {
        if self.fields().next().is_some() {
            return file.uses_fields_of(self);
        }
        let receivers = self.0.windows(2).filter_map(|pair| match pair {
            [receiver @ Token::Variable(_), Token::Other(dot)] if dot == "." => Some(receiver),
            _ => None,
        });
        let receivers = Vec::from_iter(receivers);
        !receivers.is_empty()
            && receivers
                .iter()
                .all(|receiver| function.0.contains(receiver))
    }

    /// Returns `true` if this line is `old` with another field, as when it wakes the waiters of another condition variable.
    pub(super) fn swaps_field_of(&self, old: &Tokens) -> bool {
        self.count_alike(old) > 0 && !self.uses_fields_of(old)
    }

    fn fields(&self) -> impl Iterator<Item = &Token> {
        self.0
            .iter()
            .filter(|token| matches!(token, Token::Field { .. }))
    }

    fn alike<'a>(&'a self, part: &'a Tokens) -> impl Iterator<Item = &'a [Token]> {
        let places = self.0.windows(part.0.len().max(1));
        places.filter(|place| {
            !part.0.is_empty()
                && part
                    .0
                    .iter()
                    .zip(*place)
                    .all(|(old, new)| old.is_alike(new))
        })
    }

    fn declares(&self, variable: &Token) -> bool {
        self.0.windows(2).any(|pair| {
            pair[1] == *variable
                && matches!(&pair[0], Token::Other(word) if word == "let" || word == "mut")
        })
    }
}

/// Returns the shape of the old version of a function, if a fix has only changed which of its objects it uses where.
/// No comparison of lines tells that from a rename.
pub(crate) fn old_shape(old: &str, new: &str) -> Option<String> {
    let is_alike = Tokens::of(new).count_alike(&Tokens::of(old)) > 0;
    Some(shape(old)).filter(|old| is_alike && *old != shape(new))
}

/// Returns the number of different fields that some code uses.
pub(crate) fn count_fields(code: &str) -> usize {
    let tokens = Tokens::of(code);
    let names = tokens.0.iter().filter_map(|token| match token {
        Token::Field { name, .. } => Some(name),
        _ => None,
    });
    BTreeSet::from_iter(names).len()
}

/// Returns a digest of a function in which each variable and field stands for the place of its first use.
pub(super) fn shape(function: &str) -> String {
    let tokens = Tokens::of(function).0;
    let words = tokens.iter().map(|token| match token {
        Token::Other(text) => text.clone(),
        name => format!("v{}", tokens.iter().take_while(|it| *it != name).count()),
    });
    code_digest(&Vec::from_iter(words).join(" "))
}

/// Returns `true` if the type of which `function` is a method has a field.
pub(super) fn is_field_of(workspace: &Workspace, function: &Function, field: &str) -> bool {
    let owner = function.path.rsplit("::").nth(1);
    owner.is_some_and(|owner| has_field(workspace, owner, field))
}

impl Token {
    fn at(all: &[&str], idx: usize) -> Token {
        let (text, after) = (all[idx], all.get(idx + 1).copied().unwrap_or_default());
        let before = |distance: usize| idx.checked_sub(distance).map(|at| all[at]);
        let is_type = text.starts_with(char::is_uppercase)
            && (text.len() == 1 || text.contains(char::is_lowercase));
        let is_callee =
            matches!(after, "(" | "!" | "::") || (after == ":" && all.get(idx + 2) == Some(&":"));
        let name = text.to_owned();
        if !is_name(text) || text == "_" || is_type || is_callee || KEYWORDS.contains(&text) {
            Token::Other(name)
        } else if before(1) == Some(".") {
            Token::Field {
                name,
                is_of_self: before(2) == Some("self"),
            }
        } else {
            Token::Variable(name)
        }
    }

    fn is_alike(&self, other: &Token) -> bool {
        match (self, other) {
            (Token::Variable(_), Token::Variable(_))
            | (Token::Field { .. }, Token::Field { .. }) => true,
            _ => self == other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_variables_and_fields_that_are_gone_may_be_renamed() {
        let old = Tokens::of("let hits = self.hits.load(order::Relaxed) + n;");
        for (later, is_alike, is_renamed) in [
            (
                "let before = self.hits.load(order::Relaxed) + n; f(hits);",
                true,
                true,
            ),
            (
                "let hits = self.count.load(order::Relaxed,) + k; f(other.hits);",
                true,
                true,
            ),
            (
                "let hits = self.count.load(order::Relaxed) + n; f(self.hits);",
                true,
                false,
            ),
            (
                "let hits = self.hits.load(order::Relaxed) + k; f(n);",
                true,
                false,
            ),
            (
                "let hits = self.hits.load(order::SeqCst) + n;",
                false,
                false,
            ),
            (
                "let hits = self.hits.peek(order::Relaxed) + n;",
                false,
                false,
            ),
            (
                "let hits = self.hits.load(order::Relaxed) + true;",
                false,
                false,
            ),
        ] {
            let later = Tokens::of(later);
            assert_eq!(
                (
                    later.count_alike(&old) == 1,
                    later.has_renamed(&old, &|_| false)
                ),
                (is_alike, is_renamed)
            );
        }
    }
}
