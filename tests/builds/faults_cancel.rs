//! Tests `--faults=cancel` on `fixtures/cancels`.

use std::sync::LazyLock;

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with};
use super::model_command::{lines, scratch};

const SOURCE: &str = include_str!("../../fixtures/cancels/src/lib.rs");

/// Each bug, with its harm, the operation of its fault, and the cancelled await.
#[rustfmt::skip]
const BUGS: [(&str, &str, &str, &str); 9] = [
    ("callers", "stranded", "call", "sleep(SHORT).await"),
    ("callers_beside_a_timer", "stranded", "call", "sleep(SHORT).await"),
    ("callers_in_a_set", "stranded", "call", "sleep(SHORT).await"),
    ("unwanted_reply", "died", "call", "answer.await"),
    ("served_waiter", "stranded", "call", "turn.await"),
    ("ready_await", "hang", "timeout", "request.await"),
    ("inner_timeout", "hang", "timeout", "sleep(SHORT).await"),
    ("lost_message", "hang", "select", "sleep(SHORT).await"),
    ("aborted", "hang", "abort", "sleep(SHORT).await"),
];

/// Runs the command in a copy of the fixture, which shares its build of tokio with other fixtures.
pub(super) fn run(arguments: &[&str]) -> Run {
    static COPY: LazyLock<Scratch> =
        LazyLock::new(|| Scratch::lasting("faults-cancel").with_fixture("cancels"));
    interlock_with(
        &COPY.0,
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        arguments,
    )
}

/// Returns the JSON line of a test.
fn result(name: &str) -> &'static Value {
    static RESULTS: LazyLock<Vec<Value>> = LazyLock::new(|| {
        let run = run(&[
            "test",
            "--explore",
            "--faults=cancel",
            "--executions=12",
            "--format=json",
        ]);
        lines(&run.assert_exit(1, "after the fault").out)
    });
    let path = format!("tests::{name}");
    RESULTS.iter().find(|line| line["path"] == path).unwrap()
}

/// Checks that a test has passed. Returns the number of its faults, and the kinds of its notes.
#[track_caller]
fn passed(name: &str) -> (u64, Vec<&'static str>) {
    let result = result(name);
    assert_eq!(result["outcome"], "ok", "{result}");
    let search = &result["fault_search"];
    let notes = search["notes"].as_array().unwrap().iter();
    (
        search["kinds"][0]["tried"].as_u64().unwrap(),
        notes.map(|note| note["kind"].as_str().unwrap()).collect(),
    )
}

#[track_caller]
fn check_survives(name: &str, expected_notes: &[&str]) {
    let (n_tried, mut notes) = passed(name);
    notes.dedup();
    assert!(n_tried > 0, "{name}");
    assert_eq!(notes, expected_notes, "{name}");
}

#[test]
fn each_bug_fails_at_its_await_and_its_twin_passes() {
    for (name, harm, operation, code) in BUGS {
        let result = result(&format!("buggy::{name}"));
        assert_eq!(result["harm"], harm, "{result}");
        let fault = &result["faults"][0];
        assert_eq!(fault["operation"], operation, "{result}");
        let (_, line) = (1..)
            .zip(SOURCE.lines())
            .find(|(number, _)| fault["line"] == *number)
            .unwrap();
        assert!(line.contains(code), "{result}");

        check_survives(&format!("fixed::{name}"), &[]);
    }
}

#[test]
fn a_task_that_nobody_aborts_is_not_cancelled() {
    assert_eq!(passed("never_aborted").0, 0);
}

#[test]
fn a_wait_for_cancelled_work_is_no_failure() {
    check_survives("consumer_needs_its_producer", &[]);
    check_survives("test_expects_no_timeout", &["doubtful-hang"]);
}

#[test]
fn a_test_that_skips_its_own_cleanup_gets_a_note() {
    check_survives("test_is_not_cancel_safe", &["doubtful-hang"]);
    // A replay would pass, and so show nothing.
    let note = &result("test_is_not_cancel_safe")["fault_search"]["notes"][0];
    assert_eq!(note["replay"], Value::Null);
}

#[test]
fn a_task_may_panic_at_what_the_ended_test_has_dropped() {
    check_survives("task_misses_the_test", &[]);
}

#[test]
fn a_cancel_respects_the_clock_and_the_bias_of_select() {
    check_survives("only_real_cancels", &[]);
}

#[test]
fn a_token_replays_its_cancel() {
    let token = result("buggy::callers")["replay"].as_str().unwrap();
    run(&["test", "--explore", "--replay", token])
        .assert_exit(1, "now waits for ever")
        .assert_exit(1, "the caller gives up");
}
