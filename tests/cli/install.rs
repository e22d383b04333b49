//! Tests of the files needed to install the command. `dist/README.md` explains why they exist.

use std::process::Command;

use super::harness::{Scratch, interlock_in, root};

fn manifest(folder: &str) -> toml::Table {
    std::fs::read_to_string(root().join(folder).join("Cargo.toml"))
        .unwrap()
        .parse()
        .unwrap()
}

#[test]
fn the_engine_that_git_shows_is_the_engine_without_its_server() {
    let (shown, real) = (manifest("dist/engine"), manifest("engine"));
    for table in ["package", "features", "dependencies"] {
        assert_eq!(
            shown[table], real[table],
            "copy [{table}] of engine/Cargo.toml to dist/engine/Cargo.toml"
        );
    }
    assert!(!shown.contains_key("bin"));
}

/// Cargo picks the package before it resolves or builds anything. It then stops, because the
/// destination already has a file with the name of that package's binary.
#[test]
fn an_install_from_git_picks_the_command() {
    let scratch = Scratch::new("install-from-git");
    let path = |name: &str| scratch.0.join(name).display().to_string();
    let (repository, tree) = (path("repository"), root().display().to_string());
    scratch.git(&["init", "-q", "--bare", &repository]);
    let of_tree = ["-C", &tree, "--git-dir", &repository, "--work-tree", "."];
    // Cargo finds packages and binaries by these. It would take seconds to pack all files.
    let add = [
        "add",
        "*Cargo.*",
        "*/lib.rs",
        "*/main.rs",
        "*/bin/*",
        "benches",
        "*/benches/*",
        "*tests/*.rs",
    ];
    scratch.git(&[&of_tree[..], &add].concat());
    scratch.git(&[&of_tree[..], &["commit", "-q", "-m", "tree"]].concat());

    let binary = format!("cargo-interlock{}", std::env::consts::EXE_SUFFIX);
    let no_registry = "[source]\ncrates-io.replace-with = 'none'\nnone.directory = 'none'\n";
    scratch
        .write(&format!("home/bin/{binary}"), "")
        .write("home/config.toml", no_registry);
    let output = Command::new(env!("CARGO"))
        .args(["install", "--locked", "--root", &path("home"), "--git"])
        .arg(format!("file://{repository}"))
        .env("CARGO_HOME", path("home"))
        .env_remove("CARGO_NET_OFFLINE")
        .current_dir(&scratch.0)
        .output()
        .unwrap();

    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        said.contains(&format!("binary `{binary}` already exists")),
        "only the command may have a binary; see dist/README.md\n{said}"
    );
}

#[cfg(unix)]
#[test]
fn a_package_has_every_file_that_the_command_carries() {
    let list = [
        "package",
        "--list",
        "--allow-dirty",
        "--offline",
        "-p",
        "cargo-interlock",
    ];
    let output = Command::new(env!("CARGO"))
        .args(list)
        .current_dir(root())
        .output()
        .unwrap();
    let packaged = String::from_utf8(output.stdout).unwrap();

    let code = include_str!(concat!(env!("OUT_DIR"), "/overlay_library.rs"));
    let carried: Vec<&str> = code
        .lines()
        .filter_map(|line| line.strip_prefix("(\"")?.split('"').next())
        .collect();
    assert!(carried.contains(&"loom-models/overlay/std/Cargo.toml"));
    for file in carried {
        let name = format!(
            "dist/library/{}\n",
            file.replace("Cargo.toml", "manifest.toml")
                .replace("Cargo.lock", "versions.toml")
        );
        assert!(
            packaged.contains(&name),
            "{name}{}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn completions_and_the_man_page_know_the_subcommands() {
    for shell in ["bash", "zsh", "fish", "powershell", "elvish"] {
        interlock_in(root(), &["completions", shell]).assert_exit(0, "accept-new");
    }
    interlock_in(root(), &["man"])
        .assert_exit(0, ".TH cargo-interlock 1")
        .assert_exit(0, r"\-\-hang\-after");
}
