//! Tests on `fixtures/search` where the search spends its budget, and what it does not pay for.

use std::collections::BTreeSet;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with};
use super::model_command::{lines, scratch};

/// The tests in `set_up` and `cheap` would not fit their budgets if all their work were counted.
const SETTINGS: &str = r#"
[test]
"cheap::correct_computation".steps = 10_000
"cheap::correct_logging".steps = 10_000
"long::tests::correct_first_round".steps = 300_000
"long::tests::racy_first_round".steps = 300_000
"paused::correct_long_ticking".executions = 6
"set_up::correct_lasting_file".executions = 6
"set_up::correct_one_thread".steps = 10_000
"set_up::correct_open_file".executions = 6
"set_up::correct_task".steps = 10_000
"set_up::correct_temporary_file".executions = 6
"set_up::correct_cuont".max-delay = "1s"
"#;

fn copy() -> MutexGuard<'static, Scratch> {
    static COPY: LazyLock<Mutex<Scratch>> =
        LazyLock::new(|| Mutex::new(Scratch::lasting("explore-budget").with_fixture("search")));
    let copy = COPY.lock().unwrap_or_else(PoisonError::into_inner);
    copy.write("interlock.toml", SETTINGS);
    for file in ["interlock-regressions.toml", "processes.socket"] {
        let _ = std::fs::remove_file(copy.0.join(file));
    }
    copy
}

fn explore(copy: &Scratch, arguments: &[&str]) -> Run {
    interlock_with(
        &copy.0,
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        &[&["test", "--explore", "--locked"], arguments].concat(),
    )
}

fn run_as_model(arguments: &[&str]) -> Run {
    interlock_with(
        &copy().0,
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        &[&["model", "run", "--overlay", "--locked", "-v"], arguments].concat(),
    )
}

static RESULTS: LazyLock<Vec<Value>> = LazyLock::new(|| {
    lines(
        &explore(&copy(), &["--format=json"])
            .assert_exit(1, "raced")
            .out,
    )
});

fn result(path: &str) -> &'static Value {
    RESULTS.iter().find(|line| line["path"] == path).unwrap()
}

#[track_caller]
fn check_says(path: &str, text: &str) {
    let line = result(path).to_string();
    assert!(line.contains(text), "{line}");
}

fn place_of(comment: &str) -> String {
    let mut lines = include_str!("../../fixtures/search/src/long.rs").lines();
    format!(
        "src/long.rs:{}",
        lines.position(|line| line.ends_with(comment)).unwrap() + 1
    )
}

#[test]
fn each_race_is_found_and_its_twin_passes() {
    let tests = Vec::from_iter(RESULTS.iter().filter(|line| line["reason"] == "test"));
    assert_eq!(tests.len(), 44);
    for test in tests {
        let path = test["path"].as_str().unwrap();
        if path.contains("::racy_") {
            assert_eq!(test["outcome"], "failed", "{test}");
            assert!(
                test["failure"]["message"].to_string().contains("raced"),
                "{test}"
            );
        } else if path.contains("::stuck_") {
            assert_eq!(test["failure"]["kind"], "deadlock", "{test}");
        } else if path != "long::tests::correct_first_round" {
            assert_eq!(test["outcome"], "ok", "{test}");
        }
    }
}

#[test]
fn a_test_on_one_thread_runs_once_or_with_a_few_seeds() {
    for (path, n_executions) in [
        ("set_up::correct_one_thread", 1),
        ("cheap::correct_nested_locks", 4),
    ] {
        check_says(path, "ok (not concurrent)");
        assert_eq!(result(path)["whole_executions"], n_executions);
    }
}

#[test]
fn a_paused_clock_has_workers_unless_the_test_could_tell() {
    check_says("paused::correct_count", " executions)");
    for name in ["advance", "real_sleep"] {
        check_says(
            &format!("paused::correct_{name}"),
            "executions, partly on one thread",
        );
    }
    check_says("paused::correct_real_time", "executions on one thread");
    check_says("paused::correct_long_ticking", " executions)");
    check_says("paused::correct_year", " executions)");
    let token = result("paused::racy_count")["replay"].as_str().unwrap();
    let replay = explore(&copy(), &["--replay", token]);
    replay.assert_exit(1, "raced");
}

#[test]
fn a_test_that_cannot_end_is_no_pass_and_names_its_loop() {
    let path = "long::tests::correct_first_round";
    check_says(path, "not explored (no failure in ");
    check_says(
        path,
        &format!("shorten the loop around {}\"", place_of("// the long loop")),
    );
}

#[test]
fn a_pass_says_if_a_timed_loop_was_short_or_nothing_could_vary() {
    check_says(
        "long::tests::correct_timed_loop",
        &place_of("// the timed loop"),
    );
    check_says(
        "joined::correct_poll_by_hand",
        "in which nothing could vary",
    );
    assert!(
        !result("joined::correct_join")
            .to_string()
            .contains("could vary")
    );
}

#[test]
fn joined_futures_have_their_own_columns() {
    for path in [
        "joined::racy_join",
        "joined::racy_macro",
        "joined::racy_unordered",
    ] {
        let story = &result(path)["failure"]["story"];
        let actors = story["actors"].as_array().unwrap().iter();
        assert_eq!(
            actors.filter(|actor| actor["kind"] == "future").count(),
            2,
            "{story}"
        );
    }
}

