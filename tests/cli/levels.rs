//! Tests of the lints and cases that are off by default, and of the command under an undecided
//! warning.

use crate::harness::{Run, Scratch, findings};

/// A stop signal that is subscribed to too late, and a counter that a dropped future leaves raised.
const OFF: &str = "use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
pub async fn run(quit: tokio::sync::broadcast::Sender<()>, work: &tokio::sync::Notify) {
    loop {
        // STOP
        let mut stop = quit.subscribe();
        tokio::select! { _ = stop.recv() => break, _ = work.notified() => {} }
        tokio::spawn(other::job()).await;
    }
}
static N_OPEN: AtomicU8 = AtomicU8::new(0);
async fn serve() {
    // UNDO
    N_OPEN.fetch_add(1, SeqCst);
    other::io().await;
    N_OPEN.fetch_sub(1, SeqCst);
}
pub async fn top() { loop { tokio::select! { _ = other::tick() => {}, _ = serve() => {} } } }
";

const LINTS: [&str; 2] = ["lost-stop-signal", "cancel-unsafe-in-select"];
const ON: [&str; 2] = ["-Wlost-stop-signal", "-Wcancel-unsafe-in-select"];

/// Runs `check --fail-on warn`, and returns the exit code and the lints of the findings.
fn strict(scratch: &Scratch, flags: &[&str]) -> (i32, Vec<String>) {
    let run = scratch.run(&[&["check", "--fail-on=warn", "--format=json"], flags].concat());
    let lint = |finding: serde_json::Value| finding["lint"].as_str().unwrap().to_owned();
    (run.code, findings(&run).into_iter().map(lint).collect())
}

#[test]
fn what_is_off_is_reported_once_its_level_is_set() {
    let scratch = Scratch::new("off-by-default");
    scratch.package(OFF);
    assert_eq!(strict(&scratch, &[]), (0, vec![]));
    assert_eq!(strict(&scratch, &ON), (1, LINTS.map(String::from).into()));
}

#[test]
fn a_suppression_of_what_is_off_is_not_unused() {
    let scratch = Scratch::new("off-suppressed");
    let text = OFF
        .replace("STOP", "interlock: allow(lost-stop-signal): known")
        .replace("UNDO", "interlock: allow(cancel-unsafe-in-select): known");
    scratch.package(&text);
    assert_eq!(strict(&scratch, &[]), (0, vec![]));
    assert_eq!(strict(&scratch, &ON), (0, vec![]));

    scratch.package(&text.replace("other::io().await;", ""));
    let unused = vec!["unused-suppression".to_owned()];
    assert_eq!(strict(&scratch, &[]), (1, unused));
}

#[test]
fn a_baseline_entry_of_what_is_off_fails_nothing() {
    let scratch = Scratch::new("off-baselined");
    scratch.package(OFF);
    scratch
        .run(&["baseline", ON[0], ON[1]])
        .assert_exit(0, "with 2 ");
    assert_eq!(strict(&scratch, &[]), (0, vec![]));
    assert_eq!(strict(&scratch, &ON), (0, vec![]));
}

#[test]
fn a_claim_sees_what_is_off() {
    let scratch = Scratch::new("off-claimed");
    scratch.package(OFF);
    let cases = [("run", "is never received"), ("serve", "is never undone")];
    for (lint, (function, counterexample)) in LINTS.into_iter().zip(cases) {
        let check = format!("{{ kind = 'lint-absent', lint = '{lint}', within = '{function}' }}");
        scratch.claim(&[&format!("check = [{check}]\n")]);
        let run = scratch.run(&["audit", "audit.toml"]);
        run.assert_exit(4, counterexample);
    }
}

/// An inversion whose sides one thread runs in turn, behind a `cfg`.
const IN_TURN: &str = "use std::sync::{Arc, Mutex};
pub struct Till { cash: Mutex<u8>, book: Mutex<u8> }
impl Till {
    fn sell(&self) { let cash = self.cash.lock(); self.book.lock(); }
    #[cfg(counting)]
    fn count(&self) { let book = self.book.lock(); self.cash.lock(); }
    fn day(&self) { self.sell(); self.count(); }
}
pub fn open(till: Arc<Till>) {
    let other = till.clone();
    std::thread::spawn(move || other.day());
    till.day();
}
";

fn printed_command(run: &Run) -> Option<&str> {
    let mut lines = run.out.lines();
    lines.find_map(|line| line.strip_prefix("  prove: cargo interlock "))
}

#[test]
fn a_file_of_no_package_gets_no_command() {
    let scratch = Scratch::new("prove-lone-file");
    scratch.package("");
    scratch.write("lone.rs", IN_TURN);
    let run = scratch.run(&["check", "lone.rs", "--cfg=counting"]);
    run.assert_exit(0, "warn[lock-order-inversion]");
    assert_eq!(printed_command(&run), None);
    let failed = scratch.run(&["check", "lone.rs", "--cfg=counting", "--fail-on=warn"]);
    assert!(!failed.assert_exit(1, "1 warn").out.contains("baseline"));
}

#[test]
fn an_undecided_warning_prints_the_command_that_selects_it() {
    let scratch = Scratch::new("prove-command");
    scratch.package(IN_TURN);
    let run = scratch.run(&["check", "--cfg=counting"]);
    run.assert_exit(0, "warn[lock-order-inversion]");
    let mut command = Vec::from_iter(printed_command(&run).unwrap().split(' '));
    command.extend(["--export-test=trial.rs", "--no-run"]);
    scratch.run(&command).assert_exit(0, "");
    assert!(scratch.read("trial.rs").contains("Till"));

    scratch.package(&IN_TURN.replace("other.day()", "other.count()"));
    let run = scratch.run(&["check", "--cfg=counting"]);
    run.assert_exit(1, "deny[lock-order-inversion]");
    assert_eq!(printed_command(&run), None);
}
