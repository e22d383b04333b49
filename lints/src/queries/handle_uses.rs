//! Follows a task's handle through variables and results, to the places that drop, race or keep it.

use interlock_source::internal::{CallBudget, NodeFacts, is_store, is_unwrap};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::calls::calls_of;

/// The kind of a last use of a handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandleUse {
    Dropped,
    /// Polled by a `select!` or under a timeout, so that the wait may end before the task does.
    Raced,
    /// Put into a field or collection.
    Stored,
    /// Awaited, aborted or passed on.
    Other,
}

/// Returns the last uses of the handle that `spawn` returns. The node of a store is its target.
pub(crate) fn handle_uses<'t>(trees: &'t Trees<'_>, spawn: Node<'t>) -> Vec<(HandleUse, Node<'t>)> {
    let budget = CallBudget::new(trees.workspace(), "callers", spawn.span());
    let (mut found, mut values, mut n_done) = (Vec::new(), vec![spawn], 0);
    while let Some(value) = values.get(n_done).copied() {
        n_done += 1;
        match step(trees, &budget, value) {
            Step::Ends(kind, at) => found.push((kind, at)),
            Step::Moves(mut next) => {
                next.retain(|node| !values.contains(node));
                values.extend(next);
            }
        }
    }
    found
}

enum Step<'t> {
    Ends(HandleUse, Node<'t>),
    Moves(Vec<Node<'t>>),
}

fn step<'t>(trees: &'t Trees<'_>, budget: &CallBudget<'_>, value: Node<'t>) -> Step<'t> {
    let ends = |kind| Step::Ends(kind, value);
    let moves = |next: Vec<Node<'t>>, otherwise| match next.is_empty() {
        true => ends(otherwise),
        false => Step::Moves(next),
    };
    let Some(user) = value.parent() else {
        return ends(HandleUse::Other);
    };
    let is_first = user.child(0) == Some(value);
    let stores = |target: Option<Node<'t>>| Step::Ends(HandleUse::Stored, target.unwrap_or(user));

    match (user.kind(), user.name()) {
        (NodeKind::Statement, _) | (NodeKind::Call, "drop") => ends(HandleUse::Dropped),
        (NodeKind::Let | NodeKind::Matches, _) => {
            // A macro that is not understood may use the variable.
            let is_unread = |node: Node<'t>| node.kind() == NodeKind::Other && value.precedes(node);
            let pattern = user.child(1).filter(|pattern| pattern.name() != "Err");
            let parts = pattern.into_iter().flat_map(Node::descendants);
            match value.scope().descendants().any(is_unread) {
                true => ends(HandleUse::Other),
                false => moves(parts.flat_map(Node::uses).collect(), HandleUse::Dropped),
            }
        }
        (NodeKind::Function | NodeKind::Return, _)
            if value.body().id.part == 0 && budget.spend() =>
        {
            moves(calls_of(trees, value.body().id), HandleUse::Other)
        }
        (NodeKind::SelectArm, _) if is_first => ends(HandleUse::Raced),
        (NodeKind::Call, "select" | "timeout" | "timeout_at") => ends(HandleUse::Raced),
        (NodeKind::Macro, "pin" | "pin_mut")
            if user
                .parent()
                .is_some_and(|up| up.kind() == NodeKind::Statement) =>
        {
            Step::Moves(Vec::new())
        }
        (NodeKind::FieldValue, _) => stores(None),
        (NodeKind::Assign, _) if is_first => stores(user.child(1)),
        (NodeKind::MethodCall, name)
            if !is_first && is_store(name) && user.targets().is_empty() =>
        {
            stores(user.receiver())
        }
        _ if yields_handle(user, value) => Step::Moves(vec![user]),
        _ => ends(HandleUse::Other),
    }
}

/// Returns `true` if `user` passes the handle in `value` on, and does nothing else with it.
fn yields_handle(user: Node<'_>, value: Node<'_>) -> bool {
    match user.kind() {
        NodeKind::Block | NodeKind::Arm | NodeKind::Try => true,
        NodeKind::If | NodeKind::Match => user.child(0) != Some(value),
        NodeKind::Await => value.primitive().is_none() && user.content().is_some(),
        NodeKind::MethodCall => is_unwrap(user.name()) || user.name() == "fuse",
        NodeKind::Macro => user.name() == "vec",
        NodeKind::Call => {
            matches!(user.name(), "Ok" | "Some")
                || user.name() == "new" && user.targets().is_empty() && user.content().is_some()
        }
        _ => false,
    }
}
