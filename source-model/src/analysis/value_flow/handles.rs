//! The library functions that act on a task's handle, or on a container of handles. Libraries share
//! these names. A function of the workspace is never one of them: its code says what it does.

use super::library::{is_store, is_unwrap};
use crate::analysis::typed::{Node, NodeKind};

/// The effect of a library function on the handles in one of its operands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HandleEffect {
    /// Waits for the tasks.
    Joins,
    /// Waits for the tasks, but may give up before they end.
    Races,
    /// Asks the tasks to stop, and does not wait.
    Aborts,
    /// `drop`, or a method that detaches the tasks.
    Detaches,
    /// Leaves the handles where they are.
    Inspects,
    /// Returns `result` if no running task is in the operand. `None` stands for a count.
    TestsEmpty {
        /// The result for an empty operand.
        result: Option<bool>,
    },
    /// Returns a reference to the handles, or a guard or iterator that leads to them.
    Lends,
    /// Moves handles out of the container, and returns them.
    Takes,
    /// Returns the operand in another wrapper, or unwrapped.
    Passes,
    /// Returns the operand as another collection or iterator, whose elements may have other fields.
    Collects,
    /// Calls its closure with the handles.
    Applies,
    /// Puts the argument into the receiver.
    Stores,
    /// Drops the handles of the receiver that its arguments replace, or returns them.
    Replaces,
    /// Drops the handles in the receiver.
    Clears,
}

/// Returns the effect of `call` on the handles in its child `operand`, if it calls a known library
/// function.
#[must_use]
pub fn handle_effect(call: Node<'_>, operand: Node<'_>) -> Option<HandleEffect> {
    let name = call.name();
    // The targets of `drop` are the destructors that it runs.
    if call.kind() == NodeKind::Call && name == "drop" {
        return Some(HandleEffect::Detaches);
    }
    if calls_own_function(call) {
        return None;
    }
    match call.kind() {
        NodeKind::MethodCall if call.receiver() == Some(operand) => {
            on_future(name, operand).or(on_receiver(name, call.args().count()))
        }
        // Like a `Drop` that aborts, this wrapper does all that can be done without a wait.
        NodeKind::Call if call.library_type() == Some("AbortOnDropHandle") => {
            Some(HandleEffect::Detaches)
        }
        NodeKind::MethodCall => on_method_argument(name, operand),
        NodeKind::Call => on_function_argument(name, call.child(0) == Some(operand)),
        NodeKind::Macro => match name {
            "join" | "try_join" => Some(HandleEffect::Joins),
            "pin" | "pin_mut" => Some(HandleEffect::Passes),
            "vec" => Some(HandleEffect::Collects),
            _ => None,
        },
        _ => None,
    }
}

/// Returns `true` if a call runs a function of the workspace, and not only a closure that it gets.
#[must_use]
pub fn calls_own_function(call: Node<'_>) -> bool {
    call.targets().iter().any(|target| target.part == 0)
}

/// Returns the effect of a combinator of futures on a single handle. Its closure gets the task's
/// result, unlike that of an iterator's adapter of the same name.
fn on_future(name: &str, receiver: Node<'_>) -> Option<HandleEffect> {
    let is_combinator = matches!(
        name,
        "and_then" | "in_current_span" | "inspect" | "instrument" | "map" | "map_ok" | "then"
    );
    (is_combinator && receiver.primitive().is_some()).then_some(HandleEffect::Passes)
}

fn on_receiver(name: &str, n_args: usize) -> Option<HandleEffect> {
    Some(match name {
        "cancel"
        | "join"
        | "join_all"
        | "join_next"
        | "join_next_with_id"
        | "now_or_never"
        | "poll"
        | "select_next_some"
        | "poll_join_next"
        | "poll_next"
        | "poll_next_unpin"
        | "poll_unpin"
        | "shutdown"
        | "try_join_next"
        | "try_join_next_with_id"
        | "try_next" => HandleEffect::Joins,
        "abort" | "abort_all" => HandleEffect::Aborts,
        "detach_all" => HandleEffect::Detaches,
        "is_empty" | "is_err" | "is_finished" | "is_none" => {
            HandleEffect::TestsEmpty { result: Some(true) }
        }
        "contains_key" | "is_ok" | "is_some" => HandleEffect::TestsEmpty {
            result: Some(false),
        },
        "len" => HandleEffect::TestsEmpty { result: None },
        "abort_handle" | "all" | "any" | "as_pthread_t" | "capacity" | "count" | "id"
        | "is_none_or" | "is_some_and" | "keys" | "reserve" | "retain" | "spawn"
        | "spawn_blocking" | "spawn_local" | "spawn_on" | "thread" => HandleEffect::Inspects,
        "as_deref_mut" | "as_mut" | "as_ref" | "blocking_lock" | "borrow" | "borrow_mut"
        | "clone" | "deref" | "deref_mut" | "entry" | "first" | "get" | "get_mut" | "iter"
        | "iter_mut" | "last" | "last_mut" | "lock" | "next" | "or_default" | "read"
        | "try_lock" | "value" | "value_mut" | "values" | "values_mut" | "write" => {
            HandleEffect::Lends
        }
        "take" if n_args == 0 => HandleEffect::Takes,
        "drain" | "pop" | "pop_back" | "pop_front" | "remove" | "remove_entry" | "split_off"
        | "swap_remove" => HandleEffect::Takes,
        "boxed" | "fuse" | "inspect_err" | "into" | "into_inner" | "ok_or" | "ok_or_else"
        | "transpose" | "unwrap_or_default" => HandleEffect::Passes,
        _ if is_unwrap(name) => HandleEffect::Passes,
        "chain" | "collect" | "enumerate" | "flatten" | "into_iter" | "into_values" | "rev"
        | "unzip" | "zip" => HandleEffect::Collects,
        "and_then" | "filter_map" | "flat_map" | "for_each" | "map" | "map_or" | "try_for_each" => {
            HandleEffect::Applies
        }
        "insert" | "replace" => HandleEffect::Replaces,
        _ if is_store(name) => HandleEffect::Inspects,
        "clear" | "truncate" => HandleEffect::Clears,
        _ => return None,
    })
}

fn on_method_argument(name: &str, argument: Node<'_>) -> Option<HandleEffect> {
    // The handles of a closure are those that it returns.
    if argument.kind() == NodeKind::Closure {
        return match name {
            "and_then" | "filter_map" | "flat_map" | "map" | "or_else" | "then"
            | "unwrap_or_else" => Some(HandleEffect::Collects),
            "get_or_init" | "get_or_insert_with" | "or_insert_with" => Some(HandleEffect::Stores),
            _ => None,
        };
    }
    match name {
        // A spawned handle is awaited by the new task.
        "block_on" | "spawn" => Some(HandleEffect::Joins),
        "chain" | "zip" => Some(HandleEffect::Collects),
        _ => is_store(name).then_some(HandleEffect::Stores),
    }
}

fn on_function_argument(name: &str, is_first: bool) -> Option<HandleEffect> {
    Some(match name {
        "block_on" | "spawn" => HandleEffect::Joins,
        "timeout" | "timeout_at" => HandleEffect::Races,
        "forget" => HandleEffect::Inspects,
        "replace" | "take" if is_first => HandleEffect::Takes,
        "Ok" | "Some" => HandleEffect::Passes,
        // The future of a join owns the handles until it is awaited.
        "from_iter" | "join" | "join3" | "join_all" | "try_join" | "try_join3" | "try_join_all" => {
            HandleEffect::Collects
        }
        _ => return None,
    })
}
