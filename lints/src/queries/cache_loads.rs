//! Finds the initialiser of a cache's entry that asks for the same entry.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, Object, argument};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::polled::{Reached, bound_to, reach};

pub(crate) fn is_cache_path(path: &str) -> bool {
    path.starts_with("moka::") || path.starts_with("quick_cache::sync::")
}

/// Returns the cache of `first`, and a call in its initialiser that waits for the same key.
pub(crate) fn repeated_load<'t>(
    trees: &'t Trees<'_>,
    first: Node<'t>,
) -> Option<(Object<'t>, Reached<'t>)> {
    let (own_queue, init) = (queue(first)?, first.last_child()?);
    let (cache, key) = entry(first, &[])?;
    let runs = |node: Node<'t>| match node.scope() {
        _ if node == init => node.is_future(),
        _ if node.is_future() => false,
        scope if !init.contains(node) => scope.kind() == NodeKind::Function,
        scope => scope == init || init.kind() == NodeKind::Closure && scope.parent() == Some(init),
    };
    let is_same = |second: &Reached<'t>| {
        // Statics are compared by name, which only one function keeps unique.
        let is_near = second.node.body().id.function == first.body().id.function;
        entry(second.node, &second.calls).is_some_and(|(other, wanted)| {
            let is_equal = key.integer().is_some() && key.integer() == wanted.integer();
            other == cache && (cache.variable.is_some() || is_near) && (key == wanted || is_equal)
        })
    };
    let mut loads = reach(trees, init, |node| queue(node) == Some(own_queue)).into_iter();
    let second = loads.find(|second| second.frames().all(runs) && is_same(second))?;
    Some((cache, second))
}

/// Returns the group of a loading method. A call only waits for calls of its own group.
fn queue(call: Node<'_>) -> Option<&'static str> {
    let path = call.path().filter(|path| is_cache_path(path))?;
    let is_async = path.contains("::future::") || path.ends_with("_async");
    if is_async && call.parent()?.kind() != NodeKind::Await {
        return None;
    }
    Some(match call.name().trim_end_matches("_by_ref") {
        "get_with" | "or_insert_with" => "plain",
        "optionally_get_with" | "or_optionally_insert_with" => "optional",
        "try_get_with" | "or_try_insert_with" => "fallible",
        "and_compute_with" | "and_try_compute_with" | "and_upsert_with" => "compute",
        "get_or_insert_with" | "get_or_insert_async" | "get_value_or_guard_async" => "placeholder",
        "get_value_or_guard" if call.last_child()?.name() == "None" => "placeholder",
        _ => return None,
    })
}

fn entry<'t>(load: Node<'t>, calls: &[Node<'t>]) -> Option<(Object<'t>, Node<'t>)> {
    let selector = load
        .receiver()
        .filter(|call| call.path().is_some() && call.name().starts_with("entry"));
    let call = selector.unwrap_or(load);
    let cache = Object::of(call.receiver()?, calls)?;
    Some((cache, key_source(call.child(1)?, calls)?))
}

/// Returns the integer, or the node of the outermost function, of which a key is an unchanged copy.
fn key_source<'t>(key: Node<'t>, calls: &[Node<'t>]) -> Option<Node<'t>> {
    let copies = |call: Node<'_>| call.does(Behaviour::Copies) || call.does(Behaviour::ViewsText);
    let Some(binding) = key.binding() else {
        return match key.receiver().filter(|_| copies(key)) {
            Some(copied) => key_source(copied, calls),
            None => (calls.is_empty() || key.integer().is_some()).then_some(key),
        };
    };
    let reads = |user: Node<'_>| {
        copies(user) || user.kind() == NodeKind::Operator || user.path().is_some_and(is_cache_path)
    };
    let earlier = binding.uses().take_while(|used| *used != key);
    if !earlier.filter_map(Node::parent).all(reads) {
        return None;
    }
    match (binding.definition(), calls) {
        (Some(value), _) if bound_to(value) == Some(binding) => key_source(value, calls),
        (_, [outer @ .., call]) => key_source(argument(key, *call)?, outer),
        (_, []) => Some(binding),
    }
}
