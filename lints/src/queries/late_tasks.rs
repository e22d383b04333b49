//! Finds tasks that may not listen yet when a `notify_waiters` that is never repeated arrives.

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeKind, Origin, Primitive, Trees};

use crate::queries::calls::{callers, owner_and_name};
use crate::queries::conditions::{accesses, changes_before, spawns_of};
use crate::queries::polled::awaits;
use crate::queries::words::{is_stop_name, mentions};

/// Returns the spawn of a task that may reach `listen` only after `notifier` has run, and the
/// name, if one is needed, which suggests that the notification is a stop.
pub(crate) fn late_spawn<'t>(
    trees: &'t Trees<'_>,
    listen: Node<'t>,
    notifier: Node<'t>,
) -> Option<(Node<'t>, Option<&'static str>)> {
    let names = [listen, notifier]
        .into_iter()
        .flat_map(Node::descendants)
        .map(Node::name);
    let stop = names
        .chain([owner_and_name(notifier.body()).1])
        .find(|name| is_stop_name(name));
    let starts_slowly = awaits(listen.scope()).any(|pause| is_setup(pause, listen));

    let spawns = spawns_of(trees, &[listen.body().id]).into_iter();
    let mut spawns = spawns.filter_map(|(body, point)| trees.at(body.id, point));
    let spawn = spawns.find(|spawn| {
        let turn = spawn.enclosing().find(|outer| outer.is_loop());
        let is_accepted = turn.is_some_and(|turn| turn.kind() != NodeKind::For);
        stop.is_some() && (is_accepted || starts_slowly) || follows_at_once(trees, *spawn, notifier)
    })?;

    // The task may learn of the event from state, or be ended in another way.
    let reads = accesses(trees, spawn.spawned()?);
    let changes = changes_before(trees, notifier);
    let is_recorded = changes
        .iter()
        .any(|change| reads.iter().any(|read| read.meets(trees, change)));
    let on_handle = trees.operations_on(&[Origin::Made(spawn.id(), Primitive::Task)]);
    let is_forced = on_handle
        .iter()
        .any(|operation| operation.name.starts_with("abort"))
        || mentions(notifier.scope(), &["abort", "cancel"]);
    (!is_recorded && !is_forced).then(|| {
        (
            spawn,
            stop.filter(|_| !follows_at_once(trees, spawn, notifier)),
        )
    })
}

/// Returns `true` if the task completes `pause` before it first reaches `listen`, and does not
/// announce itself there.
fn is_setup(pause: Node<'_>, listen: Node<'_>) -> bool {
    pause.precedes(listen) && !mentions(pause, &["notified", "send", "wait"])
}

/// Returns `true` if one body runs `spawn` and then `notifier`, itself or by a call, with no await
/// between them.
fn follows_at_once<'t>(trees: &'t Trees<'_>, spawn: Node<'t>, notifier: Node<'t>) -> bool {
    let places = |node: Node<'t>| [node].into_iter().chain(callers(trees, node));
    places(spawn).any(|start| {
        let mut ends = places(notifier).filter(|end| end.body().id == start.body().id);
        ends.any(|end| {
            let mut pauses = awaits(start.scope()).filter(|pause| !pause.contains(start));
            start.precedes(end)
                && !end.enclosing().any(Node::is_loop)
                && !pauses.any(|pause| start.precedes(pause) && pause.precedes(end))
        })
    })
}
