//! The functions whose behaviour a change may have altered, in test code too. Items are compared by their
//! tokens, so that comments and formatting change nothing.

use std::collections::BTreeSet;

use interlock_lints::internal::SourceLines;
use interlock_source::internal::{WrittenItem, written_items};
use interlock_source::{Function, Workspace, in_pool};

use super::{Role, Trace};
use crate::base::item_head::head;

/// The attributes that change no code.
const INERT_ATTRIBUTES: [&str; 6] = ["allow", "deny", "doc", "expect", "forbid", "warn"];
/// The derived traits that do not read documentation. Others make messages or `--help` from it.
const PLAIN_DERIVES: [&str; 11] = [
    "Clone",
    "Copy",
    "Debug",
    "Default",
    "Deserialize",
    "Eq",
    "Hash",
    "Ord",
    "PartialEq",
    "PartialOrd",
    "Serialize",
];

/// A source file of the workspace.
pub struct FileVersions<'a> {
    /// The path from the workspace's root.
    pub path: &'a str,
    /// The text before the change, which is empty for a new file.
    pub old_text: &'a str,
    /// The text now.
    pub text: &'a str,
}

/// Returns the lines of the changed items, and of those whose meaning follows from them. `data_files` has
/// the names of the other changed files, which concern the items that have them in a string.
///
/// # Errors
/// The file with this path has a change that could concern any code, such as that of a glob import.
pub fn changed_code<'f>(
    files: &[FileVersions<'f>],
    data_files: &[String],
) -> Result<Vec<SourceLines>, String> {
    let mut changed = Vec::new();
    let mut names = BTreeSet::from_iter(data_files.iter().cloned());
    for file in files.iter().filter(|file| file.text != file.old_text) {
        let (old_items, items) = (compared_items(file.old_text), compared_items(file.text));
        if !is_placeable(&old_items, &items, file) {
            return Err(file.path.to_owned());
        }
        for item in items
            .iter()
            .filter(|item| !has_like(&old_items, item) && head(item).0 != "use")
        {
            changed.push(lines_of(file, item));
            names.extend(defined_names(item).into_iter().map(str::to_owned));
        }
        for item in items.iter().filter(|item| !has_like(&old_items, item)) {
            if let ("mod", name) = head(item)
                && item.tokens.last() == Some(&";")
                && !old_items.iter().any(|old| head(old) == head(item))
                && !has_new_module(files, name)
            {
                return Err(file.path.to_owned());
            }
            let siblings = |all: &'_ [WrittenItem<'f>]| {
                let own = all.iter().filter(|other| other.owners == item.owners);
                BTreeSet::from_iter(own.flat_map(imports))
            };
            let known = siblings(&old_items);
            let added = imports(item).into_iter().filter(|it| !known.contains(it));
            let added = added.filter_map(|path| Some((*path.last()?).to_owned()));
            let added = BTreeSet::from_iter(added.filter(|name| name != "*" && name != "_"));
            // A new name may shadow one of the prelude or of a glob, which other modules may have got from here.
            match known.iter().any(|path| path.last() == Some(&"*"))
                || item.tokens.first() == Some(&"pub")
            {
                true => names.extend(added),
                false => changed.extend(users_of(added, std::slice::from_ref(file))),
            }
        }
        for gone in old_items.iter().filter(|old| !has_like(&items, old)) {
            let siblings = items.iter().filter(|item| item.owners == gone.owners);
            let has_namesake = siblings.clone().any(|item| head(item) == head(gone));
            match head(gone).0 {
                "use" if siblings.clone().next().is_some() => {
                    let kept = BTreeSet::from_iter(
                        siblings
                            .filter(|item| item.attributes == gone.attributes)
                            .flat_map(imports),
                    );
                    for name in imports(gone)
                        .difference(&kept)
                        .filter_map(|path| path.last())
                    {
                        match *name {
                            "*" | "_" => return Err(file.path.to_owned()),
                            name => names.insert(name.to_owned()),
                        };
                    }
                }
                // Its calls may now go to a glob or a trait. Without a method such as `drop`, its type behaves in another way.
                "fn" if !has_namesake => {
                    let lost = implementing_type(gone).into_iter().chain([head(gone).1]);
                    names.extend(lost.map(str::to_owned));
                }
                "fn" | "use" => {}
                _ => names.extend(defined_names(gone).into_iter().map(str::to_owned)),
            }
        }
    }
    changed.extend(users_of(names, files));
    changed.sort_by_key(|code| (code.file.clone(), *code.lines.start()));
    changed.dedup();
    Ok(changed)
}

