//! Name resolution: resolves a path in a module through `use` declarations, globs, preludes, block
//! scopes and crate names.

use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap as HashMap;

use crate::base::ids::{TraitId, TypeId};
use crate::project::Edition;
use crate::syntax::ir::{Name, PathRef, UseLeaf};
use crate::types::index::{Def, Index, ModuleId, Shape};
use crate::types::segment_names;

/// The maximum length of a `use` chain. Longer chains are treated as cycles.
const MAX_DEPTH: u32 = 16;
/// The recursion depth that is needed to look up a name in its own module. It counts against
/// `MAX_DEPTH`.
const LOOKUP_DEPTH: u32 = 2;

/// The number of shards in the memo, chosen so that threads inferring types in parallel rarely
/// contend.
const N_SHARDS: usize = 64;

/// Memoized name lookups. With glob imports, repeating a lookup is expensive.
#[derive(Debug)]
pub(crate) struct ResolveMemo {
    names: [Mutex<Answers<(Namespace, Name)>>; N_SHARDS],
    /// The source of each glob import, by its module, its position and the depth of the lookup.
    globs: [Mutex<Answers<(usize, u32)>>; N_SHARDS],
}

impl Default for ResolveMemo {
    fn default() -> ResolveMemo {
        ResolveMemo {
            names: std::array::from_fn(|_| Mutex::default()),
            globs: std::array::from_fn(|_| Mutex::default()),
        }
    }
}

type Answers<Q> = HashMap<(ModuleId, Q), Option<Def>>;

fn memoized<Q: Eq + std::hash::Hash>(
    shards: &[Mutex<Answers<Q>>; N_SHARDS],
    key: (ModuleId, Q),
    ask: impl FnOnce() -> Option<Def>,
) -> Option<Def> {
    let shard = &shards[key.0.0 as usize % N_SHARDS];
    let known = shard
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .get(&key)
        .cloned();
    known.unwrap_or_else(|| {
        let answer = ask();
        shard
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(key, answer.clone());
        answer
    })
}

/// The namespace in which a name is looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Namespace {
    Types,
    Values,
    /// Macros of external crates. The workspace's own macros are expanded instead.
    Macros,
}

impl Namespace {
    fn accepts(self, def: &Def) -> bool {
        match self {
            Namespace::Types => def.is_type_like(),
            Namespace::Values => def.is_value_like(),
            Namespace::Macros => matches!(def, Def::Outside(_)),
        }
    }
}

/// A definition, with the number of path segments that were consumed to reach it.
pub(crate) struct Resolved {
    pub(crate) def: Def,
    pub(crate) n_used: usize,
}

impl Index {
    /// Resolves the longest prefix of `segments` that names modules and definitions. `Type::method`
    /// stops at `Type`.
    pub(crate) fn resolve(
        &self,
        module: ModuleId,
        segments: &[Name],
        namespace: Namespace,
    ) -> Option<Resolved> {
        self.resolve_at(module, segments, namespace, 0)
    }

    /// Resolves a written path. A path that starts with `::` starts with a crate's name.
    pub(crate) fn resolve_path(
        &self,
        module: ModuleId,
        path: &PathRef,
        namespace: Namespace,
    ) -> Option<Resolved> {
        let names = segment_names(path);
        if path.absolute && !names.is_empty() && self.crate_of(module).edition != Edition::E2015 {
            return self.resolve_extern(module, &names, namespace, 0);
        }
        self.resolve(module, &names, namespace)
    }

