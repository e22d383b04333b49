//! Finds the tests that a change adds or the user names, and the way to build each, without analysing anything.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use interlock_claims::TestCheck;
use interlock_claims::internal::Build;
use interlock_model_runner::TestTarget;
use interlock_source::internal::{
    LineState, Switches, TestFunction, WrittenItem, test_functions, tested_module, written_items,
};
use interlock_source::{LoadOptions, Membership, Sources, Workspace};

use super::decide::load_options;
use super::needed_build::needed_build;
use super::other_changes::head;
use super::test_threads::runs_concurrently;
use crate::exit_code::UsageError;

/// A changed file of a package, in the tree of the fix.
pub(super) struct Edited {
    pub(super) path: PathBuf,
    /// The path below the root of the checkout.
    pub(super) name: String,
    /// The package's name and manifest.
    pub(super) package: (String, PathBuf),
    pub(super) old_text: String,
    pub(super) text: String,
}

/// The tests of a fix that can run.
#[derive(Default)]
pub(super) struct FixTests {
    pub(super) written: Vec<FoundTest>,
    /// The changed uses of macros that may declare tests. Each has the start of their names in place
    /// of a name, because only a built binary knows the rest.
    pub(super) generating: Vec<FoundTest>,
    /// `true` if faults can be injected here, and may strike the changed code.
    pub(super) tries_faults: bool,
    /// The older tests that may reach that code, the most promising first.
    pub(super) reaching: Vec<FoundTest>,
    /// The names in `tolerate-faults`.
    pub(super) tolerating: Vec<String>,
}

/// A test in the tree of the fix.
#[derive(Clone)]
pub(super) struct FoundTest {
    pub(super) check: TestCheck,
    /// The path of its file below the root of the checkout.
    pub(super) file: String,
    pub(super) lines: RangeInclusive<u32>,
    /// `true` if it runs several threads or tasks.
    pub(super) is_concurrent: bool,
    /// `true` if the user asks for it.
    pub(super) is_named: bool,
}

impl FoundTest {
    pub(super) fn named(&self, name: String) -> FoundTest {
        let mut test = self.clone();
        test.check.name = name;
        test
    }
}

/// Returns the tests that `files` gain, and a remark for each one that cannot run.
pub(super) fn new_tests(
    after: &Workspace,
    build: &Build,
    files: &[Edited],
) -> anyhow::Result<(FixTests, Vec<String>)> {
    let (written, mut remarks) = checks(after, build, &added(files))?;
    let macros = Vec::from_iter(files.iter().flat_map(|file| test_macros(after, file)));
    let (mut generating, unbuilt) = checks(after, build, &macros)?;
    generating.sort_by_key(|own| !own.is_concurrent);
    remarks.extend(BTreeSet::from_iter(unbuilt));
    Ok((
        FixTests {
            written,
            generating,
            ..FixTests::default()
        },
        remarks,
    ))
}

/// Returns the tests in `files` whose path ends in `name`.
pub(super) fn named_tests(
    after: &Workspace,
    build: &Build,
    files: &[Edited],
    name: &str,
) -> anyhow::Result<Vec<FoundTest>> {
    let mut found = Vec::new();
    for file in files {
        let mut tests = test_functions(&file.text);
        tests.retain(|test| test.path.rsplit("::").next() == name.rsplit("::").next());
        found.extend(tests.into_iter().map(|test| (file, test)));
    }
    let (mut checks, remarks) = checks(after, build, &found)?;
    checks.retain(|own| own.check.name == name || own.check.name.ends_with(&format!("::{name}")));
    checks.iter_mut().for_each(|own| own.is_named = true);
    if checks.is_empty() {
        let why = String::from_iter(remarks.iter().map(|own| format!("; {own}")));
        return Err(UsageError(format!("the fix has no test `{name}` that can run{why}")).into());
    }
    Ok(checks)
}

/// Returns the way to run each test, and a remark for each one that cannot run.
pub(super) fn checks(
    after: &Workspace,
    audited: &Build,
    added: &[(&Edited, TestFunction)],
) -> anyhow::Result<(Vec<FoundTest>, Vec<String>)> {
    if added.is_empty() {
        return Ok(Default::default());
    }

    // A test gets the features and the profile of a build, but not its cfgs.
    let mut build = audited.clone();
    build.cfgs.clear();
    build
        .features
        .extend(added.iter().flat_map(|(file, _)| required_features(file)));
    let packages = Vec::from_iter(added.iter().map(|(file, _)| file.package.0.clone()));
    let wanted = Vec::from_iter(
        added
            .iter()
            .map(|(file, test)| (file.path.clone(), vec![test.line])),
    );
    let adds_features = |own: &Switches| own.cfgs.is_empty() && !own.removes();
    let needed = needed_build(&build, &wanted, adds_features, |build| {
        let options = LoadOptions {
            all_targets: true,
            ..load_options(build, after.root())
        };
        Ok(Sources::load_packages(&options, &packages)?)
    })?;

    let (mut checks, mut remarks) = (Vec::new(), Vec::new());
    for ((file, test), states) in added.iter().zip(&needed.states) {
        let why = match (tested_module(&needed.sources, &file.path), &states[..]) {
            _ if test.is_ignored => "it is marked `#[ignore]`".to_owned(),
            (Some(module), [LineState::Read]) => {
                let path = module.modules.iter().chain([&test.path]);
                let mut features = features_of(&needed.sources, &needed.build, &module.package);
                features.extend(features_of_others(
                    &needed.sources,
                    audited,
                    &module.package,
                ));
                let check = TestCheck {
                    name: Vec::from_iter(path.map(String::as_str)).join("::"),
                    target: TestTarget {
                        features,
                        package: Some(module.package),
                        name: module.target,
                        no_default_features: build.no_default_features,
                    },
                };
                let items = written_items(&file.text);
                let item = items.iter().find(|item| *item.lines.end() == test.line);
                checks.push(FoundTest {
                    check,
                    file: file.name.clone(),
                    lines: item.map_or(test.line..=test.line, |item| item.lines.clone()),
                    is_concurrent: runs_concurrently(after, &items, test.line),
                    is_named: false,
                });
                continue;
            }
            (_, [LineState::Off(predicate, _)]) => format!("it is behind `cfg({predicate})`"),
            _ => "`cargo test` does not build it".to_owned(),
        };
        let what = match test.path.as_str() {
            "" => format!("a macro in {}", file.name),
            path => format!("the test `{path}`"),
        };
        remarks.push(format!("skipped {what}, because {why}"));
    }
    Ok((checks, remarks))
}

