//! Lists the parts of items, blocks, expressions and patterns.

use crate::base::names::Name;
use crate::syntax::ir::{
    Arm, BinaryOp, Block, Expr, ExprKind, Item, MacroArgs, Pat, SelectBranch, StmtKind, UnaryOp,
};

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

/// Returns a block and all blocks within it.
pub(crate) fn all_blocks(outer: &Block) -> Vec<&Block> {
    let inner = descendants(in_block(outer)).filter_map(|expr| match &expr.kind {
        ExprKind::If { then: block, .. }
        | ExprKind::While { body: block, .. }
        | ExprKind::For { body: block, .. }
        | ExprKind::Loop { body: block, .. }
        | ExprKind::Block { block, .. } => Some(block),
        ExprKind::Async { block, .. } => Some(block),
        ExprKind::Macro(call) => match &call.args {
            MacroArgs::Block(block) => Some(block),
            _ => None,
        },
        _ => None,
    });
    let (mut open, mut all) = (Vec::from_iter(inner.chain([outer])), Vec::new());
    while let Some(block) = open.pop() {
        all.push(block);
        open.extend(block.stmts.iter().filter_map(|stmt| match &stmt.kind {
            StmtKind::Let(binding) => binding.otherwise.as_ref(),
            StmtKind::Expr(_) => None,
        }));
    }
    all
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
        | ExprKind::Cfg(_, one)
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

/// Returns the direct parts of a pattern.
pub(crate) fn subpatterns(pat: &Pat) -> impl Iterator<Item = &Pat> {
    let (parts, fields): (&[Pat], &[(Name, Pat)]) = match pat {
        Pat::Tuple(parts) | Pat::Slice(parts) | Pat::Or(parts) => (parts, &[]),
        Pat::TupleStruct { elems, .. } => (elems, &[]),
        Pat::Struct { fields, .. } => (&[], fields),
        Pat::Bind {
            sub: Some(inner), ..
        }
        | Pat::Ref(inner)
        | Pat::Typed(inner, _) => (std::slice::from_ref(inner), &[]),
        _ => (&[], &[]),
    };
    parts.iter().chain(fields.iter().map(|(_, part)| part))
}

/// Returns the names that a pattern binds. A constant such as `None` looks the same, and is
/// included.
pub(crate) fn bindings_of(pat: &Pat) -> Vec<Name> {
    let mut names = Vec::from_iter(subpatterns(pat).flat_map(bindings_of));
    if let Pat::Bind { name, .. } = pat {
        names.insert(0, *name);
    }
    names
}

/// Returns the value of a block without statements.
pub(crate) fn only_tail(block: &Block) -> Option<&Expr> {
    block.tail.as_deref().filter(|_| block.stmts.is_empty())
}

/// Returns the expressions and all those within them.
pub(crate) fn descendants(mut open: Vec<&Expr>) -> impl Iterator<Item = &Expr> {
    open.reverse();
    std::iter::from_fn(move || {
        let expr = open.pop()?;
        open.extend(parts(expr).into_iter().rev());
        Some(expr)
    })
}

/// Returns the items and all those within them.
pub(crate) fn all_items(items: &[Item]) -> Vec<&Item> {
    let inner = items.iter().flat_map(|item| all_items(item.members()));
    items.iter().chain(inner).collect()
}

/// Returns the fields of a struct or variant pattern by name. Those after a `..` are nameless.
pub(crate) fn fields_within(pat: &Pat) -> Vec<(Name, &Pat)> {
    match pat {
        Pat::Struct { fields, .. } => fields.iter().map(|(name, pat)| (*name, pat)).collect(),
        Pat::TupleStruct { elems, .. } => {
            let known = (0..elems.len()).take_while(|idx| !matches!(elems[*idx], Pat::Rest));
            let names = known.map(|idx| Name::from(idx.to_string()));
            let nameless = std::iter::repeat(Name::default());
            names.chain(nameless).zip(elems).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the operands of `!`, `&&` and `||` whose value follows if `cond` has the value `holds`.
pub(crate) fn conjuncts(cond: &Expr, holds: bool) -> Vec<(&Expr, bool)> {
    let fixes_both = if holds { BinaryOp::And } else { BinaryOp::Or };
    match &cond.kind {
        ExprKind::Unary { op, base } if *op == UnaryOp::Not => conjuncts(base, !holds),
        ExprKind::Binary { op, left, right } if *op == fixes_both => {
            [conjuncts(left, holds), conjuncts(right, holds)].concat()
        }
        _ => vec![(cond, holds)],
    }
}

/// Returns `true` if a block never names the parameter `pat`. Without an underscore, the compiler
/// would warn of that, so the search is spared.
pub(crate) fn is_unused(pat: &Pat, block: &Block) -> bool {
    match pat {
        Pat::Bind {
            name, sub: None, ..
        } => {
            name.starts_with('_')
                && descendants(in_block(block)).all(|expr| {
                    expr.ident() != Some(*name) && !matches!(expr.kind, ExprKind::Macro(_))
                })
        }
        other => matches!(other, Pat::Wild),
    }
}
