//! Resolves the enabled features. It starts from the command line, the defaults and the binaries'
//! `required-features`. It then adds the features that packages request of each other, and every
//! feature that an enabled one lists.
//!
//! `guppy` cannot do this here: it has no dependency edges under `cargo metadata --no-deps`, and
//! the full command needs the registry and may write `Cargo.lock`.

use std::collections::{BTreeMap, BTreeSet};

use cargo_metadata::DependencyKind;
use toml::{Table, Value};

use super::{
    DependencyDraft, LoadError, LoadOptions, Membership, PackageDraft, TargetKind, platform,
    selection,
};
use crate::base::cfg::CfgSet;

/// A package's position, and `true` if it is compiled separately for a procedural macro.
type Unit = (usize, bool);

/// The enabled entries of each compiled unit: `feature`, `dep:key`, `key/feature`, `key?/feature`.
type Build<'p> = BTreeMap<Unit, BTreeSet<&'p str>>;

/// The settings that decide which dependencies and features are enabled.
pub(super) struct Resolver<'a> {
    options: &'a LoadOptions,
    /// The options against which `[target]` tables are evaluated. With `None`, all apply.
    cfg: Option<CfgSet>,
    /// `true` for cargo's resolver 1, which joins the features of all platforms and dependencies.
    joins_all: bool,
}

impl<'a> Resolver<'a> {
    /// Creates the resolver of a workspace whose root manifest is `root`.
    pub(super) fn of(root: &Table, cfgs: &[String], options: &'a LoadOptions) -> Resolver<'a> {
        let (package, workspace) = (root.get("package"), root.get("workspace"));
        let written = [workspace, package]
            .into_iter()
            .find_map(|table| table?.get("resolver")?.as_str());
        let edition = match package.and_then(|package| package.get("edition")) {
            Some(Value::Table(_)) => {
                workspace.and_then(|table| table.get("package")?.get("edition"))
            }
            own => own,
        };
        let is_old = matches!(
            edition.and_then(Value::as_str),
            None | Some("2015" | "2018")
        );

        Resolver {
            options,
            cfg: Some(CfgSet::of_package(&BTreeSet::new(), cfgs, &options.cfgs)),
            joins_all: written.map_or(is_old, |version| version == "1"),
        }
    }

    /// Enables the features of a build of the selected members. Packages outside that build get
    /// those of a workspace build. An unknown feature is an error, but the known ones are enabled.
    pub(super) fn turn_on(&self, packages: &mut [PackageDraft]) -> Result<(), LoadError> {
        let selected = selection::members(self.options, packages);
        let builds = [selected, members(packages)]
            .map(|roots| self.resolve(packages, &roots, self.requested(packages, &roots)));
        let entries = Vec::from_iter((0..packages.len()).map(|idx| {
            let on = builds.iter().find_map(|build| entries_of(build, idx));
            BTreeSet::from_iter(on.into_iter().flatten().map(|entry| (*entry).to_owned()))
        }));
        for (package, entries) in packages.iter_mut().zip(entries) {
            let is_on = |name: &&String| entries.contains(*name);
            package.features_on = package.features.keys().filter(is_on).cloned().collect();
            package.entries_on = entries;
        }

        let unknown = requests(self.options).find(|request| !is_known(packages, request));
        unknown.map_or(Ok(()), |name| {
            Err(LoadError::UnknownFeature(name.to_owned()))
        })
    }

    /// Finds the features that belong to other platforms: a `[target]` table that does not apply
    /// enables them, and on this platform no other feature does.
    pub(super) fn mark_foreign(&self, packages: &mut [PackageDraft]) {
        let roots = members(packages);
        let mut requested = self.requested(packages, &roots);
        let anywhere = Resolver { cfg: None, ..*self };
        let anywhere = anywhere.resolve(packages, &roots, requested.clone());
        let has = |build: &Build<'_>, idx, name: &str| {
            entries_of(build, idx).is_some_and(|on| on.contains(name))
        };
        let off = |build: &Build<'_>, idx: usize| {
            let names = packages[idx].features.keys().map(String::as_str);
            Vec::from_iter(names.filter(|name| !has(build, idx, name)))
        };

