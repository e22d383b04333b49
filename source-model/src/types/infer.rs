//! Forward type inference. Resolves the types written in source code, and computes the types of
//! associated types, fields, dereferences and iterator items.

use std::iter::successors;
use std::sync::Arc;

use crate::base::ids::{FnId, TraitId, TypeId};
use crate::base::names::joined;
use crate::syntax::ir::{Generics, Name, PathRef, Segment, TypeRef};
use crate::types::budget::TypeQuery;
use crate::types::index::{Def, FnData, ImplData, Index, ModuleId, Owner, Shape};
use crate::types::resolve::Namespace;
use crate::types::{Bound, CallableTy, FutureTy, Ty, segment_names};

/// The maximum nesting depth of types and aliases. Anything deeper is `Unknown`.
pub(crate) const MAX_DEPTH: u32 = 24;
/// The maximum number of autoderef steps.
const MAX_DEREF: usize = 10;

/// The scope in which the names in a type expression are resolved.
#[derive(Clone, Debug)]
pub(crate) struct TypeScope {
    pub(crate) module: ModuleId,
    /// The type of `Self`.
    pub(crate) self_ty: Option<Ty>,
    /// Generic parameters in scope, innermost last.
    pub(crate) generics: Vec<(Name, Ty)>,
}

impl TypeScope {
    pub(crate) fn of_module(module: ModuleId) -> TypeScope {
        TypeScope {
            module,
            self_ty: None,
            generics: Vec::new(),
        }
    }

    pub(crate) fn generic(&self, name: &Name) -> Option<&Ty> {
        self.generics
            .iter()
            .rev()
            .find(|(known, _)| known == name)
            .map(|(_, ty)| ty)
    }

    pub(crate) fn bind(&mut self, name: &Name, ty: Ty) {
        match self
            .generics
            .iter_mut()
            .rev()
            .find(|(known, _)| known == name)
        {
            Some(entry) => entry.1 = ty,
            None => self.generics.push((name.clone(), ty)),
        }
    }
}

impl Index {
    /// Resolves a type as written in the source to a [`Ty`].
    pub(crate) fn lower(&self, ty: &TypeRef, scope: &TypeScope) -> Ty {
        self.lower_at(ty, scope, 0)
    }

    pub(crate) fn lower_at(&self, ty: &TypeRef, scope: &TypeScope, depth: u32) -> Ty {
        let Some(_question) = TypeQuery::open().filter(|_| depth <= MAX_DEPTH) else {
            return Ty::Unknown("type nested too deeply");
        };

        let lower_all = |types: &[TypeRef]| {
            types
                .iter()
                .map(|ty| self.lower_at(ty, scope, depth + 1))
                .collect::<Vec<_>>()
        };
        match ty {
            TypeRef::Path(path) => self.lower_path(path, scope, depth),
            TypeRef::Ref(inner, _) => Ty::reference(self.lower_at(inner, scope, depth + 1)),
            TypeRef::Tuple(parts) => Ty::Tuple(lower_all(parts).into()),
            TypeRef::Slice(inner) => Ty::Slice(Arc::new(self.lower_at(inner, scope, depth + 1))),
            TypeRef::Dyn(bounds) | TypeRef::ImplTrait(bounds) => {
                self.bounded(bounds, scope, depth, None)
            }
            TypeRef::Fn {
                params,
                ret,
                is_once,
            } => Ty::Callable(Arc::new(CallableTy {
                params: lower_all(params),
                ret: self.lower_at(ret, scope, depth + 1),
                body: None,
                is_once: *is_once,
            })),
            TypeRef::Projection { base, name, .. } => {
                let base = self.lower_at(base, scope, depth + 1);
                self.associated(&base, name, depth + 1)
            }
            TypeRef::Never => Ty::Never,
            TypeRef::Infer => Ty::Unknown("not written"),
        }
    }

