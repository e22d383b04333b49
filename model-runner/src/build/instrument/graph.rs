//! The facts about an overlay that follow from cargo's dependency graph.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, Node, NodeDep, Package, PackageId};
use interlock_source::internal::RealPath;

use super::InstrumentError;
use crate::build::patches::{self, Profile};
use crate::build::wrapper::computing::only_computes;
use crate::stand_ins::{is_library, is_macro};
use crate::suite::folder;
use crate::suite::instrumented::LocalPackage;

/// The crates with which build scripts compile or find code in other languages.
const NATIVE_BUILDERS: [&str; 6] = [
    "cc",
    "cmake",
    "nasm-rs",
    "pkg-config",
    "system-deps",
    "vcpkg",
];

/// Returns the packages that are linked into the tests of `asked`.
pub(super) fn built<'a>(metadata: &'a Metadata, asked: &BTreeSet<PackageId>) -> Vec<&'a Package> {
    let mut found = asked.clone();
    let mut open: Vec<&PackageId> = asked.iter().collect();
    while let Some(id) = open.pop() {
        for dependency in dependencies(metadata, id) {
            let is_linked = has_kind(dependency, DependencyKind::Normal)
                || (asked.contains(id) && has_kind(dependency, DependencyKind::Development));
            if is_linked
                && !is_macro(&metadata[&dependency.pkg])
                && found.insert(dependency.pkg.clone())
            {
                open.push(&dependency.pkg);
            }
        }
    }
    metadata
        .packages
        .iter()
        .filter(|package| found.contains(&package.id))
        .collect()
}

/// Returns the local packages that may be built for these packages' tests.
pub(super) fn local_packages(
    metadata: &Metadata,
    asked: &BTreeSet<PackageId>,
) -> Vec<LocalPackage> {
    let mut found = BTreeSet::from_iter(asked);
    let mut open = Vec::from_iter(asked);
    while let Some(id) = open.pop() {
        let all = dependencies(metadata, id)
            .iter()
            .map(|dependency| &dependency.pkg);
        open.extend(all.filter(|id| found.insert(*id)));
    }
    let packages = metadata.packages.iter();
    let local = packages.filter(|package| package.source.is_none() && found.contains(&package.id));
    Vec::from_iter(local.map(LocalPackage::of))
}

fn dependencies<'a>(metadata: &'a Metadata, id: &PackageId) -> &'a [NodeDep] {
    let mut nodes = metadata.resolve.iter().flat_map(|resolve| &resolve.nodes);
    nodes
        .find(|node| node.id == *id)
        .map_or(&[], |node: &Node| &node.deps)
}

fn has_kind(dependency: &NodeDep, kind: DependencyKind) -> bool {
    dependency.dep_kinds.iter().any(|known| known.kind == kind)
}

/// Returns the packages under test: those by path, and those that `also` names as `NAME` or
/// `NAME@VERSION`.
pub(super) fn shown<'a>(
    built: &[&'a Package],
    also: &[String],
) -> Result<Vec<&'a Package>, InstrumentError> {
    for spec in also {
        if !built.iter().any(|package| matches_spec(package, spec)) {
            return Err(InstrumentError::NoDependency(spec.clone()));
        }
    }
    let mut shown = built.to_vec();
    shown.retain(|package| {
        package.source.is_none() || also.iter().any(|spec| matches_spec(package, spec))
    });
    Ok(shown)
}

/// Returns `true` if the wrapper would optimise one of the packages.
pub(super) fn has_computing_library(packages: &[&Package]) -> bool {
    packages
        .iter()
        .any(|package| package.source.is_some() && only_computes(&package.name))
}

fn matches_spec(package: &Package, spec: &str) -> bool {
    let (name, version) = spec.split_once('@').unwrap_or((spec, ""));
    let has_version =
        version.is_empty() || format!("{}.", package.version).starts_with(&format!("{version}."));
    package.name.replace('_', "-") == name.replace('_', "-") && has_version
}

/// Returns the names by which the packages' libraries appear in symbols.
pub(super) fn crate_names(packages: &[&Package]) -> Vec<String> {
    let libraries = packages
        .iter()
        .flat_map(|package| &package.targets)
        .filter(|target| is_library(target));
    libraries
        .map(|library| library.name.replace('-', "_"))
        .collect()
}

/// Returns the directories whose files appear in steps, each with the prefix that replaces it. A
/// dependency that is not under test has no prefix, because it may be vendored in the workspace.
pub(super) fn sources(
    metadata: &Metadata,
    built: &[&Package],
    shown: &[&Package],
    tests: &[PathBuf],
) -> Vec<(String, Option<String>)> {
    let root = real(metadata.workspace_root.as_std_path());
    let mut sources = vec![(root.clone(), Some(String::new()))];
    for package in built {
        let folder = real(&folder(package));
        let is_shown = shown.contains(package);
        if is_shown != folder.starts_with(&root) {
            sources.push((
                folder,
                is_shown.then(|| format!("{}-{}/", package.name, package.version)),
            ));
        }
    }
    for test in tests.iter().filter(|test| !test.starts_with(&root)) {
        let name = test
            .file_name()
            .map(|name| name.to_string_lossy().into_owned());
        sources.push((test.clone(), name));
    }
    sources
        .into_iter()
        .map(|(path, prefix)| (path.display().to_string(), prefix))
        .collect()
}

fn real(path: &Path) -> PathBuf {
    path.real_path().unwrap_or_else(|_| path.to_owned())
}

/// Returns a note for each library that has patches, but is given by path and so gets none.
pub(super) fn unpatched_notes(built: &[&Package]) -> Vec<String> {
    let mut notes = Vec::new();
    for Package {
        name,
        version,
        source,
        ..
    } in built
    {
        if source.is_none() && !patches::of(Profile::Schedule, &name.replace('-', "_")).is_empty() {
            notes.push(format!(
                "{name} {version} is a path dependency, which the tool cannot instrument, so fewer \
             orders of tasks are explored"
            ));
        }
    }
    notes
}

/// Returns a note for each package that brings code in another language, which is not instrumented.
pub(super) fn native_code_notes(metadata: &Metadata, built: &[&Package]) -> Vec<String> {
    let mut notes = Vec::new();
    for Package {
        id, name, version, ..
    } in built
    {
        let has_builder = dependencies(metadata, id).iter().any(|dependency| {
            has_kind(dependency, DependencyKind::Build)
                && NATIVE_BUILDERS.contains(&metadata[&dependency.pkg].name.as_str())
        });
        if has_builder {
            notes.push(format!(
                "{name} {version} may link code in another language; threads are not switched at \
             that code's locks and atomics"
            ));
        }
    }
    notes
}
