//! Tests of which functions a workspace's programs run and which types they create, when no
//! external crate can use its packages.

use std::path::Path;

use interlock_source::{LoadOptions, Workspace};

const LIBRARY: &str = "
    pub struct Old { n: u8 }
    impl Old {
        pub fn new() -> Old { Old { n: 1 } }
        pub fn show(&self) {}
    }
    pub struct New { n: u8 }
    impl New {
        pub fn new() -> New { New { n: 1 } }
        pub fn show(&self) { hidden!(self); }
    }
    pub fn named() {}
    fn private() {}
    pub trait Shown { fn shown(&self); }
    impl Shown for New { fn shown(&self) {} }
    #[pymethods]
    impl New { pub fn exposed(&self) {} }
    #[cfg(test)]
    mod tests { #[test] fn old() { super::Old::new().show(); } }";

/// Loads a library and a program that uses it. `header` is appended to the library's `[package]`.
fn load(name: &str, header: &str) -> Workspace {
    load_with(name, header, "main.rs")
}

fn load_with(name: &str, header: &str, app: &str) -> Workspace {
    let root = std::env::temp_dir().join(format!("interlock-usage-{name}-{}", std::process::id()));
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
        &format!("[package]\nname = \"depot\"\nversion = \"0.1.0\"\nedition = \"2021\"\n{header}"),
    );
    write("depot/src/lib.rs", LIBRARY);
    write(
        "app/Cargo.toml",
        "[package]\nname = \"app\"\n[dependencies]\ndepot = { path = \"../depot\" }\n",
    );
    write(
        &format!("app/src/{app}"),
        "fn main() { depot::New::new().show(); run(depot::named); }",
    );

    let workspace = Workspace::load(&LoadOptions {
        dir: root.clone(),
        offline: true,
        ..LoadOptions::default()
    });
    std::fs::remove_dir_all(&root).unwrap();
    workspace.unwrap()
}

#[test]
fn what_no_program_uses_is_known_where_nobody_else_can() {
    let workspace = load("internal", "");
    assert!(workspace.is_made_by_no_program("depot::Old"));
    assert!(!workspace.is_made_by_no_program("depot::New"));
    let functions = [
        "Old::new",
        "Old::show",
        "New::new",
        "New::show",
        "named",
        "private",
        "New::shown",
        "New::exposed",
    ];
    let unused = functions.map(|name| workspace.is_run_by_no_program(&format!("depot::{name}")));
    assert_eq!(
        unused,
        [true, true, false, false, false, false, false, false]
    );
}

#[test]
fn users_of_a_published_library_may_use_all_of_it() {
    let published = load("published", "description = \"Depots.\"\n");
    assert!(
        !published.is_made_by_no_program("depot::Old")
            && !published.is_run_by_no_program("depot::Old::show")
    );
    let kept = load("kept", "description = \"Depots.\"\npublish = false\n");
    assert!(
        kept.is_made_by_no_program("depot::Old") && kept.is_run_by_no_program("depot::Old::show")
    );
}

#[test]
fn a_library_without_a_program_is_used_by_somebody_else() {
    let alone = load_with("alone", "", "lib.rs");
    assert!(
        !alone.is_made_by_no_program("depot::Old")
            && !alone.is_run_by_no_program("depot::Old::show")
    );
}
