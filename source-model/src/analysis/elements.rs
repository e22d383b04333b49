//! Detects whether code that uses two elements of a collection has checked if they are the same
//! element.
//!
//! Two elements count as distinct if the function compares their keys with `==`, `!=` or `cmp`.
//! Comparing the values from which the keys are built counts too.

use std::collections::{BTreeMap, BTreeSet};

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::syntax::ir::{BinaryOp, Expr, ExprKind, MacroArgs, Name, Pat, StmtKind};
use crate::syntax::walk::{blocks, parts};

/// The maximum number of steps by which a variable is traced back to the variables it is derived
/// from.
const MAX_STEPS: usize = 3;

/// The comparisons in one body, prepared for many queries about its collection elements.
#[derive(Debug)]
pub struct KeyComparisons {
    /// The body's code, if it compares any variables.
    code: Option<Expr>,
    /// The pairs of variables that are tested for equality.
    pairs: BTreeSet<(Name, Name)>,
    /// The variables that each queried call's key is derived from.
    keys: BTreeMap<Span, BTreeSet<Name>>,
}

impl Workspace {
    /// Returns `true` if `body` compares the keys of two collection elements: the receivers of the
    /// method calls at `first` and `second`. Comparing values from which the keys are derived
    /// counts too.
    #[must_use]
    pub fn compares_keys(&self, body: BodyId, first: Span, second: Span) -> bool {
        self.key_comparisons(body).compares(first, second)
    }

    /// Reads `body` once for repeated queries like [`Workspace::compares_keys`].
    #[must_use]
    pub fn key_comparisons(&self, body: BodyId) -> KeyComparisons {
        let code = self.code_of(body).map(|body| body.code);
        let mut pairs = BTreeSet::new();
        code.iter().for_each(|code| compared(code, &mut pairs));
        KeyComparisons {
            code: code.filter(|_| !pairs.is_empty()),
            pairs,
            keys: BTreeMap::new(),
        }
    }
}

impl KeyComparisons {
    /// Returns `true` if the body compares the keys of the receivers at `first` and `second`.
    pub fn compares(&mut self, first: Span, second: Span) -> bool {
        let Some(code) = &self.code else {
            return false;
        };
        for call in [first, second] {
            self.keys.entry(call).or_insert_with(|| {
                let key = receiver_at(code, call.range).and_then(|own| key_of(code, own, 0));
                key.map(|key| sources(code, key)).unwrap_or_default()
            });
        }

        let (one, other) = (&self.keys[&first], &self.keys[&second]);
        self.pairs.iter().any(|(left, right)| {
            (one.contains(left) && other.contains(right))
                || (one.contains(right) && other.contains(left))
        })
    }
}

/// Returns the receiver of the method call at `call`.
fn receiver_at(expr: &Expr, call: TextRange) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::MethodCall {
            receiver,
            call_range,
            ..
        } if call_range.plain() == call => Some(receiver),
        _ => parts(expr)
            .into_iter()
            .find_map(|part| receiver_at(part, call)),
    }
}

/// Returns the key in `all[key]` or `all.get(key)..`, also if `expr` is a variable bound to such a
/// lookup.
fn key_of<'a>(code: &'a Expr, expr: &'a Expr, n_steps: usize) -> Option<&'a Expr> {
    match &expr.kind {
        ExprKind::Index { index, .. } => Some(index),
        ExprKind::MethodCall { method, args, .. }
            if matches!(method.as_str(), "get" | "get_mut" | "entry") =>
        {
            args.first()
        }
        ExprKind::Call { args, .. } if args.len() == 1 => key_of(code, &args[0], n_steps),
        ExprKind::Path(_) if n_steps < MAX_STEPS => key_of(
            code,
            bound_to(code, variable(expr)?, expr.range)?,
            n_steps + 1,
        ),
        ExprKind::MethodCall { receiver: base, .. }
        | ExprKind::Field { base, .. }
        | ExprKind::Ref(base)
        | ExprKind::Deref(base)
        | ExprKind::Try(base) => key_of(code, base, n_steps),
        _ => None,
    }
}

