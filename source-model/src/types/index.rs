//! The index of all definitions in the workspace and in the curated library models: crates,
//! modules, types, traits, impls and functions.

mod collect;
pub(crate) mod exports;
mod guard_holders;
mod impls;
mod lookup;
mod mentions;
mod model_versions;
mod own_libraries;
mod own_locks;
mod trait_locks;
mod user_models;
mod well_known;
mod wrapped_methods;
mod wrappers;

use std::sync::{Arc, OnceLock};

use thin_vec::ThinVec;

use rayon::prelude::*;
use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};
use semver::Version;

use crate::base::cfg::{CfgExpr, CfgSet};
use crate::base::ids::{FnId, TraitId, TypeId, position};
use crate::project::expansions::Expansions;
use crate::project::sources::{CrateSource, Sources};
use crate::syntax::ir::{
    AliasDef, EnumDef, Field, FnDef, Generics, ImplDef, Item, Name, StaticDef, StructDef, TraitDef,
    TypeRef, UseLeaf, Visibility,
};
use crate::types::derived::Derives;
use crate::types::drops::DropGlue;
use crate::types::signatures::Signatures;
pub(crate) use mentions::{Mentions, names_in};
pub(crate) use well_known::WellKnown;

use crate::base::span::{FileId, Span};
use crate::project::Edition;
use crate::project::library_models::{
    FnModel, MODELS, TypeModel, cached_model, exists_in, used_models,
};
use crate::types::Ty;
use crate::types::resolve::ResolveMemo;

/// The maximum number of supertraits recorded for one trait. Real traits have at most a tenth of
/// this.
const SUPERS_MAX: usize = 256;

/// A crate: a target of the workspace, or a curated library model.
#[derive(Debug)]
pub(crate) struct CrateData {
    pub(crate) name: Name,
    pub(crate) root: ModuleId,
    pub(crate) edition: Edition,
    pub(crate) is_model: bool,
    /// `true` if crates outside the workspace can depend on this crate.
    pub(crate) is_library: bool,
    /// For a library model, the version of the library that it describes.
    version: Option<Version>,
    /// The extern prelude: maps the names that a path may start with to crate names.
    pub(crate) externs: HashMap<Name, Name>,
    /// The known versions of the crates in the extern prelude.
    extern_versions: HashMap<Name, Version>,
    /// The crates imported with `#[macro_use]`.
    pub(crate) macro_crates: Vec<Name>,
    pub(crate) cfg: CfgSet,
}

/// A module, or the scope of a block that declares items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ModuleId(pub(crate) u32);

#[derive(Debug)]
pub(crate) struct ModuleData {
    pub(crate) krate: u32,
    pub(crate) parent: Option<ModuleId>,
    pub(crate) is_block: bool,
    pub(crate) visibility: Visibility,
    pub(crate) path: Name,
    pub(crate) file: FileId,
    pub(crate) names: HashMap<Name, Vec<Def>>,
    pub(crate) uses: HashMap<Name, Vec<UseLeaf>>,
    pub(crate) globs: Vec<UseLeaf>,
    /// The paths, from this module, of its `pub` items and imports.
    exports: Vec<Vec<Name>>,
    /// `true` if the module contains test code.
    pub(crate) is_test: bool,
}

/// The definition that a name resolves to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Def {
    Module(ModuleId),
    Type(TypeId),
    Alias(u32),
    Trait(TraitId),
    Fn(FnId),
    Static(u32),
    Variant(TypeId, u32),
    /// An item of a crate that is not indexed, identified by its path.
    Outside(Name),
}

impl Def {
    /// Returns `true` if the definition lives in the type namespace.
    pub(crate) fn is_type_like(&self) -> bool {
        !matches!(self, Def::Fn(_) | Def::Static(_))
    }

    /// Returns `true` if the definition can be used where a value is expected.
    pub(crate) fn is_value_like(&self) -> bool {
        !matches!(self, Def::Module(_) | Def::Trait(_))
    }
}

#[derive(Debug)]
pub(crate) enum Shape {
    Struct(Arc<StructDef>),
    Enum(Arc<EnumDef>),
}

