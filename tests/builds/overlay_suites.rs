//! Tests the overlay on whole suites: the order of tasks, cycles, causes and the shared budget.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::harness::{Scratch, command, interlock_with};
use super::model_command;
use super::overlay::{check_found, check_note, check_passes, line_of, run, run_as_json};

const ASSUMES: &str = "seems to assume the order";

fn steps<'a>(name: &str, what: &'a str) -> impl Iterator<Item = &'static Value> + use<'a> {
    let all = line_of(name)["failure"]["steps"].as_array().unwrap();
    all.iter().filter(move |step| step["what"] == what)
}

#[test]
fn tasks_on_one_thread_overtake_each_other() {
    for name in [
        "a_hasty_shift_on_a_paused_clock",
        "a_hasty_shift_on_a_local_set",
    ] {
        check_found(name, "the desk is empty", &[]);
        assert!(
            !line_of(name)["notes"].to_string().contains(ASSUMES),
            "{}",
            line_of(name)
        );
        assert_eq!(
            steps(name, "OVERTAKEN").next().unwrap()["file"],
            "src/shifts.rs"
        );
    }
    check_note("tasks_without_an_await_in_their_order", ASSUMES);
    check_found("a_hang_under_a_timeout", "Elapsed", &[]);
    assert!(
        !line_of("a_hang_under_a_timeout")["notes"]
            .to_string()
            .contains(ASSUMES)
    );
    check_passes(&[
        "a_shift_on_a_paused_clock",
        "a_shift_on_a_local_set",
        "tasks_on_a_paused_clock",
    ]);
}

#[test]
fn a_task_yields_at_a_lock_that_is_free() {
    check_found("an_entry_across_a_free_lock", "deadlock!", &[]);
    check_note("an_entry_across_a_free_lock", "after much work");
    check_passes(&["polls_that_must_be_ready"]);
}

#[test]
fn the_printed_line_settles_only_the_test_that_assumes_the_order() {
    let test = "#[tokio::test] async fn NAME() {
        let task = tokio::spawn(async {});
        assert!(!task.is_finished());
    }\n";
    let scratch = Scratch::new("overlay-keep-order");
    scratch.package(
        &["one", "two"]
            .map(|name| test.replace("NAME", name))
            .concat(),
    );
    let tokio = "\n[dependencies.tokio]\nversion = '1'\nfeatures = ['macros', 'rt-multi-thread', 'test-util', 'time']\n";
    scratch.write(
        "Cargo.toml",
        scratch.read("Cargo.toml").replace("sample", "keep-order") + tokio,
    );
    scratch.write(
        "Cargo.lock",
        include_str!("../../fixtures/overlaid/Cargo.lock"),
    );
    let target = [("CARGO_TARGET_DIR", &*model_command::scratch("target"))];
    let run = |name| interlock_with(&scratch.0, &target, &["model", "run", "--overlay", name]);

    let out = run("one").out;
    scratch.write(
        "interlock.toml",
        out.lines()
            .find(|line| line.starts_with("keep-task-order"))
            .unwrap(),
    );
    run("one").assert_exit(0, "sampled");
    run("two").assert_exit(1, "FAILED (assumes the order of tasks)");
    scratch.write("interlock.toml", "keep-task-order = ['ome']");
    run("one").assert_exit(1, "names `ome`, but this build has no such test");
}

#[test]
fn a_cycle_counts_with_any_delay_and_names_its_wrapped_locks() {
    let name = "an_inversion_after_a_timer";
    check_found(name, "deadlock!", &[]);
    check_note(name, "for 50.0ms");
    let stuck = steps(name, "STUCK").map(|step| {
        (
            step["line"].as_u64().unwrap(),
            step["class"].as_str().unwrap(),
        )
    });
    assert_eq!(
        Vec::from_iter(stuck),
        [(47, "self.receipts.0"), (52, "self.coins.0")]
    );
}

#[test]
fn a_deadlock_names_its_lint_and_the_findings_of_check() {
    for (name, lint) in [
        ("tests::shelves_in_two_orders", "lock-order-inversion"),
        ("a_mean_that_reads_twice", "recursive-read"),
        ("a_sweep_in_place", "dashmap-mutation-in-iteration"),
    ] {
        let lints = &line_of(name)["failure"]["lints"];
        assert_eq!(lints[0]["id"], lint, "{name}: {lints}");
        assert!(lints[0]["findings"][0].is_string(), "{name}: {lints}");
    }
    let lints = &line_of("a_scope_that_ends_under_an_attempted_lock")["failure"]["lints"];
    assert_eq!(lints[0]["id"], "guard-held-over-blocking-wait");
}

#[test]
fn scopes_and_async_locks_form_cycles_too() {
    check_found(
        "a_scope_that_ends_under_an_attempted_lock",
        "deadlock!",
        &[],
    );
    let name = "an_async_inversion_beside_a_ticker";
    check_found(name, "deadlock!", &[]);
    assert_eq!(
        steps(name, "STUCK")
            .filter(|step| step["held_by"].is_string())
            .count(),
        2
    );
    assert_eq!(steps(name, "times out").count(), 0);
}

#[test]
fn a_cycle_that_dissolves_is_no_deadlock() {
    check_passes(&[
        "a_guard_that_another_thread_drops",
        "two_futures_of_one_task_at_one_lock",
        "a_condition_that_gives_its_lock_up",
    ]);
}

