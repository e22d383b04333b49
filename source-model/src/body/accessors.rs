//! Resolves accessors: functions whose body shows which place they return
//! (`fn core(&self) -> &RwLock<T> { &self.core }`).

use std::cell::RefCell;
use std::collections::BTreeSet;

use crate::base::ids::FnId;
use crate::base::locks::{LockClass, Projection};
use crate::base::span::FileId;
use crate::body::arms::acquired_in_arms;
use crate::body::flow::build::Value;
use crate::body::flow::graph::Place;
use crate::body::getters::{is_getter, shares_by_clone};
use crate::body::places::{element_of, field_of, guarded, static_of};
use crate::syntax::ir::{
    Block, ClosureDef, Code, Expr, ExprKind, FnDef, Name, Param, Pat, PathRef,
};
use crate::syntax::lookups::looked_up;
use crate::syntax::walk::only_tail;
use crate::types::Ty;
use crate::types::index::{Def, FnData, Index, ModuleId};
use crate::types::resolve::Namespace;
use crate::types::type_args::TypeArgs;

/// The maximum depth to which accessors that call other accessors are followed.
const MAX_DEPTH: u32 = 5;

thread_local! {
    /// The files with a function whose body this thread has looked into, for the cache.
    pub(super) static FILES_READ: RefCell<BTreeSet<FileId>> = RefCell::default();
    /// The files in which it has read a function that need not be an accessor.
    pub(super) static WHOLE_FILES_READ: RefCell<BTreeSet<FileId>> = RefCell::default();
}

/// Returns any function's code. The reader's cached graphs then depend on the whole of its file.
pub(super) fn read_any_body(index: &Index, data: &FnData) -> Option<Block> {
    let body = data.def.body.as_ref().filter(|_| !data.is_model)?;
    WHOLE_FILES_READ.with_borrow_mut(|files| files.insert(index.module(data.module).file));
    Some(body.decode())
}

fn read_body<'a>(index: &Index, data: &'a FnData, depth: u32) -> Option<&'a Code<Block>> {
    let file = (!data.is_model).then(|| index.module(data.module).file);
    FILES_READ.with_borrow_mut(|files| files.extend(file));
    data.def.body.as_ref().filter(|_| depth <= MAX_DEPTH)
}

/// Returns the expression that is a function's whole body.
pub(crate) fn only_result(index: &Index, function: FnId) -> Option<Expr> {
    let data = Some(index.fn_data(function)).filter(|data| !data.is_model)?;
    let (value, items) = read_body(index, data, 0)?.value_and_scope()?;
    items.is_none().then_some(value)
}

/// Returns the place that a call's result refers to. If the function's body does not show which
/// place it returns, the place is named after the function. `chosen` holds the caller's type
/// arguments.
pub(crate) fn result_place(
    index: &Index,
    function: FnId,
    values: &[Value],
    chosen: &TypeArgs<'_>,
) -> Place {
    let args: Vec<(Ty, Place)> = values
        .iter()
        .map(|value| (value.ty.clone(), value.place.clone()))
        .collect();
    if let Some((_, place)) = through(index, function, &args, 0) {
        return place;
    }

    let data = index.fn_data(function);
    if let ([(_, own)], true) = (args.as_slice(), shares_by_clone(index, data)) {
        return own.clone();
    }
    let Some(types) = chosen.of_result(index, data) else {
        return Place::default();
    };

    let name = |name: Name| {
        if types.is_empty() {
            name
        } else {
            format!("{name}{types}").into()
        }
    };
    let path = args
        .first()
        .filter(|_| data.def.self_param.is_some())
        .and_then(|(_, place)| place.path.clone());
    let path = path.map(|mut path| {
        path.projections.push(if is_getter(data) {
            Projection::Getter(name(data.name))
        } else {
            Projection::Call(name(data.name))
        });
        path
    });
    Place {
        path,
        class: Some(LockClass::Accessor(name(data.path))),
    }
}

/// Returns the place reached by dereferencing a value until its type satisfies `predicate`. The
/// workspace's `Deref` impls determine which field each step leads to.
pub(crate) fn dereferenced(
    index: &Index,
    from: &Ty,
    place: Place,
    depth: u32,
    predicate: impl Fn(&Ty) -> bool,
) -> Place {
    let steps: Vec<Ty> = index.derefs(from).collect();
    let Some(target) = steps.iter().position(predicate) else {
        return place;
    };
    steps[..target]
        .iter()
        .fold(place, |place, at| match index.deref_function(at) {
            Some(function) => {
                match through(index, function, &[(at.clone(), place.clone())], depth + 1) {
                    Some((_, inner)) => inner,
                    None => place,
                }
            }
            None => place,
        })
}

