//! The module in which trials are written: the items that it can see, and its names for them.

use std::collections::BTreeMap;
use std::iter::successors;

use super::TrialPlan;
use crate::analysis::workspace::Workspace;
use crate::base::ids::{FnId, TypeId};
use crate::base::locks::BodyId;
use crate::base::span::{FileId, Span};
use crate::body::facts::PointKind;
use crate::syntax::ir::{Name, Visibility};
use crate::types::index::{Def, FnData, Index, ModuleId, Owner};
use crate::types::resolve::Namespace;

/// The prefixes of the paths of functions that start or end processes, or use the network.
const OUTWARD: [&str; 12] = [
    "async_std::net::",
    "hyper::",
    "libc::kill",
    "nix::sys::signal::kill",
    "reqwest::",
    "std::net::Tcp",
    "std::net::Udp",
    "std::os::unix::net::",
    "std::process::Command",
    "std::process::exit",
    "tokio::net::",
    "tokio::process::",
];

/// The prefixes of the paths of functions that delete files.
const DELETING: [&str; 2] = ["std::fs::remove_", "tokio::fs::remove_"];

/// The module of a file, to which the trials' module is appended.
pub(super) struct Host<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) index: &'a Index,
    pub(super) plan: &'a TrialPlan,
    module: ModuleId,
    /// The functions of the workspace, by the type that they return.
    pub(super) makers: BTreeMap<TypeId, Vec<FnId>>,
}