    fn resolve_at(
        &self,
        module: ModuleId,
        segments: &[Name],
        namespace: Namespace,
        depth: u32,
    ) -> Option<Resolved> {
        if depth > MAX_DEPTH {
            return None;
        }

        let first = segments.first()?;
        let here = if segments.len() == 1 {
            namespace
        } else {
            Namespace::Types
        };
        match first.as_str() {
            "crate" | "$crate" => self.walk(
                Def::Module(self.crate_of(module).root),
                segments,
                1,
                namespace,
                depth,
            ),
            "self" => self.walk(
                Def::Module(self.named_module(module)),
                segments,
                1,
                namespace,
                depth,
            ),
            "super" => self.resolve_super(module, segments, namespace, depth),
            _ => {
                let ask = || self.lookup(module, first, here, depth);
                // Only top-level lookups are memoized, because the result of a nested lookup also
                // depends on the depth.
                let def = match &self.memo {
                    Some(memo) if depth == 0 => {
                        memoized(&memo.names, (module, (here, *first)), ask)
                    }
                    _ => ask(),
                };
                if let Some(def) = def {
                    return self.walk(def, segments, 1, namespace, depth);
                }
                self.resolve_extern(module, segments, namespace, depth)
            }
        }
    }

    fn resolve_super(
        &self,
        module: ModuleId,
        segments: &[Name],
        namespace: Namespace,
        depth: u32,
    ) -> Option<Resolved> {
        let mut at = self.named_module(module);
        let n_supers = segments
            .iter()
            .take_while(|segment| *segment == "super")
            .count();
        for _ in 0..n_supers {
            at = self.named_module(self.module(at).parent?);
        }
        self.walk(Def::Module(at), segments, n_supers, namespace, depth)
    }

