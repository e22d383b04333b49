//! Tests on `fixtures/programs` of `run --explore`, of pairs of tests, and of seeds from the clock.

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with};
use super::model_command::{lines, scratch};

fn copy() -> MutexGuard<'static, Scratch> {
    static COPY: LazyLock<Mutex<Scratch>> =
        LazyLock::new(|| Mutex::new(Scratch::lasting("explore-programs").with_fixture("programs")));
    let copy = COPY.lock().unwrap_or_else(PoisonError::into_inner);
    for file in [
        "interlock.toml",
        "interlock-accepted.toml",
        "interlock-regressions.toml",
    ] {
        let _ = std::fs::remove_file(copy.0.join(file));
    }
    copy
}

fn explore(copy: &Scratch, command: &str, arguments: &[&str]) -> Run {
    let words = [&[command, "--explore", "--locked"], arguments].concat();
    interlock_with(&copy.0, &[("CARGO_TARGET_DIR", &scratch("target"))], &words)
}

fn test(copy: &Scratch, arguments: &[&str]) -> Run {
    explore(copy, "test", &[&["--lib"], arguments].concat())
}

fn program(line: &str) -> Run {
    explore(&copy(), "run", &Vec::from_iter(line.split_whitespace()))
}

fn failures(run: &Run) -> Vec<Value> {
    lines(&run.out)
        .into_iter()
        .filter(|line| line["outcome"] == "failed")
        .collect()
}

#[test]
fn a_program_gets_its_arguments_a_story_and_a_replay() {
    program("--executions=777 2").assert_exit(0, "program book-seats ... ok (777 executions)");
    let copy = copy();
    explore(&copy, "run", &["1"])
        .assert_exit(1, "too early")
        .assert_exit(1, " -- 1\n");
    explore(&copy, "run", &["--replay", "book-seats", "--", "1"])
        .assert_exit(1, "subtract with overflow");
    explore(&copy, "run", &["--replay", "book-seats", "--", "2"])
        .assert_exit(2, "give the same arguments");
}

#[test]
fn each_ending_of_a_program_is_told_with_its_race() {
    for (ending, message) in [
        ("error", "`main` returned an error: \"lost\""),
        ("exit", "exited with code 3"),
        ("abort", "died of an abort"),
        ("worker", "lost (examples/endings.rs"),
        ("loop", "lost (examples/endings.rs"),
    ] {
        program(&format!("--example endings {ending} racy"))
            .assert_exit(1, message)
            .assert_exit(1, "too early");
    }
    program("--example endings caught racy").assert_exit(0, "ok (");
    program("--example endings --executions 20 loop")
        .assert_exit(4, "no failure in 20 partial runs");
}

#[test]
fn a_server_that_waits_is_told_from_one_that_hangs() {
    for (kind, state) in [
        ("threads", "waits for clients"),
        ("tasks", "waits for clients"),
        ("timers", "runs its timers"),
    ] {
        program(&format!("--bin server --executions 40 {kind}")).assert_exit(4, state);
        program(&format!("--bin server {kind} racy")).assert_exit(1, "a notification on `WARMED`");
    }
}

#[test]
fn a_program_runs_in_the_current_directory_whose_files_come_back() {
    let copy = copy();
    copy.write("examples/notes.txt", "mine");
    let words = ["run", "--explore", "--example=endings", "file", "racy"];
    interlock_with(
        &copy.0.join("examples"),
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        &words,
    )
    .assert_exit(1, "lost (");
    assert_eq!(copy.read("examples/notes.txt"), "mine");
}

#[test]
fn a_wrong_command_names_the_right_one() {
    explore(&copy(), "test", &["--bin=book-seats"])
        .assert_exit(5, "cargo interlock run --explore --bin=book-seats");
    program("--bin *").assert_exit(2, "choose one of `--bin=book-seats`, `--bin=server`");
}

#[test]
fn a_pair_fails_with_what_it_shares_and_replays() {
    let copy = copy();
    let failed = failures(&test(&copy, &["meet::", "--format=json"]));
    let told = failed.iter().map(|pair| {
        let story = &pair["failure"]["story"];
        let last = story["steps"].as_array().unwrap().last().unwrap();
        let victim = &story["actors"][last["actor"].as_u64().unwrap() as usize]["name"];
        (
            victim.as_str().unwrap(),
            pair["shared"][0].as_str().unwrap(),
        )
    });
    assert_eq!(
        Vec::from_iter(told),
        [
            ("directory_has_manifest", "the current directory"),
            ("events_are_counted", "the static `EVENTS`"),
            ("file_of_second_sale", "the file `$TMPDIR/receipt-{pid}`"),
            ("lazy_limit_is_zero", "the static `LIMIT`"),
            ("name_is_set_twice", "the static `NAME`"),
            ("variable_is_unset", "the environment variable `SHOP_MODE`"),
        ]
    );
    let token = failed[1]["replay"].as_str().unwrap();
    test(&copy, &["--replay", token])
        .assert_exit(1, token)
        .assert_exit(
            1,
            "-- --exact meet::events_are_cleared meet::events_are_counted",
        );
}

