//! Values bound to `_`, which are dropped unused at the end of the statement.

use crate::base::span::Span;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::exprs::position_name;
use crate::body::flow::graph::Op;
use crate::body::flow::patterns::first_name;
use crate::syntax::ir::{Expr, ExprKind, Pat};
use crate::types::Ty;

impl Builder<'_> {
    /// Records the parts of a `let` initialiser that the pattern does not bind. They stay in
    /// temporaries.
    pub(super) fn discard(&mut self, pat: &Pat, value: &Value, init: &Expr) {
        match pat {
            Pat::Tuple(parts)
                if !value.parts.is_empty()
                    && !parts.iter().any(|part| matches!(part, Pat::Rest)) =>
            {
                for (at, part) in parts.iter().enumerate() {
                    let name = position_name(at);
                    if let (Some(given), ExprKind::Tuple(elems)) = (value.part(&name), &init.kind) {
                        self.discard(part, given, elems.get(at).unwrap_or(init));
                    }
                }
            }
            _ if first_name(pat).is_none() => self.discard_value(value, init),
            _ => {}
        }
    }

    /// Records that a value is bound to `_`, if the value may be a guard.
    pub(super) fn discard_value(&mut self, value: &Value, init: &Expr) {
        if !self.may_be_guard(&value.ty) {
            return;
        }
        let mut calls = Vec::new();
        self.calls_of(init, &mut calls);
        for slot in value.slots() {
            self.op(Op::Discard {
                slot,
                calls: calls.clone(),
            });
        }
    }

    /// Collects the calls whose results become the value of `expr`. Calls inside arguments are
    /// skipped because their results are used, like a guard passed to `Condvar::wait`.
    fn calls_of(&self, expr: &Expr, into: &mut Vec<Span>) {
        match &expr.kind {
            ExprKind::MethodCall {
                receiver,
                call_range,
                ..
            } => {
                into.push(self.span(*call_range));
                self.calls_of(receiver, into);
            }
            ExprKind::Call { .. } => into.push(self.span(expr.range)),
            ExprKind::Await(base) | ExprKind::Try(base) => self.calls_of(base, into),
            ExprKind::Block { block, .. } => {
                block.tail.iter().for_each(|tail| self.calls_of(tail, into))
            }
            ExprKind::Tuple(parts) => parts.iter().for_each(|part| self.calls_of(part, into)),
            _ => {}
        }
    }

    /// Returns `true` if the type is or wraps a guard, such as an `Option` or `Result` of one. A
    /// guard that is only carried in a `Result`'s error does not count.
    pub(super) fn may_be_guard(&self, ty: &Ty) -> bool {
        let known = &self.index.well_known;
        match ty {
            Ty::Adt(id, _) if *id == known.option || *id == known.result => {
                self.may_be_guard(&ty.arg(0))
            }
            _ if self.is_bare_guard(ty) => true,
            Ty::Adt(id, args) if self.index.is_model_type(*id) => {
                args.iter().any(|arg| self.may_be_guard(arg))
            }
            Ty::Adt(id, _) => {
                let data = self.index.type_data(*id);
                data.fields()
                    .any(|field| self.names_guard(data.module, &field.ty, 0))
            }
            Ty::Tuple(parts) => parts.iter().any(|part| self.may_be_guard(part)),
            _ => false,
        }
    }
}
