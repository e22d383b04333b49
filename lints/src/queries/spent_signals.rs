//! Finds the stop signals that an object keeps in a field after setting them, and hands out again.

use interlock_source::internal::Object;
use interlock_source::{LockClass, Node, NodeKind, Operation, Origin, Trees};

use crate::queries::calls::{call_chains, direct_chains, owner_and_name};
use crate::queries::looping_tasks::{LoopingTask, exits};
use crate::queries::stop_signals::is_behind_read;

/// Returns a call that starts `task` after `request`, on the same object and with the same signal.
pub(crate) fn start_after<'t>(
    trees: &'t Trees<'_>,
    task: &LoopingTask<'t>,
    request: &Operation,
) -> Option<Node<'t>> {
    let LockClass::Field { owner, field } = trees.node(request.subject).stored_in()? else {
        return None;
    };
    let is_field = |node: &Node<'_>| node.kind() == NodeKind::Field && field == node.name();
    let stops = direct_chains(trees, trees.node(request.node));
    let is_fresh = |node: Node<'_>| {
        let made = Origin::Made(node.id(), request.primitive);
        request.origins.contains(&made) || node.name() == "child_token"
    };

    let start = call_chains(trees, task.spawn)
        .into_iter()
        .find_map(|chain| {
            let (start, inner) = chain.split_last()?;
            let mut ends = stops.iter().filter_map(|chain| chain.last());
            // A function that both starts and stops its task follows itself in a loop.
            let is_round =
                |stop: Node<'_>| stop != *start || task.spawn.precedes(trees.node(request.node));
            ends.find(|stop| {
                is_round(**stop)
                    && follows(**stop, *start)
                    && !is_behind_read(trees, *start, (**stop, request))
            })?;

            let functions = inner.iter().filter_map(|call| call.ancestors().last());
            let code: Vec<Node<'_>> = functions.flat_map(Node::descendants).collect();
            (code.iter().any(is_field) && !code.into_iter().any(is_fresh)).then_some(*start)
        })?;

    let bodies = trees.workspace().bodies().iter();
    let methods = bodies.filter(|body| owner == owner_and_name(body).0);
    let code = methods.map(|body| body.id).chain([start.body().id]);
    let mut code = code
        .filter_map(|body| trees.of(body))
        .flat_map(Node::own_descendants);
    let object = start.receiver()?.name();
    let is_renewed = code.any(|node| {
        replaced(node).is_some_and(|place| {
            place.name() == object || place.descendants().any(|part| is_field(&part))
        })
    });
    (!is_renewed).then_some(start)
}

/// Returns the place that the node gives a new value.
fn replaced(node: Node<'_>) -> Option<Node<'_>> {
    let place = match (node.kind(), node.name()) {
        (NodeKind::Assign, _) => node.child(1)?,
        (_, "take" | "replace" | "swap" | "insert" | "remove") => node.child(0)?,
        _ => return None,
    };
    let guard = place.definition().filter(|value| value.content().is_some());
    Some(guard.unwrap_or(place))
}

/// Returns `true` if `start` is called on the object of `stop`, later or in the next turn of a
/// loop.
fn follows(stop: Node<'_>, start: Node<'_>) -> bool {
    let (Some(stopped), Some(started)) = (stop.receiver(), start.receiver()) else {
        return false;
    };
    let Some(object) = Object::of(stopped, &[]) else {
        return false;
    };
    let goes_on = |up: Node<'_>| {
        let is_polling =
            up.kind() == NodeKind::While && up.child(0).map(Node::kind) != Some(NodeKind::Matches);
        up.is_loop()
            && !is_polling
            && up.contains(start)
            && object
                .variable
                .is_some_and(|variable| !up.contains(variable))
            && exits(up).all(|exit| exit.kind() == NodeKind::Try)
    };
    Object::of(started, &[]).as_ref() == Some(&object)
        && (stop.precedes(start) || stop.enclosing().any(goes_on))
}