/// Returns the part of the changed code that a reader would call changed: the edited items, and the users of an edited
/// value or macro. An edited type is left out, because most of a crate may name a type that contains it.
#[must_use]
pub fn edited_code(files: &[FileVersions<'_>]) -> Vec<SourceLines> {
    let (mut edited, mut names) = (Vec::new(), BTreeSet::new());
    for file in files.iter().filter(|file| file.text != file.old_text) {
        let (old_items, items) = (compared_items(file.old_text), compared_items(file.text));
        for item in items.iter().filter(|item| !has_like(&old_items, item)) {
            edited.push(lines_of(file, item));
            if let ("const" | "static" | "macro_rules", name) = head(item) {
                names.insert(name.to_owned());
            }
        }
    }
    edited.extend(users_of(names, files));
    edited
}

/// Returns the items of a text. One whose macro may read its documentation has that among its attributes.
fn compared_items(text: &str) -> Vec<WrittenItem<'_>> {
    let is_foreign_derive = |attribute: &&str| {
        let mut words = attribute.split(|char: char| !char.is_alphanumeric());
        attribute.contains("derive")
            && words.any(|it| it.starts_with(char::is_uppercase) && !PLAIN_DERIVES.contains(&it))
    };
    let mut items = written_items(text);
    for item in &mut items {
        item.outer_attributes.retain(|it| !is_inert(it));
        if head(item).0 == "!" || item.attributes.iter().any(is_foreign_derive) {
            let lines = text[item.bytes.clone()].lines().map(str::trim);
            item.attributes
                .extend(lines.filter(|line| line.starts_with("///")));
        }
    }
    items
}

/// Returns `true` if each change in a file has its effect in its own lines, or where its names are used.
fn is_placeable(
    old_items: &[WrittenItem<'_>],
    items: &[WrittenItem<'_>],
    file: &FileVersions<'_>,
) -> bool {
    let has_known_effect = |item: &WrittenItem<'_>| match head(item) {
        ("fn" | "use", _) | ("!", "thread_local" | "lazy_static") => true,
        ("!" | "trait", _) => false,
        _ => !defined_names(item).is_empty(),
    };
    // Another `cfg` of an owner may bring in or leave out any code.
    let has_same_owners = |item: &WrittenItem<'_>| {
        let mut earlier = old_items.iter().filter(|old| is_like(old, item)).peekable();
        earlier.peek().is_none() || earlier.any(|old| old.outer_attributes == item.outer_attributes)
    };
    let mut added = items.iter().filter(|item| !has_like(old_items, item));
    let mut gone = old_items.iter().filter(|old| !has_like(items, old));
    // The items of a new module are all new, and only changed code can name them.
    (file.old_text.is_empty() || added.all(|item| has_known_effect(item) || head(item).0 == "mod"))
        && gone.all(has_known_effect)
        && items.iter().all(has_same_owners)
}

/// Returns `true` if some code has the name of a file or folder in a string, as a whole part of a path.
#[must_use]
pub fn is_named_in(files: &[FileVersions<'_>], name: &str) -> bool {
    let has_part =
        |token: &&str| token.contains('"') && token.split(['"', '/']).any(|part| part == name);
    let has_string = |item: &WrittenItem<'_>| {
        let mut texts = item.tokens.iter().copied().chain(macro_arguments(item));
        texts.any(|text| has_part(&text))
    };
    let mut files = files.iter().filter(|file| file.text.contains(name));
    files.any(|file| written_items(file.text).iter().any(has_string))
}

