//! Tests of which functions can run in the same process.

use std::path::Path;

use interlock_source::{LoadOptions, Overlap, Workspace};

/// Loads a workspace of packages, each given as its name, extra manifest text, a file name and that
/// file's contents.
fn load(name: &str, packages: &[(&str, &str, &str, &str)]) -> Workspace {
    let root =
        std::env::temp_dir().join(format!("interlock-processes-{name}-{}", std::process::id()));
    let write = |path: &str, text: &str| {
        let path = root.join(path);
        std::fs::create_dir_all(path.parent().unwrap_or(Path::new(""))).unwrap();
        std::fs::write(path, text).unwrap();
    };

    let names: Vec<String> = packages
        .iter()
        .map(|(name, ..)| format!("\"{name}\""))
        .collect();
    write(
        "Cargo.toml",
        &format!("[workspace]\nmembers = [{}]\n", names.join(", ")),
    );
    for (name, manifest, file, text) in packages {
        let head =
            format!("[package]\nname = \"{name}\"\nversion = \"0.1.0\"\nedition = \"2021\"\n");
        write(
            &format!("{name}/Cargo.toml"),
            &format!("{head}description = \"One.\"\n{manifest}"),
        );
        write(&format!("{name}/src/{file}"), text);
    }

    let workspace = Workspace::load(&LoadOptions {
        dir: root.clone(),
        offline: true,
        ..LoadOptions::default()
    });
    std::fs::remove_dir_all(&root).unwrap();
    workspace.unwrap()
}

/// Decides if the two functions with these paths can run concurrently.
fn runs_concurrently(workspace: &Workspace, first: &str, second: &str) -> Overlap {
    let body = |path: &str| {
        workspace
            .functions()
            .iter()
            .find(|function| &*function.path == path)
            .unwrap()
            .bodies[0]
    };
    workspace.runs_concurrently(body(first), body(second))
}

/// Decides if a program's thread runs concurrently with a function that another library also calls.
/// `node` is appended to the program's dependencies.
fn beside(name: &str, node: &str) -> Overlap {
    let shared = "[dependencies]\nshared = { path = \"../shared\" }\n";
    // Use more callers than the analysis tracks individually.
    let connect = (0..9)
        .map(|at| format!("pub fn connect{at}() {{ shared::set(); }}\n"))
        .collect::<String>();
    let serve = "fn main() { std::thread::spawn(|| serve()); }\nfn serve() {}\n";
    let workspace = load(
        name,
        &[
            ("shared", "", "lib.rs", "pub fn set() {}"),
            ("client", shared, "lib.rs", &connect),
            ("node", &format!("{shared}{node}"), "main.rs", serve),
        ],
    );
    runs_concurrently(&workspace, "node::serve", "shared::set")
}

#[test]
fn a_program_meets_only_what_it_depends_on() {
    assert_eq!(beside("apart", ""), Overlap::Never);
    assert_eq!(
        beside("together", "client = { path = \"../client\" }\n"),
        Overlap::Surely
    );
}

#[test]
fn a_program_that_starts_no_thread_may_run_its_functions_by_turns() {
    let shows = "struct App; impl Widget for App { fn render(&self) {} } fn main() { draw(App); }";
    let beside = |name: &str, more: &str| {
        let workspace = load(name, &[("app", "", "main.rs", &format!("{shows} {more}"))]);
        runs_concurrently(&workspace, "app::App::render", "app::App::render")
    };
    assert_eq!(beside("single", ""), Overlap::Perhaps);
    assert_eq!(
        beside("threads", "fn load() { std::thread::spawn(|| read()); }"),
        Overlap::Surely
    );
}
