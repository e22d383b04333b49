//! Evaluates formulas of `bool`s and integers, and the `const` items that they name.

use std::cell::Cell;

use crate::base::cfg::CfgExpr;
use crate::base::ids::{FnId, TypeId};
use crate::body::accessors::only_result;
use crate::body::flow::conditional::is_chosen;
use crate::syntax::ir::{
    BinaryOp, Expr, ExprKind, Literal, MacroArgs, MacroCall, PathRef, StaticDef, UnaryOp,
};
use crate::syntax::walk::conjuncts;
use crate::types::Ty;
use crate::types::index::{Def, Index, ModuleId};
use crate::types::resolve::Namespace;

/// The most `const` items behind one name. Past that the value is unknown, so no code is left out.
const MAX_ITEMS: u32 = 16;

/// The bits whose value is negative in some type of integers.
const SIGN_BITS: [i64; 3] = [7, 15, 31];

/// A value that is the same in every run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd)]
pub(super) enum Constant {
    Bool(bool),
    Integer(i64),
}

/// The place from which a path is resolved.
#[derive(Clone, Copy)]
struct Scope<'a> {
    index: &'a Index,
    module: ModuleId,
    self_type: Option<TypeId>,
    n_items_left: &'a Cell<u32>,
}

impl Constant {
    pub(super) fn of(literal: Literal) -> Option<Constant> {
        match literal {
            Literal::Bool(value) => Some(Constant::Bool(value)),
            Literal::One => Some(Constant::Integer(1)),
            Literal::Integer(value) => Some(Constant::Integer(value.into())),
            _ => None,
        }
    }

    pub(super) fn as_bool(self) -> Option<bool> {
        match self {
            Constant::Bool(value) => Some(value),
            Constant::Integer(_) => None,
        }
    }
}

/// Evaluates the operators and `cfg!` calls of `expr`, and asks `operand` for the other parts.
pub(super) fn evaluate(
    index: &Index,
    module: ModuleId,
    expr: &Expr,
    operand: &dyn Fn(&Expr) -> Option<Constant>,
) -> Option<Constant> {
    let value = |expr: &Expr| evaluate(index, module, expr, operand);
    match &expr.kind {
        ExprKind::Macro(MacroCall {
            args: MacroArgs::Cfg(predicate),
            ..
        }) if !is_chosen(predicate) => Some(Constant::Bool(
            index.predicate_holds(module, Some(predicate)),
        )),
        ExprKind::Unary {
            op: UnaryOp::Not,
            base,
        } => Some(Constant::Bool(!value(base)?.as_bool()?)),
        ExprKind::Binary {
            op: op @ (BinaryOp::And | BinaryOp::Or),
            left,
            right,
        } => {
            let deciding = Some(Constant::Bool(*op == BinaryOp::Or));
            let first = value(left);
            if first == deciding {
                return first;
            }
            let second = value(right);
            second.filter(|_| first.is_some() || second == deciding && !binds(left))
        }
        ExprKind::Unary {
            op: UnaryOp::Neg,
            base,
        } => apply(BinaryOp::Sub, Constant::Integer(0), value(base)?),
        // Every type of numbers has these values.
        ExprKind::Cast { expr, .. } => {
            value(expr).filter(|value| matches!(value, Constant::Integer(0..=127)))
        }
        ExprKind::Binary { op, left, right } => apply(*op, value(left)?, value(right)?),
        _ => operand(expr),
    }
}

/// Returns the value of the `const` item that `path` names in `module`.
pub(super) fn constant_item(
    index: &Index,
    module: ModuleId,
    self_ty: Option<&Ty>,
    path: &PathRef,
) -> Option<Constant> {
    let scope = Scope {
        index,
        module,
        self_type: self_ty.and_then(Ty::head),
        n_items_left: &Cell::new(MAX_ITEMS),
    };
    scope.item(path)
}

/// Returns the result of a function without parameters whose whole body is a formula.
pub(super) fn constant_result(index: &Index, function: FnId) -> Option<Constant> {
    let data = index.fn_data(function);
    let scope = Scope {
        index,
        module: data.module,
        self_type: None,
        n_items_left: &Cell::new(MAX_ITEMS),
    };
    let is_plain = data.def.generics.params.is_empty();
    scope.formula(&only_result(index, function).filter(|_| is_plain)?)
}

