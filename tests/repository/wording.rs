//! Checks that the tool's messages can be reworded: its code neither takes them apart, nor uses the
//! released items that do.
//!
//! The rules see tokens, not types. They know a message by the name of its field or variable.

use std::collections::{BTreeMap, BTreeSet};

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use syn::{Item, Visibility};

use crate::house_rules::{File, assert_none, own_files};

/// The tool's source folders, each with the name of its crate.
const CRATES: [(&str, &str); 11] = [
    ("src/", "cargo_interlock"),
    ("claims/src/", "interlock_claims"),
    ("lints/src/", "interlock_lints"),
    ("lockgraph/src/", "interlock_lockgraph"),
    ("model-runner/src/", "interlock_model_runner"),
    ("recorder/src/", "interlock_recorder"),
    ("reports/src/", "interlock_reports"),
    ("scheduler/src/", "interlock_scheduler"),
    ("source-model/src/", "interlock_source"),
    ("undo/src/", "interlock_undo"),
    ("waits/src/", "interlock_waits"),
];

/// The names of fields, variables and methods that hold text for people.
const MESSAGES: [&str; 14] = [
    "advice",
    "cause",
    "description",
    "failure",
    "held_by",
    "help",
    "message",
    "note",
    "object",
    "reason",
    "remark",
    "summary",
    "what",
    "why",
];

/// The methods of `str` that search a text.
const SEARCHES: [&str; 18] = [
    "contains",
    "ends_with",
    "find",
    "match_indices",
    "matches",
    "replace",
    "replacen",
    "rfind",
    "rsplit",
    "rsplit_once",
    "split",
    "split_once",
    "splitn",
    "starts_with",
    "strip_prefix",
    "strip_suffix",
    "trim_end_matches",
    "trim_start_matches",
];

/// The fields and methods that give the same text again.
const VIEWS: [&str; 6] = ["as_deref", "as_ref", "as_str", "text", "to_string", "trim"];

/// The allowed searches, by file.
const ALLOWED_SEARCHES: &[(&str, &str)] = &[
    // The object of an event is a name from the analysed source.
    ("claims/src/checks/events.rs", "object.contains"),
    ("claims/src/events/marking.rs", "object.contains"),
    ("claims/src/events/marking.rs", "object.starts_with"),
    ("claims/src/events/trace.rs", "object =="),
    ("claims/src/events/naming.rs", "object.contains"),
    // These shorten paths, wherever they stand.
    ("claims/src/execution/mod.rs", "message.split_once"),
    ("model-runner/src/protocol/failure.rs", "held_by.replace"),
    // The author of a test states the symptom that its failure must contain.
    ("claims/src/execution/model_runs.rs", "message.contains"),
    ("claims/src/execution/test_runs.rs", "why.contains"),
    ("model-runner/src/collect/canary.rs", "message.contains"),
    ("model-runner/src/protocol/verdict.rs", "message.contains"),
    // The protocol fixes these keywords.
    ("model-runner/src/protocol/verdict.rs", "reason match"),
    // The released `Cause::library`, whose result is only printed.
    ("source-model/src/base/coverage.rs", "cause.strip_prefix"),
];

/// The places where values in old wording enter the tool, by file.
const ENTRANCES: &[(&str, &str)] = &[
    // The lines of older model libraries and shards.
    ("model-runner/src/protocol/mod.rs", "old_wording"),
    // The released `ProofReport` is filled after the proof is judged, and is only printed.
    (
        "reports/src/explain/proof.rs",
        "interlock_model_runner::Failure",
    ),
    (
        "reports/src/explain/proof.rs",
        "interlock_model_runner::FailureStep",
    ),
];

/// Returns the tokens of the code outside `#[cfg(test)]`. Each punctuation mark is one token.
fn tokens(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    flatten(&mut tokens, text.parse().unwrap());
    tokens
}