#[test]
fn the_cause_is_shown_however_long_ago_and_periods_are_folded() {
    let name = "an_early_race_and_a_long_tail";
    assert_eq!(steps(name, "OVERTAKEN").next().unwrap()["object"], "store");
    assert!(line_of(name)["failure"]["steps_total"].as_u64().unwrap() < 30);
    let story = &line_of(name)["failure"]["story"];
    let late = story["race"]["late"].as_u64().unwrap() as usize;
    assert!(
        story["steps"][late].to_string().contains("total.store("),
        "{story}"
    );
    assert!(
        steps("a_weak_that_is_counted_first", "does").any(|step| step["object"] == "Arc::drop")
    );
}

#[test]
fn a_shared_budget_goes_where_orders_matter() {
    let names = [
        "a_thread_with_a_clock_and_a_file",
        "two_threads_with_a_lock_each",
        "a_cell_that_is_read_too_early",
        "a_poll_that_never_succeeds",
        "a_counter_in_a_file",
        "a_maximum_that_is_expected_to_stay",
        "two_keys_of_one_shard",
    ];
    let (_, lines) = run_as_json(&names);
    let results = names.map(|name| {
        let verdict = &lines.iter().find(|line| line["name"] == name).unwrap()["verdict"];
        (
            verdict["kind"].as_str().unwrap(),
            verdict["schedules"].as_u64(),
        )
    });
    let (once, failed) = (("sampled", Some(1)), ("failed", None));
    assert_eq!(
        results,
        [
            once,
            // Three of these try long delays.
            ("sampled", Some(23)),
            failed,
            failed,
            failed,
            failed,
            failed
        ]
    );
    assert_eq!(line_of(names[0])["verdict"]["schedules"], 200);
}

#[test]
fn a_stress_test_runs_whole_and_a_spent_budget_is_no_pass() {
    let (code, out, _) = run(&["a_stress_test", "--schedules=6"]);
    assert_eq!(
        (code, out.contains("sampled 6 schedules")),
        (0, true),
        "{out}"
    );
    let (code, out, _) = run(&["work_that_never_ends", "--suite-budget=3s"]);
    assert_eq!(
        (code, out.contains("not explored (ran out of time)")),
        (4, true),
        "{out}"
    );
}

#[test]
fn a_timeout_that_only_fast_time_causes_is_no_failure() {
    check_passes(&["busy_work_that_reads_the_clock"]);
}

#[test]
fn a_test_without_new_orders_ends_early_in_a_large_suite() {
    let quick = String::from_iter((0..100).map(|n| format!("#[test] fn quick_{n}() {{}}\n")));
    let shared = "#[test] fn shared() { let now = std::sync::Mutex::new(std::time::Instant::now());
        std::thread::scope(|scope| { scope.spawn(|| drop(now.lock())); drop(now.lock()) }) }";
    let scratch = Scratch::with_warm_target("overlay-saturated");
    let run = scratch.package(&(quick + shared)).run(&[
        "model",
        "run",
        "--overlay",
        "-j1",
        "--suite-budget=60s",
    ]);
    let count = run
        .out
        .split_once("1 ok: ")
        .and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    assert!(matches!(count, Some(100..1_000_u32)), "{}", run.out);
}

#[test]
fn the_search_aims_at_the_findings_of_check() {
    let source = "use std::sync::Mutex;
static A: Mutex<()> = Mutex::new(());
static B: Mutex<()> = Mutex::new(());
pub fn forth() { let _a = A.lock().unwrap();
    let _b = B.lock().unwrap(); }
pub fn back() { let _b = B.lock().unwrap();
    let _a = A.lock().unwrap(); }
fn nest() { let (x, y) = (Mutex::new(()), Mutex::new(())); drop((x.lock(), y.lock())); }
#[test]
fn both() {
    NESTINGS
    std::thread::spawn(|| { std::thread::sleep(std::time::Duration::from_secs(1000)); back() });
    forth();
}";
    let scratch = Scratch::with_warm_target("overlay-aimed");
    scratch.package(&source.replace("NESTINGS", &"nest();".repeat(200)));
    let run = ["model", "run", "--overlay", "--schedules=4"];
    scratch.run(&run).assert_exit(1, "deadlock!");
    scratch
        .run(&[&run[..], &["--aim=src/lib.rs:1-1"]].concat())
        .assert_exit(0, "sampled");
}

#[test]
fn a_large_suite_has_a_short_summary_which_an_interrupt_keeps() {
    let quick =
        (0..30).map(|n| format!("#[test] fn quick_{n:02}() {{ std::time::Instant::now(); }}\n"));
    let scratch = Scratch::new("overlay-interrupted");
    scratch.package(&(String::from_iter(quick) + "#[test] fn slow() { loop {} }"));
    let mut run = command();
    // Progress is not printed in CI.
    run.env_remove("CI");
    run.args(["model", "run", "--overlay", "-j1", "--skip=quick_00"])
        .current_dir(&scratch.0);
    let mut child = run
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().starts_with("quick_29:")));
    let kill = format!("kill -INT {}", child.id());
    assert!(
        Command::new("sh")
            .args(["-c", &kill])
            .status()
            .unwrap()
            .success()
    );

    let output = child.wait_with_output().unwrap();
    let out = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(4), "{out}");
    for text in [
        "29 ok (1 execution)",
        "1 not explored (interrupted): slow",
        "nothing in the test is concurrent",
    ] {
        assert_eq!(out.matches(text).count(), 1, "{out}");
    }
    assert!(out.lines().count() < 12, "{out}");
}