    /// Resolves the remaining segments of a path, starting from the definition `start`.
    fn walk(
        &self,
        start: Def,
        segments: &[Name],
        n_used: usize,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Resolved> {
        let mut def = start;
        for (position, segment) in segments.iter().enumerate().skip(n_used) {
            let here = if position + 1 == segments.len() {
                namespace
            } else {
                Namespace::Types
            };
            def = match &def {
                Def::Module(module) => self.lookup_in(*module, segment, here, depth + 1)?,
                Def::Type(ty) => match self.variant(*ty, segment) {
                    Some(variant) => variant,
                    None => {
                        return Some(Resolved {
                            def,
                            n_used: position,
                        });
                    }
                },
                Def::Outside(path) => Def::Outside(format!("{path}::{segment}").into()),
                _ => {
                    return Some(Resolved {
                        def,
                        n_used: position,
                    });
                }
            };
        }

        Some(Resolved {
            def,
            n_used: segments.len(),
        })
    }

    fn variant(&self, ty: TypeId, name: &Name) -> Option<Def> {
        let Shape::Enum(def) = &self.type_data(ty).shape else {
            return None;
        };
        let found = def
            .variants
            .iter()
            .position(|variant| variant.name == *name)?;
        Some(Def::Variant(ty, u32::try_from(found).ok()?))
    }

    /// Resolves a path that starts with a crate name. Curated library models take precedence, and
    /// an item that no indexed crate defines is `Outside`.
    fn resolve_extern(
        &self,
        module: ModuleId,
        segments: &[Name],
        namespace: Namespace,
        depth: u32,
    ) -> Option<Resolved> {
        let krate = self.crate_of(module);
        let first = &segments[0];
        if krate.is_model
            && krate.name == *first
            && let Some(own) = self.walk(Def::Module(krate.root), segments, 1, namespace, depth + 1)
        {
            return Some(own);
        }

        let meant = krate.externs.get(first).unwrap_or(first);
        // `extern crate self as name;`
        if meant == "self" && first != "self" {
            return self.walk(Def::Module(krate.root), segments, 1, namespace, depth + 1);
        }
        let mut known =
            krate.externs.contains_key(first) || matches!(first.as_str(), "std" | "core" | "alloc");
        for found in self.crates_named(meant) {
            known = true;
            let root = self.root_for(krate, first, found);
            let from_root = self.walk(Def::Module(root), segments, 1, namespace, depth + 1);
            if from_root.is_some() {
                return from_root;
            }
        }

        // If the depth limit cut the module lookup short, the name may still be local to the
        // module.
        if !known && (segments.len() == 1 || depth + LOOKUP_DEPTH > MAX_DEPTH) {
            return None;
        }
        let mut path = meant.to_string();
        for segment in &segments[1..] {
            path.push_str("::");
            path.push_str(segment);
        }
        Some(Resolved {
            def: Def::Outside(path.into()),
            n_used: segments.len(),
        })
    }

    /// Returns the external crate that a macro's path or import refers to.
    pub(crate) fn crate_of_macro(&self, module: ModuleId, path: &[Name]) -> Option<Name> {
        match self.resolve(module, path, Namespace::Macros)?.def {
            Def::Outside(path) => path.split("::").next().map(Name::from),
            _ => None,
        }
    }

    /// Returns the nearest enclosing module that is not a block scope.
    fn named_module(&self, module: ModuleId) -> ModuleId {
        let data = self.module(module);
        match data.parent {
            Some(parent) if data.is_block => self.named_module(parent),
            _ => module,
        }
    }

    /// Looks up a name from inside a module: in the block scopes from the inside out, then in the
    /// module, then in the prelude.
    fn lookup(
        &self,
        module: ModuleId,
        name: &Name,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Def> {
        let mut at = module;
        loop {
            if let Some(def) = self.lookup_in(at, name, namespace, depth + 1) {
                return Some(def);
            }
            let data = self.module(at);
            match data.parent {
                Some(parent) if data.is_block => at = parent,
                _ => break,
            }
        }

        let krate = self.crate_of(module);
        if krate.externs.contains_key(name) && namespace == Namespace::Types {
            return None;
        }
        if krate.edition == Edition::E2015
            && let Some(def) = self.lookup_in(krate.root, name, namespace, depth + 1)
        {
            return Some(def);
        }
        let prelude = self.prelude()?;
        self.lookup_in(prelude, name, namespace, depth + 1)
    }

    fn prelude(&self) -> Option<ModuleId> {
        self.crates_named("std").find_map(|std| {
            match self
                .module(std.root)
                .names
                .get(&self.well_known.names.prelude)?
                .first()?
            {
                Def::Module(module) => Some(*module),
                _ => None,
            }
        })
    }

    /// Looks up a name in one module only: in its items, then its imports, then its globs.
    fn lookup_in(
        &self,
        module: ModuleId,
        name: &Name,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Def> {
        if depth > MAX_DEPTH {
            return None;
        }

        let data = self.module(module);
        if let Some(def) = data
            .names
            .get(name)
            .and_then(|defs| defs.iter().find(|def| namespace.accepts(def)))
        {
            return Some(def.clone());
        }
        for leaf in data.uses.get(name).into_iter().flatten() {
            if let Some(def) = self.import(module, leaf, namespace, depth + 1) {
                return Some(def);
            }
        }
        (0..data.globs.len())
            .find_map(|glob_idx| self.through_glob(module, glob_idx, name, namespace, depth + 1))
    }

    fn import(
        &self,
        module: ModuleId,
        leaf: &UseLeaf,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Def> {
        let resolved = self.resolve_use(module, leaf, namespace, depth)?;
        (resolved.n_used == leaf.path.len() && namespace.accepts(&resolved.def))
            .then_some(resolved.def)
    }

    /// Resolves a `use` path from the module (or from the crate root in edition 2015), never
    /// through the import itself.
    fn resolve_use(
        &self,
        module: ModuleId,
        leaf: &UseLeaf,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Resolved> {
        if depth > MAX_DEPTH {
            return None;
        }

        let first = leaf.path.first()?;
        let names_itself = !leaf.glob && leaf.alias == *first;
        let krate = self.crate_of(module);
        if leaf.absolute && krate.edition != Edition::E2015 {
            return self.resolve_extern(module, &leaf.path, namespace, depth);
        }

        if names_itself && !matches!(first.as_str(), "crate" | "self" | "super") {
            let own = self.module(module).names.get(first).and_then(|defs| {
                defs.iter()
                    .find(|def| matches!(def, Def::Module(_)) && leaf.path.len() > 1)
            });
            if let Some(def) = own {
                return self.walk(def.clone(), &leaf.path, 1, namespace, depth);
            }
            if self.crates_named(first).next().is_some() || krate.externs.contains_key(first) {
                return self.resolve_extern(module, &leaf.path, namespace, depth);
            }
        }

        let is_relative = matches!(first.as_str(), "self" | "super");
        let at = if krate.edition == Edition::E2015 && !is_relative {
            krate.root
        } else {
            module
        };
        self.resolve_at(at, &leaf.path, namespace, depth)
    }

    fn through_glob(
        &self,
        module: ModuleId,
        glob_idx: usize,
        name: &Name,
        namespace: Namespace,
        depth: u32,
    ) -> Option<Def> {
        let leaf = &self.module(module).globs[glob_idx];
        let ask = || {
            // Modules that glob-import each other recurse up to the depth limit.
            let resolved = self.resolve_use(module, leaf, Namespace::Types, depth + 3)?;
            (resolved.n_used == leaf.path.len()).then_some(resolved.def)
        };
        let source = match &self.memo {
            Some(memo) => memoized(&memo.globs, (module, (glob_idx, depth)), ask),
            None => ask(),
        };
        match source? {
            Def::Module(target) if target != module => {
                self.lookup_in(target, name, namespace, depth + 3)
            }
            Def::Type(ty) => self.variant(ty, name),
            _ => None,
        }
    }

    /// Returns the struct or enum that a path names, following aliases of plain paths.
    pub(crate) fn type_of_path(
        &self,
        module: ModuleId,
        path: &PathRef,
        depth: u32,
    ) -> Option<TypeId> {
        if depth > MAX_DEPTH {
            return None;
        }

        let names = segment_names(path);
        let resolved = self.resolve_path(module, path, Namespace::Types)?;
        if resolved.n_used != names.len() {
            return None;
        }

        match resolved.def {
            Def::Type(ty) => Some(ty),
            Def::Alias(alias) => {
                let data = &self.aliases[alias as usize];
                match &data.def.ty {
                    crate::syntax::ir::TypeRef::Path(target) => {
                        self.type_of_path(data.module, target, depth + 1)
                    }
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// Returns `true` if the trait's own name is in scope in `module`.
    pub(crate) fn names_trait(&self, module: ModuleId, of_trait: TraitId) -> bool {
        let name = Name::new(
            self.trait_data(of_trait)
                .path
                .rsplit("::")
                .next()
                .unwrap_or_default(),
        );
        self.resolve(module, &[name], Namespace::Types).is_some()
    }

    /// Returns `true` if `module` imports the trait, directly or through globs, under any name or
    /// as `_`.
    pub(crate) fn imports_trait(&self, module: ModuleId, of_trait: TraitId) -> bool {
        let (mut open, mut seen) = (vec![module], Vec::new());
        while let Some(at) = open.pop() {
            if seen.contains(&at) {
                continue;
            }
            seen.push(at);

            let data = self.module(at);
            let imported = |leaf| self.import(at, leaf, Namespace::Types, 0);
            if data
                .uses
                .values()
                .flatten()
                .any(|leaf| imported(leaf) == Some(Def::Trait(of_trait)))
            {
                return true;
            }
            open.extend(data.parent.filter(|_| data.is_block));
            open.extend(data.globs.iter().filter_map(|leaf| match imported(leaf)? {
                Def::Module(module) => Some(module),
                _ => None,
            }));
        }
        false
    }

    /// Returns the trait that a path names.
    pub(crate) fn trait_of(&self, module: ModuleId, path: &PathRef) -> Option<TraitId> {
        let names = segment_names(path);
        let resolved = self.resolve_path(module, path, Namespace::Types)?;
        match resolved.def {
            Def::Trait(of_trait) if resolved.n_used == names.len() => Some(of_trait),
            _ => None,
        }
    }
}
