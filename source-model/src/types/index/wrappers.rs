//! Detects wrappers: workspace types that contain a single lock around their type parameter.
//!
//! A type like `struct Mutex<T>(PhantomData<T>, parking_lot::Mutex<T>)` is used for many unrelated
//! locks. So each field or static of that type is its own lock class, as with a library's lock.
//! This also applies to a wrapper of a wrapper, and to a wrapper with further fields that has
//! acquiring methods (`wrapped_methods`).

use rayon::prelude::*;

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use super::own_locks::acquires;
use super::wrapped_methods::Wrapper;
use super::{Index, Shape, position};
use crate::base::ids::{FnId, TypeId};
use crate::base::locks::LockFamily;
use crate::project::library_models::{AcquireModel, TypeModel};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::infer::TypeScope;

/// The maximum depth to which nested wrappers are followed.
const MAX_DEPTH: usize = 3;

impl Index {
    pub(super) fn find_wrappers(&self) -> HashMap<TypeId, Name> {
        let ids = (0..position(self.types.len())).into_par_iter().map(TypeId);
        ids.filter_map(|id| Some((id, self.wrapped_field(id)?)))
            .collect()
    }

    /// Marks the methods of wrappers as acquisitions, innermost wrapper first.
    pub(super) fn describe_wrappers(&mut self) {
        let ids = (0..position(self.types.len())).into_par_iter().map(TypeId);
        let mut open: Vec<TypeId> = ids.filter(|id| self.may_wrap(*id)).collect();
        let guards: HashSet<TypeId> = self
            .pointers_to_params()
            .filter(|id| self.may_be_guard(*id))
            .collect();
        for _ in 0..MAX_DEPTH {
            let found: Vec<Wrapper> = open.par_iter().filter_map(|id| self.wrapper(*id)).collect();
            if found.is_empty() {
                break;
            }
            let is_ready = |wrapper: &&Wrapper| {
                found
                    .iter()
                    .all(|inner| wrapper.lock.head() != Some(inner.id))
            };
            for wrapper in found.iter().filter(is_ready) {
                open.retain(|id| *id != wrapper.id);
                self.describe_wrapper(wrapper, &guards);
            }
        }
    }

    fn describe_wrapper(&mut self, wrapper: &Wrapper, guards: &HashSet<TypeId>) {
        let mut methods = self.wrapped_methods(wrapper, guards);
        methods.retain(|(method, model)| self.describes_whole_method(*method, *model, guards));

        let is_own = self
            .field_types(wrapper.id)
            .contains(&(wrapper.field, wrapper.lock.clone()));
        let inner = wrapper
            .lock
            .head()
            .map(|lock| self.type_data(lock).model)
            .filter(|_| is_own);
        // A wrapper that points to its lock shares that lock with its clones, so it is not a lock
        // itself.
        let inner = inner.filter(|inner| inner.family.is_some());

        // A type with a second lock is not identified with this one. The two locks must be told
        // apart by field name, to check the order in which the type's methods acquire them.
        let is_lock = |(_, ty): &&(Name, Ty)| self.derefs(ty).any(|at| self.is_lock(&at));
        let represents_lock =
            inner.is_some() && self.field_types(wrapper.id).iter().filter(is_lock).count() == 1;
        if methods.is_empty() || !(represents_lock || self.is_known_wrapper(wrapper.id)) {
            return;
        }

        if represents_lock {
            self.wrappers.insert(wrapper.id, wrapper.field);
        }
        if let Some(TypeModel {
            family,
            reentrant,
            reader_preferring,
            ..
        }) = inner
        {
            let model = &mut self.types[wrapper.id.0 as usize].model;
            *model = TypeModel {
                family: model.family.or(family),
                reentrant,
                reader_preferring,
                ..*model
            };
        }

        for (method, model) in methods {
            self.fns[method.0 as usize].model.acquire = Some(model);
        }
    }

    /// Returns `true` if a call of `method` can be treated as just the acquisition `model`. There
    /// are two exceptions. One is a method that only tries the wrapped lock and does its own
    /// waiting. The other is an async method whose guard has a `Drop` impl, which the analysis
    /// would then miss.
    fn describes_whole_method(
        &self,
        method: FnId,
        model: AcquireModel,
        guards: &HashSet<TypeId>,
    ) -> bool {
        let data = self.fn_data(method);
        match data.model.acquire {
            Some(by_name) => by_name.is_try || !model.is_try,
            None => {
                !data.is_async
                    || self
                        .returned_guard(method, guards)
                        .is_none_or(|guard| !self.has_drop_impl(guard))
            }
        }
    }

    fn is_known_wrapper(&self, id: TypeId) -> bool {
        self.wrappers.contains_key(&id) || self.type_data(id).model.family.is_some()
    }

