//! Recognises function bodies that look up an element of their receiver and either return a clone
//! of it or fail.
//!
//! The result of such a function, like `self.map.lock().get(id).cloned()`, is an element of the
//! collection, as if the expression were written at the call. Statements may precede the
//! expression.

use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{Block, Expr, ExprKind, Name, Pat, Stmt, StmtKind};
use crate::syntax::walk::{bindings_of, in_block, parts};

/// Methods that return an element of a collection.
const LOOK_UPS: [&str; 8] = [
    "get", "get_mut", "entry", "first", "last", "front", "back", "find",
];
/// The maximum number of field accesses, calls and variables followed from the returned value back
/// to `self`. Real code has about a dozen.
const MAX_STEPS: u32 = 48;

/// Returns the value of `block` as a single expression on `self`, with its variables inlined.
/// Returns `None` unless the block looks up an element of `self` and returns a clone of it.
pub(crate) fn looked_up(block: &Block) -> Option<Expr> {
    let value = in_scope(block, None, 0)?;
    let is_it = has_step(&value, is_look_up) && has_step(&value, is_clone);
    (is_it && in_block(block).into_iter().all(returns_only_failures)).then_some(value)
}

/// The variables in scope at an expression, innermost first.
#[derive(Clone, Copy)]
struct Variables<'a> {
    own: Bindings<'a>,
    outer: Option<&'a Variables<'a>>,
}

#[derive(Clone, Copy)]
enum Bindings<'a> {
    Statements(&'a [Stmt]),
    /// A pattern and its scrutinee.
    Matched(&'a Pat, &'a Expr),
}

fn in_scope(block: &Block, outer: Option<&Variables<'_>>, n_steps: u32) -> Option<Expr> {
    let variables = Variables {
        own: Bindings::Statements(&block.stmts),
        outer,
    };
    on_self(block.tail.as_deref()?, Some(&variables), n_steps)
}

/// Rewrites `expr` as a chain of field accesses and calls that starts at `self`, by inlining its
/// variables.
fn on_self(expr: &Expr, variables: Option<&Variables<'_>>, n_steps: u32) -> Option<Expr> {
    let n_steps = Some(n_steps + 1).filter(|n_steps| *n_steps < MAX_STEPS)?;
    let inner = |base: &Expr| on_self(base, variables, n_steps).map(Box::new);
    let matched = |pat, scrutinee| Variables {
        own: Bindings::Matched(pat, scrutinee),
        outer: variables,
    };

    let kind = match &expr.kind {
        ExprKind::Path(_) if expr.is_named("self") => expr.kind.clone(),
        ExprKind::Path(path) => return value_of(path.ident()?, variables?, n_steps),
        ExprKind::Ref(base) | ExprKind::Deref(base) => return on_self(base, variables, n_steps),
        ExprKind::Field { base, name } => ExprKind::Field {
            base: inner(base)?,
            name: *name,
        },
        ExprKind::Index { base, index } => ExprKind::Index {
            base: inner(base)?,
            index: index.clone(),
        },
        ExprKind::Try(base) => ExprKind::Try(inner(base)?),
        ExprKind::Await(base) => ExprKind::Await(inner(base)?),
        ExprKind::MethodCall {
            receiver,
            method,
            call_range,
            args,
            ..
        } => {
            let (receiver, method, call_range) = (inner(receiver)?, *method, *call_range);
            ExprKind::MethodCall {
                receiver,
                method,
                call_range,
                turbofish: Vec::new(),
                args: args.clone(),
            }
        }
        ExprKind::Call { callee, args } if args.len() == 1 => ExprKind::Call {
            args: vec![*inner(&args[0])?],
            callee: callee.clone(),
        },
        ExprKind::Block { block, label: None } => return in_scope(block, variables, n_steps),
        ExprKind::Match { scrutinee, arms } => {
            let mut going_on = arms.iter().filter(|arm| !fails(&arm.body));
            let (Some(arm), None) = (going_on.next(), going_on.next()) else {
                return None;
            };
            return on_self(&arm.body, Some(&matched(&arm.pat, scrutinee)), n_steps);
        }
        ExprKind::If {
            cond,
            then,
            otherwise: Some(otherwise),
        } if fails(otherwise) => {
            let ExprKind::Let {
                pat,
                expr: scrutinee,
            } = &cond.kind
            else {
                return None;
            };
            return in_scope(then, Some(&matched(pat, scrutinee)), n_steps);
        }
        _ => return None,
    };

    Some(Expr {
        range: expr.range,
        kind,
    })
}

