//! Detects comparisons that code uses to put two objects in order.

use rustc_hash::FxHashSet;

use crate::analysis::tasks::bind;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::syntax::ir::{BinaryOp, Expr, ExprKind, Name, StmtKind};
use crate::syntax::walk::{blocks, parts};

/// Methods that compare their receiver with their argument.
const COMPARES: [&str; 9] = [
    "cmp",
    "ge",
    "gt",
    "le",
    "lt",
    "max",
    "min",
    "partial_cmp",
    "total_cmp",
];

impl Workspace {
    /// Returns `true` if the function compares two of its parameters, or values derived from them.
    #[must_use]
    pub fn compares(&self, id: BodyId, first: Name, second: Name) -> bool {
        let Some(body) = self.code_of(BodyId { part: 0, ..id }) else {
            return false;
        };
        let mut sides = [
            FxHashSet::from_iter([first]),
            FxHashSet::from_iter([second]),
        ];
        follow(&body.code, &mut sides);
        let [first, second] = &sides;
        any(&body.code, &|expr| {
            compared(expr).is_some_and(|(left, right)| {
                (uses(left, first) && uses(right, second))
                    || (uses(left, second) && uses(right, first))
            })
        })
    }

    /// Returns `true` if the function compares or sorts anything.
    #[must_use]
    pub fn compares_anything(&self, id: BodyId) -> bool {
        let sorts = |expr: &Expr| matches!(&expr.kind, ExprKind::MethodCall { method, .. } if is_sort(method));
        let code = self.code_of(BodyId { part: 0, ..id });
        code.is_some_and(|body| any(&body.code, &|expr| compared(expr).is_some() || sorts(expr)))
    }
}

/// Returns `true` if `method` is the name of a method that sorts elements or checks that they are
/// sorted.
pub(crate) fn is_sort(method: &str) -> bool {
    matches!(
        method,
        "is_sorted"
            | "is_sorted_by"
            | "is_sorted_by_key"
            | "sort"
            | "sort_by"
            | "sort_by_key"
            | "sort_by_cached_key"
            | "sort_unstable"
            | "sort_unstable_by"
            | "sort_unstable_by_key"
            | "sorted"
            | "sorted_by"
            | "sorted_by_key"
            | "sorted_unstable"
            | "par_sort"
            | "par_sort_unstable"
    )
}

pub(crate) fn any(expr: &Expr, predicate: &impl Fn(&Expr) -> bool) -> bool {
    predicate(expr) || parts(expr).into_iter().any(|part| any(part, predicate))
}

fn compared(expr: &Expr) -> Option<(&Expr, &Expr)> {
    match &expr.kind {
        ExprKind::Binary {
            op: BinaryOp::Order,
            left,
            right,
        } => Some((left, right)),
        ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } if COMPARES.contains(&method.as_str()) => Some((receiver, args.first()?)),
        _ => None,
    }
}

/// Extends each set in `sides` with the variables whose initializer uses a variable of that set.
fn follow(expr: &Expr, sides: &mut [FxHashSet<Name>; 2]) {
    for stmt in blocks(expr).into_iter().flat_map(|block| &block.stmts) {
        if let StmtKind::Let(binding) = &stmt.kind
            && let Some(init) = &binding.init
        {
            sides
                .iter_mut()
                .filter(|side| uses(init, side))
                .for_each(|side| bind(&binding.pat, side));
        }
    }
    parts(expr).into_iter().for_each(|part| follow(part, sides));
}

fn uses(expr: &Expr, names: &FxHashSet<Name>) -> bool {
    any(expr, &|part| match &part.kind {
        ExprKind::Path(path) => path.segments.len() == 1 && names.contains(&path.segments[0].name),
        _ => false,
    })
}
