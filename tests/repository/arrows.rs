//! Checks the crate dependencies in the manifests against the arrows in ARCHITECTURE.md.

use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

/// The tool crates in order. Each may depend only on the workspace crates listed after it.
const LINE: [&str; 9] = [
    "cargo-interlock",
    "interlock-reports",
    "interlock-claims",
    "interlock-model-runner",
    "interlock-lints",
    "interlock-lockgraph",
    "interlock-source",
    "interlock-waits",
    "interlock-undo",
];

/// The engine and its dependencies, in order. Neither they nor the tool crates may depend on each
/// other.
const ENGINE_LINE: [&str; 2] = ["interlock-engine", "interlock-sync"];

/// The model-checking library and its dependencies. Only the engine's tests may use it.
const MODEL_LINE: [&str; 2] = ["interlock-models", "interlock-sync"];

/// Crates that parse Rust. Only `interlock-source` may depend on them.
const PARSERS: [&str; 3] = ["syn", "proc-macro2", "quote"];

/// The manifest keys that every package must inherit from the workspace.
const INHERITED: [&str; 3] = ["edition", "rust-version", "license"];

/// A dependency, as `(dependent, dependency)`.
type Edge = (String, String);

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn metadata() -> Metadata {
    let mut command = MetadataCommand::new();
    command
        .manifest_path(root().join("Cargo.toml"))
        .no_deps()
        .exec()
        .expect("cargo reads its own workspace")
}

/// Returns the normal and build dependencies. Dev-dependencies are unrestricted.
fn edges(packages: &[Package]) -> Vec<Edge> {
    let of = |package: &Package| {
        let counted = package
            .dependencies
            .iter()
            .filter(|dependency| dependency.kind != DependencyKind::Development);
        counted
            .map(|dependency| (package.name.to_string(), dependency.name.to_string()))
            .collect::<Vec<_>>()
    };
    packages.iter().flat_map(of).collect()
}

/// Returns the dependency chains. Several chains may end in the same crate.
fn lines() -> [&'static [&'static str]; 4] {
    [&LINE, &ENGINE_LINE, &MODEL_LINE, &["interlock-scenarios"]]
}

/// Returns `true` if `from` comes before `to` in some dependency chain.
fn points_right(from: &str, to: &str) -> bool {
    let place = |line: &[&str], name: &str| line.iter().position(|known| *known == name);
    lines().iter().any(
        |line| matches!((place(line, from), place(line, to)), (Some(from), Some(to)) if from < to),
    )
}

fn is_known(name: &str) -> bool {
    lines().iter().any(|line| line.contains(&name))
}

/// Returns the dependencies between workspace crates that go backwards in a chain or cross from one
/// chain to another.
fn backward_arrows(edges: &[Edge]) -> Vec<String> {
    let is_backward =
        |(from, to): &&Edge| is_known(from) && is_known(to) && !points_right(from, to);
    edges
        .iter()
        .filter(is_backward)
        .map(|(from, to)| format!("{from} -> {to}"))
        .collect()
}

/// Returns the dependencies on a Rust parser from crates other than `interlock-source`.
fn stray_parsers(edges: &[Edge]) -> Vec<String> {
    let stray = edges
        .iter()
        .filter(|(from, to)| PARSERS.contains(&to.as_str()) && from != "interlock-source");
    stray.map(|(from, to)| format!("{from} -> {to}")).collect()
}

/// Returns the crate names that are in no dependency chain.
fn unlisted_crates(names: &[String]) -> Vec<String> {
    names
        .iter()
        .filter(|name| !is_known(name))
        .cloned()
        .collect()
}

/// Returns the `INHERITED` keys that the manifest's `[package]` does not set to `workspace = true`.
fn not_inherited(manifest: &str) -> Vec<&'static str> {
    let table: toml::Table = manifest.parse().expect("cargo has read this manifest");
    let inherits = |key: &str| {
        let value = table.get("package").and_then(|package| package.get(key));
        value
            .and_then(|value| value.get("workspace"))
            .and_then(toml::Value::as_bool)
            == Some(true)
    };
    INHERITED.into_iter().filter(|key| !inherits(key)).collect()
}

