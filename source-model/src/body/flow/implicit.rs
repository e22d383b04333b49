//! Lowers implicit calls: operators, indexing, formatting, and the traits behind `for`, `?` and
//! `.await`. The workspace's implementations are followed, and those of a library that lock.

use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::span::TextRange;
use crate::body::accessors::dereferenced;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::graph::{Op, Place, RawCall};
use crate::body::flow::value_facts::Given;
use crate::syntax::ir::{BinaryOp, UnaryOp};
use crate::types::Ty;

/// A trait of the standard library and its method.
pub(crate) type TraitMethod = (&'static str, &'static str);

pub(super) const INDEX: TraitMethod = ("Index", "index");
const INTO_ITER: TraitMethod = ("IntoIterator", "into_iter");
const NEXT: TraitMethod = ("Iterator", "next");
pub(super) const DISPLAY: TraitMethod = ("Display", "fmt");

impl Builder<'_> {
    /// Emits a call of a trait method on the first operand and returns its result, if the workspace
    /// implements it.
    pub(super) fn run_implicit(
        &mut self,
        method: TraitMethod,
        operands: &[&Value],
        range: TextRange,
    ) -> Option<Value> {
        let (function, self_ty) = self.index.implemented_here(&operands.first()?.ty, method)?;
        Some(self.run_implementation(function, self_ty, operands, range))
    }

    /// Returns the workspace's `from` with which `?` converts the error of `result`, and its self type.
    pub(super) fn error_conversion(&self, result: &Ty) -> Option<(FnId, Ty)> {
        let index = self.index;
        if self.state().id.part > 0 || !self.is_result(result) || self.is_proving() {
            return None;
        }
        let source = result.arg(1);
        let target = index
            .lower(&index.fn_data(FnId(self.function)).def.ret, &self.types)
            .arg(1);
        let own = target
            .head()
            .filter(|id| !index.is_model_type(*id) && !source.is_unknown() && source != target)?;
        let takes_source = |function: &FnId| {
            let data = index.fn_data(*function);
            data.def
                .params
                .first()
                .is_some_and(|param| index.lower(&param.ty, &index.fn_scope(data, None)) == source)
        };
        index
            .impls_of_type(own)
            .filter(|data| data.trait_name().is_some_and(|name| name == "From"))
            .flat_map(|data| data.fns.values().copied())
            .find(takes_source)
            .map(|function| (function, target))
    }

    pub(super) fn run_implementation(
        &mut self,
        function: FnId,
        self_ty: Ty,
        operands: &[&Value],
        range: TextRange,
    ) -> Value {
        let index = self.index;
        let data = index.fn_data(function);
        let callee = BodyId::of(function.0);
        let ty = index.result_type(data, &index.fn_scope(data, Some(&self_ty)), Some(callee));
        if let Some(model) = data.model.acquire.filter(|_| data.is_model) {
            let lock = operands[0].clone().unowned();
            let site = CallSite {
                function,
                through_trait: None,
                name: data.name,
                range,
                receiver: None,
                self_ty: Some(self_ty),
                turbofish: &[],
                args: &[],
                awaiting: false,
                extend_to: None,
            };
            return self.run_acquire(&site, model, &[lock], ty, Place::default());
        }
        let takes_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| !param.by_ref);
        operands
            .iter()
            .skip(usize::from(!takes_self))
            .for_each(|operand| self.consume(operand));

        let call = RawCall {
            span: self.span(range),
            name: data.name,
            path: Some(data.path),
            targets: vec![callee],
            dispatch: Dispatch::Direct,
            is_bounded: false,
            is_open: false,
            branch: None,
            args: operands
                .iter()
                .map(|operand| operand.place.clone())
                .collect(),
            passed: Vec::new(),
            through: None,
            given: Given::default(),
        };
        self.count(call.dispatch, call.span, "");

        let owner = self.owns(&ty).then(|| self.new_temporary());
        let pending = self.returned_future(&call, &ty);
        self.op(Op::Call {
            call: Box::new(call),
            result: owner,
        });
        Value {
            owner,
            pending,
            ..Value::of(ty)
        }
    }

    /// Emits a call of the workspace's `Display` or `Debug` implementation for a value, looking
    /// through pointers and guards.
    pub(super) fn show(&mut self, method: TraitMethod, value: &Value, range: TextRange) {
        let index = self.index;
        let is_own = |at: &Ty| matches!(at, Ty::Adt(id, _) if !index.is_model_type(*id) || index.is_lock(at));
        if let Some(ty) = index.derefs(&value.ty).find(is_own) {
            let place = dereferenced(index, &value.ty, value.place.clone(), 0, |at| *at == ty);
            self.run_implicit(method, &[&Value::of(ty).at(place)], range);
        }
    }

    /// Returns the iterator of a `for` loop, after `into_iter`, if the workspace implements its
    /// `next`.
    pub(super) fn workspace_iterator(&mut self, head: &Value, range: TextRange) -> Option<Value> {
        let own = Value {
            owner: None,
            parts: Vec::new(),
            ..head.clone()
        };
        let iterator = self.run_implicit(INTO_ITER, &[&own], range).unwrap_or(own);
        self.index
            .implemented_here(&iterator.ty, NEXT)
            .map(|_| iterator)
    }

    /// Returns the future that awaiting `value` polls, after a workspace's `into_future`.
    pub(super) fn future_of(&mut self, value: Value, range: TextRange) -> Value {
        self.run_implicit(("IntoFuture", "into_future"), &[&value], range)
            .unwrap_or(value)
    }

    pub(super) fn run_own_poll(&mut self, future: &Value, range: TextRange) {
        if self.index.is_future(future.ty.peeled()) && future.ty.peeled().head().is_some() {
            self.run_implicit(("Future", "poll"), &[&future.clone().unowned()], range);
        }
    }

    pub(super) fn run_next(&mut self, iterator: &Value, range: TextRange) {
        self.run_implicit(NEXT, &[iterator], range);
    }

    /// Lowers the trait call of `left op right` and returns the result.
    pub(super) fn binary_op_call(
        &mut self,
        method: TraitMethod,
        left: &Value,
        right: &Value,
        range: TextRange,
    ) -> Value {
        let is_comparison = matches!(method.0, "PartialEq" | "PartialOrd");
        match self.run_implicit(method, &[left, right], range) {
            Some(value) if !value.ty.is_unknown() => value,
            _ if is_comparison => Value::of(Ty::Scalar),
            _ => Value::of(left.ty.peeled().clone()),
        }
    }
}