    /// Returns `true` if the type is a generic struct of the workspace that has a method with a
    /// name like `lock`, `read` or `write`.
    fn may_wrap(&self, id: TypeId) -> bool {
        let data = self.type_data(id);
        let is_generic =
            matches!(&data.shape, Shape::Struct(def) if !def.generics.params.is_empty());
        let is_modelled = || {
            let krate = self.module(data.module).krate;
            self.is_model_type(id)
                || self
                    .own_libraries
                    .iter()
                    .any(|(library, _)| *library == krate)
        };
        let mut names = self
            .impls_of_type(id)
            .flat_map(|of_impl| of_impl.fns.keys());
        is_generic && !is_modelled() && names.any(|name| acquires(name).is_some())
    }

    /// Returns `true` if a pointer type of the workspace implements `Drop` or contains a guard.
    fn may_be_guard(&self, id: TypeId) -> bool {
        let has_guard =
            |ty: &Ty| self.is_guard(ty) || ty.args().iter().any(|arg| self.is_guard(arg));
        self.has_drop_impl(id) || self.field_types(id).iter().any(|(_, ty)| has_guard(ty))
    }

    /// Returns the type as a `Wrapper` if exactly one of its fields is, or points to, a lock that
    /// protects a value of a type parameter.
    fn wrapper(&self, id: TypeId) -> Option<Wrapper> {
        let is_lock = |at: &Ty| {
            let is_wrapper = matches!(at, Ty::Adt(id, _) if self.wrappers.contains_key(id));
            self.locks_a_param(at) == Some(true)
                || (is_wrapper && at.args().iter().any(|arg| matches!(arg, Ty::Param(..))))
        };
        let fields = self.field_types(id).into_iter();
        let mut locks = fields.filter_map(|(field, ty)| {
            Some(Wrapper {
                id,
                field,
                lock: self.derefs(&ty).find(is_lock)?,
            })
        });
        locks.next().filter(|_| locks.next().is_none())
    }

    /// Returns the names and types of the fields that `cfg` enables, with type parameters left
    /// unsubstituted.
    pub(crate) fn field_types(&self, id: TypeId) -> Vec<(Name, Ty)> {
        let data = self.type_data(id);
        let mut scope = TypeScope::of_module(data.module);
        self.declare_params(data.generics(), &mut scope);
        let fields = data
            .fields()
            .filter(|field| self.predicate_holds(data.module, field.cfg.as_ref()));
        fields
            .map(|field| (field.name, self.lower(&field.ty, &scope)))
            .collect()
    }

    /// Returns `true` if `field` holds the lock that `owner` wraps.
    pub(crate) fn is_wrapped_lock(&self, owner: TypeId, field: Name) -> bool {
        self.wrappers.get(&owner) == Some(&field)
    }

    /// Returns the name of the type's only field, ignoring `PhantomData`, if that field is a lock
    /// such as `Mutex<T>` for a type parameter `T`.
    fn wrapped_field(&self, id: TypeId) -> Option<Name> {
        let data = self.type_data(id);
        let Shape::Struct(def) = &data.shape else {
            return None;
        };
        if def.generics.params.is_empty() || self.is_model_type(id) || !self.locks_by_method(id) {
            return None;
        }
        let mut content = self
            .field_types(id)
            .into_iter()
            .filter(|(_, ty)| !self.is_phantom(ty));
        let (name, ty) = content.next()?;
        (content.next().is_none() && self.is_lock_of_param(ty)).then_some(name)
    }

    /// Returns `true` if the type has a `lock`, `read` or `write` method, so that users need not
    /// access its field.
    fn locks_by_method(&self, id: TypeId) -> bool {
        let names: [Name; 3] = ["lock".into(), "read".into(), "write".into()];
        self.impls_of_type(id)
            .any(|data| names.iter().any(|name| data.fns.contains_key(name)))
    }

    fn is_phantom(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if self.type_data(*id).path == "std::marker::PhantomData")
    }

    fn is_lock_of_param(&self, ty: Ty) -> bool {
        self.derefs(&ty)
            .find_map(|at| self.locks_a_param(&at))
            .unwrap_or(false)
    }

    /// Returns whether the lock `ty` guards a type parameter, or `None` if `ty` is not a lock.
    fn locks_a_param(&self, ty: &Ty) -> Option<bool> {
        let Ty::Adt(id, args) = ty else { return None };
        matches!(
            self.type_data(*id).model.family,
            Some(LockFamily::Mutex | LockFamily::RwLock)
        )
        .then(|| args.iter().any(|arg| matches!(arg, Ty::Param(..))))
    }
}
