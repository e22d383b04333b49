//! Reads `Cargo.lock`, and finds the version of a library that a package uses.

use std::collections::BTreeMap;
use std::path::Path;

use semver::{Version, VersionReq};
use toml::Value;

use super::manifest::{strings, table_at};
use super::{DependencyDraft, PackageDraft};

/// The newest format of `Cargo.lock` that is known.
const FORMAT_MAX: i64 = 4;

/// The packages of a lock file.
#[derive(Clone, Debug, Default)]
pub(crate) struct LockFile {
    /// The versions of each crate, each with its dependencies as `name` or `name version ..`.
    crates: BTreeMap<String, BTreeMap<Version, Vec<String>>>,
}

impl LockFile {
    /// Reads the lock file in `root`. A missing or unreadable file has no packages.
    pub(super) fn read(root: &Path, notes: &mut Vec<String>) -> LockFile {
        let (path, mut lock) = (root.join("Cargo.lock"), LockFile::default());
        if !path.exists() {
            return lock;
        }
        let table = table_at(&path).unwrap_or_else(|reason| {
            notes.push(format!(
                "`Cargo.lock` is not read, so the manifests decide library versions: {reason}"
            ));
            toml::Table::new()
        });

        let is_known = |format: &&Value| matches!(format.as_integer(), Some(1..=FORMAT_MAX));
        if let Some(format) = table.get("version").filter(|format| !is_known(format)) {
            notes.push(format!(
                "`Cargo.lock` has the unknown version {format}, and is read like version {FORMAT_MAX}"
            ));
        }

        let packages = table.get("package").and_then(Value::as_array);
        for package in packages.into_iter().flatten() {
            let field = |key: &str| package.get(key).and_then(Value::as_str);
            let version = field("version").and_then(|text| text.parse().ok());
            if let (Some(name), Some(version)) = (field("name"), version) {
                let used = strings(package.get("dependencies")).map(str::to_owned);
                let versions = lock.crates.entry(name.replace('-', "_")).or_default();
                versions.insert(version, used.collect());
            }
        }
        lock
    }

    /// Returns the newest version of each crate.
    pub(super) fn newest(&self) -> BTreeMap<String, Version> {
        let crates = self.crates.iter();
        crates
            .filter_map(|(name, all)| Some((name.clone(), all.keys().next_back()?.clone())))
            .collect()
    }

    /// Returns the crate name and version of each dependency of a locked crate.
    pub(crate) fn dependencies(&self, name: &str, version: &Version) -> Vec<(String, Version)> {
        let listed = self.crates.get(name).and_then(|all| all.get(version));
        let dependency = |text: &String| {
            let mut words = text.split(' ');
            let name = words.next()?.replace('-', "_");
            let version = match words.next() {
                Some(version) => version.parse().ok()?,
                None => self.crates.get(&name)?.keys().next_back()?.clone(),
            };
            Some((name, version))
        };
        listed
            .into_iter()
            .flatten()
            .filter_map(dependency)
            .collect()
    }

    /// Returns the version of a dependency: the locked one, or else the newest that its requirement
    /// allows.
    pub(super) fn version_of(
        &self,
        package: &PackageDraft,
        dependency: &DependencyDraft,
    ) -> Option<Version> {
        let name = dependency.package.replace('-', "_");
        let locked = self.crates.get(&name).into_iter().flat_map(BTreeMap::keys);
        let mut allowed: Vec<&Version> = locked
            .filter(|version| dependency.allows(version))
            .collect();

        if let (Some(version), [_, _, ..]) = (&package.version, allowed.as_slice()) {
            let listed = self.dependencies(&package.name.replace('-', "_"), version);
            allowed
                .sort_by_key(|version| listed.contains(&(name.clone(), Version::clone(version))));
        }
        let locked = allowed.pop().cloned();
        locked.or_else(|| newest_allowed(&dependency.requirement))
    }
}

/// Returns the highest version that a requirement allows, or `None` if it has no upper bound.
fn newest_allowed(requirement: &VersionReq) -> Option<Version> {
    const LAST: u64 = u64::MAX;
    if requirement.matches(&Version::new(LAST, 0, 0)) {
        return None;
    }

    let near = requirement.comparators.iter().flat_map(|bound| {
        let (major, minor) = (bound.major, bound.minor.unwrap_or(0));
        [
            Version::new(major, LAST, 0),
            Version::new(major, minor, LAST),
            Version::new(major, minor, bound.patch.unwrap_or(0)),
            Version::new(major, minor.saturating_sub(1), LAST),
            Version::new(major.saturating_sub(1), LAST, 0),
        ]
    });
    near.filter(|version| requirement.matches(version)).max()
}
