//! Evaluates `cfg!`, `cfg_select!`, and `cfg` attributes within expressions.

use crate::base::cfg::CfgExpr;
use crate::body::flow::build::{Builder, Value};
use crate::body::typed::SyntaxPtr;
use crate::syntax::ir::{Arm, Expr, ExprKind, SelectBranch};

impl Builder<'_> {
    /// Returns an argument, element or field value without its `cfg`, unless that is false.
    pub(super) fn compiled<'e>(&mut self, expr: &'e Expr) -> Option<&'e Expr> {
        let ExprKind::Cfg(predicate, base) = &expr.kind else {
            return Some(expr);
        };
        if self
            .index
            .predicate_holds(self.types.module, Some(predicate))
        {
            return Some(base);
        }
        self.evaluate(SyntaxPtr::Expr(expr), |_| Value::unit());
        None
    }

    /// Lowers the elements of a list that are compiled.
    pub(super) fn each_compiled(
        &mut self,
        exprs: &[Expr],
        mut lower: impl FnMut(&mut Self, &Expr) -> Value,
    ) -> Vec<Value> {
        exprs
            .iter()
            .filter_map(|expr| self.compiled(expr).map(|expr| lower(self, expr)))
            .collect()
    }

    /// Returns the branches of a `select!` that are compiled.
    pub(super) fn compiled_branches<'e>(
        &mut self,
        branches: &'e [SelectBranch],
    ) -> Vec<&'e SelectBranch> {
        let (index, module) = (self.index, self.types.module);
        let (compiled, others): (Vec<_>, Vec<_>) = branches
            .iter()
            .partition(|branch| index.predicate_holds(module, branch.cfg.as_ref()));
        for branch in others {
            self.evaluate(SyntaxPtr::Branch(branch), |_| Value::unit());
            self.note_dead_code();
        }
        compiled
    }

    /// Lowers `cfg_select!`. Unlike an arm, its branch moves nothing and ends no temporary.
    pub(super) fn selected(
        &mut self,
        unit: &Expr,
        branches: &[Arm],
        extendable: Option<usize>,
        extend_to: Option<usize>,
    ) -> Value {
        let mut value = self.expr(unit);
        for branch in branches {
            if self
                .index
                .predicate_holds(self.types.module, branch.cfg.as_ref())
            {
                self.bind(&branch.pat, Value::unit());
                self.extendable = extendable;
                value = self.extended(&branch.body, extend_to);
            } else {
                self.evaluate(SyntaxPtr::Arm(branch), |_| Value::unit());
            }
        }
        value
    }
}

/// Returns `true` if a predicate depends on the features or the profile, which differ between the
/// builds for one platform.
pub(crate) fn is_chosen(predicate: &CfgExpr) -> bool {
    match predicate {
        CfgExpr::Flag(flag) => flag == "debug_assertions",
        CfgExpr::KeyValue(key, _) => key == "feature",
        CfgExpr::All(parts) | CfgExpr::Any(parts) => parts.iter().any(is_chosen),
        CfgExpr::Not(inner) => is_chosen(inner),
    }
}
