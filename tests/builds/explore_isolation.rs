//! Tests that ports, files and processes outside a test decide no verdict.

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use serde_json::Value;

use super::harness::{Scratch, interlock_with};
use super::lasting_file::lasting_file;
use super::support::recipe::bash;

/// The results of a run, by the paths of the tests.
type Results = BTreeMap<String, Value>;

/// The files that exist before a run.
const USERS_FILES: [&str; 7] = [
    "precious",
    "hidden",
    "original",
    "settings",
    "counter",
    "tally",
    "store/old",
];

/// The checks share one build, and must not run at once.
#[test]
fn only_its_schedule_makes_a_test_fail() {
    let source = include_str!("../../fixtures/isolation/src/lib.rs");
    let scratch = Scratch::new("explore-isolation");
    scratch.package(&source.replace("127.0.0.1:18473", &free_address().to_string()));
    scratch.write("lock", "");
    for name in USERS_FILES {
        scratch.write(name, "x");
    }
    let _lasting = ["meeting", "seen", "server", "names", "began", "unlucky"]
        .map(|name| lasting_file(&scratch.0.join(name)));

    check_collisions(&scratch);
    check_failure_beside_another_test(&scratch);
    check_leftovers(&scratch);
    check_users_files(&scratch);
    check_causes(&scratch);
    check_backup(&scratch);
    check_random_numbers(&scratch);
    check_programs(&scratch);
    check_optimised_profile(&scratch);
}

fn check_collisions(scratch: &Scratch) {
    let alone = explore(scratch, "shared::", 1);
    let together = explore(scratch, "shared::", 6);
    assert_eq!(together.len(), 6, "{together:?}");
    for (path, result) in &together {
        check(&together, path, "ok", "");
        assert_eq!(result["whole_executions"], alone[path]["whole_executions"]);
        // Claims stop a test before it fails.
        assert!(!result.to_string().contains("failed only"), "{result}");
    }
    for budget in ["--suite-budget=300s", "--schedules=10"] {
        scratch
            .run(&["model", "run", "--overlay", "-j2", "shared::port", budget])
            .assert_exit(0, "sampled");
    }
}

fn check_failure_beside_another_test(scratch: &Scratch) {
    let results = explore(scratch, "unclaimed::", 2);
    check(
        &results,
        "unclaimed::reader",
        "not-repeatable",
        "failed while other tests ran",
    );
    check(&results, "unclaimed::writer", "ok", "");
}

fn check_leftovers(scratch: &Scratch) {
    let results = explore(scratch, "leftovers::", 2);
    check(&results, "leftovers::never_cleans_up", "ok", "");
    check(&results, "leftovers::writes_from_a_small_stack", "ok", "");
    check(&results, "leftovers::leaves_a_process", "ok", "");
    check(
        &results,
        "leftovers::fails_before_its_clean_up",
        "failed",
        "an update is lost",
    );
    scratch
        .run(&[
            "test",
            "--explore",
            "endless",
            "--time-limit=1s",
            "--steps=9000000000",
        ])
        .assert_exit(4, "--time-limit 1s");
    assert_eq!(scratch.0.join("store").read_dir().unwrap().count(), 1);
    assert_eq!(scratch.read("store/old"), "x");
}

fn check_users_files(scratch: &Scratch) {
    // Only the first command has updates, and these need all of its tests to pass.
    let mut results = explore(
        scratch,
        "older::keeps older::replaces wears_out --skip=server",
        2,
    );
    results.extend(explore(
        scratch,
        "older::shares older::restores older::fails wears_out_a_server",
        2,
    ));
    assert_eq!(scratch.read("backup"), "x");
    assert_eq!(scratch.read("settings"), "new");
    assert!(!scratch.0.join("mixed").exists());
    assert_eq!(scratch.read("precious"), "x");
    assert_eq!(scratch.read("hidden"), "x");
    check(
        &results,
        "older::fails_with_a_file_set_aside",
        "failed",
        "an update is lost",
    );
    check(&results, "older::wears_out", "ok", "");
    assert_eq!(scratch.read("counter"), "xx");
    check(&results, "older::wears_out_through_a_program", "ok", "");
    assert_eq!(scratch.read("tally"), "xx");
    check(&results, "older::wears_out_a_server", "not-repeatable", "");
}

