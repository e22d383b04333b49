//! Decides whether a macro call among items may generate tests, without expanding it.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

use super::attributes::is_inert;

/// The macros of the standard library and of common crates that generate no test of their own.
const WITHOUT_TESTS: &str = "assert assert_eq assert_ne bitflags cfg cfg_if concat debug_assert \
    debug_assert_eq debug_assert_ne eprintln format format_args lazy_static matches panic pin \
    pin_project println ready stringify task_local thread_local todo unimplemented unreachable \
    vec write writeln";

/// The attributes that may appear in a macro's tokens besides the inert ones: conditions, and the
/// markers of `pin_project!`.
const MARKERS: [&str; 5] = ["cfg", "pin", "project", "project_ref", "project_replace"];

/// The keywords after which `!` negates an expression.
const KEYWORDS: [&str; 5] = ["if", "in", "match", "return", "while"];

/// The `macro_rules!` definitions read so far. Definitions of one name are joined.
#[derive(Default)]
pub(super) struct ItemMacros {
    defined: BTreeMap<String, Signs>,
}

/// The parts of a token stream from which a test could arise.
#[derive(Default)]
struct Signs {
    /// `true` if the tokens contain `test`, `mod` or an unknown attribute.
    is_suspect: bool,
    /// The names of the macros that the tokens call.
    calls: BTreeSet<String>,
}

impl ItemMacros {
    pub(super) fn define(&mut self, name: String, rules: &TokenStream) {
        self.defined.entry(name).or_default().add(rules.clone());
    }

    pub(super) fn is_defined(&self, name: &str) -> bool {
        self.defined.contains_key(name)
    }

    /// Returns `false` if the call's arguments and all macros that it reaches are free of tests.
    pub(super) fn may_declare_tests(&self, call: &syn::Macro) -> bool {
        let mut own = Signs::default();
        own.add(call.tokens.clone());
        let name = call.path.segments.last();
        own.calls.extend(name.map(|last| last.ident.to_string()));

        let (mut open, mut seen) = (vec![&own], BTreeSet::new());
        while let Some(signs) = open.pop() {
            if signs.is_suspect {
                return true;
            }
            for name in signs.calls.iter().filter(|name| seen.insert(*name)) {
                match self.defined.get(name) {
                    Some(definition) => open.push(definition),
                    None if WITHOUT_TESTS.split(' ').any(|known| known == name) => {}
                    None => return true,
                }
            }
        }
        false
    }
}

impl Signs {
    fn add(&mut self, tokens: TokenStream) {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        for at in 0..tokens.len() {
            match &tokens[at..] {
                [TokenTree::Group(group), ..] => self.add(group.stream()),
                [TokenTree::Ident(word), ..] if word == "test" || word == "mod" => {
                    self.is_suspect = true;
                }
                [
                    TokenTree::Ident(name),
                    TokenTree::Punct(bang),
                    TokenTree::Group(_),
                    ..,
                ] if bang.as_char() == '!' && !KEYWORDS.iter().any(|word| name == word) => {
                    self.calls.insert(name.to_string());
                }
                [TokenTree::Punct(hash), TokenTree::Group(attribute), ..]
                    if hash.as_char() == '#' && attribute.delimiter() == Delimiter::Bracket =>
                {
                    self.is_suspect |= !is_harmless(attribute);
                }
                _ => {}
            }
        }
    }
}

/// Returns `true` if an attribute is known, or passed on from the macro's arguments.
fn is_harmless(attribute: &Group) -> bool {
    let first = attribute.stream().into_iter().next();
    let first = first.map(|token| token.to_string()).unwrap_or_default();
    first == "$" || is_inert(&first) || MARKERS.contains(&first.as_str())
}
