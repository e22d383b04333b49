//! Selects, for each crate, the library model that matches the library version it depends on.
//!
//! A library model is indexed once for the newest version in use, and again for each other version
//! in which `#[version]` selects different items.

use std::collections::BTreeSet;

use semver::Version;

use super::{CrateData, Index, ModuleId};
use crate::base::span::FileId;
use crate::project::Project;
use crate::project::library_models::exists_in;
use crate::project::sources::Sources;
use crate::syntax::ir::{Item, Name};

impl Index {
    /// Adds a curated library model, for every version of the library that is in use.
    pub(super) fn add_curated_model(
        &mut self,
        name: &str,
        file: FileId,
        items: &[Item],
        sources: &Sources,
    ) {
        let newest = self.add_model(name, file, items, sources);
        let mut versions = versions_in_use(&sources.project, name);
        let Some(last) = versions.pop_last().filter(|_| !versions.is_empty()) else {
            return;
        };

        let mut added = vec![(selection(items, &last), newest)];
        for version in versions {
            let selected = selection(items, &version);
            let known = added.iter().find(|(other, _)| *other == selected);
            let root = known.map(|(_, root)| *root).unwrap_or_else(|| {
                let root = self.add_model_of(name, Some(version.clone()), file, items, sources);
                // Hide this copy from lookups by name, so that only `root_for` finds it.
                self.crates_by_name
                    .entry(Name::new(name).as_str())
                    .or_default()
                    .pop();
                root
            });
            added.push((selected, root));
            self.model_versions.insert((newest, version), root);
        }
    }

    /// Returns the root module of `library` for the version that the crate `user` depends on.
    /// `extern_name` is the name under which `user` imports it.
    pub(crate) fn root_for(
        &self,
        user: &CrateData,
        extern_name: &Name,
        library: &CrateData,
    ) -> ModuleId {
        if self.model_versions.is_empty() {
            return library.root;
        }
        let version = user.extern_versions.get(extern_name);
        let other =
            version.and_then(|version| self.model_versions.get(&(library.root, version.clone())));
        other.copied().unwrap_or(library.root)
    }
}

/// Returns the newest version of a library that the workspace uses, or else the newest version in
/// `Cargo.lock`.
pub(super) fn newest_version(project: &Project, name: &str) -> Option<Version> {
    let in_use = versions_in_use(project, name).pop_last();
    in_use.or_else(|| project.locked.get(name).cloned())
}

/// Returns the versions of a library that the packages use, directly or through a modelled library.
fn versions_in_use(project: &Project, name: &str) -> BTreeSet<Version> {
    let used = project.modelled_dependencies.iter();
    used.filter(|(library, _)| library == name)
        .map(|(_, version)| version.clone())
        .collect()
}

/// Returns, for each item in order, whether it exists in a version.
fn selection(items: &[Item], version: &Version) -> Vec<bool> {
    let mut selected = Vec::new();
    for item in items {
        selected.push(exists_in(&item.attrs, Some(version)));
        selected.extend(selection(item.members(), version));
    }
    selected
}
