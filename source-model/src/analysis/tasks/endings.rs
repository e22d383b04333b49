//! Analyses how a task's code can end: which loops can be exited, and which errors are returned
//! without being logged.

use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::{Node, NodeKind};
use crate::project::behaviours::Behaviour;
use crate::syntax::exits::{CHANNEL, ERROR_CONVERSIONS, FAILS};

/// Macros that log or print.
const LOG_MACROS: [&str; 12] = [
    "error", "warn", "info", "debug", "trace", "event", "log", "println", "eprintln", "print",
    "eprint", "dbg",
];

/// Macros that panic, either always or if a condition fails.
const PANICS: [&str; 6] = [
    "panic",
    "assert",
    "assert_eq",
    "assert_ne",
    "todo",
    "unimplemented",
];

/// Lock methods that fail only if another thread has panicked (poisoning).
const POISONABLE_METHODS: [&str; 6] = ["lock", "read", "write", "wait", "wait_while", "into_inner"];

/// Returns `true` if a receive loop can end while its channel is still open.
pub(super) fn ends_by_message(repeat: Node<'_>) -> bool {
    let mut nodes = repeat
        .last_child()
        .into_iter()
        .flat_map(Node::own_descendants);
    nodes.any(|node| match (node.kind(), node.jump_target()) {
        (NodeKind::Return | NodeKind::Try, _) => true,
        (kind, Some(target)) => {
            target.contains(repeat) && (target != repeat || kind == NodeKind::Break)
        }
        _ => {
            is_macro(node, &FAILS)
                || unwrapped(node).is_some_and(is_of_channel)
                || matches!(
                    node.path(),
                    Some("std::process::exit" | "std::process::abort")
                )
        }
    })
}

/// Returns `true` if `code` can panic on an unexpected value.
pub(super) fn may_panic(code: Node<'_>) -> bool {
    code.descendants().any(|node| {
        is_macro(node, &PANICS)
            || unwrapped(node)
                .is_some_and(|value| !value.is_method(&POISONABLE_METHODS) && !is_of_channel(value))
    })
}

/// Returns `true` if `code` receives from a channel.
pub(super) fn receives(code: Node<'_>) -> bool {
    code.descendants().any(|node| node.is_method(&CHANNEL[..6]))
}

/// Returns `true` if `code`, which yields a `Result`, can end with an error that it has not logged.
pub(super) fn loses_error(code: Node<'_>) -> bool {
    let fails = |node: Node<'_>| match (node.kind(), node.child(0)) {
        (NodeKind::Try, Some(result)) => !is_of_channel(result) && !reports_error(result),
        (NodeKind::Return, Some(value)) => {
            // `error!("{e}"); return Err(e);`
            let block = node
                .ancestors()
                .find(|outer| outer.kind() != NodeKind::Statement);
            yields_error(value) && !block.is_some_and(block_logs)
        }
        _ => is_macro(node, &FAILS),
    };
    code.own_descendants().any(fails) || yields_error(code)
}

/// Returns `true` if `code`, which yields a `Result`, can only fail because its peer is gone. A
/// peer is the other end of a channel, a stream that is read, or a child process.
pub(super) fn fails_only_with_peer(code: Node<'_>) -> bool {
    yields_ok(code)
        && code
            .own_descendants()
            .all(|node| match (node.kind(), node.child(0)) {
                (NodeKind::Try, Some(result)) => {
                    is_of_channel(result)
                        || calls(result).take(1).any(|call| {
                            matches!(
                                (call.name(), call.args().count()),
                                ("read", 1) | ("wait", 0)
                            )
                        })
                }
                (NodeKind::Return, Some(value)) => yields_ok(value),
                _ => !is_macro(node, &FAILS),
            })
}

/// Returns `true` if `code` is `Ok(..)`, or a block whose value is `Ok(..)`.
pub(super) fn yields_ok(code: Node<'_>) -> bool {
    match code.kind() {
        NodeKind::Block => code.last_child().is_some_and(yields_ok),
        _ => code.name() == "Ok",
    }
}

/// Returns `true` if `value` can be an `Err` that has not been logged.
fn yields_error(value: Node<'_>) -> bool {
    match (value.kind(), value.name()) {
        (_, "Ok") => false,
        (_, "Err") => value
            .args()
            .any(|error| error.kind() != NodeKind::Tuple || error.child(0).is_some()),
        // `{ error!("{e}"); Err(e) }` logs its error, but `{ info!("up"); serve().await }` does
        // not.
        (NodeKind::Block, _) => value.last_child().is_some_and(|tail| {
            let is_known = tail.binding().is_some() || tail.name() == "Err";
            yields_error(tail) && !(is_known && block_logs(value))
        }),
        (NodeKind::If | NodeKind::Match, _) => value.children().skip(1).any(yields_error),
        (NodeKind::Select, _) => value.children().any(yields_error),
        (NodeKind::Arm | NodeKind::SelectArm | NodeKind::Async, _) => {
            value.last_child().is_some_and(yields_error)
        }
        (NodeKind::Await | NodeKind::Call | NodeKind::MethodCall | NodeKind::ValueCall, _) => {
            !is_of_channel(value)
                && !reports_error(value)
                && future_in(value).is_none_or(loses_error)
        }
        (kind, _) => matches!(kind, NodeKind::Variable | NodeKind::Path),
    }
}

/// Returns the async block passed to a call, as in `runtime.block_on(async { .. })`.
fn future_in(value: Node<'_>) -> Option<Node<'_>> {
    match value.kind() {
        NodeKind::Async => Some(value),
        NodeKind::Await | NodeKind::Call | NodeKind::MethodCall | NodeKind::ValueCall => {
            value.args().chain(value.receiver()).find_map(future_in)
        }
        _ => None,
    }
}

/// Returns `true` if a closure in a method chain logs or otherwise handles the error:
/// `.inspect_err(|error| warn!("{error}"))`.
fn reports_error(result: Node<'_>) -> bool {
    let closures = calls(result)
        .flat_map(Node::args)
        .filter(|arg| arg.kind() == NodeKind::Closure);
    closures.filter_map(Node::last_child).any(|code| {
        // A closure with statements does more than build the error.
        code.children()
            .any(|part| matches!(part.kind(), NodeKind::Let | NodeKind::Statement))
            || code.descendants().any(|part| is_macro(part, &LOG_MACROS))
    })
}

fn block_logs(block: Node<'_>) -> bool {
    let statements = block
        .children()
        .filter(|part| part.kind() == NodeKind::Statement);
    statements
        .flat_map(Node::children)
        .any(|part| is_macro(part, &LOG_MACROS))
}

/// Returns `true` for the result of a channel operation, with or without an error conversion.
fn is_of_channel(result: Node<'_>) -> bool {
    calls(result)
        .find(|call| !call.is_method(&ERROR_CONVERSIONS))
        .is_some_and(|call| call.does_or_wraps(Behaviour::UsesChannel))
}

/// Returns the method calls of a chain, last first.
fn calls(chain: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    std::iter::successors(Some(chain), |link| link.child(0))
        .filter(|link| link.kind() != NodeKind::Await)
        .take_while(|link| link.kind() == NodeKind::MethodCall)
}

fn unwrapped(call: Node<'_>) -> Option<Node<'_>> {
    call.receiver()
        .filter(|_| call.is_method(&["unwrap", "expect"]))
}

fn is_macro(node: Node<'_>, names: &[&str]) -> bool {
    node.kind() == NodeKind::Macro && names.contains(&node.name())
}
