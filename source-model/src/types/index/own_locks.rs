//! Detects locks that the workspace implements itself, such as a `struct SpinLock<T>` whose `lock`
//! returns a guard for the `T`.
//!
//! Such a lock has a method called `lock`, `read` or `write` that returns a guard. A guard
//! dereferences to a type parameter, and is either a library's guard or has its own `Drop` impl.
//! Calls of these methods count as acquisitions, and their bodies are still analysed.

use rayon::prelude::*;

use rustc_hash::FxHashSet as HashSet;

use super::{ImplData, Index, position};
use crate::base::ids::{FnId, TypeId};
use crate::base::locks::{Extent, LockFamily, Mode};
use crate::project::library_models::{AcquireModel, GuardModel};
use crate::types::Ty;
use crate::types::infer::TypeScope;

/// A workspace type that is a lock.
struct OwnLock {
    id: TypeId,
    family: LockFamily,
    methods: Vec<(FnId, AcquireModel)>,
}

impl Index {
    /// Marks the workspace's own lock types as locks, their methods as acquisitions, and the
    /// methods' results as guards. A type that contains only a library's lock is treated as a
    /// wrapper instead.
    pub(super) fn find_own_locks(&mut self) {
        self.wrappers = self.find_wrappers();
        let guards = self.own_guards();
        let ids = (0..position(self.types.len())).into_par_iter().map(TypeId);
        let locks: Vec<OwnLock> = ids.filter_map(|id| self.own_lock(id, &guards)).collect();

        // A candidate guard that no lock returns is just a smart pointer with a `Drop` impl.
        let methods = locks
            .iter()
            .flat_map(|lock| &lock.methods)
            .map(|(method, _)| *method);
        let used = methods.filter_map(|method| {
            Some((
                self.returned_guard(method, &guards)?,
                self.fn_data(method).is_async,
            ))
        });
        let used: Vec<(TypeId, bool)> = used.collect();
        for (guard, is_async) in used {
            let model = if is_async {
                GuardModel::Task
            } else {
                GuardModel::Blocking
            };
            self.types[guard.0 as usize]
                .model
                .guard
                .get_or_insert(model);
        }

        for OwnLock {
            id,
            family,
            methods,
        } in locks
        {
            let reader_preferring = !self.has_queueing_readers(id);
            let model = &mut self.types[id.0 as usize].model;
            (model.family, model.reader_preferring) = (Some(family), reader_preferring);
            for (method, model) in methods {
                self.fns[method.0 as usize].model.acquire = Some(model);
            }
        }
    }

    /// Returns the workspace types that dereference to one of their type parameters and implement
    /// `Drop`.
    fn own_guards(&self) -> HashSet<TypeId> {
        self.pointers_to_params()
            .filter(|id| self.has_drop_impl(*id))
            .collect()
    }

    /// Returns the workspace types that dereference to one of their type parameters.
    pub(super) fn pointers_to_params(&self) -> impl Iterator<Item = TypeId> {
        let of_deref = self.impls_of_trait(self.well_known.deref).filter(|data| {
            let target = data.assoc.get(&self.well_known.names.target);
            target.is_some_and(|target| {
                matches!(self.lower(target, &self.scope_of(data)), Ty::Param(..))
            })
        });
        of_deref
            .filter_map(|data| data.self_type)
            .filter(|id| !self.is_model_type(*id))
    }

    /// Returns `true` if the type is built on a library lock whose readers queue behind a waiting
    /// writer. For other types the policy is unknown.
    fn has_queueing_readers(&self, id: TypeId) -> bool {
        let queues = |at: Ty| {
            let model = at
                .head()
                .map(|id| self.type_data(id).model)
                .unwrap_or_default();
            model.family == Some(LockFamily::RwLock) && !model.reader_preferring
        };
        self.field_types(id)
            .iter()
            .any(|(_, ty)| self.derefs(ty).any(queues))
    }

