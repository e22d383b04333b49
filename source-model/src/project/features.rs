//! Resolves the enabled features. It starts from the command line, the defaults and the binaries'
//! `required-features`. It then adds the features that packages request of each other, and every
//! feature that an enabled one lists.

use std::collections::BTreeSet;

use toml::{Table, Value};

use super::{
    DependencyDraft, LoadError, LoadOptions, Membership, PackageDraft, TargetKind, platform,
    rustflags, selection,
};
use crate::base::cfg::CfgSet;

/// The settings that decide which dependencies and features are enabled.
pub(super) struct Resolver<'a> {
    options: &'a LoadOptions,
    /// The options against which `[target]` tables are evaluated.
    cfg: CfgSet,
    /// `true` for cargo's resolver 1, which enables the features of every platform.
    joins_platforms: bool,
}

impl<'a> Resolver<'a> {
    /// Creates the resolver of a workspace whose root manifest is `root`.
    pub(super) fn of(root: &Table, flags: &[String], options: &'a LoadOptions) -> Resolver<'a> {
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
            cfg: CfgSet::of_package(&BTreeSet::new(), &rustflags::cfgs(flags), &options.cfgs),
            joins_platforms: written.map_or(is_old, |version| version == "1"),
        }
    }

    /// Enables features across all packages until nothing changes, as a workspace build would.
    /// Returns an error if an unknown feature is requested, but still enables the known ones.
    pub(super) fn turn_on(&self, packages: &mut [PackageDraft]) -> Result<(), LoadError> {
        let mut outcome = Ok(());
        for request in requests(self.options) {
            outcome = outcome.and(turn_on_request(packages, request));
        }
        for package in packages.iter_mut().filter(|package| is_member(package)) {
            if self.options.all_features {
                package.features_on = package.features.keys().cloned().collect();
            } else if !self.options.no_default_features {
                enable_feature(package, "default");
                turn_on_required(package, self.options);
            }
        }

        // The loop terminates because every round but the last enables at least one of finitely
        // many features.
        while spread(packages, self) {}
        outcome
    }

    /// Returns `true` if a dependency of `package` is compiled.
    pub(super) fn builds(&self, package: &PackageDraft, dependency: &DependencyDraft) -> bool {
        let key = dependency.platform.as_deref();
        self.is_enabled(package, dependency)
            && key.is_none_or(|key| platform::applies(key, &self.cfg))
    }

    /// Returns `true` if a dependency of `package` is compiled on some platform.
    fn is_enabled(&self, package: &PackageDraft, dependency: &DependencyDraft) -> bool {
        (!dependency.is_dev || selection::has_dev_dependencies(self.options))
            && (!dependency.optional || is_active(package, dependency.key()))
    }
}

fn is_member(package: &PackageDraft) -> bool {
    package.membership == Membership::Member
}

/// Returns the features that `default` enables within a package.
pub(super) fn defaults(package: &mut PackageDraft) -> BTreeSet<String> {
    let on = std::mem::take(&mut package.features_on);
    enable_feature(package, "default");
    std::mem::replace(&mut package.features_on, on)
}

/// Enables the features that a package's binaries require. The package exists to build these
/// binaries, so the code behind those features matters.
fn turn_on_required(package: &mut PackageDraft, options: &LoadOptions) {
    let binaries = package.targets.iter().filter(|(target, _)| {
        target.kind == TargetKind::Bin && selection::includes(options, target)
    });
    let required: Vec<String> = binaries
        .flat_map(|(_, required)| required.iter().cloned())
        .collect();
    for feature in required {
        enable_feature(package, &feature);
    }
}

fn requests(options: &LoadOptions) -> impl Iterator<Item = &str> {
    options
        .features
        .iter()
        .flat_map(|list| list.split([',', ' ']))
        .filter(|request| !request.is_empty())
}

fn turn_on_request(packages: &mut [PackageDraft], request: &str) -> Result<(), LoadError> {
    let (only, feature) = match request.split_once('/') {
        Some((package, feature)) => (Some(package), feature),
        None => (None, request),
    };
    let mut known = false;
    for package in packages
        .iter_mut()
        .filter(|package| only.map_or(is_member(package), |only| only == package.name))
    {
        known |= package.features.contains_key(feature);
        enable_feature(package, feature);
    }
    if known {
        Ok(())
    } else {
        Err(LoadError::UnknownFeature(request.to_owned()))
    }
}

/// Enables a feature of a package, and the package's features that it lists. Returns `true` if
/// anything changed.
fn enable_feature(package: &mut PackageDraft, feature: &str) -> bool {
    let Some(parts) = package.features.get(feature).cloned() else {
        return false;
    };
    if !package.features_on.insert(feature.to_owned()) {
        return false;
    }
    for part in parts {
        match part.split_once('/') {
            // `dep/x` enables an optional dependency, whereas `dep?/x` only applies once the
            // dependency is enabled.
            Some((dependency, _)) if !dependency.ends_with('?') => {
                enable_feature(package, dependency);
            }
            Some(_) => {}
            None => {
                enable_feature(package, &part);
            }
        }
    }
    true
}

/// Enables the features that packages request of the packages they depend on. Returns `true` if
/// anything changed.
fn spread(packages: &mut [PackageDraft], resolver: &Resolver<'_>) -> bool {
    let asked: Vec<(String, String)> = packages
        .iter()
        .flat_map(|package| dependency_features(package, resolver))
        .collect();
    let mut changed = false;
    for (name, feature) in asked {
        for package in packages.iter_mut().filter(|package| package.name == name) {
            changed |= enable_feature(package, &feature);
        }
    }
    changed
}

/// Returns the features that a package enables in other packages.
fn dependency_features(package: &PackageDraft, resolver: &Resolver<'_>) -> Vec<(String, String)> {
    let mut asked = Vec::new();
    for dependency in &package.dependencies {
        let counts = match resolver.joins_platforms {
            true => resolver.is_enabled(package, dependency),
            false => resolver.builds(package, dependency),
        };
        if !counts {
            continue;
        }
        let written = dependency.features.iter().cloned();
        let default = dependency.default_features.then(|| "default".to_owned());
        let features = written
            .chain(default)
            .chain(asked_by_features(package, dependency.key()));
        asked.extend(features.map(|feature| (dependency.package.clone(), feature)));
    }
    asked
}

/// Returns each `x` for which an enabled feature lists `dep/x` or `dep?/x`, where `dep` is `key`.
fn asked_by_features<'a>(
    package: &'a PackageDraft,
    key: &'a str,
) -> impl Iterator<Item = String> + 'a {
    parts_on(package)
        .filter_map(|part| part.split_once('/'))
        .filter(move |(dependency, _)| dependency.trim_end_matches('?') == key)
        .map(|(_, feature)| feature.to_owned())
}

/// Returns `true` if an enabled feature activates the optional dependency `key`.
fn is_active(package: &PackageDraft, key: &str) -> bool {
    package.features_on.contains(key)
        || parts_on(package).any(|part| {
            part.strip_prefix("dep:") == Some(key)
                || part
                    .split_once('/')
                    .is_some_and(|(dependency, _)| dependency == key)
        })
}

fn parts_on(package: &PackageDraft) -> impl Iterator<Item = &str> {
    package
        .features_on
        .iter()
        .filter_map(|feature| package.features.get(feature))
        .flatten()
        .map(String::as_str)
}
