//! The types of library functions whose behaviour no library model describes.
//!
//! A `#[signatures]` impl names a type or module that stays external. Its functions only carry
//! inference through a chain of calls, so lints and audits treat them like any undeclared one.

use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::Cause;
use crate::project::library_models::FnModel;
use crate::syntax::ir::{FnDef, ImplDef, ItemKind, Name};
use crate::types::index::{Index, ModuleId};
use crate::types::infer::TypeScope;
use crate::types::{Ty, segment_names};

/// The `#[signatures]` impls, by the first and last segment of their path. The modules in between
/// differ with re-exports.
#[derive(Debug, Default)]
pub(crate) struct Signatures(HashMap<(&'static str, &'static str), Vec<Declared>>);

type Declared = (ModuleId, Arc<ImplDef>);

/// A function's declaration, and the scope of its types.
pub(crate) struct Signature<'a> {
    pub(crate) def: &'a FnDef,
    pub(crate) scope: TypeScope,
    pub(crate) model: FnModel,
}

impl Signatures {
    pub(crate) fn add(&mut self, module: ModuleId, def: &Arc<ImplDef>) {
        let names = def.self_ty.path().map(segment_names).unwrap_or_default();
        if let (Some(first), Some(last)) = (names.first(), names.last()) {
            self.0
                .entry((first.as_str(), last.as_str()))
                .or_default()
                .push((module, Arc::clone(def)));
        }
    }
}

impl Index {
    /// Returns the signature of the function `name` of an external type or module.
    pub(crate) fn signature(&self, owner: &Ty, name: Name) -> Option<Signature<'_>> {
        let path = self.library_path(owner)?;
        let known = self
            .signatures
            .0
            .get(&(path.split(':').next()?, path.rsplit(':').next()?))?;
        // Of `a::Client` and `a::blocking::Client`, take the longest path that fits.
        let (_, module, block) = known
            .iter()
            .filter_map(|(module, block)| {
                let segments = &block.self_ty.path()?.segments;
                let fits = segments
                    .iter()
                    .all(|segment| path.split("::").any(|part| part == segment.name));
                fits.then_some((segments.len(), module, block))
            })
            .max_by_key(|(n_segments, ..)| *n_segments)?;
        let item = block.items.iter().find(|item| item.name == name)?;
        let ItemKind::Fn(def) = &item.kind else {
            return None;
        };

        let mut scope = TypeScope::of_module(*module);
        self.bind_params(&block.generics, owner.args(), &mut scope);
        scope.self_ty = Some(owner.clone());
        Some(Signature {
            def,
            scope,
            model: FnModel::of(&item.attrs),
        })
    }

    /// Returns the reason why a member of `owner` has no type, or `other` if no library is to blame.
    pub(crate) fn undeclared_in(&self, owner: &Ty, other: &'static str) -> &'static str {
        if let Ty::Unknown(cause) = owner {
            return cause;
        }
        self.library_path(owner)
            .and_then(|path| path.split_once("::"))
            .filter(|(krate, _)| self.dependencies.contains(krate))
            .map_or(other, |(krate, _)| Cause::of_library(krate))
    }

    /// Returns the result type of a method of an external type.
    pub(crate) fn result_by_signature(&self, owner: &Ty, name: &str) -> Option<Ty> {
        let Signature { def, scope, .. } = self.signature(owner, name.into())?;
        Some(self.lower(&def.ret, &scope))
    }

    fn library_path(&self, ty: &Ty) -> Option<&'static str> {
        match ty {
            Ty::Outside(path, _) => Some(path.as_str()),
            Ty::Adt(id, _) if self.is_model_type(*id) => Some(self.type_data(*id).path.as_str()),
            _ => None,
        }
    }
}
