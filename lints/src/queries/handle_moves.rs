//! Says what the code around an expression does with the task handles in its value.
//!
//! This is one step of a handle's way. Both lints about handles repeat it.

use interlock_source::internal::{HandleEffect, NodeFacts, calls_own_function, handle_effect};
use interlock_source::{Node, NodeKind, Primitive, Trees};

/// The use of an expression whose value is a handle, or contains some.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Move<'t> {
    /// The value is computed and not used.
    Discarded,
    /// The value becomes that of this node.
    Yielded(Node<'t>),
    /// The value becomes an element of this tuple or array.
    Grouped(Node<'t>),
    /// This node reads a field or element of the value.
    Projected(Node<'t>),
    /// The value is matched against these patterns.
    Matched(Vec<Node<'t>>),
    /// A `for` loop matches the value's elements against this pattern.
    Iterated(Node<'t>),
    /// This function, closure or async block returns the value.
    Returned(Node<'t>),
    /// The value is assigned to this target.
    Assigned(Node<'t>),
    /// This assignment overwrites the value.
    Overwritten(Node<'t>),
    /// The value becomes a field of this struct expression or constructor.
    Built(Node<'t>),
    /// The value is an argument of this call of a function of the workspace.
    Given(Node<'t>),
    /// A library or the language acts on the value at this node.
    Library(HandleEffect, Node<'t>),
    /// The value is given to code that is not known.
    Unknown,
}

/// Returns the use of `value`.
pub(crate) fn move_of(value: Node<'_>) -> Move<'_> {
    let Some(user) = value.parent() else {
        return Move::Unknown;
    };
    let is_first = user.child(0) == Some(value);
    let pattern = || Vec::from_iter(user.child(1));

    match user.kind() {
        NodeKind::Statement => Move::Discarded,
        NodeKind::Let | NodeKind::Matches if is_first => Move::Matched(pattern()),
        NodeKind::Match if is_first => {
            Move::Matched(user.args().skip(1).filter_map(|arm| arm.child(0)).collect())
        }
        NodeKind::For if is_first => user.child(1).map_or(Move::Unknown, Move::Iterated),
        NodeKind::SelectArm if is_first && user.child(1).is_some() => {
            Move::Library(HandleEffect::Races, user.parent().unwrap_or(user))
        }
        NodeKind::Block
        | NodeKind::If
        | NodeKind::Match
        | NodeKind::Arm
        | NodeKind::Select
        | NodeKind::SelectArm
        | NodeKind::Try => Move::Yielded(user),
        NodeKind::Break => user.jump_target().map_or(Move::Unknown, Move::Yielded),
        NodeKind::Function | NodeKind::Closure | NodeKind::Async => Move::Returned(user),
        NodeKind::Return => Move::Returned(user.scope()),
        // The future of an `async fn` or of a lock yields handles, and is none itself.
        NodeKind::Await if value.primitive().is_none() && has_handle(user) => Move::Yielded(user),
        NodeKind::Await => Move::Library(HandleEffect::Joins, user),
        NodeKind::Tuple => Move::Grouped(user),
        NodeKind::Field | NodeKind::Index => Move::Projected(user),
        NodeKind::Assign if is_first => user.child(1).map_or(Move::Unknown, Move::Assigned),
        NodeKind::Assign => Move::Overwritten(user),
        NodeKind::FieldValue => user.parent().map_or(Move::Unknown, Move::Built),
        NodeKind::Call | NodeKind::MethodCall | NodeKind::Macro => move_into(user, value),
        _ => Move::Unknown,
    }
}

/// Returns the parameter that receives `argument` in each function that `call` may run. Returns
/// `None` if one of them is not known.
pub(crate) fn parameters_for<'t>(
    trees: &'t Trees<'_>,
    call: Node<'t>,
    argument: Node<'t>,
) -> Option<Vec<Node<'t>>> {
    let position = call.children().position(|own| own == argument)?;
    let functions = call.targets().into_iter().filter(|own| own.part == 0);
    let parameters = functions.map(|function| trees.of(function)?.child(position));
    parameters
        .map(|found| found.filter(|own| own.kind() == NodeKind::Binding))
        .collect()
}

/// Returns `true` if the type of a value is known to contain a handle or a set of tasks.
pub(crate) fn has_handle(value: Node<'_>) -> bool {
    value.content() == Some(Primitive::Task) && !has_type(value, "AbortHandle")
}

/// Like [`has_handle`], but the handle may be in a field of the workspace's types.
pub(crate) fn owns_handle(value: Node<'_>) -> bool {
    has_handle(value) || value.ty().has_task_in_field()
}

/// Returns `true` if the primitive in a value is a library's type of this name.
pub(crate) fn has_type(value: Node<'_>, name: &str) -> bool {
    let path = value.content_type().unwrap_or_default();
    path.rsplit("::").next() == Some(name)
}

fn move_into<'t>(call: Node<'t>, value: Node<'t>) -> Move<'t> {
    if let Some(effect) = handle_effect(call, value) {
        return Move::Library(effect, call);
    }
    if calls_own_function(call) {
        return Move::Given(call);
    }
    if call.is_format_macro() {
        return Move::Library(HandleEffect::Inspects, call);
    }
    match call.kind() {
        NodeKind::Call if call.name().starts_with(char::is_uppercase) => Move::Built(call),
        // The type of the result shows that a wrapper such as `Mutex::new` keeps the handle.
        NodeKind::Call if has_handle(call) && call.args().count() == 1 => {
            Move::Library(HandleEffect::Passes, call)
        }
        _ => Move::Unknown,
    }
}
