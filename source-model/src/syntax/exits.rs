//! Recognises the expressions that leave a loop, a function or the process.

use crate::syntax::ir::{Block, Expr, ExprKind, Name};
use crate::syntax::walk::{in_block, parts};

/// Channel operations. If one fails or returns nothing, the other end has been dropped.
pub(crate) const CHANNEL: [&str; 16] = [
    "recv",
    "recv_async",
    "recv_timeout",
    "recv_many",
    "blocking_recv",
    "try_recv",
    "changed",
    "wait_for",
    "closed",
    "cancelled",
    "send",
    "send_async",
    "send_timeout",
    "blocking_send",
    "try_send",
    "unbounded_send",
];

/// Methods that convert an error without reporting it.
pub(crate) const ERROR_CONVERSIONS: [&str; 9] = [
    "map_err",
    "context",
    "with_context",
    "wrap_err",
    "wrap_err_with",
    "ok_or",
    "ok_or_else",
    "or_err",
    "into",
];

/// Macros that return an error.
pub(crate) const FAILS: [&str; 2] = ["bail", "ensure"];

/// Returns `true` if a loop body can exit the loop other than by its own `break`: it returns, jumps
/// to an outer loop, exits the process, or panics once a channel is closed.
pub(crate) fn leaves_loop(body: &Block, own: Option<&Name>) -> bool {
    in_block(body).into_iter().any(|expr| leaves(expr, own))
}

fn leaves(expr: &Expr, own: Option<&Name>) -> bool {
    let is_outer = |label: &Option<Name>| label.is_some() && label.as_ref() != own;
    match &expr.kind {
        ExprKind::Return(_) | ExprKind::Try(_) => true,
        ExprKind::Break { label, .. } | ExprKind::Continue { label } if is_outer(label) => true,
        ExprKind::Macro(call) if is_one_of(call.path.last(), &FAILS) => true,
        ExprKind::MethodCall {
            receiver, method, ..
        } if is_one_of(Some(method), &["unwrap", "expect"]) => {
            is_of_channel(receiver) || leaves(receiver, own)
        }
        ExprKind::Call { callee, .. } if ends_process(callee) => true,
        // Async blocks and closures have their own control flow.
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        _ => parts(expr).into_iter().any(|part| leaves(part, own)),
    }
}

fn is_one_of(name: Option<&Name>, names: &[&str]) -> bool {
    name.is_some_and(|name| names.contains(&name.as_str()))
}

/// Returns `true` for a callee that ends the process: `process::exit(1)`, `std::process::abort()`.
fn ends_process(callee: &Expr) -> bool {
    let ExprKind::Path(path) = &callee.kind else {
        return false;
    };
    matches!(path.segments.as_slice(), [.., module, last]
        if module.name == "process" && is_one_of(Some(&last.name), &["exit", "abort"]))
}

/// Returns `true` for a channel operation such as `rx.recv().await` or `tx.send(value)`, with or
/// without an error conversion.
fn is_of_channel(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(base) => is_of_channel(base),
        ExprKind::MethodCall {
            receiver, method, ..
        } => {
            is_one_of(Some(method), &CHANNEL)
                || is_one_of(Some(method), &ERROR_CONVERSIONS) && is_of_channel(receiver)
        }
        _ => false,
    }
}

pub(crate) fn is_diverging_macro(name: &str) -> bool {
    matches!(
        name,
        "panic" | "unreachable" | "todo" | "unimplemented" | "bail"
    )
}