#[derive(Debug)]
pub(crate) struct TypeData {
    pub(crate) path: Name,
    pub(crate) module: ModuleId,
    pub(crate) shape: Shape,
    pub(crate) model: TypeModel,
    /// The last path segment of each trait that the type derives.
    pub(crate) derives: Box<[Name]>,
    pub(crate) derived: Derives,
    /// `true` if a value may contain a reference. Computed on first use.
    pub(crate) borrows: OnceLock<bool>,
    pub(crate) visibility: Visibility,
    /// The range of the declaration, including attributes, in its module's file.
    pub(crate) range: crate::base::span::TextRange,
    pub(crate) is_public: bool,
}

impl TypeData {
    pub(crate) fn variant_named(&self, name: Name) -> Option<u32> {
        let Shape::Enum(def) = &self.shape else {
            return None;
        };
        (0..)
            .zip(&def.variants)
            .find_map(|(idx, variant)| (variant.name == name).then_some(idx))
    }

    pub(crate) fn generics(&self) -> &Generics {
        match &self.shape {
            Shape::Struct(def) => &def.generics,
            Shape::Enum(def) => &def.generics,
        }
    }

    /// Returns the fields of a struct, or of all variants of an enum.
    pub(crate) fn fields(&self) -> Box<dyn Iterator<Item = &Field> + '_> {
        match &self.shape {
            Shape::Struct(def) => Box::new(def.fields.iter()),
            Shape::Enum(def) => Box::new(
                def.variants
                    .iter()
                    .flat_map(|variant| variant.fields.iter()),
            ),
        }
    }
}

#[derive(Debug)]
pub(crate) struct AliasData {
    pub(crate) module: ModuleId,
    pub(crate) def: Arc<AliasDef>,
}

#[derive(Debug)]
pub(crate) struct StaticData {
    pub(crate) path: Name,
    pub(crate) module: ModuleId,
    pub(crate) def: Arc<StaticDef>,
    /// The item's `cfg` predicate.
    pub(crate) cfg: Option<CfgExpr>,
    /// The function that the first use of a lazy static runs.
    pub(crate) initialiser: Option<FnId>,
}

#[derive(Debug)]
pub(crate) struct TraitData {
    pub(crate) path: Name,
    pub(crate) module: ModuleId,
    pub(crate) def: Arc<TraitDef>,
    /// The transitive supertraits that are in the index, without duplicates.
    pub(crate) supers: Vec<TraitId>,
    pub(crate) fns: HashMap<Name, FnId>,
}

#[derive(Debug)]
pub(crate) struct ImplData {
    pub(crate) module: ModuleId,
    pub(crate) def: Arc<ImplDef>,
    pub(crate) of_trait: Option<TraitId>,
    pub(crate) self_type: Option<TypeId>,
    /// The lowered self type, with its type parameters left unsubstituted.
    pub(crate) header: Ty,
    pub(crate) fns: HashMap<Name, FnId>,
    pub(crate) assoc: HashMap<Name, TypeRef>,
    /// The impl's associated constants whose value is `true` or `false`.
    pub(crate) flags: Vec<(Name, bool)>,
    /// The associated constants of an inherent impl, each with its `cfg` predicate.
    pub(crate) constants: Vec<(Name, Arc<StaticDef>, Option<CfgExpr>)>,
}

impl ImplData {
    /// Returns the last segment of the implemented trait's path, as written.
    pub(crate) fn trait_name(&self) -> Option<Name> {
        Some(self.def.of_trait.as_ref()?.name())
    }
}

/// The kind of item in which a function is declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Owner {
    Module,
    Impl(u32),
    Trait(TraitId),
}

#[derive(Debug)]
pub(crate) struct FnData {
    pub(crate) name: Name,
    pub(crate) path: Name,
    pub(crate) module: ModuleId,
    pub(crate) owner: Owner,
    pub(crate) def: Arc<FnDef>,
    pub(crate) model: FnModel,
    /// `true` if a call returns a future. It is `false` for an `async fn` under `#[tokio::main]` or
    /// a similar attribute, which runs to completion within the call.
    pub(crate) is_async: bool,
    /// `true` if an unknown attribute macro may have turned the function into something else, such
    /// as a stream.
    pub(crate) is_rewritten: bool,
    /// The names of the functions that `#[instrument]` calls, if the function has it.
    pub(crate) instrument: Option<ThinVec<Name>>,
    pub(crate) visibility: Visibility,
    pub(crate) is_model: bool,
    pub(crate) is_public: bool,
    pub(crate) is_test: bool,
    /// `true` for a `#[should_panic]` test, whose calls may never return.
    pub(crate) is_to_panic: bool,
    pub(crate) span: Span,
}

