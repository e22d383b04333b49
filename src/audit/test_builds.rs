//! Finds the package, target and features with which each test of a fix is built.

use std::collections::BTreeSet;

use interlock_claims::TestCheck;
use interlock_claims::internal::{Build, TestFeatures, TestFile};
use interlock_model_runner::TestTarget;
use interlock_source::internal::{LineState, Switches, TestFunction, tested_module};
use interlock_source::{LoadOptions, Membership, Sources, Workspace};

use super::decide::load_options;
use super::needed_build::needed_build;

/// Returns the way to run each test, or the reason why it cannot run.
pub(super) fn checks(
    after: &Workspace,
    audited: &Build,
    tests: &[(&TestFile, TestFunction)],
    features: TestFeatures,
) -> anyhow::Result<Vec<Result<TestCheck, String>>> {
    if tests.is_empty() {
        return Ok(Default::default());
    }

    // A test gets the features and the profile of a build, but not its cfgs.
    let mut build = audited.clone();
    build.cfgs.clear();
    let may_add = features == TestFeatures::Needed;
    if may_add {
        build
            .features
            .extend(tests.iter().flat_map(|(file, _)| required_features(file)));
    }
    let packages = Vec::from_iter(tests.iter().map(|(file, _)| file.package.0.clone()));
    let wanted = Vec::from_iter(
        tests
            .iter()
            .map(|(file, test)| (file.path.clone(), vec![test.line])),
    );
    let adds_features = |own: &Switches| may_add && own.cfgs.is_empty() && !own.removes();
    let needed = needed_build(&build, &wanted, adds_features, |build| {
        let options = LoadOptions {
            all_targets: true,
            ..load_options(build, after.root())
        };
        Ok(Sources::load_packages(&options, &packages)?)
    })?;

    let mut checks = Vec::new();
    for ((file, test), states) in tests.iter().zip(&needed.states) {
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
                checks.push(Ok(check));
                continue;
            }
            (_, [LineState::Off(predicate, Some(switches))])
                if !may_add && switches.cfgs.is_empty() =>
            {
                format!("it is behind `cfg({predicate})`; `--test NAME` enables that")
            }
            (_, [LineState::Off(predicate, _)]) => format!("it is behind `cfg({predicate})`"),
            _ if !may_add && !required_features(file).is_empty() => {
                "its target requires features; `--test NAME` enables them".to_owned()
            }
            _ => "`cargo test` does not build it".to_owned(),
        };
        checks.push(Err(why));
    }
    Ok(checks)
}

/// Returns the `required-features` of the `[[test]]` that a file belongs to.
fn required_features(file: &TestFile) -> Vec<String> {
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
