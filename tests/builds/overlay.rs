//! Tests `cargo interlock model run --overlay` on a crate that was not written for model checking.
//! Each bug must be found with its steps, and each correct variant explored completely.

use std::sync::OnceLock;

use serde_json::Value;

use super::harness::command;
use super::model_command::scratch;

/// Runs the fixture's tests. Cargo may access the registry for the dependencies of the fixture and
/// of the scheduler.
pub(super) fn run(arguments: &[&str]) -> (i32, String, String) {
    let of_the_fixture = [
        "run",
        "--overlay",
        "--manifest-path",
        "fixtures/overlaid/Cargo.toml",
        "--quiet",
    ];
    command_with(&[of_the_fixture.as_slice(), arguments].concat())
}

pub(super) fn command_with(arguments: &[&str]) -> (i32, String, String) {
    let output = command()
        .arg("model")
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .env("CARGO_TARGET_DIR", scratch("target"))
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (
        output.status.code().unwrap(),
        text(output.stdout),
        text(output.stderr),
    )
}

/// Runs all tests of the fixture's packages once and caches the JSON lines.
fn lines() -> &'static [Value] {
    static LINES: OnceLock<Vec<Value>> = OnceLock::new();
    LINES.get_or_init(|| {
        let (code, lines) = run_as_json(&[
            "--locked",
            "--schedules=200",
            "--skip=work_that_never_ends",
            "--skip=a_stress_test",
        ]);
        assert_eq!(code, 1);
        lines
    })
}

pub(super) fn run_as_json(arguments: &[&str]) -> (i32, Vec<Value>) {
    let (code, out, err) = run(&[arguments, &["--message-format", "json"]].concat());
    assert!(!out.is_empty(), "{err}");
    let lines = out.lines().map(|line| serde_json::from_str(line).unwrap());
    (code, lines.collect())
}

/// Runs one test with further options, and returns the exit code and the test's line.
fn run_one(name: &str, options: &[&str]) -> (i32, Value) {
    let (code, lines) = run_as_json(&[&[name, "--package", "stock"], options].concat());
    (
        code,
        lines.into_iter().find(|line| line["name"] == name).unwrap(),
    )
}

#[track_caller]
pub(super) fn line_of(name: &str) -> &'static Value {
    lines()
        .iter()
        .find(|line| line["name"] == name)
        .unwrap_or_else(|| panic!("no line of {name}"))
}

/// Asserts that the test `name` fails with `message`, and that its last steps equal `last`, given
/// as task, location, action and object.
#[track_caller]
pub(super) fn check_found(name: &str, message: &str, last: &[[&str; 4]]) {
    let line = line_of(name);
    assert_eq!(line["verdict"]["kind"], "failed", "{line}");
    let failure = &line["failure"];
    assert!(
        failure["message"].as_str().unwrap().contains(message),
        "{failure}"
    );

    let steps = failure["steps"].as_array().unwrap();
    let place = |step: &Value| {
        format!(
            "{}:{}",
            step["file"].as_str().unwrap_or_default(),
            step["line"]
        )
    };
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let said: Vec<[String; 4]> = steps
        .iter()
        .map(|step| {
            [
                text(&step["task"]),
                place(step),
                text(&step["what"]),
                text(&step["object"]),
            ]
        })
        .collect();
    let end: Vec<[&str; 4]> = said[said.len().saturating_sub(last.len())..]
        .iter()
        .map(|step| step.each_ref().map(String::as_str))
        .collect();
    assert_eq!(end, last, "{said:#?}");
}

#[track_caller]
fn check_verdict(kind: &str, names: &[&str]) {
    for name in names {
        let line = line_of(name);
        assert_eq!(line["verdict"]["kind"], kind, "{line}");
    }
}

#[track_caller]
pub(super) fn check_passes(names: &[&str]) {
    for line in names.iter().map(|name| line_of(name)) {
        let kind = line["verdict"]["kind"].as_str();
        assert!(matches!(kind, Some("complete" | "sampled")), "{line}");
    }
}

#[track_caller]
pub(super) fn check_note(name: &str, text: &str) {
    let notes = line_of(name)["notes"].to_string();
    assert!(notes.contains(text), "{notes}");
}