/// All definitions of the workspace and of the library models.
#[derive(Debug, Default)]
pub(crate) struct Index {
    /// The positions in `MODELS` of the library models that are indexed.
    pub(crate) curated_models: Vec<usize>,
    pub(crate) crates: Vec<CrateData>,
    /// The kind of primitive that each type is, by type.
    pub(crate) primitives: Vec<Option<crate::types::primitives::Primitive>>,
    pub(crate) modules: Vec<ModuleData>,
    pub(crate) types: Vec<TypeData>,
    pub(crate) aliases: Vec<AliasData>,
    pub(crate) statics: Vec<StaticData>,
    pub(crate) traits: Vec<TraitData>,
    pub(crate) impls: Vec<ImplData>,
    pub(crate) fns: Vec<FnData>,
    pub(crate) n_cfg_skipped: usize,
    /// The number of statics and types declared with each path, used to number duplicates.
    n_declared: HashMap<Name, u32>,
    pub(crate) expansions: Arc<Expansions>,
    pub(crate) well_known: WellKnown,
    crates_by_name: HashMap<&'static str, Vec<u32>>,
    /// The root modules of the library models for older library versions. The key is the root
    /// module for the newest version, and the older version.
    model_versions: HashMap<(ModuleId, Version), ModuleId>,
    /// Maps the scope of an `include!`d file to the including module, in which the file's names are
    /// defined.
    include_hosts: HashMap<ModuleId, ModuleId>,
    /// The types that wrap a single lock around their type parameter, with the field that holds the
    /// lock.
    wrappers: HashMap<TypeId, Name>,
    /// Types that hold a guard.
    guard_holders: guard_holders::GuardHolders,
    /// The crates that are user-written library models.
    user_crates: Vec<u32>,
    /// The workspace crates for which a library model exists, each with the root module of that
    /// library model.
    own_libraries: Vec<(u32, ModuleId)>,
    /// The traits whose implementations are locks, sorted.
    trait_locks: Vec<TraitId>,
    block_scopes: HashMap<(ModuleId, u32), ModuleId>,
    impls_of_type: HashMap<TypeId, Vec<u32>>,
    impls_of_trait: HashMap<TraitId, Vec<u32>>,
    blanket_impls: Vec<u32>,
    /// The impls whose headers are not resolved yet, each with a flag for whether it carries an
    /// attribute macro.
    pending_impls: Vec<(ModuleId, Arc<ImplDef>, bool)>,
    /// The methods that macro-generated code may call, because their impl has an attribute such as
    /// `#[pymethods]` or `#[Object]`.
    pub(crate) exposed: HashSet<FnId>,
    /// The `Drop` implementations that run when a value of each type is dropped.
    pub(crate) drops: DropGlue,
    /// The names of the crates whose source is not read.
    pub(crate) dependencies: HashSet<&'static str>,
    pub(crate) signatures: Signatures,
    /// Memoized name resolutions. Enabled only once all names are defined.
    pub(crate) memo: Option<ResolveMemo>,
}

/// Function attributes that are known not to turn an `async fn` into something else.
const PLAIN_ATTRIBUTES: &[&str] = &[
    "async_recursion",
    "async_trait",
    "bench",
    "by_key",
    "cold",
    "deprecated",
    "instrument",
    "main",
    "must_use",
    "no_mangle",
    "passive",
    "should_panic",
    "target_feature",
    "test",
    "track_caller",
];

/// The first file id used for library models. These ids never appear in output.
const MODEL_FILES: u32 = u32::MAX / 2;

