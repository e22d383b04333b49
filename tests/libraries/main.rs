//! Tests the library models against the real libraries; see `fixtures/libraries/README.md`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod declarations;
mod runs;
mod statements;
mod tables;
mod undeclared;

use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").unwrap().into()
}

fn fixture(path: &str) -> PathBuf {
    root().join("fixtures/libraries").join(path)
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path:?}: {error}"))
}

fn stem(path: &Path) -> &str {
    path.file_stem().unwrap().to_str().unwrap()
}

/// Returns the files with this extension at or below a path, in order.
fn files(path: PathBuf, extension: &str) -> Vec<PathBuf> {
    let Ok(entries) = path.read_dir() else {
        return Vec::from_iter((path.extension() == Some(extension.as_ref())).then_some(path));
    };
    let mut found = Vec::from_iter(entries.flat_map(|it| files(it.unwrap().path(), extension)));
    found.sort();
    found
}

fn cargo(dir: &Path, args: &[&str]) -> String {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap());
    stdout(command.current_dir(dir).args(args))
}

fn stdout(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}:\n{errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns `true` if `text` equals `pattern`, in which `*` stands for any text.
fn fits(pattern: &str, text: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else {
        return pattern == text;
    };
    let ends = |rest: &str| {
        (0..=rest.len())
            .filter_map(|at| rest.get(at..))
            .any(|end| fits(pattern, end))
    };
    text.strip_prefix(start).is_some_and(ends)
}

/// Returns the problems that a list does not excuse, and the list's own faults. Each paragraph of
/// the list has a reason in a comment, and then patterns.
fn unexcused(list: &str, problems: &[String]) -> Vec<String> {
    let (mut left, mut faults) = (problems.to_vec(), Vec::new());
    for paragraph in list.split("\n\n") {
        for pattern in tables::lines(paragraph).flat_map(tables::alternatives) {
            left.retain(|problem| !fits(&pattern, problem));
            if !paragraph.starts_with("# ") {
                faults.push(format!("no reason: {pattern}"));
            } else if !problems.iter().any(|problem| fits(&pattern, problem)) {
                faults.push(format!("stale: {pattern}"));
            }
        }
    }
    [left, faults].concat()
}

#[track_caller]
fn assert_excused(list: &str, problems: &[String], n_checked: usize) {
    assert!(n_checked > 0);
    let left = unexcused(&read(&fixture(list)), problems);
    let (n_left, lines) = (left.len(), left.join("\n"));
    assert!(
        n_left == 0,
        "{lines}\n{n_left} of {n_checked} disagree with {list}"
    );
}

#[test]
fn an_excuse_needs_a_reason_and_a_problem() {
    let left = unexcused(
        "# Why.\n«a/d»*z\n\nb",
        &["axz", "azx", "b"].map(String::from),
    );
    assert_eq!(left, ["azx", "stale: d*z", "no reason: b"]);
}
