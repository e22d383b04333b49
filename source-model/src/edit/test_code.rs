//! Finds the test code of a file, and moves it into another version of that file.
//!
//! Items are told apart by their tokens alone, so any text can be read, and all else in it stays.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use crate::base::cfg::CfgExpr;
use crate::base::pool::in_pool;
use crate::base::tokens::{Token, TokenKind, code_tokens, line_starts, position_of, tokens};
use crate::syntax::lower::parse_predicate;

/// The depth of modules below which no items are looked for.
const DEPTH_MAX: usize = 32;

/// A function with `#[test]`, or with an attribute such as `#[tokio::test]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestFunction {
    /// The function's path within its file.
    pub path: String,
    /// The line on which the function ends.
    pub line: u32,
    /// `true` if the function has `#[ignore]`.
    pub is_ignored: bool,
}

/// An item as it is written, whatever a build makes of it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WrittenItem<'t> {
    /// The headers of the modules and `impl` blocks around the item, outermost first.
    pub owners: Vec<String>,
    /// The text between the brackets of each attribute.
    pub attributes: Vec<&'t str>,
    /// The same for its owners, after the inner attributes of its file.
    pub outer_attributes: Vec<&'t str>,
    /// The tokens after the attributes.
    pub tokens: Vec<&'t str>,
    /// The lines of those tokens.
    pub lines: RangeInclusive<u32>,
    /// The item's place in the text, with its attributes and documentation.
    pub bytes: Range<usize>,
    /// `true` if the item is only compiled for tests.
    pub is_for_tests: bool,
}

/// An item, with its attributes and documentation.
struct Part<'t> {
    bytes: Range<usize>,
    /// The text between the brackets of each attribute.
    attributes: Vec<&'t str>,
    /// The tokens between the attributes and the body.
    header: Vec<&'t str>,
    /// The position after the opening brace of a module or `impl`, and the items in it.
    inner: Option<(usize, Vec<Part<'t>>)>,
}

/// Replacements of byte ranges.
type Edits = Vec<(Range<usize>, String)>;

/// Returns the tests of a file.
#[must_use]
pub fn test_functions(text: &str) -> Vec<TestFunction> {
    let (parts, mut found) = (parts(text), Vec::new());
    visit(&parts, &mut Vec::new(), &mut |modules, part| {
        if let Some(name) = part.name("fn").filter(|_| part.has_attribute("test")) {
            found.push(TestFunction {
                path: [modules, &[name]].concat().join("::"),
                line: position_of(text, part.bytes.end).line,
                is_ignored: part.has_attribute("ignore"),
            });
        }
    });
    found
}

/// Returns the items of a file. A module or `impl` block that has members is replaced by them.
#[must_use]
pub fn written_items(text: &str) -> Vec<WrittenItem<'_>> {
    let (parts, starts) = (parts(text), Vec::from_iter(line_starts(text)));
    let line = |at| u32::try_from(starts.partition_point(|start| *start <= at)).unwrap_or(u32::MAX);
    let inner = inner_attributes(text);
    let mut open = Vec::from_iter(
        parts
            .iter()
            .rev()
            .map(|part| (part, Vec::new(), inner.clone(), false)),
    );
    let mut items = Vec::new();
    while let Some((part, mut owners, mut outer_attributes, is_in_tests)) = open.pop() {
        let is_for_tests = is_in_tests || in_pool(|| part.is_for_tests());
        if !part.members().is_empty() {
            owners.push(part.header.join(" "));
            outer_attributes.extend(&part.attributes);
            let members = part.members().iter().rev();
            open.extend(members.map(|member| {
                (
                    member,
                    owners.clone(),
                    outer_attributes.clone(),
                    is_for_tests,
                )
            }));
            continue;
        }

        let code = &text[part.bytes.clone()];
        let tokens = Vec::from_iter(code_tokens(code));
        let mut rest = &tokens[..];
        while rest.first().is_some_and(|own| &code[own.bytes()] == "#") {
            rest = &rest[1 + tree_length(&rest[1..])..];
        }
        let start = part.bytes.start + rest.first().map_or(0, |first| first.start);
        items.push(WrittenItem {
            owners,
            attributes: part.attributes.clone(),
            outer_attributes,
            tokens: rest.iter().map(|token| &code[token.bytes()]).collect(),
            lines: line(start)..=line(part.bytes.end),
            bytes: part.bytes.clone(),
            is_for_tests,
        });
    }
    items
}