impl Index {
    /// Indexes the curated library models and every crate of the workspace.
    pub(crate) fn build(sources: &Sources) -> Index {
        let mut index = Index {
            curated_models: Vec::from_iter(used_models(sources)),
            ..Index::default()
        };
        let models = index
            .curated_models
            .par_iter()
            .map(|at| (*at, cached_model(*at, &sources.cache).1.items()));
        for (position, items) in models.collect::<Vec<_>>() {
            let file = FileId(MODEL_FILES + u32::try_from(position).unwrap_or(0));
            index.add_curated_model(MODELS[position].0, file, &items, sources);
        }

        index.expansions = Arc::new(Expansions::of(sources));
        index.well_known = index.find_well_known();
        index.add_user_models(sources);
        let decode = |idx: usize| {
            let files = sources
                .crates
                .get(idx)
                .map(CrateSource::files)
                .unwrap_or_default();
            files
                .into_par_iter()
                .map(|file| (file, sources.file(file).items()))
                .collect()
        };
        let mut decoded = decode(0);
        for (idx, source) in sources.crates.iter().enumerate() {
            ((), decoded) = rayon::join(
                || index.add_crate(sources, source, decoded),
                || decode(idx + 1),
            );
        }
        let used = sources
            .project
            .packages
            .iter()
            .flat_map(|package| &package.dependencies);
        index.dependencies = used
            .map(|used| used.crate_name.as_str())
            .chain(["std"])
            .filter(|name| index.crates_named(name).all(|krate| krate.is_model))
            .collect();
        index.put_user_models_first();

        index.memo = Some(ResolveMemo::default());
        index.link_traits();
        index.link_impls();

        index.describe_own_libraries();
        index.find_trait_locks();
        index.find_own_locks();
        index.describe_wrappers();

        let mentions = Mentions::of(&index);
        (index.drops, (index.guard_holders, index.primitives)) = rayon::join(
            || DropGlue::of(&index, &mentions),
            || (index.find_guard_holders(&mentions), index.find_primitives()),
        );
        index
    }

    fn add_model(
        &mut self,
        name: &str,
        file: FileId,
        items: &[Item],
        sources: &Sources,
    ) -> ModuleId {
        let version = model_versions::newest_version(&sources.project, name);
        self.add_model_of(name, version, file, items, sources)
    }

    /// Adds a library model for one version of its library, and returns its root module.
    fn add_model_of(
        &mut self,
        name: &str,
        version: Option<Version>,
        file: FileId,
        items: &[Item],
        sources: &Sources,
    ) -> ModuleId {
        let lock_file = &sources.project.lock_file;
        let used = version
            .iter()
            .flat_map(|version| lock_file.dependencies(name, version));
        let extern_versions = used.map(|(name, version)| (name.into(), version)).collect();
        let krate = self.new_crate(CrateData {
            name: name.into(),
            root: ModuleId(0),
            edition: Edition::E2021,
            is_model: true,
            is_library: true,
            version,
            extern_versions,
            externs: HashMap::default(),
            macro_crates: Vec::new(),
            cfg: CfgSet::default(),
        });
        let root = self.new_module(krate, None, name.into(), file, false, false);
        self.crates[krate as usize].root = root;
        collect::Collector {
            index: self,
            krate,
            files: None,
            decoded: HashMap::default(),
        }
        .items(root, items);
        root
    }

    fn add_crate(
        &mut self,
        sources: &Sources,
        source: &CrateSource,
        mut decoded: HashMap<FileId, Vec<Item>>,
    ) {
        let package = &sources.project.packages[source.package];
        let mut externs: HashMap<Name, Name> = package
            .dependencies
            .iter()
            .map(|dependency| {
                (
                    dependency.extern_name.clone(),
                    dependency.crate_name.clone(),
                )
            })
            .collect();
        // Every other target of a package sees its library by name.
        if let Some(lib) = package.library().filter(|_| !source.kind.is_library()) {
            externs.insert(lib.into(), lib.into());
        }

        let krate = self.new_crate(CrateData {
            name: source.name.clone(),
            root: ModuleId(0),
            edition: source.edition,
            is_model: false,
            is_library: source.kind.is_library(),
            version: None,
            externs,
            extern_versions: package
                .dependencies
                .iter()
                .filter_map(|dependency| {
                    Some((dependency.extern_name, dependency.version.clone()?))
                })
                .collect(),
            macro_crates: Vec::new(),
            cfg: source.cfg.clone(),
        });

        let file = sources.file(source.root);
        // `#![cfg(test)]`
        let is_test = source.kind.is_test()
            || file
                .outline
                .cfg
                .as_ref()
                .is_some_and(collect::requires_test);
        let root = self.new_module(
            krate,
            None,
            source.name.clone(),
            source.root,
            false,
            is_test,
        );
        self.crates[krate as usize].root = root;
        if source.kind.is_library() {
            self.note_own_library(krate, &source.name);
        }

        let items = decoded.remove(&source.root).unwrap_or_else(|| file.items());
        collect::Collector {
            index: self,
            krate,
            files: Some((sources, source)),
            decoded,
        }
        .items(root, &items);
    }

