//! The functions whose behaviour a change may have altered, in test code too. Items are compared by their
//! tokens, so that comments and formatting change nothing.

use std::collections::BTreeSet;

use interlock_lints::internal::SourceLines;
use interlock_source::internal::{WrittenItem, written_items};
use interlock_source::{Function, Workspace, in_pool};

use super::{Role, Trace};
use crate::base::item_head::head;

/// A source file of the workspace.
pub struct FileVersions<'a> {
    /// The path from the workspace's root.
    pub path: &'a str,
    /// The text before the change, which is empty for a new file.
    pub old_text: &'a str,
    /// The text now.
    pub text: &'a str,
}

/// Returns the lines of the changed items, and of the items that name a changed constant, static, type or macro.
#[must_use]
pub fn changed_code(files: &[FileVersions<'_>]) -> Vec<SourceLines> {
    let mut changed = Vec::new();
    let mut names = BTreeSet::new();
    for file in files.iter().filter(|file| file.text != file.old_text) {
        let (old_items, items) = (written_items(file.old_text), written_items(file.text));
        for item in items.iter().filter(|item| !has_like(&old_items, item)) {
            changed.push(lines_of(file, item));
            names.extend(defined_name(item).map(str::to_owned));
        }
        for gone in old_items.iter().filter(|old| !has_like(&items, old)) {
            match head(gone) {
                // A name that is imported from elsewhere now changes its users in this file.
                ("use", _) => {
                    let users = items.iter().filter(|item| {
                        lost_imports(gone, &items).any(|name| item.tokens.contains(&name))
                    });
                    changed.extend(users.map(|item| lines_of(file, item)));
                }
                // Without a method of a trait, such as `drop`, its type behaves in another way.
                ("fn", _)
                    if !items
                        .iter()
                        .any(|item| item.owners == gone.owners && head(item) == head(gone)) =>
                {
                    names.extend(implementing_type(gone).map(str::to_owned));
                }
                _ => {}
            }
        }
    }
    changed.extend(users_of(names, files));
    changed.sort_by_key(|code| (code.file.clone(), *code.lines.start()));
    changed.dedup();
    changed
}

/// Returns the functions outside test code that lie in `code`, and that lock, wait or signal themselves.
#[must_use]
pub fn concurrent_functions<'w>(
    workspace: &'w Workspace,
    code: &[&SourceLines],
) -> Vec<&'w Function> {
    let is_within = |function: &&Function| {
        let own = function_lines(workspace, function);
        code.iter()
            .any(|code| code.file == own.file && code.lines.contains(own.lines.end()))
    };
    let functions = workspace
        .functions()
        .iter()
        .filter(|function| !function.is_test);
    in_pool(|| {
        functions
            .filter(is_within)
            .filter(|function| synchronises(workspace, function))
            .collect()
    })
}

/// Returns the file and the lines of a function.
#[must_use]
pub fn function_lines(workspace: &Workspace, function: &Function) -> SourceLines {
    SourceLines {
        file: workspace.file(function.span.file).path.clone(),
        lines: function.span.range.start.line..=function.span.range.end.line,
    }
}

pub(crate) fn synchronises(workspace: &Workspace, function: &Function) -> bool {
    let trees = workspace.trees();
    let trace = Trace::of(&trees, function);
    let mut events = trace.events().take_while(|event| event.depth() == 0);
    events.any(|event| event.strength() >= Role::Read || event.role() == Role::Suspend)
}

fn has_like(items: &[WrittenItem<'_>], item: &WrittenItem<'_>) -> bool {
    items.iter().any(|other| {
        (&other.tokens, &other.attributes, &other.owners)
            == (&item.tokens, &item.attributes, &item.owners)
    })
}

fn lines_of(file: &FileVersions<'_>, item: &WrittenItem<'_>) -> SourceLines {
    SourceLines {
        file: file.path.to_owned(),
        lines: item.lines.clone(),
    }
}

/// Returns the name of an item whose effect is in the code of its users.
fn defined_name<'t>(item: &WrittenItem<'t>) -> Option<&'t str> {
    match head(item) {
        ("const" | "enum" | "macro_rules" | "static" | "struct" | "type", name) if name != "_" => {
            Some(name)
        }
        _ => None,
    }
}

/// Returns the names in an old `use` that no `use` with the same first module has now.
fn lost_imports<'t>(
    old: &WrittenItem<'t>,
    items: &[WrittenItem<'_>],
) -> impl Iterator<Item = &'t str> {
    let names = old.tokens.windows(2).filter(|pair| {
        matches!(pair[1], "," | ";" | "}")
            && pair[0].starts_with(char::is_alphabetic)
            && pair[0] != "self"
    });
    names.map(|pair| pair[0]).filter(move |name| {
        !items
            .iter()
            .any(|item| head(item) == head(old) && item.tokens.contains(name))
    })
}

fn implementing_type<'a>(item: &'a WrittenItem<'_>) -> Option<&'a str> {
    let (_, rest) = item.owners.last()?.split_once(" for ")?;
    rest.split(' ')
        .find(|word| word.starts_with(char::is_uppercase))
}

/// Returns the items that use these names, directly or through constants and macros.
fn users_of(mut names: BTreeSet<String>, files: &[FileVersions<'_>]) -> Vec<SourceLines> {
    let mut users = Vec::new();
    let mut open = Vec::from_iter(names.clone());
    while !open.is_empty() {
        let sought = std::mem::take(&mut open);
        let is_sought = |word: &str| sought.iter().any(|name| name == word);
        for file in files
            .iter()
            .filter(|file| sought.iter().any(|name| file.text.contains(name)))
        {
            for item in written_items(file.text) {
                let owners = item.owners.iter().flat_map(|owner| owner.split(' '));
                if !item.tokens.iter().copied().chain(owners).any(is_sought) {
                    continue;
                }
                users.push(lines_of(file, &item));
                let name =
                    defined_name(&item).filter(|_| !matches!(head(&item).0, "enum" | "struct"));
                open.extend(
                    name.map(str::to_owned)
                        .filter(|name| names.insert(name.clone())),
                );
            }
        }
    }
    users
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "use std::sync::{Arc, Mutex};
const SLOTS: usize = 2;
const BYTES: usize = SLOTS * 8;
fn size() -> usize { BYTES }
fn guard() { Mutex::new(Guard); }
impl Drop for Guard { fn drop(&mut self) {} }
fn share() { Arc::new(1); }";

    fn changed_lines(old: &str, new: &str) -> Vec<u32> {
        let text = &OLD.replace(old, new);
        let changed = changed_code(&[FileVersions {
            path: "a.rs",
            old_text: OLD,
            text,
        }]);
        changed.iter().map(|code| *code.lines.start()).collect()
    }

    #[test]
    fn only_tokens_change_a_function() {
        assert_eq!(changed_lines("new(1)", "new(2)"), [7]);
        assert!(changed_lines("new(1);", "new( 1 ); // one\r\n").is_empty());
    }

    #[test]
    fn a_constant_an_import_and_a_lost_drop_change_their_users() {
        assert_eq!(changed_lines("= 2", "= 1"), [2, 3, 4]);
        assert_eq!(
            changed_lines("{Arc, Mutex};", "Arc; use spin::Mutex;"),
            [1, 5]
        );
        assert_eq!(
            changed_lines("impl Drop for Guard { fn drop(&mut self) {} }", ""),
            [5]
        );
    }
}
