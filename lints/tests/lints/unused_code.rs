//! Tests that bugs in code that never runs are at most a note.

use std::path::Path;

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{LoadOptions, Workspace};

/// Returns the levels of a double lock in a library, given the body of the program's `main`.
fn level(name: &str, main: &str) -> Vec<Level> {
    levels("reentrant-lock", name, main)
}

fn levels(lint: &str, name: &str, main: &str) -> Vec<Level> {
    let root = std::env::temp_dir().join(format!("interlock-unused-{name}-{}", std::process::id()));
    let write = |path: &str, text: &str| {
        let path = root.join(path);
        std::fs::create_dir_all(path.parent().unwrap_or(Path::new(""))).unwrap();
        std::fs::write(path, text).unwrap();
    };

    write(
        "Cargo.toml",
        "[workspace]\nmembers = [\"app\", \"depot\"]\n",
    );
    write(
        "depot/Cargo.toml",
        "[package]\nname = \"depot\"\nversion = \"0.1.0\"\nedition = \"2021\"\n",
    );
    let twice = "let first = self.n.lock().unwrap(); let second = self.n.lock().unwrap();";
    write(
        "depot/src/lib.rs",
        &format!(
            "use std::sync::Mutex;
            pub struct Shelf {{ n: Mutex<u8>, m: Mutex<u8> }}
            impl Shelf {{
                pub fn new() -> Shelf {{ Shelf {{ n: Mutex::new(1), m: Mutex::new(1) }} }}
                pub fn count(&self) {{ {twice} }}
                pub fn nm(&self) {{ let n = self.n.lock(); let m = self.m.lock(); }}
                pub fn mn(&self) {{ let m = self.m.lock(); let n = self.n.lock(); }}
            }}"
        ),
    );
    write(
        "app/Cargo.toml",
        "[package]\nname = \"app\"\n[dependencies]\ndepot = { path = \"../depot\" }\n",
    );
    write("app/src/main.rs", &format!("fn main() {{ {main} }}"));

    let workspace = Workspace::load(&LoadOptions {
        dir: root.clone(),
        offline: true,
        ..LoadOptions::default()
    });
    std::fs::remove_dir_all(&root).unwrap();
    let workspace = workspace.unwrap();

    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    report
        .findings
        .iter()
        .filter(|found| found.lint.id == lint)
        .map(|found| found.level)
        .collect()
}

#[test]
fn a_double_lock_in_a_library_needs_no_caller() {
    assert_eq!(level("run", "depot::Shelf::new().count();"), [Level::Deny]);
    assert_eq!(level("not-run", "depot::Shelf::new();"), [Level::Deny]);
    assert_eq!(
        level("not-made", "let count = depot::Shelf::count;"),
        [Level::Deny]
    );
    let unused = "pub fn twice(m: &std::sync::Mutex<u8>) { let first = m.lock(); m.lock(); }";
    assert_eq!(level("in-program", unused), [Level::Note, Level::Deny]);
}

#[test]
fn a_ring_with_a_party_that_no_program_runs_is_a_note() {
    let ring = |spawned: &str, then: &str| {
        let start = "let s = std::sync::Arc::new(depot::Shelf::new()); let t = s.clone();";
        let main = format!("{start} std::thread::spawn(move || t.{spawned}()); s.{then}();");
        levels("lock-order-inversion", &format!("{spawned}-{then}"), &main)
    };
    assert_eq!(ring("nm", "mn"), [Level::Deny]);
    assert_eq!(ring("nm", "nm"), [Level::Note]);
    assert_eq!(ring("mn", "mn"), [Level::Note]);
}

#[test]
fn a_program_shows_how_its_own_library_is_used() {
    let ring = |name: &str, calls: &str| {
        let main = format!("let s: &depot::Shelf = other::share(depot::Shelf::new()); {calls}");
        levels("lock-order-inversion", name, &main)
    };
    let beside = "std::thread::spawn(move || s.nm()); s.mn();";
    assert_eq!(ring("beside", beside), [Level::Deny]);
    let in_turn = "std::thread::spawn(move || s.nm()).join(); s.mn();";
    assert_eq!(ring("in-turn", in_turn), [Level::Warn]);
}