        requested.extend(roots.iter().map(|&idx| ((idx, false), off(&anywhere, idx))));
        let here = self.resolve(packages, &roots, requested);
        let foreign = |idx: &usize| off(&here, *idx).into_iter().map(str::to_owned).collect();
        for (idx, foreign) in roots.iter().zip(Vec::from_iter(roots.iter().map(foreign))) {
            packages[*idx].foreign_features = foreign;
        }
    }

    /// Returns `true` if the code of `package` is compiled with a dependency.
    pub(super) fn builds(&self, package: &PackageDraft, dependency: &DependencyDraft) -> bool {
        is_active(dependency, package.entries_on.iter().map(String::as_str))
            && self.applies(dependency)
    }

    /// Returns `true` if the dependency is for the selected targets and platform.
    fn applies(&self, dependency: &DependencyDraft) -> bool {
        let table = dependency.platform.as_ref().zip(self.cfg.as_ref());
        selection::uses(self.options, dependency)
            && table.is_none_or(|(key, cfg)| platform::applies(key, cfg))
    }

    /// Returns the entries that the command line enables in a build of `roots`.
    fn requested(
        &self,
        packages: &'a [PackageDraft],
        roots: &[usize],
    ) -> Vec<(Unit, Vec<&'a str>)> {
        let mut all = Vec::new();
        for (idx, package) in packages.iter().enumerate() {
            let is_root = roots.contains(&idx);
            let mut entries = Vec::from_iter(requests(self.options).filter_map(|request| {
                let Some((name, feature)) = split(request) else {
                    // Cargo rejects a feature that only unselected members have, but 09bd164 enabled it.
                    let has = |package: &PackageDraft| package.features.contains_key(request);
                    return (has(package)
                        && package.membership == Membership::Member
                        && !roots.iter().any(|root| has(&packages[*root])))
                    .then_some(request);
                };
                (name == package.name && (is_root || !request.contains('?'))).then_some(feature)
            }));
            if is_root {
                entries.extend(requests(self.options));
                if self.options.all_features {
                    entries.extend(package.features.keys().map(String::as_str));
                } else if !self.options.no_default_features {
                    entries.extend(required(package, self.options).chain(["default"]));
                }
            }
            if is_root || !entries.is_empty() {
                all.push(((idx, false), entries));
            }
        }
        all
    }

    /// Follows the entries in `open` through feature lists and dependencies.
    fn resolve<'p>(
        &self,
        packages: &'p [PackageDraft],
        roots: &[usize],
        mut open: Vec<(Unit, Vec<&'p str>)>,
    ) -> Build<'p> {
        let positions = BTreeMap::from_iter(packages.iter().map(|own| &own.name).zip(0..));
        let mut build = Build::new();
        while let Some(((idx, is_for_macro), entries)) = open.pop() {
            let package = &packages[idx];
            let is_macro = package
                .targets
                .iter()
                .any(|own| own.0.kind == TargetKind::ProcMacro);
            // Cargo joins the dependencies of a selected macro with those of ordinary code.
            let is_apart = if is_macro {
                !roots.contains(&idx)
            } else {
                is_for_macro
            };
            let unit = (idx, is_apart && !self.joins_all);
            let counts = |dependency: &DependencyDraft| {
                (dependency.kind != DependencyKind::Development || roots.contains(&idx))
                    && (self.joins_all || self.applies(dependency))
            };

            let n_before = build.get(&unit).map(BTreeSet::len);
            let on = build.entry(unit).or_default();
            enable(package, entries, on, |own| {
                own.kind == DependencyKind::Build || counts(own)
            });
            if n_before == Some(on.len()) {
                continue;
            }
            for dependency in &package.dependencies {
                if let Some(&to) = positions.get(&dependency.package)
                    && is_active(dependency, on.iter().copied())
                    && counts(dependency)
                {
                    open.push(((to, unit.1), asked_of(dependency, on)));
                }
            }
        }
        build
    }
}

