//! Macro hygiene: a variable that a macro's body binds is distinct from a variable of the same name
//! at the call site.
//!
//! Only names bound by `let`, `for`, closures and match arms are renamed, and only in statement or
//! expression macros. Items that a macro declares keep their names. If an occurrence of a renamed
//! variable is missed, it stays unresolved and does not resolve to another item.

use crate::base::names::EXPANSION_MARK;
use proc_macro2::{Delimiter, Ident, Spacing, TokenStream, TokenTree};

pub(crate) fn marked(name: &Ident, expansion: u32) -> Ident {
    Ident::new(&format!("{name}{EXPANSION_MARK}{expansion}"), name.span())
}

/// Returns the lower-case variable names that the body of a macro rule binds.
pub(crate) fn locals(template: TokenStream) -> Vec<String> {
    let mut found = Vec::new();
    bound_in(&template.into_iter().collect::<Vec<_>>(), &mut found);
    found.sort_unstable();
    found.dedup();
    found
}

fn bound_in(tokens: &[TokenTree], found: &mut Vec<String>) {
    for (at, token) in tokens.iter().enumerate() {
        let rest = &tokens[at + 1..];
        match token {
            TokenTree::Ident(word) if word == "let" => names(until(rest, &["=", ":", ";"]), found),
            TokenTree::Ident(word) if word == "for" => names(until(rest, &["in"]), found),
            TokenTree::Punct(punct) if punct.as_char() == '|' && begins_closure(tokens, at) => {
                names(until(rest, &["|"]), found);
            }
            TokenTree::Punct(punct) if punct.as_char() == '=' && is(rest.first(), ">") => {
                names(arm_before(&tokens[..at]), found);
            }
            TokenTree::Group(group) => {
                bound_in(&group.stream().into_iter().collect::<Vec<_>>(), found)
            }
            _ => {}
        }
    }
}

/// Returns the pattern of a match arm: the tokens from the end of the previous arm to the `if` or
/// `=>`.
fn arm_before(tokens: &[TokenTree]) -> &[TokenTree] {
    let is_end = |token: &TokenTree| {
        is(Some(token), ",")
            || matches!(token, TokenTree::Group(group) if group.delimiter() == Delimiter::Brace)
    };
    let start = tokens.iter().rposition(is_end).map_or(0, |at| at + 1);
    until(&tokens[start..], &["if"])
}

fn until<'a>(tokens: &'a [TokenTree], ends: &[&str]) -> &'a [TokenTree] {
    let end = tokens
        .iter()
        .position(|token| ends.iter().any(|end| is(Some(token), end)));
    &tokens[..end.unwrap_or(tokens.len())]
}

fn is(token: Option<&TokenTree>, expected: &str) -> bool {
    match token {
        Some(TokenTree::Ident(ident)) => ident == expected,
        Some(TokenTree::Punct(punct)) => {
            expected.len() == 1 && expected.starts_with(punct.as_char())
        }
        _ => false,
    }
}

/// Returns `true` if the `|` at `at` opens a closure's parameter list and is not an operator.
fn begins_closure(tokens: &[TokenTree], at: usize) -> bool {
    match at.checked_sub(1).map(|before| &tokens[before]) {
        None => true,
        Some(TokenTree::Punct(punct)) => {
            matches!(punct.as_char(), ',' | '=' | '>' | ';' | '&' | '!' | ':')
        }
        Some(TokenTree::Ident(word)) => word == "move" || word == "async" || word == "return",
        Some(_) => false,
    }
}

/// Collects the names in a pattern that are certain to be bindings.
fn names(pattern: &[TokenTree], found: &mut Vec<String>) {
    for (at, token) in pattern.iter().enumerate() {
        match token {
            TokenTree::Ident(ident) => {
                let name = ident.to_string();
                let is_variable =
                    name.starts_with(|c: char| c.is_lowercase() || c == '_') && name != "_";
                let is_word = matches!(
                    name.as_str(),
                    "mut" | "ref" | "box" | "true" | "false" | "self" | "crate" | "super"
                );
                let is_metavariable = at > 0 && is(pattern.get(at - 1), "$");
                // Skip paths, macro calls and lower-case struct or variant names.
                let continues = match pattern.get(at + 1) {
                    Some(TokenTree::Punct(punct)) => {
                        punct.as_char() == '!' || punct.as_char() == ':'
                    }
                    Some(TokenTree::Group(_)) => true,
                    _ => false,
                };

                let is_in_path = at > 0
                    && is(pattern.get(at - 1), ":")
                    && at > 1
                    && is(pattern.get(at - 2), ":");
                if is_variable && !is_word && !is_metavariable && !continues && !is_in_path {
                    found.push(name);
                }
            }
            TokenTree::Group(group) => {
                names(&group.stream().into_iter().collect::<Vec<_>>(), found)
            }
            _ => {}
        }
    }
}

/// The role of an identifier in the body of a macro rule, judged by the surrounding tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    /// Not a variable: a field, a method, a path segment or a named argument.
    Other,
    Variable,
    /// Field shorthand in a struct expression or pattern, which names both a field and a variable.
    Shorthand,
}

/// Returns the role of the name at index `at`. `in_struct` is `true` if the tokens are between the
/// braces of a struct.
pub(crate) fn use_of(tokens: &[TokenTree], at: usize, in_struct: bool) -> Use {
    let before = |n: usize| at.checked_sub(n).map(|before| &tokens[before]);
    let next = tokens.get(at + 1);
    let is_member = is(before(1), ".") && !is(before(2), ".");
    let is_in_path = is(before(1), ":") && is(before(2), ":");
    let is_joint = |token: Option<&TokenTree>| matches!(token, Some(TokenTree::Punct(punct)) if punct.spacing() == Spacing::Joint);
    if is_member
        || is_in_path
        || is(before(1), "$")
        || is(before(1), "'")
        || is(next, "!") && !is_joint(next)
    {
        return Use::Other;
    }

    if is(next, ":") {
        let binds = ["let", "mut", "ref", "|"]
            .iter()
            .any(|word| is(before(1), word));
        return if binds && !is_joint(next) {
            Use::Variable
        } else {
            Use::Other
        };
    }

    let stands_alone =
        (before(1).is_none() || is(before(1), ",")) && (next.is_none() || is(next, ","));
    if in_struct && stands_alone {
        Use::Shorthand
    } else {
        Use::Variable
    }
}
