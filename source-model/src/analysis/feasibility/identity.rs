//! Decides a test that two parameters differ, if a caller passes one object for both.

use super::{Feasibility, PathCondition, node_at, parameter};
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::library::is_copy;
use crate::analysis::value_flow::{Object, argument, derivation};
use crate::body::facts::Held;

/// Decides a condition such as `!Arc::ptr_eq(a, b)` or `a.id != b.id` in the function that `calls`
/// lead to, which takes `held` from one of the two. Returns `None` for any other.
pub(super) fn test_of_identity<'t>(
    trees: &'t Trees<'_>,
    held: &Held,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> Option<Feasibility> {
    let test = condition.value;
    let of_addresses = test.path().is_some_and(|path| path.ends_with("::ptr::eq"));
    let if_same = match (test.kind(), test.name()) {
        (NodeKind::Operator, "!=") => "false",
        (NodeKind::Operator, "==") => "true",
        (_, name) if of_addresses || name == "ptr_eq" && test.targets().is_empty() => "true",
        _ => return None,
    };
    let (left, right) = (test.child(0)?, test.child(1)?);
    let root = |side| derivation(side).last();
    let named = |side| parameter(&Object::of(side, &[])?);
    let are_same = |left, right| Some(Object::of(left, calls)? == Object::of(right, calls)?);
    if condition.admits(if_same)
        || named(left)? == named(right)?
        || !are_same(left, right)?
        || !are_same(root(left)?, root(right)?)?
    {
        return None;
    }

    // Other arguments may be the old and the new value of one variable.
    let item = test.body().item;
    let taken = held
        .chain
        .iter()
        .find(|step| step.item == item)
        .map_or(held.acquisition.span, |step| step.span);
    let locked = root(node_at(trees, &item, taken)?)?.binding();
    if locked != named(left) && locked != named(right) {
        return None;
    }

    // The clone of a handle shares its lock, but has an address and fields of its own.
    let is_clone = |side: Node<'t>| {
        let mut callers = calls.iter().rev();
        let passed = std::iter::successors(Some(side), |value| {
            argument(root(*value)?, *callers.next()?)
        });
        passed
            .flat_map(derivation)
            .any(|step| is_copy(step.name()) && !matches!(step.ty().name(), "Arc" | "Rc"))
    };
    Some(
        if test.name() != "ptr_eq" && (is_clone(left) || is_clone(right)) {
            Feasibility::Undecided(format!(
                "the comparison in `{}` finds a clone different from its original",
                test.body().item
            ))
        } else {
            Feasibility::Impossible
        },
    )
}