    fn lower_path(&self, path: &PathRef, scope: &TypeScope, depth: u32) -> Ty {
        if let Some(qself) = &path.qself {
            let base = self.lower_at(qself, scope, depth + 1);
            return match path.segments.last() {
                Some(last) => self.associated(&base, &last.name, depth + 1),
                None => base,
            };
        }

        let Some(first) = path.segments.first() else {
            return Ty::Unknown("empty path");
        };
        let bound = if first.name == "Self" {
            scope.self_ty.clone()
        } else {
            scope.generic(&first.name).cloned()
        };
        if let Some(ty) = bound {
            return path.segments[1..].iter().fold(ty, |ty, segment| {
                self.associated(&ty, &segment.name, depth + 1)
            });
        }

        if path.segments.len() == 1
            && let Some(ty) = primitive(&first.name)
        {
            return ty;
        }
        self.lower_named(path, scope, depth)
    }

    fn lower_named(&self, path: &PathRef, scope: &TypeScope, depth: u32) -> Ty {
        let names = segment_names(path);
        let last = path.segments.last().expect("a path has a segment");
        let args: Vec<Ty> = last
            .args
            .iter()
            .map(|arg| self.lower_at(arg, scope, depth + 1))
            .collect();
        let Some(resolved) = self.resolve_path(scope.module, path, Namespace::Types) else {
            return Ty::Outside(joined(&names), args.into());
        };

        match resolved.def {
            Def::Type(ty) if resolved.n_used == names.len() => self.adt(ty, args),
            Def::Variant(ty, _) => self.adt(ty, args),
            Def::Alias(alias) => {
                let data = &self.aliases[alias as usize];
                let mut inner = TypeScope::of_module(data.module);
                self.bind_params(&data.def.generics, &args, &mut inner);
                self.lower_at(&data.def.ty, &inner, depth + 1)
            }
            // A trait written as a type without `dyn` (edition 2015).
            Def::Trait(_) => self.bounded(&[TypeRef::Path(path.clone())], scope, depth, None),
            Def::Outside(path) => Ty::Outside(path, args.into()),
            _ => Ty::Unknown("path does not name a type"),
        }
    }

    /// Returns the named type with its arguments, filling in missing ones from their defaults.
    fn adt(&self, ty: TypeId, mut args: Vec<Ty>) -> Ty {
        let params = &self.type_data(ty).generics().params;
        for param in params.iter().skip(args.len()) {
            let default = param.default.as_ref();
            let scope = TypeScope::of_module(self.type_data(ty).module);
            args.push(
                default.map_or(Ty::Unknown("inferred type argument"), |default| {
                    self.lower(default, &scope)
                }),
            );
        }
        Ty::Adt(ty, args.into())
    }

    /// Binds type parameters to arguments; missing ones take their default.
    pub(crate) fn bind_params(&self, generics: &Generics, args: &[Ty], scope: &mut TypeScope) {
        for (position, param) in generics.params.iter().enumerate() {
            let ty = match (args.get(position), &param.default) {
                (Some(ty), _) => ty.clone(),
                (None, Some(default)) => self.lower(default, scope),
                (None, None) => Ty::Unknown("inferred type argument"),
            };
            scope.generics.push((param.name.clone(), ty));
        }
    }

    /// Declares the parameters of `generics` in `scope` as placeholder types with their bounds.
    pub(crate) fn declare_params(&self, generics: &Generics, scope: &mut TypeScope) {
        self.declare_params_at(generics, scope, 0);
    }

    fn declare_params_at(&self, generics: &Generics, scope: &mut TypeScope, depth: u32) {
        for param in &generics.params {
            scope.generics.push((
                param.name.clone(),
                Ty::Param(param.name.clone(), Arc::from([])),
            ));
        }
        // Bind callables last, because a callable's return type may be declared after it:
        // `F: Fn() -> Fut, Fut: Future`.
        let calls = |bounds: &[TypeRef]| {
            bounds
                .iter()
                .any(|bound| matches!(bound, TypeRef::Fn { .. }))
        };
        for is_call in [false, true] {
            for param in generics
                .params
                .iter()
                .filter(|param| calls(&param.bounds) == is_call)
            {
                let ty = self.bounded(&param.bounds, scope, depth, Some(&param.name));
                scope.bind(&param.name, ty);
            }
        }
    }

