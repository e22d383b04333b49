//! Finds the location at which a function joins a task that it spawned.

use crate::base::span::{LineCol, TextRange};
use crate::syntax::ir::{Block, Expr, ExprKind, MacroArgs, Name, Pat, StmtKind};
use crate::syntax::walk::{blocks, in_block as in_body, parts};

/// The current owner of a task's handle, tracked outwards from the spawn expression.
enum Handle {
    /// The handle is the value of the current expression.
    Value,
    /// A variable that holds the handle, or a collection of handles.
    Variable(Name),
    /// A task set, such as a `JoinSet`.
    Set(Name),
    /// The task has been joined at this position.
    Ended(LineCol),
    Lost,
}

/// Methods that store a handle in their receiver.
const INSERT_METHODS: [&str; 4] = ["push", "push_back", "insert", "extend"];

/// Returns the source position at which `code` has definitely joined a task, if there is one.
/// `task` is the range of the task's closure or async block.
pub(super) fn end_of_task(code: &Expr, task: TextRange) -> Option<LineCol> {
    match handle(code, task) {
        Some(Handle::Ended(at)) => Some(at),
        _ => None,
    }
}

/// Tracks the handle of a task spawned inside `expr`. Returns `None` if `expr` does not contain the
/// task.
fn handle(expr: &Expr, task: TextRange) -> Option<Handle> {
    if expr.range == task {
        return Some(Handle::Value);
    }
    if !expr.range.contains(task) {
        return None;
    }

    let found = blocks(expr)
        .into_iter()
        .find_map(|block| in_block(block, task));
    let found = found.or_else(|| parts(expr).into_iter().find_map(|part| handle(part, task)))?;
    Some(match (&expr.kind, found) {
        (_, Handle::Ended(at)) => Handle::Ended(at),
        // Every task spawned in a scope has finished when the scope ends.
        (ExprKind::Call { callee, .. }, _) if is_scope(callee) => Handle::Ended(expr.range.end),
        (ExprKind::Async { .. }, _) => Handle::Lost,
        (ExprKind::Await(of), Handle::Value) if !is_bounded(of) => Handle::Ended(expr.range.end),
        (ExprKind::MethodCall { method, .. }, Handle::Value) if method == "join" => {
            Handle::Ended(expr.range.end)
        }
        (
            ExprKind::MethodCall {
                receiver, method, ..
            },
            Handle::Value,
        ) => match name_of(receiver) {
            Some(set) if method.starts_with("spawn") => Handle::Set(set),
            Some(list) if INSERT_METHODS.contains(&method.as_str()) => Handle::Variable(list),
            _ => Handle::Value,
        },
        (_, found) => found,
    })
}

/// Tracks the handle of a task spawned inside `block` through the block's remaining statements.
fn in_block(block: &Block, task: TextRange) -> Option<Handle> {
    let at = block
        .stmts
        .iter()
        .position(|stmt| stmt.range.contains(task));
    let Some(at) = at else {
        return handle(block.tail.as_deref()?, task);
    };

    let (found, is_own) = match &block.stmts[at].kind {
        StmtKind::Let(binding) => match (handle(binding.init.as_ref()?, task)?, &binding.pat) {
            (Handle::Value | Handle::Set(_), Pat::Bind { name, .. }) => {
                (Handle::Variable(*name), true)
            }
            (Handle::Value | Handle::Set(_), _) => (Handle::Lost, true),
            (found, _) => (found, false),
        },
        StmtKind::Expr(expr) => match handle(expr, task)? {
            Handle::Value => (Handle::Lost, false),
            found => (found, false),
        },
    };

    let rest = block.stmts[at + 1..]
        .iter()
        .filter_map(|stmt| match &stmt.kind {
            StmtKind::Let(binding) => binding.init.as_ref(),
            StmtKind::Expr(expr) => Some(expr),
        });
    let mut rest = rest.chain(block.tail.as_deref());
    let waits = match &found {
        Handle::Variable(name) => rest.find(|expr| waits_for(expr, *name)),
        Handle::Set(name) => rest.find(|expr| waits_for_all(expr, *name)),
        _ => return Some(found),
    };

    let given_on = block.tail.as_deref().and_then(name_of);
    Some(match (waits, found) {
        (Some(expr), _) => Handle::Ended(expr.range.end),
        (None, Handle::Variable(name)) if is_own && given_on == Some(name) => Handle::Value,
        (None, _) if is_own => Handle::Lost,
        (None, found) => found,
    })
}