#[test]
#[cfg(target_arch = "x86_64")]
fn executions_share_their_set_up() {
    let copy = copy();
    // The path of a socket must be short.
    let folder = std::fs::File::open(&copy.0).unwrap();
    let socket = UnixDatagram::bind(format!(
        "/proc/self/fd/{}/processes.socket",
        folder.as_raw_fd()
    ))
    .unwrap();
    socket.set_nonblocking(true).unwrap();
    explore(&copy, &["correct_processes", "--executions=8"]).assert_exit(0, "ok (8 executions)");

    let (mut set_ups, mut executions) = (BTreeSet::new(), BTreeSet::new());
    let mut buffer = [0; 32];
    while let Ok(length) = socket.recv(&mut buffer) {
        let line = String::from_utf8_lossy(&buffer[..length]);
        let (before, after) = line.split_once(' ').unwrap();
        set_ups.insert(before.to_owned());
        executions.insert(after.to_owned());
    }
    // The first use of the socket brings the real date, and so one more set-up.
    assert!(set_ups.len() <= 2, "{set_ups:?}");
    assert_eq!(executions.len(), 8);
}

#[test]
fn failures_after_a_shared_set_up_and_in_a_join_replay_exactly() {
    for (path, output) in [
        ("set_up::racy_count", "filling"),
        ("joined::racy_join", "raced"),
    ] {
        let token = result(path)["replay"].as_str().unwrap();
        explore(&copy(), &["--replay", token])
            .assert_exit(1, token)
            .assert_exit(1, output);
    }
}

#[test]
fn a_token_gets_the_build_in_which_it_was_found() {
    let package = Scratch::new("explore-optimised");
    package.package("#[test] fn sum() { assert_eq!(adler2::adler32_slice(b\"a\"), 0) }");
    package.write(
        "Cargo.toml",
        package.read("Cargo.toml") + "\n[dependencies]\nadler2 = '2'\n",
    );
    package.write(
        "Cargo.lock",
        include_str!("../../fixtures/search/Cargo.lock"),
    );
    for (token, is_optimised) in [("sum=is1:ok:o1x:", true), ("sum=is1:ok:1x:", false)] {
        let run = package.run(&["test", "--explore", "--replay", token]);
        run.assert_exit(1, token);
        let (_, rest) = run.err.split_once("src/lib.rs (").unwrap();
        let binary = rest.split_once(')').unwrap().0;
        let functions = package.read(&format!("{binary}.functions"));
        assert_eq!(!functions.contains("adler2::algo::U32X4"), is_optimised);
    }
}

#[test]
fn an_option_overrides_the_settings_of_a_test_and_a_wrong_one_is_named() {
    check_says("set_up::correct_open_file", "ok (6 executions)");
    let copy = copy();
    explore(&copy, &["correct_open_file", "--executions=7"])
        .assert_exit(0, "ok (7 executions)")
        .assert_exit(
            0,
            "`set_up::correct_cuont`, but this build has no such test",
        );
    copy.write(
        "interlock.toml",
        "test.'joined::racy_join'.keep-task-order = true",
    );
    explore(&copy, &["racy_join"]).assert_exit(0, "1 passed");
    copy.write("interlock.toml", "test.a.time-limit = 'soon'");
    explore(&copy, &[]).assert_exit(2, "`time-limit` of the test `a`");
}

#[test]
fn a_longer_delay_holds_only_for_the_test_that_sets_it() {
    let package = Scratch::with_warm_target("explore-own-delay");
    package.package(
        r#"use std::sync::{Arc, atomic::{AtomicBool, Ordering::SeqCst}};
        fn sleep_instead_of_joining() {
            let flag = Arc::new(AtomicBool::new(false));
            let theirs = flag.clone();
            std::thread::spawn(move || theirs.store(true, SeqCst));
            std::thread::sleep(std::time::Duration::from_millis(50));
            assert!(flag.load(SeqCst), "the thread is late");
        }
        #[test] fn delayed() { sleep_instead_of_joining() }
        #[test] fn usual() { sleep_instead_of_joining() }"#,
    );
    package.write("interlock.toml", "test.delayed.max-delay = '100ms'");
    package
        .run(&["test", "--explore", "--executions=30"])
        .assert_exit(1, "test delayed ... FAILED")
        .assert_exit(1, "the thread is late")
        .assert_exit(1, "test usual ... ok");
}

#[test]
fn a_timed_loop_is_named_even_if_its_test_takes_much_of_the_budget() {
    explore(&copy(), &["correct_timed_loop", "--steps=300000", "-v"])
        .assert_exit(0, &place_of("// the timed loop"));
}

#[test]
fn a_model_on_one_thread_gets_the_note_on_a_long_delay() {
    run_as_model(&["correct_stopwatch", "--schedules=300"])
        .assert_exit(0, "needs a long delay is not counted: slow");
}

#[test]
fn a_bounded_search_is_complete_without_the_orders_that_no_real_timeout_allows() {
    run_as_model(&["correct_due_timeout", "--preemptions=1"]).assert_exit(0, "1 preemption");
}