fn check_causes(scratch: &Scratch) {
    let results = explore(scratch, "causes::", 2);
    check(
        &results,
        "causes::broken",
        "failed",
        "plain `cargo test` should show it",
    );
    check(
        &results,
        "causes::needs_the_set_up",
        "depends-on-other-tests",
        "its own set-up",
    );
    check(
        &results,
        "causes::notices_the_scheduler",
        "fails-only-when-scheduled",
        "none of 32 schedules",
    );
    check(
        &results,
        "causes::lacks_a_join",
        "failed",
        "the worker is late",
    );
    check(
        &results,
        "causes::measures_its_work",
        "fails-only-when-scheduled",
        "its clock is virtual",
    );
    assert!(!scratch.0.join("store/broken").exists());
}

fn check_backup(scratch: &Scratch) {
    let temporary = scratch.0.join("tmp");
    std::fs::create_dir(&temporary).unwrap();
    scratch.write("ledger", "x");
    let arguments = ["test", "--explore", "with_a_backup"];
    interlock_with(&scratch.0, &[("TMPDIR", &temporary)], &arguments)
        .assert_exit(1, "an update is lost");

    assert_eq!(scratch.read("ledger"), "x");
    assert_eq!(temporary.read_dir().unwrap().count(), 0);
}

fn check_random_numbers(scratch: &Scratch) {
    for _ in 0..2 {
        let results = explore(scratch, "random::", 2);
        check(&results, "random::name_alone", "ok", "");
        check(&results, "random::name_beside_a_thread", "ok", "");
        for path in ["random::name_and_a_race", "random::number_that_fails"] {
            check(&results, path, "failed", "the real failure");
            let token = results[path]["replay"].as_str().unwrap();
            scratch
                .run(&["test", "--explore", "--replay", token])
                .assert_exit(1, "the real failure");
        }
    }
}

fn check_optimised_profile(scratch: &Scratch) {
    let manifest = scratch.read("Cargo.toml");
    scratch.write("Cargo.toml", manifest + "[profile.dev]\nopt-level = 1\n");
    scratch.write(
        "tests/optimised.rs",
        r#"
        struct Table([u64; 60_000]);
        fn empty() -> Table { Table([0; 60_000]) }
        fn boxed() -> Option<Box<Table>> { Some(empty()).map(Box::new) }
        #[test]
        fn large_value() { std::thread::spawn(|| boxed().unwrap().0[0]).join().unwrap(); }
        fn down(n: u64) -> u64 { if n == 0 { 0 } else { down(n - 1) } }
        #[test]
        fn tail_calls() { assert_eq!(down(std::hint::black_box(2_000_000)), 0); }
        "#,
    );
    scratch
        .run(&["test", "--explore", "--test=optimised", "--executions=6"])
        .assert_exit(4, "test large_value ... ok")
        .assert_exit(
            4,
            "tail_calls ... not explored (it passes only with its profile's optimisation)",
        );
}

/// Starts a server that keeps one text. It answers each connection with that, and stores what it was sent.
fn register(text: &str) -> SocketAddr {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    let mut text = text.to_owned();
    drop(std::thread::spawn(move || {
        for mut client in server.incoming().map(Result::unwrap) {
            let sent = std::io::read_to_string(&client).unwrap();
            // Tests that do not take turns now overlap.
            std::thread::sleep(Duration::from_millis(20));
            client
                .write_all(std::mem::replace(&mut text, sent).as_bytes())
                .unwrap();
        }
    }));
    address
}

const CLIENT: &str = r#"
    use std::{io::Write, net::*};
    static TURN: std::sync::Mutex<()> = std::sync::Mutex::new(());
    fn swap(address: &str, text: &str) -> String {
        let mut server = TcpStream::connect(address).unwrap();
        server.write_all(text.as_bytes()).unwrap();
        server.shutdown(Shutdown::Write).unwrap();
        std::io::read_to_string(server).unwrap()
    }
    fn shell(script: &str) -> bool {
        std::process::Command::new("sh").args(["-c", script]).status().unwrap().success()
    }