/// Returns the tests that their file did not have, unless another file lost one of that name.
fn added(files: &[Edited]) -> Vec<(&Edited, TestFunction)> {
    let name = |test: &TestFunction| test.path.rsplit("::").next().map(str::to_owned);
    let (mut added, mut removed) = (Vec::new(), BTreeSet::new());
    for file in files {
        let (old, new) = (test_functions(&file.old_text), test_functions(&file.text));
        let lacks =
            |all: &[TestFunction], test: &TestFunction| all.iter().all(|own| own.path != test.path);
        removed.extend(old.iter().filter(|own| lacks(&new, own)).map(name));
        added.extend(
            new.into_iter()
                .filter(|own| lacks(&old, own))
                .map(|own| (file, own)),
        );
    }
    added.retain(|(_, test)| !removed.contains(&name(test)));
    added
}

/// Returns a test without a name for each new or changed use of a macro that may declare tests.
fn test_macros<'f>(after: &Workspace, file: &'f Edited) -> Vec<(&'f Edited, TestFunction)> {
    let (old_items, items) = (written_items(&file.old_text), written_items(&file.text));
    let is_test_file = after.files().iter().all(|own| own.absolute != file.path);
    let says_test = |item: &WrittenItem<'_>| item.tokens.contains(&"test");
    let generates = |item: &&WrittenItem<'_>| match head(item) {
        ("!" | "macro_rules", name) => {
            is_test_file
                || item.is_for_tests
                || name.contains("test")
                || items
                    .iter()
                    .any(|own| head(own).1 == name && says_test(own))
        }
        ("fn", _) => item.attributes.iter().any(|attribute| {
            let path = attribute.split(['(', '=']).next().unwrap_or_default();
            let name = path.rsplit("::").next().unwrap_or_default().trim();
            name != "test" && (name.contains("test") || matches!(name, "apply" | "quickcheck"))
        }),
        _ => false,
    };
    let is_new = |item: &&WrittenItem<'_>| {
        old_items
            .iter()
            .all(|old| (&old.tokens, &old.attributes) != (&item.tokens, &item.attributes))
    };
    let nameless = |item: &WrittenItem<'_>| TestFunction {
        path: String::new(),
        line: *item.lines.end(),
        is_ignored: false,
    };
    items
        .iter()
        .filter(generates)
        .filter(is_new)
        .map(|item| (file, nameless(item)))
        .collect()
}

/// Returns the `required-features` of the `[[test]]` that a file belongs to.
fn required_features(file: &Edited) -> Vec<String> {
    let (package, manifest) = &file.package;
    let text = std::fs::read_to_string(manifest).unwrap_or_default();
    let table: toml::Table = text.parse().unwrap_or_default();
    let has_file = |test: &&toml::Value| {
        let text = |key: &str| test.get(key).and_then(toml::Value::as_str);
        let usual = format!("tests/{}", text("name").unwrap_or_default());
        let root = manifest.with_file_name(text("path").unwrap_or(&usual));
        let folder = match root.ends_with("main.rs") {
            true => root.with_file_name(""),
            false => root.with_extension(""),
        };
        file.path == root.with_extension("rs") || file.path.starts_with(folder)
    };
    let tests = table
        .get("test")
        .and_then(toml::Value::as_array)
        .into_iter()
        .flatten();
    let lists = tests
        .filter(has_file)
        .filter_map(|own| own.get("required-features")?.as_array());
    let names = lists.flatten().filter_map(toml::Value::as_str);
    // A feature of a dependency is unknown to the analysis.
    names
        .filter(|own| !own.contains('/'))
        .map(|own| format!("{package}/{own}"))
        .collect()
}

/// Returns the features of `build` that belong to one package.
fn features_of(sources: &Sources, build: &Build, package: &str) -> Vec<String> {
    let packages = sources.project.packages.iter();
    let declared = Vec::from_iter(
        packages
            .filter(|own| own.name == package)
            .flat_map(|own| &own.declared_features),
    );
    let names = build.features.iter().map(|own| match own.split_once('/') {
        Some((owner, name)) if owner == package => name.to_owned(),
        _ => own.clone(),
    });
    let names: BTreeSet<String> = names.filter(|own| declared.contains(&own)).collect();
    names.into_iter().collect()
}

/// Returns the features of `build` that belong to the other loaded members, which a test of
/// `package` gets if it depends on them.
fn features_of_others(sources: &Sources, build: &Build, package: &str) -> Vec<String> {
    let others = sources
        .project
        .packages
        .iter()
        .filter(|own| own.name != package && own.membership == Membership::Member);
    let features = others.flat_map(|other| {
        features_of(sources, build, &other.name)
            .into_iter()
            .map(|own| format!("{}?/{own}", other.name))
    });
    features.collect()
}
