//! Lists the direct subexpressions of an expression or block, in evaluation order.

use crate::base::names::Name;
use crate::base::span::TextRange;
use crate::syntax::ir::{Arm, Block, Expr, ExprKind, MacroArgs, Pat, SelectBranch, StmtKind};

/// Returns the direct subexpressions of `expr`, including those in its blocks, match arms and macro
/// arguments.
pub(crate) fn parts(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::If {
            cond,
            then,
            otherwise,
        } => {
            let branches = in_block(then).into_iter().chain(otherwise.as_deref());
            std::iter::once(&**cond).chain(branches).collect()
        }
        ExprKind::Match { scrutinee, arms } => std::iter::once(&**scrutinee)
            .chain(arms.iter().flat_map(in_arm))
            .collect(),
        ExprKind::While {
            cond: head, body, ..
        }
        | ExprKind::For {
            iter: head, body, ..
        } => std::iter::once(&**head).chain(in_block(body)).collect(),
        ExprKind::Loop { body: block, .. } | ExprKind::Block { block, .. } => in_block(block),
        ExprKind::Async { block, .. } => in_block(block),
        ExprKind::Closure(def) => vec![&def.body],
        ExprKind::Macro(call) => in_macro(&call.args),
        other => operands(other),
    }
}

/// Returns the blocks directly within an expression.
pub(crate) fn blocks(expr: &Expr) -> Vec<&Block> {
    match &expr.kind {
        ExprKind::If { then: block, .. }
        | ExprKind::While { body: block, .. }
        | ExprKind::For { body: block, .. }
        | ExprKind::Loop { body: block, .. }
        | ExprKind::Block { block, .. } => vec![block],
        ExprKind::Async { block, .. } => vec![block],
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Block(block) => vec![block],
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// Returns the expressions of a block: initialisers, statements and the tail expression.
pub(crate) fn in_block(block: &Block) -> Vec<&Expr> {
    let mut found = Vec::new();
    for stmt in &block.stmts {
        match &stmt.kind {
            StmtKind::Let(binding) => {
                found.extend(&binding.init);
                found.extend(binding.otherwise.iter().flat_map(in_block));
            }
            StmtKind::Expr(expr) => found.push(expr),
        }
    }
    found.extend(block.tail.as_deref());
    found
}

fn in_arm(arm: &Arm) -> impl Iterator<Item = &Expr> {
    arm.guard.iter().chain([&arm.body])
}

fn in_branch(branch: &SelectBranch) -> impl Iterator<Item = &Expr> {
    branch
        .future
        .iter()
        .chain(&branch.cond)
        .chain([&branch.body])
}

fn in_macro(args: &MacroArgs) -> Vec<&Expr> {
    match args {
        MacroArgs::Exprs(exprs) => exprs.iter().collect(),
        MacroArgs::Block(block) => in_block(block),
        MacroArgs::Select(branches) => branches.iter().flat_map(in_branch).collect(),
        MacroArgs::Matches(arm, scrutinee) => {
            std::iter::once(&**scrutinee).chain(in_arm(arm)).collect()
        }
        MacroArgs::Cfg(_) | MacroArgs::Unread => Vec::new(),
    }
}

/// Returns the operands of an expression that contains no block of its own.
pub(crate) fn operands(kind: &ExprKind) -> Vec<&Expr> {
    match kind {
        ExprKind::Field { base: one, .. }
        | ExprKind::Await(one)
        | ExprKind::Try(one)
        | ExprKind::Ref(one)
        | ExprKind::Deref(one)
        | ExprKind::Unary { base: one, .. }
        | ExprKind::Let { expr: one, .. }
        | ExprKind::Cast { expr: one, .. } => vec![one],
        ExprKind::MethodCall {
            receiver: first,
            args,
            ..
        }
        | ExprKind::Call {
            callee: first,
            args,
        } => std::iter::once(&**first).chain(args).collect(),
        ExprKind::Binary { left, right, .. }
        | ExprKind::Assign { left, right }
        | ExprKind::AssignOp { left, right, .. }
        | ExprKind::Repeat {
            value: left,
            count: right,
        }
        | ExprKind::Index {
            base: left,
            index: right,
        } => vec![left, right],
        ExprKind::Return(value) | ExprKind::Break { value, .. } => {
            value.iter().map(|value| &**value).collect()
        }
        ExprKind::Struct { fields, rest, .. } => fields
            .iter()
            .map(|(_, value)| value)
            .chain(rest.iter().map(|rest| &**rest))
            .collect(),
        ExprKind::Tuple(list) | ExprKind::Array(list) | ExprKind::Range(list, _) => {
            list.iter().collect()
        }
        _ => Vec::new(),
    }
}

/// A variable that a pattern binds.
#[derive(Clone, Copy)]
pub(crate) struct Binding {
    pub(crate) name: Name,
    pub(crate) range: TextRange,
    pub(crate) is_ref: bool,
    pub(crate) is_mutable: bool,
}

/// Returns the names that a pattern binds. A constant such as `None` looks the same, and is
/// included.
pub(crate) fn bindings_of(pat: &Pat) -> Vec<Binding> {
    match pat {
        Pat::Bind {
            name,
            by_ref,
            mutable,
            sub,
            range,
        } => {
            let own = Binding {
                name: *name,
                range: *range,
                is_ref: *by_ref,
                is_mutable: *mutable,
            };
            let inner = sub.iter().flat_map(|sub| bindings_of(sub));
            std::iter::once(own).chain(inner).collect()
        }
        Pat::Tuple(parts)
        | Pat::TupleStruct { elems: parts, .. }
        | Pat::Slice(parts)
        | Pat::Or(parts) => parts.iter().flat_map(bindings_of).collect(),
        Pat::Struct { fields, .. } => {
            let patterns = fields.iter().map(|(_, pat)| pat);
            patterns.flat_map(bindings_of).collect()
        }
        Pat::Ref(inner) | Pat::Typed(inner, _) => bindings_of(inner),
        Pat::Wild | Pat::Path(_) | Pat::Literal(_) | Pat::Rest => Vec::new(),
    }
}