/// Returns the text between the brackets of each `#![…]` in a file.
fn inner_attributes(text: &str) -> Vec<&str> {
    let tokens = Vec::from_iter(code_tokens(text));
    let is_start = |at: &usize| {
        tokens[*at..]
            .iter()
            .map(|it| &text[it.bytes()])
            .take(3)
            .eq(["#", "!", "["])
    };
    let within = |at: usize| {
        let tree = &tokens[at + 2..][..tree_length(&tokens[at + 2..])];
        text.get(tree.first()?.end..tree.last()?.start)
    };
    (0..tokens.len())
        .filter(is_start)
        .filter_map(within)
        .collect()
}

/// Returns the modules that a file declares only for tests, and that have files of their own. Each
/// is a `#[path]`, or else a path without extension from the directory of the file's submodules.
#[must_use]
pub fn test_modules(text: &str) -> Vec<String> {
    fn add(parts: &[Part<'_>], (above, is_test): (&str, bool), found: &mut Vec<String>) {
        for part in parts {
            let Some(name) = part.name("mod") else {
                continue;
            };
            let is_test = is_test || part.is_for_tests();
            let mut attributes = part.attributes.iter();
            let path =
                attributes.find_map(|attribute| attribute.strip_prefix("path")?.split('"').nth(1));
            let path = format!("{above}{}", path.unwrap_or(name));
            match &part.inner {
                Some((_, inner)) => add(inner, (&format!("{path}/"), is_test), found),
                None => found.extend(is_test.then_some(path)),
            }
        }
    }
    let mut found = Vec::new();
    in_pool(|| add(&parts(text), ("", false), &mut found));
    found
}

/// Returns `old` with the test code of `new` in place of its own.
#[must_use]
pub fn with_tests_of(old: &str, new: &str) -> String {
    let (old_parts, new_parts, mut edits) = (parts(old), parts(new), Edits::new());
    let new_parts = Vec::from_iter(&new_parts);
    in_pool(|| merge((old.len(), &old_parts), (new, &new_parts), &mut edits));
    edited(old, edits)
}

/// Returns `text` with some items and imports of `other`, another version of its file. `starts` has
/// the first byte of each item. `is_imported` is asked about the tokens of each path that only
/// `other` imports.
#[must_use]
pub fn with_items_of(
    text: &str,
    other: &str,
    starts: &[usize],
    is_imported: &dyn Fn(&[&str]) -> bool,
) -> String {
    let (own_parts, other_parts, mut edits) = (parts(text), parts(other), Edits::new());
    let mut open = vec![(text.len(), &own_parts[..], &other_parts[..])];
    while let Some((empty_at, own, others)) = open.pop() {
        let paths = Vec::from_iter(own.iter().flat_map(Part::imports));
        let is_known = |path: &Vec<&str>| match imported_name(path) {
            None => paths.contains(path),
            name => {
                paths.iter().any(|known| imported_name(known) == name)
                    || own.iter().any(|part| part.declared_name() == name)
            }
        };

        let mut at = own.first().map_or(empty_at, |first| first.bytes.start);
        for part in others
            .iter()
            .filter(|part| !in_pool(|| part.is_for_tests()))
        {
            if let Some(same) = own.iter().find(|same| same.header == part.header) {
                at = same.bytes.end;
                if let Some((start, members)) = &same.inner {
                    open.push((*start, members, part.members()));
                }
            } else if starts.iter().any(|start| part.bytes.contains(start)) {
                edits.push((at..at, format!("\n{}\n", &other[part.bytes.clone()])));
            } else {
                for path in part.imports() {
                    if !is_known(&path) && is_imported(&path) {
                        edits.push((at..at, part.import_of(&path)));
                    }
                }
            }
        }
    }
    edited(text, edits)
}

/// Removes the tests from `new` that `old` lacks or has in another form, except those with a name in
/// `kept`, together with the new functions and imports that only they use. They may need code that
/// the old version of the crate lacks. The remaining lines keep their numbers.
///
/// Code uses a trait or a glob without naming it, so these imports stay. `may_be_trait` is asked
/// about capitalised names.
#[must_use]
pub fn without_other_tests(
    new: &str,
    old: &str,
    kept: &[&str],
    may_be_trait: &dyn Fn(&str) -> bool,
) -> String {
    let words_of = |text| Vec::from_iter(code_tokens(text).map(|token| &text[token.bytes()]));
    let mut known = Vec::new();
    let old_parts = parts(old);
    visit(&old_parts, &mut Vec::new(), &mut |_, part| {
        let is_test = part.has_attribute("test");
        known.extend(is_test.then(|| words_of(&old[part.bytes.clone()])));
    });

    let (new_parts, mut edits) = (parts(new), Edits::new());
    let is_other = |part: &Part<'_>| {
        let name = part.name("fn").filter(|_| part.has_attribute("test"));
        name.is_some_and(|name| !kept.contains(&name))
            && !known.contains(&words_of(&new[part.bytes.clone()]))
    };
    remove(new, &new_parts, &is_other, &mut edits);
    let (mut text, in_old, in_new) = (edited(new, edits), counts(old), counts(new));
    loop {
        let (now, parts, mut edits) = (counts(&text), parts(&text), Edits::new());
        let is_orphan = |name: &str| {
            now.get(name) == Some(&1)
                && in_new.get(name) > Some(&1)
                && !in_old.contains_key(name)
                && !matches!(name, "*" | "_" | "self")
                && !(name.starts_with(char::is_uppercase) && may_be_trait(name))
        };
        remove_orphans(&text, &parts, &is_orphan, &mut edits);
        if edits.is_empty() {
            return text;
        }
        text = edited(&text, edits);
    }
}

