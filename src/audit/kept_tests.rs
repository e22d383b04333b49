//! Moves today's tests into the files of an earlier commit, with what they need to be built.
//!
//! `keep_tests` sets a copy back to the commit, except for these parts of the test's package:
//!
//! - `tests/`, items and modules under `#[cfg(test)]`, and new data files;
//! - `[[test]]` and the dev-dependencies, with the source of those by path that are new or have
//!   `test` in their name.
//!
//! Other new or changed tests are removed from the copy, because they may not build there. A test
//! that itself needs the fix's API cannot be kept, and one that only a macro declares is not found.
//!
//! Under this control, a test also fails if it takes over 15 s and over ten times as long as in the
//! audited tree, or hangs for `--hang-after`. Within that time it runs up to five times, and one
//! failure suffices. If it hangs in the audited tree, the claim is REFUTED.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use interlock_claims::TestCheck;
use interlock_source::internal::{
    test_functions, test_modules, with_tests_of, without_other_tests,
};
use toml::{Table, Value};

use super::change::is_code;
use super::tree_files::{Content, Files, is_rust, is_setting, normalised};

const DEV: &str = "dev-dependencies";

/// A package of today's tree.
struct Package<'f> {
    name: String,
    folder: &'f Path,
    manifest: Table,
}

/// Gives the packages of `tests` in `then` the test code of `today`. `workspace` is the workspace's
/// directory in both.
pub(super) fn keep_tests(
    then: &mut Files,
    today: &Files,
    (workspace, tests): (&Path, &[&TestCheck]),
) -> anyhow::Result<()> {
    let names = Vec::from_iter(tests.iter().filter_map(|own| own.name.rsplit("::").next()));
    let features = Vec::from_iter(tests.iter().flat_map(|own| &own.target.features));
    let is_tested = |package: &&Package<'_>| {
        let mut wanted = tests.iter().map(|own| own.target.package.as_ref());
        package.folder.starts_with(workspace)
            && wanted.any(|own| own.is_none_or(|name| *name == package.name))
    };

    let packages = packages(today);
    for package in packages.iter().filter(is_tested) {
        let manifest = package.folder.join("Cargo.toml");
        ensure!(
            then.contains_key(&manifest) || tests.iter().all(|own| own.target.package.is_none()),
            "in that commit, the package `{}` is missing or in another directory",
            package.name
        );
        keep_code(then, today, (package, &names));
        edit(then, &manifest, |old| {
            keep_settings(old, &package.manifest, &features)
        })?;
        for helper in packages
            .iter()
            .filter(|own| own.helps(package, then))
            .collect::<Vec<_>>()
        {
            then.retain(|path, _| !path.starts_with(helper.folder));
            let own = today
                .iter()
                .filter(|(path, _)| path.starts_with(helper.folder));
            then.extend(own.map(|(path, content)| (path.clone(), content.clone())));
        }
    }

    let root = workspace.join("Cargo.toml");
    let shared = today
        .get(&root)
        .and_then(table)
        .and_then(|own| own.get("workspace")?.get("dependencies").cloned());
    edit(then, &root, |old| {
        if let (Some(Value::Table(workspace)), Some(Value::Table(shared))) =
            (old.get_mut("workspace"), shared)
        {
            add_missing(
                workspace,
                "dependencies",
                shared.into_iter().map(without_version),
            );
        }
    })
}

/// Removes the other tests from the packages of `tests`, because they may need the fix to build.
pub(super) fn keep_only_tests(files: &mut Files, today: &Files, tests: &[&TestCheck]) {
    let is_tested = |package: &&Package<'_>| {
        tests.iter().any(|test| {
            test.target
                .package
                .as_ref()
                .is_none_or(|name| *name == package.name)
        })
    };
    let (mut trimmed, no_traits) = (Files::new(), no_traits(files, today));
    for package in packages(files).iter().filter(is_tested) {
        let places = test_places(files, package);
        let sources = files
            .iter()
            .filter(|(path, _)| path.starts_with(package.folder) && is_rust(path));
        for (path, text) in sources.filter_map(|(path, content)| Some((path, content.text()?))) {
            let declared = test_functions(text);
            if declared.is_empty() {
                continue;
            }
            // A test may call another, or run it in a process of its own.
            let is_used = |name: &&str| {
                text.contains(&format!("{name}\"")) || text.contains(&format!(" {name}();"))
            };
            let used = declared
                .iter()
                .filter_map(|test| test.path.rsplit("::").next())
                .filter(is_used);
            let kept = Vec::from_iter(
                tests
                    .iter()
                    .flat_map(|test| test.name.split("::"))
                    .chain(used),
            );
            // Other modules may use what only the tests of this file seem to need.
            let shipped = match places.iter().any(|place| path.starts_with(place)) {
                true => String::new(),
                false => with_tests_of(text, ""),
            };
            trimmed.insert(
                path.clone(),
                Content::of_text(&without_other_tests(text, &shipped, &kept, &|name| {
                    !no_traits.contains(name)
                })),
            );
        }
    }
    files.extend(trimmed);
}