/// Returns the features that `default` enables within a package.
pub(super) fn defaults(package: &PackageDraft) -> BTreeSet<String> {
    let mut on = BTreeSet::new();
    enable(package, vec!["default"], &mut on, |_| true);
    let names = package.features.keys();
    names
        .filter(|name| on.contains(name.as_str()))
        .cloned()
        .collect()
}

/// Returns the positions of the workspace's members.
pub(super) fn members(packages: &[PackageDraft]) -> Vec<usize> {
    let is_member = |idx: &usize| packages[*idx].membership == Membership::Member;
    (0..packages.len()).filter(is_member).collect()
}

fn entries_of<'b, 'p>(build: &'b Build<'p>, idx: usize) -> Option<&'b BTreeSet<&'p str>> {
    build.get(&(idx, false)).or(build.get(&(idx, true)))
}

/// Returns the features that a package's binaries require. The package exists to build these
/// binaries, so the code behind those features matters.
fn required<'p>(package: &'p PackageDraft, options: &LoadOptions) -> impl Iterator<Item = &'p str> {
    let binaries = package.targets.iter().filter(|(target, _)| {
        target.kind == TargetKind::Bin && selection::includes(options, target)
    });
    binaries.flat_map(|(_, names)| names).map(String::as_str)
}

fn requests(options: &LoadOptions) -> impl Iterator<Item = &str> {
    options
        .features
        .iter()
        .flat_map(|list| list.split([',', ' ']))
        .filter(|request| !request.is_empty())
}

/// Returns `true` if a requested feature exists, or is that of a dependency which is not read.
fn is_known(packages: &[PackageDraft], request: &str) -> bool {
    let mut members = members(packages).into_iter().map(|idx| &packages[idx]);
    let Some((key, feature)) = split(request) else {
        return members.any(|member| member.features.contains_key(request));
    };
    let has_it = |name: &str| {
        let package = packages.iter().find(|package| package.name == name)?;
        Some(package.features.contains_key(feature))
    };
    let mut dependencies = members.flat_map(|member| &member.dependencies);
    has_it(key) == Some(true)
        || dependencies.any(|own| own.key() == key && has_it(&own.package) != Some(false))
}

/// Splits `key/feature` or `key?/feature`.
fn split(entry: &str) -> Option<(&str, &str)> {
    entry.split_once("?/").or(entry.split_once('/'))
}

/// Adds `open` to the enabled entries of a package, with the entries that they list.
fn enable<'p>(
    package: &'p PackageDraft,
    mut open: Vec<&'p str>,
    on: &mut BTreeSet<&'p str>,
    counts: impl Fn(&DependencyDraft) -> bool,
) {
    while let Some(entry) = open.pop() {
        if !on.insert(entry) {
            continue;
        }
        let listed = package.features.get(entry).into_iter().flatten();
        open.extend(listed.map(String::as_str));
        // `key/x` enables the feature of an optional dependency, whereas `key?/x` does not.
        if let Some((key, _)) = entry.split_once('/') {
            let is_named = |own: &DependencyDraft| own.optional && own.key() == key && counts(own);
            open.extend(package.dependencies.iter().any(is_named).then_some(key));
        }
    }
}

/// Returns the features that a package with the entries `on` requests of a dependency.
fn asked_of<'p>(dependency: &'p DependencyDraft, on: &BTreeSet<&'p str>) -> Vec<&'p str> {
    on.iter()
        .filter_map(|entry| split(entry))
        .filter_map(|(key, feature)| (key == dependency.key()).then_some(feature))
        .chain(dependency.features.iter().map(String::as_str))
        .chain(dependency.default_features.then_some("default"))
        .collect()
}

/// Returns `true` if a dependency is not optional, or one of the entries `on` activates it.
fn is_active<'p>(dependency: &DependencyDraft, mut on: impl Iterator<Item = &'p str>) -> bool {
    let key = |entry: &'p str| {
        entry
            .strip_prefix("dep:")
            .or_else(|| Some(entry.split_once('/')?.0))
    };
    !dependency.optional || on.any(|entry| key(entry) == Some(dependency.key()))
}
