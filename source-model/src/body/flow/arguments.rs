//! Lowers the arguments of a declared function, and infers its type arguments from them.

use crate::body::facts::Construct;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::exprs::merged;
use crate::body::flow::graph::Place;
use crate::body::places::element_of;
use crate::project::library_models::FnModel;
use crate::syntax::ir::{ExprKind, Generics, PathRef, Pointer, TypeRef};
use crate::types::Ty;
use crate::types::index::{FnData, Owner};
use crate::types::infer::TypeScope;

impl Builder<'_> {
    /// Records that a function such as `mem::swap` gives new values to its borrowed arguments.
    pub(super) fn replace_arguments(
        &mut self,
        data: &FnData,
        values: &mut [Value],
        scope: &mut TypeScope,
    ) {
        if data.def.self_param.is_none() {
            self.reach_through_guard(data, values, scope);
        }
        for (at, value) in values.iter().enumerate() {
            if at == 0 || matches!(value.ty, Ty::Ref(_)) {
                self.replaced(value, None);
            }
        }
    }

    /// Redirects the first argument of `mem::take(&mut m.lock())` to the guarded data. The guard
    /// itself cannot be meant, because no other guard is passed to replace it.
    fn reach_through_guard(&self, data: &FnData, values: &mut [Value], scope: &mut TypeScope) {
        let [first, others @ ..] = values else { return };
        let is_guard = |value: &Value| self.is_bare_guard(value.ty.peeled());
        if let (true, false, [param]) = (
            is_guard(first),
            others.iter().any(is_guard),
            &*data.def.generics.params,
        ) && let Some(content) = self.index.deref_step(first.ty.peeled())
        {
            scope.bind(&param.name, content.clone());
            *first = Value {
                ty: Ty::reference(content),
                borrowed: None,
                ..first.clone()
            };
        }
    }

    /// Fills in the unknown type arguments of `Self` from the bindings inferred from the call's
    /// arguments.
    pub(super) fn fill_self(&self, data: &FnData, scope: &mut TypeScope) {
        if let (Owner::Impl(id), Some(own @ Ty::Adt(..))) = (data.owner, &scope.self_ty)
            && own.args().iter().any(Ty::is_unknown)
        {
            let bound = self
                .index
                .lower(&self.index.impls[id as usize].def.self_ty, scope);
            let is_open = |ty: &Ty| matches!(ty, Ty::Param(..));
            if !bound.args().iter().any(is_open) {
                scope.self_ty = Some(merged(own.clone(), bound));
            }
        }
    }

    /// Lowers the arguments in order, passing the expected parameter types down to closures.
    pub(super) fn arguments(
        &mut self,
        site: &CallSite<'_>,
        scope: &mut TypeScope,
        generics: &Generics,
    ) -> Vec<Value> {
        let index = self.index;
        let data = index.fn_data(site.function);
        let mut values: Vec<Value> = site.receiver.iter().cloned().collect();
        let takes_self = data.def.self_param.is_some();
        let given_place = if data.model.cyclic {
            self.object_to_build(site.args.first())
        } else {
            self.closure_place(site, data.model)
        };

        // A parameter under a false `cfg` keeps its position.
        let is_aligned =
            values.len() + site.args.len() == data.def.params.len() + usize::from(takes_self);
        for arg in site.args {
            let at = values.len() - usize::from(site.receiver.is_some());
            let Some(arg) = self.compiled(arg) else {
                values.extend(is_aligned.then(Value::unit));
                continue;
            };
            // `Type::method(receiver, ..)`: the first argument is the receiver.
            let param = match (takes_self, site.receiver.is_some()) {
                (true, false) => at.checked_sub(1).and_then(|at| data.def.params.get(at)),
                _ => data.def.params.get(at),
            };
            let is_function = match &arg.kind {
                ExprKind::Path(path) => {
                    data.is_model
                        && !self
                            .env
                            .iter()
                            .any(|scope| scope.contains_key(&path.name()))
                }
                other => matches!(other, ExprKind::Closure(_)),
            };
            let mut value = match param
                .filter(|_| is_function)
                .map(|param| index.lower(bound_of(&param.ty, generics), scope))
            {
                Some(Ty::Callable(expected)) => {
                    self.callable_argument(arg, &expected, &given_place, site)
                }
                _ => self.operand(arg, Construct::Argument, site.range),
            };
            if let Some(param) = param {
                index.unify(&param.ty, &value.ty, scope, generics);
                if matches!(param.ty, TypeRef::Ref(_, Pointer::Mutable))
                    && !data.is_model
                    && value.ty.peeled().args().iter().any(Ty::is_unknown)
                {
                    self.prepare_to_fill(arg, &mut value, &index.lower(&param.ty, scope));
                }
            } else if takes_self && site.receiver.is_none() && at == 0 {
                let own = value.ty.peeled().clone();
                *scope = index.fn_scope(
                    data,
                    site.self_ty
                        .as_ref()
                        .filter(|ty| has_known_args(ty))
                        .or(Some(&own)),
                );
            }
            if !data.is_model {
                self.pass_on_loser(&value, site.range);
            }
            values.push(value);
        }

        values
    }

    /// Returns the location that the first parameter of a closure argument refers to, such as an
    /// element of the receiver for `for_each`.
    fn closure_place(&self, site: &CallSite<'_>, model: FnModel) -> Place {
        let Some(receiver) = &site.receiver else {
            return Place::default();
        };
        if !self.index.fn_data(site.function).is_model {
            return Place::default();
        }
        if model.element {
            element_of(&receiver.place)
        } else {
            receiver.place.clone()
        }
    }

    /// Forgets the type parameters of a library function that no argument has bound, as in `Vec::new()`.
    pub(super) fn close_unbound(&self, scope: &mut TypeScope) {
        for (name, ty) in &mut scope.generics {
            if matches!(ty, Ty::Param(own, bounds) if own == name && bounds.is_empty())
                && self.types.generic(name).is_none()
            {
                *ty = Ty::Unknown("inferred type argument");
            }
        }
    }

    /// Completes the type of the variable that `value` is or borrows.
    pub(super) fn refine_variable(&mut self, value: &Value, ty: &Ty) {
        let is_open = value.ty.peeled().args().iter().any(Ty::is_unknown);
        if let Some(name) = value
            .borrowed
            .filter(|_| is_open)
            .and_then(|slot| self.state().slot_names[slot.0 as usize])
            && let Some(local) = self
                .env
                .iter_mut()
                .rev()
                .find_map(|scope| scope.get_mut(&name))
            && local.value.owner == value.borrowed
        {
            local.value.ty = merged(local.value.ty.clone(), ty.peeled().clone());
        }
    }
}

fn has_known_args(ty: &Ty) -> bool {
    !ty.args().is_empty() && ty.args().iter().all(|arg| !arg.is_unknown())
}

/// Returns the `Fn` bound of a type parameter, whose types earlier arguments may have bound.
fn bound_of<'t>(ty: &'t TypeRef, generics: &'t Generics) -> &'t TypeRef {
    let name = ty.path().and_then(PathRef::ident);
    let params = generics
        .params
        .iter()
        .filter(|param| Some(param.name) == name);
    params
        .flat_map(|param| &param.bounds)
        .find(|bound| matches!(bound, TypeRef::Fn { .. }))
        .unwrap_or(ty)
}