    fn new_crate(&mut self, data: CrateData) -> u32 {
        let id = position(self.crates.len());
        self.crates_by_name
            .entry(data.name.as_str())
            .or_default()
            .push(id);
        self.crates.push(data);
        id
    }

    fn new_module(
        &mut self,
        krate: u32,
        parent: Option<ModuleId>,
        path: Name,
        file: FileId,
        is_block: bool,
        is_test: bool,
    ) -> ModuleId {
        let id = ModuleId(position(self.modules.len()));
        self.modules.push(ModuleData {
            krate,
            parent,
            is_block,
            path,
            file,
            names: HashMap::default(),
            uses: HashMap::default(),
            globs: Vec::new(),
            exports: Vec::new(),
            visibility: Visibility::Private,
            is_test,
        });
        id
    }

    /// Resolves supertraits, once every name is known.
    fn link_traits(&mut self) {
        let written = |data: &TraitData| {
            let paths = data.def.supers.iter().filter_map(|bound| match bound {
                TypeRef::Path(path) => self.trait_of(data.module, path),
                _ => None,
            });
            paths.collect()
        };
        let written: Vec<Vec<TraitId>> = self.traits.iter().map(written).collect();
        for (at, data) in self.traits.iter_mut().enumerate() {
            data.supers = all_supers(&written, TraitId(position(at)));
        }
    }

    fn add_fn(
        &mut self,
        module: ModuleId,
        owner: Owner,
        path: Name,
        item: &Item,
        def: &Arc<FnDef>,
        is_test: bool,
    ) -> FnId {
        let id = FnId(position(self.fns.len()));
        let data = &self.modules[module.0 as usize];

        let mut instruments = item
            .attrs
            .iter()
            .filter(|attr| attr.name == "instrument")
            .peekable();
        self.fns.push(FnData {
            name: item.name.clone(),
            path,
            module,
            owner,
            def: Arc::clone(def),
            model: FnModel::of(&item.attrs),
            is_async: def.is_async
                && !item
                    .attrs
                    .iter()
                    .any(|attr| attr.name == "main" || attr.name == "test"),
            is_rewritten: item
                .attrs
                .iter()
                .any(|attr| !PLAIN_ATTRIBUTES.contains(&attr.name.as_str())),
            is_model: self.crates[data.krate as usize].is_model,
            is_public: item.is_public,
            visibility: item.visibility,
            instrument: instruments
                .peek()
                .is_some()
                .then(|| instruments.flat_map(|attr| &attr.args).copied().collect()),
            is_test: is_test || data.is_test || item.attrs.iter().any(|attr| attr.name == "test"),
            is_to_panic: item.attrs.iter().any(|attr| attr.name == "should_panic"),
            span: self.span(data.file, item.range),
        });
        id
    }

    fn is_on(&mut self, krate: u32, item: &Item) -> bool {
        let data = &self.crates[krate as usize];
        if data.is_model {
            return exists_in(&item.attrs, data.version.as_ref());
        }
        let on = item
            .cfg
            .as_ref()
            .is_none_or(|predicate| data.cfg.matches(predicate));
        self.n_cfg_skipped += usize::from(!on);
        on
    }
}

/// Returns the transitive supertraits of a trait, in declaration order. Each is visited once,
/// because with shared supertraits the number of paths can double at every level.
fn all_supers(written: &[Vec<TraitId>], of_trait: TraitId) -> Vec<TraitId> {
    let mut found = vec![of_trait];
    let mut next: Vec<TraitId> = written[of_trait.0 as usize].iter().rev().copied().collect();
    while let Some(at) = next.pop().filter(|_| found.len() <= SUPERS_MAX) {
        if !found.contains(&at) {
            found.push(at);
            next.extend(written[at.0 as usize].iter().rev());
        }
    }
    found.split_off(1)
}
