//! Benchmarks `test --explore` against a plain run, loom and shuttle on the tests of `subject.rs`, in
//! executions per processor second.
//!
//! Run `cargo test --bench against_checkers`, on Linux. Everything is built with the profile of
//! `cargo test`. Each figure is the median of interleaved rounds. `docs/precision.md` has the results.

#![allow(clippy::print_stdout, reason = "a benchmark prints its table")]

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

const N_ROUNDS: usize = 3;
/// The numbers of executions of a short test, and of a long one.
const N_SHORT: u32 = 500;
const N_LONG: u32 = 30;
/// The unit of the times in proc_pid_stat(5).
const TICKS_PER_SECOND: f64 = 100.0;

const MANIFEST: &str = r#"
[workspace]
[package]
name = "subject"
edition = "2024"
[lib]
path = "subject.rs"
[dependencies]
loom = { version = "=0.7.2", optional = true }
shuttle = { version = "=0.9.9", optional = true }
tokio = { version = "1", features = ["macros", "rt", "sync", "time"] }
tracing = { version = "0.1", default-features = false, features = ["std"] }
tracing-subscriber = { version = "0.3", default-features = false, features = ["fmt", "std"] }
"#;

fn main() -> Result<()> {
    let package = Path::new(env!("CARGO_TARGET_TMPDIR")).join("against-checkers");
    std::fs::create_dir_all(&package)?;
    std::fs::write(package.join("Cargo.toml"), MANIFEST)?;
    std::fs::write(package.join("subject.rs"), include_str!("subject.rs"))?;
    std::fs::write(package.join("cluster.rs"), include_str!("cluster.rs"))?;
    std::env::set_current_dir(package)?;
    let plain = build("")?;
    let loom = build("loom")?;
    let shuttle = build("shuttle")?;

    println!("| test | plain | `--explore` | loom | shuttle |\n| --- | --- | --- | --- | --- |");
    for test in ["tiny", "locks", "store", "long", "cluster"] {
        let is_long = matches!(test, "long" | "cluster");
        let mut rounds = Vec::new();
        for _ in 0..N_ROUNDS {
            let n_executions = if is_long { N_LONG } else { N_SHORT };
            let mut rates = vec![
                plain_rate(&plain, test, n_executions)?,
                explore_rate(test, n_executions)?,
            ];
            // A long test is beyond loom's limit on steps, and would take shuttle minutes.
            if !is_long {
                rates.extend([checker_rate(&loom, test)?, checker_rate(&shuttle, test)?]);
            }
            rounds.push(rates);
        }
        print!("| {test} |");
        for tool_idx in 0..rounds[0].len() {
            let rate = median(rounds.iter().map(|rates| rates[tool_idx]));
            let ratio = median(rounds.iter().map(|rates| rates[tool_idx] / rates[0]));
            print!(" {rate:.0} ({ratio:.1}) |");
        }
        println!();
    }
    Ok(())
}

fn build(feature: &str) -> Result<PathBuf> {
    let arguments = [
        "test",
        "--lib",
        "--no-run",
        "--message-format=json",
        "--features",
        feature,
    ];
    let output = run(Command::new(env!("CARGO")).args(arguments))?;
    Ok(serde_json::from_value(field(&output, "executable")?)?)
}

/// Starts a process for each execution, as a stress loop does.
fn plain_rate(binary: &Path, test: &str, n_executions: u32) -> Result<f64> {
    let start = children_seconds()?;
    for _ in 0..n_executions {
        run(Command::new(binary).args([test, "--test-threads=1"]))?;
    }
    Ok(f64::from(n_executions) / (children_seconds()? - start))
}

fn explore_rate(test: &str, n_executions: u32) -> Result<f64> {
    let arguments = [
        "interlock",
        "test",
        "--explore",
        "--format=json",
        &format!("--executions={n_executions}"),
        test,
    ];
    let output = run(Command::new(env!("CARGO_BIN_EXE_cargo-interlock")).args(arguments))?;
    let n_executions: f64 = serde_json::from_value(field(&output, "whole_executions")?)?;
    let time_ms: f64 = serde_json::from_value(field(&output, "cpu_ms")?)?;
    Ok(1_000.0 * n_executions / time_ms)
}

fn checker_rate(binary: &Path, test: &str) -> Result<f64> {
    let start = children_seconds()?;
    let output = run(Command::new(binary).args([test, "--nocapture"]))?;
    let n_executions: f64 = String::from_utf8(output.stderr)?.trim().parse()?;
    Ok(n_executions / (children_seconds()? - start))
}

fn run(command: &mut Command) -> Result<Output> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(output)
}

/// Returns a field of the first JSON line that has a value for it.
fn field(output: &Output, name: &str) -> Result<Value> {
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    lines
        .flatten()
        .map(|line| line[name].clone())
        .find(|value| !value.is_null())
        .with_context(|| format!("no line has `{name}`"))
}

/// Returns the user and system time of the children that have ended: fields 16 and 17.
fn children_seconds() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/stat")?;
    let (_, from_third) = status.rsplit_once(") ").context("the status has no name")?;
    let times = from_third
        .split(' ')
        .skip(13)
        .take(2)
        .map(str::parse::<f64>);
    Ok(times.sum::<Result<f64, _>>()? / TICKS_PER_SECOND)
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