"#;

#[test]
fn tests_that_use_servers_take_turns_and_reach_their_clean_up() {
    let (first, second) = (register("mine"), register("mine"));
    let scratch = Scratch::with_warm_target("explore-shared-servers");
    scratch.package(&format!(
        r#"{CLIENT}
        fn borrow(addresses: [&str; 2]) {{
            let _turn = TURN.lock();
            addresses.map(|it| assert_eq!(swap(it, "lent"), "mine"));
            addresses.map(|it| assert_eq!(swap(it, "mine"), "lent"));
        }}
        #[test] fn forwards() {{ borrow(["{first}", "{second}"]) }}
        #[test] fn backwards() {{ borrow(["{second}", "{first}"]) }}"#
    ));
    let results = explore(&scratch, "wards", 2);
    check(&results, "forwards", "ok", "");
    check(&results, "backwards", "ok", "");
    let is_apart = |test: &Value| test["not_varied"].to_string().contains("ran-alone");
    assert_eq!(results.values().filter(|it| is_apart(it)).count(), 1);
}

#[test]
fn a_failure_before_a_collision_is_not_forgotten() {
    let free = free_address();
    let scratch = Scratch::with_warm_target("explore-failure-before-collision");
    let _lasting = ["bound", "visited", "left"].map(|name| lasting_file(&scratch.0.join(name)));
    scratch.package(&format!(
        r#"{CLIENT}
        #[test] fn the_owner() {{
            let _port = TcpListener::bind("{free}").unwrap();
            shell("echo >> bound; until [ -s left ]; do sleep 0.01; done; sleep 1");
        }}
        #[test] fn the_visitor() {{
            shell("until [ -s bound ]; do sleep 0.01; done");
            assert!(shell("[ -s visited ] || {{ echo >> visited; false; }}"));
            shell("echo >> left");
            TcpListener::bind("{free}").unwrap();
        }}"#
    ));
    let results = explore(&scratch, "the_", 2);
    check(&results, "the_visitor", "not-repeatable", "uses port");
}

#[test]
fn a_taken_port_stops_no_test_before_its_clean_up_at_a_server() {
    let (server, free) = (register("mine"), free_address());
    let scratch = Scratch::with_warm_target("explore-port-beside-server");
    let _lasting = ["bound", "began"].map(|name| lasting_file(&scratch.0.join(name)));
    scratch.package(&format!(
        r#"{CLIENT}
        #[test] fn the_owner() {{
            let _port = TcpListener::bind("{free}").unwrap();
            shell("echo >> bound; until [ -s began ]; do sleep 0.01; done; sleep 1");
        }}
        #[test] fn the_borrower() {{
            shell("until [ -s bound ]; do sleep 0.01; done; echo >> began");
            assert_eq!(swap("{server}", "lent"), "mine");
            TcpListener::bind("{free}").unwrap();
            swap("{server}", "mine");
        }}"#
    ));
    let results = explore(&scratch, "the_", 2);
    check(&results, "the_borrower", "ok", "uses a server");
}

#[test]
fn a_pair_that_fails_and_leaves_something_at_a_server_is_not_ok() {
    let (first, second) = (register("clean"), register("clean"));
    let scratch = Scratch::with_warm_target("explore-pair-leaves-a-row");
    scratch.package(&format!(
        r#"{CLIENT}
        static MODE: std::sync::Mutex<u8> = std::sync::Mutex::new(0);
        fn keeps(mode: u8, server: &str) {{
            *MODE.lock().unwrap() = mode;
            assert_eq!(swap(server, "dirty"), "clean");
            assert_eq!(*MODE.lock().unwrap(), mode);
            swap(server, "clean");
        }}
        #[test] fn one() {{ keeps(1, "{first}") }}
        #[test] fn other() {{ keeps(2, "{second}") }}"#
    ));
    (scratch.run(&["test", "--explore"])).assert_exit(4, "other ... not explored");
}

