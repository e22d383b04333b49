//! Detects wrapper methods that only acquire the wrapped lock and return its guard, or a wrapper
//! around that guard.
//!
//! A call of such a method counts as an acquisition of the same kind as the library call in its
//! body. Callers thus depend on the method's body, so it is part of their cache key
//! (`lower/guard_methods.rs`). Any other method is analysed as an ordinary call.
//!
//! The library call determines the acquisition's mode, whether it waits, and the lock's other
//! properties. A body that uses `try_lock` on one path and `lock` on another counts as waiting.

use rustc_hash::FxHashSet as HashSet;

use super::{Def, Index, ModuleId, Owner};
use crate::base::ids::{FnId, TypeId};
use crate::project::library_models::{AcquireModel, GuardModel, WrappedLock};
use crate::syntax::ir::{Expr, ExprKind, Name};
use crate::syntax::walk::{in_block, parts};
use crate::types::Ty;
use crate::types::resolve::Namespace;

/// The maximum depth to which calls between a wrapper's methods are followed.
const MAX_DEPTH: u32 = 4;

/// A wrapper type, with the field that holds its lock.
pub(super) struct Wrapper {
    pub(super) id: TypeId,
    pub(super) field: Name,
    /// The type of the wrapped lock, after dereferencing any pointers.
    pub(super) lock: Ty,
}

/// An acquisition in a body, and whether it is awaited.
type Operation = (AcquireModel, bool);

impl Index {
    /// Returns the methods of a lock wrapper that only acquire the wrapped lock and return a guard.
    /// `guards` holds the workspace's own guard types.
    pub(super) fn wrapped_methods(
        &self,
        wrapper: &Wrapper,
        guards: &HashSet<TypeId>,
    ) -> Vec<(FnId, AcquireModel)> {
        let own = self
            .impls_of_type(wrapper.id)
            .filter(|of_impl| of_impl.of_trait.is_none())
            .flat_map(|of_impl| of_impl.fns.values());
        let giving = own.filter(|method| {
            self.is_shared(**method) && self.returned_guard(**method, guards).is_some()
        });
        let mut methods: Vec<(FnId, AcquireModel)> = giving
            .filter_map(|method| Some((*method, self.operation_of(wrapper, *method, 0)?)))
            .collect();
        methods.sort_unstable_by_key(|(method, _)| *method);
        methods
    }

    /// Returns how `method` acquires the wrapped lock, or `None` if its acquisitions differ in mode
    /// or are not understood. A method that uses both `try_lock` and `lock` counts as waiting.
    fn operation_of(&self, wrapper: &Wrapper, method: FnId, depth: u32) -> Option<AcquireModel> {
        let data = self.fn_data(method);
        if depth > MAX_DEPTH || self.runs_callers_code(method) {
            return None;
        }
        let body = data.def.body.as_ref()?.shown()?;
        let mut found = Vec::new();
        in_block(&body).into_iter().try_for_each(|expr| {
            self.operations((wrapper, data.module), expr, depth, &mut found)
        })?;
        let (model, is_async) = *found
            .iter()
            .find(|(model, _)| !model.is_try)
            .or(found.first())?;
        // A method that waits but returns an `Option` acquires the lock only conditionally.
        let result = self.lower(&data.def.ret, &self.fn_scope(data, None));
        if !model.is_try && result.head() == Some(self.well_known.option) {
            return None;
        }
        let is_alike = |(other, _): &Operation| other.mode == model.mode;
        (is_async == data.is_async && found.iter().all(is_alike)).then_some(model)
    }

    /// Returns `true` if the method may take a closure or a guard, or may call workspace trait
    /// methods on the guarded value.
    fn runs_callers_code(&self, method: FnId) -> bool {
        let data = self.fn_data(method);
        let Owner::Impl(owner) = data.owner else {
            return true;
        };

        let scope = self.fn_scope(data, None);
        let has_own_bound = |name: &Name| {
            let Some(Ty::Param(_, bounds)) = scope.generic(name) else {
                return false;
            };
            bounds
                .iter()
                .filter_map(|bound| bound.of_trait)
                .any(|of_trait| self.is_own_trait(of_trait))
        };
        self.impls[owner as usize]
            .def
            .generics
            .params
            .iter()
            .any(|param| has_own_bound(&param.name))
            || data
                .def
                .params
                .iter()
                .any(|param| self.may_hold_guard(&self.lower(&param.ty, &scope)))
    }