    /// Returns the type that `bounds` describe: a callable, a future, or a type parameter or trait
    /// object with those traits.
    fn bounded(
        &self,
        bounds: &[TypeRef],
        scope: &TypeScope,
        depth: u32,
        param: Option<&Name>,
    ) -> Ty {
        let lowered: Vec<Bound> = bounds
            .iter()
            .filter_map(|bound| self.lower_bound(bound, scope, depth + 1))
            .collect();
        if let Some(call) = lowered.iter().find_map(|bound| bound.call.clone()) {
            return Ty::Callable(call);
        }

        let future = self.well_known.future;
        // A subtrait of `Future` without functions of its own is just an alias for `Future`.
        let is_name =
            |id: TraitId| self.trait_data(id).fns.is_empty() && self.is_subtrait_of(id, future);
        let is_future =
            |bound: &&Bound| bound.of_trait.is_some_and(|id| id == future || is_name(id));
        if let Some(bound) = lowered.iter().find(is_future) {
            let output = match bound.bindings.iter().find(|(name, _)| name == "Output") {
                Some((_, ty)) => ty.clone(),
                None if bound.of_trait == Some(future) => Ty::Unknown("output of a generic future"),
                None => self.associated(
                    &Ty::Dyn([bound.clone()].into()),
                    &self.well_known.names.output,
                    depth + 1,
                ),
            };
            return Ty::Future(Arc::new(FutureTy { output, runs: None }));
        }

        match param {
            Some(name) => Ty::Param(name.clone(), lowered.into()),
            None => Ty::Dyn(lowered.into()),
        }
    }

    fn lower_bound(&self, bound: &TypeRef, scope: &TypeScope, depth: u32) -> Option<Bound> {
        match bound {
            TypeRef::Fn {
                params,
                ret,
                is_once,
            } => {
                let params = params
                    .iter()
                    .map(|ty| self.lower_at(ty, scope, depth))
                    .collect();
                let ret = self.lower_at(ret, scope, depth);
                let call = Some(Arc::new(CallableTy {
                    params,
                    ret,
                    body: None,
                    is_once: *is_once,
                }));
                Some(Bound {
                    of_trait: None,
                    path: "Fn".into(),
                    args: Vec::new(),
                    bindings: Vec::new(),
                    call,
                })
            }
            TypeRef::Path(path) => {
                let last = path.segments.last()?;
                Some(Bound {
                    of_trait: self.trait_of(scope.module, path),
                    path: joined(&segment_names(path)),
                    args: last
                        .args
                        .iter()
                        .map(|ty| self.lower_at(ty, scope, depth))
                        .collect(),
                    bindings: self.lower_bindings(last, scope, depth),
                    call: None,
                })
            }
            _ => None,
        }
    }

    fn lower_bindings(&self, segment: &Segment, scope: &TypeScope, depth: u32) -> Vec<(Name, Ty)> {
        segment
            .bindings
            .iter()
            .map(|(name, ty)| (name.clone(), self.lower_at(ty, scope, depth)))
            .collect()
    }

    /// Returns the type scope inside an impl, for a receiver of type `self_ty`.
    pub(crate) fn impl_scope(&self, data: &ImplData, self_ty: &Ty) -> TypeScope {
        self.impl_scope_at(data, self_ty, 0)
    }

    pub(crate) fn impl_scope_at(&self, data: &ImplData, self_ty: &Ty, depth: u32) -> TypeScope {
        let mut scope = TypeScope::of_module(data.module);
        self.declare_params_at(&data.def.generics, &mut scope, depth);
        let header = match &data.def.self_ty {
            TypeRef::Ref(inner, _) => inner,
            other => other,
        };
        self.unify_header(header, self_ty.peeled(), &mut scope, &data.def.generics);
        scope.self_ty = Some(self_ty.clone());
        scope
    }

