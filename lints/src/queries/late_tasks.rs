//! Finds tasks that may not listen yet when a `notify_waiters` that is never repeated arrives.

use interlock_source::internal::NodeFacts;
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::conditions::{accesses, callers, changes_before, spawns_of};
use crate::queries::polled::awaits;
use crate::queries::words::{is_stop_name, mentions, mentions_stop};

/// Returns the spawn of a task that may reach `listen` only after `notifier` has run.
pub(crate) fn late_spawn<'t>(
    trees: &'t Trees<'_>,
    listen: Node<'t>,
    notifier: Node<'t>,
) -> Option<Node<'t>> {
    let function = notifier.ancestors().last()?.body().item.as_str();
    let is_stop = is_stop_name(function.rsplit("::").next()?)
        || [listen, notifier].into_iter().any(mentions_stop);
    let starts_slowly = awaits(listen.scope()).any(|own| is_setup(own, listen));

    let spawns = spawns_of(trees, &[listen.body().id]).into_iter();
    let mut spawns = spawns.filter_map(|(body, point)| trees.at(body.id, point));
    let spawn = spawns.find(|spawn| {
        let turn = spawn.enclosing().find(|own| own.is_loop());
        let is_accepted = turn.is_some_and(|own| own.kind() != NodeKind::For);
        is_stop && (is_accepted || starts_slowly) || follows_at_once(trees, *spawn, notifier)
    })?;

    // The task may learn of the event from state, or be ended in another way.
    let reads = accesses(trees, spawn.spawned()?);
    let changes = changes_before(trees, notifier);
    let is_recorded = changes
        .iter()
        .any(|change| reads.iter().any(|read| read.meets(change)));
    let is_forced = mentions(notifier.scope(), &["abort", "cancel"]);
    (!is_recorded && !is_forced).then_some(spawn)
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
            let mut pauses = awaits(start.scope()).filter(|own| !own.contains(start));
            start.precedes(end)
                && !end.enclosing().any(Node::is_loop)
                && !pauses.any(|own| start.precedes(own) && own.precedes(end))
        })
    })
}
