//! Finds the `macro_rules!` items in a text without parsing it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::{Token, TokenKind, code_tokens, is_word, joined_tokens, position_of};
use crate::syntax::ir::Name;

/// A `macro_rules!` item.
#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) name: Name,
    /// The file that contains the definition.
    pub(crate) file: PathBuf,
    /// The text of the rules, including the enclosing brackets.
    pub(crate) text: Box<str>,
    /// The start of the rules.
    pub(crate) start: LineCol,
    /// The macro's textual scope, which ends with the enclosing block or module.
    pub(crate) scope: TextRange,
    /// `true` if the macro has `#[macro_export]`.
    pub(crate) is_exported: bool,
    /// `true` if a `use` in the same file names the macro, which makes it reachable by a path.
    pub(crate) is_reexported: bool,
    /// `true` if no enclosing block or module in the file limits the macro's scope.
    pub(crate) is_file_scoped: bool,
    /// The predicates of the definition's `cfg` attributes.
    pub(crate) predicates: Vec<String>,
}

impl Definition {
    /// Returns `true` if the two are neighbours under `cfg(a)` and `cfg(not(a))`.
    pub(crate) fn complements(&self, other: &Definition) -> bool {
        let ([own], [others]) = (&self.predicates[..], &other.predicates[..]) else {
            return false;
        };
        let negates = |a: &str, b: &str| joined_tokens(a) == joined_tokens(&format!("not({b})"));
        (&self.file, self.scope.end) == (&other.file, other.scope.end)
            && (negates(own, others) || negates(others, own))
    }
}

const KEYWORD: &str = "macro_rules";

/// Returns the definitions in a text, in order. Definitions nested in other definitions are
/// skipped.
pub(crate) fn definitions(text: &str, file: &Path) -> Vec<Arc<Definition>> {
    if !text.contains(KEYWORD) {
        return Vec::new();
    }

    let mut scan = Scan {
        text,
        file,
        open: Vec::new(),
        attributes: Vec::new(),
        found: Vec::new(),
    };
    let tokens: Vec<Token> = code_tokens(text).collect();
    let mut at = 0;
    while at < tokens.len() {
        at = scan.step(&tokens, at);
    }

    let end = position_of(text, text.len());
    let imported = imported_words(text, &tokens);
    let finish = |(mut definition, closed): (Definition, Option<usize>)| {
        definition.scope.end = closed.map_or(end, |byte| position_of(text, byte));
        definition.is_reexported = imported.contains(&definition.name.as_str());
        Arc::new(definition)
    };
    scan.found.into_iter().map(finish).collect()
}

/// Returns the tokens of the text's `use` declarations.
fn imported_words<'t>(text: &'t str, tokens: &[Token]) -> Vec<&'t str> {
    let (mut words, mut imported) = (tokens.iter().map(|token| &text[token.bytes()]), Vec::new());
    while words.any(|word| word == "use") {
        imported.extend(words.by_ref().take_while(|word| *word != ";"));
    }
    imported
}

struct Scan<'a> {
    text: &'a str,
    file: &'a Path,
    /// One entry per open bracket: the indices of the definitions found inside it so far, and
    /// `true` if closing the bracket ends their scope.
    open: Vec<(Vec<usize>, bool)>,
    /// The consecutive attributes before the next item.
    attributes: Vec<&'a str>,
    /// The definitions found, each with the byte offset at which its scope ends, once that is
    /// known.
    found: Vec<(Definition, Option<usize>)>,
}

impl<'a> Scan<'a> {
    /// Processes the token at `at`, and returns the index of the next token to process.
    fn step(&mut self, tokens: &[Token], at: usize) -> usize {
        let token = tokens[at];
        let written = &self.text[token.bytes()];
        match token.kind {
            TokenKind::Punct if written == "#" => {
                let after = at + 1 + usize::from(self.is(tokens, at + 1, "!"));
                if self.is(tokens, after, "[") {
                    let close = closing(tokens, after);
                    self.attributes
                        .push(&self.text[tokens[after].end..tokens[close].start]);
                    return close + 1;
                }
            }
            TokenKind::Open => self
                .open
                .push((Vec::new(), !self.is_macro_use_module(tokens, at))),
            TokenKind::Close => self.close(token.start),
            TokenKind::Word if written == KEYWORD && self.is(tokens, at + 1, "!") => {
                if let Some(next) = self.definition(tokens, at) {
                    self.attributes.clear();
                    return next;
                }
            }
            _ => {}
        }

        // A visibility and `mod name` may come between the attributes and a module's opening brace.
        let is_head = matches!(written, "pub" | "mod" | "(" | ")" | "crate")
            || self.is(tokens, at.wrapping_sub(1), "mod");
        if !is_head {
            self.attributes.clear();
        }
        at + 1
    }

    fn is(&self, tokens: &[Token], at: usize, expected: &str) -> bool {
        tokens
            .get(at)
            .is_some_and(|token| &self.text[token.bytes()] == expected)
    }