    /// Dereferences `ty` once, through a reference or a `Deref` impl of the workspace or a library
    /// model.
    pub(crate) fn deref_step(&self, ty: &Ty) -> Option<Ty> {
        match ty {
            Ty::Ref(inner) => Some((**inner).clone()),
            Ty::Adt(id, args) => {
                let found = self
                    .impls_of_type(*id)
                    .find(|data| data.of_trait == Some(self.well_known.deref))?;
                let target = found.assoc.get(&self.well_known.names.target)?;
                // Most pointers lead to their only argument, which needs no unification.
                if let ([param], [arg @ Ty::Adt(..)]) = (found.def.self_ty.args(), &args[..])
                    && let Some(name) = target.path().and_then(PathRef::ident)
                    && param.path().and_then(PathRef::ident) == Some(name)
                    && self.is_model_type(*id)
                {
                    return Some(arg.clone());
                }
                Some(self.lower(target, &self.impl_scope(found, ty)))
            }
            Ty::Param(_, bounds) | Ty::Dyn(bounds) => bounds
                .iter()
                .filter(|bound| {
                    bound
                        .of_trait
                        .is_some_and(|of_trait| self.is_deref(of_trait))
                })
                .flat_map(|bound| &bound.bindings)
                .find(|(name, _)| name == "Target")
                .map(|(_, ty)| ty.clone()),
            _ => None,
        }
    }

    /// Returns `true` for `Deref` and its subtraits, such as `DerefMut`.
    pub(crate) fn is_deref(&self, of_trait: TraitId) -> bool {
        self.is_subtrait_of(of_trait, self.well_known.deref)
    }

    /// Returns the `deref` function of the type's `Deref` impl.
    pub(crate) fn deref_function(&self, ty: &Ty) -> Option<FnId> {
        let found = self
            .impls_of_type(ty.head()?)
            .find(|data| data.of_trait == Some(self.well_known.deref))?;
        found.fns.get(&self.well_known.names.deref).copied()
    }

    /// Iterates over `ty` and its successive dereferences. The number of steps is limited, since a
    /// type can dereference to itself.
    pub(crate) fn derefs(&self, ty: &Ty) -> impl Iterator<Item = Ty> {
        successors(Some(ty.clone()), |at| self.deref_step(at)).take(MAX_DEREF)
    }

    /// Looks up a field with autoderef. Returns the field's type and the type that declares it.
    pub(crate) fn field(&self, base: &Ty, name: &Name) -> Option<(Ty, Option<TypeId>)> {
        self.derefs(base).find_map(|at| match &at {
            Ty::Adt(id, args) => Some((self.declared_field(*id, args, name, None)?, Some(*id))),
            Ty::Tuple(parts) => Some((parts.get(name.parse::<usize>().ok()?)?.clone(), None)),
            _ => None,
        })
    }

    /// Returns the declared type of a field, with the owning type's arguments substituted.
    pub(crate) fn declared_field(
        &self,
        id: TypeId,
        args: &[Ty],
        name: &Name,
        variant: Option<u32>,
    ) -> Option<Ty> {
        let data = self.type_data(id);
        let field = match (&data.shape, variant) {
            (Shape::Struct(def), _) => def.fields.iter().find(|field| {
                field.name == *name && self.predicate_holds(data.module, field.cfg.as_ref())
            })?,
            (Shape::Enum(def), Some(variant)) => def
                .variants
                .get(variant as usize)?
                .fields
                .iter()
                .find(|field| field.name == *name)?,
            (Shape::Enum(_), None) => return None,
        };

        let mut scope = TypeScope::of_module(data.module);
        self.bind_params(data.generics(), args, &mut scope);
        scope.self_ty = Some(Ty::Adt(id, args.into()));
        Some(self.lower(&field.ty, &scope))
    }

    /// Returns the type scope of a function's signature, including the function's own type
    /// parameters.
    pub(crate) fn fn_scope(&self, data: &FnData, self_ty: Option<&Ty>) -> TypeScope {
        let mut scope = match (data.owner, self_ty) {
            (Owner::Impl(id), Some(self_ty)) => self.impl_scope(&self.impls[id as usize], self_ty),
            (Owner::Impl(id), None) => {
                let data = &self.impls[id as usize];
                let mut scope = TypeScope::of_module(data.module);
                self.declare_params(&data.def.generics, &mut scope);
                scope.self_ty = Some(self.lower(&data.def.self_ty, &scope));
                scope
            }
            (Owner::Trait(id), _) => {
                let mut scope = TypeScope::of_module(data.module);
                let generics = &self.trait_data(id).def.generics;
                match self_ty.and_then(|ty| bound_args(ty, id)) {
                    Some(args) => self.bind_params(generics, args, &mut scope),
                    None => self.declare_params(generics, &mut scope),
                }
                scope.self_ty = Some(self_ty.cloned().unwrap_or_else(|| self.self_of_trait(id)));
                scope
            }
            (Owner::Module, _) => TypeScope::of_module(data.module),
        };

        self.declare_params(&data.def.generics, &mut scope);
        scope
    }

