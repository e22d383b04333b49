//! Lowers implicit calls: operators, indexing, formatting, and the traits behind `for`, `?` and
//! `.await`. The workspace's implementations are followed, and those of a library that lock.

use crate::base::derivable::Derivable;
use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::base::span::TextRange;
use crate::body::accessors::dereferenced;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::closures::run_of;
use crate::body::flow::graph::{Op, Place, RawCall};
use crate::body::flow::value_facts::Given;
use crate::body::places::element_of;
use crate::syntax::ir::{BinaryOp, UnaryOp};
use crate::types::Ty;
use crate::types::derived::Step;

/// A trait of the standard library and its method.
pub(crate) type TraitMethod = (&'static str, &'static str);

pub(super) const INDEX: TraitMethod = ("Index", "index");
const INTO_ITER: TraitMethod = ("IntoIterator", "into_iter");
const NEXT: TraitMethod = ("Iterator", "next");
const DISPLAY: TraitMethod = ("Display", "fmt");

impl Builder<'_> {
    /// Emits a call of a trait method on the first operand and returns its result, if the workspace
    /// implements it.
    pub(super) fn run_implicit(
        &mut self,
        method: TraitMethod,
        operands: &[&Value],
        range: TextRange,
    ) -> Option<Value> {
        let first = operands.first()?;
        let Some((function, self_ty)) = self.index.implemented_here(&first.ty, method) else {
            self.run_on_parts(Derivable::named(method.0)?, &first.ty, &first.place, range);
            return None;
        };
        Some(self.run_implementation(function, self_ty, operands, range))
    }

    /// Emits the calls that a library function makes by its `#[calls(..)]`.
    pub(super) fn run_trait_methods(&mut self, site: &CallSite<'_>, values: &[Value], result: &Ty) {
        let Some(called) = self.index.fn_data(site.function).model.calls else {
            return;
        };
        let place = values.first().map(|first| &first.place);
        match (called, &site.self_ty, place) {
            (Derivable::Default, ..) => {
                self.run_on_parts(called, result.peeled(), &Place::default(), site.range)
            }
            (Derivable::Clone, _, Some(place)) => {
                self.run_on_parts(called, result, place, site.range)
            }
            (_, Some(own), Some(place)) => {
                let item = match own.peeled() {
                    Ty::Slice(item) => Ty::clone(item),
                    own => own.arg(0),
                };
                self.run_on_parts(called, &item, &element_of(place), site.range);
            }
            _ => {}
        }
    }

    /// Emits the calls that the method of `called` makes on the parts of a value.
    fn run_on_parts(&mut self, called: Derivable, ty: &Ty, place: &Place, range: TextRange) {
        if self.is_proving() {
            return;
        }
        // These calls are not in the source, so neither the coverage nor the typed body has them.
        let (n_calls, inference) = (self.tally.n_calls_resolved, self.inference.take());
        for reached in self.index.reached_by(called, ty) {
            let place = reached
                .path
                .iter()
                .fold(place.clone(), |place, step| match step {
                    Step::Field(owner, name) => self.field_place(&place, Some(*owner), name),
                    Step::Element => element_of(&place),
                });
            let part = Value::of(reached.self_ty.clone()).at(place);
            self.run_implementation(reached.function, reached.self_ty, &[&part], range);
        }
        (self.tally.n_calls_resolved, self.inference) = (n_calls, inference);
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
        } else if method != DISPLAY {
            self.run_on_parts(Derivable::Debug, &value.ty, &value.place, range);
        }
    }

    /// Emits the calls behind a method that a derive or a blanket implementation provides.
    pub(super) fn run_provided(&mut self, receiver: &Value, method: &str, range: TextRange) {
        match method {
            "to_string" => self.show(DISPLAY, receiver, range),
            // The clone of a reference is the same reference.
            "clone" if matches!(&receiver.ty, Ty::Ref(inner) if matches!(**inner, Ty::Ref(_))) => {}
            "clone" => self.run_on_parts(
                Derivable::Clone,
                receiver.ty.peeled(),
                &receiver.place,
                range,
            ),
            _ => {}
        }
    }

    /// Emits the call with which `write!` passes its text to a writer of the workspace.
    pub(super) fn write_to(&mut self, writer: &Value, range: TextRange) {
        ["write_fmt", "write_all", "write", "write_str"]
            .into_iter()
            .find_map(|method| self.run_implicit(("Write", method), &[writer], range));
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

    /// Returns the call of an iterator's `next`, if the workspace implements it.
    pub(super) fn own_next(&self, iterator: &Value) -> Option<RawCall> {
        let (function, _) = self
            .index
            .implemented_here(&iterator.ty, NEXT)
            .filter(|_| !self.is_proving())?;
        let data = self.index.fn_data(function);
        Some(RawCall {
            name: data.name,
            path: Some(data.path),
            ..run_of(
                BodyId::of(function.0),
                self.state().span,
                vec![iterator.place.clone()],
            )
        })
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
