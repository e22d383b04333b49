//! Decides whether a test may keep a second start from overwriting the handle of the first.

use interlock_source::internal::{Behaviour, LibraryCall, NodeFacts};
use interlock_source::{Node, NodeKind, Trees};

use super::holders::root_of;
use crate::queries::calls::{function_of, run_by, with_callees, with_callers};
use crate::queries::looping_tasks::exits;
use crate::queries::spawned_tasks::ends_process;

/// Returns `true` if a test of the object's state, such as a flag, decides whether `at` runs.
pub(super) fn is_guarded_by_state<'t>(trees: &'t Trees<'_>, root: Node<'t>, at: Node<'t>) -> bool {
    let is_state = |node: Node<'t>| {
        node.binding().is_some()
            && root_of(node).binding() == root.binding()
            && !is_setting(trees, node)
    };
    let function = at.ancestors().last().unwrap_or(at);
    function.descendants().any(|branch| {
        let is_test = matches!(
            branch.kind(),
            NodeKind::If | NodeKind::Match | NodeKind::Let
        );
        let test = branch.child(0).filter(|_| is_test);
        test.is_some_and(|test| {
            let mut arms = branch.children().skip(1).flat_map(Node::own_descendants);
            test.precedes(at)
                && (branch.contains(at)
                    || arms
                        .any(|node| node.kind() == NodeKind::Return || node.is_diverging_macro()))
                && test.descendants().any(is_state)
        })
    })
}

/// Returns `true` if a field is only tested by an `if` after which `at` runs either way.
pub(super) fn is_test_without_effect<'t>(field: Node<'t>, at: Node<'t>) -> bool {
    let has_effect = |node: Node<'t>| {
        matches!(
            node.kind(),
            NodeKind::Assign | NodeKind::Await | NodeKind::Continue
        ) || node.is_diverging_macro()
            || ends_process(node)
    };
    let mut branches = field
        .enclosing()
        .filter(|outer| outer.kind() == NodeKind::If);
    branches.next().is_some_and(|branch| {
        is_only_compared(field)
            && branch
                .child(0)
                .is_some_and(|test| test.contains(field) && test.kind() != NodeKind::Matches)
            && branch.child(2).is_none()
            && branch.precedes(at)
            && exits(branch).next().is_none()
            && !branch.descendants().any(has_effect)
    })
}

/// Returns `true` if `object` is used to compare a field that its function does not change, nor
/// that function's callers and callees. Such a field cannot say that the function has run.
fn is_setting<'t>(trees: &'t Trees<'_>, object: Node<'t>) -> bool {
    let path = Vec::from_iter(
        object
            .ancestors()
            .take_while(|outer| outer.kind() == NodeKind::Field),
    );
    if !path.last().is_some_and(|field| is_only_compared(*field)) {
        return false;
    }

    let (workspace, function) = (trees.workspace(), function_of(object.body().id));
    let callers = with_callers(workspace, &[function]).into_iter();
    let near = callers.flat_map(|caller| with_callees(workspace, caller));
    let functions = near
        .chain(run_by(workspace, function))
        .filter_map(|body| trees.of(body));
    !functions.flat_map(Node::descendants).any(|node| {
        matches!(node.kind(), NodeKind::Binding | NodeKind::Field)
            && path.iter().any(|field| field.name() == node.name())
            && node.parent().map(Node::kind) != Some(NodeKind::Field)
            && !is_only_compared(node)
    })
}

fn is_only_compared(value: Node<'_>) -> bool {
    use Behaviour::{Counts, TestsEmpty, TestsNone, TestsSome};
    value.parent().is_some_and(|user| match user.kind() {
        NodeKind::If | NodeKind::Operator => true,
        // A pattern may bind a part, through which the value is changed.
        NodeKind::Matches => !user
            .descendants()
            .any(|part| part.kind() == NodeKind::Binding),
        _ => [Counts, TestsEmpty, TestsNone, TestsSome]
            .into_iter()
            .any(|test| user.does(test)),
    })
}
