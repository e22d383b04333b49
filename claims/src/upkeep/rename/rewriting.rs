//! Replaces a name in the strings of a manifest. Its comments and layout stay.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{Rename, SourceNames, is_capitalised};
use crate::base::callee::bare_name;
use crate::base::words::{Word, replace_paths};
use crate::manifest::ON;

/// The keys whose values are looked up among all paths of the workspace.
const SYMBOL_KEYS: [&str; 11] = [
    "within", "from", "lock", "first", "second", "scope", "symbol", "edit", "function", "undo",
    "pieces",
];

/// The kind of text that a string of a manifest has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    /// Symbols, events, qualifiers or doubts.
    Names,
    Code,
    Prose,
}

/// A string in which names can occur.
pub(super) struct ManifestString {
    /// The bytes of the literal, with its quotes.
    span: Range<usize>,
    is_symbol: bool,
    pub(super) content: Content,
    pub(super) value: String,
}

impl Content {
    fn of(table: &str, key: &str) -> Option<Content> {
        Some(match (table, key) {
            ("undo", "id") => Content::Names,
            ("control" | "edits", "with")
            | (
                _,
                "diff" | "code" | "helper" | "replace" | "insert_before" | "insert_after"
                | "insert_at_start" | "insert_at_end",
            ) => Content::Code,
            ("target" | "build" | "override" | "old_code" | "lines", _)
            | ("fix", "commit" | "parent" | "message")
            | ("watch", "old_digest" | "new_digest" | "old_shape")
            | ("object", "old" | "new")
            | ("control", "symptom" | "bug" | "patch" | "commit" | "files")
            | (
                _,
                "id" | "kind" | "lint" | "order" | "package" | "target" | "features" | "cfg"
                | "origin" | "file" | "from_commit" | "result",
            ) => return None,
            ("audit", _)
            | ("claim", "bug" | "bug_kind" | "effect")
            | ("watch", "change")
            | (
                _,
                "title" | "symptom" | "root_cause" | "fix" | "limits" | "notes" | "reason" | "why",
            ) => Content::Prose,
            _ => Content::Names,
        })
    }
}

impl SourceNames<'_> {
    /// Returns the text of a manifest with one rename made.
    #[must_use]
    pub fn rewritten(&self, text: &str, rename: &Rename) -> String {
        let mut result = text.to_owned();
        for string in strings(text).iter().rev() {
            let replaced =
                |text: &str| replace_paths(text, |path| self.replacement(rename, string, path));
            let (value, mut literal) = (
                replaced(&string.value),
                replaced(&text[string.span.clone()]),
            );
            if value == string.value {
                continue;
            }
            // An escape can hide a name in the literal.
            if !DeValue::parse(&literal).is_ok_and(|read| read.get_ref().as_str() == Some(&value)) {
                literal = toml::Value::String(value).to_string();
            }
            result.replace_range(string.span.clone(), &literal);
        }
        result
    }

    fn replacement(
        &self,
        rename: &Rename,
        string: &ManifestString,
        path: Word<'_>,
    ) -> Option<String> {
        let [old, new, mut written] =
            [&rename.old, &rename.new, path.text].map(|path| Vec::from_iter(path.split("::")));
        if string.is_symbol && written == old {
            return Some(rename.new.clone());
        }

        // Events and code have short paths, so each segment is replaced by its counterpart.
        let name = bare_name(&rename.old);
        let at = written.iter().rposition(|segment| *segment == name)?;
        let is_bare = matches!(written[..at], [] | ["Self" | "_"]);
        let pairs = written[..=at].iter().rev().zip(old.iter().rev());
        let is_meant = match is_bare {
            true => self.is_meant_alone(rename, string, path),
            false => pairs
                .take(if string.is_symbol { old.len() } else { 2 })
                .all(|(written, old)| written == old),
        };
        let n_replaced = if is_bare { 1 } else { old.len() };
        for (segment, new) in written[..=at]
            .iter_mut()
            .rev()
            .zip(new.iter().rev())
            .take(n_replaced)
        {
            *segment = new;
        }
        is_meant.then(|| written.join("::"))
    }

    /// Returns `true` if the old name, where it stands without its type, means the renamed item.
    fn is_meant_alone(&self, rename: &Rename, string: &ManifestString, path: Word<'_>) -> bool {
        let name = bare_name(&rename.old);
        let is_unique =
            is_capitalised(name) || !self.words.contains(name) || path.text.contains("::");
        let is_call = path.after.starts_with('(')
            || path.after.starts_with("::<")
            || path.before.ends_with("fn ");
        match string.content {
            Content::Prose => {
                path.text.contains("::")
                    || path.before.matches('`').count() % 2 == 1
                        && (is_unique || path.before.ends_with('`'))
            }
            Content::Names => {
                !is_operation(path)
                    && (is_unique || string.is_symbol || self.has_function(&rename.new))
            }
            Content::Code if self.has_line_of(path) => false,
            Content::Code if is_unique => true,
            Content::Code if self.has_function(&rename.new) => is_call,
            Content::Code => {
                !is_call && (path.before.ends_with('.') || path.after.starts_with(':'))
            }
        }
    }

    /// Returns `true` if the source still has the line, of code or of a diff, in which a name stands.
    fn has_line_of(&self, path: Word<'_>) -> bool {
        let (start, end) = (path.before.rsplit('\n').next(), path.after.lines().next());
        let line = String::from_iter([start, Some(path.text), end].into_iter().flatten());
        // An old line of a diff is not in today's function, so an equal one is a coincidence.
        self.lines.contains(line.trim_start_matches('-').trim())
    }
}

/// Returns `true` for a library's method in an event or a condition.
pub(super) fn is_operation(path: Word<'_>) -> bool {
    path.after.starts_with(ON) || path.before.ends_with('.')
}

/// Returns the strings of a valid manifest in which names can occur, in the order of its text.
pub(super) fn strings(text: &str) -> Vec<ManifestString> {
    let mut found = Vec::new();
    if let Ok(root) = DeTable::parse(text) {
        add_table("", root.get_ref(), &mut found);
    }
    found.sort_by_key(|string| string.span.start);
    found
}

fn add_table(name: &str, table: &DeTable<'_>, found: &mut Vec<ManifestString>) {
    for (key, value) in table {
        add_value((name, key.get_ref()), value, found);
    }
}

fn add_value(
    (table, key): (&str, &str),
    value: &Spanned<DeValue<'_>>,
    found: &mut Vec<ManifestString>,
) {
    match value.get_ref() {
        DeValue::Table(inner) => add_table(key, inner, found),
        DeValue::Array(elements) => elements
            .iter()
            .for_each(|element| add_value((table, key), element, found)),
        DeValue::String(text) => {
            let is_symbol = SYMBOL_KEYS.contains(&key) || key == "id";
            let content = Content::of(table, key);
            found.extend(content.map(|content| ManifestString {
                span: value.span(),
                is_symbol,
                content,
                value: text.to_string(),
            }));
        }
        _ => {}
    }
}
