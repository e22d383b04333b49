//! Tests that a logger takes no steps, except in its calls back into the workspace, and that another costly
//! dependency is named.

use super::explore_build_steps::run_in_user;
use super::harness::Scratch;
use super::support::recipe::bash;

/// A dependency with the name of a logger.
const LOGGER: &str = "use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
static N_BYTES: AtomicU64 = AtomicU64::new(0);
pub fn write(value: &dyn std::fmt::Debug, out: &mut dyn std::io::Write) {
    for _ in 0..500 { N_BYTES.fetch_add(1, SeqCst); }
    write!(out, \"{value:?}\").unwrap();
}";

const TESTS: &str = r#"#![cfg(test)]
use std::sync::{Arc, Mutex};
use std::{fmt, io, thread};
#[derive(Default)] struct Stock(Mutex<u32>);
impl fmt::Debug for Stock {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result { write!(out, "{}", self.0.lock().unwrap()) }
}
#[derive(Clone, Default)] struct Buffer(Arc<Mutex<Vec<u8>>>);
impl io::Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> { self.0.lock().unwrap().write(bytes) }
    fn flush(&mut self) -> io::Result<()> { Ok(()) }
}
fn beside(work: impl Fn() + Sync) { thread::scope(|scope| { scope.spawn(&work); work() }) }

#[test] fn logs_a_lot() { beside(|| (0..300).for_each(|n| env_logger::write(&n, &mut io::sink()))) }
#[test] fn logs_under_its_lock() {
    let stock = Stock::default();
    beside(|| { let _held = stock.0.lock(); env_logger::write(&stock, &mut Vec::new()) });
}
#[test] fn logs_to_a_full_disk() { beside(|| env_logger::write(&1, &mut &mut [][..])) }
#[test] fn reads_its_log_too_early() {
    let buffer = Buffer::default();
    thread::scope(|scope| {
        scope.spawn(|| env_logger::write(&1, &mut buffer.clone()));
        assert!(buffer.0.lock().unwrap().is_empty());
    });
}"#;

/// Returns a package `user` with one dependency from git, which is so no part of its workspace.
fn with_dependency(name: &str, (dependency, source): (&str, &str), tests: &str) -> Scratch {
    let top = Scratch::new(name);
    let manifest = format!(
        "package = {{ name = 'user', edition = '2021' }}\nworkspace = {{}}\ndependencies.{dependency}.git = 'file://{}/other'",
        top.0.display()
    );
    top.write("user/Cargo.toml", manifest)
        .write("user/src/lib.rs", tests)
        .write(
            "other/Cargo.toml",
            format!("package = {{ name = '{dependency}', edition = '2021' }}"),
        )
        .write("other/src/lib.rs", source);
    let commit = "cd other; git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm other";
    bash(&top, commit).assert_exit(0, "");
    top
}

#[test]
fn a_call_that_leaves_few_executions_is_named() {
    let source = "static CACHE: std::sync::Mutex<u64> = std::sync::Mutex::new(0);
    pub fn resolve() { fill() }
    fn fill() { let mut cache = CACHE.lock().unwrap(); for n in 0..500_000_u64 { *cache ^= n.pow(2) } }";
    let tests = "#[test] fn traces() {
        let n = std::sync::Mutex::new(0);
        std::thread::scope(|scope| { scope.spawn(|| *n.lock().unwrap() += 1); *n.lock().unwrap() += 1 });
        symbols::resolve();
    }";
    let top = with_dependency("explore-costly-call", ("symbols", source), tests);
    run_in_user(&top, r#""$TOOL" test --explore --lib"#)
        .assert_exit(0, "most of its time in `symbols::resolve` at src/lib.rs:4");
}

#[test]
fn a_logger_has_no_steps_but_its_callbacks_have() {
    let top = with_dependency("explore-loggers", ("env_logger", LOGGER), TESTS);
    run_in_user(&top, r#""$TOOL" test --explore --lib"#)
        .assert_exit(1, "test logs_a_lot ... ok")
        .assert_exit(1, "test logs_under_its_lock ... FAILED")
        .assert_exit(1, "`Stock::fmt`")
        .assert_exit(1, "test logs_to_a_full_disk ... FAILED")
        .assert_exit(1, "test reads_its_log_too_early ... FAILED");

    // A trace lists every step. The call of the logger would be one.
    run_in_user(
        &top,
        r#""$TOOL" test --explore --lib --replay reads_its_log_too_early --trace steps"#,
    );
    let steps = top.read("user/steps");
    assert!(
        steps.contains("takes\tlock") && !steps.contains("does\twrite"),
        "{steps}"
    );
}