/// Returns `true` if [`keep_tests`] would keep all that differs in the Rust files `names`.
pub(super) fn differ_only_in_tests<'n>(
    (then, today): (&Files, &Files),
    mut names: impl Iterator<Item = &'n Path>,
) -> bool {
    let packages = packages(today);
    let places = Vec::from_iter(packages.iter().flat_map(|own| test_places(today, own)));
    names.all(|name| {
        let shipped = |files: &Files| {
            let code = with_tests_of(files.get(name)?.text()?, "");
            let lines = code.lines().filter(|line| is_code(line));
            Some(Vec::from_iter(lines.map(str::to_owned)))
        };
        places.iter().any(|place| name.starts_with(place))
            || shipped(then).is_some_and(|old| Some(old) == shipped(today))
    })
}

/// Lets a source file build although old code leaves items unused or without documentation.
pub(super) fn with_warnings_allowed(text: &str) -> String {
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("#![deny(", "#![warn(");
    format!("#![allow(unused, missing_docs)] {text}")
}

impl Package<'_> {
    /// Returns `true` if this package only serves the tests of `tested`: it is a dev-dependency that
    /// is new, or has `test` in its name.
    fn helps(&self, tested: &Package<'_>, then: &Files) -> bool {
        let has = |key: &str| {
            tested
                .manifest
                .get(key)
                .is_some_and(|own| own.get(&self.name).is_some())
        };
        let is_new = !then.contains_key(&self.folder.join("Cargo.toml"));
        let is_named = self
            .name
            .split(['-', '_'])
            .any(|own| own.starts_with("test"));
        has(DEV)
            && !tested.folder.starts_with(self.folder)
            && (is_new || is_named && !has("dependencies"))
    }
}

fn packages(files: &Files) -> Vec<Package<'_>> {
    let manifests = files
        .iter()
        .filter(|(path, _)| path.ends_with("Cargo.toml"));
    let packages = manifests.filter_map(|(path, content)| {
        let manifest = table(content)?;
        Some(Package {
            name: manifest.get("package")?.get("name")?.as_str()?.to_owned(),
            folder: path.parent()?,
            manifest,
        })
    });
    packages.collect()
}

