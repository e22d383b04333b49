//! Lists the parts of a fix outside the analysed functions: constants, types, macros, dependencies
//! and unread code. No check keeps these in place, so the bug could come back there unseen.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use interlock_source::Workspace;
use interlock_source::internal::{LineState, WrittenItem, written_items};
use toml::{Table, Value};

use crate::base::item_head::{KEYWORDS, head};
use crate::manifest::Unguarded;

/// The directories whose files are in no program.
const UNSHIPPED: [&str; 4] = ["benches", "examples", "fuzz", "tests"];

/// A changed file in the tree of the fix.
pub struct FixedFile<'a> {
    /// The path below the root of the checkout.
    pub name_in_checkout: &'a str,
    /// The changed lines.
    pub lines: &'a [u32],
    /// The state of each changed line.
    pub states: &'a [LineState],
    /// The path from the workspace's directory.
    pub name: String,
    /// The text before the fix.
    pub old_text: String,
    /// The text with the fix.
    pub text: String,
}

/// Returns the unguarded changes of a file. `objects` are the fields that claims are about.
#[must_use]
pub fn unguarded_in_file(
    after: &Workspace,
    file: &FixedFile<'_>,
    objects: &BTreeSet<String>,
) -> Vec<Unguarded> {
    let functions = after
        .functions()
        .iter()
        .filter(|own| after.file(own.span.file).path == file.name);
    let functions =
        Vec::from_iter(functions.map(|own| own.span.range.start.line..=own.span.range.end.line));
    let is_analysed = |line: &u32| functions.iter().any(|lines| lines.contains(line));
    let is_shipped = !file
        .name_in_checkout
        .split('/')
        .any(|folder| UNSHIPPED.contains(&folder));
    let (old_items, items) = (written_items(&file.old_text), written_items(&file.text));

    let mut found: BTreeMap<String, u32> = BTreeMap::new();
    for item in items.iter().filter(|item| !item.is_for_tests) {
        if old_items
            .iter()
            .any(|old| old.owners == item.owners && old.tokens == item.tokens)
        {
            continue;
        }
        let lines = file.lines.iter().zip(file.states);
        let mut lines = lines.filter(|(line, _)| item.lines.contains(line));
        let unseen = lines.find(|(line, state)| match state {
            LineState::Read => !is_analysed(line) || head(item).0 == "macro_rules",
            LineState::Off(..) => true,
            LineState::Unreached => is_shipped,
            LineState::Unshipped => false,
        });
        let Some((line, state)) = unseen else {
            continue;
        };
        let why = match state {
            LineState::Read => changed_item(&old_items, item, objects),
            _ => Some(unread(item)),
        };
        if let Some(why) = why {
            found.entry(why).or_insert(*line);
        }
    }
    let unguarded = |(why, line): (String, u32)| {
        let code = file
            .text
            .trim_start_matches('\u{feff}')
            .lines()
            .nth(line as usize - 1);
        Unguarded::new(&file.name, code.unwrap_or_default().trim(), why)
    };
    found.into_iter().map(unguarded).collect()
}

/// Returns an entry if a dependency gets another version, source or feature. `texts` are the old and
/// the new version of the manifest or lock file `name`.
#[must_use]
pub fn unguarded_in_dependencies(name: &str, texts: [String; 2]) -> Option<Unguarded> {
    let [old, new] = texts.map(|text| {
        let table = text.parse().unwrap_or_default();
        match Path::new(name).ends_with("Cargo.lock") {
            true => locked(&table),
            false => declared(&table),
        }
    });
    let is_replaced =
        |own: &&(String, Value)| !new.contains(own) && new.iter().any(|(name, _)| *name == own.0);
    let is_patch = |own: &&(String, Value)| own.0 == "patch" && !old.contains(own);
    let (first, _) = old.iter().find(is_replaced).or(new.iter().find(is_patch))?;
    Some(Unguarded::new(
        name,
        "",
        format!("the fix changes the dependencies (`{first}`)"),
    ))
}

fn unread(item: &WrittenItem<'_>) -> String {
    match head(item) {
        ("fn", name) => {
            format!("the audited build leaves out all or part of the change of `{name}`")
        }
        _ => "this change is in code that the audited build leaves out".to_owned(),
    }
}

