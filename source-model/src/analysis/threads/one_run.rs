//! Finds code that takes turns on a new lock, because one run of one async block contains all of it.

use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::base::locks::{AccessPath, BodyId, LockRef, Root};

/// The modules whose methods call a closure on the caller's thread, before they return.
const IN_PLACE: [&str; 2] = ["std::option::", "std::result::"];

/// Returns `true` if two bodies cannot overlap on `lock`: each call of their function makes that
/// lock and one future, which runs both bodies in turn.
#[must_use]
pub fn share_one_run(trees: &Trees<'_>, bodies: [BodyId; 2], lock: &LockRef) -> bool {
    let Some(AccessPath {
        root: Root::Local { body, name, .. },
        projections,
    }) = &lock.path
    else {
        return false;
    };
    if !projections.is_empty() || bodies.iter().any(|own| own.function != body.function) {
        return false;
    }
    let [Some(first), Some(second)] = bodies.map(|body| Some(running(trees.of(body)?))) else {
        return false;
    };
    first == second
        && first.kind() == NodeKind::Async
        && !first.ancestors().any(Node::is_loop)
        && first.parent().map(NodeFacts::scope).is_some_and(|maker| {
            maker.starts() == Some(*body) && trees.workspace().makes_object(maker, *name)
        })
}

/// Returns the outermost function, closure or async block that runs `code` as one of its steps.
fn running(code: Node<'_>) -> Node<'_> {
    let is_in_place = |call: &Node<'_>| {
        let path = call.path().unwrap_or_default();
        IN_PLACE.iter().any(|owner| path.starts_with(owner))
    };
    match code.parent().filter(is_in_place) {
        Some(call) if code.kind() == NodeKind::Closure => running(call.scope()),
        _ => code,
    }
}