fn through(index: &Index, function: FnId, args: &[(Ty, Place)], depth: u32) -> Option<(Ty, Place)> {
    let data = index.fn_data(function);
    let body = read_body(index, data, depth)?;
    let element = body
        .shown()
        .and_then(|block| Some((looked_up(&block)?, block.scope)));
    let (tail, scope) = element.or_else(|| body.value_and_scope())?;
    evaluate(index, &tail, &Scope::of(index, data, scope, args, depth))
}

pub(crate) struct Scope<'a> {
    pub(crate) module: ModuleId,
    def: &'a FnDef,
    args: &'a [(Ty, Place)],
    /// The variables bound by patterns, innermost last.
    pub(crate) bound: &'a [(Name, Ty, Place)],
    depth: u32,
}

impl<'a> Scope<'a> {
    fn of(
        index: &Index,
        data: &'a FnData,
        block: Option<u32>,
        args: &'a [(Ty, Place)],
        depth: u32,
    ) -> Scope<'a> {
        let module = block.and_then(|block| index.block_scope(data.module, block));
        Scope {
            module: module.unwrap_or(data.module),
            def: &data.def,
            args,
            bound: &[],
            depth,
        }
    }

    /// Returns a copy of this scope with `bound` as its pattern bindings.
    pub(crate) fn within<'b>(&'b self, bound: &'b [(Name, Ty, Place)]) -> Scope<'b> {
        Scope { bound, ..*self }
    }

    fn value(&self, name: &Name) -> Option<(Ty, Place)> {
        if let Some((_, ty, place)) = self
            .bound
            .iter()
            .rev()
            .find(|(variable, ..)| variable == name)
        {
            return Some((ty.clone(), place.clone()));
        }
        let offset = usize::from(self.def.self_param.is_some());
        if name == "self" {
            return self.args.first().filter(|_| offset == 1).cloned();
        }
        let at =
            self.def.params.iter().position(
                |param| matches!(&param.pat, Pat::Bind { name: own, .. } if own == name),
            )?;
        self.args.get(at + offset).cloned()
    }
}

/// Returns the place of the lock whose guard `function` returns: `fn shelf(&self) -> MutexGuard<T>
/// { self.shelf.lock() }`.
pub(crate) fn acquired(
    index: &Index,
    function: FnId,
    args: &[(Ty, Place)],
    depth: u32,
) -> Option<Place> {
    let data = index.fn_data(function);
    let body = read_body(index, data, depth)?;
    let (tail, scope) = body.value_and_scope()?;
    acquired_by(index, &tail, &Scope::of(index, data, scope, args, depth))
}

pub(crate) fn acquired_by(index: &Index, expr: &Expr, scope: &Scope<'_>) -> Option<Place> {
    match &expr.kind {
        ExprKind::Await(base) | ExprKind::Try(base) => acquired_by(index, base, scope),
        ExprKind::Match { scrutinee, arms } => acquired_by(index, scrutinee, scope)
            .or_else(|| acquired_in_arms(index, scrutinee, arms, scope)),
        ExprKind::Block { block, label: None } => acquired_by(index, only_tail(block)?, scope),
        // A guard type of the workspace that wraps the library's guard.
        ExprKind::Call { args, .. } => args.iter().find_map(|arg| acquired_by(index, arg, scope)),
        ExprKind::Struct { fields, .. } => fields
            .iter()
            .find_map(|(_, value)| acquired_by(index, value, scope)),
        ExprKind::MethodCall {
            receiver, method, ..
        } => match evaluate(index, receiver, scope) {
            Some((ty, place)) => {
                let found = index.method(&ty, method)?;
                let place = dereferenced(index, &ty, place, scope.depth, |at| *at == found.self_ty);
                let model = &index.fn_data(found.function).model;
                match model.acquire {
                    Some(_) => Some(place),
                    None => acquired(
                        index,
                        found.function,
                        &[(found.self_ty, place)],
                        scope.depth + 1,
                    )
                    .or_else(|| acquired_by(index, receiver, scope)),
                }
            }
            None => acquired_by(index, receiver, scope),
        },
        _ => None,
    }
}

