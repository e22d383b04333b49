//! Tests the stories of the failures in `fixtures/stories`, for each kind of event and in each rendering.
//!
//! Whole reports are tested on the traces in `fixtures/stories/saved`, without a build.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use pulldown_cmark::{Event, Options, Parser, Tag};
use serde_json::json;

use super::chromium::Chromium;
use super::harness::{Run, Scratch, command};
use super::model_command::scratch;
use super::validation::{closed, validate};

/// The tests that fail under every schedule. A search would go on to run them without the scheduler.
const HOPELESS: [&str; 9] = [
    "causes::looks_before_its_child",
    "hangs::moved_permit",
    "hangs::forgotten_permit",
    "hangs::listens",
    "hangs::stale_waker",
    "hangs::closing_time",
    "overlaps::one_of_two_is_woken",
    "overlaps::used_while_it_is_filled",
    "races::wrong_sum",
];

/// A copy of the fixture, which shares its build of tokio with other fixtures.
static COPY: LazyLock<Scratch> =
    LazyLock::new(|| Scratch::lasting("stories").with_fixture("stories"));

static SEARCH: LazyLock<Run> = LazyLock::new(|| {
    let formats = [
        "--format=html=all.html",
        "--format=markdown=all.md",
        "--format=json=all.json",
    ];
    let skipped = HOPELESS.map(|name| ["--skip", name]);
    explore(
        &[
            &formats[..],
            &["--executions=200", "--", "--skip=for_its_child"],
            skipped.as_flattened(),
        ]
        .concat(),
    )
});

/// Runs the command as on a developer's machine.
fn explore(arguments: &[&str]) -> Run {
    let output = command()
        .args(["test", "--explore"])
        .args(arguments)
        .current_dir(&COPY.0)
        .env("CARGO_TARGET_DIR", scratch("target"))
        .env_remove("CI")
        .env_remove("RUST_BACKTRACE")
        .output()
        .unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}

fn document(name: &str) -> String {
    SEARCH.assert_exit(1, "test result: FAILED");
    COPY.read(name)
}

/// Checks the report of a test, and returns it with single spaces between its words.
#[track_caller]
fn check(name: &str, facts: &[&str]) -> String {
    let replay = HOPELESS.contains(&name);
    let replay = replay.then(|| explore(&[&format!("--replay={name}=is1:ok:0:")]));
    let heading = format!("---- stories/lib::{name} ----");
    let run = replay
        .as_ref()
        .unwrap_or_else(|| &SEARCH)
        .assert_exit(1, &heading);
    let (_, rest) = run.out.split_once(&heading).unwrap();
    let (report, _) = rest.split_once("\nreplay: ").unwrap();
    let words = Vec::from_iter(report.split_whitespace()).join(" ");
    for fact in facts {
        assert!(words.contains(fact), "`{fact}` is not in:\n{report}");
    }
    words
}

#[test]
fn the_hand_off_of_a_monitor_is_one_cause_with_threads_and_without() {
    let report = check(
        "monitor::on_one_thread",
        &[
            "`monitor #2` read `true` from `Stream::in_monitor` before `monitor #1` set it to \
             `false`. In the other order, the test passes.",
            "remap > start_monitor: spawns monitor #2",
            "21 │ if self.in_monitor.swap(true, SeqCst) {",
        ],
    );
    assert!(!report.contains("note:"), "{report}");

    let other = "monitor::remap_keeps_a_monitor";
    SEARCH
        .assert_exit(1, &format!("and 1 more test fails by this race: {other}"))
        .assert_exit(1, &format!("test {other} ... FAILED"));
    assert!(!SEARCH.out.contains(&format!("{other} ----")));
    assert!(document("all.json").contains(&format!("stories/lib::{other}=is1:")));
}

