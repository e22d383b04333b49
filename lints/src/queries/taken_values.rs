//! Follows a value that a future has taken from a channel or queue, to an await at which dropping the
//! future would lose it.

use interlock_source::internal::{NodeFacts, dependent_uses, is_store};
use interlock_source::{Node, NodeKind};

use crate::queries::polled::{Reached, awaits};

/// Returns an await at which only the future owns the value that `start` has taken.
pub(crate) fn pause_with_value<'t>(start: &Reached<'t>, future: Node<'t>) -> Option<Node<'t>> {
    for take in start.frames().rev() {
        let body = take.scope();
        if body.contains(future) && body != future {
            // The argument of a call is evaluated before the future is first polled.
            let sends = future.name() == "send" && future != take;
            return sends.then_some(future);
        }

        let carriers = dependent_uses(take);
        let is_kept_before = |pause: Node<'t>| {
            let mut saves = carriers.iter().filter(|own| is_saved(**own, body));
            saves.any(|own| own.precedes(pause))
        };
        let is_needed = |pause: Node<'t>| {
            let is_bound =
                |own: &&Node<'t>| own.definition().is_none_or(|own| !own.contains(pause));
            let mut uses = carriers.iter().skip(1).filter(is_bound);
            uses.any(|own| pause.contains(*own) || pause.precedes(*own))
        };
        let is_later = |pause: Node<'t>| take.precedes(pause) && !pause.contains(take);
        let is_collected = |pause: Node<'t>| {
            let turn = pause.enclosing().find(|own| own.is_loop());
            turn.is_some_and(|turn| {
                let is_outer = |own: &Node<'t>| {
                    own.parent().is_some_and(|user| is_store(user.name()))
                        && own.binding().is_some_and(|own| !turn.contains(own))
                };
                turn.contains(take) && carriers.iter().any(is_outer)
            })
        };
        let is_overwritten = |pause: Node<'t>| {
            let target = pause.parent().and_then(|own| own.child(1));
            target.is_some_and(|target| carriers.contains(&target))
        };
        let is_empty_at = |pause: Node<'t>| {
            let tests = pause
                .enclosing()
                .filter(|own| own.kind() == NodeKind::Block)
                .filter_map(|block| {
                    block
                        .parent()
                        .filter(|choice| choice.child(1) == Some(block))?
                        .child(0)
                });
            let mut tested = tests
                .filter(|test| matches!(test.name(), "is_empty" | "is_none"))
                .filter_map(Node::receiver);
            tested.any(|own| carriers.contains(&own))
        };
        let mut pauses = awaits(body)
            .filter(|own| !is_kept_before(*own) && !is_overwritten(*own) && !is_empty_at(*own));
        let pause = pauses.find(|own| is_later(*own) && is_needed(*own) || is_collected(*own));
        if pause.is_some() || !carriers.iter().any(|own| is_returned(*own)) {
            return pause;
        }
    }
    None
}

/// Returns `true` if `value` is part of a `return` or of its body's tail expression.
fn is_returned(value: Node<'_>) -> bool {
    let mut kinds = value.enclosing().map(Node::kind);
    let end =
        kinds.find(|kind| matches!(kind, NodeKind::Return | NodeKind::Statement | NodeKind::Let));
    matches!(end, None | Some(NodeKind::Return))
}

/// Returns `true` if `value` is stored in a field, or in a variable from outside `body`.
fn is_saved(value: Node<'_>, body: Node<'_>) -> bool {
    value.enclosing().any(|node| {
        let target = match node.kind() {
            NodeKind::Assign => node.child(1),
            _ => node.receiver().filter(|_| is_store(node.name())),
        };
        let code = body.last_child().unwrap_or(body);
        target.is_some_and(|target| target.binding().is_none_or(|own| !code.contains(own)))
    })
}