fn edge(from: &str, to: &str) -> Edge {
    (from.to_owned(), to.to_owned())
}

#[test]
fn arrows_point_one_way() {
    assert_eq!(
        backward_arrows(&edges(&metadata().packages)),
        Vec::<String>::new()
    );
}

#[test]
fn a_backward_arrow_is_caught() {
    let edges = [
        edge("interlock-lints", "interlock-reports"),
        edge("interlock-lints", "interlock-source"),
    ];
    assert_eq!(
        backward_arrows(&edges),
        ["interlock-lints -> interlock-reports"]
    );

    // A self-dependency counts as backward. A crate's dev-dependency on itself, to enable its own
    // features, never becomes an edge.
    assert_eq!(
        backward_arrows(&[edge("interlock-source", "interlock-source")]).len(),
        1
    );
    assert_eq!(
        backward_arrows(&[edge("interlock-engine", "interlock-source")]).len(),
        1
    );
    assert_eq!(
        backward_arrows(&[edge("interlock-lints", "interlock-sync")]).len(),
        1
    );
    assert_eq!(
        backward_arrows(&[edge("interlock-models", "interlock-engine")]).len(),
        1
    );
    assert_eq!(
        backward_arrows(&[edge("interlock-sync", "interlock-models")]).len(),
        1
    );
    assert_eq!(
        backward_arrows(&[edge("interlock-models", "interlock-sync")]),
        Vec::<String>::new()
    );
}

#[test]
fn every_crate_is_on_the_line() {
    let names: Vec<String> = metadata()
        .packages
        .iter()
        .map(|package| package.name.to_string())
        .collect();
    assert_eq!(unlisted_crates(&names), Vec::<String>::new());
}

#[test]
fn a_crate_off_the_line_is_caught() {
    assert_eq!(
        unlisted_crates(&["interlock-common".to_owned(), "interlock-lints".to_owned()]),
        ["interlock-common"]
    );
}

#[test]
fn only_the_source_model_knows_the_parser() {
    assert_eq!(
        stray_parsers(&edges(&metadata().packages)),
        Vec::<String>::new()
    );
}

#[test]
fn a_stray_parser_is_caught() {
    let edges = [
        edge("interlock-source", "syn"),
        edge("interlock-claims", "proc-macro2"),
    ];
    assert_eq!(stray_parsers(&edges), ["interlock-claims -> proc-macro2"]);
}

#[test]
fn plain_cargo_test_tests_every_member() {
    let metadata = metadata();
    let (mut all, mut default) = (
        metadata.workspace_members.clone(),
        metadata.workspace_default_members.to_vec(),
    );
    all.sort();
    default.sort();
    assert_eq!(all, default);
}

#[test]
fn packages_inherit_edition_toolchain_and_licence() {
    for package in &metadata().packages {
        let manifest =
            std::fs::read_to_string(Path::new(&package.manifest_path)).expect("cargo has read it");
        // The recorder or the scheduler includes these sources, and builds with older compilers.
        let own: &[&str] = match package.name.as_str() {
            "interlock-waits" => &["edition", "rust-version"],
            // Users get a copy of this manifest.
            "interlock-scenarios" => &INHERITED,
            _ => &[],
        };
        assert_eq!(not_inherited(&manifest), own, "{}", package.name);
    }
}

#[test]
fn an_own_edition_is_caught() {
    let manifest =
        "[package]\nedition = '2021'\nrust-version.workspace = true\nlicense.workspace = true\n";
    assert_eq!(not_inherited(manifest), ["edition"]);
    assert_eq!(not_inherited("[package]\nname = 'a'\n"), INHERITED);
}
