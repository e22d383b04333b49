//! Finds the branches that a value decides, within one function.

use interlock_source::{Node, NodeKind, PointKind, Workspace};

use crate::queries::sections::is_among;

/// The maximum number of variables through which a value is followed.
const MAX_VARIABLES: usize = 3;

/// Returns the variables that the patterns of a `let`, `if let`, `match` or `for` bind.
pub(crate) fn bindings(owner: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let is_own = move |node: &Node<'_>| node.definition() == owner.child(0);
    let all = owner.descendants();
    all.filter(|node| node.kind() == NodeKind::Binding)
        .filter(is_own)
}

/// Returns `true` if the value of `look` decides whether `act` runs.
pub(crate) fn controls<'t>(look: Node<'t>, act: Node<'t>) -> bool {
    let is_jump = |node: Node<'_>| {
        matches!(
            node.kind(),
            NodeKind::Return | NodeKind::Break | NodeKind::Continue
        ) || node.name() == "bail"
    };
    branches(look, MAX_VARIABLES).into_iter().any(|branch| {
        if branch.contains(act) {
            branch.child(0).is_some_and(|test| !test.contains(act))
        } else {
            branch.precedes(act) && branch.own_descendants().any(is_jump)
        }
    })
}

/// Returns the branches and loops that test a value.
fn branches(value: Node<'_>, n_variables: usize) -> Vec<Node<'_>> {
    let mut found = Vec::new();
    for outer in value.enclosing() {
        let is_tested = outer.child(0).is_some_and(|test| test.contains(value));
        match outer.kind() {
            NodeKind::Statement => break,
            NodeKind::If | NodeKind::Match | NodeKind::While | NodeKind::For if is_tested => {
                found.push(outer);
            }
            NodeKind::Let => {
                found.extend(outer.child(2).map(|_| outer));
                if let Some(n_left) = n_variables.checked_sub(1) {
                    let uses = bindings(outer).flat_map(Node::uses);
                    found.extend(uses.flat_map(|variable| branches(variable, n_left)));
                }
                break;
            }
            _ => {}
        }
    }
    found
}

/// Returns `true` if the result of an expression is dropped unseen.
pub(crate) fn is_discarded(value: Node<'_>) -> bool {
    value.parent().is_some_and(|parent| match parent.kind() {
        NodeKind::Statement => true,
        NodeKind::Await => is_discarded(parent),
        NodeKind::Let => bindings(parent).flat_map(Node::uses).next().is_none(),
        _ => false,
    })
}

/// Returns `true` if the node starts a task or thread, or calls a function that does so itself.
pub(crate) fn spawns(workspace: &Workspace, node: Node<'_>) -> bool {
    let target = node.point().and_then(|point| point.certain_target());
    let inner = target.iter().flat_map(|body| &workspace.body(*body).points);
    let mut points = node.point().into_iter().chain(inner);
    points.any(|point| matches!(point.kind, PointKind::Spawn(_)))
}

/// Returns the nodes that the body of `node` evaluates.
pub(crate) fn neighbours(node: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let top = node.enclosing().last().unwrap_or(node);
    top.own_descendants()
}

/// Returns `true` if an atomic exchange lets only one caller reach `act`.
pub(crate) fn is_claimed(act: Node<'_>) -> bool {
    neighbours(act)
        .any(|node| is_among(node.name(), "compare_exchange swap") && controls(node, act))
}