#[test]
fn locks_of_std_in_two_orders_deadlock() {
    let name = "tests::shelves_in_two_orders";
    let last = [
        ["main", "src/lib.rs:27", "STUCK", "lock #1"],
        ["task 1", "src/lib.rs:35", "STUCK", "lock #2"],
    ];
    check_found(name, "deadlock!", &last);
    let steps = line_of(name)["failure"]["steps"].as_array().unwrap();
    assert_eq!(
        steps[steps.len() - 1]["held_by"],
        "main, since src/lib.rs:26"
    );
    check_passes(&["tests::shelves_in_one_order"]);
}

#[test]
fn a_lock_of_parking_lot_that_is_read_twice_deadlocks() {
    let last = [
        ["main", "src/lib.rs:56", "STUCK", "write #1"],
        ["other", "src/lib.rs:72", "STUCK", "read #1"],
    ];
    check_found("a_mean_that_reads_twice", "deadlock!", &last);
    check_passes(&["a_mean"]);
}

#[test]
fn a_map_of_dashmap_that_is_changed_while_it_is_read_deadlocks() {
    check_found(
        "a_sweep_in_place",
        "deadlock!",
        &[["other", "src/lib.rs:90", "STUCK", "remove #1"]],
    );
    // The shards of the keys depend on the hasher's seed.
    check_verdict("sampled", &["a_sweep"]);
}

#[test]
fn a_notification_of_tokio_is_lost() {
    let last = [["task 1", "src/lib.rs:120", "STUCK", "Notified::poll"]];
    check_found("a_door_that_opens_now", "deadlock!", &last);
    check_passes(&["a_door"]);
}

#[test]
fn a_test_that_returns_an_error_fails_and_a_package_by_path_has_steps() {
    let last = [
        ["task 1", "names/src/lib.rs:14", "frees", "#1"],
        ["main", "tests/stock.rs:43", "goes on", "join"],
    ];
    check_found(
        "a_name_in_two_holds",
        "returned an error: \"two have one name\"",
        &last,
    );
    check_passes(&["a_name"]);
}

#[test]
fn a_wake_up_is_lost_between_atomics_of_core_and_of_a_dependency() {
    let last = [["main", "tests/gaps.rs:24", "STUCK", "register"]];
    check_found("a_waker_that_is_registered_late", "deadlock!", &last);
    check_verdict("sampled", &["a_waker_and_a_second_look"]);
    check_passes(&["a_customer_who_is_called", "a_door_on_a_thread"]);
}

#[test]
fn also_shows_the_steps_inside_a_dependency() {
    let (_, line) = run_one(
        "a_waker_that_is_registered_late",
        &["--also", "atomic-waker@1"],
    );
    let steps = line["failure"]["steps"].as_array().unwrap();
    let is_inside = |step: &&Value| step["file"] == "atomic-waker-1.1.2/src/lib.rs";
    assert!(
        steps
            .iter()
            .filter(is_inside)
            .any(|step| step["object"] == "compare_exchange"),
        "{line}"
    );
}

#[test]
fn threads_switch_after_an_operation_and_at_every_kind_of_atomic() {
    check_found(
        "a_plain_read_behind_an_unlock",
        "another thread has written",
        &[],
    );
    check_found("a_maximum_that_is_expected_to_stay", "it has risen", &[]);
    check_found(
        "a_weak_that_is_counted_first",
        "it was alive a moment ago",
        &[],
    );
    check_passes(&["a_weak"]);
}

#[test]
fn time_runs_ahead_by_no_more_than_is_allowed() {
    check_found("a_branch_for_slow_threads", "the slow branch ran", &[]);
    assert_eq!(
        run_one(
            "a_branch_for_slow_threads",
            &["--max-delay", "0s", "--schedules", "200"]
        )
        .0,
        0
    );

    let sleeps = "a_sleep_that_lets_another_thread_go_first";
    check_verdict("sampled", &[sleeps]);
    check_note(sleeps, "--max-delay 20ms counts it");
    assert_eq!(run_one(sleeps, &["--max-delay", "20ms"]).0, 1);
}

#[test]
fn time_jumps_when_nobody_can_run() {
    let waits = [
        "a_wait_that_ends_in_time",
        "a_time_out_of_a_door_that_stays_shut",
        "a_first_price_is_told",
        "a_short_sleep_beside_a_long_one",
    ];
    check_verdict("sampled", &waits);
    assert_eq!(
        line_of("a_channel_that_times_out")["set_aside"],
        "no-choice"
    );
}

