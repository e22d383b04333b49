//! Finds the location at which a function joins a task that it spawned.

use crate::analysis::typed::{Node, NodeKind};

/// The owner of a task's handle, followed outwards from the spawn.
#[derive(Clone, Copy, PartialEq)]
enum Handle<'t> {
    /// The handle is the value of the current expression.
    Value,
    /// The binding of the handle, or of a collection of handles.
    Variable(Node<'t>),
    /// The binding of a task set, such as a `JoinSet`.
    Set(Node<'t>),
    Lost,
}

/// Returns the code after which the task with this closure or async block has certainly been
/// joined.
pub(crate) fn join_of(task: Node<'_>) -> Option<Node<'_>> {
    let mut handle = Handle::Value;
    for outer in task.ancestors() {
        let receiver = outer.receiver().and_then(Node::binding);
        handle = match (outer.kind(), outer.name(), handle) {
            // Every task spawned in a scope has finished when the scope ends.
            (NodeKind::Call, "scope", _) => return Some(outer),
            (_, _, Handle::Value) if waited_for(outer).is_some() => return Some(outer),
            (_, "push" | "push_back" | "insert" | "extend", Handle::Value) => {
                receiver.map_or(handle, Handle::Variable)
            }
            (_, name, Handle::Value) if name.starts_with("spawn") => {
                receiver.map_or(handle, Handle::Set)
            }
            (NodeKind::Let, _, Handle::Value | Handle::Set(_)) => Handle::Variable(outer.child(1)?),
            (NodeKind::Async, ..) | (NodeKind::Statement, _, Handle::Value) => Handle::Lost,
            (NodeKind::Block, _, Handle::Variable(owner) | Handle::Set(owner)) => {
                let mut later = outer.children().filter(|part| part.id() > task.id());
                if let Some(join) = later.find(|part| joins(*part, handle)) {
                    return Some(join);
                }
                let is_returned = outer.last_child()?.binding() == Some(owner)
                    && handle == Handle::Variable(owner);
                if is_returned { Handle::Value } else { handle }
            }
            _ => handle,
        };
    }
    None
}

/// Returns `true` if `code` certainly joins all tasks of `handle`.
fn joins<'t>(code: Node<'t>, handle: Handle<'t>) -> bool {
    let (Handle::Variable(owner) | Handle::Set(owner)) = handle else {
        return false;
    };
    let names = |value: Node<'t>| {
        {
            let mut bindings = value.descendants().filter_map(Node::binding);
            // `let handles = handles.into_iter()` still has all of them.
            bindings.any(|binding| {
                binding == owner
                    || (binding.name() == owner.name()
                        && binding
                            .definition()
                            .into_iter()
                            .flat_map(Node::with_definitions)
                            .any(|part| part.binding() == Some(owner)))
            })
        }
    };
    let calls = |node: Node<'t>, method: &str| {
        node.name() == method && node.receiver().and_then(Node::binding) == Some(owner)
    };
    always_runs(code, &|node| match (handle, node.kind(), node.child(0)) {
        (Handle::Set(_), NodeKind::While, Some(head)) => {
            head.descendants().any(|part| calls(part, "join_next"))
        }
        (Handle::Set(_), ..) => calls(node, "join_all"),
        (_, NodeKind::For | NodeKind::While, Some(head)) => names(head) && waits_in_each_turn(node),
        (_, NodeKind::Macro, _) => node.name() == "join" && names(node),
        _ => waited_for(node).is_some_and(names),
    })
}

/// Returns `true` if each evaluation of `code` evaluates a node that `is_wanted` accepts.
fn always_runs<'t>(code: Node<'t>, is_wanted: &dyn Fn(Node<'t>) -> bool) -> bool {
    let n_certain = match (code.kind(), code.name()) {
        (NodeKind::Closure | NodeKind::Async | NodeKind::Loop | NodeKind::Select, _) => 0,
        (NodeKind::If | NodeKind::Match | NodeKind::Let | NodeKind::For | NodeKind::While, _)
        | (_, "&&" | "||") => 1,
        _ => usize::MAX,
    };
    is_wanted(code)
        || code
            .children()
            .take(n_certain)
            .any(|part| always_runs(part, is_wanted))
}

/// Returns the operand of an `.await` or `join()`, unless the wait may end before all its tasks
/// have.
fn waited_for(wait: Node<'_>) -> Option<Node<'_>> {
    let is_wait =
        wait.kind() == NodeKind::Await || (wait.is_method(&["join"]) && wait.child(1).is_none());
    let operand = wait.child(0).filter(|_| is_wait);
    let is_partial = std::iter::successors(operand, |link| link.receiver()).any(|link| {
        let is_call = matches!(link.kind(), NodeKind::Call | NodeKind::MethodCall);
        (is_call && (link.name().contains("timeout") || link.name().contains("select")))
            || link.is_method(&["pop", "remove", "swap_remove", "next", "join_next"])
    });
    operand.filter(|_| !is_partial)
}

/// Returns `true` if a loop waits for a task outside any `if`. An inner loop or a `match` only
/// unpacks the handles.
fn waits_in_each_turn(repeat: Node<'_>) -> bool {
    repeat
        .own_descendants()
        .filter_map(waited_for)
        .any(|handle| {
            let mut between = handle.ancestors().take_while(|outer| *outer != repeat);
            between.all(|outer| {
                outer.kind() != NodeKind::If
                    || outer
                        .child(0)
                        .is_some_and(|condition| condition.contains(handle))
            })
        })
}
