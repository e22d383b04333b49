//! Decides whether an inferred type shows every reference of the real type.
//!
//! Inference looks for locks, and loses references where that does no harm: in the patterns of
//! closures, in `into_iter`, and in methods that it does not know. A rewrite therefore trusts a type
//! only if the value comes from a declaration or from a method that copies.

use super::site::Site;
use crate::body::typed::{Called, ExprRef, NodeKind};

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
    pub(super) fn is_typed_exactly(&self, expr: ExprRef<'_>) -> bool {
        let is_exact = |part| self.is_typed_exactly(part);
        let all_from = |first| expr.children().skip(first).all(is_exact);
        self.is_declared_exactly(expr)
            .unwrap_or_else(|| match expr.kind() {
                NodeKind::MethodCall => match expr.ident().as_str() {
                    name if COPYING.contains(&name) || name.starts_with("is_") => true,
                    name if MAPPING.contains(&name) => all_from(1),
                    _ => self.is_locked_data(expr) || self.acts_on_locked_data(expr) || all_from(0),
                },
                NodeKind::Call if expr.segments().len() > 1 && expr.ident() == "clone" => true,
                NodeKind::Call | NodeKind::ValueCall | NodeKind::If | NodeKind::Match => {
                    all_from(1)
                }
                NodeKind::Tuple | NodeKind::Struct | NodeKind::FieldValue => all_from(0),
                NodeKind::Await | NodeKind::Try | NodeKind::Closure | NodeKind::Arm => {
                    expr.children().last().is_none_or(is_exact)
                }
                NodeKind::Block => expr.is_plain_block() && all_from(0),
                NodeKind::Variable => expr
                    .binding()
                    .is_none_or(|binding| binding.declaration().kind() == NodeKind::Function),
                NodeKind::Borrow | NodeKind::Loop | NodeKind::Other => false,
                _ => true,
            })
    }

    /// Returns `None` unless `expr` calls a function of the workspace. Its signature gives the type,
    /// except for the lifetime bound of a trait object.
    fn is_declared_exactly(&self, expr: ExprRef<'_>) -> Option<bool> {
        let Called::Function { function, .. } = expr.callee.as_ref()? else {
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
    fn is_locked_data(&self, expr: ExprRef<'_>) -> bool {
        match expr.kind() {
            NodeKind::Field | NodeKind::Index | NodeKind::Deref => self.acts_on_locked_data(expr),
            _ => self.index.is_guard(expr.ty().peeled()),
        }
    }

    fn acts_on_locked_data(&self, expr: ExprRef<'_>) -> bool {
        expr.child(0).is_some_and(|base| self.is_locked_data(base))
    }
}
