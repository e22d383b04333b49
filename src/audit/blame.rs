//! Asks git which commit of a range wrote or removed each line of a file.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use interlock_claims::internal::{BlamedLines, Commit, Version};
use interlock_source::{LineCol, TextRange, normalised_tokens};

use super::change::{Change, is_code};
use crate::git::git;

/// Blames the changed lines of code in the file `name`, which is below the root of the checkout.
/// There are none if only one commit changes Rust code, or if git lacks a version of the file.
pub(super) fn blamed_lines(change: &Change, version: Version, name: &str) -> BlamedLines {
    if change.commits.len() < 2 {
        return BlamedLines::new();
    }
    let range = format!("{}..{}", change.parent, change.id);
    // Without `--no-textconv`, git would run a program that the repository names.
    let mut query = vec![
        "blame",
        "--porcelain",
        "-w",
        "--no-textconv",
        "--no-ignore-revs-file",
    ];
    query.extend((version == Version::Parent).then_some("--reverse"));
    let cosmetic = cosmetic_commits(change, &range, name);
    query.extend(cosmetic.iter().flat_map(|id| ["--ignore-rev", id]));
    query.extend([&range, "--", name]);
    let listed = git(&change.repository, &query).unwrap_or_default();

    let commit_of = |id: &str| match version {
        Version::Fix => known(change, id),
        Version::Parent => next_change(change, id, name, &cosmetic),
    };
    let (mut lines, mut commits, mut header) = (BlamedLines::new(), BTreeMap::new(), None);
    for line in listed.lines() {
        // An entry begins with the commit and two line numbers, and ends with a tab and the code.
        let entry: &str = header.get_or_insert(line);
        let Some(code) = line.strip_prefix('\t') else {
            continue;
        };
        header = None;
        if let [id, _, number, ..] = Vec::from_iter(entry.split(' '))[..]
            && is_code(code)
        {
            let commit = commits.entry(id).or_insert_with(|| commit_of(id));
            lines.extend(number.parse::<u32>().ok().zip(commit.clone()));
        }
    }
    lines
}

/// Returns the first commit after `last` that changes a file. A reverse blame names the last commit
/// that still has a line.
fn next_change(change: &Change, last: &str, name: &str, cosmetic: &[String]) -> Option<Rc<Commit>> {
    let range = format!("{last}..{}", change.id);
    let query = [
        "--literal-pathspecs",
        "rev-list",
        "--reverse",
        "--topo-order",
        "--no-merges",
        &range,
        "--",
        name,
    ];
    git(&change.repository, &query)?
        .lines()
        .filter(|id| cosmetic.iter().all(|other| other != id))
        .find_map(|id| known(change, id))
}

/// Returns the commits of a range that only format a file, or rename its variables.
fn cosmetic_commits(change: &Change, range: &str, name: &str) -> Vec<String> {
    let tokens_at = |revision: &str| {
        let text = git(
            &change.repository,
            &["cat-file", "blob", &format!("{revision}:{name}")],
        )?;
        let [start, end] = [1, u32::MAX].map(|line| LineCol { line, column: 1 });
        Some(normalised_tokens(&text, TextRange { start, end }))
    };
    let is_cosmetic = |id: &&str| {
        tokens_at(&format!("{id}^"))
            .zip(tokens_at(id))
            .is_some_and(|(old, new)| is_respelt(&old, &new))
    };
    let query = [
        "--literal-pathspecs",
        "rev-list",
        "--no-merges",
        range,
        "--",
        name,
    ];
    let listed = git(&change.repository, &query).unwrap_or_default();
    listed
        .lines()
        .filter(is_cosmetic)
        .map(str::to_owned)
        .collect()
}

/// Returns `true` if two lists of tokens differ only in commas, and in variables that get new names.
fn is_respelt(old: &str, new: &str) -> bool {
    let [old, new] =
        [old, new].map(|tokens| Vec::from_iter(tokens.split(' ').filter(|token| *token != ",")));
    let known = BTreeSet::from_iter(old.iter().copied().chain([
        "true", "false", "break", "continue", "return", "if", "while",
    ]));
    let is_renamed = |idx: usize| {
        let is_member = old[..idx]
            .last()
            .is_some_and(|previous| previous.ends_with('.'));
        let is_called = old
            .get(idx + 1)
            .is_some_and(|next| ["(", "!"].contains(next));
        [old[idx], new[idx]]
            .iter()
            .all(|name| name.starts_with(char::is_lowercase))
            && !known.contains(new[idx])
            && !is_member
            && !is_called
    };
    old.len() == new.len() && (0..old.len()).all(|idx| old[idx] == new[idx] || is_renamed(idx))
}

fn known(change: &Change, id: &str) -> Option<Rc<Commit>> {
    change
        .commits
        .iter()
        .find(|commit| commit.id == id)
        .cloned()
        .map(Rc::new)
}