/// Returns `true` if `expr` definitely joins the handle, or all the handles, in the variable
/// `name`.
fn waits_for(expr: &Expr, name: Name) -> bool {
    match &expr.kind {
        ExprKind::Await(of) => names(of, name) && !is_bounded(of),
        ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } if method == "join" && args.is_empty() => names(receiver, name) && !is_bounded(receiver),
        ExprKind::For {
            iter: head, body, ..
        }
        | ExprKind::While {
            cond: head, body, ..
        } => names(head, name) && (waits(head) || in_body(body).into_iter().any(waits)),
        ExprKind::If { cond: head, .. }
        | ExprKind::Match {
            scrutinee: head, ..
        } => waits_for(head, name),
        ExprKind::Binary { left, .. } => waits_for(left, name),
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Exprs(exprs) if call.path.last().is_some_and(|last| last == "join") => {
                exprs.iter().any(|expr| names(expr, name))
            }
            MacroArgs::Exprs(exprs) => exprs.iter().any(|expr| waits_for(expr, name)),
            _ => false,
        },
        ExprKind::Closure(_) | ExprKind::Async { .. } | ExprKind::Loop { .. } => false,
        _ => parts(expr).into_iter().any(|part| waits_for(part, name)),
    }
}

/// Returns `true` if `expr` joins every task of `set`.
fn waits_for_all(expr: &Expr, set: Name) -> bool {
    match &expr.kind {
        ExprKind::While { cond, .. } => takes_next(cond, set),
        ExprKind::MethodCall {
            receiver, method, ..
        } if method == "join_all" => name_of(receiver) == Some(set),
        ExprKind::Closure(_)
        | ExprKind::Async { .. }
        | ExprKind::Loop { .. }
        | ExprKind::If { .. } => false,
        _ => parts(expr).into_iter().any(|part| waits_for_all(part, set)),
    }
}

/// Returns `true` if `expr` waits for the next task of `set` to finish.
fn takes_next(expr: &Expr, set: Name) -> bool {
    let is_it = match &expr.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } => method == "join_next" && name_of(receiver) == Some(set),
        _ => false,
    };
    is_it || parts(expr).into_iter().any(|part| takes_next(part, set))
}

fn waits(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Await(of) => !is_bounded(of),
        ExprKind::MethodCall { method, args, .. } if method == "join" && args.is_empty() => true,
        ExprKind::Closure(_) | ExprKind::Async { .. } => false,
        ExprKind::If { cond, .. } => waits(cond),
        _ => parts(expr).into_iter().any(waits),
    }
}

/// Returns `true` if waiting on `expr` may return before the task has finished.
fn is_bounded(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Call { callee, .. } => match &callee.kind {
            ExprKind::Path(path) => path
                .segments
                .last()
                .is_some_and(|last| last.name.contains("timeout") || last.name.contains("select")),
            _ => false,
        },
        // Takes only one of several handles.
        ExprKind::MethodCall {
            receiver, method, ..
        } => {
            matches!(
                method.as_str(),
                "pop" | "remove" | "swap_remove" | "next" | "join_next"
            ) || method.contains("timeout")
                || is_bounded(receiver)
        }
        _ => false,
    }
}

fn is_scope(callee: &Expr) -> bool {
    matches!(&callee.kind, ExprKind::Path(path) if path.segments.last().is_some_and(|last| last.name == "scope"))
}

fn names(expr: &Expr, name: Name) -> bool {
    name_of(expr) == Some(name) || parts(expr).into_iter().any(|part| names(part, name))
}

fn name_of(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Path(path) if path.segments.len() == 1 => Some(path.segments[0].name),
        ExprKind::Ref(base) | ExprKind::Deref(base) => name_of(base),
        _ => None,
    }
}