/// Replaces a package's test code, and adds the data files that are new.
fn keep_code(then: &mut Files, today: &Files, (package, kept): (&Package<'_>, &[&str])) {
    let (places, no_traits) = (test_places(today, package), no_traits(then, today));
    let is_for_tests = |path: &Path| places.iter().any(|own| path.starts_with(own));
    then.retain(|path, _| !is_for_tests(path) || today.contains_key(path));

    for (path, new) in today {
        let old = then.get(path);
        if old == Some(new) || !path.starts_with(package.folder) && !is_for_tests(path) {
            continue;
        }
        let (old_text, new_text) = (
            old.and_then(Content::text),
            new.text().filter(|_| is_rust(path)),
        );
        let trimmed = |new| {
            without_other_tests(new, old_text.unwrap_or_default(), kept, &|name| {
                !no_traits.contains(name)
            })
        };
        let is_toolchain = path.file_stem().is_some_and(|own| own == "rust-toolchain");
        let content = match (old_text, new_text) {
            (_, Some(new)) if is_for_tests(path) => Content::of_text(&trimmed(new)),
            (Some(old), Some(new)) => Content::of_text(&with_tests_of(old, &trimmed(new))),
            _ if is_for_tests(path) => new.clone(),
            _ if old.is_none() && !is_rust(path) && !is_setting(path) && !is_toolchain => {
                new.clone()
            }
            _ => continue,
        };
        then.insert(path.clone(), content);
    }
}

/// Returns the types and constants that today's files declare, except the traits that the old
/// code has too. Their imports may not compile with the old code, and serve no test that does not name them.
fn no_traits(then: &Files, today: &Files) -> BTreeSet<String> {
    let declared = |content: Option<&Content>, keywords: &[&str]| {
        let text = content.and_then(Content::text).unwrap_or_default();
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        let words = Vec::from_iter(
            code.flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_')),
        );
        let pairs = words.windows(2);
        BTreeSet::from_iter(
            pairs
                .filter(|pair| keywords.contains(&pair[0]))
                .map(|pair| pair[1].to_owned()),
        )
    };
    let (mut names, mut traits) = (BTreeSet::new(), BTreeSet::new());
    for (path, content) in today.iter().filter(|(path, _)| is_rust(path)) {
        names.extend(declared(
            Some(content),
            &["struct", "enum", "trait", "type", "const", "static"],
        ));
        traits.extend(declared(then.get(path), &["trait"]));
    }
    &names - &traits
}

/// Returns the files and directories of a package that hold nothing but tests.
fn test_places(today: &Files, package: &Package<'_>) -> BTreeSet<PathBuf> {
    let mut places = BTreeSet::from([package.folder.join("tests")]);
    let declared = package
        .manifest
        .get("test")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let declared = declared.filter_map(|own| own.get("path")?.as_str());
    places.extend(declared.map(|own| normalised(&package.folder.join(own))));

    let own = today
        .iter()
        .filter(|(path, _)| path.starts_with(package.folder) && is_rust(path));
    for (path, content) in own {
        let text = content
            .text()
            .filter(|own| own.contains("cfg(") && own.contains("test"));
        let text = text.unwrap_or_default();
        if text.lines().any(|line| line == "#![cfg(test)]") {
            places.insert(path.clone());
        }
        for module in test_modules(text) {
            let forms = |folder: PathBuf| {
                let place = normalised(&folder.join(&module));
                [place.with_extension("rs"), place]
            };
            let exists = |[file, place]: &[PathBuf; 2]| {
                today.contains_key(file) || today.contains_key(&place.join("mod.rs"))
            };
            let candidates = [path.with_extension(""), path.with_file_name("")].map(forms);
            places.extend(candidates.into_iter().find(exists).into_iter().flatten());
        }
    }
    places
}

/// Gives an earlier manifest today's test targets and dev-dependencies. The dependencies and the
/// `features` that it lacks are added for the tests alone.
fn keep_settings(old: &mut Table, today: &Table, features: &[&String]) {
    if let Some(tests) = today.get("test") {
        old.insert("test".to_owned(), tests.clone());
    } else {
        old.remove("test");
    }
    let is_dependency = |name: &str| {
        old.get("dependencies")
            .is_some_and(|own| own.get(name).is_some())
    };
    let features = features
        .iter()
        .filter(|own| !own.contains('/') && !is_dependency(own));
    let features = Vec::from_iter(features.map(|own| ((*own).clone(), Value::Array(Vec::new()))));
    add_missing(old, "features", features);

    keep_dependencies(old, today);
    for (platform, settings) in entries(today, "target") {
        let platforms = old.entry("target").or_insert_with(|| Table::new().into());
        let own = platforms
            .as_table_mut()
            .map(|own| own.entry(platform).or_insert_with(|| Table::new().into()));
        if let (Some(Value::Table(own)), Value::Table(settings)) = (own, settings) {
            keep_dependencies(own, &settings);
        }
    }
}

fn keep_dependencies(old: &mut Table, today: &Table) {
    let mut dev = Table::from_iter(entries(old, DEV));
    dev.extend(entries(today, DEV).map(without_version));
    for (name, entry) in entries(today, "dependencies") {
        let is_new = old
            .get("dependencies")
            .is_none_or(|own| own.get(&name).is_none());
        let is_local = entry.get("path").or(entry.get("workspace")).is_some();
        if is_new && !is_local && entry.get("optional").is_none() {
            dev.entry(name).or_insert(entry);
        }
    }
    if !dev.is_empty() {
        old.insert(DEV.to_owned(), dev.into());
    }
}

/// Removes the version from a dependency by path, because the earlier package has another one.
fn without_version((name, mut entry): (String, Value)) -> (String, Value) {
    if let Some(own) = entry.as_table_mut().filter(|own| own.contains_key("path")) {
        own.remove("version");
    }
    (name, entry)
}

fn entries(table: &Table, key: &str) -> impl Iterator<Item = (String, Value)> + use<> {
    table
        .get(key)
        .and_then(Value::as_table)
        .cloned()
        .into_iter()
        .flatten()
}

fn add_missing(table: &mut Table, key: &str, new: impl IntoIterator<Item = (String, Value)>) {
    let mut all = Table::from_iter(new);
    all.extend(entries(table, key));
    if !all.is_empty() {
        table.insert(key.to_owned(), all.into());
    }
}

fn table(content: &Content) -> Option<Table> {
    content.text()?.parse().ok()
}

/// Changes a manifest. One that cannot be read stays as it is, for cargo to report.
fn edit(files: &mut Files, path: &Path, change: impl FnOnce(&mut Table)) -> anyhow::Result<()> {
    let Some(old) = files.get(path).and_then(table) else {
        return Ok(());
    };
    let mut new = old.clone();
    change(&mut new);
    if new != old {
        files.insert(path.to_owned(), Content::of_text(&toml::to_string(&new)?));
    }
    Ok(())
}