fn flatten(tokens: &mut Vec<String>, stream: TokenStream) {
    let mut trees = stream.into_iter();
    while let Some(tree) = trees.next() {
        let TokenTree::Group(group) = tree else {
            tokens.push(tree.to_string());
            continue;
        };
        let [open, close] = match group.delimiter() {
            Delimiter::Bracket if group.to_string().replace(' ', "") == "[cfg(test)]" => {
                trees.find(ends_item);
                continue;
            }
            Delimiter::Bracket => ["[", "]"],
            Delimiter::Brace => ["{", "}"],
            Delimiter::Parenthesis | Delimiter::None => ["(", ")"],
        };
        tokens.push(open.to_owned());
        flatten(tokens, group.stream());
        tokens.push(close.to_owned());
    }
}

fn ends_item(tree: &TokenTree) -> bool {
    match tree {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        other => other.to_string() == ";",
    }
}

/// Returns `true` if the tokens start with a string literal or the name of a constant.
fn is_fixed_text(tokens: &[&str]) -> bool {
    match tokens {
        ["&" | "*" | "(" | "Some", rest @ ..] | [_, ":", ":", rest @ ..] => is_fixed_text(rest),
        [first, ..] => {
            first.ends_with('"')
                || first.len() > 1 && first.chars().all(|c| c.is_ascii_uppercase() || c == '_')
        }
        [] => false,
    }
}

/// Returns the operation with which the tokens after a message examine it, if they do.
fn examination(after: &[&str], is_in_matches: bool) -> Option<String> {
    match after {
        ["(", ")", rest @ ..] | ["?", rest @ ..] => examination(rest, is_in_matches),
        [".", view, rest @ ..] if VIEWS.contains(view) => examination(rest, is_in_matches),
        [".", method, "(", ..] if SEARCHES.contains(method) => Some(format!(".{method}")),
        ["=" | "!", "=", rest @ ..] if is_fixed_text(rest) => Some(" ==".to_owned()),
        ["{", arm, "=" | "|" | "if", ..] if is_fixed_text(&[arm]) => Some(" match".to_owned()),
        [",", rest @ ..] if is_in_matches && is_fixed_text(rest) => Some(" match".to_owned()),
        _ => None,
    }
}

fn examined_messages(text: &str) -> Vec<String> {
    let tokens = tokens(text);
    let tokens = Vec::from_iter(tokens.iter().map(String::as_str));
    let mut found = Vec::new();
    for (idx, name) in tokens.iter().enumerate() {
        if !MESSAGES.contains(name) {
            continue;
        }
        let open = tokens[..idx].iter().rposition(|token| *token == "(");
        let is_in_matches = open.is_some_and(|open| tokens[..open].ends_with(&["matches", "!"]));
        if let Some(operation) = examination(&tokens[idx + 1..], is_in_matches) {
            found.push(format!("{name}{operation}"));
        }
    }
    found
}

/// Returns the names of the public items at the top level of a file.
fn public_names(text: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for item in syn::parse_file(text).unwrap().items {
        let (visibility, name) = match item {
            Item::Enum(item) => (item.vis, item.ident),
            Item::Fn(item) => (item.vis, item.sig.ident),
            Item::Struct(item) => (item.vis, item.ident),
            _ => continue,
        };
        if matches!(visibility, Visibility::Public(_)) {
            names.insert(name.to_string());
        }
    }
    names
}

/// Returns the uses of a reader of old wording, and of the `released` names of each crate.
fn compat_uses(text: &str, released: &BTreeMap<&str, BTreeSet<String>>) -> Vec<String> {
    let tokens = tokens(text);
    let tokens = Vec::from_iter(tokens.iter().map(String::as_str));
    let mut found = Vec::new();
    for idx in 0..tokens.len() {
        let (root, names) = match &tokens[idx..] {
            [name @ ("to_internal" | "old_wording" | "compat"), ..] => {
                found.push((*name).to_owned());
                continue;
            }
            [root, ":", ":", "{", rest @ ..] => {
                (root, rest.split(|token| *token == "}").next().unwrap())
            }
            [root, ":", ":", name, ..] => (root, std::slice::from_ref(name)),
            _ => continue,
        };
        // A private module may have the name of a released function.
        let is_module =
            tokens.get(idx + 4) == Some(&":") && names[0].starts_with(char::is_lowercase);
        for name in names {
            if !is_module && released.get(root).is_some_and(|all| all.contains(*name)) {
                found.push(format!("{root}::{name}"));
            }
        }
    }
    found
}