/// Returns the items that may call the functions among `code`. They are known by names, which can only add some.
#[must_use]
pub fn callers_of(files: &[FileVersions<'_>], code: &[SourceLines]) -> Vec<SourceLines> {
    let mut names = BTreeSet::new();
    for file in files {
        if !code.iter().any(|it| it.file == file.path) {
            continue;
        }
        for item in written_items(file.text) {
            if let ("fn", name) = head(&item)
                && code.contains(&lines_of(file, &item))
            {
                names.insert(name.to_owned());
                // A method of a trait, such as `drop`, may be called without its name.
                names.extend(implementing_type(&item).map(str::to_owned));
            }
        }
    }
    let mut callers = users_of(names, files);
    callers.sort_by_key(|code| (code.file.clone(), *code.lines.start()));
    callers.dedup();
    callers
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

/// Returns `true` if the change adds the file of a module with this name, so that all its items count as changed.
fn has_new_module(files: &[FileVersions<'_>], name: &str) -> bool {
    let endings = [format!("{name}.rs"), format!("{name}/mod.rs")];
    let mut new = files.iter().filter(|file| file.old_text.is_empty());
    new.any(|file| {
        endings
            .iter()
            .any(|ending| std::path::Path::new(file.path).ends_with(ending))
    })
}

fn has_like(items: &[WrittenItem<'_>], item: &WrittenItem<'_>) -> bool {
    items.iter().any(|other| is_like(other, item))
}

fn is_like(item: &WrittenItem<'_>, other: &WrittenItem<'_>) -> bool {
    (&other.tokens, &other.attributes, &other.owners)
        == (&item.tokens, &item.attributes, &item.owners)
}

fn lines_of(file: &FileVersions<'_>, item: &WrittenItem<'_>) -> SourceLines {
    SourceLines {
        file: file.path.to_owned(),
        lines: item.lines.clone(),
    }
}

/// Returns the names through which an item has its effect in the code of others.
fn defined_names<'t>(item: &WrittenItem<'t>) -> Vec<&'t str> {
    let after = |words: &[&str]| {
        Vec::from_iter(
            item.tokens
                .windows(2)
                .filter(|pair| words.contains(&pair[0]))
                .map(|pair| pair[1]),
        )
    };
    let is_const = item
        .tokens
        .iter()
        .take_while(|word| **word != "fn")
        .any(|word| *word == "const");
    let mut names = match head(item) {
        ("const" | "static" | "struct" | "type", name) => vec![name],
        // A glob imports the variants without the name of their type.
        ("enum", name) => [vec![name], after(&["{", ",", "]"])].concat(),
        ("macro_rules" | "trait", name) => [vec![name], after(&["const", "static"])].concat(),
        // Such a function may leave no code of its own.
        ("fn", name) if is_const || item.attributes.contains(&"inline(always)") => vec![name],
        // The code of a macro's items has the lines of its definition, and any argument may name a constant.
        ("!", name) => {
            let arguments = item
                .tokens
                .iter()
                .copied()
                .filter(|word| !word.contains(char::is_lowercase));
            [
                vec![name],
                arguments.collect(),
                after(&["const", "ref", "static"]),
            ]
            .concat()
        }
        ("use", _) => after(&["as"]),
        _ => Vec::new(),
    };
    names.retain(|name| {
        name.trim_start_matches('_')
            .starts_with(char::is_alphabetic)
            && !matches!(*name, "fn" | "mut" | "ref")
    });
    names
}

/// Returns the paths that an item imports. Each ends in the name that it introduces.
fn imports<'t>(item: &WrittenItem<'t>) -> BTreeSet<Vec<&'t str>> {
    let mut paths = BTreeSet::new();
    let (mut path, mut group_starts) = (Vec::new(), Vec::new());
    let mut is_at_leaf = false;
    for word in item
        .tokens
        .iter()
        .skip_while(|word| **word != "use")
        .skip(1)
        .filter(|_| head(item).0 == "use")
    {
        match *word {
            "{" => group_starts.push(path.len()),
            "," | "}" | ";" => {
                paths.extend(is_at_leaf.then(|| path.clone()));
                path.truncate(group_starts.last().copied().unwrap_or(0));
                group_starts.pop_if(|_| *word == "}");
            }
            ":" | "self" => {}
            segment => path.push(segment),
        }
        is_at_leaf = !matches!(*word, "{" | "," | "}");
    }
    paths
}

