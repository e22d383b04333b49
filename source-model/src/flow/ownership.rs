//! Which types can own a guard, a future or a task handle.

use crate::drops::Glue;
use crate::flow::build::{Builder, Value};
use crate::flow::calls::Site;
use crate::flow::graph::{Op, RawCall, SlotId, Token};
use crate::index::{ModuleId, Owner, Shape, position};
use crate::ir::TypeRef;
use crate::locks::BodyId;
use crate::models::{FnModel, GuardModel};
use crate::span::{Span, TextRange};
use crate::types::{Ty, TypeId};

impl Builder<'_> {
    /// Moves what values own into one result, if its type can own it; else it is handed over.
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

    /// Whether a result can hold what a value owns: a guard only where its type may have one. What becomes of a future in a
    /// struct is not followed: somebody has it from here on.
    pub(super) fn can_keep(&self, result: &Ty, value: &Value) -> bool {
        let is_known = !self.owns_at(&value.ty, 0) || self.owns_at(result, 0);
        is_known && (self.guard_model(&value.ty).is_none() || self.index.may_hold_guard(result))
    }

    /// Whether a value of the type can own a guard, a future or a task handle.
    pub(crate) fn owns(&self, ty: &Ty) -> bool {
        self.owns_at(ty, 0) || !self.index.drops.of_type(self.index, ty).is_empty()
    }

    /// A value that was made here and runs `Drop` implementations when it goes.
    pub(crate) fn made(&mut self, value: Value, range: TextRange) -> Value {
        let mut glue = self.index.drops.of_type(self.index, &value.ty);
        if glue.is_empty() {
            return value;
        }
        let mut value = value;
        let slot = value.owner.unwrap_or_else(|| self.new_temporary());
        if value.owner.is_none() {
            // Its parts are known apart. What runs when the whole goes runs before theirs.
            let whole = Value {
                owner: Some(slot),
                ..Value::of(value.ty.clone())
            };
            value.parts.insert(0, ("..".into(), whole));
        }
        for glue in &mut glue {
            glue.present = self.is_own(*glue, &value.ty);
        }
        self.make_token(
            Token::Value {
                glue,
                out_of: Vec::new(),
                made: self.span(range),
            },
            slot,
        );
        value
    }

    /// Whether it is the type's own `Drop`, and not that of something in it.
    pub(super) fn is_own(&self, glue: Glue, ty: &Ty) -> bool {
        let Ty::Adt(id, _) = ty else { return false };
        let owner = self.index.fn_data(glue.function).owner;
        matches!(owner, Owner::Impl(at) if self.index.impls[at as usize].self_type == Some(*id))
    }

    /// A value that came from elsewhere, with all that its type may hold.
    pub(crate) fn make_value(&mut self, ty: &Ty, slot: SlotId, made: Span) {
        let mut glue = self.index.drops.of_type(self.index, ty);
        glue.iter_mut().for_each(|glue| glue.present = true);
        self.make_token(
            Token::Value {
                glue,
                out_of: Vec::new(),
                made,
            },
            slot,
        );
    }

    pub(super) fn make_token(&mut self, token: Token, slot: SlotId) {
        if !token.glue().is_empty() {
            let token = self.new_token(token);
            self.op(Op::Make { token, slot });
        }
    }

    /// What is dropped with the result of a call that was not in the arguments that it took over.
    ///
    /// A function of the workspace hands out what its body shows. One of a library hands out what its closures yield and
    /// what the references lead to that it was given; a clone of an `Arc` is not the last one.
    pub(super) fn handed_out(
        &self,
        site: &Site<'_>,
        call: &RawCall,
        values: &[Value],
        ty: &Ty,
    ) -> Token {
        let mut glue = self.index.drops.of_type(self.index, ty);
        let data = self.index.fn_data(site.function);
        let made = call.span;
        if glue.is_empty() || !data.is_model {
            return Token::Value {
                glue,
                out_of: call.targets.clone(),
                made,
            };
        }
        let runnable = values.iter().filter_map(|value| self.runnable(value));
        let out_of: Vec<BodyId> = runnable.flat_map(|runnable| runnable.bodies()).collect();
        // `insert` gives back what was there under the key: nothing, as a rule. What `map(f)` gives is what `f` does.
        let gives_back =
            (!data.model.put || data.model.take) && (!data.model.yields || out_of.is_empty());
        let lends_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.by_ref);
        for (at, value) in values.iter().enumerate().filter(|_| gives_back) {
            let lent = match &site.self_ty {
                // What a guard or pointer leads to, and not that itself.
                Some(own) if at == 0 && lends_self && site.receiver.is_some() => {
                    Ty::reference(own.peeled().clone())
                }
                _ if at == 0 && lends_self => Ty::reference(value.ty.clone()),
                _ => value.ty.clone(),
            };
            let behind = self.index.drops.behind(self.index, &lent);
            for glue in &mut glue {
                let source = behind.iter().find(|known| known.function == glue.function);
                glue.present |= source
                    .is_some_and(|known| !(is_clone(&site.name) && (known.shared || glue.shared)));
            }
        }
        Token::Value { glue, out_of, made }
    }

    /// `list.clear()`, `list.retain(..)`: what was put in elsewhere goes.
    pub(super) fn drop_content(&mut self, site: &Site<'_>, values: &[Value], made: Span) {
        let data = self.index.fn_data(site.function);
        let lends_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.by_ref);
        if let (true, Some(own), [first, ..]) = (lends_self, &site.self_ty, values)
            && first.lent.is_none()
        {
            self.drop_old(&Value::of(own.clone()), made);
        }
    }

    /// What a place held until now, and got elsewhere, goes.
    pub(super) fn drop_old(&mut self, old: &Value, made: Span) {
        let mut glue = self.index.drops.of_type(self.index, old.ty.peeled());
        if !glue.is_empty() {
            glue.iter_mut().for_each(|glue| glue.present = true);
            let token = self.new_token(Token::Value {
                glue,
                out_of: Vec::new(),
                made,
            });
            self.op(Op::DropOld {
                token,
                place: old.place.path.clone().map(Box::new),
            });
        }
    }

    /// `self.step.take()`, `weak.upgrade()`: out comes what was put in elsewhere, or what nobody else may own.
    pub(super) fn takes_unseen(&self, model: FnModel, values: &[Value]) -> bool {
        let Some(first) = values.first() else {
            return false;
        };
        let is_weak =
            matches!(first.ty.peeled(), Ty::Adt(id, _) if self.index.well_known.lends(*id));
        is_weak || (model.take && first.lent.is_none() && !first.may_own())
    }

    /// Notes that what the receiver or first argument of a `clone` owns has another owner from here on.
    pub(super) fn note_clone(&mut self, site: &Site<'_>, values: &[Value]) {
        let Some(first) = values.first().filter(|_| is_clone(&site.name)) else {
            return;
        };
        let is_shared =
            matches!(first.ty.peeled(), Ty::Adt(id, _) if self.index.well_known.shares(*id));
        let slots = first.lent.into_iter().chain(first.slots());
        slots
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|slot| self.op(Op::Cloned { slot, is_shared }));
    }

    pub(super) fn owns_at(&self, ty: &Ty, depth: u32) -> bool {
        if depth > 4 {
            return false;
        }
        match ty {
            Ty::Future(_) | Ty::Callable(_) | Ty::Dyn(_) => true,
            Ty::Tuple(parts) => parts.iter().any(|part| self.owns_at(part, depth + 1)),
            Ty::Adt(id, args) => {
                let data = self.index.type_data(*id);
                if data.model.guard.is_some() || data.model.handle {
                    return true;
                }
                if self.index.is_model_type(*id) {
                    return data.model.family.is_none()
                        && args.iter().any(|arg| self.owns_at(arg, depth + 1));
                }
                self.index.holds_guard(*id)
                    || (self.guard_model(ty).is_some() && self.has_owning_field(*id, ty, depth))
            }
            Ty::Outside(_, args) => args.iter().any(|arg| self.owns_at(arg, depth + 1)),
            _ => false,
        }
    }

    /// True if a generic type of the workspace owns something by the arguments that it has here.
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
        fields
            .any(|(_, field)| self.guard_model(&field).is_some() && self.owns_at(&field, depth + 1))
    }

    /// Whether a written type is a guard or contains one.
    pub(super) fn names_guard(&self, module: ModuleId, ty: &TypeRef, depth: u32) -> bool {
        match ty {
            TypeRef::Path(path) => {
                let is_guard = self.index.type_of_path(module, path, 0).is_some_and(|id| {
                    let model = self.index.type_data(id).model;
                    model.guard.is_some() || self.index.holds_guard(id)
                });
                let args = path
                    .segments
                    .last()
                    .map(|last| last.args.as_slice())
                    .unwrap_or_default();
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

    /// A guard that is surely there: not inside an `Option` or `Result`.
    pub(crate) fn is_bare_guard(&self, ty: &Ty) -> bool {
        self.index.is_guard(ty)
    }

    /// Whether every value of the type owns a guard.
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
            _ => None,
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

    /// Whether the error is that of a lock: what it holds is the guard all the same.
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

    /// Whether what an argument owns may be part of a result: by the types of the guards that each can own. A value that runs a
    /// `Drop` when it goes may always be.
    pub(super) fn may_come_out(&self, value: &Value, result: &Ty) -> bool {
        let (mut given, mut returned) = (Vec::new(), Vec::new());
        // A type of the workspace that keeps a guard may keep it in any of its fields.
        let is_known =
            self.guard_types(&value.ty, &mut given) && self.guard_types(result, &mut returned);
        let is_value =
            given.is_empty() && !self.index.drops.of_type(self.index, &value.ty).is_empty();
        !is_known || is_value || given.iter().any(|guard| returned.contains(guard))
    }

    /// Whether a guard, future or handle that a value owns may lie in a part of it. `has_part` says whether a type has
    /// that part itself: what the `Deref` of another one leads to is rarely in it, for a guard is not what it guards.
    pub(super) fn may_lie_in(&self, part: &Ty, whole: &Ty, has_part: impl Fn(&Ty) -> bool) -> bool {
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

    /// Whether no value of the type owns a guard.
    pub(super) fn holds_no_guard(&self, ty: &Ty) -> bool {
        let mut guards = Vec::new();
        self.guard_types(ty, &mut guards) && guards.is_empty()
    }

    /// True if a type is known throughout, and owns nothing but guards.
    pub(super) fn is_only_guards(&self, ty: &Ty) -> bool {
        self.guard_types(ty, &mut Vec::new()) && self.index.drops.of_type(self.index, ty).is_empty()
    }

    /// Collects the guard types that a type is made of; false when it may own others.
    fn guard_types(&self, ty: &Ty, into: &mut Vec<TypeId>) -> bool {
        match ty {
            Ty::Adt(id, _) if self.is_bare_guard(ty) => {
                into.push(*id);
                true
            }
            Ty::Adt(id, args) if self.index.is_model_type(*id) || !self.index.holds_guard(*id) => {
                args.iter().all(|arg| self.guard_types(arg, into))
            }
            Ty::Tuple(parts) => parts.iter().all(|part| self.guard_types(part, into)),
            Ty::Scalar | Ty::Str | Ty::Ref(_) | Ty::Never => true,
            _ => false,
        }
    }
}

/// Whether a method of that name yields a copy, and leaves the original where it is.
fn is_clone(name: &str) -> bool {
    matches!(name, "clone" | "cloned" | "copied" | "to_owned")
}