#[test]
fn the_cause_is_the_first_mistake_in_the_users_operations() {
    check(
        "causes::relayed",
        &["`reaper` called `send` on the channel of `relayed::control` before `printer`"],
    );
    check(
        "causes::in_a_map",
        &["called `get` on `count_hit::hits`", "called `insert` on it"],
    );
    check(
        "causes::beside_a_ticker",
        &[
            "`cook` read `Shop::is_listed` before the test changed it in `Shop::open`, and then ended",
            "`cook` ends this wait with `order.send(())`",
        ],
    );
}

#[test]
fn a_sleep_is_no_wait_for_a_child() {
    check(
        "causes::looks_before_its_child",
        &[
            "while a child process was still running",
            "waits for a child process",
        ],
    );
    let run = explore(&["for_its_child"]);
    run.assert_exit(0, "sleeps_for_its_child: a slower child process fails it")
        .assert_exit(0, "sleeps_for_its_child ... ok (1 execution")
        .assert_exit(0, "waits_for_its_child ... ok (not concurrent)");
    assert_eq!(run.out.matches("a slower child").count(), 1, "{}", run.out);
}

#[test]
fn one_failure_fits_a_screen_and_is_replayed_by_its_name() {
    let name = "monitor::remap_keeps_a_monitor";
    check("races::late", &[]);
    let run = explore(&[name]);
    let lines = Vec::from_iter(run.out.lines().skip_while(|line| !line.ends_with("FAILED")));
    assert!(lines.len() <= 40, "{}", run.out);
    assert_eq!(run.out.matches("cargo interlock").count(), 1, "{}", run.out);
    assert!(
        run.out.ends_with(&format!("--replay {name}\n")),
        "{}",
        run.out
    );

    explore(&["--replay", "remap_keeps_a_monitor"])
        .assert_exit(1, "<- too early")
        .assert_exit(1, "the output:");
    explore(&["--replay", "races::lste"]).assert_exit(2, "`races::late`");
}

#[test]
fn the_race_is_on_the_object_whose_order_decides() {
    check(
        "races::lost_update",
        &["read `0` from `Till::balance` before", "set it to `-1`"],
    );
    check(
        "races::late",
        &[
            "The test read `late::n` before `thread` changed it",
            "done: false -> true",
            "races.rs:17 panics",
        ],
    );
    check(
        "races::early_acknowledgement",
        &["looked at the file `state.db` before `save`"],
    );
    check(
        "races::short_timeout",
        &["timed out on `Gate::opened` before `open` called `notify_all`"],
    );
    check(
        "races::stolen_job",
        &["`producer` acquired `stolen_job::jobs` before the test acquired it"],
    );
    check(
        "races::lost_wake_up",
        &[
            "That interrupts the test in `Gate::pass`, between `self.is_open.lock()` (step 2) and",
            "`open` notified it earlier",
        ],
    );
}

#[test]
fn an_order_that_only_hides_a_threads_panic_does_not_pass() {
    check(
        "races::poisoned_later",
        &["`logger` read `false` from `IS_READY` before"],
    );
}

#[test]
fn a_panic_on_purpose_is_no_part_of_the_failure() {
    check(
        "races::expected_panic",
        &["read `false` from `IS_CLEAN` before"],
    );
}

#[test]
fn the_end_of_a_task_races_with_a_look_at_its_handle() {
    check(
        "tasks::finished_too_soon",
        &["`old` ended before the test called `is_finished`"],
    );
}

#[test]
fn a_lock_keeps_its_name_while_its_holder_unwinds() {
    check("races::late", &[]);
    let run = explore(&["--replay", "races::late", "--format=json"]);
    let failure = run.out.lines().find_map(|line| {
        let result: serde_json::Value = serde_json::from_str(line).ok()?;
        result["failure"]["steps"].as_array().cloned()
    });
    let steps = failure.expect(&run.out);
    let mut after_panic = steps.iter().skip_while(|step| step["kind"] != "panic");
    assert!(
        after_panic.any(|step| step["object_name"] == "#1"),
        "{steps:?}"
    );
    assert!(steps.iter().all(|step| step["object_name"] != "#2"));
}

#[test]
fn a_test_that_cannot_end_passes_once_it_is_well_past_its_failure() {
    check(
        "endless::stress",
        &["`Table::in_use`", "the test gets well past this point"],
    );
}