/// Returns the expression that the variable `name` is bound to.
fn value_of(name: Name, variables: &Variables<'_>, n_steps: u32) -> Option<Expr> {
    match variables.own {
        Bindings::Matched(pat, scrutinee) if bindings_of(pat).contains(&name) => {
            return part_of(pat, on_self(scrutinee, variables.outer, n_steps)?);
        }
        Bindings::Matched(..) => {}
        Bindings::Statements(stmts) => {
            for (at, stmt) in stmts.iter().enumerate().rev() {
                if let StmtKind::Let(binding) = &stmt.kind
                    && bindings_of(&binding.pat).contains(&name)
                {
                    let before = Variables {
                        own: Bindings::Statements(&stmts[..at]),
                        outer: variables.outer,
                    };
                    let init = binding.init.as_ref().filter(|_| stmt.cfg.is_none())?;
                    return part_of(&binding.pat, on_self(init, Some(&before), n_steps)?);
                }
            }
        }
    }
    value_of(name, variables.outer?, n_steps)
}

/// Returns the part of `value` that the pattern's only variable binds.
fn part_of(pat: &Pat, value: Expr) -> Option<Expr> {
    match pat {
        Pat::Bind { sub: None, .. } => Some(value),
        Pat::Ref(inner) | Pat::Typed(inner, _) => part_of(inner, value),
        Pat::TupleStruct { path, elems } if matches!(&*path.name(), "Some" | "Ok") => part_of(
            elems.first()?,
            Expr {
                range: value.range,
                kind: ExprKind::Try(Box::new(value)),
            },
        ),
        _ => None,
    }
}

/// Returns `true` if `expr` diverges or evaluates to a failure such as `None` or `Err`.
fn fails(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Return(_) => true,
        ExprKind::Path(path) => path.name() == "None",
        ExprKind::Call { callee, .. } => callee.is_named("Err"),
        ExprKind::MethodCall {
            receiver, method, ..
        } => method == "fail" || fails(receiver),
        ExprKind::Macro(call) => call
            .path
            .last()
            .is_some_and(|name| is_diverging_macro(name)),
        ExprKind::Block { block, label: None } => {
            in_block(block).last().is_some_and(|last| fails(last))
        }
        _ => false,
    }
}

/// Returns `true` if every early return in `expr` is a failure, and no variable is reassigned.
fn returns_only_failures(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Return(value) => value.as_deref().is_some_and(fails),
        ExprKind::Assign { left, .. }
            if !matches!(left.kind, ExprKind::Field { .. } | ExprKind::Deref(_)) =>
        {
            false
        }
        ExprKind::Closure(_) | ExprKind::Async { .. } => true,
        _ => parts(expr).into_iter().all(returns_only_failures),
    }
}

/// Returns `true` if any field access, index or call in the chain from `self` to `value` satisfies
/// `is_it`.
fn has_step(value: &Expr, is_it: fn(&ExprKind) -> bool) -> bool {
    let before = match &value.kind {
        ExprKind::Call { args, .. } => args.first(),
        _ => parts(value).first().copied(),
    };
    is_it(&value.kind) || before.is_some_and(|before| has_step(before, is_it))
}

fn is_look_up(step: &ExprKind) -> bool {
    match step {
        ExprKind::MethodCall { method, .. } => LOOK_UPS.contains(&method.as_str()),
        other => matches!(other, ExprKind::Index { .. }),
    }
}

fn is_clone(step: &ExprKind) -> bool {
    match step {
        ExprKind::MethodCall { method, .. } => method == "clone" || method == "cloned",
        ExprKind::Call { callee, .. } => callee.is_named("clone"),
        _ => false,
    }
}
