//! Follows a value that a future has taken from a channel or queue, to an await at which dropping
//! the future would lose it.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, dependent_uses};
use interlock_source::{Node, NodeKind};

use crate::queries::polled::{Reached, awaits, bound_to};

/// Returns an await at which only the future owns the value that `start` has taken.
pub(crate) fn pause_with_value<'t>(start: &Reached<'t>, future: Node<'t>) -> Option<Node<'t>> {
    for take in start.frames().rev() {
        let body = take.scope();
        if body.contains(future) && body != future {
            // The argument of a call is evaluated before the future is first polled.
            let sends = future != take && future.does_or_wraps(Behaviour::Sends);
            return sends.then_some(future);
        }

        let take = first_poll(take);
        let carriers = dependent_uses(take);
        let is_kept_before = |pause: Node<'t>| {
            let mut saves = carriers.iter().filter(|used| is_saved(**used, body));
            saves.any(|save| save.precedes(pause))
        };
        let is_needed = |pause: Node<'t>| {
            let is_bound =
                |used: &&Node<'t>| used.definition().is_none_or(|value| !value.contains(pause));
            let mut uses = carriers.iter().skip(1).filter(is_bound);
            uses.any(|used| pause.contains(*used) || pause.precedes(*used))
        };
        let is_later = |pause: Node<'t>| take.precedes(pause) && !pause.contains(take);
        let is_collected = |pause: Node<'t>| {
            let turn = pause.enclosing().find(|outer| outer.is_loop());
            turn.is_some_and(|turn| {
                let is_outer = |used: &Node<'t>| {
                    used.parent()
                        .is_some_and(|user| user.does_or_wraps(Behaviour::Stores))
                        && used
                            .binding()
                            .is_some_and(|variable| !turn.contains(variable))
                };
                turn.contains(take) && carriers.iter().any(is_outer)
            })
        };
        let is_overwritten = |pause: Node<'t>| {
            let target = pause.parent().and_then(|user| user.child(1));
            target.is_some_and(|target| carriers.contains(&target))
        };
        let is_empty_at = |pause: Node<'t>| {
            let tests = pause
                .enclosing()
                .filter(|outer| outer.kind() == NodeKind::Block)
                .filter_map(|block| {
                    block
                        .parent()
                        .filter(|choice| choice.child(1) == Some(block))?
                        .child(0)
                });
            let mut tested = tests
                .filter(|test| {
                    test.does_or_wraps(Behaviour::TestsEmpty)
                        || test.does_or_wraps(Behaviour::TestsNone)
                })
                .filter_map(Node::receiver);
            tested.any(|value| carriers.contains(&value))
        };
        let mut pauses = awaits(body).filter(|pause| {
            !is_kept_before(*pause) && !is_overwritten(*pause) && !is_empty_at(*pause)
        });
        let pause =
            pauses.find(|pause| is_later(*pause) && is_needed(*pause) || is_collected(*pause));
        if pause.is_some() || !carriers.iter().any(|used| is_returned(*used)) {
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
            _ => node
                .receiver()
                .filter(|_| node.does_or_wraps(Behaviour::Stores)),
        };
        let code = body.last_child().unwrap_or(body);
        target.is_some_and(|target| {
            target
                .binding()
                .is_none_or(|variable| !code.contains(variable))
        })
    })
}

/// Returns the first use of the variable that holds the future of `call`, or else `call`.
fn first_poll(call: Node<'_>) -> Node<'_> {
    let adapters = call.ancestors().take_while(|outer| {
        matches!(
            outer.kind(),
            NodeKind::Call | NodeKind::Macro | NodeKind::MethodCall
        ) && !outer.does_or_wraps(Behaviour::PollsArguments)
            && !outer.does(Behaviour::PollsOnce)
    });
    let variable = bound_to(adapters.last().unwrap_or(call)).filter(|_| call.is_future());
    let mut uses = variable.into_iter().flat_map(Node::uses);
    uses.find(|used| {
        used.enclosing()
            .any(|outer| matches!(outer.kind(), NodeKind::Await | NodeKind::Select))
    })
    .unwrap_or(call)
}