impl<'t> Part<'t> {
    /// Returns the item's name, if `keyword` declares it.
    fn name(&self, keyword: &str) -> Option<&'t str> {
        let at = self.header.iter().position(|word| *word == keyword)?;
        self.header.get(at + 1).copied()
    }

    fn declared_name(&self) -> Option<&'t str> {
        let keywords = [
            "fn", "struct", "enum", "trait", "type", "mod", "static", "const",
        ];
        keywords.into_iter().find_map(|keyword| self.name(keyword))
    }

    /// Returns the tokens of each path of a `use`, without braces.
    fn imports(&self) -> Vec<Vec<&'t str>> {
        let (["use", trees @ ..] | ["pub", "use", trees @ ..] | ["pub", _, "use", trees @ ..]) =
            &self.header[..]
        else {
            return Vec::new();
        };
        let words = trees
            .iter()
            .flat_map(|&tree| code_tokens(tree).map(move |token| &tree[token.bytes()]));
        let (mut paths, mut path, mut prefixes) = (Vec::new(), Vec::new(), Vec::new());
        for word in words.chain([","]) {
            match word {
                "{" => prefixes.push(path.len()),
                "," | "}" => {
                    if path.last().is_some_and(|last| *last != ":") {
                        paths.push(
                            path.strip_suffix(&[":", ":", "self"])
                                .unwrap_or(&path)
                                .to_vec(),
                        );
                    }
                    if word == "}" {
                        prefixes.pop();
                    }
                    path.truncate(prefixes.last().copied().unwrap_or(0));
                }
                _ => path.push(word),
            }
        }
        paths
    }

    /// Returns this `use` with only one of its paths.
    fn import_of(&self, path: &[&str]) -> String {
        let mut line = String::from("\n");
        line.extend(
            self.attributes
                .iter()
                .map(|attribute| format!("#[{attribute}] ")),
        );
        let visibility = self.header.iter().take_while(|word| **word != "use");
        line.extend(visibility.flat_map(|word| [word, " "]));
        line += "use ";
        line.extend(
            path.iter()
                .map(|&word| if word == "as" { " as " } else { word }),
        );
        line + ";\n"
    }

    fn has_attribute(&self, name: &str) -> bool {
        let attributes = self.attributes.iter();
        let mut paths = attributes.filter_map(|attribute| attribute.split(['(', '=']).next());
        paths.any(|path| path.rsplit("::").next().map(str::trim) == Some(name))
    }

    fn is_for_tests(&self) -> bool {
        let is_test =
            |predicate: &CfgExpr| matches!(predicate, CfgExpr::Flag(flag) if flag == "test");
        let needs_test = |attribute: &&str| {
            let rest = attribute.strip_prefix("cfg")?.trim();
            parse_predicate(rest.strip_prefix('(')?.strip_suffix(')')?)?.value_given(&is_test)
        };
        let attributes = self
            .attributes
            .iter()
            .filter(|attribute| attribute.contains("test"));
        self.has_attribute("test") || attributes.filter_map(needs_test).any(|is_on| !is_on)
    }

    fn members(&self) -> &[Part<'t>] {
        self.inner.as_ref().map_or(&[], |(_, parts)| parts)
    }
}

