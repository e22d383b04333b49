//! What code says of its end: loops that can be left, and errors that nobody is told of.

use crate::ir::{Block, Expr, ExprKind, MacroArgs, Name, StmtKind};
use crate::walk::{blocks, in_block, parts};

/// Operations of a channel: one that fails or yields nothing says that the other end has gone.
const CHANNEL: [&str; 16] = [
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

/// Methods that change what an error looks like, and tell nobody.
const RESHAPES: [&str; 9] = [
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

/// Macros that write for people.
const TELLS: [&str; 12] = [
    "error", "warn", "info", "debug", "trace", "event", "log", "println", "eprintln", "print",
    "eprint", "dbg",
];

/// Macros that panic, always or where a condition fails.
const PANICS: [&str; 6] = [
    "panic",
    "assert",
    "assert_eq",
    "assert_ne",
    "todo",
    "unimplemented",
];

/// What fails only where another thread has panicked before.
const OF_LOCKS: [&str; 6] = ["lock", "read", "write", "wait", "wait_while", "into_inner"];

/// Macros that return an error.
const FAILS: [&str; 2] = ["bail", "ensure"];

/// Whether the body of a loop can leave it other than by a `break` of its own: it returns, goes on with an outer loop,
/// ends the process, or panics once a channel is closed.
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
        // They run on their own.
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        _ => parts(expr).into_iter().any(|part| leaves(part, own)),
    }
}

/// Whether the body of a loop can leave it at all, so that a message can end it.
pub(super) fn ends_by_message(body: &Block) -> bool {
    leaves_loop(body, None) || in_block(body).into_iter().any(breaks)
}

/// Whether code holds a `break` of the loop around it.
pub(super) fn breaks(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Break { .. } => true,
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        ExprKind::Loop { .. } | ExprKind::While { .. } | ExprKind::For { .. } => false,
        _ => parts(expr).into_iter().any(breaks),
    }
}

/// Whether code panics where something that it is given is not as it expects.
pub(super) fn may_panic(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } if is_one_of(Some(method), &["unwrap", "expect"]) => {
            let is_of_lock = matches!(&receiver.kind, ExprKind::MethodCall { method, .. } if is_one_of(Some(method), &OF_LOCKS));
            !(is_of_lock || is_of_channel(receiver)) || may_panic(receiver)
        }
        ExprKind::Macro(call) if is_one_of(call.path.last(), &PANICS) => true,
        _ => parts(code).into_iter().any(may_panic),
    }
}

fn is_one_of(name: Option<&Name>, names: &[&str]) -> bool {
    name.is_some_and(|name| names.contains(&name.as_str()))
}

/// `process::exit(1)`, `std::process::abort()`.
fn ends_process(callee: &Expr) -> bool {
    let ExprKind::Path(path) = &callee.kind else {
        return false;
    };
    matches!(path.segments.as_slice(), [.., module, last]
        if module.name == "process" && is_one_of(Some(&last.name), &["exit", "abort"]))
}

/// `rx.recv().await`, `tx.send(value)`, with or without a change to its error.
fn is_of_channel(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(base) => is_of_channel(base),
        ExprKind::MethodCall {
            receiver, method, ..
        } => {
            is_one_of(Some(method), &CHANNEL)
                || is_one_of(Some(method), &RESHAPES) && is_of_channel(receiver)
        }
        _ => false,
    }
}

/// Whether code waits for the messages of a channel.
pub(super) fn receives(code: &Expr) -> bool {
    let is_it = matches!(&code.kind, ExprKind::MethodCall { method, .. } if CHANNEL[..6].contains(&method.as_str()));
    is_it || parts(code).into_iter().any(receives)
}

/// Whether code that yields a `Result` can end in an error that it has told nobody of.
pub(super) fn loses_error(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Async { block, .. } => {
            in_block(block).into_iter().any(fails) || block_yields_error(block)
        }
        _ => fails(code) || yields_error(code),
    }
}

/// Whether code that yields a `Result` fails only where another end has gone: that of a channel, of a stream that it reads,
/// or a process that it waits for.
pub(super) fn ends_with_others(code: &Expr) -> bool {
    yields_ok(code) && fails_with_others(code)
}

fn fails_with_others(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Async { .. } | ExprKind::Closure(_) => return true,
        ExprKind::Macro(call) if is_one_of(call.path.last(), &FAILS) => return false,
        ExprKind::Try(base) if !is_of_channel(base) && !is_of_stream(base) => return false,
        ExprKind::Return(Some(value)) if !yields_ok(value) => return false,
        _ => {}
    }
    parts(code).into_iter().all(fails_with_others)
}

/// `input.read(&mut buffer)`, `child.wait()`.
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

/// Whether the value of a block is `Ok(..)`, or a `return` of it is.
pub(super) fn yields_ok(code: &Expr) -> bool {
    match &code.kind {
        ExprKind::Call { callee, .. } => {
            matches!(&callee.kind, ExprKind::Path(path) if is_one_of(path.segments.last().map(|last| &last.name), &["Ok"]))
        }
        ExprKind::Block { block, .. } => block.tail.as_deref().is_some_and(yields_ok),
        _ => false,
    }
}

/// Whether a `?`, `return` or `bail!` on the way yields such an error.
fn fails(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Async { .. } | ExprKind::Closure(_) => false,
        ExprKind::Macro(call) if is_one_of(call.path.last(), &FAILS) => true,
        ExprKind::Try(base) => !is_of_channel(base) && !tells(base) || fails(base),
        ExprKind::Return(Some(value)) => yields_error(value) || fails(value),
        _ => {
            // `error!("{e}"); return Err(e);`
            let is_told = blocks(expr).into_iter().any(has_told);
            let is_heard = |part: &&Expr| is_told && matches!(part.kind, ExprKind::Return(_));
            parts(expr)
                .into_iter()
                .filter(|part| !is_heard(part))
                .any(fails)
        }
    }
}

/// Whether the value of an expression can be such an error.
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
            !is_of_channel(expr) && !tells(expr) && code_in(expr).is_none_or(loses_error)
        }
        ExprKind::Path(_) => true,
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Select(branches) => branches.iter().any(|branch| yields_error(&branch.body)),
            _ => false,
        },
        _ => false,
    }
}

/// `{ error!("{e}"); Err(e) }` has told of it; `{ info!("started"); serve().await }` has not.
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
    yields_error(tail) && !(is_known && has_told(block))
}

/// The code that a call is given to run: `runtime.block_on(async { .. })`, `cancelable(stop, async { .. })`.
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

/// Whether a statement of a block writes for people.
fn has_told(block: &Block) -> bool {
    block
        .stmts
        .iter()
        .any(|stmt| matches!(&stmt.kind, StmtKind::Expr(expr) if is_telling(expr)))
}

fn is_telling(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Macro(call) if is_one_of(call.path.last(), &TELLS))
}

/// `.inspect_err(|error| warn!("{error}"))`: a closure on the way writes for people.
fn tells(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(base) => tells(base),
        ExprKind::MethodCall { receiver, args, .. } => {
            // A closure that does more than make the error tells somebody.
            let of_closure = |arg: &Expr| match &arg.kind {
                ExprKind::Closure(def) => {
                    has_telling(&def.body)
                        || matches!(&def.body.kind, ExprKind::Block { block, .. } if !block.stmts.is_empty())
                }
                _ => false,
            };
            args.iter().any(of_closure) || tells(receiver)
        }
        _ => false,
    }
}

fn has_telling(expr: &Expr) -> bool {
    is_telling(expr) || parts(expr).into_iter().any(has_telling)
}