impl<'a> Host<'a> {
    /// Returns the host for the file that contains the module `inner`.
    pub(super) fn new(
        workspace: &'a Workspace,
        index: &'a Index,
        inner: ModuleId,
        plan: &'a TrialPlan,
    ) -> Host<'a> {
        let file = index.module(inner).file;
        let around =
            ancestors(index, inner).take_while(|module| index.module(*module).file == file);
        let mut host = Host {
            workspace,
            index,
            plan,
            module: around.last().unwrap_or(inner),
            makers: BTreeMap::new(),
        };
        host.makers = host.find_makers();
        host
    }

    pub(super) fn file(&self) -> FileId {
        self.index.module(self.module).file
    }

    /// Returns `true` if the host's crate depends on a crate of this name.
    pub(super) fn depends_on(&self, name: &str) -> bool {
        let externs = &self.index.crate_of(self.module).externs;
        externs.contains_key(&Name::new(name))
    }

    /// Returns a path by which the host names `def`, which `module` declares as `name`.
    pub(super) fn path_of(&self, def: &Def, module: ModuleId, name: &str) -> Option<String> {
        let namespace = match def {
            Def::Fn(_) => Namespace::Values,
            _ => Namespace::Types,
        };
        let is_in = |module: &ModuleId| {
            let found = self.index.resolve(*module, &[Name::new(name)], namespace);
            found.is_some_and(|found| found.def == *def)
        };
        if is_in(&self.module) {
            return Some(name.to_owned());
        }
        // An item of a private module is usually exported again by a module above it.
        let mut exporters = ancestors(self.index, module).filter(is_in);
        exporters.find_map(|module| Some(format!("{}::{name}", self.module_path(module)?)))
    }

    /// Returns a path by which the host names a type of the workspace.
    pub(super) fn type_path(&self, id: TypeId) -> Option<String> {
        let data = self.index.type_data(id);
        let path = self.path_of(&Def::Type(id), data.module, last_segment(&data.path));
        path.filter(|_| self.sees(data.module, data.visibility))
    }

    /// Returns the name of a library's type if the host imports it, and otherwise its path.
    pub(super) fn library_path(&self, path: Name) -> String {
        let name = Name::new(last_segment(&path));
        let found = self.index.resolve(self.module, &[name], Namespace::Types);
        let is_imported = found.is_some_and(|found| match found.def {
            Def::Type(id) => self.index.type_data(id).path == path,
            Def::Outside(own) => own == path,
            _ => false,
        });
        if is_imported { name } else { path }.to_string()
    }

    /// Returns `true` if the visibility of a function lets the host call it.
    pub(super) fn sees_function(&self, data: &FnData) -> bool {
        let is_of_trait = match data.owner {
            Owner::Module => false,
            Owner::Impl(id) => self.index.impls[id as usize].def.of_trait.is_some(),
            Owner::Trait(_) => true,
        };
        is_of_trait || self.sees(data.module, data.visibility)
    }

    /// Returns `true` if the host can see a declaration in `module`.
    pub(super) fn sees(&self, module: ModuleId, visibility: Visibility) -> bool {
        let is_around = |outer: ModuleId| ancestors(self.index, self.module).any(|at| at == outer);
        match visibility {
            Visibility::Private => is_around(module),
            Visibility::Super => is_around(self.index.module(module).parent.unwrap_or(module)),
            Visibility::Crate => self.is_in_crate(module),
            Visibility::Public => true,
        }
    }

    /// Returns `true` if a function is known to use the network, or to start or end a process.
    pub(super) fn reaches_outward(&self, function: FnId) -> bool {
        self.reaches(function, &OUTWARD)
    }

    /// Returns `true` if a function is known to delete files.
    pub(super) fn deletes_files(&self, function: FnId) -> bool {
        self.reaches(function, &DELETING)
    }

    fn reaches(&self, function: FnId, path_starts: &[&str]) -> bool {
        let mut open = vec![function.0];
        let mut seen = std::collections::BTreeSet::from([function.0]);
        while let Some(function) = open.pop() {
            let bodies = self.workspace.bodies_of(function);
            for point in bodies.iter().flat_map(|body| &body.points) {
                let targets: &[BodyId] = match &point.kind {
                    PointKind::Call(call) => {
                        let path = call.path.unwrap_or_default();
                        if path_starts.iter().any(|start| path.starts_with(start)) {
                            return true;
                        }
                        &call.targets
                    }
                    PointKind::Spawn(spawn) => spawn.body.as_slice(),
                    _ => &[],
                };
                let callees = targets.iter().map(|target| target.function);
                open.extend(callees.filter(|callee| seen.insert(*callee)));
            }
        }
        false
    }

    /// Ranks an enum variant: 0 if a line to reach names it, 1 if its function does, otherwise 2.
    pub(super) fn rank_of_variant(&self, variant: &str) -> u8 {
        let rank = |goal: &Span| {
            let function = self
                .workspace
                .functions()
                .iter()
                .find(|function| function.span.contains(*goal))?;
            let tree = self.workspace.tree(*function.bodies.first()?)?;
            let paths = tree
                .root()
                .descendants()
                .filter(|node| matches!(node.expr().segments(), [_, .., last] if last == variant));
            paths
                .map(|path| u8::from(path.span().range.start.line != goal.range.start.line))
                .min()
        };
        self.plan.goals.iter().filter_map(rank).min().unwrap_or(2)
    }

    fn module_path(&self, module: ModuleId) -> Option<String> {
        let data = self.index.module(module);
        let Some(parent) = data.parent else {
            let name = self.index.crate_of(module).name;
            return match self.is_in_crate(module) {
                true => Some("crate".to_owned()),
                false => self.depends_on(&name).then(|| name.to_string()),
            };
        };

        let name = last_segment(&data.path);
        let is_visible = !data.is_block && self.sees(parent, data.visibility);
        let above = self.module_path(parent).filter(|_| is_visible)?;
        Some(format!("{above}::{name}"))
    }

    fn is_in_crate(&self, module: ModuleId) -> bool {
        self.index.module(module).krate == self.index.module(self.module).krate
    }
}

pub(super) fn last_segment(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// Iterates over a module and the modules around it.
fn ancestors(index: &Index, module: ModuleId) -> impl Iterator<Item = ModuleId> {
    successors(Some(module), |module| index.module(*module).parent)
}
