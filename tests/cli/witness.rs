//! Tests of `check --witness`.

use crate::harness::{Scratch, check_fixture, findings};
use crate::validation::{closed, validate};

const TIMED: &str = "
pub struct S { m: tokio::sync::Mutex<u8> }
impl S { async fn get(&self) { let _m = self.m.lock().await; } }
pub async fn run(s: &S, d: std::time::Duration) {
    let _m = s.m.lock().await;
    tokio::select! { _ = s.get() => {} _ = tokio::time::sleep(d) => {} }
}";

#[test]
fn each_format_with_steps_shows_the_interleaving() {
    let row = "2  run   raft.rs:40  waits to lock `Cluster::raft_node`  run, step 1";
    for (format, text) in [
        ("human", row),
        ("full", row),
        ("steps", row),
        (
            "markdown",
            "| 2 | run | raft.rs:40 | waits to lock `Cluster::raft_node` | run, step 1 |",
        ),
        ("json", r#""task":0,"stuck":true,"held_by":[0]"#),
    ] {
        let with = check_fixture("p0-3-buggy", &["--witness", "--message-format", format]);
        with.assert_exit(1, text);
        let without = check_fixture("p0-3-buggy", &["--message-format", format]);
        assert!(!without.out.to_lowercase().contains("witness"), "{format}");
    }
}

#[test]
fn witnesses_are_counted_and_follow_the_schema() {
    let run = check_fixture("p0-3-buggy", &["--witness", "--message-format", "json"]);
    run.assert_exit(
        1,
        "witnesses: 3 stuck, 0 cannot get stuck, 0 stopped at 50000 states",
    );
    validate(closed("check-1.json"), &run.out).unwrap();
}

#[test]
fn a_finding_that_cannot_get_stuck_no_longer_fails_the_run() {
    let scratch = Scratch::new("witness-lowers");
    scratch.package(TIMED);
    let plain = scratch.run(&["check", "--fail-on=warn", "--message-format", "json"]);
    plain.assert_exit(1, "reentrant-lock");

    scratch
        .run(&["check", "--fail-on=warn", "--witness"])
        .assert_exit(
            0,
            "witness: cannot get stuck: the wait of `run` has a time limit",
        );
    let lowered = findings(&scratch.run(&["check", "--witness", "--message-format", "json"]));
    assert_eq!(lowered[0]["level"], "note");
    assert_eq!(
        lowered[0]["fingerprint"],
        findings(&plain)[0]["fingerprint"]
    );
}