    fn own_lock(&self, id: TypeId, guards: &HashSet<TypeId>) -> Option<OwnLock> {
        let data = self.type_data(id);
        if data.generics().params.is_empty()
            || data.model.family.is_some()
            || self.is_model_type(id)
        {
            return None;
        }
        // A type that only wraps a library's lock is treated as that lock.
        if self.wrappers.contains_key(&id) || self.n_locks(id) > 1 {
            return None;
        }

        let own = self
            .impls_of_type(id)
            .filter(|of_impl| of_impl.of_trait.is_none())
            .flat_map(|of_impl| &of_impl.fns);
        let methods = own.filter_map(|(name, method)| Some((*method, acquires(name)?)));
        let mut methods: Vec<(FnId, AcquireModel)> = methods
            .filter(|(method, _)| {
                self.is_shared(*method) && self.returned_guard(*method, guards).is_some()
            })
            .collect();
        methods.sort_unstable_by_key(|(method, _)| *method);

        // A type without an exclusive acquisition hands out snapshots and is not a lock.
        let is_lock = methods
            .iter()
            .any(|(_, model)| model.mode == Mode::Exclusive);
        let is_shared = methods.iter().any(|(_, model)| model.mode == Mode::Shared);
        let family = if is_shared {
            LockFamily::RwLock
        } else {
            LockFamily::Mutex
        };
        is_lock.then_some(OwnLock {
            id,
            family,
            methods,
        })
    }

    pub(super) fn is_shared(&self, method: FnId) -> bool {
        self.fn_data(method)
            .def
            .self_param
            .as_ref()
            .is_some_and(|receiver| !receiver.mutable)
    }

    /// Counts the fields that are locks protecting a value of a type parameter, such as `Mutex<T>`.
    /// A lock that only protects bookkeeping data does not count.
    fn n_locks(&self, id: TypeId) -> usize {
        let is_of_param = |ty: &Ty| matches!(ty, Ty::Adt(_, args) if args.iter().any(|arg| matches!(arg, Ty::Param(..))));
        let is_lock = |ty: &Ty| {
            self.derefs(ty)
                .any(|at| self.is_lock(&at) && is_of_param(&at))
        };
        self.field_types(id)
            .iter()
            .filter(|(_, ty)| is_lock(ty))
            .count()
    }

    /// Returns the guard type that `method` returns, possibly inside a `Result` or `Option`. The
    /// guarded value's type must be a type parameter.
    pub(super) fn returned_guard(&self, method: FnId, guards: &HashSet<TypeId>) -> Option<TypeId> {
        let data = self.fn_data(method);
        let super::Owner::Impl(owner) = data.owner else {
            return None;
        };
        let scope = self.scope_of(&self.impls[owner as usize]);
        self.guard_in(&self.lower(&data.def.ret, &scope), guards, 0)
    }

    fn guard_in(&self, ty: &Ty, guards: &HashSet<TypeId>, depth: u32) -> Option<TypeId> {
        let Ty::Adt(id, args) = ty else { return None };
        let is_guard = guards.contains(id) || self.type_data(*id).model.guard.is_some();
        if is_guard {
            return args
                .iter()
                .any(|arg| matches!(arg, Ty::Param(..)))
                .then_some(*id);
        }
        let is_around = *id == self.well_known.option || *id == self.well_known.result;
        let mut parts = args.iter().filter(|_| is_around && depth < 3);
        parts.find_map(|part| self.guard_in(part, guards, depth + 1))
    }

    fn scope_of(&self, data: &ImplData) -> TypeScope {
        let mut scope = TypeScope::of_module(data.module);
        self.declare_params(&data.def.generics, &mut scope);
        scope.self_ty = Some(data.header.clone());
        scope
    }
}

/// Infers the kind of acquisition from a method's name: `lock`, `try_read`, `lock_irq_disabled`.
/// `lock_read` and `lock_shared` are reads.
pub(super) fn acquires(name: &str) -> Option<AcquireModel> {
    let is_try = name.split('_').any(|word| word == "try");
    let words = name.strip_prefix("try_").unwrap_or(name);
    let is_reading = |word| matches!(word, "read" | "reading" | "shared");
    let mode = match words.split('_').next()? {
        "lock" if words.split('_').any(is_reading) => Mode::Shared,
        "lock" | "write" => Mode::Exclusive,
        "read" => Mode::Shared,
        _ => return None,
    };
    Some(AcquireModel {
        mode,
        is_try,
        recursive: false,
        upgradable: false,
        bars_readers: false,
        extent: Extent::Whole,
        through: None,
        wraps: None,
    })
}