/// Returns the function, constant or static that the whole of `path` names.
pub(super) fn value_at(index: &Index, module: ModuleId, path: &PathRef) -> Option<Def> {
    let found = index.resolve_path(module, path, Namespace::Values)?;
    (path.qself.is_none() && found.n_used == path.segments.len()).then_some(found.def)
}

impl Scope<'_> {
    fn item(self, path: &PathRef) -> Option<Constant> {
        self.n_items_left
            .set(self.n_items_left.get().checked_sub(1)?);
        let Some(Def::Static(id)) = value_at(self.index, self.module, path) else {
            return self.associated_item(path);
        };
        let data = &self.index.statics[id as usize];
        Scope {
            module: data.module,
            self_type: None,
            ..self
        }
        .value_of(&data.def, data.cfg.as_ref())
    }

    /// Returns the value of `Type::NAME`, if an inherent impl of a type without parameters has it.
    fn associated_item(self, path: &PathRef) -> Option<Constant> {
        let index = self.index;
        let (last, owner) = path
            .segments
            .split_last()
            .filter(|_| path.qself.is_none())?;
        let id = match owner {
            [] => return None,
            [only] if only.name == "Self" => self.self_type?,
            _ => {
                let names = Vec::from_iter(owner.iter().map(|segment| segment.name));
                let found = index.resolve(self.module, &names, Namespace::Types)?;
                match found.def {
                    Def::Type(id) if found.n_used == names.len() => id,
                    _ => return None,
                }
            }
        };

        let is_plain = index.type_data(id).generics().params.is_empty();
        index
            .impls_of_type(id)
            .filter(|_| is_plain)
            .find_map(|data| {
                let (_, def, cfg) = data
                    .constants
                    .iter()
                    .find(|(name, ..)| *name == last.name)?;
                Scope {
                    module: data.module,
                    self_type: Some(id),
                    ..self
                }
                .value_of(def, cfg.as_ref())
            })
    }

    fn value_of(self, def: &StaticDef, cfg: Option<&CfgExpr>) -> Option<Constant> {
        // Like `cfg!(feature = ..)`, a constant that a feature chooses may have either value.
        if !def.is_const || cfg.is_some_and(is_chosen) {
            return None;
        }
        self.formula(&def.init.as_ref()?.formula()?)
    }

    fn formula(self, formula: &Expr) -> Option<Constant> {
        let operand = |expr: &Expr| match &expr.kind {
            ExprKind::Literal(literal) => Constant::of(*literal),
            ExprKind::Path(path) => self.item(path),
            _ => None,
        };
        evaluate(self.index, self.module, formula, &operand)
    }
}

/// Applies an operator whose result does not depend on the type of the numbers.
fn apply(op: BinaryOp, left: Constant, right: Constant) -> Option<Constant> {
    use Constant::{Bool, Integer};
    Some(match (op, left, right) {
        (BinaryOp::Eq, ..) => Bool(left == right),
        (BinaryOp::Ne, ..) => Bool(left != right),
        (BinaryOp::Lt, ..) => Bool(left < right),
        (BinaryOp::Le, ..) => Bool(left <= right),
        (BinaryOp::Gt, ..) => Bool(left > right),
        (BinaryOp::Ge, ..) => Bool(left >= right),
        (BinaryOp::Add, Integer(left), Integer(right)) => Integer(left.checked_add(right)?),
        (BinaryOp::Sub, Integer(left), Integer(right)) => Integer(left.checked_sub(right)?),
        (BinaryOp::Mul, Integer(left), Integer(right)) => Integer(left.checked_mul(right)?),
        (BinaryOp::Shl, Integer(1), Integer(n_bits @ 0..63)) if !SIGN_BITS.contains(&n_bits) => {
            Integer(1 << n_bits)
        }
        (BinaryOp::BitAnd, Integer(left), Integer(right)) => Integer(left & right),
        (BinaryOp::BitOr, Integer(left), Integer(right)) => Integer(left | right),
        _ => return None,
    })
}

/// Returns `true` if a condition has a `let`, whose variables may hide others after it.
fn binds(cond: &Expr) -> bool {
    let mut tests = conjuncts(cond, true).into_iter();
    tests.any(|(test, _)| matches!(test.kind, ExprKind::Let { .. }))
}
