//! Analyses how a task's code can end: which loops can be exited, and which errors are returned
//! without being logged.

use crate::syntax::exits::{CHANNEL, FAILS, is_of_channel, is_one_of, leaves_loop};
use crate::syntax::ir::{Block, Expr, ExprKind, MacroArgs, StmtKind};
use crate::syntax::walk::{blocks, in_block, parts};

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

/// Returns `true` if the body of a receive loop can exit the loop, so that the loop can end while
/// its channel is still open.
pub(super) fn ends_by_message(body: &Block) -> bool {
    leaves_loop(body, None) || in_block(body).into_iter().any(breaks)
}

/// Returns `true` if `expr` contains a `break` of the enclosing loop.
pub(super) fn breaks(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Break { .. } => true,
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        ExprKind::Loop { .. } | ExprKind::While { .. } | ExprKind::For { .. } => false,
        _ => parts(expr).into_iter().any(breaks),
    }
}

/// Returns `true` if `code` can panic on an unexpected value.
pub(super) fn may_panic(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } if is_one_of(Some(method), &["unwrap", "expect"]) => {
            let is_of_lock = matches!(&receiver.kind, ExprKind::MethodCall { method, .. } if is_one_of(Some(method), &POISONABLE_METHODS));
            !(is_of_lock || is_of_channel(receiver)) || may_panic(receiver)
        }
        ExprKind::Macro(call) if is_one_of(call.path.last(), &PANICS) => true,
        _ => parts(code).into_iter().any(may_panic),
    }
}

/// Returns `true` if `code` receives from a channel.
pub(super) fn receives(code: &Expr) -> bool {
    let is_it = matches!(&code.kind, ExprKind::MethodCall { method, .. } if CHANNEL[..6].contains(&method.as_str()));
    is_it || parts(code).into_iter().any(receives)
}

/// Returns `true` if `code`, which yields a `Result`, can end with an error that it has not logged.
pub(super) fn loses_error(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Async { block, .. } => {
            in_block(block).into_iter().any(fails) || block_yields_error(block)
        }
        _ => fails(code) || yields_error(code),
    }
}

/// Returns `true` if `code`, which yields a `Result`, can only fail because its peer is gone. A
/// peer is the other end of a channel, a stream that is read, or a child process.
pub(super) fn fails_only_with_peer(code: &Expr) -> bool {
    yields_ok(code) && has_only_peer_errors(code)
}

fn has_only_peer_errors(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Async { .. } | ExprKind::Closure(_) => return true,
        ExprKind::Macro(call) if is_one_of(call.path.last(), &FAILS) => return false,
        ExprKind::Try(base) if !is_of_channel(base) && !is_of_stream(base) => return false,
        ExprKind::Return(Some(value)) if !yields_ok(value) => return false,
        _ => {}
    }
    parts(code).into_iter().all(has_only_peer_errors)
}

/// Returns `true` for reading a stream or waiting for a process: `input.read(&mut buffer)`,
/// `child.wait()`.
fn is_of_stream(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(base) => is_of_stream(base),
        ExprKind::MethodCall { method, args, .. } => match method.as_str() {
            "read" => args.len() == 1,
            "wait" => args.is_empty(),
            _ => false,
        },
        _ => false,
    }
}

/// Returns `true` if `code` is `Ok(..)`, or a block whose value is `Ok(..)`.
pub(super) fn yields_ok(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Call { callee, .. } => {
            matches!(&callee.kind, ExprKind::Path(path) if is_one_of(path.segments.last().map(|last| &last.name), &["Ok"]))
        }
        ExprKind::Block { block, .. } => block.tail.as_deref().is_some_and(yields_ok),
        _ => false,
    }
}