pub(super) fn unary_method(op: UnaryOp) -> Option<TraitMethod> {
    match op {
        UnaryOp::Not => Some(("Not", "not")),
        UnaryOp::Neg => Some(("Neg", "neg")),
        UnaryOp::Display => Some(DISPLAY),
        UnaryOp::Debug => Some(("Debug", "fmt")),
        UnaryOp::Yield => None,
    }
}

/// Returns the trait methods of a binary operator and of its compound assignment. `&&` and `||`
/// have none.
pub(super) fn binary_methods(op: BinaryOp) -> Option<(TraitMethod, TraitMethod)> {
    Some(match op {
        BinaryOp::And | BinaryOp::Or => return None,
        BinaryOp::Eq | BinaryOp::Ne => (("PartialEq", "eq"), ("PartialEq", "eq")),
        BinaryOp::Lt | BinaryOp::Le | BinaryOp::Gt | BinaryOp::Ge => {
            (("PartialOrd", "partial_cmp"), ("PartialOrd", "partial_cmp"))
        }
        BinaryOp::Add => (("Add", "add"), ("AddAssign", "add_assign")),
        BinaryOp::Sub => (("Sub", "sub"), ("SubAssign", "sub_assign")),
        BinaryOp::Mul => (("Mul", "mul"), ("MulAssign", "mul_assign")),
        BinaryOp::Div => (("Div", "div"), ("DivAssign", "div_assign")),
        BinaryOp::Rem => (("Rem", "rem"), ("RemAssign", "rem_assign")),
        BinaryOp::BitAnd => (("BitAnd", "bitand"), ("BitAndAssign", "bitand_assign")),
        BinaryOp::BitOr => (("BitOr", "bitor"), ("BitOrAssign", "bitor_assign")),
        BinaryOp::BitXor => (("BitXor", "bitxor"), ("BitXorAssign", "bitxor_assign")),
        BinaryOp::Shl => (("Shl", "shl"), ("ShlAssign", "shl_assign")),
        BinaryOp::Shr => (("Shr", "shr"), ("ShrAssign", "shr_assign")),
    })
}
