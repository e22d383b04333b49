//! Finds the paths that an order excuses: an empty `Option` or collection has nothing to join, and a
//! write that has failed needs no flush.

use interlock_source::internal::{Behaviour, LibraryCall, Mark, NodeFacts, derivation};
use interlock_source::{Node, NodeKind, Wait};

use super::parts::Parts;
use super::roles::result_of;

/// Returns the expressions whose whole content `object` is taken from.
pub(super) fn containers(object: Node<'_>) -> Vec<Node<'_>> {
    let skips = |part: Node<'_>| {
        part.receiver().is_some()
            && part.args().next().is_some()
            && part.does(Behaviour::SkipsElements)
    };
    if derivation(object).any(skips) {
        Vec::new()
    } else {
        derivation(object).collect()
    }
}

/// Returns the marks for the paths through `function` on which `object` does not exist.
pub(super) fn absences<'t>(function: Node<'t>, object: Node<'t>) -> Vec<(Node<'t>, Mark)> {
    let mut containers = containers(object);
    // The data behind a lock that is busy exists all the same.
    containers.retain(|part| part.acquisition().is_none_or(|own| own.wait != Wait::Never));

    let mut marks = Vec::new();
    for value in function.descendants() {
        if containers
            .iter()
            .any(|part| part.kind() == value.kind() && part.is_same_expression(value))
        {
            marks.extend(test_of(value, object));
        }
    }
    marks
}

/// Returns the operand of the `?` that passes the failure of `event` on.
pub(super) fn tried_result(event: Node<'_>) -> Option<Node<'_>> {
    let result = result_of(event);
    let user = result.parent()?;
    if user.receiver() == Some(result)
        && (user.does(Behaviour::RequiresValue) || user.does(Behaviour::MapsEach))
    {
        return tried_result(user);
    }
    (user.kind() == NodeKind::Try).then_some(result)
}

/// Returns the mark for the code around `container`, if that code finds out whether it is empty.
fn test_of<'t>(container: Node<'t>, object: Node<'t>) -> Option<(Node<'t>, Mark)> {
    let user = container
        .parent()
        .filter(|user| user.operand() == Some(container))?;
    // `State::Running(handle)` unpacks the object, as `Some(_)` does. `Some(3)` tests something else.
    let unpacks = |pattern: Node<'t>| {
        let mut bindings = derivation(object).filter_map(Node::binding);
        let takes_any =
            |inner: Node<'t>| matches!(inner.kind(), NodeKind::Binding | NodeKind::Wildcard);
        bindings.any(|binding| pattern.contains(binding))
            || pattern.name() == "Some" && pattern.children().all(takes_any)
    };
    let is_of_option = |arm: Node<'t>| {
        arm.pattern()
            .is_some_and(|own| matches!(own.name(), "Some" | "None"))
    };

    match user.kind() {
        NodeKind::For => each_element(user),
        NodeKind::Let if unpacks(user.pattern()?) => {
            Some((user.else_branch()?, Mark::NoObjectInside))
        }
        NodeKind::Matches if user.last_child() != user.pattern() => None,
        NodeKind::Matches if unpacks(user.pattern()?) => outcome(user, false),
        NodeKind::Matches if user.pattern()?.name() == "None" => outcome(user, true),
        NodeKind::Match if user.children().any(is_of_option) => {
            Some((container, Mark::NoObjectIf(false)))
        }
        _ if user.does(Behaviour::TestsSome) => outcome(user, false),
        _ if user.does(Behaviour::TestsNone) || user.does(Behaviour::TestsEmpty) => {
            outcome(user, true)
        }
        NodeKind::Try if container.ty().name() == "Option" => {
            Some((container, Mark::NoObjectIf(false)))
        }
        NodeKind::MethodCall if user.args().any(|closure| closure.contains(object)) => {
            if matches!(container.ty().name(), "Option" | "Result") {
                return Some((container, Mark::NoObjectIf(false)));
            }
            let consumer = user
                .parent()
                .filter(|next| next.does(Behaviour::Exhausts) || next.kind() == NodeKind::For);
            Some((consumer.unwrap_or(user), Mark::NoObjectUnlessRun))
        }
        _ => None,
    }
}

/// Returns the mark for a test that has the value `if_empty` for an empty container. The condition
/// of a `while` finds its container empty in the end, also if the loop has skipped the event.
fn outcome(test: Node<'_>, if_empty: bool) -> Option<(Node<'_>, Mark)> {
    let user = test.parent()?;
    match user.kind() {
        NodeKind::Operator if user.name() == "!" => outcome(user, !if_empty),
        NodeKind::While if !if_empty => each_element(user),
        _ => Some((test, Mark::NoObjectIf(if_empty))),
    }
}

/// Returns the mark for a loop over a container. After a `break`, the other elements have not had
/// their event, so such a loop gets no excuse.
fn each_element(repetition: Node<'_>) -> Option<(Node<'_>, Mark)> {
    let leaves = |jump: Node<'_>| {
        jump.kind() == NodeKind::Break && jump.jump_target().map(Node::id) == Some(repetition.id())
    };
    (!repetition.descendants().any(leaves)).then_some((repetition, Mark::NoObjectUnlessRun))
}
