//! Decides whether an inferred type shows every reference of the real type.
//!
//! Inference looks for locks, and loses references where that does no harm: in the patterns of
//! closures, in `into_iter`, and in methods that it does not know. A rewrite therefore trusts a type
//! only if the value comes from a declaration or from a method that copies.

use super::site::Site;
use crate::body::typed::Called;
use crate::syntax::ir::{Block, Expr, ExprKind};

/// Methods of `std` whose result does not borrow from their receiver.
const COPYING: [&str; 14] = [
    "all",
    "any",
    "clone",
    "cloned",
    "contains",
    "contains_key",
    "copied",
    "count",
    "len",
    "position",
    "sum",
    "to_owned",
    "to_string",
    "to_vec",
];

/// Methods of `std` whose result contains the result of their closure in place of the old content.
const MAPPING: [&str; 6] = [
    "and_then",
    "filter_map",
    "find_map",
    "map",
    "map_or",
    "map_or_else",
];

impl Site<'_> {
    /// Returns `true` if the value of `expr` has no reference that its inferred type lacks.
    pub(super) fn is_typed_exactly(&self, expr: &Expr) -> bool {
        let all = |exprs: &[Expr]| exprs.iter().all(|part| self.is_typed_exactly(part));
        let ends_exactly = |block: &Block| {
            let tail = block.tail.as_deref();
            tail.is_none_or(|tail| self.is_typed_exactly(tail))
        };
        if let Some(is_exact) = self.is_declared_exactly(expr) {
            return is_exact;
        }
        match &expr.kind {
            ExprKind::MethodCall {
                receiver,
                method,
                args,
                ..
            } => match method.as_str() {
                name if COPYING.contains(&name) || name.starts_with("is_") => true,
                name if MAPPING.contains(&name) => all(args),
                _ if self.is_locked_data(expr) || self.is_locked_data(receiver) => true,
                _ => self.is_typed_exactly(receiver) && all(args),
            },
            ExprKind::Call { callee, args } => {
                self.source(callee.range).ends_with("::clone") || all(args)
            }
            ExprKind::Tuple(parts) | ExprKind::Array(parts) => all(parts),
            ExprKind::Struct { fields, .. } => {
                fields.iter().all(|(_, part)| self.is_typed_exactly(part))
            }
            ExprKind::Await(inner) | ExprKind::Try(inner) => self.is_typed_exactly(inner),
            ExprKind::Closure(def) => self.is_typed_exactly(&def.body),
            ExprKind::Block { label, block } => label.is_none() && ends_exactly(block),
            ExprKind::If {
                then, otherwise, ..
            } => ends_exactly(then) && otherwise.iter().all(|part| self.is_typed_exactly(part)),
            ExprKind::Match { arms, .. } => arms.iter().all(|arm| self.is_typed_exactly(&arm.body)),
            // A constant such as `None` looks like a binding in a pattern.
            ExprKind::Path(_) => {
                let name = self.source(expr.range);
                name.starts_with(char::is_uppercase)
                    || self.locals().iter().all(|local| local.name != name)
            }
            ExprKind::Ref(_) | ExprKind::Loop { .. } | ExprKind::Opaque => false,
            _ => true,
        }
    }

    /// Returns `None` unless `expr` calls a function of the workspace. Its signature gives the type,
    /// except for the lifetime bound of a trait object.
    fn is_declared_exactly(&self, expr: &Expr) -> Option<bool> {
        let Called::Function { function, .. } = self.inferred(expr)?.callee.as_ref()? else {
            return None;
        };
        let data = Some(self.index.fn_data(*function)).filter(|data| !data.is_model)?;
        let tokens = self.declaration(data.module, data.span.range);
        Some(tokens.is_some_and(|tokens| {
            let signature = tokens.split(" { ").next().unwrap_or_default();
            !signature.replace("+ 'static", "").contains("+ '")
        }))
    }

    /// Returns `true` for a guard, and for a place in the data behind it.
    fn is_locked_data(&self, expr: &Expr) -> bool {
        match &expr.kind {
            ExprKind::Field { base, .. } | ExprKind::Index { base, .. } | ExprKind::Deref(base) => {
                self.is_locked_data(base)
            }
            _ => self.index.is_guard(self.type_of(expr).peeled()),
        }
    }
}