    /// Returns `true` for the brace of `#[macro_use] mod name {`, whose macros stay in scope after
    /// the module.
    fn is_macro_use_module(&self, tokens: &[Token], at: usize) -> bool {
        let is_module = self.is(tokens, at, "{") && self.is(tokens, at.wrapping_sub(2), "mod");
        is_module
            && self
                .attributes
                .iter()
                .any(|attribute| attribute.trim().starts_with("macro_use"))
    }

    fn close(&mut self, byte: usize) {
        let Some((inner, ends_scope)) = self.open.pop() else {
            return;
        };
        if !ends_scope && let Some((outer, _)) = self.open.last_mut() {
            outer.extend(inner);
        } else if ends_scope {
            for position in inner {
                self.found[position].1 = Some(byte);
            }
        }
    }

    /// Records a `macro_rules! name { .. }` definition, and returns the index of the token after
    /// it.
    fn definition(&mut self, tokens: &[Token], at: usize) -> Option<usize> {
        let name = tokens
            .get(at + 2)
            .filter(|name| name.kind == TokenKind::Word)?;
        let open = at + 3;
        tokens
            .get(open)
            .filter(|open| open.kind == TokenKind::Open)?;
        let close = closing(tokens, open);
        let bytes = tokens[open].start..tokens[close].end;

        let has = |word: &str| {
            self.attributes
                .iter()
                .any(|attribute| attribute.contains(word))
        };
        let scope = TextRange {
            start: position_of(self.text, bytes.end),
            end: LineCol::default(),
        };
        let definition = Definition {
            name: self.text[name.bytes()].trim_start_matches("r#").into(),
            file: self.file.to_owned(),
            text: self.text[bytes.clone()].into(),
            start: position_of(self.text, bytes.start),
            scope,
            is_exported: has("macro_export"),
            is_reexported: false,
            is_file_scoped: self.open.iter().all(|(_, ends_scope)| !ends_scope),
            predicates: self
                .attributes
                .iter()
                .filter_map(|attribute| {
                    Some(
                        attribute
                            .trim()
                            .strip_prefix("cfg(")?
                            .strip_suffix(')')?
                            .to_owned(),
                    )
                })
                .collect(),
        };

        let position = self.found.len();
        self.found.push((definition, None));
        if let Some((inner, _)) = self.open.last_mut() {
            inner.push(position);
        }
        Some(close + 1)
    }
}

/// Returns the index of the bracket that closes the one at `open`, or of the last token if there is
/// none.
fn closing(tokens: &[Token], open: usize) -> usize {
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate().skip(open) {
        match token.kind {
            TokenKind::Open => depth += 1,
            TokenKind::Close if depth <= 1 => return at,
            TokenKind::Close => depth -= 1,
            _ => {}
        }
    }
    tokens.len() - 1
}

/// Returns each identifier that directly precedes a `!`. The result includes the name of every
/// called macro.
pub(crate) fn called_names(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('!').filter_map(|(at, _)| {
        let before = &text[..at];
        let start = before
            .char_indices()
            .rev()
            .take_while(|(_, c)| is_word(*c))
            .last()?
            .0;
        Some(&before[start..])
    })
}

/// The modules and extern crates that are marked `#[macro_use]`.
#[derive(Clone, Debug, Default)]
pub(crate) struct MacroUses {
    modules: Vec<String>,
    crates: Vec<String>,
}

impl MacroUses {
    pub(crate) fn of(text: &str) -> MacroUses {
        let mut mentions = MacroUses::default();
        // `contains` is vectorised, and `match_indices` is not.
        if !text.contains("#[macro_use") {
            return mentions;
        }

        for (at, _) in text.match_indices("#[macro_use") {
            let Some((_, after)) = text[at..].split_once(']') else {
                continue;
            };
            let mut words = code_tokens(after)
                .take(12)
                .map(|token| &after[token.bytes()])
                .skip_while(|word| !matches!(*word, "mod" | "crate" | ";" | "{"));
            match (words.next(), words.next()) {
                (Some("mod"), Some(name)) => mentions
                    .modules
                    .push(name.trim_start_matches("r#").to_owned()),
                (Some("crate"), Some(name)) => {
                    let alias = if words.next() == Some("as") {
                        words.next()
                    } else {
                        None
                    };
                    mentions.crates.push(alias.unwrap_or(name).to_owned());
                }
                _ => {}
            }
        }

        mentions
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.modules.is_empty() && self.crates.is_empty()
    }

    pub(crate) fn add(&mut self, other: MacroUses) {
        self.modules.extend(other.modules);
        self.crates.extend(other.crates);
    }

    /// Returns `true` if the module in `file` is marked `#[macro_use]`.
    pub(crate) fn uses_module(&self, file: &Path) -> bool {
        let stem = file.file_stem().filter(|stem| *stem != "mod");
        let name = stem.or_else(|| file.parent()?.file_name());
        name.is_some_and(|name| self.modules.iter().any(|module| name == module.as_str()))
    }

    pub(crate) fn uses_crate(&self, krate: &str) -> bool {
        self.crates.iter().any(|name| name == krate)
    }
}
