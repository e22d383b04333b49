//! Finds the guards that a callee releases through a `&mut`, as in `self.guard.take()`.

use crate::body::accessors::read_any_body;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::Op;
use crate::syntax::ir::{Expr, ExprKind, Name, Pat};
use crate::syntax::walk::{in_block, parts};
use crate::types::Ty;
use crate::types::index::{Def, FnData};
use crate::types::resolve::Namespace;

/// The number of calls through which a reference is followed. A deeper one may release the guard.
const MAX_CALLS: u32 = 3;

/// Whether a function empties what a parameter refers to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Release {
    Never,
    Maybe,
    Always,
}

/// A parameter that refers to an owner of guards.
struct Lent<'a> {
    function: &'a FnData,
    name: Name,
    ty: &'a Ty,
    n_calls: u32,
}

impl Builder<'_> {
    /// Releases the guards that a workspace function takes out of its borrowed arguments. A proof
    /// keeps them.
    pub(super) fn release_lent_guards(&mut self, data: &FnData, values: &[Value]) {
        if data.is_model || self.is_proving() {
            return;
        }
        for (at, value) in values.iter().enumerate() {
            let parts = value
                .parts
                .iter()
                .map(|(_, part)| part)
                .filter(|part| self.can_be_emptied(&part.ty));
            let mut slots = Vec::from_iter(parts.filter_map(|part| part.lent));
            // The callee's fields are not told apart.
            let at_most = if slots.len() > 1 {
                Release::Maybe
            } else {
                Release::Always
            };
            if slots.is_empty() {
                slots.extend(value.lent);
            }
            for slot in slots {
                match self.release_by(data, at, value.ty.peeled(), 0).min(at_most) {
                    Release::Never => break,
                    Release::Maybe => self.op(Op::Doubt { slot }),
                    Release::Always => self.op(Op::Empty { slot }),
                }
                self.state_mut().changed.push(slot);
            }
        }
    }

    /// Returns the fields that a reference to a struct lends, if they own guards separately.
    pub(super) fn lent_fields(&self, value: &Value) -> Vec<(Name, Value)> {
        let fields = value.parts.iter().filter(|(_, part)| {
            !self.is_proving()
                && value.ty.peeled().head().is_some()
                && self.can_be_emptied(&part.ty)
        });
        fields
            .map(|(name, part)| {
                (
                    *name,
                    Value {
                        lent: part.owner.or(part.lent),
                        ..part.clone().unowned()
                    },
                )
            })
            .collect()
    }

    /// Returns what a function does to the guards in its argument `at`, which refers to a `ty`.
    fn release_by(&self, function: &FnData, at: usize, ty: &Ty, n_calls: u32) -> Release {
        let model = function.model;
        if !self.can_be_emptied(ty) {
            return Release::Never;
        }
        if model.clear || model.take && !model.element {
            return Release::Always;
        }
        if model.take || model.replaces || n_calls > MAX_CALLS {
            return Release::Maybe;
        }

        let def = &function.def;
        let name = match at
            .checked_sub(usize::from(def.self_param.is_some()))
            .and_then(|at| def.params.get(at))
            .map(|param| &param.pat)
        {
            Some(Pat::Bind { name, .. }) => *name,
            None if def.self_param.as_ref().is_some_and(|param| param.mutable) => Name::new("self"),
            _ => return Release::Never,
        };
        let lent = Lent {
            function,
            name,
            ty,
            n_calls,
        };
        let body = read_any_body(self.index, function);
        let code = body.iter().flat_map(in_block);
        code.map(|expr| self.release_in(expr, &lent))
            .fold(Release::Never, Release::max)
    }

    fn release_in(&self, expr: &Expr, lent: &Lent<'_>) -> Release {
        let n_certain = match expr.kind {
            ExprKind::If { .. }
            | ExprKind::Match { .. }
            | ExprKind::While { .. }
            | ExprKind::For { .. }
            | ExprKind::Binary { .. } => 1,
            ExprKind::Closure(_) | ExprKind::Async { .. } => 0,
            _ => usize::MAX,
        };
        let inner = parts(expr).into_iter().enumerate().map(|(at, part)| {
            let release = self.release_in(part, lent);
            if at < n_certain {
                release
            } else {
                release.min(Release::Maybe)
            }
        });
        inner
            .chain(self.release_at(expr, lent))
            .fold(Release::Never, Release::max)
    }

    /// Returns the effect of an assignment or call, without that of its operands.
    fn release_at(&self, expr: &Expr, lent: &Lent<'_>) -> Option<Release> {
        let index = self.index;
        let (function, at, ty) = match &expr.kind {
            ExprKind::Assign { left, right } => {
                self.lent_part(left, lent)?;
                // Anything but a path such as `None` may contain a new guard.
                return Some(if right.path().is_some() {
                    Release::Always
                } else {
                    Release::Maybe
                });
            }
            ExprKind::MethodCall {
                receiver, method, ..
            } => {
                let ty = self.lent_part(receiver, lent)?;
                (
                    index
                        .method(&ty, method)
                        .filter(|found| found.n_derefs == 0)?
                        .function,
                    0,
                    ty,
                )
            }
            ExprKind::Call { callee, args } => {
                let (at, ty) = args
                    .iter()
                    .enumerate()
                    .find_map(|(at, arg)| Some((at, self.lent_part(arg, lent)?)))?;
                let Def::Fn(function) = index
                    .resolve_path(lent.function.module, callee.path()?, Namespace::Values)?
                    .def
                else {
                    return None;
                };
                (function, at, ty)
            }
            _ => return None,
        };
        Some(self.release_by(index.fn_data(function), at, &ty, lent.n_calls + 1))
    }

    /// Returns the type of `expr`, if it is the parameter or a field of it that can be emptied.
    fn lent_part(&self, expr: &Expr, lent: &Lent<'_>) -> Option<Ty> {
        let ty = match &expr.kind {
            ExprKind::Ref(base) => self.lent_part(base, lent)?,
            ExprKind::Deref(base) if base.ident().is_some() => self.lent_part(base, lent)?,
            ExprKind::Field { base, name } => {
                self.index.field(&self.lent_part(base, lent)?, name)?.0
            }
            _ if expr.ident() == Some(lent.name) => lent.ty.clone(),
            _ => return None,
        };
        self.can_be_emptied(&ty).then_some(ty)
    }

    fn can_be_emptied(&self, ty: &Ty) -> bool {
        self.carries_guard(ty) && !self.is_bare_guard(ty)
    }
}
