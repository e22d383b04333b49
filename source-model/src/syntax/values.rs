//! Recognises function bodies that consist only of a value, so that a call's result is known
//! without analysing control flow.

use crate::syntax::ir::{Block, Expr, ExprKind, Stmt, StmtKind};
use crate::syntax::walk::operands;

/// Returns the tail expression of a block without statements. Statements are allowed if they are
/// all simple `let`s and the tail is a part of `self`.
pub(crate) fn only_value(block: &Block) -> Option<&Expr> {
    let tail = block.tail.as_deref()?;
    let is_one = block.stmts.is_empty() || (is_part_of_self(tail) && block.stmts.iter().all(binds));
    is_one.then_some(tail)
}

/// Returns `true` if `expr` is a place within `self`, or a reference-counted pointer to one. A
/// variable of the block does not qualify.
fn is_part_of_self(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Path(path) => path.name() == "self",
        ExprKind::Field { base, .. }
        | ExprKind::Index { base, .. }
        | ExprKind::Ref(base)
        | ExprKind::Deref(base) => is_part_of_self(base),
        ExprKind::MethodCall { receiver, args, .. } => args.is_empty() && is_part_of_self(receiver),
        ExprKind::Call { args, .. } => matches!(args.as_slice(), [only] if is_part_of_self(only)),
        _ => false,
    }
}

/// Returns `true` if `stmt` is a `let` that cannot return another value from the function.
fn binds(stmt: &Stmt) -> bool {
    match &stmt.kind {
        StmtKind::Let(binding) => {
            binding.otherwise.is_none() && binding.init.as_ref().is_none_or(cannot_return_early)
        }
        StmtKind::Expr(_) => false,
    }
}

/// Returns `true` if `expr` cannot return another value from the function. `?` is allowed, because
/// it returns an error and not a place.
fn cannot_return_early(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Path(_) | ExprKind::Literal(_) | ExprKind::Closure(_) => true,
        ExprKind::Return(_) | ExprKind::Assign { .. } | ExprKind::Await(_) => false,
        other => {
            let operands = operands(other);
            !operands.is_empty() && operands.into_iter().all(cannot_return_early)
        }
    }
}