#[test]
fn a_hang_shows_each_wait_and_why_it_never_ends() {
    check(
        "hangs::listens",
        &[
            "The test waits for `listener` to end.",
            "waits for a wake-up at std::future::pending::<()>().await <- for ever",
            "releases seen",
        ],
    );
    check(
        "hangs::closing_time",
        &["`clerk` waits for a message on `inbox`. The test was seen with a sender"],
    );
    let report = check("hangs::six_at_a_table", &["The test holds that lock"]);
    assert_eq!(report.matches("<- for ever").count(), 6, "{report}");
}

#[test]
fn a_waker_that_is_only_compared_is_not_said_to_be_left() {
    let report = check(
        "hangs::stale_waker",
        &["Its last poll only compared its waker"],
    );
    assert!(!report.contains("left its waker"), "{report}");
}

#[test]
fn a_terminal_shows_the_progress_and_an_interrupt_says_what_was_done() {
    check("races::late", &[]);
    let search =
        "exec \"$TOOL\" test --explore --executions 1000000 tasks::thread_local -- --exact";
    let mut terminal = Command::new("script")
        .args(["-qefc", search, "terminal.log"])
        .env("TOOL", command().get_program())
        .envs(
            command()
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .env("CARGO_TARGET_DIR", scratch("target"))
        .env_remove("CI")
        .current_dir(&COPY.0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut keyboard = terminal.stdin.take().unwrap();
    let screen = BufReader::new(terminal.stdout.take().unwrap()).split(b'\r');
    let mut lines = screen.map(|line| String::from_utf8(line.unwrap()).unwrap());

    let status = "0 of 1 done; exploring tasks::thread_local (execution ";
    assert!(lines.any(|line| line.contains(status) && !line.ends_with(" 1)")));
    keyboard.write_all(b"\x03").unwrap();
    let rest = String::from_iter(lines);
    assert!(
        rest.contains("0 of 1 test; tasks::thread_local had reached execution "),
        "{rest}"
    );
    assert!(!terminal.wait().unwrap().success());
}

#[test]
fn a_bug_in_a_dependency_is_shown_there() {
    check(
        "in_a_dependency",
        &[
            "`producer` is in `numbers.send(0u8).wait()`",
            "╭─[futures-0.1.6/src/sync/mpsc/mod.rs:",
            "called from `Sender::",
            "lib.rs:16 main: spawns producer",
            "lib.rs:22 main: waits for producer to end",
        ],
    );
}

#[test]
fn a_wrapped_lock_is_shown_where_it_is_used() {
    for (name, fact) in [
        (
            "wrapped::lost_growth",
            "20 │ let n_idle = *self.idle.lock();",
        ),
        ("wrapped::two_orders", "26 │ let _busy = self.busy.lock();"),
    ] {
        let report = check(name, &[fact, "locks idle"]);
        assert!(!report.contains("self.0.lock()"), "{report}");
    }
    check(
        "wrapped::bug_in_the_wrapper",
        &["│ let n_writes = *self.n_writes"],
    );
}

#[test]
fn only_an_assumption_in_test_code_is_blamed_on_the_test() {
    SEARCH
        .assert_exit(
            1,
            "tasks::first_come ... FAILED (assumes the order of tasks)",
        )
        .assert_exit(
            1,
            "tasks::done_too_soon ... FAILED (only in another order of tasks)",
        )
        .assert_exit(
            1,
            "tasks::restart_stays_up ... FAILED (only in another order of tasks)",
        )
        .assert_exit(1, "keep-task-order = [\"tasks::first_come\"]");
    assert_eq!(SEARCH.out.matches("keep-task-order").count(), 1);
}

#[test]
fn a_test_that_needs_its_thread_is_explored_on_it() {
    SEARCH.assert_exit(1, "tasks::thread_local_of_two_tasks ... ok (200 executions");
    for name in [
        "thread_local",
        "thread_local_of_a_busy_task",
        "thread_local_beside_a_printed_order",
        "thread_local_of_each_poll",
        "thread_local_behind_a_pointer",
        "thread_local_in_the_order_of_an_atomic",
        "thread_local_updated_around_a_lock",
        "thread_local_without_a_safe_cell",
        "thread_local_read_by_the_winner",
    ] {
        SEARCH.assert_exit(
            1,
            &format!("tasks::{name} ... ok (200 executions on one thread"),
        );
    }
    check(
        "tasks::thread_local_and_a_race",
        &["read `0` from `NEXT` before"],
    );
}

#[test]
fn a_thread_local_hides_no_race_that_comes_before_it() {
    let name = "tasks::parallel_race_before_a_thread_local";
    let race = "read `0` from `N_SERVED` before";
    check(name, &[race, "In the other order"]);
    explore(&["--replay", name]).assert_exit(1, race);
}

#[test]
fn a_thread_local_hides_no_race_that_ends_like_it() {
    for name in [
        "in_one_assertion",
        "of_the_test",
        "in_one_helper",
        "as_errors",
        "in_turn",
        "with_a_varying_message",
        "that_is_borrowed",
        "that_tasks_change",
        "that_changes_around_it",
    ] {
        SEARCH.assert_exit(
            1,
            &format!("tasks::race_and_thread_local_{name} ... FAILED"),
        );
    }
    explore(&["--replay", "tasks::race_and_thread_local_in_turn"])
        .assert_exit(1, "read `0` from `N_SERVED` before");
}

#[test]
fn a_permit_may_be_moved_or_forgotten() {
    check(
        "hangs::moved_permit",
        &["It took an owned permit itself", "`guest` waits"],
    );
    let report = check(
        "hangs::forgotten_permit",
        &["2 hangs.rs:67 seats.acquire().await.unwrap().forget()"],
    );
    assert!(!report.contains("releases"), "{report}");
}

#[test]
fn the_json_of_a_story_has_only_declared_fields() {
    let lines = document("all.json");
    assert!(lines.contains("\"name\":\"Stream::in_monitor\""));
    validate(closed("explore-1.json"), &lines).unwrap();
}

#[test]
fn the_users_text_stays_text_in_the_terminal_and_in_markdown() {
    check("races::markup", &["`<img>'|␛[2J␊#` set `markup::flag`"]);
    assert!(!SEARCH.out.contains('\x1b'));

    let markdown = document("all.md");
    let (_, rest) = markdown
        .split_once("## `stories/lib::races::markup`")
        .unwrap();
    let (section, _) = rest.split_once("\n## ").unwrap();
    let mut widths = Vec::new();
    for event in Parser::new_ext(section, Options::ENABLE_TABLES) {
        match event {
            Event::Html(_) | Event::InlineHtml(_) | Event::Start(Tag::Heading { .. }) => {
                panic!("{event:?} in {section}")
            }
            Event::Start(Tag::Table(columns)) => widths.push(columns.len()),
            _ => {}
        }
    }
    assert_eq!(widths, [4], "{section}");
}

#[test]
fn the_page_shows_the_source_of_the_selected_step() {
    let folder = Scratch::new("story-page");
    folder.write("page.html", document("all.html"));
    let mut browser = Chromium::start(&folder.0);
    browser.open(&folder.0.join("page.html"));
    browser.assert_shows(".cause", "Stream::in_monitor");
    browser.assert_shows(".columns th", "dine #5");
    browser.assert_shows(".sources pre", "</pre><script>");
    assert_eq!(
        browser.eval("document.querySelectorAll('img, script').length"),
        1
    );

    assert_eq!(browser.texts(".chosen"), [""; 0]);
    browser.click(".columns .step");
    browser.assert_shows(".chosen mark", "spawn");
    browser.press(&["ArrowDown"]);
    browser.assert_shows(".chosen p", "2. ");
    for complaint in ["Runtime.exceptionThrown", "Log.entryAdded"] {
        assert_eq!(json!(browser.events(complaint)), json!([]));
    }
}
