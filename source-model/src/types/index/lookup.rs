//! Lookups in the index, by id and by name.

use super::{CrateData, FnData, ImplData, Index, ModuleData, ModuleId, TraitData, TypeData};
use crate::base::ids::{FnId, TraitId, TypeId};
use crate::base::span::{FileId, Span, TextRange};
use crate::project::library_models::{ALIASES, CALLING_BACK};
use crate::syntax::ir::{Generics, Name, PathRef};
use crate::types::Ty;
use crate::types::index::Def;
use crate::types::resolve::Namespace;

impl Index {
    /// Resolves the self type path of an impl header. Returns `None` if the path names one of the
    /// impl's type parameters.
    pub(super) fn head_type(
        &self,
        module: ModuleId,
        path: &PathRef,
        generics: &Generics,
    ) -> Option<TypeId> {
        if generics.declares(path) {
            return None;
        }
        self.type_of_path(module, path, 0)
    }

    /// Returns the span of expanded code within the macro's definition, or `None` if the code does
    /// not come from a macro.
    pub(crate) fn in_definition(&self, file: FileId, range: TextRange) -> Option<Span> {
        (range.start.call() > 0).then(|| self.expansions.placed(file, range))
    }

    /// Returns `true` if a `cfg` predicate in the code of `module` holds.
    pub(crate) fn predicate_holds(
        &self,
        module: ModuleId,
        predicate: Option<&crate::base::cfg::CfgExpr>,
    ) -> bool {
        let krate = &self.crates[self.modules[module.0 as usize].krate as usize];
        predicate.is_none_or(|predicate| krate.is_model || krate.cfg.matches(predicate))
    }

    pub(crate) fn type_data(&self, ty: TypeId) -> &TypeData {
        &self.types[ty.0 as usize]
    }

    pub(crate) fn fn_data(&self, function: FnId) -> &FnData {
        &self.fns[function.0 as usize]
    }

    pub(crate) fn trait_data(&self, of_trait: TraitId) -> &TraitData {
        &self.traits[of_trait.0 as usize]
    }

    pub(crate) fn module(&self, module: ModuleId) -> &ModuleData {
        &self.modules[module.0 as usize]
    }

    /// Converts a range in the parsed form of `file` to a span.
    pub(crate) fn span(&self, file: FileId, range: TextRange) -> Span {
        self.expansions.span(file, range)
    }

    /// Returns the name in the declaration of the type that a module calls `name`. The two differ
    /// after `use .. as`.
    pub(crate) fn original_name(&self, module: ModuleId, name: Name) -> &'static str {
        let path = match self
            .resolve(module, &[name], Namespace::Types)
            .map(|found| found.def)
        {
            Some(Def::Type(ty)) => self.type_data(ty).path,
            Some(Def::Outside(path)) => path,
            _ => name,
        };
        path.as_str().rsplit("::").next().unwrap_or_default()
    }

    pub(crate) fn crate_of(&self, module: ModuleId) -> &CrateData {
        &self.crates[self.module(module).krate as usize]
    }

    pub(crate) fn is_model_type(&self, ty: TypeId) -> bool {
        self.crate_of(self.type_data(ty).module).is_model
    }

    /// Returns `true` if the trait is declared in the workspace.
    pub(crate) fn is_own_trait(&self, of_trait: TraitId) -> bool {
        !self.crate_of(self.trait_data(of_trait).module).is_model
    }

    /// Returns `true` if `ty` is itself a guard, as opposed to a type that holds one.
    pub(crate) fn is_guard(&self, ty: &Ty) -> bool {
        matches!(ty, Ty::Adt(id, _) if self.type_data(*id).model.guard.is_some())
    }

    /// Returns `true` if `ty` is a lock, according to a library model or because it implements a
    /// lock trait.
    pub(crate) fn is_lock(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Adt(id, _) => self.type_data(*id).model.family.is_some(),
            Ty::Param(_, bounds) | Ty::Dyn(bounds) => bounds.iter().any(|bound| {
                bound
                    .of_trait
                    .is_some_and(|of_trait| self.trait_locks.binary_search(&of_trait).is_ok())
            }),
            _ => false,
        }
    }

    pub(crate) fn impls_of_type(&self, ty: TypeId) -> impl Iterator<Item = &ImplData> {
        self.impls_of_type
            .get(&ty)
            .into_iter()
            .flatten()
            .map(|id| &self.impls[*id as usize])
    }

    /// Returns `true` if the external crate may store a callback from the workspace and run it
    /// during any later call into that crate.
    pub(crate) fn may_call_back(&self, krate: &str) -> bool {
        CALLING_BACK.contains(&krate) || self.crates_named(krate).next().is_none()
    }

    /// Returns `true` for a library type that dereferences to its contents: `Arc`, `Box`, a guard.
    pub(crate) fn is_pointer_type(&self, ty: TypeId) -> bool {
        let derefs = |data: &ImplData| data.of_trait == Some(self.well_known.deref);
        self.is_model_type(ty) && self.impls_of_type(ty).any(derefs)
    }

    pub(crate) fn impls_of_trait(&self, of_trait: TraitId) -> impl Iterator<Item = &ImplData> {
        self.impls_of_trait
            .get(&of_trait)
            .into_iter()
            .flatten()
            .map(|id| &self.impls[*id as usize])
    }

    /// Returns the workspace function that implements `method` of the external trait `of_trait` for
    /// `ty`, together with the self type.
    pub(crate) fn implemented_here(
        &self,
        ty: &Ty,
        (of_trait, method): (&str, &str),
    ) -> Option<(FnId, Ty)> {
        let ty = ty.peeled();
        let is_it = |data: &&ImplData| data.trait_name().is_some_and(|name| name == of_trait);
        let mut impls = self
            .impls_of_type(ty.head()?)
            .filter(is_it)
            .filter(|data| self.impl_fits(data, ty));
        let function = impls.find_map(|data| data.fns.get(&Name::new(method)).copied())?;
        let data = self.fn_data(function);
        (!data.is_model || data.model.acquire.is_some()).then(|| (function, ty.clone()))
    }

    pub(crate) fn blanket_impls(&self) -> impl Iterator<Item = &ImplData> {
        self.blanket_impls
            .iter()
            .map(|id| &self.impls[*id as usize])
    }

    pub(crate) fn block_scope(&self, module: ModuleId, id: u32) -> Option<ModuleId> {
        self.block_scopes.get(&(module, id)).copied()
    }

    /// Returns the crates called `name`, curated library models first.
    pub(crate) fn crates_named(&self, name: &str) -> impl Iterator<Item = &CrateData> {
        let name = ALIASES
            .iter()
            .find(|alias| alias.0 == name)
            .map_or(name, |alias| alias.1);
        let known = self.crates_by_name.get(name);
        known
            .into_iter()
            .flatten()
            .map(|id| &self.crates[*id as usize])
    }
}
