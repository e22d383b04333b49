//! The cargo features of a suite: those that its build enables, and those that its targets require.

use std::collections::{BTreeMap, BTreeSet};

use cargo_metadata::Package;

use crate::suite::{ModelWorkspace, Suite, dependency_key};

impl ModelWorkspace {
    /// Returns the features that the test targets named `tests` require, as `package/feature`.
    /// Empty `packages` means the whole workspace.
    #[must_use]
    pub fn required_features(&self, packages: &[String], tests: &[String]) -> Vec<String> {
        let mut features = BTreeSet::new();
        for package in &self.packages {
            if !packages.is_empty() && !packages.contains(&package.name) {
                continue;
            }
            for feature in tests.iter().flat_map(|test| required(package, test)) {
                if feature.contains('/') {
                    features.insert(feature.clone());
                } else {
                    features.insert(format!("{}/{feature}", package.name));
                }
            }
        }
        features.into_iter().collect()
    }
}

/// Adds the features that a suite's test targets require. Targets that lack different features get
/// a suite each, because features may exclude each other.
pub(crate) fn with_required_features(package: &Package, suite: &Suite) -> Vec<Suite> {
    let enabled = enabled(package, suite);
    let mut groups: BTreeMap<BTreeSet<&String>, Vec<String>> = BTreeMap::new();
    if suite.lib || suite.tests.is_empty() {
        groups.insert(BTreeSet::new(), Vec::new());
    }
    for test in &suite.tests {
        let missing = required(package, test).filter(|feature| !enabled.contains(*feature));
        let group = groups.entry(missing.collect()).or_default();
        group.push(test.clone());
    }

    groups
        .into_iter()
        .map(|(missing, tests)| Suite {
            lib: suite.lib && missing.is_empty(),
            features: suite.features.iter().chain(missing).cloned().collect(),
            tests,
            ..suite.clone()
        })
        .collect()
}

/// Returns the features that a suite enables in its package, directly or through other features.
/// Entries such as `dependency/feature` are included as written.
pub(crate) fn enabled(package: &Package, suite: &Suite) -> BTreeSet<String> {
    let prefix = format!("{}/", package.name);
    let asked = suite.features.iter();
    let mut open: Vec<&str> = asked
        .map(|feature| feature.strip_prefix(&prefix).unwrap_or(feature))
        .collect();
    if !suite.no_default_features && package.features.contains_key("default") {
        open.push("default");
    }

    let mut enabled = BTreeSet::new();
    while let Some(feature) = open.pop() {
        if !enabled.insert(feature.to_owned()) {
            continue;
        }
        let listed = package.features.get(feature).into_iter().flatten();
        open.extend(listed.map(String::as_str));
        // A feature of an optional dependency enables the feature that is named after it.
        let dependency = feature.split_once('/').map(|(dependency, _)| dependency);
        open.extend(dependency.filter(|name| is_optional_feature(package, name)));
    }
    enabled
}

fn is_optional_feature(package: &Package, name: &str) -> bool {
    let mut optional = package.dependencies.iter().filter(|each| each.optional);
    package.features.contains_key(name) && optional.any(|each| dependency_key(each) == name)
}

fn required<'a>(package: &'a Package, test: &'a str) -> impl Iterator<Item = &'a String> {
    let targets = package.targets.iter();
    targets
        .filter(move |target| target.is_test() && target.name == test)
        .flat_map(|target| &target.required_features)
}
