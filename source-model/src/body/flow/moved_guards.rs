//! Guards that are passed by value. The callee holds such a guard until it drops it.

use crate::base::ids::position;
use crate::body::accessors::read_any_body;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::graph::{Op, Resource, SlotId};
use crate::syntax::ir::{Block, Expr, ExprKind, Name};
use crate::syntax::walk::{descendants, in_block};
use crate::types::index::{FnData, Owner, Shape};
use crate::types::{CallableTy, Ty};

impl Builder<'_> {
    /// Returns `true` if a parameter of this type is treated as a guard that the function may
    /// release. The type must be a guard, a tuple or struct with one guard, or a generic type with
    /// no bounds other than `Deref` and `DerefMut`.
    pub(super) fn tracks_as_guard(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Param(_, bounds) | Ty::Dyn(bounds) => bounds.iter().all(|bound| {
                let name = bound.path.rsplit("::").next();
                matches!(name, Some("Deref" | "DerefMut"))
            }),
            _ => self.is_one_guard(ty),
        }
    }

    /// Tracks the guards in a parameter that is an `Option` or list of them, up to its first use.
    /// Later code may know that the `Option` is empty, as in `held.unwrap_or_else(|| m.lock())`.
    pub(super) fn track_optional_guard(&mut self, data: &FnData, param: u32, name: Name, ty: &Ty) {
        if self.is_optional_guard(ty) && !data.is_async {
            let slot = self.slot_until_used(name, 0);
            let resource = self.new_resource(Resource::Given { param });
            self.op(Op::Make { resource, slot });
        }
    }

    fn is_optional_guard(&self, ty: &Ty) -> bool {
        ty.args()
            .first()
            .is_some_and(|content| self.is_bare_guard(content))
            && (self.is_optional(ty)
                || !self.is_proving() && self.owns_at(ty, 0) && self.index.element(ty) == ty.arg(0))
    }

    /// Returns `true` for a struct of the workspace that owns one guard and nothing else to track.
    pub(super) fn is_guard_holder(&self, ty: &Ty) -> bool {
        let Ty::Adt(id, _) = ty else { return false };
        self.index.holds_guard(*id)
            && !self.is_proving()
            && self.has_one_guard(self.fields_of(*id, None, ty).iter().map(|(_, field)| field))
    }

    fn is_one_guard(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Tuple(parts) => self.has_one_guard(parts.iter()),
            _ => self.is_bare_guard(ty) || self.is_guard_holder(ty),
        }
    }

    fn has_one_guard<'t>(&self, parts: impl Iterator<Item = &'t Ty>) -> bool {
        let mut owners = parts.filter(|part| self.owns(part));
        owners.next().is_some_and(|only| self.is_bare_guard(only)) && owners.next().is_none()
    }

    /// Moves each guard argument into a temporary that holds it during the call. This applies to
    /// workspace functions whose result cannot hold a guard. Returns the position and the temporary
    /// of each such argument.
    pub(super) fn move_guards_into_call(
        &mut self,
        data: &FnData,
        values: &mut [Value],
        result: &Ty,
    ) -> Vec<(u32, SlotId)> {
        if data.is_model || !self.holds_no_guard(result) {
            return Vec::new();
        }

        let mut moved = Vec::new();
        let first = usize::from(data.def.self_param.is_some());
        for (at, value) in values.iter_mut().enumerate() {
            if !value.may_own()
                || !(self.is_one_guard(&value.ty)
                    || self.is_optional_guard(&value.ty) && !data.is_async)
            {
                continue;
            }
            let scope = self.index.fn_scope(data, None);
            let declared = at.checked_sub(first).and_then(|at| data.def.params.get(at));
            let declared = declared.map(|param| self.index.lower(&param.ty, &scope));
            let is_own_receiver = at < first
                && data
                    .def
                    .self_param
                    .as_ref()
                    .is_some_and(|param| !param.by_ref)
                && scope
                    .self_ty
                    .as_ref()
                    .is_some_and(|own| self.is_guard_holder(own));
            if is_own_receiver
                || declared
                    .is_some_and(|ty| self.tracks_as_guard(&ty) || self.is_optional_guard(&ty))
            {
                let slot = self.new_temporary();
                self.move_to(value, slot);
                *value = value.clone().unowned();
                moved.push((position(at), slot));
            }
        }
        moved
    }

    /// Returns the arguments whose guards may reach the result of a workspace function. A function
    /// from one variant of an enum to another may drop the guards on its way.
    pub(super) fn through_transition(
        &mut self,
        data: &FnData,
        mut values: Vec<Value>,
        result: &Ty,
    ) -> Vec<Value> {
        let is_enum = |ty: &Ty| matches!(ty, Ty::Adt(id, _) if matches!(self.index.type_data(*id).shape, Shape::Enum(_)));
        if data.is_model || self.is_proving() || !is_enum(result) {
            return values;
        }
        let is_state =
            |value: &Value| value.may_own() && is_enum(&value.ty) && self.carries_guard(&value.ty);
        let states = Vec::from_iter((0..values.len()).filter(|at| is_state(&values[*at])));
        if states.is_empty() {
            return values;
        }

        // An implementation may replace the body of a trait's method.
        let body =
            read_any_body(self.index, data).filter(|_| !matches!(data.owner, Owner::Trait(_)));
        let results = body.as_ref().map(results_of).unwrap_or_default();
        let all = |test: &dyn Fn(&Expr) -> bool| {
            !results.is_empty() && results.iter().all(|result| result.is_some_and(test))
        };
        // Only a path of one lower-case segment names a variable.
        let is_item = |result: &Expr| {
            let is_variable = |name: Name| !name.starts_with(char::is_uppercase);
            result.path().is_some() && !result.ident().is_some_and(is_variable)
        };
        let is_untouched = body.as_ref().is_some_and(|body| body.stmts.is_empty())
            && body
                .iter()
                .flat_map(|body| &body.tail)
                .all(|tail| tail.ident().is_some());
        for at in states {
            if all(&is_item) {
                self.consume(&values[at]);
                values[at] = values[at].clone().unowned();
            } else if !is_untouched {
                for slot in values[at].slots() {
                    self.op(Op::Doubt { slot });
                }
            }
        }
        values
    }

    /// Passes each guard argument to the closure argument that takes its type, as in `lock.map(f)`.
    /// Returns those that stay held until a workspace function returns.
    pub(super) fn pass_to_callbacks(&mut self, data: &FnData, values: &mut [Value]) -> Vec<Value> {
        let mut kept = Vec::new();
        let [
            others @ ..,
            last @ Value {
                ty: Ty::Callable(_),
                ..
            },
        ] = values
        else {
            return kept;
        };
        let Some(closure) = self
            .callable(&last.ty)
            .filter(|closure| closure.body.is_some_and(|body| body.part > 0) && !data.is_async)
        else {
            return kept;
        };
        for (at, param) in closure.params.iter().enumerate() {
            let fits = |value: &&mut Value| {
                if data.is_model {
                    data.model.yields && value.ty.args().first() == Some(param)
                } else {
                    value.ty == *param
                        && !data
                            .def
                            .params
                            .iter()
                            .any(|own| self.names_guard(data.module, &own.ty, 0))
                }
            };
            if self.carries_guard(param)
                && let Some(value) = others.iter_mut().find(fits)
                && !self.pass_to_closure(value, &closure, at)
                && !data.is_model
                && !self.carries_guard(&closure.ret)
            {
                kept.push(std::mem::replace(value, value.clone().unowned()));
            }
        }
        // A closure that moves its captures holds their guards itself.
        if !data.is_model
            && self.carries_guard(&closure.ret)
            && self.calls_argument(data, others.len())
        {
            self.consume_if_once(last);
        }
        kept
    }

    /// Gives up the arguments of a call of a value. Returns those that a closure holds to its end.
    pub(super) fn pass_arguments<'v>(
        &mut self,
        values: &'v [Value],
        callee: Option<&CallableTy>,
    ) -> Vec<&'v Value> {
        let mut kept = Vec::new();
        for (at, value) in values.iter().enumerate() {
            match callee.filter(|closure| closure.body.is_some_and(|body| body.part > 0)) {
                Some(closure)
                    if closure
                        .params
                        .get(at)
                        .is_some_and(|ty| self.carries_guard(ty))
                        && !self.pass_to_closure(value, closure, at) =>
                {
                    kept.push(value)
                }
                _ => self.consume(value),
            }
        }
        kept
    }

    /// Takes the arguments that the callee does nothing with but drop.
    pub(super) fn take_unused(&mut self, data: &FnData, values: &mut [Value]) -> Vec<Value> {
        let unused = values
            .iter_mut()
            .skip(usize::from(data.def.self_param.is_some()))
            .zip(&data.def.params)
            .filter(|(_, param)| {
                param.is_unused
                    && !data.is_model
                    && !data.is_async
                    && !matches!(data.owner, Owner::Trait(_))
            });
        unused
            .map(|(value, _)| {
                self.lend(value);
                std::mem::replace(value, value.clone().unowned())
            })
            .collect()
    }

    /// Moves the guards among the arguments of an `async fn` into its future, which holds them
    /// until it is polled or dropped.
    pub(super) fn move_guards_into_future(&mut self, guards: &[Value], future: &Value) {
        let Some(slot) = future.owner else {
            return guards.iter().for_each(|guard| self.consume(guard));
        };
        guards.iter().for_each(|guard| self.move_to(guard, slot));
    }

    /// Releases the guards that `move_guards_into_call` set aside, once the call has returned.
    pub(super) fn release_moved_guards(&mut self, moved: &[(u32, SlotId)]) {
        for (_, slot) in moved {
            self.op(Op::Consume { slot: *slot });
        }
    }
}

/// Returns the expressions that a function may return, with `None` for one that is not written.
fn results_of(body: &Block) -> Vec<Option<&Expr>> {
    let returned = descendants(in_block(body)).filter_map(|expr| match &expr.kind {
        ExprKind::Return(value) => Some(value.as_deref()),
        ExprKind::Try(_) | ExprKind::Macro(_) => Some(None),
        _ => None,
    });
    let mut open = Vec::from_iter(returned.chain([body.tail.as_deref()]));
    let mut results = Vec::new();
    while let Some(result) = open.pop() {
        match result.map(|result| &result.kind) {
            Some(ExprKind::Block { block, label: None }) => open.push(block.tail.as_deref()),
            Some(ExprKind::If {
                then, otherwise, ..
            }) => open.extend([then.tail.as_deref(), otherwise.as_deref()]),
            Some(ExprKind::Match { arms, .. }) => {
                open.extend(arms.iter().map(|arm| Some(&arm.body)))
            }
            _ => results.push(result),
        }
    }
    results
}
