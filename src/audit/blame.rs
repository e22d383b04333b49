//! Asks git which commit of a range wrote or removed each line of a file.

use std::collections::BTreeMap;
use std::rc::Rc;

use interlock_claims::internal::{BlamedLines, Commit, Version};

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
    query.extend([&range, "--", name]);
    let listed = git(&change.repository, &query).unwrap_or_default();

    let commit_of = |id: &str| match version {
        Version::Fix => known(change, id),
        Version::Parent => next_change(change, id, name),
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
fn next_change(change: &Change, last: &str, name: &str) -> Option<Rc<Commit>> {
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
        .find_map(|id| known(change, id))
}

fn known(change: &Change, id: &str) -> Option<Rc<Commit>> {
    change
        .commits
        .iter()
        .find(|commit| commit.id == id)
        .cloned()
        .map(Rc::new)
}
