//! Recognises code that locks all elements of a collection, one of which its caller may hold.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts, derivation};
use interlock_source::{Acquisition, LockClass, Node, NodeKind};

/// Returns `true` if `element` locks a part of a list inside `whole`, which is a lock type of the workspace.
pub(super) fn is_shard_of(element: &Acquisition, whole: &Acquisition) -> bool {
    let LockClass::Element(list) = &element.lock.class else {
        return false;
    };
    let paths = element.lock.path.as_ref().zip(whole.lock.path.as_ref());
    matches!(**list, LockClass::Field { owner, .. } if owner == whole.lock_type)
        && paths.is_some_and(|(inner, outer)| {
            inner.root == outer.root && inner.projections.starts_with(&outer.projections)
        })
}

/// Returns `true` for an acquisition that a loop or an iterator makes for all elements of a collection.
pub(super) fn takes_each(acquisition: Node<'_>) -> bool {
    let chooses = |node: Node<'_>| match node.kind() {
        NodeKind::If | NodeKind::Match => node.contains(acquisition),
        kind => matches!(
            kind,
            NodeKind::Continue | NodeKind::Break | NodeKind::Return
        ),
    };
    let repeat = acquisition.receiver().and_then(loop_over_all);
    repeat.is_some_and(|repeat| !repeat.descendants().any(chooses))
}

/// Returns the `for` loop or closure in which `element` stands for each element of a list in turn.
fn loop_over_all(element: Node<'_>) -> Option<Node<'_>> {
    let index = element
        .child(1)
        .filter(|_| element.kind() == NodeKind::Index);
    let mut owners = index.unwrap_or(element).binding()?.ancestors();
    let repeat = owners.find(|outer| outer.kind() != NodeKind::Pattern)?;
    let visits = |call: &Node<'_>| {
        call.does(Behaviour::MapsEach) || call.does(Behaviour::VisitsEach) || call.name() == "fold"
    };
    let values = match repeat.kind() {
        NodeKind::For => repeat.child(0)?,
        NodeKind::Closure => repeat.parent().filter(visits)?.receiver()?,
        _ => return None,
    };

    let way = || derivation(values).take_while(|node| node.kind() != NodeKind::Field);
    let keeps_all = |node: Node<'_>| {
        node.kind() == NodeKind::Variable
            || node.does(Behaviour::Iterates)
            || node.does(Behaviour::Reshapes)
    };
    let is_whole = match index {
        Some(_) => {
            values.child(0)?.integer() == Some(0) && values.child(1)?.does(Behaviour::Counts)
        }
        None => {
            let is_list =
                repeat.kind() == NodeKind::For || way().any(|it| it.does(Behaviour::Iterates));
            is_list && way().all(keeps_all)
        }
    };
    is_whole.then_some(repeat)
}
