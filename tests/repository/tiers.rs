//! Checks that `.ci/run` has every test target and module in a tier.

use std::collections::BTreeSet;
use std::path::Path;

use cargo_metadata::{MetadataCommand, Target};

use super::house_rules::{File, own_files};

/// The test targets that need a model checker's features. The steps `audits` and `models` run all their models.
const MODEL_TARGETS: [&str; 2] = ["engine_on_loom", "engine_on_shuttle"];

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the bodies of the steps that a tier runs, and the names of those that none does.
fn steps(script: &str) -> (String, Vec<&str>) {
    let tiers = ["gate_lanes=", "all_lanes=", "full_steps="];
    let lists = (script.lines()).filter(|line| tiers.iter().any(|tier| line.starts_with(tier)));
    let listed = BTreeSet::from_iter(lists.flat_map(|line| line.split(['(', ')', '\'', ' '])));
    let (mut bodies, mut unlisted) = (String::new(), Vec::new());
    for step in script.split("\nstep_").skip(1) {
        let (name, rest) = step.split_once("()").unwrap();
        match listed.contains(name) {
            true => bodies.extend(
                rest.lines()
                    .skip(1)
                    .take_while(|line| !["}", ")"].contains(line)),
            ),
            false => unlisted.push(name),
        }
        bodies.push(' ');
    }
    (bodies, unlisted)
}

/// Returns `true` if a step's `cargo test` names a target.
fn is_named(bodies: &str, target: &str) -> bool {
    let commands = bodies
        .split("    ")
        .filter(|line| !line.contains("clippy") && !line.contains("check"));
    commands
        .into_iter()
        .any(|line| format!("{line} ").contains(&format!("--test {target} ")))
}

fn has_tests(file: &File) -> bool {
    let mut lines = file.text.lines().map(str::trim_start);
    lines.any(|line| line.starts_with("#[test]") || line.starts_with("#[tokio::test"))
}

/// Returns the files with tests that no `mod` names.
fn unreachable<'f>(files: &'f [File], roots: &BTreeSet<String>) -> Vec<&'f str> {
    let is_declared = |path: &Path| {
        let module = if path.ends_with("mod.rs") {
            path.parent().unwrap()
        } else {
            path
        };
        let (folder, name) = (module.parent().unwrap(), module.file_stem().unwrap());
        let (declaration, attribute) = (
            format!("mod {};", name.display()),
            format!("{}\"]", path.strip_prefix(folder).unwrap().display()),
        );
        let mut parents = files.iter().filter(|other| {
            let other_path = Path::new(&other.path);
            other.path.starts_with(folder.to_str().unwrap())
                && (other_path.parent() == Some(folder) || other_path.with_extension("") == folder)
        });
        parents.any(|parent| parent.text.contains(&declaration))
            || files.iter().any(|other| other.text.contains(&attribute))
    };
    let with_tests = files.iter().filter(|file| has_tests(file));
    let paths = with_tests.map(|file| file.path.as_str());
    // The self-tests and a benchmark's subject are crates that the command builds.
    let is_input = |path: &str| path.contains("/canaries/") || path.starts_with("benches/");
    let paths = paths.filter(|path| !roots.contains(*path) && !is_input(path));
    paths.filter(|path| !is_declared(Path::new(path))).collect()
}

fn targets() -> Vec<(Target, String)> {
    let metadata = MetadataCommand::new().no_deps().exec().unwrap();
    let targets = metadata
        .packages
        .iter()
        .flat_map(|package| &package.targets);
    let with_path = targets.map(|target| {
        let path = target
            .src_path
            .strip_prefix(&metadata.workspace_root)
            .unwrap();
        (target.clone(), path.as_str().replace('\\', "/"))
    });
    let members: &[_] = &metadata.workspace_default_members;
    assert_eq!(members.len(), metadata.workspace_members.len());
    with_path.collect()
}

#[test]
fn every_step_and_test_target_is_in_a_tier() {
    let script = ["run", "full", "platforms", "compilers"].map(|name| read(&format!(".ci/{name}")));
    let script = script.join("\n");
    let (bodies, unlisted) = steps(&script);
    assert_eq!(unlisted, [""; 0]);

    for (target, path) in targets().iter().filter(|(target, _)| target.is_test()) {
        // The engine's `server` is a default feature, and plain `cargo test` has no others.
        let is_default =
            target.test && target.required_features.iter().all(|name| name == "server");
        let is_run = is_default
            || is_named(&bodies, &target.name)
            || MODEL_TARGETS.contains(&target.name.as_str());
        assert!(is_run, "no step runs {path}");
    }
}

#[test]
fn every_module_with_tests_is_in_a_target() {
    let roots = BTreeSet::from_iter(targets().into_iter().map(|(_, path)| path));
    assert_eq!(unreachable(&own_files(), &roots), [""; 0]);
}

#[test]
fn a_library_whose_unit_tests_are_off_has_none() {
    let (files, targets) = (own_files(), targets());
    let untested = Vec::from_iter(
        targets
            .iter()
            .filter(|(target, _)| target.is_lib() && !target.test),
    );
    assert!(!untested.is_empty());
    for (_, root) in untested {
        let folder = root.trim_end_matches("lib.rs");
        for file in files.iter().filter(|file| file.path.starts_with(folder)) {
            assert!(!has_tests(file), "no step runs the tests of {}", file.path);
        }
    }
}

/// The harness passes if a name matches nothing.
#[test]
fn every_smoke_test_exists() {
    let list = read(".ci/smoke");
    for name in list
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let (module, test) = name.split_once("::").unwrap();
        let source = read(&format!("tests/builds/{module}.rs"));
        assert!(source.contains(&format!("#[test]\nfn {test}()")), "{name}");
    }
}

#[test]
fn a_forgotten_step_target_and_module_are_caught() {
    let script = "gate_lanes=('a')\nstep_a() {\n    cargo clippy --test x\n    cargo test --test y\n}\n\
                  step_b() {\n    cargo test --test z\n}";
    let (bodies, unlisted) = steps(script);
    assert_eq!(unlisted, ["b"]);
    assert_eq!(
        ["x", "y", "z"].map(|name| is_named(&bodies, name)),
        [false, true, false]
    );

    let files = [
        ("t/main.rs", "mod a;"),
        ("t/a.rs", "#[test]"),
        ("t/b.rs", "#[test]"),
    ];
    let files = files.map(|(path, text)| File {
        path: path.to_owned(),
        text: text.to_owned(),
    });
    assert_eq!(unreachable(&files, &BTreeSet::new()), ["t/b.rs"]);
}
