//! Guesses which older tests reach changed code. Test code is not analysed, so its calls are matched
//! by name. The guess only chooses what to run.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{
    CallGraph, Follow, TestFunction, WrittenItem, test_functions, written_items,
};
use interlock_source::{BodyId, Dispatch, Workspace};

use super::test_choice::TestFile;
use crate::base::item_head::head;

/// For each name, the functions that lead to changed code: the type or module of each, and the number
/// of calls from there.
type Callers<'a> = BTreeMap<&'a str, Vec<(&'a str, usize)>>;

/// Returns the unchanged tests in `files` that may run the `changed` bodies, nearest first.
pub(super) fn reaching_tests<'f>(
    workspace: &Workspace,
    changed: &[BodyId],
    files: &'f [TestFile],
) -> Vec<(&'f TestFile, TestFunction)> {
    let items = Vec::from_iter(files.iter().map(|file| written_items(&file.text)));
    let mut helpers = Vec::new();
    for (file, items) in files.iter().zip(&items) {
        let is_test_file = workspace
            .files()
            .iter()
            .all(|read| read.absolute != file.path);
        helpers.extend(
            items
                .iter()
                .filter(|item| is_test_file || item.is_for_tests),
        );
    }
    let mut callers = callers(workspace, changed);
    add_helpers(&mut callers, helpers);

    let mut tests = Vec::new();
    for (file, items) in files.iter().zip(&items) {
        let old_items = written_items(&file.old_text);
        for test in test_functions(&file.text) {
            if let Some(item) = items.iter().find(|item| *item.lines.end() == test.line)
                && !test.is_ignored
                && old_items.iter().any(|old| old.tokens == item.tokens)
                && let Some(distance) = distance_of(&callers, item)
            {
                tests.push((distance, file, test));
            }
        }
    }
    tests.sort_by_key(|(distance, ..)| *distance);
    tests
        .into_iter()
        .map(|(_, file, test)| (file, test))
        .collect()
}

/// Returns the number of edges from `starts` to each body that `next` leads to. Each is visited once.
pub(super) fn distances(
    workspace: &Workspace,
    starts: &[BodyId],
    next: impl Fn(BodyId) -> Vec<BodyId>,
) -> BTreeMap<BodyId, usize> {
    let mut unseen = BTreeSet::from_iter(workspace.bodies().iter().map(|body| body.id));
    let mut distances = BTreeMap::new();
    let mut level = starts.to_vec();
    let mut distance = 0;
    while !level.is_empty() {
        level.retain(|body| unseen.remove(body));
        distances.extend(level.iter().map(|body| (*body, distance)));
        level = level.into_iter().flat_map(&next).collect();
        distance += 1;
    }
    distances
}

fn callers<'w>(workspace: &'w Workspace, changed: &[BodyId]) -> Callers<'w> {
    let mut callers = Callers::new();
    for (body, distance) in distances(workspace, changed, |body| direct_callers(workspace, body)) {
        let (owner, name) = owner_and_name(&workspace.body(body).item);
        // No test names a destructor, but it names the type.
        let (owner, name) = if name == "drop" {
            ("", owner)
        } else {
            (owner, name)
        };
        callers.entry(name).or_default().push((owner, distance));
    }
    callers
}

fn direct_callers(workspace: &Workspace, id: BodyId) -> Vec<BodyId> {
    let graph = CallGraph::of(workspace);
    let body = workspace.body(id);
    let mut sites = Vec::from_iter(graph.external_calls(owner_and_name(&body.item).1));
    sites.retain(|site| {
        site.call()
            .is_some_and(|call| call.dispatch == Dispatch::Unknown)
    });
    sites.extend(graph.sites(id, Follow::Handed));
    sites.extend(graph.sites(id, Follow::Spawns));
    sites
        .iter()
        .map(|site| site.caller.id)
        .chain(body.parent)
        .collect()
}

/// Splits a function's path. The owner of `<Log as Drop>::drop` is `Log`.
fn owner_and_name(path: &str) -> (&str, &str) {
    let (start, name) = path.rsplit_once("::").unwrap_or(("", path));
    let owner = start.split(" as ").next().unwrap_or(start);
    (owner.rsplit([':', '<']).next().unwrap_or(owner), name)
}

/// Adds the functions and macros of test code that lead to one of `callers`.
fn add_helpers<'a>(callers: &mut Callers<'a>, mut helpers: Vec<&WrittenItem<'a>>) {
    helpers.retain(|item| matches!(head(item).0, "fn" | "macro_rules"));
    loop {
        let n_before = helpers.len();
        helpers.retain(|item| {
            let Some(distance) = distance_of(callers, item) else {
                return true;
            };
            callers
                .entry(head(item).1)
                .or_default()
                .push(("", distance + 1));
            false
        });
        if helpers.len() == n_before {
            return;
        }
    }
}

/// Returns the least distance of the functions that an item names.
fn distance_of(callers: &Callers<'_>, item: &WrittenItem<'_>) -> Option<usize> {
    let mut distances = Vec::new();
    for (idx, word) in item.tokens.iter().enumerate() {
        for (owner, distance) in callers.get(*word).into_iter().flatten() {
            let is_meant = match item.tokens[..idx] {
                [.., "fn"] => false,
                [.., written, ":", ":"] if written.starts_with(char::is_uppercase) => {
                    owner.is_empty() || written == *owner
                }
                _ => true,
            };
            distances.extend(is_meant.then_some(*distance));
        }
    }
    distances.into_iter().min()
}