#[test]
fn tests_that_take_turns_pass_and_a_common_set_up_makes_no_pair() {
    for (filter, n_pairs) in [("own_lock", 1), ("serial", 1), ("set_up", 0)] {
        test(&copy(), &[filter, "--format=json"]).assert_exit(
            0,
            &format!(r#""explored_pairs":{n_pairs},"untried_pairs":0"#),
        );
    }
    test(&copy(), &["--nextest", "meet::events"]).assert_exit(0, "0 failed");
}

#[test]
fn two_tests_that_create_one_folder_are_a_pair() {
    let package = Scratch::with_warm_target("explore-one-folder");
    package.package(
        r#"#[test] fn first() { std::fs::create_dir("out").unwrap(); }
        #[test] fn second() { std::fs::create_dir("out").unwrap(); }"#,
    );
    package
        .run(&["test", "--explore"])
        .assert_exit(1, "AlreadyExists");
}

#[test]
fn two_tests_that_share_a_file_are_a_pair_wherever_it_is() {
    let package = Scratch::with_warm_target("explore-shared-places");
    let outside = Scratch::new("explore-outside-of-pair");
    let shell = |script: &str| format!("run({script:?})");
    let twice = |code: String| [code.clone(), code];
    let settings = outside.0.join("settings");
    let cases = [
        ("temporary", twice(shell("mkdir $TMPDIR/work"))),
        ("target", twice(r#"run(concat!("mkdir ", env!("CARGO_TARGET_TMPDIR"), "/work"))"#.to_owned())),
        ("outside", ["touch", "! cat"].map(|verb| shell(&format!("{verb} {}", settings.display())))),
        ("absent", ["touch store", "test ! -e store"].map(shell)),
        ("socket", twice(r#"std::os::unix::net::UnixListener::bind(std::env::temp_dir().join("s")).unwrap()"#.to_owned())),
    ];
    package.package("");
    for (name, [first, second]) in &cases {
        let tests = format!(
            r#"#[allow(unused)] fn run(script: &str) {{
                assert!(std::process::Command::new("sh").args(["-c", script]).status().unwrap().success());
            }}
            #[test] fn {name}_1() {{ {first}; }}
            #[test] fn {name}_2() {{ {second}; }}"#
        );
        package.write(&format!("tests/{name}.rs"), tests);
    }
    for (name, _) in &cases {
        let run = package.run(&["test", "--explore", "--executions=20", "--test", name]);
        run.assert_exit(1, &format!("pair {name}_1 + {name}_2"));
    }
}

#[test]
fn a_test_that_repoints_a_link_is_paired_with_those_that_go_through_it() {
    let package = Scratch::with_warm_target("explore-shared-link");
    package.package("").write("v1/data", "");
    std::os::unix::fs::symlink("v1", package.0.join("current")).unwrap();
    for look in ["read", "canonicalize"] {
        let tests = format!(
            r#"fn point_at(folder: &str) {{
                std::os::unix::fs::symlink(folder, "next").unwrap();
                std::fs::rename("next", "current").unwrap();
            }}
            #[test] fn switches() {{
                point_at("v2");
                std::thread::sleep(std::time::Duration::from_millis(20));
                point_at("v1");
            }}
            #[test] fn uses() {{ std::fs::{look}("current/data").unwrap(); }}"#
        );
        package.write(&format!("tests/{look}.rs"), tests);
        let run = package.run(&["test", "--explore", "--executions=20", "--test", look]);
        run.assert_exit(1, "pair switches + uses");
    }
}

#[test]
fn a_log_that_all_tests_share_does_not_use_up_the_pairs() {
    let package = Scratch::with_warm_target("explore-common-log");
    let mut tests = r#"fn run(script: &str) {
            let script = format!("echo >> app.log; {script}");
            assert!(std::process::Command::new("sh").args(["-c", &script]).output().unwrap().status.success());
        }
        #[test] fn with_folder_1() { run("mkdir work") }
        #[test] fn with_folder_2() { run("mkdir work") }"#.to_owned();
    tests.extend((0..6).map(|n| format!("#[test] fn plain_{n}() {{ run(\"\") }}")));
    package
        .package(&tests)
        .run(&["test", "--explore", "--executions=4", "--pairs=1"])
        .assert_exit(1, "pair with_folder_1 + with_folder_2")
        .assert_exit(1, "the file `work` and the file `app.log`");
}