fn imported_name<'t>(path: &[&'t str]) -> Option<&'t str> {
    path.last()
        .copied()
        .filter(|name| !matches!(*name, "*" | "_"))
}

/// Calls `each` for every item, with the names of the inline modules around it.
fn visit<'t>(
    parts: &[Part<'t>],
    modules: &mut Vec<&'t str>,
    each: &mut dyn FnMut(&[&'t str], &Part<'t>),
) {
    for part in parts {
        each(modules, part);
        if let Some(name) = part.name("mod") {
            modules.push(name);
            visit(part.members(), modules, each);
            modules.pop();
        }
    }
}

/// Replaces the test code among `old` by that among `new`. Each item follows the same item as in
/// `new`, because the order matters for macros. `empty_at` is the place for items if `old` has none.
fn merge(
    (empty_at, old): (usize, &[Part<'_>]),
    (text, new): (&str, &[&Part<'_>]),
    edits: &mut Edits,
) {
    let mut at = old.first().map_or(empty_at, |other| other.bytes.start);
    for part in new {
        let same = old.iter().find(|other| other.header == part.header);
        at = same.map_or(at, |other| other.bytes.end);
        if part.is_for_tests() {
            edits.push((at..at, format!("\n{}\n", &text[part.bytes.clone()])));
        }
    }

    for (idx, part) in old.iter().enumerate() {
        if part.is_for_tests() {
            edits.push((part.bytes.clone(), String::new()));
        } else if let Some((start, inner)) = &part.inner {
            // Several `impl` blocks may have one header. The first gets the test code of all.
            let is_same = |other: &Part<'_>| other.header == part.header && !other.is_for_tests();
            let is_first = !old[..idx].iter().any(is_same);
            let same = new.iter().filter(|other| is_first && is_same(other));
            let members = Vec::from_iter(same.flat_map(|other| other.members()));
            merge((*start, inner), (text, &members), edits);
        }
    }
}

/// Removes the selected items, and allows what they leave unused in their modules.
fn remove(
    text: &str,
    parts: &[Part<'_>],
    is_selected: &dyn Fn(&Part<'_>) -> bool,
    edits: &mut Edits,
) {
    if parts.iter().any(is_selected) {
        let start = parts[0].bytes.start;
        edits.push((start..start, "#![allow(unused)] ".to_owned()));
    }
    for part in parts {
        match is_selected(part) {
            true => edits.push(blanked(text, part.bytes.clone())),
            false => remove(text, part.members(), is_selected, edits),
        }
    }
}

/// Removes the private functions and the imports whose names are selected.
fn remove_orphans(
    text: &str,
    parts: &[Part<'_>],
    is_orphan: &dyn Fn(&str) -> bool,
    edits: &mut Edits,
) {
    for part in parts {
        match part.header[..] {
            ["use", "std" | "core" | "alloc", ..] => {}
            ["fn", name, ..] | ["async", "fn", name, ..] | ["use", .., name] if is_orphan(name) => {
                let is_test = part.has_attribute("test");
                edits.extend((!is_test).then(|| blanked(text, part.bytes.clone())));
            }
            ["use", ..] => {
                let (start, own) = (part.bytes.start, &text[part.bytes.clone()]);
                for three in Vec::from_iter(code_tokens(own)).windows(3) {
                    let end = match [0, 1, 2].map(|idx| &own[three[idx].bytes()]) {
                        ["{" | ",", name, ","] if is_orphan(name) => three[2].end,
                        ["{" | ",", name, "}"] if is_orphan(name) => three[1].end,
                        _ => continue,
                    };
                    edits.push(blanked(text, start + three[1].start..start + end));
                }
            }
            _ if part.name("mod").is_some() => {
                remove_orphans(text, part.members(), is_orphan, edits);
            }
            _ => {}
        }
    }
}

fn blanked(text: &str, bytes: Range<usize>) -> (Range<usize>, String) {
    let lines = text[bytes.clone()].matches('\n').collect();
    (bytes, lines)
}

fn edited(text: &str, mut edits: Edits) -> String {
    edits.sort_by_key(|(bytes, _)| (bytes.start, bytes.end));
    let (mut result, mut at) = (String::new(), 0);
    for (bytes, with) in edits {
        result += text.get(at..bytes.start).unwrap_or_default();
        result += &with;
        at = at.max(bytes.end);
    }
    result + &text[at..]
}

/// Returns how often each token occurs.
fn counts(text: &str) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for token in code_tokens(text) {
        *counts.entry(&text[token.bytes()]).or_default() += 1;
    }
    counts
}

fn parts(text: &str) -> Vec<Part<'_>> {
    let is_kept = |token: &Token| {
        let own = &text[token.bytes()];
        token.kind != TokenKind::Comment || own.starts_with("///") || own.starts_with("/**")
    };
    let tokens = tokens(text).filter(|token| is_kept(token) && &text[token.bytes()] != "\u{feff}");
    split(text, &Vec::from_iter(tokens), 0)
}

/// Splits the tokens of a file, module or `impl` into items.
fn split<'t>(text: &'t str, mut rest: &[Token], depth: usize) -> Vec<Part<'t>> {
    let word = |token: &Token| &text[token.bytes()];
    let (mut parts, mut start) = (Vec::new(), None);
    let (mut attributes, mut header) = (Vec::new(), Vec::<&str>::new());
    while let Some(first) = rest.first() {
        let is_attribute = header.is_empty() && word(first) == "#";
        let is_inner = is_attribute && rest.get(1).map(word) == Some("!");
        let n_before = usize::from(is_attribute) + usize::from(is_inner);
        let (tree, after) = rest.split_at(n_before + tree_length(&rest[n_before..]));
        let (end, within) = (
            tree[tree.len() - 1].end,
            tree.get(n_before + 1..tree.len() - 1),
        );
        let within = within.unwrap_or_default();
        rest = after;
        if is_inner {
            continue;
        }

        let from = *start.get_or_insert(first.start);
        let is_body = word(first) == "{" && !ends_in_semicolon(&header);
        if is_attribute {
            let ends = within.first().zip(within.last());
            attributes.extend(ends.map(|(first, last)| &text[first.start..last.end]));
        } else if is_body || word(first) == ";" {
            let has_items = header.contains(&"mod") || header.contains(&"impl");
            let has_items = is_body && has_items && !header.contains(&"fn") && depth < DEPTH_MAX;
            parts.push(Part {
                bytes: from..end,
                attributes: std::mem::take(&mut attributes),
                header: std::mem::take(&mut header),
                inner: has_items.then(|| (first.end, split(text, within, depth + 1))),
            });
            start = None;
        } else if first.kind != TokenKind::Comment {
            header.push(&text[first.start..end]);
        }
    }
    parts
}

/// Returns `true` for the start of an item that goes on after a pair of braces.
fn ends_in_semicolon(header: &[&str]) -> bool {
    let mut words = header
        .iter()
        .filter(|word| **word != "pub" && !word.starts_with('('));
    match words.next().copied() {
        Some("use" | "static") => true,
        Some("const") => words.nth(1) == Some(&":"),
        _ => false,
    }
}

/// Returns the number of tokens up to the bracket that closes the first, or 1 for another token.
fn tree_length(tokens: &[Token]) -> usize {
    let mut depth = 0_usize;
    let last = tokens.iter().position(|token| {
        match token.kind {
            TokenKind::Open => depth += 1,
            TokenKind::Close => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    });
    last.map_or(tokens.len(), |last| last + 1)
}
