//! Follows the error in a `Result` to its end, within one function.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind};

use super::flags::Flag;
use crate::queries::words::{EXPIRED_ERRORS, UNRELATED_ERRORS};

/// The end of an error.
pub(super) enum FinalUse<'t> {
    /// The error is dropped by this code.
    Dropped(Node<'t>),
    /// The error is dropped, and only this test of the result remains.
    Tested(Flag<'t>),
    /// The error is replaced by this outcome.
    Replaced(Node<'t>),
    /// The function returns the error.
    Returned,
    Handled,
}

/// Returns the end of the error in the `Result` that `value` yields.
pub(super) fn final_use(value: Node<'_>) -> FinalUse<'_> {
    let Some(parent) = value.parent() else {
        return FinalUse::Handled;
    };
    match (parent.kind(), parent.name()) {
        (NodeKind::If | NodeKind::Match, _) if parent.child(0) != Some(value) => final_use(parent),
        (NodeKind::Await | NodeKind::Block | NodeKind::Arm, _)
        | (_, "map" | "and_then" | "context" | "with_context") => final_use(parent),
        (NodeKind::Closure | NodeKind::Async, _) | (NodeKind::Call, _)
            if let Some(wrapper) = wrapper_of(value) =>
        {
            final_use_inside(wrapper, 1)
        }
        (
            NodeKind::Try
            | NodeKind::Return
            | NodeKind::Function
            | NodeKind::Closure
            | NodeKind::Async,
            _,
        ) => FinalUse::Returned,
        (NodeKind::Statement, _) | (_, "drop") => FinalUse::Dropped(parent),
        (_, "ok" | "is_ok" | "is_err" | "unwrap_or" | "unwrap_or_default") => {
            match final_use(parent) {
                FinalUse::Dropped(by) => FinalUse::Dropped(by),
                _ => FinalUse::Tested(Flag {
                    value: parent,
                    on_failure: parent.does(Behaviour::TestsErr)
                        || parent.child(1).and_then(Node::boolean) == Some(true),
                }),
            }
        }
        (_, "map_err") => match parent.last_child().and_then(replacement) {
            Some(outcome) => FinalUse::Replaced(outcome),
            None if parent.last_child().is_some_and(has_macro) => FinalUse::Handled,
            None => final_use(parent),
        },
        (NodeKind::Let, _) => match parent.child(1).map(|pattern| (pattern.kind(), pattern)) {
            Some((NodeKind::Wildcard, _)) => FinalUse::Dropped(parent),
            Some((NodeKind::Binding, variable)) if variable.uses().next().is_none() => {
                FinalUse::Dropped(parent)
            }
            Some((NodeKind::Binding, variable)) => {
                only_use(variable).map_or(FinalUse::Handled, final_use)
            }
            Some(_) => {
                (parent.child(2)).map_or(FinalUse::Handled, |it| final_use_in_branch(it, it))
            }
            None => FinalUse::Handled,
        },
        (NodeKind::Matches, _) if parent.parent().is_none_or(|it| it.kind() != NodeKind::If) => {
            test_inside(parent, 0)
        }
        (NodeKind::Matches, _) => final_use_in_test(parent).unwrap_or(FinalUse::Handled),
        (NodeKind::Match, _) => {
            let is_error =
                |arm: &Node<'_>| arm.child(0).is_some_and(|pattern| pattern.name() != "Ok");
            let last = parent.children().skip(1).filter(is_error).last();
            last.map_or(FinalUse::Handled, |arm| final_use_in_branch(arm, arm))
        }
        _ => FinalUse::Handled,
    }
}

/// Returns the spawn or timeout whose own `Result` wraps `value`.
fn wrapper_of(value: Node<'_>) -> Option<Node<'_>> {
    let user = value.parent()?;
    let (work, call) = match user.kind() {
        NodeKind::Closure | NodeKind::Async => (user, user.parent()?),
        _ => (value, user),
    };
    (call.does(Behaviour::TimesOut) || call.spawned() == Some(work)).then_some(call)
}

/// Returns the end of an error that lies within `n_layers` of `Ok` in `value`.
fn final_use_inside(value: Node<'_>, n_layers: usize) -> FinalUse<'_> {
    let Some(user) = value.parent().filter(|_| n_layers > 0) else {
        return final_use(value);
    };
    match user.kind() {
        NodeKind::Try => final_use_inside(user, n_layers - 1),
        _ if user.does(Behaviour::PanicsOnError) => final_use_inside(user, n_layers - 1),
        _ if user.does(Behaviour::TimesOut) => final_use_inside(user, n_layers + 1),
        _ if user.does(Behaviour::ConvertsError) => final_use_inside(user, n_layers),
        NodeKind::Await => final_use_inside(user, n_layers),
        NodeKind::Let if user.child(2).is_none() => (user.child(1).and_then(only_use))
            .map_or(FinalUse::Handled, |used| final_use_inside(used, n_layers)),
        NodeKind::Matches => test_inside(user, n_layers),
        NodeKind::Match if user.child(0) == Some(value) => {
            let is_taken = |arm: &Node<'_>| arm.child(0).is_some_and(|it| fits_error(it, n_layers));
            let arm = user.children().skip(1).find(is_taken);
            // An arm that ignores the inner result is also that of a success.
            match arm.map(|arm| final_use_in_branch(arm, arm)) {
                None | Some(FinalUse::Dropped(_)) => FinalUse::Handled,
                Some(end) => end,
            }
        }
        _ => FinalUse::Handled,
    }
}

/// Returns the end of an error in a `matches!` or `let` that binds nothing.
fn test_inside(test: Node<'_>, n_layers: usize) -> FinalUse<'_> {
    let binds = |pattern: &Node<'_>| pattern.descendants().flat_map(Node::uses).next().is_some();
    match test.child(1).filter(|pattern| !binds(pattern)) {
        Some(pattern) => FinalUse::Tested(Flag {
            value: test,
            on_failure: fits_error(pattern, n_layers),
        }),
        None => FinalUse::Handled,
    }
}

fn fits_error(pattern: Node<'_>, n_layers: usize) -> bool {
    match (pattern.kind(), pattern.name(), n_layers) {
        (NodeKind::Wildcard | NodeKind::Binding, ..) | (_, "Err", 0) => true,
        (_, "|", _) => pattern.children().any(|it| fits_error(it, n_layers)),
        (_, "Ok", 1..) => pattern.children().any(|it| fits_error(it, n_layers - 1)),
        _ => false,
    }
}

fn only_use(variable: Node<'_>) -> Option<Node<'_>> {
    let mut uses = variable.uses();
    uses.next().filter(|_| uses.next().is_none())
}

/// Returns the end of an error in an `if let`.
fn final_use_in_test(test: Node<'_>) -> Option<FinalUse<'_>> {
    let choice = test
        .parent()
        .filter(|parent| parent.kind() == NodeKind::If)?;
    match (test.child(1)?.name(), choice.child(2)) {
        ("Err", _) => Some(final_use_in_branch(test, choice.child(1)?)),
        (_, Some(otherwise)) => Some(final_use_in_branch(otherwise, otherwise)),
        // Code that binds the value is after that value, and does without it on an error.
        (_, None) => (test.child(1)?.child(0)?.kind() != NodeKind::Binding)
            .then_some(FinalUse::Dropped(choice)),
    }
}

/// Returns the end of the error that a pattern in `head` binds, and that `branch` handles.
fn final_use_in_branch<'t>(head: Node<'t>, branch: Node<'t>) -> FinalUse<'t> {
    let mut uses = head
        .descendants()
        .filter(|node| node.kind() == NodeKind::Binding)
        .flat_map(Node::uses);
    let is_used = uses.any(|error| !is_ignored(error)) || has_macro(branch);
    if let Some(outcome) = unrelated_outcome(branch).filter(|_| !is_used) {
        return FinalUse::Replaced(outcome);
    }
    // A log does not keep the caller from hearing of another error.
    let flag = Flag::yielded_by(branch);
    if is_used || flag.is_some_and(|flag| flag.value.name() == "false") {
        return flag.map_or(FinalUse::Handled, FinalUse::Tested);
    }

    // A branch that does other work may retry, fall back or report the failure in its own way.
    let is_inert = |node: Node<'_>| match node.kind() {
        NodeKind::Call | NodeKind::MethodCall => matches!(node.name(), "Ok" | "kind" | "push"),
        NodeKind::Assign | NodeKind::Update | NodeKind::Continue | NodeKind::Break => false,
        _ => node.name() != "false",
    };
    let is_conditional = |node: Node<'_>| {
        let mut around = node.enclosing().take_while(|outer| *outer != branch);
        around.any(|outer| outer.kind() == NodeKind::If)
    };
    let mut always = branch
        .descendants()
        .skip(1)
        .filter(|node| !is_conditional(*node));
    if always.all(is_inert) {
        FinalUse::Dropped(branch)
    } else {
        FinalUse::Handled
    }
}

/// Returns `true` if a use of an error only asks for its kind, or adds it to a list that is only
/// counted.
fn is_ignored(error: Node<'_>) -> bool {
    let is_counted = |list: Node<'_>| {
        let mut calls = list.uses().filter_map(Node::parent);
        calls.all(|call| matches!(call.name(), "push" | "len" | "is_empty"))
    };
    error.parent().is_some_and(|call| match call.name() {
        "push" => call
            .receiver()
            .and_then(Node::binding)
            .is_some_and(is_counted),
        name => name == "kind",
    })
}

/// Returns `true` if the code calls a macro, which may log an error that it names in a string.
fn has_macro(code: Node<'_>) -> bool {
    let mut nodes = code.descendants();
    nodes.any(|node| matches!(node.kind(), NodeKind::Macro | NodeKind::Other))
}

/// Returns the unrelated outcome of a closure that ignores its argument.
fn replacement(closure: Node<'_>) -> Option<Node<'_>> {
    let ignores = closure.child(0)?.uses().next().is_none();
    unrelated_outcome(closure).filter(|_| ignores && !has_macro(closure))
}

/// Returns the unrelated error with which `code` ends.
pub(super) fn unrelated_outcome(code: Node<'_>) -> Option<Node<'_>> {
    let end = code.last_child().unwrap_or(code);
    end.descendants().find(|node| is_unrelated(*node))
}

/// Returns `true` for the name of an error that says nothing about a failed write.
pub(super) fn is_unrelated(node: Node<'_>) -> bool {
    is_expiry(node) || (UNRELATED_ERRORS.iter()).any(|word| node.name().contains(word))
}

pub(super) fn is_expiry(node: Node<'_>) -> bool {
    (EXPIRED_ERRORS.iter()).any(|word| node.name().contains(word))
}
