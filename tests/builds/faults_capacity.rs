//! Tests faults of the kind `capacity` on `fixtures/capacity`.

use std::sync::LazyLock;

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with};
use super::model_command::{lines, scratch};

/// Runs the command in a copy of the fixture, since it saves the failures' schedules.
pub(super) fn run(arguments: &[&str]) -> Run {
    static COPY: LazyLock<Scratch> =
        LazyLock::new(|| Scratch::lasting("faults-capacity").with_fixture("capacity"));
    interlock_with(
        &COPY.0,
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        arguments,
    )
}

/// The JSON line of each test.
static RESULTS: LazyLock<Vec<Value>> = LazyLock::new(|| {
    let run = run(&[
        "test",
        "--explore",
        "--faults=io,capacity",
        "--executions=8",
        "--locked",
        "--format=json",
    ]);
    assert_eq!(run.code, 1, "{}{}", run.out, run.err);
    let mut tests = lines(&run.out);
    tests.retain(|line| line["reason"] == "test");
    tests
});

fn result(name: &str) -> &'static Value {
    let path = format!("tests::{name}");
    RESULTS.iter().find(|test| test["path"] == *path).unwrap()
}

/// Checks that a test hangs, and needs exactly these faults for that.
#[track_caller]
fn check_hang(name: &str, expected: &[&str]) {
    let test = result(&format!("buggy::{name}"));
    assert_eq!(test["harm"], "hang", "{test}");
    let faults = test["faults"].as_array().unwrap();
    assert_eq!(faults.len(), expected.len(), "{test}");
    for (fault, text) in faults.iter().zip(expected) {
        assert!(fault["text"].as_str().unwrap().contains(text), "{fault}");
        assert!(fault["line"].is_u64(), "{fault}");
    }
}

/// Checks that a test passes although something has shrunk, and returns its number of doubtful hangs.
#[track_caller]
fn check_pass(name: &str) -> usize {
    let test = result(&format!("correct::{name}"));
    assert_eq!(test["outcome"], "ok", "{test}");
    let kinds = test["fault_search"]["kinds"].as_array().unwrap();
    let counts = kinds
        .iter()
        .find(|kind| kind["kind"] == "capacity")
        .unwrap();
    assert_ne!(counts["tried"].as_u64().unwrap(), 0, "{test}");
    assert_eq!(counts["untried"], 0, "{test}");
    let notes = test["fault_search"]["notes"].as_array().unwrap();
    notes
        .iter()
        .filter(|note| note["kind"] == "doubtful-hang")
        .count()
}

#[test]
fn the_channels_of_each_library_shrink() {
    for library in [
        "std",
        "tokio",
        "crossbeam",
        "flume",
        "async_channel",
        "futures",
    ] {
        check_hang(
            &format!("channel_of_{library}"),
            &["capacity is 1 instead of 50"],
        );
    }
}

#[test]
fn a_cycle_through_full_channels_fails() {
    check_hang("two_full_queues", &["instead of 40", "instead of 60"]);
    check_hang("reply_behind_events", &["instead of 64"]);
}

#[test]
fn a_queue_that_outlives_its_receiver_fails() {
    check_hang("dead_writer", &["instead of 100", "write"]);
    assert_eq!(check_pass("dead_writer"), 0);
}

#[test]
fn a_hang_that_the_test_causes_is_no_finding() {
    for name in [
        "test_overfills_the_queue",
        "test_reads_late",
        "test_awaits_a_dropped_message",
        "test_pauses_the_receiver",
    ] {
        assert_eq!(check_pass(name), 0, "{name}");
    }
}

#[test]
fn a_capacity_that_may_always_suffice_is_a_note() {
    assert_eq!(check_pass("capacity_computed_from_the_load"), 1);
    assert_eq!(check_pass("fixed_series_of_sends"), 1);
    assert_eq!(check_pass("test_never_reads"), 1);
}

#[test]
fn an_assertion_that_needs_a_shrink_and_an_error_is_no_failure() {
    check_pass("tolerates_errors_but_needs_the_room");
}

#[test]
fn only_nested_requests_exhaust_the_blocking_pool() {
    check_hang("nested_blocking_tasks", &["1 thread instead of 512"]);
    check_hang("blocking_task_in_block_on", &["1 thread instead of 512"]);
    check_pass("long_lived_blocking_task");
}

#[test]
fn only_the_code_under_test_must_work_on_one_processor() {
    check_hang("pool_without_workers", &["1 processor instead of 4"]);
    check_pass("pool_with_one_worker");
    check_pass("test_needs_two_workers");
}