#[test]
fn a_test_that_never_ends_fails_and_one_that_only_spins_does_not() {
    let last = [["main", "tests/gaps.rs:140", "STUCK", "load"]];
    check_found(
        "a_spin_that_can_miss_its_value",
        "the test never ends",
        &last,
    );
    check_found(
        "a_wait_beside_a_ticker",
        "it waits while only timers fire",
        &[],
    );
    check_verdict(
        "sampled",
        &["a_spin_on_a_sleeper", "a_spin_under_an_unfair_lock"],
    );
}

#[test]
fn only_a_search_that_ran_every_schedule_is_complete() {
    check_verdict("complete", &["a_weak", "a_thread_that_panics_on_purpose"]);
    check_verdict("sampled", &["a_name", "the_locks_of_the_output"]);
    let (_, line) = run_one("a_door", &["--preemptions", "0"]);
    assert!(
        line["notes"]
            .to_string()
            .contains("each operation of tokio was one step"),
        "{line}"
    );
    // On a busy machine, this search outlasts the default budget.
    let (_, line) = run_one("a_name", &["--schedules", "2000", "--budget", "20m"]);
    assert_eq!(line["verdict"]["kind"], "complete");
}

#[test]
fn each_execution_has_fresh_statics() {
    check_passes(&["a_static_that_lives_on", "a_static_lock"]);
}

#[test]
fn a_panic_that_the_test_expects_is_no_failure_and_hides_none() {
    check_passes(&["a_panic_that_is_caught", "a_thread_that_panics_on_purpose"]);
    check_passes(&["a_task_that_has_to_panic"]);
    check_found(
        "a_name_in_two_holds_behind_a_panic_that_is_caught",
        "two have one name",
        &[],
    );
}

#[test]
fn a_test_without_a_choice_is_no_model() {
    for name in [
        "a_test_that_has_to_panic",
        "tests::one_thread_alone",
        "what_a_build_script_and_a_feature_say",
    ] {
        assert_eq!(line_of(name)["set_aside"], "no-choice", "{name}");
    }
    assert_eq!(run_one("tests::one_thread_alone", &[]).0, 4);
}

#[test]
fn tokio_is_the_real_one_and_its_tasks_run_in_parallel_unless_refused() {
    check_verdict("sampled", &["the_blocking_parts_of_tokio"]);
    let relies = "tasks_that_rely_on_their_order";
    check_found(relies, "another order", &[]);
    check_note(relies, "assume the order");
    let (code, line) = run_one(relies, &["--keep-runtime"]);
    assert_eq!((code, &line["failure"]), (0, &Value::Null), "{line}");
}

#[test]
fn a_blocking_task_can_be_queued_and_a_tests_yield_keeps_its_meaning() {
    check_found(
        "a_blocking_task_that_is_aborted_before_it_starts",
        "it had started",
        &[],
    );
    check_passes(&["a_yield_that_lets_a_task_go_first"]);
    check_note("a_yield_that_lets_a_task_go_first", "`yield_now` waited");
    check_found("r#yield", "a count is lost", &[]);
    check_note("r#yield", "tasks ran in parallel");
}

#[test]
fn files_hash_seeds_and_processes_are_part_of_an_execution() {
    check_found("a_counter_in_a_file", "a count is lost", &[]);
    check_passes(&["a_read_that_a_signal_interrupts"]);
    check_found("a_file_that_is_looked_at_twice", "it has gone", &[]);
    check_found("two_keys_of_one_shard", "deadlock!", &[]);
    check_note(
        "a_process_that_is_started_on_another_thread",
        "other processes ran outside",
    );
    check_verdict("sampled", &["a_process_that_is_started_on_another_thread"]);
}

#[test]
fn a_systematic_search_switches_wherever_a_sample_does() {
    for name in [
        "a_notification_without_the_lock",
        "a_plain_read_behind_an_unlock",
    ] {
        assert_eq!(run_one(name, &["--preemptions", "2"]).0, 1, "{name}");
    }
}

#[test]
fn a_gap_is_named() {
    let reason = |name| {
        line_of(name)["verdict"]["reason"]
            .as_str()
            .unwrap_or_default()
    };
    assert!(reason("a_foreign_thread").starts_with("wake-ups through the foreign thread"));
    assert_eq!(run_one("a_foreign_thread", &[]).0, 4);
    check_verdict("sampled", &["a_blocking_socket"]);
    check_note("a_blocking_socket", "sockets are real");
}

#[test]
fn two_threads_of_one_name_are_told_apart() {
    let last = [
        ["clerk", "tests/gaps.rs:167", "STUCK", "lock #1"],
        ["clerk (2)", "tests/gaps.rs:167", "STUCK", "lock #1"],
    ];
    check_found("two_threads_of_one_name", "[main, clerk, clerk (2)]", &last);
}