#[test]
fn two_tests_that_race_only_at_a_server_fail_as_a_pair() {
    let server = register("");
    let scratch = Scratch::with_warm_target("explore-race-at-a-server");
    scratch.package(&format!(
        r#"{CLIENT}
        fn keeps(text: &str) {{
            swap("{server}", text);
            assert_eq!(swap("{server}", ""), text);
        }}
        #[test] fn careless_one() {{ keeps("one") }}
        #[test] fn careless_other() {{ keeps("other") }}
        #[test] fn locked_one() {{ let _turn = TURN.lock(); keeps("one") }}
        #[test] fn locked_other() {{ let _turn = TURN.lock(); keeps("other") }}"#
    ));
    let shared = format!("they share the server at localhost:{}", server.port());
    (scratch.run(&["test", "--explore", "careless"])).assert_exit(1, &shared);
    (scratch.run(&["test", "--explore", "locked"])).assert_exit(0, "1 pair tried");
}

#[test]
fn an_accepted_race_excuses_no_failure_of_the_run_that_selects_its_test() {
    let server = register("used");
    let scratch = Scratch::with_warm_target("explore-accepted-and-selected");
    let source = format!(
        r#"{CLIENT}
        #[test] fn counts() {{
            assert_eq!(swap("{server}", "used"), "used");
            std::thread::scope(|scope| {{
                scope.spawn(|| drop(TURN.lock()));
                TURN.try_lock().map(drop).unwrap();
            }});
        }}"#
    );
    scratch.package(&source);
    (scratch.run(&["test", "--explore", "--executions=30", "--accept"]))
        .assert_exit(0, "accepted (fails)");
    scratch.commit();
    scratch.package(&source.replace("counts() {", "counts() { drop(String::new());"));
    let since = || scratch.run(&["test", "--explore", "--executions=30", "--since=HEAD"]);
    since().assert_exit(0, "1 accepted");
    let mut client = std::net::TcpStream::connect(server).unwrap();
    client.write_all(b"fresh").unwrap();
    client.shutdown(std::net::Shutdown::Write).unwrap();
    std::io::read_to_string(client).unwrap();
    since().assert_exit(4, "in the run that selected it");
}

#[test]
fn a_test_that_expects_a_closed_port_never_meets_its_owner() {
    let free = free_address();
    let scratch = Scratch::with_warm_target("explore-closed-port");
    let _lasting = ["refused", "began"].map(|name| lasting_file(&scratch.0.join(name)));
    scratch.package(&format!(
        r#"{CLIENT}
        #[test] fn the_client() {{
            TcpStream::connect("{free}").unwrap_err();
            shell("echo >> refused; until [ -s began ]; do sleep 0.01; done; sleep 1");
        }}
        #[test] fn the_owner() {{
            shell("until [ -s refused ]; do sleep 0.01; done; echo >> began");
            TcpListener::bind("{free}").unwrap();
        }}"#
    ));
    let results = explore(&scratch, "the_", 2);
    check(&results, "the_owner", "ok", "uses port");
}

#[test]
fn a_retry_that_passes_does_not_excuse_what_a_fresh_server_has_shown() {
    let (polled, serial) = (register("fresh"), register("fresh"));
    let scratch = Scratch::with_warm_target("explore-fresh-server");
    scratch.package(&format!(
        r#"{CLIENT}
        #[test] fn polls() {{
            let is_stuck = std::sync::Mutex::new(swap("{polled}", "used") == "fresh");
            while *is_stuck.lock().unwrap() {{ std::thread::sleep(std::time::Duration::from_millis(10)) }}
        }}
        #[test] fn serial() {{
            let before = swap("{serial}", "used");
            if before == "fresh" {{ swap("{serial}", "half"); }}
            assert_eq!(before, "used");
        }}
        #[test] fn serial_too() {{}}"#
    ));
    check(
        &explore(&scratch, "polls", 2),
        "polls",
        "not-repeatable",
        "",
    );
    let results = explore(&scratch, "serial", 1);
    check(
        &results,
        "serial",
        "other",
        "failed twice without the scheduler",
    );
}

