//! Tests of the files needed to install the command. `dist/README.md` explains why they exist.

use std::process::Command;

use super::harness::{interlock_in, root};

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