/// Returns the initializer of the innermost `let` that binds `name` before `at`.
fn bound_to(code: &Expr, name: Name, at: TextRange) -> Option<&Expr> {
    let (at_start, names) = (at.plain().start, BTreeSet::from([name]));
    let is_around =
        |range: TextRange| range.plain().start <= at_start && at_start < range.plain().end;

    let inner = parts(code)
        .into_iter()
        .filter(|part| is_around(part.range))
        .find_map(|part| bound_to(part, name, at));
    inner.or_else(|| {
        let block = blocks(code)
            .into_iter()
            .find(|block| is_around(block.range))?;
        let mut before = block
            .stmts
            .iter()
            .rev()
            .filter(|stmt| stmt.range.plain().end <= at_start);
        let by_statement = before.find_map(|stmt| match &stmt.kind {
            StmtKind::Let(binding) if binds(&binding.pat, &names) => binding.init.as_ref(),
            _ => None,
        });
        by_statement.or_else(|| match &parts(code).first()?.kind {
            ExprKind::Let { pat, expr } if binds(pat, &names) => Some(&**expr),
            _ => None,
        })
    })
}

/// Returns the variables in `key`, and the variables that they are derived from.
fn sources(code: &Expr, key: &Expr) -> BTreeSet<Name> {
    let mut found: BTreeSet<Name> = variable(key).into_iter().collect();
    variables(key, &mut found);
    for _ in 0..MAX_STEPS {
        let n_before = found.len();
        made_of(code, &mut found);
        if found.len() == n_before {
            break;
        }
    }
    found
}

fn variables(expr: &Expr, into: &mut BTreeSet<Name>) {
    match &expr.kind {
        ExprKind::Path(path) if path.segments.len() == 1 => {
            into.insert(path.segments[0].name);
        }
        _ => parts(expr)
            .into_iter()
            .for_each(|part| variables(part, into)),
    }
}

fn made_of(expr: &Expr, known: &mut BTreeSet<Name>) {
    for stmt in blocks(expr).into_iter().flat_map(|block| &block.stmts) {
        if let StmtKind::Let(binding) = &stmt.kind
            && let Some(init) = binding.init.as_ref().filter(|_| binds(&binding.pat, known))
        {
            variables(init, known);
        }
    }
    parts(expr)
        .into_iter()
        .for_each(|part| made_of(part, known));
}

fn binds(pat: &Pat, names: &BTreeSet<Name>) -> bool {
    match pat {
        Pat::Bind { name, .. } => names.contains(name),
        Pat::Tuple(parts) | Pat::TupleStruct { elems: parts, .. } => {
            parts.iter().any(|part| binds(part, names))
        }
        Pat::Typed(inner, _) | Pat::Ref(inner) => binds(inner, names),
        _ => false,
    }
}

/// Collects the pairs of different variables that `code` tests for equality.
fn compared(code: &Expr, pairs: &mut BTreeSet<(Name, Name)>) {
    let operands = match &code.kind {
        ExprKind::Binary {
            op: BinaryOp::Eq | BinaryOp::Ne,
            left,
            right,
        } => Some((&**left, &**right)),
        ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } if method == "cmp" => args.first().map(|arg| (&**receiver, arg)),
        ExprKind::Macro(call) => match (&call.args, call.path.last()) {
            (MacroArgs::Exprs(args), Some(name)) if name.ends_with("assert_ne") => {
                args.first().zip(args.get(1))
            }
            _ => None,
        },
        _ => None,
    };

    let names = operands.and_then(|(left, right)| variable(left).zip(variable(right)));
    pairs.extend(names.filter(|(left, right)| left != right));
    parts(code)
        .into_iter()
        .for_each(|part| compared(part, pairs));
}

/// Returns the name of a variable, or of a variable's field such as `request.id`.
fn variable(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Path(path) if path.segments.len() == 1 => Some(path.segments[0].name),
        ExprKind::Ref(base) | ExprKind::Deref(base) => variable(base),
        ExprKind::Field { base, name } => Some(format!("{}.{name}", variable(base)?).into()),
        _ => None,
    }
}
