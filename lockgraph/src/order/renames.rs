//! Pairs the locks of two revisions, including those that were renamed or moved.
//!
//! A lock that disappears is taken as renamed if exactly one new lock matches it. The tests, in
//! order: the same type and field name; the same acquisitions in functions of the same names; the
//! same owner and lock type; the same field name and lock type. The output lists these pairs. Two
//! locks that both revisions declare are never a pair.

use std::collections::BTreeMap;

use interlock_source::{LockClass, PointKind};

use super::Revision;

/// The number of keys by which locks are compared.
const N_KEYS: usize = 6;

/// Returns the node in `after` for each node in `before` that has one. Two locks are paired by the
/// first key that they share with each other and with no other unpaired lock.
pub(super) fn paired(before: &Revision<'_>, after: &Revision<'_>) -> BTreeMap<usize, usize> {
    let (mut old, mut new) = (keys(before), keys(after));
    // Code that turns from one lock to another, both of which stay, has renamed nothing.
    let are_distinct = |old: usize, new: usize| {
        let (old, new) = (
            &before.graph.nodes[old].class,
            &after.graph.nodes[new].class,
        );
        old != new && after.workspace.declares(old) && before.workspace.declares(new)
    };
    let mut pairs = BTreeMap::new();
    for key_idx in 0..N_KEYS {
        let mut by_key: BTreeMap<&str, [Vec<usize>; 2]> = BTreeMap::new();
        for (side, locks) in [&old, &new].into_iter().enumerate() {
            for (node, keys) in locks.iter().filter(|(_, keys)| !keys[key_idx].is_empty()) {
                by_key.entry(&keys[key_idx]).or_default()[side].push(*node);
            }
        }

        let unique = by_key
            .values()
            .filter_map(|[old, new]| match (&old[..], &new[..]) {
                ([old], [new]) if !are_distinct(*old, *new) => Some((*old, *new)),
                _ => None,
            });
        for (from, to) in unique.collect::<Vec<_>>() {
            old.remove(&from);
            new.remove(&to);
            pairs.insert(from, to);
        }
    }
    pairs
}

/// Returns the keys of each node, the strongest first. An empty key matches nothing.
fn keys(revision: &Revision<'_>) -> BTreeMap<usize, [String; N_KEYS]> {
    let mut uses = uses(revision);
    let nodes = revision.graph.nodes.iter().enumerate();
    nodes
        .map(|(at, node)| {
            let (name, lock_type) = (node.class.to_string(), &node.lock_type);
            let (owner, last) = name.rsplit_once("::").unwrap_or(("", &name));
            let mut uses = uses.remove(&node.class).unwrap_or_default();
            uses.sort();
            let keys = [
                format!("{:?}", node.class),
                name.clone(),
                // The type moved to another module.
                format!("{}::{last}", last_segment(owner)),
                // Only the name changed.
                uses.join(" "),
                // The field or variable was renamed, and its uses changed too.
                format!("{owner} {lock_type}"),
                // The type or function was renamed, and the uses changed too.
                format!("{last} {lock_type}"),
            ];
            (at, keys)
        })
        .collect()
}

/// Returns the acquisitions of each lock, each as its function's name, its number within the body
/// and its operation.
fn uses<'a>(revision: &Revision<'a>) -> BTreeMap<&'a LockClass, Vec<String>> {
    let mut uses: BTreeMap<&LockClass, Vec<String>> = BTreeMap::new();
    let bodies = revision.workspace.bodies().iter();
    for body in bodies.filter(|body| !body.is_test) {
        let acquisitions = body.points.iter().filter_map(|point| match &point.kind {
            PointKind::Acquire(acquisition) => Some(acquisition),
            _ => None,
        });
        for (at, own) in acquisitions.enumerate() {
            let text = format!("{}#{at}.{}", last_segment(&body.item), own.operation);
            uses.entry(&own.lock.class).or_default().push(text);
        }
    }
    uses
}

fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}