/// Returns `true` if a token is a name, or a string that captures it or ends in it as a path does.
fn mentions(token: &str, name: &str) -> bool {
    let Some((_, text)) = token.split_once('"') else {
        return token == name;
    };
    text.match_indices(name).any(|(at, _)| {
        let (before, after) = (&text[..at], &text[at + name.len()..]);
        (before.ends_with('{') && after.starts_with(['}', ':']))
            || ((at == 0 || before.ends_with('/')) && after.starts_with('"'))
    })
}

/// Returns the attributes of an item and its owners from which a macro may make code.
fn macro_arguments<'t>(item: &WrittenItem<'t>) -> impl Iterator<Item = &'t str> {
    let is_conditional_doc = |it: &str| it.starts_with("cfg_attr") && it.contains("doc =");
    let all = item.attributes.iter().chain(&item.outer_attributes);
    all.copied()
        .filter(move |it| !is_inert(it) && !is_conditional_doc(it))
}

fn is_inert(attribute: &str) -> bool {
    let name = attribute.split(['(', '=']).next().unwrap_or(attribute);
    INERT_ATTRIBUTES.contains(&name.trim())
}

fn implementing_type<'a>(item: &'a WrittenItem<'_>) -> Option<&'a str> {
    let (_, rest) = item.owners.last()?.split_once(" for ")?;
    rest.split(' ')
        .find(|word| word.starts_with(char::is_uppercase))
}

