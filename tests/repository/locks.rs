//! Checks `engine/LOCKS.md`, which lists the engine's locks and their order. The order is declared
//! by hand, and the listed edges must equal those of the lock graph.
//!
//! `INTERLOCK_BLESS=1 cargo test --test repository locks` rewrites the edges but not the declared
//! order.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use interlock_lockgraph::LockGraph;
use interlock_source::{LoadOptions, Workspace};

const CRATE: &str = "interlock_engine::";
const LINTS: [&str; 2] = ["lock-order-violation", "undeclared-lock-order"];
const EDGES: &str = "## Edges\n";
const FENCE: &str = "```text\n";

/// The held and the acquired lock class, without the crate name.
type Edge = (String, String);

fn page() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("engine/LOCKS.md")
}

/// Returns the edges between the engine's own locks, as `cargo interlock graph` reports them.
fn edges_of_the_graph() -> BTreeSet<Edge> {
    static EDGES_OF_GRAPH: LazyLock<BTreeSet<Edge>> = LazyLock::new(analyse_workspace);
    EDGES_OF_GRAPH.clone()
}

fn analyse_workspace() -> BTreeSet<Edge> {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    let workspace = Workspace::load(&LoadOptions {
        dir,
        ..LoadOptions::default()
    })
    .expect("this workspace can be read");
    let graph = LockGraph::build(&workspace);
    assert!(
        graph.nodes.len() > 30,
        "{} locks were seen",
        graph.nodes.len()
    );
    let name = |node: usize| graph.nodes[node].class.to_string();
    let pairs = graph
        .edges
        .iter()
        .map(|edge| (name(edge.from), name(edge.to)));
    let own = |name: &String| name.strip_prefix(CRATE).map(str::to_owned);
    pairs
        .filter_map(|(from, to)| Some((own(&from)?, own(&to)?)))
        .collect()
}

fn section<'a>(text: &'a str, heading: &str) -> &'a str {
    let begin = text
        .find(heading)
        .unwrap_or_else(|| panic!("LOCKS.md has no {heading:?}"))
        + heading.len();
    let rest = &text[begin..];
    rest.find("\n## ").map_or(rest, |end| &rest[..end])
}

/// Returns the edges listed in `LOCKS.md`.
fn edges_of(text: &str) -> BTreeSet<Edge> {
    let lines = section(text, EDGES)
        .lines()
        .filter_map(|line| line.split_once(" -> "));
    lines
        .map(|(from, to)| (from.to_owned(), to.to_owned()))
        .collect()
}

/// Returns the messages of the two lints about lock orders, if `text` declares the engine's order.
fn order_findings(text: &str) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let manifest = format!(
        "[package]\nname = 'user'\n[lib]\npath = 'lib.rs'\n[workspace]\n\
         [dependencies]\ninterlock-engine.path = '{}'\n",
        page().with_file_name("").display()
    );
    let config = "[lints]\nundeclared-lock-order = 'warn'\n[[lock-order]]\nfile = 'LOCKS.md'\n";
    for (name, content) in [
        ("Cargo.toml", manifest.as_str()),
        ("lib.rs", ""),
        ("interlock.toml", config),
        ("LOCKS.md", text),
    ] {
        std::fs::write(folder.path().join(name), content).unwrap();
    }

    let output = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
        .args(["check", "--external-paths", "--message-format", "short"])
        .current_dir(&folder)
        .output()
        .unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    let report = String::from_utf8(output.stdout).unwrap();
    let is_about_order = |line: &&str| LINTS.iter().any(|lint| line.contains(lint));
    report
        .lines()
        .filter(is_about_order)
        .map(str::to_owned)
        .collect()
}

fn blessed(text: &str, edges: &BTreeSet<Edge>) -> String {
    let begin = text.find(EDGES).expect("LOCKS.md has its edges") + EDGES.len();
    let lines: String = edges
        .iter()
        .map(|(from, to)| format!("{from} -> {to}\n"))
        .collect();
    format!("{}\n{FENCE}{lines}```\n", &text[..begin])
}

#[test]
fn the_page_lists_the_edges_of_the_graph() {
    let edges = edges_of_the_graph();
    let mut text = std::fs::read_to_string(page()).expect("engine/LOCKS.md is there");
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        text = blessed(&text, &edges);
        std::fs::write(page(), &text).expect("engine/ is writable");
    }
    let listed = edges_of(&text);
    let missing: Vec<&Edge> = edges.difference(&listed).collect();
    let surplus: Vec<&Edge> = listed.difference(&edges).collect();
    assert!(
        missing.is_empty(),
        "edges that LOCKS.md does not list: {missing:?}"
    );
    assert!(
        surplus.is_empty(),
        "edges that only LOCKS.md has: {surplus:?}"
    );
}

#[test]
fn every_edge_follows_the_declared_order() {
    let text = std::fs::read_to_string(page()).expect("engine/LOCKS.md is there");
    assert_eq!(order_findings(&text), Vec::<String>::new());
}

#[test]
fn two_swapped_entries_are_caught() {
    let text = std::fs::read_to_string(page()).expect("engine/LOCKS.md is there");
    let (outer, inner) = ("`store::Store::sync`", "`store::Store::state`");
    let parts = text.split(outer).map(|part| part.replace(inner, outer));
    let found = order_findings(&parts.collect::<Vec<_>>().join(inner));

    let expected = "`Store::state` is acquired while `Store::sync` is held, against the order";
    assert!(!found.is_empty());
    assert!(
        found.iter().all(|line| line.contains(expected)),
        "{found:#?}"
    );
}
