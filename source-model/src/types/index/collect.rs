//! Walks the items of a crate and adds them to the index.

use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use super::{
    AliasData, Def, Index, ModuleId, Owner, Shape, StaticData, TraitData, TypeData, position,
};
use crate::base::cfg::CfgExpr;
use crate::base::ids::{TraitId, TypeId};
use crate::base::span::FileId;
use crate::project::library_models::TypeModel;
use crate::project::sources::{CrateSource, Sources};
use crate::syntax::ir::{INITIALISER, Item, ItemKind, Name, TraitDef, UseLeaf};

/// A visitor that adds the items of a crate to the index.
pub(super) struct Collector<'a, 'b> {
    pub(super) index: &'a mut Index,
    pub(super) krate: u32,
    pub(super) files: Option<(&'b Sources, &'b CrateSource)>,
    /// The decoded items of the files that have not been indexed yet.
    pub(super) decoded: HashMap<FileId, Vec<Item>>,
}

impl Collector<'_, '_> {
    pub(super) fn items(&mut self, module: ModuleId, items: &[Item]) {
        for item in items {
            if self.index.is_on(self.krate, item) {
                self.item(module, item);
            }
        }
    }

    fn item(&mut self, module: ModuleId, item: &Item) {
        if item.is_public {
            self.index.add_export(self.host(module), item);
        }
        match &item.kind {
            ItemKind::Module { items, .. } => self.module(module, item, items.as_deref()),
            ItemKind::Use(leaves) => self.uses(module, leaves),
            ItemKind::ExternCrate(name) => {
                let krate = &mut self.index.crates[self.krate as usize];
                let meant = krate
                    .externs
                    .get(name)
                    .cloned()
                    .unwrap_or_else(|| name.clone());
                if item.attrs.iter().any(|attr| attr.name == "macro_use") {
                    krate.macro_crates.push(meant);
                }
                if let Some(version) = krate.extern_versions.get(name).cloned() {
                    krate.extern_versions.insert(item.name, version);
                }
                krate.externs.insert(item.name.clone(), meant);
            }
            ItemKind::Struct(def) => self.add_type(module, item, Shape::Struct(Arc::clone(def))),
            ItemKind::Enum(def) => self.add_type(module, item, Shape::Enum(Arc::clone(def))),
            ItemKind::Alias(def) => {
                let id = position(self.index.aliases.len());
                self.index.aliases.push(AliasData {
                    module,
                    def: Arc::clone(def),
                });
                self.define(module, &item.name, Def::Alias(id));
            }
            ItemKind::Static(def) => {
                let id = position(self.index.statics.len());
                let path = self.unique_path(module, &item.name);
                self.index.statics.push(StaticData {
                    initialiser: None,
                    cfg: item.cfg.clone(),
                    path,
                    module,
                    def: Arc::clone(def),
                });
                self.define(module, &item.name, Def::Static(id));
            }
            ItemKind::Trait(def) => self.add_trait(module, item, def),
            ItemKind::Impl(def)
                if self.files.is_none()
                    && item.attrs.iter().any(|attr| attr.name == "signatures") =>
            {
                self.index.signatures.add(module, def)
            }
            ItemKind::Impl(def) => {
                let is_exposed = item
                    .attrs
                    .iter()
                    .any(|attr| !super::PLAIN_ATTRIBUTES.contains(&attr.name.as_str()));
                self.index
                    .pending_impls
                    .push((module, Arc::clone(def), is_exposed));
            }
            ItemKind::Fn(def) => {
                let path = self.path(module, &item.name);
                let id = self
                    .index
                    .add_fn(module, Owner::Module, path, item, def, false);
                self.define(module, &item.name, Def::Fn(id));
                if item.name.ends_with(INITIALISER)
                    && let Some(lazy) = self.index.statics.last_mut()
                {
                    lazy.initialiser = Some(id);
                }
            }
            ItemKind::BlockScope { id, items } => self.block_scope(module, *id, items),
        }
    }

    fn path(&self, module: ModuleId, name: &str) -> Name {
        format!("{}::{name}", self.index.module(module).path).into()
    }

    /// Returns a unique path for a static or type. Those with the same name in different functions
    /// of a module are distinct, so all but the first get a number.
    fn unique_path(&mut self, module: ModuleId, name: &str) -> Name {
        let path = self.path(module, name);
        let n_so_far = self.index.n_declared.entry(path).or_default();
        *n_so_far += 1;
        if *n_so_far > 1 && self.index.modules[module.0 as usize].is_block {
            return format!("{path}#{n_so_far}").into();
        }
        path
    }

    /// Returns the module in which the names declared in `module` are defined. For an `include!`d
    /// file that is the including module, otherwise `module` itself.
    fn host(&self, module: ModuleId) -> ModuleId {
        *self.index.include_hosts.get(&module).unwrap_or(&module)
    }

    fn define(&mut self, module: ModuleId, name: &Name, def: Def) {
        let module = self.host(module);
        self.index.modules[module.0 as usize]
            .names
            .entry(name.clone())
            .or_insert_with(|| Vec::with_capacity(1))
            .push(def);
    }