/// Returns the items that use these names, directly or through constants, types and macros.
fn users_of(mut names: BTreeSet<String>, files: &[FileVersions<'_>]) -> Vec<SourceLines> {
    let mut users = Vec::new();
    let mut open = Vec::from_iter(names.clone());
    while !open.is_empty() {
        let sought = std::mem::take(&mut open);
        let is_sought = |word: &str| sought.iter().any(|name| mentions(word, name));
        for file in files
            .iter()
            .filter(|file| sought.iter().any(|name| file.text.contains(name)))
        {
            for item in written_items(file.text) {
                let owners = item.owners.iter().flat_map(|owner| owner.split(' '));
                let arguments = macro_arguments(&item).flat_map(|text| {
                    text.split(|char: char| !char.is_alphanumeric() && char != '_')
                });
                let mut words = item.tokens.iter().copied().chain(owners).chain(arguments);
                if !words.any(is_sought) {
                    continue;
                }
                users.push(lines_of(file, &item));
                let defined = defined_names(&item).into_iter().map(str::to_owned);
                open.extend(defined.filter(|name| names.insert(name.clone())));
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
        let changed = changed_code(
            &[FileVersions {
                path: "a.rs",
                old_text: OLD,
                text,
            }],
            &[],
        );
        changed
            .unwrap()
            .iter()
            .map(|code| *code.lines.start())
            .collect()
    }

    #[test]
    fn a_user_in_another_file_is_found_however_it_gets_the_value() {
        for (old_text, user) in [
            ("pub use crate::{one::{self, limit}};", "fn f() { limit() }"),
            (
                "thread_local! { static N: u8 = one(); }",
                "fn f() { N.get() }",
            ),
            (
                "const fn limit() -> u8 { one } const N: u8 = limit();",
                "fn f() { N }",
            ),
            ("enum Op { Get = one }", "fn f() { Get as u8 }"),
            ("const _CAP: u8 = one;", "fn f() { _CAP }"),
            ("const CAP: u8 = one;", "#[test_case(CAP)] fn f(cap: u8) {}"),
            (
                "impl Policy for P { const one: u8 = 1; }",
                "fn f() { P::one }",
            ),
            ("const K: u8 = one; limit!(MAX, K);", "fn f() { MAX }"),
            (
                "/// one\n#[derive(Display)] struct Full;",
                "fn f() { Full }",
            ),
            (
                "const K: u8 = one; use K as N;",
                r#"fn f() { print!("{N:3}") }"#,
            ),
            (
                r#"const N: &str = include_str!("../n.txt");"#,
                "fn f() { N }",
            ),
        ] {
            let text = &old_text.replace("one", "two");
            let files = [
                FileVersions {
                    path: "a.rs",
                    old_text,
                    text,
                },
                FileVersions {
                    path: "b.rs",
                    old_text: user,
                    text: user,
                },
            ];
            let changed = changed_code(&files, &["n.txt".to_owned()]).unwrap();
            assert!(changed.iter().any(|code| code.file == "b.rs"), "{old_text}");
        }
    }

    #[test]
    fn a_change_whose_effect_is_unknown_may_concern_anything() {
        for old_text in [
            "use one::*;",
            r#"#[path = "one.rs"] mod imp;"#,
            "#[cfg(one)] impl Drop for Guard { fn drop(&mut self) {} }",
            "#[cfg(one)] mod imp { fn f() {} }",
            "#![cfg(one)] use std::sync; fn f() {}",
            "trait Policy { const RETRIES: u8 = one; }",
            "limit!(MAX, one);",
            "messages! {\n/// one\nFull }",
        ] {
            let text = &old_text.replace("one", "two");
            assert_eq!(
                changed_code(
                    &[FileVersions {
                        path: "a.rs",
                        old_text,
                        text
                    }],
                    &[]
                ),
                Err("a.rs".to_owned())
            );
        }
    }

    #[test]
    fn an_attribute_can_name_a_file_unless_it_only_documents() {
        let text = r#"#![doc = include_str!("../README.md")] #[folder = "assets/"] struct Icons;"#;
        let files = [FileVersions {
            path: "a.rs",
            old_text: text,
            text,
        }];
        assert!(is_named_in(&files, "assets"));
        assert!(!is_named_in(&files, "README.md"));
    }

    #[test]
    fn a_new_import_changes_the_users_of_the_name_that_it_shadows() {
        let old_text = "use safe::*;\nfn sell() { add() }\nfn other() {}";
        let text = &format!("{old_text}\nuse quick::add;");
        let files = [FileVersions {
            path: "a.rs",
            old_text,
            text,
        }];
        let changed = changed_code(&files, &[]).unwrap();
        assert_eq!(
            Vec::from_iter(changed.iter().map(|it| *it.lines.start())),
            [2, 4]
        );
    }

    #[test]
    fn a_removed_function_changes_its_callers_and_a_type_the_users_of_its_owner() {
        let changed = |old_text, text| {
            changed_code(
                &[FileVersions {
                    path: "a.rs",
                    old_text,
                    text,
                }],
                &[],
            )
        };
        let lines = |old_text, text| {
            Vec::from_iter(
                changed(old_text, text)
                    .unwrap()
                    .iter()
                    .map(|it| *it.lines.start()),
            )
        };
        assert_eq!(
            lines("fn f() { add() }\nfn add() {}", "fn f() { add() }"),
            [1]
        );
        let types = "struct Outer(Inner);\nfn f() { size_of::<Outer>(); }\nstruct Inner(u8);";
        let wider = types.replace("u8", "u64");
        assert_eq!(lines(types, &wider), [1, 2, 3]);
        assert_eq!(changed("", "mod older;"), Err("a.rs".to_owned()));
        assert_eq!(changed("mod guard;", ""), Err("a.rs".to_owned()));
    }

    #[test]
    fn an_edited_value_edits_its_users_and_an_edited_type_does_not() {
        let old_text = "struct Limits(u8);\nconst N: u8 = 1;\nfn f(_: Limits) {}\nfn g() { N }";
        let lines = |old: &str, new: &str| {
            let text = &old_text.replace(old, new);
            let edited = edited_code(&[FileVersions {
                path: "a.rs",
                old_text,
                text,
            }]);
            BTreeSet::from_iter(edited.iter().map(|it| *it.lines.start()))
        };
        assert_eq!(lines("(u8)", "(u16)"), BTreeSet::from([1]));
        assert_eq!(lines("= 1", "= 2"), BTreeSet::from([2, 4]));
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
