//! Follows a task's handle through variables and results, to the places that drop, race or keep it.

use interlock_source::internal::{Behaviour, CallBudget, HandleEffect, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::calls::calls_of;
use crate::queries::handle_moves::{Move, move_of};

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
    last_uses(vec![spawn], |value| step(trees, &budget, value))
}

/// Repeats `step` from these values, and returns the uses at which it ends.
pub(crate) fn last_uses<'t>(
    mut values: Vec<Node<'t>>,
    step: impl Fn(Node<'t>) -> Step<'t>,
) -> Vec<(HandleUse, Node<'t>)> {
    let (mut found, mut n_done) = (Vec::new(), 0);
    while let Some(value) = values.get(n_done).copied() {
        n_done += 1;
        match step(value) {
            Step::Ends(kind, at) => found.push((kind, at)),
            Step::Moves(mut next) => {
                next.retain(|node| !values.contains(node));
                values.extend(next);
            }
        }
    }
    found
}

/// The last use of a value, or the values that it becomes.
pub(crate) enum Step<'t> {
    Ends(HandleUse, Node<'t>),
    Moves(Vec<Node<'t>>),
}

fn step<'t>(trees: &'t Trees<'_>, budget: &CallBudget<'_>, value: Node<'t>) -> Step<'t> {
    let ends = |kind| Step::Ends(kind, value);
    let moves = |next: Vec<Node<'t>>, otherwise| match next.is_empty() {
        true => ends(otherwise),
        false => Step::Moves(next),
    };
    let is_statement = |node: Node<'t>| node.parent().map(Node::kind) == Some(NodeKind::Statement);
    let user = value.parent().unwrap_or(value);

    match move_of(value) {
        Move::Discarded | Move::Library(HandleEffect::Detaches, _) => ends(HandleUse::Dropped),
        Move::Matched(patterns) if user.kind() != NodeKind::Match => {
            // A macro that is not understood may use the variable.
            let is_unread = |node: Node<'t>| node.kind() == NodeKind::Other && value.precedes(node);
            let patterns = patterns.into_iter().filter(|own| own.name() != "Err");
            let parts = patterns.flat_map(Node::descendants);
            match value.scope().descendants().any(is_unread) {
                true => ends(HandleUse::Other),
                false => moves(parts.flat_map(Node::uses).collect(), HandleUse::Dropped),
            }
        }
        Move::Returned(function) if function.kind() == NodeKind::Function && budget.spend() => {
            moves(calls_of(trees, value.body().id), HandleUse::Other)
        }
        Move::Library(HandleEffect::Races, _) => ends(HandleUse::Raced),
        Move::Unknown if user.kind() == NodeKind::Call && user.does(Behaviour::ReturnsLoser) => {
            ends(HandleUse::Raced)
        }
        // As a statement, `pin!` leaves the handle in its variable.
        Move::Library(HandleEffect::Passes, call)
            if call.kind() == NodeKind::Macro && is_statement(call) =>
        {
            Step::Moves(Vec::new())
        }
        Move::Built(_) if user.kind() == NodeKind::FieldValue => {
            Step::Ends(HandleUse::Stored, user)
        }
        Move::Assigned(target) => Step::Ends(HandleUse::Stored, target),
        Move::Library(HandleEffect::Stores, call) if call.receiver().is_some() => {
            Step::Ends(HandleUse::Stored, call.receiver().unwrap_or(call))
        }
        Move::Yielded(next) | Move::Library(HandleEffect::Passes, next) => Step::Moves(vec![next]),
        Move::Library(HandleEffect::Collects, list) if list.kind() == NodeKind::Macro => {
            Step::Moves(vec![list])
        }
        _ => ends(HandleUse::Other),
    }
}