    /// Collects the acquisitions of the wrapped lock in `expr`. Returns `None` if one is not
    /// understood, or if another lock may be acquired as well.
    fn operations(
        &self,
        of: (&Wrapper, ModuleId),
        expr: &Expr,
        depth: u32,
        into: &mut Vec<Operation>,
    ) -> Option<()> {
        let (wrapper, module) = of;
        let n_before = into.len();
        if matches!(&expr.kind, ExprKind::Field { base, name } if base.is_named("self") && *name == wrapper.field)
        {
            return None;
        }

        if let ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } = &expr.kind
        {
            match &plain(receiver).kind {
                ExprKind::Field { base, name }
                    if base.is_named("self") && *name == wrapper.field =>
                {
                    into.extend(self.operation_on(&wrapper.lock, method));
                    return args
                        .iter()
                        .try_for_each(|arg| self.operations(of, arg, depth, into));
                }
                _ if receiver.is_named("self") => {
                    let own = self
                        .impls_of_type(wrapper.id)
                        .find_map(|of_impl| of_impl.fns.get(method).copied());
                    if let Some(own) = own.filter(|function| self.is_shown(*function)) {
                        into.push((
                            self.operation_of(wrapper, own, depth + 1)?,
                            self.fn_data(own).is_async,
                        ));
                    }
                }
                _ if args.is_empty()
                    && is_global(receiver)
                    && matches!(method.as_str(), "lock" | "read" | "write") =>
                {
                    return None;
                }
                _ => {}
            }
        }

        parts(expr)
            .into_iter()
            .try_for_each(|part| self.operations(of, part, depth, into))?;
        // A function that takes the result of an acquisition is assumed to only unwrap it. Any
        // other workspace function may acquire another lock.
        (into.len() > n_before || !self.calls_own_function(module, expr)).then_some(())
    }

    fn calls_own_function(&self, module: ModuleId, expr: &Expr) -> bool {
        let ExprKind::Call { callee, .. } = &expr.kind else {
            return false;
        };
        let ExprKind::Path(path) = &callee.kind else {
            return false;
        };
        let resolved = self.resolve_path(module, path, Namespace::Values);
        resolved.is_some_and(|resolved| matches!(resolved.def, Def::Fn(function) if !self.fn_data(function).is_model))
    }

    fn is_shown(&self, method: FnId) -> bool {
        self.fn_data(method)
            .def
            .body
            .as_ref()
            .is_some_and(|body| body.is_shown())
    }

    /// Returns the acquisition that calling `method` on the wrapped lock performs.
    fn operation_on(&self, lock: &Ty, method: &Name) -> Option<Operation> {
        let found = self.method(lock, method)?;
        let data = self.fn_data(found.function);
        let model = data.model.acquire?;

        let result = self.result_type(data, &self.fn_scope(data, Some(&found.self_ty)), None);
        let is_async = self.is_future(&result);
        let wraps = model.wraps.or_else(|| {
            let output = if is_async {
                self.awaited(&result)
            } else {
                result
            };
            Some(WrappedLock {
                lock: found.self_ty.head()?,
                guard: self.guard_within(&output)?,
            })
        })?;

        Some((
            AcquireModel {
                wraps: Some(wraps),
                ..model
            },
            is_async,
        ))
    }

    fn guard_within(&self, ty: &Ty) -> Option<GuardModel> {
        self.type_data(ty.head()?)
            .model
            .guard
            .or_else(|| self.guard_within(ty.args().first()?))
    }
}

/// Strips references, dereferences, `clone` and `as_ref`, which all lead to the same object.
fn plain(expr: &Expr) -> &Expr {
    match &expr.kind {
        ExprKind::Ref(base) | ExprKind::Deref(base) => plain(base),
        ExprKind::MethodCall {
            receiver, method, ..
        } if method == "clone" || method == "as_ref" => plain(receiver),
        _ => expr,
    }
}

/// Returns `true` if a receiver is reached from a static or from a function's result.
fn is_global(expr: &Expr) -> bool {
    match &plain(expr).kind {
        ExprKind::Path(path) => path.name().starts_with(char::is_uppercase),
        ExprKind::Field { base, .. } | ExprKind::MethodCall { receiver: base, .. } => {
            is_global(base)
        }
        ExprKind::Call { .. } => true,
        _ => false,
    }
}
