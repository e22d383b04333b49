//! Decides which functions another crate can call. `pub` alone is not enough: other `pub` items
//! must lead there from the root of a library.

use rustc_hash::FxHashSet;

use crate::base::ids::{FnId, TraitId, TypeId};
use crate::syntax::ir::{Item, ItemKind, Name};
use crate::types::index::{Def, Index, ModuleId, Owner};
use crate::types::resolve::Namespace;
use crate::types::type_args::names_in;

/// The items of the workspace's libraries that other crates can reach.
#[derive(Default)]
pub(crate) struct Exports {
    functions: FxHashSet<FnId>,
    traits: FxHashSet<TraitId>,
    types: FxHashSet<TypeId>,
    /// The names of the types whose values another crate may get without being able to name them.
    leaked: FxHashSet<Name>,
}

impl Exports {
    /// Finds the exports of the libraries whose name `is_open` accepts.
    pub(crate) fn of(index: &Index, is_open: impl Fn(&str) -> bool) -> Exports {
        let libraries = index
            .crates
            .iter()
            .filter(|krate| krate.is_library && !krate.is_model && is_open(&krate.name));
        let mut open = Vec::from_iter(libraries.map(|krate| krate.root));
        let (mut seen, mut exports) = (FxHashSet::default(), Exports::default());
        while let Some(module) = open.pop() {
            let paths = index.module(module).exports.iter();
            let found = paths.flat_map(|path| {
                [Namespace::Types, Namespace::Values]
                    .map(|namespace| index.resolve(module, path, namespace))
            });
            for item in found.flatten() {
                match item.def {
                    Def::Module(inner) if seen.insert(inner) => open.push(inner),
                    Def::Trait(id) => exports
                        .traits
                        .extend(index.trait_data(id).supers.iter().chain([&id])),
                    Def::Type(id) => _ = exports.types.insert(id),
                    Def::Fn(id) => _ = exports.functions.insert(id),
                    _ => {}
                }
            }
        }
        exports.leaked = leaked(index);
        exports
    }

    /// Returns `true` if another crate can call a library's function by its path or on a value.
    pub(crate) fn has_function(&self, index: &Index, function: FnId) -> bool {
        let data = index.fn_data(function);
        let Owner::Impl(id) = data.owner else {
            return self.functions.contains(&function);
        };
        data.is_public
            && index.impls[id as usize].self_type.is_none_or(|ty| {
                self.types.contains(&ty)
                    || (index.type_data(ty).is_public
                        && self.leaked.contains(&type_name(index, ty)))
            })
    }

    /// Returns `false` for a method of a type that no other crate can name.
    pub(crate) fn has_type_of(&self, index: &Index, function: FnId) -> bool {
        let Owner::Impl(id) = index.fn_data(function).owner else {
            return true;
        };
        (index.impls[id as usize].self_type).is_none_or(|ty| self.types.contains(&ty))
    }

    /// Returns `true` if the function belongs to a trait that another crate declares or can name.
    pub(crate) fn has_trait_of(&self, index: &Index, function: FnId) -> bool {
        let is_open = |id: TraitId| {
            index.crate_of(index.trait_data(id).module).is_model || self.traits.contains(&id)
        };
        match index.fn_data(function).owner {
            Owner::Trait(id) => is_open(id),
            Owner::Impl(id) => {
                let data = &index.impls[id as usize];
                data.def.of_trait.is_some() && data.of_trait.is_none_or(is_open)
            }
            Owner::Module => false,
        }
    }
}

impl Index {
    /// Records a `pub` item. A glob exports the same items as its module would.
    pub(super) fn add_export(&mut self, module: ModuleId, item: &Item) {
        let exports = &mut self.modules[module.0 as usize].exports;
        match &item.kind {
            ItemKind::Use(leaves) => exports.extend(leaves.iter().map(|leaf| leaf.path.clone())),
            _ => exports.push(vec![item.name]),
        }
    }
}

/// Returns the names in results, aliases, statics and the fields of `pub` types.
fn leaked(index: &Index) -> FxHashSet<Name> {
    let is_own = |module| !index.crate_of(module).is_model;
    let mut names = Vec::new();
    let fields = index
        .types
        .iter()
        .filter(|data| data.is_public && is_own(data.module))
        .flat_map(|data| data.fields());
    let written = fields
        .map(|field| &field.ty)
        .chain(
            index
                .aliases
                .iter()
                .filter(|data| is_own(data.module))
                .map(|data| &data.def.ty),
        )
        .chain(index.statics.iter().map(|data| &data.def.ty))
        .chain(
            index
                .impls
                .iter()
                .filter(|data| is_own(data.module))
                .flat_map(|data| data.assoc.values()),
        );
    written.for_each(|ty| names_in(ty, &mut names));
    let mut leaked = FxHashSet::from_iter(names.drain(..));

    for data in index
        .fns
        .iter()
        .filter(|data| !data.is_model && (data.is_public || matches!(data.owner, Owner::Trait(_))))
    {
        // A type's own constructor is of no use to a crate that cannot name the type.
        let owner = data.path.rsplit("::").nth(1);
        names_in(&data.def.ret, &mut names);
        leaked.extend(names.drain(..).filter(|name| Some(name.as_str()) != owner));
    }
    leaked
}

fn type_name(index: &Index, ty: TypeId) -> Name {
    index
        .type_data(ty)
        .path
        .rsplit("::")
        .next()
        .unwrap_or_default()
        .into()
}