pub(crate) fn evaluate(index: &Index, expr: &Expr, scope: &Scope<'_>) -> Option<(Ty, Place)> {
    match &expr.kind {
        ExprKind::Path(path) => named(index, path, scope),
        ExprKind::Field { base, name } => {
            let (ty, place) = evaluate(index, base, scope)?;
            let (field_ty, owner) = index.field(&ty, name)?;
            let place = dereferenced(index, &ty, place, scope.depth, |at| at.head() == owner);
            Some((field_ty, field_of(index, &place, owner, name)))
        }
        ExprKind::Ref(base) | ExprKind::Deref(base) => evaluate(index, base, scope),
        ExprKind::Block { block, label: None } => evaluate(index, only_tail(block)?, scope),
        ExprKind::Index { base, index: at } if !matches!(at.kind, ExprKind::Range(..)) => {
            let (ty, place) = evaluate(index, base, scope)?;
            Some((index.element(&ty), element_of(&place)))
        }
        ExprKind::Await(base) => {
            let (ty, place) = evaluate(index, base, scope)?;
            Some((
                if let Ty::Future(future) = &ty {
                    future.output.clone()
                } else {
                    ty
                },
                place,
            ))
        }
        ExprKind::Try(base) => {
            evaluate(index, base, scope).map(|(ty, place)| (ty.peeled().arg(0), place))
        }
        ExprKind::Call { callee, args } => {
            let (ExprKind::Path(path), [only]) = (&callee.kind, args.as_slice()) else {
                return None;
            };
            let wrapper = match path.name().as_str() {
                // `Arc::clone(&self.x)`.
                "clone" => return evaluate(index, only, scope),
                "Some" => index.well_known.option,
                "Ok" => index.well_known.result,
                _ => return None,
            };
            evaluate(index, only, scope).map(|(ty, place)| (Ty::Adt(wrapper, [ty].into()), place))
        }
        ExprKind::MethodCall {
            receiver,
            method,
            args,
            ..
        } => {
            let (ty, place) = evaluate(index, receiver, scope)?;
            if let [
                Expr {
                    kind: ExprKind::Closure(def),
                    ..
                },
            ] = args.as_slice()
                && index
                    .method(&ty, method)
                    .is_some_and(|found| index.fn_data(found.function).model.yields)
            {
                return yielded(index, def, (ty.peeled().arg(0), place), scope);
            }
            through_method(index, &ty, place, method, scope.depth)
        }
        _ => None,
    }
}

/// Returns the type and place of a closure's result when the closure is called with the given
/// value.
fn yielded(
    index: &Index,
    def: &ClosureDef,
    (ty, place): (Ty, Place),
    scope: &Scope<'_>,
) -> Option<(Ty, Place)> {
    let [
        Param {
            pat: Pat::Bind {
                name, sub: None, ..
            },
            ..
        },
    ] = def.params.as_slice()
    else {
        return None;
    };
    let mut bound = scope.bound.to_vec();
    bound.push((*name, ty, place));
    evaluate(index, &def.body, &scope.within(&bound))
}

/// Returns the type and place of the parameter, pattern binding or static that `path` names.
fn named(index: &Index, path: &PathRef, scope: &Scope<'_>) -> Option<(Ty, Place)> {
    path.ident()
        .and_then(|name| scope.value(&name))
        .or_else(|| {
            let resolved = index.resolve_path(scope.module, path, Namespace::Values)?;
            match resolved.def {
                Def::Static(id) if resolved.n_used == path.segments.len() => {
                    Some(static_of(index, id))
                }
                _ => None,
            }
        })
}

fn through_method(
    index: &Index,
    ty: &Ty,
    place: Place,
    method: &Name,
    depth: u32,
) -> Option<(Ty, Place)> {
    let Some(found) = index.method(ty, method) else {
        let is_same = matches!(
            method.as_str(),
            "clone" | "context" | "with_context" | "wrap_err" | "wrap_err_with"
        );
        return is_same.then(|| (ty.peeled().clone(), place));
    };

    let place = dereferenced(index, ty, place, depth, |at| *at == found.self_ty);
    let data = index.fn_data(found.function);
    let model = data.model;
    if data.is_model || model.acquire.is_some() {
        let is_part = model.same || model.element || model.acquire.is_some();
        if !is_part || model.yields || model.take {
            return None;
        }

        let place = if model.element && !model.same {
            element_of(&place)
        } else {
            place
        };
        // The value behind a guard is a different place from the lock itself.
        let place = if model.acquire.is_some() {
            guarded(place)
        } else {
            place
        };
        let scope = index.fn_scope(data, Some(&found.self_ty));
        return Some((index.result_type(data, &scope, None), place));
    }
    through(index, found.function, &[(found.self_ty, place)], depth + 1)
}
