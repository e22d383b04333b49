//! Recognises the operations that ask a task to stop, look for that request, or wait for the end.

use interlock_source::internal::{inputs, path_conditions};
use interlock_source::{Node, NodeKind, Operation, Primitive, Trees};

use crate::findings::finding::Finding;
use crate::queries::words::{
    RUN_WORDS, STOP_WORDS, has_word, is_stop_name, mentions, mentions_stop,
};

/// Returns the expression that yields the primitive, with the definitions of its variable.
fn spellings<'t>(trees: &'t Trees<'_>, operation: &Operation) -> impl Iterator<Item = Node<'t>> {
    let subject = trees.node(operation.subject);
    let definition = subject
        .definition()
        .filter(|value| value.kind() != NodeKind::Call);
    [subject].into_iter().chain(definition)
}

/// Returns `true` if the operation acts on a token, or on a primitive named like a stop signal.
pub(crate) fn is_on_signal(trees: &Trees<'_>, operation: &Operation) -> bool {
    operation.primitive == Primitive::Token || spellings(trees, operation).any(mentions_stop)
}

/// Returns the value that an operation writes to a flag: `true` to stop, `false` to run.
pub(crate) fn flag_written(trees: &Trees<'_>, operation: &Operation) -> Option<bool> {
    let position = match operation.name.as_str() {
        "store" | "swap" | "send" | "send_replace" => 0,
        "compare_exchange" => 1,
        _ => return None,
    };
    let value: bool = trees
        .node(operation.node)
        .args()
        .nth(position)?
        .name()
        .parse()
        .ok()?;
    let is_inverted = spellings(trees, operation).any(|node| mentions(node, RUN_WORDS));
    Some(value != is_inverted)
}

/// Returns `true` if the operation asks a task to stop by a token, flag, message or notification.
pub(crate) fn is_request(trees: &Trees<'_>, operation: &Operation) -> bool {
    match operation.name.as_str() {
        "cancel" => true,
        "notify_one" | "notify_waiters" => is_on_signal(trees, operation),
        "send" | "try_send" | "send_replace" => {
            let mut message = trees.node(operation.node).args();
            flag_written(trees, operation) != Some(false)
                && (is_on_signal(trees, operation) || message.any(is_command))
        }
        _ => flag_written(trees, operation) == Some(true) && is_on_signal(trees, operation),
    }
}

/// Returns `true` for a message such as `Stop`, and `false` for an event such as `Stopped`.
fn is_command(message: Node<'_>) -> bool {
    has_word(message.name(), STOP_WORDS) && !message.name().ends_with("ed")
}

/// Returns `true` if the operation reads a token, flag, channel or notification.
pub(crate) fn is_read(operation: &Operation) -> bool {
    match operation.primitive {
        Primitive::Token => operation.name.contains("cancelled"),
        Primitive::Atomic => operation.name == "load" && operation.ty.ends_with("Bool"),
        Primitive::Notify => operation.name == "notified",
        other => other == Primitive::Receiver,
    }
}

/// Returns `true` if a test of the signal that `request` sets decides whether `node` runs. A test
/// before `stop` comes too early.
pub(crate) fn is_behind_read<'t>(
    trees: &Trees<'_>,
    node: Node<'t>,
    (stop, request): (Node<'t>, &Operation),
) -> bool {
    let tested = path_conditions(node)
        .into_iter()
        .flat_map(|condition| inputs(condition.value));
    tested
        .filter(|part| !(part.precedes(stop) && stop.precedes(node)))
        .flat_map(|part| trees.operations_at(part))
        .any(|read| is_read(read) && read.shares_object_with(request))
}

/// Returns `true` if the operation waits for the end of a task, or looks for it.
pub(crate) fn is_join(operation: &Operation) -> bool {
    operation.primitive == Primitive::Task
        && has_word(
            &operation.name,
            &["await", "join", "finished", "shutdown", "wait"],
        )
}

/// Returns the operations below a node, outside its closures and async blocks.
pub(crate) fn operations_below<'t>(
    trees: &'t Trees<'_>,
    node: Node<'t>,
) -> impl Iterator<Item = &'t Operation> {
    node.own_descendants()
        .flat_map(|part| trees.operations_at(part))
}

impl Finding {
    /// Makes the finding `assumed` if only a name shows that `operation` is about stopping.
    pub(crate) fn of_signal(self, trees: &Trees<'_>, operation: &Operation) -> Finding {
        let is_typed = matches!(operation.primitive, Primitive::Token | Primitive::Task);
        let values = spellings(trees, operation).chain(trees.node(operation.node).args());
        let name = values
            .flat_map(Node::descendants)
            .map(Node::name)
            .find(|name| is_stop_name(name));
        self.by_name(name.filter(|_| !is_typed), "tells a task to stop")
    }
}
