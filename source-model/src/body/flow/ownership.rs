//! Decides which types can own a guard, a future or a task handle.

use crate::base::ids::{TypeId, position};
use crate::base::locks::{BodyId, LockFamily};
use crate::base::span::{Span, TextRange};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::graph::{Op, RawCall, Resource, SlotId};
use crate::project::library_models::{FnModel, GuardModel};
use crate::syntax::ir::TypeRef;
use crate::types::Ty;
use crate::types::drops::Glue;
use crate::types::index::{ModuleId, Owner, Shape};
use crate::types::infer::TypeScope;
use crate::types::primitives::Primitive;

impl Builder<'_> {
    /// Moves the guards, futures and handles in `values` into a new temporary of type `ty`. Those
    /// that the type cannot own are consumed.
    pub(super) fn gather(&mut self, values: &[Value], ty: &Ty) -> Option<SlotId> {
        let any = values.iter().any(Value::may_own);
        if !any || !self.owns(ty) {
            values.iter().for_each(|value| self.consume(value));
            return None;
        }
        let slot = self.new_temporary();
        for value in values {
            if self.can_keep(ty, value) {
                self.move_to(value, slot)
            } else {
                self.consume(value)
            }
        }
        Some(slot)
    }

    /// Returns `true` if a value of type `result` can take over what `value` owns. A guard needs a
    /// type that may contain guards. A future stored in a struct is not tracked further, and counts
    /// as consumed.
    pub(super) fn can_keep(&self, result: &Ty, value: &Value) -> bool {
        let is_known = !self.owns_at(&value.ty, 0) || self.owns_at(result, 0);
        is_known && (self.guard_model(&value.ty).is_none() || self.index.may_hold_guard(result))
    }

    /// Returns `true` if a value of the type can own a guard, a future, a task handle or a value
    /// with a `Drop` implementation.
    pub(crate) fn owns(&self, ty: &Ty) -> bool {
        self.owns_at(ty, 0) || !self.index.drops.of_type(self.index, ty).is_empty()
    }

    /// Starts tracking a newly constructed value, if dropping it runs `Drop` implementations.
    pub(crate) fn made(&mut self, value: Value, range: TextRange) -> Value {
        let mut glue = self.index.drops.of_type(self.index, &value.ty);
        if glue.is_empty() {
            return value;
        }

        // A `Drop` implementation is there to drop such fields.
        self.set_manual(&value, false);
        let mut value = value;
        let slot = value.owner.unwrap_or_else(|| self.new_temporary());
        if value.owner.is_none() {
            // The fields are tracked separately. The value's own `Drop` runs before those of its
            // fields, so its entry comes first.
            let whole = Value {
                owner: Some(slot),
                ..Value::of(value.ty.clone())
            };
            value.parts.insert(0, ("..".into(), whole));
        }

        for glue in &mut glue {
            glue.present = self.is_own(*glue, &value.ty);
        }
        self.make_resource(
            Resource::Value {
                glue,
                out_of: Vec::new(),
                made: self.span(range),
            },
            slot,
        );
        value
    }

    /// Returns `true` if `glue` is the type's own `Drop` implementation and not that of a field.
    pub(super) fn is_own(&self, glue: Glue, ty: &Ty) -> bool {
        let Ty::Adt(id, _) = ty else { return false };
        let owner = self.index.fn_data(glue.function).owner;
        matches!(owner, Owner::Impl(at) if self.index.impls[at as usize].self_type == Some(*id))
    }

    /// Starts tracking a value that was created elsewhere. Dropping it is assumed to run every
    /// `Drop` implementation that its type can contain.
    pub(crate) fn make_value(&mut self, ty: &Ty, slot: SlotId, made: Span) {
        let mut glue = self.index.drops.of_type(self.index, ty);
        glue.iter_mut().for_each(|glue| glue.present = true);
        self.make_resource(
            Resource::Value {
                glue,
                out_of: Vec::new(),
                made,
            },
            slot,
        );
    }

    pub(super) fn make_resource(&mut self, resource: Resource, slot: SlotId) {
        if !resource.glue().is_empty() {
            let resource = self.new_resource(resource);
            self.op(Op::Make { resource, slot });
        }
    }

    /// Returns the `Drop` implementations that may run when a call's result is dropped. Values that
    /// move in through the arguments are tracked separately.
    ///
    /// For a workspace function, the callee's body decides. A library function is assumed to return
    /// what its closures return, or what its reference arguments point to. A clone of an `Arc` is
    /// not the last reference, so it drops nothing.
    pub(super) fn result_glue(
        &self,
        site: &CallSite<'_>,
        call: &RawCall,
        values: &[Value],
        ty: &Ty,
    ) -> Resource {
        let mut glue = self.index.drops.of_type(self.index, ty);
        let data = self.index.fn_data(site.function);
        let made = call.span;
        if glue.is_empty() || !data.is_model {
            return Resource::Value {
                glue,
                out_of: call.targets.clone(),
                made,
            };
        }

        let runnable = values.iter().filter_map(|value| self.runnable(value));
        let out_of: Vec<BodyId> = runnable.flat_map(|runnable| runnable.bodies()).collect();
        // `insert` returns the key's previous value, which is usually none. `map(f)` returns the
        // result of `f`.
        let gives_back =
            (!data.model.put || data.model.take) && (!data.model.yields || out_of.is_empty());
        let lends_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.by_ref);

        for (at, value) in values.iter().enumerate().filter(|_| gives_back) {
            let borrowed = match &site.self_ty {
                // Use the target of the guard or pointer, not the receiver itself.
                Some(own) if at == 0 && lends_self && site.receiver.is_some() => {
                    Ty::reference(own.peeled().clone())
                }
                _ if at == 0 && lends_self => Ty::reference(value.ty.clone()),
                _ => value.ty.clone(),
            };
            let behind = self.index.drops.behind(self.index, &borrowed);
            for glue in &mut glue {
                let source = behind.iter().find(|known| known.function == glue.function);
                glue.present |= source
                    .is_some_and(|known| !(is_clone(&site.name) && (known.shared || glue.shared)));
            }
        }

        Resource::Value { glue, out_of, made }
    }

    /// Emits the drop of elements that other code stored, for calls such as `list.clear()` and
    /// `list.retain(..)`.
    pub(super) fn drop_content(&mut self, site: &CallSite<'_>, values: &[Value], made: Span) {
        let data = self.index.fn_data(site.function);
        let lends_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.by_ref);
        if let (true, Some(own), [first, ..]) = (lends_self, &site.self_ty, values)
            && first.borrowed.is_none()
        {
            self.drop_old(&Value::of(own.clone()), made);
        }
    }

    /// Emits the drop of an overwritten or cleared value that other code stored.
    pub(super) fn drop_old(&mut self, old: &Value, made: Span) {
        let mut glue = self.index.drops.of_type(self.index, old.ty.peeled());
        if !glue.is_empty() {
            glue.iter_mut().for_each(|glue| glue.present = true);
            let resource = self.new_resource(Resource::Value {
                glue,
                out_of: Vec::new(),
                made,
            });
            self.op(Op::DropOld {
                resource,
                place: old.place.path.clone().map(Box::new),
            });
        }
    }

    /// Returns `true` if the call yields a value that this function has not tracked so far.
    /// Examples are `self.step.take()`, whose value other code stored, and `weak.upgrade()`, whose
    /// result may become the last reference.
    pub(super) fn yields_untracked(&self, model: FnModel, values: &[Value]) -> bool {
        let Some(first) = values.first() else {
            return false;
        };
        let is_weak =
            matches!(first.ty.peeled(), Ty::Adt(id, _) if self.index.well_known.lends(*id));
        is_weak || (model.take && first.borrowed.is_none() && !first.may_own())
    }

    /// Records that the original of a `clone` call is no longer the only owner of its shared
    /// contents.
    pub(super) fn note_clone(&mut self, site: &CallSite<'_>, values: &[Value]) {
        let Some(first) = values.first().filter(|_| is_clone(&site.name)) else {
            return;
        };
        let is_shared =
            matches!(first.ty.peeled(), Ty::Adt(id, _) if self.index.well_known.shares(*id));
        let slots = first.borrowed.into_iter().chain(first.slots());
        slots
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|slot| self.op(Op::Cloned { slot, is_shared }));
    }

    pub(super) fn owns_at(&self, ty: &Ty, depth: u32) -> bool {
        if depth > 8 {
            return false;
        }
        match ty {
            Ty::Future(_) | Ty::Callable(_) | Ty::Dyn(_) => true,
            Ty::Slice(item) => self.carries_guard(item),
            Ty::Tuple(parts) => parts.iter().any(|part| self.owns_at(part, depth + 1)),
            Ty::Adt(id, args) => {
                let data = self.index.type_data(*id);
                if data.model.guard.is_some() || data.model.handle {
                    return true;
                }
                if self.index.is_model_type(*id) {
                    return data
                        .model
                        .family
                        .is_none_or(|family| family == LockFamily::Cell && self.carries_guard(ty))
                        && args.iter().any(|arg| self.owns_at(arg, depth + 1));
                }
                self.index.holds_guard(*id)
                    || (self.carries_guard(ty) && self.has_owning_field(*id, ty, depth))
            }
            Ty::Outside(_, args) => args.iter().any(|arg| self.owns_at(arg, depth + 1)),
            _ => false,
        }
    }

    /// Returns `true` if a generic workspace type owns a guard with the type arguments in `ty`.
    fn has_owning_field(&self, id: TypeId, ty: &Ty, depth: u32) -> bool {
        let variants: Vec<Option<u32>> = match &self.index.type_data(id).shape {
            Shape::Struct(_) => vec![None],
            Shape::Enum(def) => (0..def.variants.len())
                .map(|at| Some(position(at)))
                .collect(),
        };
        let mut fields = variants
            .into_iter()
            .flat_map(|variant| self.fields_of(id, variant, ty));
        fields.any(|(_, field)| self.carries_guard(&field) && self.owns_at(&field, depth + 1))
    }

    /// Returns `true` if a written type is or contains a guard.
    pub(super) fn names_guard(&self, module: ModuleId, ty: &TypeRef, depth: u32) -> bool {
        match ty {
            TypeRef::Path(path) => {
                let is_guard = self.index.type_of_path(module, path, 0).is_some_and(|id| {
                    let model = self.index.type_data(id).model;
                    model.guard.is_some() || self.index.holds_guard(id)
                });
                let args = path.args();
                is_guard
                    || (depth < 4
                        && args
                            .iter()
                            .any(|arg| self.names_guard(module, arg, depth + 1)))
            }
            TypeRef::Tuple(parts) => parts
                .iter()
                .any(|part| self.names_guard(module, part, depth + 1)),
            _ => false,
        }
    }

    /// Returns `true` if the type is a guard itself, not wrapped in an `Option` or `Result`.
    pub(crate) fn is_bare_guard(&self, ty: &Ty) -> bool {
        self.index.is_guard(ty)
    }

    /// Returns `true` if every value of the type owns a guard.
    pub(super) fn surely_owns(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Tuple(parts) => parts.iter().any(|part| self.surely_owns(part)),
            Ty::Adt(id, _) if !self.index.is_model_type(*id) && !self.is_bare_guard(ty) => {
                let data = self.index.type_data(*id);
                let is_guard = |ty: &TypeRef| {
                    let TypeRef::Path(path) = ty else {
                        return false;
                    };
                    let found = self.index.type_of_path(data.module, path, 0);
                    found.is_some_and(|id| self.index.type_data(id).model.guard.is_some())
                };
                matches!(data.shape, Shape::Struct(_))
                    && data.fields().any(|field| is_guard(&field.ty))
            }
            other => self.is_bare_guard(other),
        }
    }

    pub(super) fn guard_model(&self, ty: &Ty) -> Option<GuardModel> {
        match ty {
            Ty::Adt(id, args) => {
                let own = self.index.type_data(*id).model.guard;
                own.or_else(|| args.iter().find_map(|arg| self.guard_model(arg)))
            }
            Ty::Tuple(parts) => parts.iter().find_map(|part| self.guard_model(part)),
            Ty::Slice(item) => self.guard_model(item),
            _ => None,
        }
    }

    /// Returns `true` if the type has a guard in it, or in what it yields when it is called or polled.
    pub(super) fn carries_guard(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, _) if self.index.holds_guard(*id) => true,
            Ty::Adt(_, parts) | Ty::Tuple(parts) => {
                self.is_bare_guard(ty) || parts.iter().any(|part| self.carries_guard(part))
            }
            Ty::Slice(item) => self.carries_guard(item),
            Ty::Callable(callable) => {
                self.carries_guard(&callable.ret)
                    || callable
                        .body
                        .is_some_and(|body| self.has_captured_guard(body))
            }
            Ty::Future(future) => self.carries_guard(&future.output),
            _ => false,
        }
    }

    pub(super) fn is_handle(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, args) => {
                self.index.type_data(*id).model.handle || args.iter().any(|arg| self.is_handle(arg))
            }
            _ => false,
        }
    }

    /// Returns `true` for a `RefCell`, or a struct with one as a direct field. A clone of such a
    /// value has a cell of its own.
    pub(super) fn contains_cell(&self, ty: &Ty) -> bool {
        let is_cell = |ty: &Ty| matches!(ty, Ty::Adt(id, _) if self.index.type_data(*id).model.family == Some(LockFamily::Cell));
        let Ty::Adt(id, _) = ty else { return false };
        is_cell(ty)
            || self
                .fields_of(*id, None, ty)
                .into_iter()
                .any(|(_, field)| is_cell(&field))
    }

    pub(super) fn is_box(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if self.index.type_data(*id).path == "std::boxed::Box")
    }

    pub(super) fn is_never_dropped(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if self.index.type_data(*id).path == "std::mem::ManuallyDrop")
    }

    pub(super) fn is_optional(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if *id == self.index.well_known.option)
    }

    pub(super) fn is_result(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, args) if *id == self.index.well_known.result && args.len() == 2)
    }

    /// Returns `true` for a `Result` with a `PoisonError` or `TryLockError`, whose error also holds
    /// the guard.
    pub(super) fn is_lock_result(&self, ty: &Ty) -> bool {
        let is_error = |ty: &Ty| match ty {
            Ty::Adt(id, _) => {
                matches!(
                    &*self.index.type_data(*id).path,
                    "std::sync::PoisonError" | "std::sync::TryLockError"
                )
            }
            _ => false,
        };
        matches!(ty, Ty::Adt(id, args) if *id == self.index.well_known.result && args.get(1).is_some_and(is_error))
    }

    /// Returns `true` if what the argument `value` owns may end up in the call's result. For
    /// guards, both types must be able to hold the same guard type. Other values with a `Drop`
    /// implementation always qualify.
    pub(super) fn may_flow_to_result(&self, value: &Value, result: &Ty) -> bool {
        let (mut given, mut returned) = (Vec::new(), Vec::new());
        // A workspace type that stores a guard may store it in any field.
        let is_known =
            self.guard_types(&value.ty, &mut given) && self.guard_types(result, &mut returned);
        let is_value =
            given.is_empty() && !self.index.drops.of_type(self.index, &value.ty).is_empty();
        !is_known || is_value || given.iter().any(|guard| returned.contains(guard))
    }

    /// Returns `true` if a guard, future or handle owned by `whole` may be inside its field or
    /// element `part`. `has_part` tests whether a type contains the part directly, without `Deref`.
    /// The data behind a guard does not contain the guard itself.
    pub(super) fn may_be_in_part(
        &self,
        part: &Ty,
        whole: &Ty,
        has_part: impl Fn(&Ty) -> bool,
    ) -> bool {
        if self.is_bare_guard(whole.peeled()) {
            return false;
        }
        if !self.owns_at(whole.peeled(), 0) {
            return true;
        }
        let holder = self
            .index
            .derefs(whole)
            .find(|at| !matches!(at, Ty::Ref(_)) && !self.is_box(at));
        let mut guards = Vec::new();
        self.guard_types(part, &mut guards);
        !guards.is_empty()
            || (self.owns_at(part, 0) && holder.is_none_or(|holder| has_part(&holder)))
    }

    /// Returns `true` if no value of the type owns a guard.
    pub(super) fn holds_no_guard(&self, ty: &Ty) -> bool {
        let mut guards = Vec::new();
        self.guard_types(ty, &mut guards) && guards.is_empty()
    }

    /// Returns `true` if the type is fully known, and contains no future, closure or workspace
    /// `Drop` implementation. It can then own nothing but guards.
    pub(super) fn is_only_guards(&self, ty: &Ty) -> bool {
        self.guard_types(ty, &mut Vec::new()) && self.index.drops.of_type(self.index, ty).is_empty()
    }

    /// Returns `true` for the end of a channel, and for a struct that names guards only there. The
    /// permits in its messages are not its own.
    fn has_guards_only_in_messages(&self, ty: &Ty, depth: u32) -> bool {
        let Ty::Adt(id, args) = ty else { return false };
        let data = self.index.type_data(*id);
        if self.index.is_model_type(*id) {
            return matches!(
                self.index.primitives.get(id.0 as usize),
                Some(Some(Primitive::Sender | Primitive::Receiver))
            );
        }
        depth < 2
            && args.is_empty()
            && self.index.holds_guard(*id)
            && data.fields().all(|field| {
                let ty = self
                    .index
                    .lower(&field.ty, &TypeScope::of_module(data.module));
                !self.owns_at(&ty, 0) || self.has_guards_only_in_messages(&ty, depth + 1)
            })
    }

    /// Collects the guard types contained in `ty`. Returns `false` if the list may be incomplete.
    fn guard_types(&self, ty: &Ty, into: &mut Vec<TypeId>) -> bool {
        match ty {
            Ty::Adt(id, _) if self.is_bare_guard(ty) => {
                into.push(*id);
                true
            }
            Ty::Adt(..) if !self.is_proving() && self.has_guards_only_in_messages(ty, 0) => true,
            // A shared object is seldom made to carry a guard under a trait's name.
            Ty::Adt(id, args)
                if !self.is_proving()
                    && self.index.well_known.shares(*id)
                    && matches!(args[..], [Ty::Dyn(_), ..]) =>
            {
                true
            }
            Ty::Adt(id, args) if self.index.is_model_type(*id) || !self.index.holds_guard(*id) => {
                args.iter().all(|arg| self.guard_types(arg, into))
            }
            Ty::Tuple(parts) => parts.iter().all(|part| self.guard_types(part, into)),
            Ty::Slice(item) => self.guard_types(item, into),
            // A foreign type is taken to hold only the guards that its arguments name.
            Ty::Outside(_, args) if !self.is_proving() => {
                args.iter().for_each(|arg| _ = self.guard_types(arg, into));
                true
            }
            Ty::Dyn(bounds) if !self.is_proving() => {
                bounds.iter().any(|bound| bound.path == "std::error::Error")
            }
            Ty::Scalar | Ty::Str | Ty::Ref(_) | Ty::Never => true,
            _ => false,
        }
    }
}

/// Returns `true` if a method of this name returns a copy and leaves the original in place.
fn is_clone(name: &str) -> bool {
    matches!(name, "clone" | "cloned" | "copied" | "to_owned")
}
