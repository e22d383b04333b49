//! Follows the result of an expired `timeout` out of its function, to a caller's loop that tries
//! again on the same object.

use interlock_source::internal::{Behaviour, CallBudget, LibraryCall, Object};
use interlock_source::{Node, NodeKind, Trees};

use crate::queries::calls::callers;
use crate::queries::polled::{bound_to, leaves};
use crate::queries::words::EXPIRIES;

/// The known constructors of a value, outermost first, such as `Ok` and `None`.
type Shape = Vec<&'static str>;

/// Returns `true` if a caller's loop calls the function again after the `timeout` has expired.
pub(crate) fn is_retried(trees: &Trees<'_>, timeout: Node<'_>) -> bool {
    let budget = CallBudget::new(trees.workspace(), "retries", timeout.span());
    follow(trees, timeout, vec!["Err"], &budget).is_some()
}

/// Returns the loop that goes on after `value` has yielded `shape`.
fn follow<'t>(
    trees: &'t Trees<'_>,
    value: Node<'t>,
    mut shape: Shape,
    budget: &CallBudget<'_>,
) -> Option<Node<'t>> {
    if let Some(binding) = bound_to(value) {
        return follow(trees, binding.uses().next()?, shape, budget);
    }
    let user = value.parent()?;
    let head = shape.first().copied();
    let run = |handler: Node<'t>| after(trees, handler, budget);
    // A loop that goes on after any error may have replaced the connection.
    let is_expected = |handler: &Node<'t>| {
        let mut names = handler.descendants().map(Node::name);
        budget.depth() == 0
            || head != Some("Err")
            || names.any(|name| EXPIRIES.iter().any(|word| name.contains(word)))
    };

    match (user.kind(), user.name(), head) {
        (NodeKind::Try, _, Some("Ok" | "Some")) => shape = shape.split_off(1),
        (NodeKind::Try | NodeKind::Return | NodeKind::Function, ..) => {
            return callers(trees, value).find_map(|call| {
                let root = Object::of(call.child(0)?, &[])?.variable?;
                let turn = follow(trees, call, shape.clone(), &budget.enter(call.body().id)?)?;
                let is_parameter = root.parent()?.kind() == NodeKind::Function;
                (is_parameter || turn.contains(call) && !turn.contains(root)).then_some(turn)
            });
        }
        (_, _, Some("Err")) if user.does(Behaviour::DropsError) => shape = vec!["None"],
        (NodeKind::Await | NodeKind::Block | NodeKind::If, ..) => {}
        _ if user.does(Behaviour::Flattens) || user.does(Behaviour::ConvertsError) => {}
        (NodeKind::Call, "Ok", _) => shape.insert(0, "Ok"),
        (NodeKind::Arm, ..) => return follow(trees, user.parent()?, shape, budget),
        (NodeKind::Match, ..) => {
            let mut arms = user.children().skip(1);
            let arm = arms.find(|arm| arm.child(0).is_some_and(|pattern| fits(pattern, &shape)));
            return run(arm.filter(is_expected)?.last_child()?);
        }
        (NodeKind::Let, ..) => {
            let other = user.child(2).filter(is_expected)?;
            return run(other)
                .filter(|_| !user.child(1).is_some_and(|pattern| fits(pattern, &shape)));
        }
        (NodeKind::Matches, ..) => {
            let (choice, fits) = (
                user.parent().filter(is_expected)?,
                fits(user.child(1)?, &shape),
            );
            return match (choice.kind(), fits) {
                (NodeKind::If | NodeKind::While, true) => run(choice.child(1)?),
                (NodeKind::If, false) => choice.child(2).map_or(turn_of(choice, budget), run),
                _ => None,
            };
        }
        _ => return None,
    }
    follow(trees, user, shape, budget)
}

/// Returns the loop that goes on after `handler` has run.
fn after<'t>(trees: &'t Trees<'_>, handler: Node<'t>, budget: &CallBudget<'_>) -> Option<Node<'t>> {
    let inner = |node: &Node<'t>| match node.kind() {
        NodeKind::Block | NodeKind::Statement | NodeKind::Return => node.last_child(),
        _ => None,
    };
    let last = std::iter::successors(Some(handler), inner).last()?;
    let turn = turn_of(handler, budget).filter(|turn| !leaves(handler, *turn));
    turn.or_else(|| {
        let values = std::iter::successors(Some(last), |value| value.child(0));
        let shape: Shape = values.map(Node::name).take_while(is_constructor).collect();
        shape.first()?;
        follow(trees, last, shape, budget)
    })
}

/// Returns the loop around `node`, if that is in a caller.
fn turn_of<'t>(node: Node<'t>, budget: &CallBudget<'_>) -> Option<Node<'t>> {
    node.enclosing()
        .find(|outer| outer.is_loop() && budget.depth() > 0)
}

/// Returns `true` for the name of a variant, and for `true` and `false`.
fn is_constructor(name: &&str) -> bool {
    name.starts_with(char::is_uppercase) || matches!(*name, "true" | "false")
}

/// Returns `true` if `pattern` may match a value of this shape.
fn fits(pattern: Node<'_>, shape: &[&str]) -> bool {
    match (pattern.kind(), pattern.name(), shape.split_first()) {
        (_, "|", _) => pattern
            .children()
            .any(|alternative| fits(alternative, shape)),
        (NodeKind::Pattern | NodeKind::Literal, name, Some((head, rest))) => {
            name == *head && pattern.child(0).is_none_or(|inner| fits(inner, rest))
        }
        _ => true,
    }
}