    /// Returns the type of `Self` inside a trait: a type parameter bounded by the trait.
    fn self_of_trait(&self, of_trait: TraitId) -> Ty {
        let bound = Bound {
            of_trait: Some(of_trait),
            path: self.trait_data(of_trait).path.clone(),
            args: Vec::new(),
            bindings: Vec::new(),
            call: None,
        };
        Ty::Param("Self".into(), Arc::from([bound]))
    }

    /// Returns the generic parameters of a function and of its impl, for unification.
    pub(crate) fn all_generics(&self, data: &FnData) -> Generics {
        let mut all = Generics::default();
        if let Owner::Impl(id) = data.owner {
            all.params
                .extend(self.impls[id as usize].def.generics.params.iter().cloned());
        }
        all.params.extend(data.def.generics.params.iter().cloned());
        all
    }

    /// Returns the function's return type with the type parameters bound in `scope`. For an
    /// `async fn` this is a future.
    pub(crate) fn result_type(
        &self,
        data: &FnData,
        scope: &TypeScope,
        runs: Option<crate::base::locks::BodyId>,
    ) -> Ty {
        let output = close(self.lower(&data.def.ret, scope));
        if data.is_async {
            return Ty::Future(Arc::new(FutureTy { output, runs }));
        }
        output
    }

    /// Returns the type of `value[key]` for a value of type `ty`.
    pub(crate) fn element(&self, ty: &Ty) -> Ty {
        if let Some(element) = self.result_by_signature(ty.peeled(), "index") {
            return element.peeled().clone();
        }
        // The collection may be behind references and smart pointers.
        let behind = self.derefs(ty).filter(|at| !matches!(at, Ty::Ref(_)));
        let found = behind
            .map(|at| (self.iterated(&at), at))
            .find(|(item, _)| !item.is_unknown());
        let (item, collection) =
            found.unwrap_or_else(|| (self.iterated(ty.peeled()), ty.peeled().clone()));
        match &item {
            // Indexing a map yields only the value of a key-value pair, but indexing a list of
            // pairs yields the whole pair.
            Ty::Tuple(parts) if parts.len() == 2 && !is_list_of(&collection, &item) => {
                parts[1].peeled().clone()
            }
            _ => item.peeled().clone(),
        }
    }

    /// Returns the type of `x` in `for x in value`, for a value of type `ty`.
    pub(crate) fn iterated(&self, ty: &Ty) -> Ty {
        let Some(_question) = TypeQuery::open() else {
            return Ty::Unknown("type nested too deeply");
        };
        let by_ref = matches!(ty, Ty::Ref(_));
        let item = self.derefs(ty).find_map(|at| self.item_of(&at));
        match item.unwrap_or(Ty::Unknown("item of an unknown iterator")) {
            item if by_ref && !matches!(ty.peeled(), Ty::Dyn(_) | Ty::Param(..)) => ref_item(item),
            item => item,
        }
    }

    /// Returns the item type of `ty` itself. `None` means that the caller should try the
    /// dereferenced type.
    fn item_of(&self, ty: &Ty) -> Option<Ty> {
        match ty {
            Ty::Ref(_) => None,
            Ty::Unknown(cause) => Some(Ty::Unknown(cause)),
            Ty::Slice(inner) => Some((**inner).clone()),
            Ty::Outside(..) => self.item_of(&self.result_by_signature(ty, "into_iter")?),
            Ty::Dyn(bounds) | Ty::Param(_, bounds) => Some(
                bounds
                    .iter()
                    .flat_map(|bound| &bound.bindings)
                    .find(|(name, _)| name == "Item")
                    .map_or(Ty::Unknown("item of a generic iterator"), |(_, ty)| {
                        ty.clone()
                    }),
            ),
            Ty::Adt(id, _) if *id == self.well_known.option || *id == self.well_known.result => {
                Some(ty.arg(0))
            }
            Ty::Adt(id, _) => {
                if self.type_data(*id).model.family.is_some()
                    && let Some(method) = self.method(ty, &self.well_known.names.iter)
                {
                    let data = self.fn_data(method.function);
                    let made = self.lower(&data.def.ret, &self.fn_scope(data, Some(ty)));
                    return Some(self.iterated(&made));
                }
                self.associated_in_impls(ty, &self.well_known.names.item, 0)
            }
            _ => None,
        }
    }