#[test]
fn a_serial_test_meets_what_the_earlier_ones_have_left() {
    let package = Scratch::with_warm_target("explore-serial");
    package.package(
        r#"fn path() -> std::path::PathBuf { std::env::temp_dir().join("app.db") }
        fn print_row() { std::io::Write::write_all(&mut std::io::stdout(), b"[row]").unwrap() }
        #[test] fn a_saves() { std::process::Command::new("touch").arg(path()).status().unwrap(); }
        #[test] fn b_clears() { let _ = std::fs::remove_file(path()); }
        #[test] fn fails() { print_row(); assert!(!path().exists()); }
        #[test] fn finds_nothing() { assert!(!path().exists()); }
        #[test] fn crashes() { if path().exists() { std::process::abort() } }
        #[test] fn hangs() { while path().exists() { std::thread::park() } }
        #[test] fn z_passes() {}
        #[test] #[ignore] fn takes_no_time() {
            let start = std::time::Instant::now();
            std::hint::black_box(vec![1_u8; 100_000_000]);
            assert!(start.elapsed().as_micros() < 500);
        }
        #[test] #[ignore] fn c_sleeps() { std::thread::sleep(std::time::Duration::from_secs(3600)) }"#,
    );
    let explore = |options: &str, harness: &str| {
        let line = format!("test --explore {options} -- {harness}");
        package.run(&Vec::from_iter(line.split_whitespace()))
    };
    explore("", "--test-threads=1").assert_exit(0, "7 passed");
    for (options, victim) in [("", "fails"), ("", "crashes"), ("--hang-after=3s", "hangs")] {
        explore(
            options,
            &format!("--test-threads=1 a_saves {victim} z_passes"),
        )
        .assert_exit(
            4,
            &format!("{victim} ... not explored (it passes by itself"),
        )
        .assert_exit(4, "z_passes ... ok");
    }
    let with_sleep = "--test-threads=1 --include-ignored a_saves c_sleeps finds_nothing";
    explore("--hang-after=3s", with_sleep)
        .assert_exit(4, "finds_nothing ... not explored")
        .assert_exit(4, "c_sleeps ... ok")
        .assert_exit(4, "`c_sleeps` fails or takes too long on the real clock");

    // Its own plain run would show this failure first.
    package.write("interlock.toml", "stress-loop = false");
    explore(
        "",
        "--test-threads=1 --include-ignored takes_no_time z_passes",
    )
    .assert_exit(4, "fails in the build of `cargo test`");

    package.write(".cargo/config.toml", "env.RUST_TEST_THREADS = '1'");
    explore("", "a_saves fails").assert_exit(4, "fails ... not explored");
    explore("--nextest a_saves fails", "").assert_exit(0, "2 passed");
}

#[test]
fn pairs_can_be_limited_turned_off_and_accepted() {
    test(&copy(), &["meet::", "--pairs=1"])
        .assert_exit(1, "5 pairs of tests with")
        .assert_exit(1, " tried; 5 pairs left; finished");
    let copy = copy();
    test(&copy, &["events", "--", "--test-threads=1"]).assert_exit(0, "2 passed");
    copy.write("interlock.toml", "pairs = 0");
    test(&copy, &["events"]).assert_exit(0, "2 passed");
    copy.write("interlock.toml", "");
    test(&copy, &["events", "--accept"]).assert_exit(0, "1 accepted");
    test(&copy, &["events", "--seed=1"]).assert_exit(0, "1 accepted");
}

#[test]
fn no_pair_is_lost_between_shards() {
    let runs = ["--shard=0/3", "--shard=1/3", "--shard=2/3"]
        .map(|shard| test(&copy(), &["meet::", shard, "--format=json"]));
    let names = runs
        .iter()
        .flat_map(failures)
        .map(|pair| pair["path"].to_string());
    assert_eq!(std::collections::BTreeSet::from_iter(names).len(), 6);
}

#[test]
fn a_seed_from_the_clock_varies_and_replays() {
    let copy = copy();
    let run = test(&copy, &["chance::", "--format=json"]);
    run.assert_exit(1, "correct_seed ... ok (200 executions)")
        .assert_exit(1, "correct_stopwatch ... ok (not concurrent)");
    let failed = failures(&run);
    assert_eq!(failed.len(), 2);
    for token in failed.iter().map(|line| line["replay"].as_str().unwrap()) {
        test(&copy, &["--replay", token])
            .assert_exit(1, token)
            .assert_exit(1, "from the clock");
    }
}
