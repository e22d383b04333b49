//! Checks that `.ci/run` has every test target and module in a tier.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cargo_metadata::{MetadataCommand, Target};

use super::house_rules::{File, own_files};

/// The test targets that need a model checker's features. The steps `audits` and `models` run all their models.
const MODEL_TARGETS: [&str; 2] = ["engine_on_loom", "engine_on_shuttle"];

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the bodies of the steps that one of these tiers runs, and the names of the others.
fn steps<'s>(script: &'s str, tiers: &[&str]) -> (String, Vec<&'s str>) {
    let lists = (script.lines()).filter(|line| tiers.iter().any(|tier| line.starts_with(tier)));
    let listed = BTreeSet::from_iter(lists.flat_map(|line| line.split(['(', ')', '\'', ' '])));
    let (mut bodies, mut unlisted) = (String::new(), Vec::new());
    for step in script.split("\nstep_").skip(1) {
        let (name, rest) = step.split_once("()").unwrap();
        match listed.contains(name) {
            true => bodies.extend(
                rest.lines()
                    .skip(1)
                    .take_while(|line| !["}", ")"].contains(line))
                    .filter(|line| !line.trim_start().starts_with('#')),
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
    lines.any(|line| {
        ["#[test]", "#[tokio::test", "interlock_models::model!"]
            .iter()
            .any(|start| line.starts_with(start))
    })
}

/// Returns the files with tests to which no chain of `mod` declarations leads from a root.
fn unreachable<'f>(files: &'f [File], roots: &BTreeSet<String>) -> Vec<&'f str> {
    let mut unreached = BTreeMap::from_iter(files.iter().map(|file| (Path::new(&file.path), file)));
    let mut pending = Vec::from_iter(roots.iter().map(PathBuf::from));
    while let Some(path) = pending.pop() {
        if let Some(file) = unreached.remove(path.as_path()) {
            pending.extend(submodules(file, roots.contains(&file.path)));
        }
    }
    // The self-tests and a benchmark's subject are crates that the command builds.
    let is_input = |path: &str| path.contains("/canaries/") || path.starts_with("benches/");
    let lost = unreached
        .into_values()
        .filter(|file| !is_input(&file.path) && has_tests(file));
    lost.map(|file| file.path.as_str()).collect()
}

/// Returns the paths at which the modules may be that a file declares.
fn submodules(file: &File, is_root: bool) -> Vec<PathBuf> {
    let path = Path::new(&file.path);
    let beside = path.parent().unwrap();
    let folder = if is_root || path.ends_with("mod.rs") {
        beside.to_owned()
    } else {
        path.with_extension("")
    };
    let mut paths = Vec::new();
    for line in file
        .text
        .lines()
        .filter(|line| line.starts_with(['#', 'm', 'p']))
    {
        match Vec::from_iter(line.split([' ', '"', ';']))[..] {
            ["#[path", "=", "", given, "]"] => {
                let n_levels = given.matches("../").count();
                let start = beside.ancestors().nth(n_levels).unwrap();
                paths.push(start.join(given.trim_start_matches("../")));
            }
            [.., "mod", name, ""] => paths.extend([
                folder.join(format!("{name}.rs")),
                folder.join(name).join("mod.rs"),
            ]),
            _ => {}
        }
    }
    paths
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
    let (bodies, unlisted) = steps(&script, &["all_lanes=", "full_steps="]);
    // These are the gate's short forms of `seeds`, `builds` and `audits`.
    assert_eq!(unlisted, ["tests", "smoke", "static-audits"]);
    let (_, beyond_gate) = steps(&script, &["gate_lanes="]);
    for step in unlisted
        .iter()
        .chain(&["format", "clippy", "scheduler", "self-check", "controls"])
    {
        assert!(!beyond_gate.contains(step), "the gate lacks {step}");
    }
    let (_, beyond_all) = steps(&script, &["all_lanes="]);
    for step in [
        "seeds",
        "builds",
        "audits",
        "faults",
        "production",
        "model-libraries",
        "models",
    ] {
        assert!(!beyond_all.contains(&step), "`--all` lacks {step}");
    }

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
    let mut roots = BTreeSet::from_iter(targets().into_iter().map(|(_, path)| path));
    // These are workspaces of their own. The steps `scheduler` and `builds` run their tests.
    roots.extend(["scheduler/src/lib.rs", "recorder/src/lib.rs"].map(str::to_owned));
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
    let script = "gate_lanes=('a')\nstep_a() {\n    cargo clippy --test x\n    cargo test --test y\n    \
                  # cargo test --test w\n}\n\
                  step_b() {\n    cargo test --test z\n}";
    let (bodies, unlisted) = steps(script, &["gate_lanes="]);
    assert_eq!(unlisted, ["b"]);
    assert_eq!(
        ["w", "x", "y", "z"].map(|name| is_named(&bodies, name)),
        [false, false, true, false]
    );

    let files = [
        ("t/main.rs", "mod a;\n// mod b;"),
        ("t/a.rs", "#[test]"),
        ("t/b.rs", "#[test]"),
        ("t/c.rs", "interlock_models::model! {"),
    ];
    let files = files.map(|(path, text)| File {
        path: path.to_owned(),
        text: text.to_owned(),
    });
    assert_eq!(
        unreachable(&files, &["t/main.rs".to_owned()].into()),
        ["t/b.rs", "t/c.rs"]
    );
}