    fn define_module(&mut self, parent: ModuleId, item: &Item, id: ModuleId) {
        self.index.modules[id.0 as usize].visibility = item.visibility;
        self.define(parent, &item.name, Def::Module(id));
    }

    fn add_type(&mut self, module: ModuleId, item: &Item, shape: Shape) {
        let id = TypeId(position(self.index.types.len()));
        let path = self.unique_path(module, &item.name);
        let model = if self.index.crates[self.krate as usize].is_model {
            TypeModel::of(&item.attrs)
        } else {
            TypeModel::default()
        };

        let derived = item
            .attrs
            .iter()
            .filter(|attr| attr.name == "derive")
            .flat_map(|attr| &attr.args);
        let derives = derived
            .filter_map(|path| path.rsplit("::").next())
            .map(Name::new)
            .collect();
        self.index.types.push(TypeData {
            path,
            module,
            shape,
            model,
            derives,
            derived: Default::default(),
            borrows: Default::default(),
            range: item.range,
            visibility: item.visibility,
            is_public: item.is_public,
        });
        self.define(module, &item.name, Def::Type(id));
    }

    fn add_trait(&mut self, module: ModuleId, item: &Item, def: &Arc<TraitDef>) {
        let id = TraitId(position(self.index.traits.len()));
        let path = self.path(module, &item.name);

        let mut fns = HashMap::default();
        for member in &def.items {
            if let ItemKind::Fn(function) = &member.kind
                && self.index.is_on(self.krate, member)
            {
                let fn_path = format!("{path}::{}", member.name);
                let fn_id = self.index.add_fn(
                    module,
                    Owner::Trait(id),
                    fn_path.into(),
                    member,
                    function,
                    false,
                );
                fns.insert(member.name.clone(), fn_id);
            }
        }

        self.index.traits.push(TraitData {
            path,
            module,
            def: Arc::clone(def),
            supers: Vec::new(),
            fns,
        });
        self.define(module, &item.name, Def::Trait(id));
    }

    fn uses(&mut self, module: ModuleId, leaves: &[UseLeaf]) {
        let module = self.host(module);
        let data = &mut self.index.modules[module.0 as usize];
        for leaf in leaves {
            if leaf.glob {
                data.globs.push(leaf.clone());
            } else {
                data.uses
                    .entry(leaf.alias.clone())
                    .or_insert_with(|| Vec::with_capacity(1))
                    .push(leaf.clone());
            }
        }
    }

    fn block_scope(&mut self, module: ModuleId, id: u32, items: &[Item]) {
        let (path, file, is_test) = {
            let data = self.index.module(module);
            (data.path.clone(), data.file, data.is_test)
        };
        let scope = self
            .index
            .new_module(self.krate, Some(module), path, file, true, is_test);
        self.index.block_scopes.insert((module, id), scope);
        self.items(scope, items);
    }

    /// Creates the scope of an included file. Its items keep their own file, but their names belong
    /// to the enclosing module.
    fn include_scope(&mut self, parent: ModuleId, file: FileId, is_test: bool) -> ModuleId {
        let (path, host) = (self.index.module(parent).path, self.host(parent));
        let scope = self
            .index
            .new_module(self.krate, Some(parent), path, file, true, is_test);
        self.index.include_hosts.insert(scope, host);
        scope
    }

    fn module(&mut self, parent: ModuleId, item: &Item, inline: Option<&[Item]>) {
        let path = self.path(parent, &item.name);
        let parent_file = self.index.module(parent).file;
        let is_test = self.index.module(parent).is_test || is_test_only(item);

        if let Some(items) = inline {
            let id =
                self.index
                    .new_module(self.krate, Some(parent), path, parent_file, false, is_test);
            self.define_module(parent, item, id);
            self.items(id, items);
            return;
        }

        let Some((sources, source)) = self.files else {
            return;
        };
        let Some(file) = source.module_files.get(&(parent_file, item.range)) else {
            return;
        };
        let declared = sources.file(*file);
        let krate = &self.index.crates[self.krate as usize];
        if declared
            .outline
            .cfg
            .as_ref()
            .is_some_and(|predicate| !krate.cfg.matches(predicate))
        {
            self.index.n_cfg_skipped += 1;
            return;
        }

        let is_test = is_test || declared.outline.cfg.as_ref().is_some_and(requires_test);
        let id = if item.is_include() {
            self.include_scope(parent, *file, is_test)
        } else {
            let id = self
                .index
                .new_module(self.krate, Some(parent), path, *file, false, is_test);
            self.define_module(parent, item, id);
            id
        };
        let items = self
            .decoded
            .remove(file)
            .unwrap_or_else(|| declared.items());
        self.items(id, &items);
    }
}

/// Returns `true` if the item's `cfg` predicate requires `test`.
fn is_test_only(item: &Item) -> bool {
    item.cfg.as_ref().is_some_and(requires_test)
}

pub(super) fn requires_test(predicate: &CfgExpr) -> bool {
    match predicate {
        CfgExpr::Flag(flag) => flag == "test",
        CfgExpr::All(parts) => parts.iter().any(requires_test),
        CfgExpr::Any(parts) => !parts.is_empty() && parts.iter().all(requires_test),
        _ => false,
    }
}
