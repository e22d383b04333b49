//! Runs the command for the model tests, which all share one target directory.

use std::path::{Path, PathBuf};

use serde_json::Value;

pub(crate) use super::harness::Run;
use super::harness::command;

/// Returns a directory for a test's files or the command's build output.
pub(crate) fn scratch(name: &str) -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join("model")
        .join(name)
}

/// Runs `cargo interlock model`.
pub(crate) fn model(arguments: &[&str]) -> Run {
    interlock(&[&["model"], arguments].concat())
}

/// Runs `cargo interlock`.
pub(crate) fn interlock(arguments: &[&str]) -> Run {
    let output = command()
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("CI", "1")
        // Each fixture is built once for all these tests. It has so few executions that optimising
        // would cost more than it saves.
        .env("RUSTFLAGS", "-Copt-level=0")
        .env("CARGO_TARGET_DIR", scratch("target"))
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: text(output.stdout),
        err: text(output.stderr),
    }
}

/// Parses JSON lines.
pub(crate) fn lines(text: &str) -> Vec<Value> {
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}