#[test]
fn a_bound_on_preemptions_is_searched_whole_and_no_further() {
    let (code, line) = run_one("a_weak_that_is_counted_first", &["--preemptions", "0"]);
    assert_eq!(
        (code, &line["verdict"]["kind"]),
        (0, &Value::from("complete-up-to")),
        "{line}"
    );
    assert_eq!(
        run_one("a_weak_that_is_counted_first", &["--preemptions", "1"]).0,
        1
    );
}

#[test]
fn a_test_file_from_elsewhere_is_run_alone() {
    let (code, lines) = run_as_json(&[
        "--package",
        "stock",
        "--add-test",
        "fixtures/overlaid/more/elsewhere.rs",
    ]);
    let names: Vec<&Value> = lines.iter().filter_map(|line| line.get("name")).collect();
    assert_eq!(
        (code, names),
        (0, vec![&Value::from("two_writers_and_a_reader")])
    );
}

#[test]
fn a_library_for_benchmarks_is_not_built() {
    lines();
    let folders = std::fs::read_dir(scratch("target").join("interlock"))
        .unwrap()
        .flatten();
    let built: Vec<String> = folders
        .flat_map(|folder| {
            std::fs::read_dir(folder.path().join(format!(
                "{}-unknown-linux-gnu/debug/build",
                std::env::consts::ARCH
            )))
        })
        .flatten()
        .map(|file| file.unwrap().file_name().into_string().unwrap())
        .collect();
    let is_built = |name| built.iter().any(|file| file.starts_with(name));
    assert_eq!(
        (is_built("atomic-waker"), is_built("stopwatch")),
        (true, false)
    );
}

#[test]
fn the_printed_command_replays_a_failure() {
    let (code, out, _) = run(&["a_door_that_opens_now", "--package", "stock"]);
    assert_eq!(code, 1, "{out}");

    let command = out
        .lines()
        .find_map(|line| line.trim().strip_prefix("replay: cargo interlock model "))
        .unwrap();
    let words: Vec<&str> = command
        .split(' ')
        .map(|word| word.trim_matches('\''))
        .collect();
    let (code, out, err) = command_with(&words);
    assert_eq!((code, out.contains("deadlock!")), (1, true), "{out}\n{err}");
}

/// The stand-ins take minutes to build, so only the full scale runs them.
#[test]
fn a_token_of_the_stand_ins_selects_them() {
    let replay = |token: &str, options: &[&str]| {
        let of_the_fixture = [
            "replay",
            token,
            "--overlay",
            "--manifest-path",
            "fixtures/overlaid/Cargo.toml",
        ];
        command_with(&[&of_the_fixture, options].concat())
    };
    let (code, _, err) = replay("a_mean=im1:", &["--also", "names"]);
    assert_eq!(
        (code, err.contains("is not a dependency from crates.io")),
        (2, true),
        "{err}"
    );

    if std::env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full") {
        let options = ["--package", "stock", "--test", "stock"];
        let (_, out, _) =
            run(&[&["a_mean_that_reads_twice", "--stand-ins"], &options[..]].concat());
        let token = out
            .split('\'')
            .find(|part| part.contains("=im1:shuttle"))
            .unwrap();
        let (code, out, err) = replay(token, &options);
        assert_eq!((code, out.contains("deadlock!")), (1, true), "{out}\n{err}");
    }
}

#[test]
fn a_wrong_request_says_what_is_wrong() {
    let wrong = |arguments: &[&str], says: &str| {
        let (code, _, err) = run(arguments);
        assert_eq!(code, 2, "{err}");
        assert!(err.contains(says), "{err}");
    };

    wrong(&["--package", "stok"], "no package is called `stok`");
    wrong(
        &["--package", "stock", "--add-test", "fixtures/none.rs"],
        "there is no test file fixtures/none.rs",
    );
    let same = [
        "--package",
        "stock",
        "--add-test",
        "fixtures/overlaid/tests/stock.rs",
    ];
    wrong(&same, "the package has a test file called `stock` already");
    wrong(
        &["--package", "stock", "--also", "parking@3"],
        "`parking@3` is not a dependency",
    );
    wrong(
        &["--add-test", "fixtures/overlaid/more/elsewhere.rs"],
        "name it with --package",
    );
    wrong(&["--stand-ins", "--schedules", "5"], "cannot be used with");
}