    /// Returns the type that awaiting `ty` yields.
    pub(crate) fn awaited(&self, ty: &Ty) -> Ty {
        self.derefs(ty)
            .find_map(|at| self.output_of(&at))
            .unwrap_or(Ty::Unknown("output of an unknown future"))
    }

    /// Returns `true` if `ty` itself is a future: the result of an `async fn`, or a type that
    /// implements `Future`.
    pub(crate) fn is_future(&self, ty: &Ty) -> bool {
        !ty.is_unknown() && self.output_of(ty).is_some()
    }

    /// Returns the output type of the future `ty`, without autoderef.
    fn output_of(&self, ty: &Ty) -> Option<Ty> {
        match ty {
            Ty::Future(future) => Some(future.output.clone()),
            Ty::Unknown(cause) => Some(Ty::Unknown(cause)),
            Ty::Adt(id, _) => self
                .impls_of_type(*id)
                .filter(|data| data.of_trait == Some(self.well_known.future))
                .find_map(|data| {
                    Some(self.lower(
                        data.assoc.get(&self.well_known.names.output)?,
                        &self.impl_scope(data, ty),
                    ))
                }),
            _ => None,
        }
    }

    pub(crate) fn result_of(&self, ok: Ty, err: Ty) -> Ty {
        Ty::Adt(self.well_known.result, Arc::from([ok, err]))
    }

    pub(crate) fn vec_of(&self, inner: Ty) -> Ty {
        Ty::Adt(self.well_known.vec, Arc::from([inner]))
    }

    pub(crate) fn string(&self) -> Ty {
        Ty::Adt(self.well_known.string, Arc::from([]))
    }
}

/// Returns `true` if `collection` is parameterized by its item type, like a list, and not by a key
/// and a value.
fn is_list_of(collection: &Ty, item: &Ty) -> bool {
    let is_item = |ty: &Ty| ty == item || matches!(ty, Ty::Slice(inner) if **inner == *item);
    is_item(collection) || collection.args().iter().any(is_item)
}

/// Returns the item type of iterating by reference. Iterating `&map` yields a reference to each
/// part of the pair.
fn ref_item(item: Ty) -> Ty {
    match item {
        Ty::Tuple(parts) => Ty::Tuple(parts.iter().cloned().map(Ty::reference).collect()),
        other => Ty::reference(other),
    }
}

/// Returns the trait's arguments in a bound of `ty`: `Depot` for a parameter bounded by
/// `AsRef<Depot>`.
pub(crate) fn bound_args(ty: &Ty, of_trait: TraitId) -> Option<&[Ty]> {
    let (Ty::Param(_, bounds) | Ty::Dyn(bounds)) = ty else {
        return None;
    };
    bounds
        .iter()
        .find(|bound| bound.of_trait == Some(of_trait))
        .map(|bound| bound.args.as_slice())
}

/// Replaces an unresolved type parameter by `Unknown`, since it has no meaning outside the callee.
/// A parameter with bounds is kept, for method dispatch.
fn close(ty: Ty) -> Ty {
    match ty {
        Ty::Param(_, bounds) if bounds.is_empty() => Ty::Unknown("generic result"),
        other => other,
    }
}

/// Returns the primitive type called `name`.
pub(crate) fn primitive(name: &str) -> Option<Ty> {
    Some(match name {
        "str" => Ty::Str,
        "u8" | "u16" | "u32" | "u64" | "u128" | "usize" | "i8" | "i16" | "i32" | "i64" | "i128"
        | "isize" | "f32" | "f64" | "bool" | "char" => Ty::Scalar,
        _ => return None,
    })
}