/// Describes how an item differs from its old version, if that can change what a program does.
fn changed_item(
    old_items: &[WrittenItem<'_>],
    item: &WrittenItem<'_>,
    objects: &BTreeSet<String>,
) -> Option<String> {
    let (keyword, name) = head(item);
    let mut siblings = old_items
        .iter()
        .filter(|old| old.owners == item.owners && !old.is_for_tests);
    let is_claimed = |path: &str| {
        objects
            .iter()
            .any(|own| own == path || own.ends_with(&format!("::{path}")))
    };
    match keyword {
        "fn" => return item.tokens.ends_with(&["}"]).then(|| unread(item)),
        "!" => return Some(format!("the fix changes a call of the macro `{name}`")),
        "use" => {
            let old = Vec::from_iter(
                siblings
                    .filter(|old| head(old).0 == "use")
                    .flat_map(imports),
            );
            let is_swapped = |own: &(&str, &str)| {
                !old.contains(own) && old.iter().any(|(_, name)| *name == own.1)
            };
            let (_, name) = imports(item).into_iter().find(is_swapped)?;
            return Some(format!("the fix imports `{name}` by another path"));
        }
        _ => {}
    }

    let old = siblings.find(|old| head(old) == (keyword, name))?;
    let [then, now] = [old, item]
        .map(|own| Vec::from_iter(own.tokens.iter().skip_while(|word| **word != keyword)));
    match keyword {
        _ if then == now => None,
        "macro_rules" => Some(format!("the fix changes the macro `{name}`")),
        "const" | "static" | "type" => Some(format!("the fix changes the definition of `{name}`")),
        "struct" | "enum" => {
            let (then, now) = (members(old), members(item));
            let kept = now
                .iter()
                .filter_map(|own| Some((then.iter().position(|old| old.0 == own.0)?, own)));
            let kept = Vec::from_iter(kept);
            let retyped = kept.iter().filter(|(idx, own)| then[*idx] != **own);
            match retyped
                .map(|(_, own)| format!("{name}::{}", own.0))
                .find(|field| !is_claimed(field))
            {
                Some(field) => Some(format!("the fix changes the type of `{field}`")),
                None => (keyword == "struct" && !kept.is_sorted()).then(|| {
                    format!("the fix changes the order in which the fields of `{name}` are dropped")
                }),
            }
        }
        _ => None,
    }
}

/// Returns the names that a `use` takes from another crate, each after that crate.
fn imports<'t>(item: &WrittenItem<'t>) -> Vec<(&'t str, &'t str)> {
    let (_, root) = head(item);
    let names = item.tokens.windows(2).filter_map(|pair| match *pair {
        [name, "," | ";" | "}"] if name != "self" && name.starts_with(char::is_alphabetic) => {
            Some(name)
        }
        _ => None,
    });
    let root = if matches!(root, "self" | "super") {
        "crate"
    } else {
        root
    };
    names.map(|name| (root, name)).collect()
}

/// Returns the name and the type of each field or variant.
fn members<'t>(item: &WrittenItem<'t>) -> Vec<(String, Vec<&'t str>)> {
    let is_tuple = item.tokens.ends_with(&[";"]);
    let opening = if is_tuple { "(" } else { "{" };
    let words = item
        .tokens
        .iter()
        .skip_while(|word| !KEYWORDS.contains(word));
    let (mut parts, mut part, mut depth) = (Vec::new(), Vec::new(), 0_usize);
    // Each member loses its attributes and its visibility.
    for &word in words.skip_while(|word| **word != opening).skip(1) {
        match word {
            "," | "}" | ")" if depth == 0 => parts.push(std::mem::take(&mut part)),
            ">" if part.ends_with(&["-"]) => part.push(word),
            _ => {
                depth += usize::from(matches!(word, "(" | "[" | "{" | "<"));
                depth = depth.saturating_sub(usize::from(matches!(word, ")" | "]" | "}" | ">")));
                part.push(word);
            }
        }
        if depth == 0
            && matches!(
                part[..],
                ["pub"] | ["#", .., "]"] | ["(", "crate" | "super" | "self", ")"] | ["(", "in", ..]
            )
        {
            part.clear();
        }
    }
    let member = |(idx, part): (usize, Vec<&'t str>)| {
        let first = *part.first()?;
        Some((
            if is_tuple {
                idx.to_string()
            } else {
                first.to_owned()
            },
            part,
        ))
    };
    parts.into_iter().enumerate().filter_map(member).collect()
}

/// Returns the name, source and version of each external package in a lock file.
fn locked(table: &Table) -> Vec<(String, Value)> {
    let packages = table
        .get("package")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let entry = |package: &Value| {
        let identity = vec![
            package.get("source")?.clone(),
            package.get("version")?.clone(),
        ];
        Some((
            package.get("name")?.as_str()?.to_owned(),
            Value::Array(identity),
        ))
    };
    packages.filter_map(entry).collect()
}

/// Returns the dependencies of a manifest, its patches, and its default features.
fn declared(table: &Table) -> Vec<(String, Value)> {
    let platforms = table
        .get("target")
        .and_then(Value::as_table)
        .into_iter()
        .flat_map(Table::values);
    let sections = platforms
        .chain(table.get("workspace"))
        .filter_map(Value::as_table)
        .chain([table]);
    let lists = sections.filter_map(|section| section.get("dependencies")?.as_table().cloned());
    let mut entries = Vec::from_iter(lists.flatten());
    for entry in entries
        .iter_mut()
        .filter_map(|(_, entry)| entry.as_table_mut())
    {
        // The version of a package in the same tree selects nothing.
        if entry.contains_key("path") {
            entry.remove("version");
        }
    }
    entries.extend(
        table
            .get("patch")
            .map(|own| ("patch".to_owned(), own.clone())),
    );
    entries.extend(
        table
            .get("features")
            .and_then(|own| Some(("default".to_owned(), own.get("default")?.clone()))),
    );
    entries
}
