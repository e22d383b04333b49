//! Links each impl with its type and trait.

use std::sync::Arc;

use rayon::prelude::*;

use rustc_hash::FxHashMap as HashMap;

use super::{ImplData, Index, ModuleId, Owner, position};
use crate::base::ids::{TraitId, TypeId};
use crate::syntax::ir::{Code, ImplDef, ItemKind, Name, TypeRef};
use crate::types::Ty;
use crate::types::infer::TypeScope;

impl Index {
    /// Resolves the headers of all impls, once every name is known.
    pub(super) fn link_impls(&mut self) {
        self.impls.reserve_exact(self.pending_impls.len());
        self.fns.reserve_exact(
            self.pending_impls
                .iter()
                .map(|(_, def, _)| def.items.len())
                .sum(),
        );

        let pending = std::mem::take(&mut self.pending_impls);
        let heads: Vec<_> = pending
            .par_iter()
            .map(|(module, def, _)| self.type_and_trait(*module, def))
            .collect();
        for ((module, def, is_exposed), (self_type, of_trait)) in pending.into_iter().zip(heads) {
            let id = position(self.impls.len());
            let mut data = ImplData {
                module,
                of_trait,
                self_type,
                header: Ty::Unknown("impl header"),
                fns: HashMap::default(),
                assoc: HashMap::default(),
                flags: Vec::new(),
                constants: Vec::new(),
                def: Arc::clone(&def),
            };

            let owner_path = self.impl_path(module, &def, self_type);
            self.impl_items(&mut data, id, &owner_path, is_exposed);
            match (self_type, of_trait) {
                (Some(ty), _) if self.user_crates.contains(&self.module(module).krate) => {
                    self.impls_of_type.entry(ty).or_default().insert(0, id)
                }
                (Some(ty), _) => self.impls_of_type.entry(ty).or_default().push(id),
                (None, Some(_)) if is_blanket(&def) => self.blanket_impls.push(id),
                _ => {}
            }
            if let Some(of_trait) = of_trait {
                self.impls_of_trait.entry(of_trait).or_default().push(id);
            }

            drop(def);
            // The impl's functions and associated types are now stored in the index.
            Arc::make_mut(&mut data.def).items = Vec::new();
            self.impls.push(data);
        }

        let headers = self.impls.par_iter().map(|data| {
            let mut scope = TypeScope::of_module(data.module);
            self.declare_params(&data.def.generics, &mut scope);
            self.lower(&data.def.self_ty, &scope).peeled().clone()
        });
        for (header, data) in headers.collect::<Vec<_>>().into_iter().zip(&mut self.impls) {
            data.header = header;
        }
    }

    fn type_and_trait(&self, module: ModuleId, def: &ImplDef) -> (Option<TypeId>, Option<TraitId>) {
        let self_type = match &def.self_ty {
            TypeRef::Path(path) => self.head_type(module, path, &def.generics),
            TypeRef::Slice(_) => Some(self.well_known.slice),
            TypeRef::Ref(inner, _) => match &**inner {
                TypeRef::Path(path) => self.head_type(module, path, &def.generics),
                _ => None,
            },
            _ => None,
        };
        let of_trait = def
            .of_trait
            .as_ref()
            .and_then(|path| self.trait_of(module, path));
        (self_type, of_trait)
    }

    fn impl_path(&self, module: ModuleId, def: &ImplDef, self_type: Option<TypeId>) -> Name {
        match self_type {
            Some(ty) if !self.is_model_type(ty) => self.types[ty.0 as usize].path.clone(),
            _ => format!(
                "{}::<{}>",
                self.modules[module.0 as usize].path,
                format_type(&def.self_ty)
            )
            .into(),
        }
    }

    fn impl_items(&mut self, data: &mut ImplData, id: u32, owner_path: &str, is_exposed: bool) {
        let def = Arc::clone(&data.def);
        for item in &def.items {
            if !self.is_on(self.modules[data.module.0 as usize].krate, item) {
                continue;
            }

            match &item.kind {
                ItemKind::Fn(function) => {
                    let path = format!("{owner_path}::{}", item.name);
                    let fn_id = self.add_fn(
                        data.module,
                        Owner::Impl(id),
                        path.into(),
                        item,
                        function,
                        false,
                    );
                    if is_exposed {
                        self.exposed.insert(fn_id);
                    }
                    data.fns.insert(item.name.clone(), fn_id);
                }
                ItemKind::Static(def) => {
                    let flag = def.init.as_ref().and_then(Code::flag);
                    data.flags.extend(flag.map(|flag| (item.name, flag)));
                    if data.def.of_trait.is_none() {
                        data.constants
                            .push((item.name, Arc::clone(def), item.cfg.clone()));
                    }
                }
                ItemKind::Alias(alias) => {
                    data.assoc.insert(item.name.clone(), alias.ty.clone());
                }
                _ => {}
            }
        }
    }
}

/// Returns `true` for a blanket impl: `impl<T> Trait for T`.
fn is_blanket(def: &ImplDef) -> bool {
    let self_ty = match &def.self_ty {
        TypeRef::Ref(inner, _) => inner,
        other => other,
    };
    self_ty
        .path()
        .is_some_and(|path| def.generics.declares(path))
}

/// Formats a self type, for use in the path of an impl on a type that is not declared in the
/// workspace.
fn format_type(ty: &TypeRef) -> String {
    match ty {
        TypeRef::Path(path) => path.name().to_string(),
        TypeRef::Ref(inner, _) => format_type(inner),
        TypeRef::Slice(inner) => format!("[{}]", format_type(inner)),
        TypeRef::Dyn(bounds) | TypeRef::ImplTrait(bounds) => {
            bounds.first().map_or_else(String::new, format_type)
        }
        _ => "_".to_owned(),
    }
}