/// Applies a rule to each file of the tool and the name of its crate.
#[track_caller]
fn check(exceptions: &[(&str, &str)], rule: impl Fn(&File, &str) -> Vec<String>) {
    let mut found = BTreeSet::new();
    for file in own_files() {
        let path = &file.path;
        let is_exempt = [
            "/compat/",
            "/old_wording",
            "/sample/",
            "/tests/",
            "tests.rs",
        ]
        .iter()
        .any(|part| path.contains(part));
        if !is_exempt
            && let Some((_, name)) = CRATES.iter().find(|(folder, _)| path.starts_with(folder))
        {
            found.extend(
                rule(&file, name)
                    .iter()
                    .map(|code| format!("{path}: {code}")),
            );
        }
    }
    for (path, code) in exceptions {
        if !found.remove(&format!("{path}: {code}")) {
            found.insert(format!("{path}: the exception for `{code}` is not needed"));
        }
    }
    assert_none(&Vec::from_iter(found));
}

#[test]
fn no_message_is_taken_apart() {
    check(ALLOWED_SEARCHES, |file, _| examined_messages(&file.text));
}

#[test]
fn the_tool_uses_nothing_from_compat() {
    let mut released: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for file in own_files() {
        for (folder, name) in CRATES {
            if file.path.starts_with(&format!("{folder}compat/")) {
                released
                    .entry(name)
                    .or_default()
                    .extend(public_names(&file.text));
            }
        }
    }
    assert!(released["interlock_claims"].contains("Verdict"));

    check(ENTRANCES, |file, name| {
        let mut visible = released.clone();
        visible.insert("crate", released.get(name).cloned().unwrap_or_default());
        let mut uses = compat_uses(&file.text, &visible);
        // A crate's root exports the module's items, and the reader's path leads through it.
        if file.path.ends_with("/lib.rs") || uses.iter().any(|code| code == "old_wording") {
            uses.retain(|code| code != "compat");
        }
        uses
    });
}

#[test]
fn a_message_that_is_taken_apart_is_caught() {
    for (code, expected) in [
        ("step.message\n.starts_with(prefix)", "message.starts_with"),
        ("note.text.split_once(':')", "note.split_once"),
        (
            "matches!(verdict, Inconclusive(why) if why == words::GUARDED)",
            "why ==",
        ),
        (r#"verdict.reason() != Some("late")"#, "reason =="),
        (r#"match row.what.as_str() { "waits" => 1 }"#, "what match"),
        (r#"matches!(row.what, "waits" | "does")"#, "what match"),
        (
            "#[cfg(test)] mod tests; fn f() { help.contains(a) }",
            "help.contains",
        ),
    ] {
        assert_eq!(examined_messages(code), [expected], "{code}");
    }
    for code in [
        "cause == Cause::Timeout && old.message == new.message",
        r#"path.starts_with("std"); show(why, "text")"#,
        "#[cfg(test)] mod tests { fn f() { why.contains(a) } }",
    ] {
        assert_none(&examined_messages(code));
    }
}

#[test]
fn a_use_of_compat_is_caught() {
    let compat = "pub struct Audit; pub fn run() {} struct Place;";
    let released = BTreeMap::from([("claims", public_names(compat))]);
    for (code, expected) in [
        ("use claims::{Audit, Place};", "claims::Audit"),
        ("claims::Audit::new()", "claims::Audit"),
        ("claims::run(manifest)", "claims::run"),
        ("audit.to_internal()", "to_internal"),
        ("old_wording::read(text)", "old_wording"),
    ] {
        assert_eq!(compat_uses(code, &released), [expected], "{code}");
    }
    let code = "use claims::internal::{Audit, run}; use claims::run::Options;";
    assert_none(&compat_uses(code, &released));
}