/// Returns `true` if a `?`, `return` or `bail!` in `expr` can return an error that has not been
/// logged.
fn fails(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        ExprKind::Macro(call) if is_one_of(call.path.last(), &FAILS) => true,
        ExprKind::Try(base) => !is_of_channel(base) && !reports_error(base) || fails(base),
        ExprKind::Return(Some(value)) => yields_error(value) || fails(value),
        _ => {
            // `error!("{e}"); return Err(e);`
            let is_logged = blocks(expr).into_iter().any(block_logs);
            let is_reported = |part: &&Expr| is_logged && matches!(part.kind, ExprKind::Return(_));
            parts(expr)
                .into_iter()
                .filter(|part| !is_reported(part))
                .any(fails)
        }
    }
}

/// Returns `true` if `expr` can evaluate to an `Err` that has not been logged.
fn yields_error(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Call { callee, args } => match &callee.kind {
            ExprKind::Path(path) if path.segments.last().is_some_and(|last| last.name == "Ok") => {
                false
            }
            ExprKind::Path(path) if path.segments.last().is_some_and(|last| last.name == "Err") => {
                !matches!(args.as_slice(), [Expr { kind: ExprKind::Tuple(parts), .. }] if parts.is_empty())
            }
            _ => code_in(expr).is_none_or(loses_error),
        },
        ExprKind::Block { block, .. } => block_yields_error(block),
        ExprKind::If {
            then, otherwise, ..
        } => block_yields_error(then) || otherwise.as_deref().is_some_and(yields_error),
        ExprKind::Match { arms, .. } => arms.iter().any(|arm| yields_error(&arm.body)),
        ExprKind::Await(_) | ExprKind::MethodCall { .. } => {
            !is_of_channel(expr) && !reports_error(expr) && code_in(expr).is_none_or(loses_error)
        }
        ExprKind::Path(_) => true,
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Select(branches) => branches.iter().any(|branch| yields_error(&branch.body)),
            _ => false,
        },
        _ => false,
    }
}

/// Returns `true` if the block can evaluate to an `Err` that has not been logged.
/// `{ error!("{e}"); Err(e) }` logs its error, but `{ info!("started"); serve().await }` does not.
fn block_yields_error(block: &Block) -> bool {
    let Some(tail) = block.tail.as_deref() else {
        return false;
    };
    let is_known = match &tail.kind {
        ExprKind::Path(_) => true,
        ExprKind::Call { callee, .. } => {
            matches!(&callee.kind, ExprKind::Path(path) if path.segments.last().is_some_and(|last| last.name == "Err"))
        }
        _ => false,
    };
    yields_error(tail) && !(is_known && block_logs(block))
}

/// Returns the async block passed to a call: `runtime.block_on(async { .. })`,
/// `cancelable(stop, async { .. })`.
fn code_in(expr: &Expr) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::Async { .. } => Some(expr),
        ExprKind::Await(base) => code_in(base),
        ExprKind::Call { args, .. } => args.iter().find_map(code_in),
        ExprKind::MethodCall { receiver, args, .. } => {
            args.iter().find_map(code_in).or_else(|| code_in(receiver))
        }
        _ => None,
    }
}

/// Returns `true` if a statement of `block` logs or prints.
fn block_logs(block: &Block) -> bool {
    block
        .stmts
        .iter()
        .any(|stmt| matches!(&stmt.kind, StmtKind::Expr(expr) if is_log_call(expr)))
}

fn is_log_call(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Macro(call) if is_one_of(call.path.last(), &LOG_MACROS))
}

/// Returns `true` if a closure in a method chain logs or otherwise handles the error:
/// `.inspect_err(|error| warn!("{error}"))`.
fn reports_error(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(base) => reports_error(base),
        ExprKind::MethodCall { receiver, args, .. } => {
            // A closure with statements does more than build the error, so assume that it logs the
            // error.
            let of_closure = |arg: &Expr| match &arg.kind {
                ExprKind::Closure(def) => {
                    contains_log_call(&def.body)
                        || matches!(&def.body.kind, ExprKind::Block { block, .. } if !block.stmts.is_empty())
                }
                _ => false,
            };
            args.iter().any(of_closure) || reports_error(receiver)
        }
        _ => false,
    }
}

fn contains_log_call(expr: &Expr) -> bool {
    is_log_call(expr) || parts(expr).into_iter().any(contains_log_call)
}
