//! Handles the analysis of a library, such as tokio, for which a built-in library model exists.
//! Each definition in the workspace gets the attributes that the library model has at the same
//! path. Code inside the library thus sees the same locks as code outside it. The function bodies
//! are still analysed.

use super::{Def, Index, ModuleId};
use crate::base::ids::{FnId, TraitId, TypeId};
use crate::project::library_models::{FnModel, TypeModel};
use crate::syntax::ir::Name;
use crate::types::resolve::Namespace;

/// Definitions of the workspace, each with its attributes from a library model.
#[derive(Default)]
struct Described {
    types: Vec<(TypeId, TypeModel)>,
    fns: Vec<(FnId, FnModel)>,
}

impl Index {
    /// Records that a workspace crate has a library model. `std` is excluded: it ships with the
    /// compiler, so a package of that name is a different crate.
    pub(super) fn note_own_library(&mut self, krate: u32, name: &str) {
        let model = self
            .crates_named(name)
            .find(|data| data.is_model && data.name != "std");
        if let Some(model) = model.map(|data| data.root) {
            self.own_libraries.push((krate, model));
        }
    }

    /// Copies the library models' attributes onto the matching definitions of the workspace.
    pub(super) fn describe_own_libraries(&mut self) {
        for (krate, model) in std::mem::take(&mut self.own_libraries) {
            let root = self.crates[krate as usize].root;
            let found = self.own_definitions(root, model);
            for (own, described) in found.types {
                self.types[own.0 as usize].model = described;
            }
            for (own, described) in found.fns {
                self.fns[own.0 as usize].model = described;
            }
        }
    }

    /// Returns the types and functions under `root` that a library model describes, with their
    /// attributes.
    fn own_definitions(&self, root: ModuleId, model: ModuleId) -> Described {
        let mut found = Described::default();
        for (path, namespace) in self.paths_below(model) {
            let Some(described) = self.resolve_fully(model, &path, namespace) else {
                continue;
            };
            let Some(own) = self.resolve_fully(root, &path, namespace) else {
                continue;
            };

            match (own, described) {
                (Def::Type(own), Def::Type(described))
                    if self.is_declared_below(root, self.type_data(own).module) =>
                {
                    found.types.push((own, self.type_data(described).model));
                    self.own_methods(own, described, &mut found.fns);
                }
                (Def::Fn(own), Def::Fn(described))
                    if self.is_declared_below(root, self.fn_data(own).module) =>
                {
                    found.fns.push((own, self.fn_data(described).model));
                }
                _ => {}
            }
        }
        found
    }

    /// Collects the methods that the workspace type `own` has in common with `described`, its
    /// counterpart in a library model. A method of `described` matches if it has the same name and
    /// is inherent or belongs to the same trait.
    fn own_methods(&self, own: TypeId, described: TypeId, fns: &mut Vec<(FnId, FnModel)>) {
        for data in self.impls_of_type(own) {
            let is_same =
                |of_trait: Option<TraitId>| of_trait.is_none() || of_trait == data.of_trait;
            for model in self
                .impls_of_type(described)
                .filter(|model| is_same(model.of_trait))
            {
                let described = model
                    .fns
                    .iter()
                    .filter_map(|(name, function)| Some((*data.fns.get(name)?, *function)));
                fns.extend(described.map(|(id, function)| (id, self.fn_data(function).model)));
            }
        }
        fns.sort_unstable_by_key(|(id, _)| id.0);
    }

    /// Returns the path from the root of a library model to every item that it declares or
    /// re-exports.
    fn paths_below(&self, root: ModuleId) -> Vec<(Vec<Name>, Namespace)> {
        let mut paths = Vec::new();
        let mut open = vec![(root, Vec::from([Name::from("crate")]))];
        while let Some((at, path)) = open.pop() {
            let data = self.module(at);
            let mut names: Vec<Name> = data.names.keys().chain(data.uses.keys()).copied().collect();
            names.sort_unstable();
            names.dedup();
            for name in names {
                let below: Vec<Name> = path.iter().copied().chain([name]).collect();
                for def in data.names.get(&name).into_iter().flatten() {
                    if let Def::Module(inner) = def {
                        open.push((*inner, below.clone()));
                    }
                }
                paths.extend([
                    (below.clone(), Namespace::Types),
                    (below, Namespace::Values),
                ]);
            }
        }
        paths
    }

    /// Resolves a path, provided that all of its segments resolve.
    fn resolve_fully(&self, module: ModuleId, path: &[Name], namespace: Namespace) -> Option<Def> {
        let found = self.resolve(module, path, namespace)?;
        (found.n_used == path.len()).then_some(found.def)
    }

    fn is_declared_below(&self, root: ModuleId, module: ModuleId) -> bool {
        self.module(root).krate == self.module(module).krate
    }
}