fn free_address() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.local_addr().unwrap()
}

#[test]
fn a_plain_run_that_nothing_can_wake_is_not_waited_for() {
    let source = "#[test] fn parks() { std::thread::spawn(std::thread::park).join().unwrap() }";
    Scratch::new("explore-standstill")
        .package(source)
        .run(&["test", "--explore", "--hang-after=60m", "--time-limit=2m"])
        .assert_exit(1, "without the scheduler the test got stuck too");
}

fn check_programs(scratch: &Scratch) {
    scratch.write("examples/tour.rs", "fn main() {}");
    scratch.write("src/main.rs", "fn main() {}");
    scratch.write(
        "tests/programs.rs",
        r#"
        #[test]
        fn built() { std::process::Command::new("target/debug/sample").status().unwrap(); }
        #[test]
        fn absent() { std::process::Command::new("target/debug/other").status().unwrap(); }
        #[test]
        fn example() {
            let path = std::env::current_exe().unwrap().ancestors().nth(5).unwrap().join("examples/tour");
            std::process::Command::new(path).status().unwrap();
        }
        "#,
    );
    let target = scratch.0.join("target");
    scratch.write("tests/quiet.rs", "#[test] fn starts_nothing() {}");
    let arguments = ["test", "--explore", "--test=quiet"];
    interlock_with(&scratch.0, &[("CARGO_TARGET_DIR", &target)], &arguments)
        .assert_exit(0, "1 passed");
    assert!(!target.join("debug/sample").exists());

    // Like cargo, the tool builds no example for `--test`.
    bash(scratch, "cargo build --example=tour --target-dir=target").assert_exit(0, "");
    let arguments = ["test", "--explore", "--test=programs"];
    let run = interlock_with(&scratch.0, &[("CARGO_TARGET_DIR", &target)], &arguments);
    run.assert_exit(1, "test built ... ok");
    run.assert_exit(1, "test absent ... FAILED");
    run.assert_exit(
        1,
        "test example ... not explored (it passes only in the build",
    );
}

fn explore(scratch: &Scratch, filter: &str, n_jobs: usize) -> Results {
    let line =
        format!("test --explore --executions=20 --format=json -- --test-threads={n_jobs} {filter}");
    let run = scratch.run(&Vec::from_iter(line.split(' ')));
    let mut results = Results::new();
    for line in run.out.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        if let Some(path) = line["path"].as_str() {
            results.insert(path.to_owned(), line.clone());
        }
    }
    assert!(!results.is_empty(), "{}{}", run.out, run.err);
    results
}

/// Checks a test's outcome, or the reason why it is not explored, and a text in its result.
#[track_caller]
fn check(results: &Results, path: &str, expected: &str, text: &str) {
    let result = &results[path];
    let outcome = result["not_explored"]
        .as_str()
        .or(result["outcome"].as_str());
    assert_eq!(outcome, Some(expected), "{result}");
    assert!(result.to_string().contains(text), "{result}");
}

#[test]
fn one_pass_in_the_ordinary_build_does_not_excuse_a_failure() {
    // The server lets only the first run of the ordinary build pass.
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = server.local_addr().unwrap();
    drop(std::thread::spawn(move || {
        std::io::Write::write_all(&mut server.accept().unwrap().0, b"yes").unwrap();
        server.incoming().for_each(drop);
    }));
    let scratch = Scratch::with_warm_target("explore-flaky-in-real-time");
    scratch.package(&format!(
        r#"#[test] fn is_flaky() {{
            assert!(!std::env::current_exe().unwrap().to_str().unwrap().contains("instrumented-"));
            let server = std::net::TcpStream::connect("{address}").unwrap();
            assert_eq!(std::io::read_to_string(server).unwrap(), "yes");
        }}"#
    ));
    (scratch.run(&["test", "--explore"])).assert_exit(1, "test is_flaky ... FAILED");
}
