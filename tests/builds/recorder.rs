//! Tests `cargo interlock test`, `run` and `build` on real threads and libraries.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use super::harness::{Run, Scratch, interlock_with, root};
use super::model_command::scratch;
use super::support::recipe::bash;

/// A program that takes two locks in both orders, and hangs if it is told to.
const PROGRAM: &str = r#"use std::sync::Mutex;
static A: Mutex<()> = Mutex::new(());
static B: Mutex<()> = Mutex::new(());
fn main() {
    let 其他 = std::thread::spawn(|| drop((A.lock(), B.lock())));
    while !其他.is_finished() {}
    let _both = (B.lock(), A.lock());
    println!("{:?} {:?}", option_env!("WRAPPED"), ["RUN", "SET"].map(std::env::var));
    if std::env::args().any(|own| own == "hang") { drop(A.lock()) }
}
"#;

fn interlock(folder: &std::path::Path, line: &str) -> Run {
    interlock_with(
        folder,
        &[("CARGO_TARGET_DIR", &scratch("target"))],
        &Vec::from_iter(line.split('|')),
    )
}

/// Runs the fixture's tests that match a filter, with a record of their own.
fn test(filter: &str, options: &str) -> Run {
    let record = Scratch::new(&format!("record-{filter}"));
    let line = format!(
        "test|--locked|--format=short|{filter}|--record|{}{options}",
        record.0.display()
    );
    let run = interlock(&root().join("fixtures/recorded"), &line);
    assert!(!run.out.contains("are not recorded"), "{}", run.out);
    run
}

/// Writes the program with tabs, which rustc and the analyser count differently.
fn program(name: &str) -> Scratch {
    let package = Scratch::new(name);
    let manifest = format!("[package]\nname = '{name}'\nedition = '2021'\n[workspace]\n");
    package
        .write("Cargo.toml", manifest)
        .write("src/main.rs", PROGRAM.replace("    ", "\t"));
    package
}

#[test]
fn passing_tests_predict_the_marked_bugs() {
    let source = std::fs::read_to_string(root().join("fixtures/recorded/src/lib.rs")).unwrap();
    let marked = source.lines().zip(1..).filter_map(|(line, number)| {
        Some(format!(
            "{number} {}]",
            line.split_once("//~ ")?.1.replace(' ', "[")
        ))
    });
    let run = test("bug_", "|--tests");
    let found = run.out.lines().filter_map(|line| {
        let parts = Vec::from_iter(line.strip_prefix("src/lib.rs:")?.split(':'));
        Some([parts[0], parts[2]].concat())
    });

    run.assert_exit(1, "6 passed");
    assert_eq!(BTreeSet::from_iter(found), BTreeSet::from_iter(marked));
}

#[test]
fn their_correct_twins_have_no_finding() {
    test("fine_", "|--tests|--fail-on=note").assert_exit(0, "6 passed");
}

#[test]
fn two_tests_with_one_order_each_make_a_cycle() {
    test("half_", "|--tests").assert_exit(0, "warn[lock-order-inversion]");
    test("half_back", "|--tests").assert_exit(0, "nothing found");
}

#[test]
fn doctests_link_the_recorded_library() {
    test("--doc", "").assert_exit(0, "1 passed");
}

#[test]
fn a_cycle_of_waits_fails_the_test_and_proves_a_finding() {
    for (name, lint, text) in [
        (
            "stuck_two",
            "lock-order-inversion",
            "waits.rs:18:40 for `waits::stuck_two_threads::a`",
        ),
        (
            "stuck_read",
            "recursive-read",
            "behind the write of thread 2 (spawned at tests/waits.rs:27:15)",
        ),
        (
            "stuck_init",
            "reentrant-init",
            "which it has held since tests/waits.rs:37",
        ),
        (
            "stuck_join",
            "wait-cycle",
            "waits at tests/waits.rs:44:58 for the end of task",
        ),
        ("cycle_just_before", "wait-cycle", "for the end of thread"),
        ("stuck_scope", "wait-cycle", "for the end of thread 2"),
        ("stuck_only", "guard-across-await", "blocks its only thread"),
    ] {
        let run = test(name, "|--tests|--hang-after=20s");
        run.assert_exit(1, text)
            .assert_exit(1, &format!("deny[{lint}]: proven"));
    }
}

#[test]
fn the_text_of_an_error_is_not_worth_a_hang() {
    test("error_whose_debug", "|--tests|--hang-after=20s")
        .assert_exit(0, "error_whose_debug_locks ... ok");
    test("error_text_beside", "|--tests|--hang-after=1s").assert_exit(1, "setting 7 is wrong");
}

#[test]
fn a_hang_lists_every_wait_and_unread_task() {
    let run = test("idle", "|--tests|--hang-after=1s");
    for text in [
        "waits.rs:65:20 for a message from the channel made at tests/waits.rs:63:34",
        "its only known sender is the waiter itself, at tests/waits.rs:64:12",
        "waits.rs:58:36 for a message",
        "waits.rs:60:34 for room in the channel made at tests/waits.rs:59:32, which is full",
        "waits.rs:61:64 for a notification",
        "(spawned at tests/waits.rs:62:18) has ended\n    its handle has not been read",
    ] {
        run.assert_exit(1, text);
    }
    test("full_queue_of_std", "|--tests|--hang-after=1s").assert_exit(1, "for room in the channel");
}

#[test]
fn a_hang_says_what_became_of_those_who_could_have_ended_it() {
    let run = test("abandoned", "|--tests|--hang-after=1s");
    for text in [
        "receiver is thread 3 (spawned at tests/waits.rs:147:5), at tests/waits.rs:147:32, which returned an `Err`",
        "its error: \"bad job 7\"",
        "the channel is open, so a receiver is still kept",
        "its `fs::read` of \"no-such-file\" at tests/waits.rs:149:48 failed: No such file",
        "| gives up: true",
        "notifier is thread `abandoned_by_workers`, at tests/waits.rs:152:12",
        "it has forgotten a permit at tests/waits.rs:161:38",
        "its timeout at tests/waits.rs:156:65 elapsed",
        "157 | borrow(&permits).await;",
    ] {
        run.assert_exit(1, text);
    }
}

#[test]
fn a_test_without_a_recorded_wait_is_ended_unless_it_computes() {
    test("unrecorded", "|--tests|--hang-after=1s|--|--test-threads=1")
        .assert_exit(1, "unrecorded_computation ... ok")
        .assert_exit(1, "thread `unrecorded_socket` is in no recorded wait")
        .assert_exit(1, "| socket.recv(&mut [0]).unwrap();")
        .assert_exit(1, "| listening");
}

#[test]
fn a_hang_is_explained_without_unstable_features() {
    let package = program("recorded-stable");
    package.write(
        "src/main.rs",
        r#"#[test]
fn waits() {
    let mut child = std::process::Command::new(std::env::current_exe().unwrap());
    assert!(child.arg("locks").env_clear().status().unwrap().success());
    let (_sender, receiver) = std::sync::mpsc::channel::<()>();
    std::thread::spawn(|| std::fs::File::open("no-such-file"));
    receiver.recv().unwrap();
}
#[test]
fn locks() { drop(std::sync::Mutex::new(()).lock()) }
"#,
    );
    let target = package.0.join("target");
    let variables = [
        ("RUSTC_BOOTSTRAP", std::path::Path::new("-1")),
        ("CARGO_TARGET_DIR", &target),
    ];
    interlock_with(
        &package.0,
        &variables,
        &["test", "--hang-after=1s", "waits"],
    )
    .assert_exit(1, "(spawned at src/main.rs:6:5) returned an `Err`")
    .assert_exit(1, "may have handled: No such file")
    .assert_exit(1, "only under `-- --nocapture`");
    // A child that has lost the variables is no deployed program.
    assert!(!package.0.join("interlock-record").exists());
}

#[test]
fn slow_waits_are_no_deadlock_and_long_holds_and_lost_failures_are_listed() {
    let run = test("slow", "|--tests|--held-over=300ms|--|--test-threads=8");
    run.assert_exit(0, "waits.rs:71:23, was held for over 300 ms")
        .assert_exit(0, "waits.rs:114:5 returned an `Err`")
        .assert_exit(0, "waits.rs:115:5 panicked");
    assert_eq!(run.out.matches("handle was not read").count(), 2);
    assert!(!run.out.contains("::free`"), "{}", run.out);
}

#[test]
fn a_program_goes_on_after_its_waits_are_listed() {
    let source = r#"fn main() {
        let (sender, receiver) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let is_listed = (0..600).any(|_| {
                let printed = std::fs::read_to_string("errors").unwrap();
                std::thread::sleep(std::time::Duration::from_millis(200));
                printed.contains("for a message")
            });
            sender.send(is_listed)
        });
        println!("went on: {:?}", receiver.recv());
    }"#;
    let package = program("recorded-patient");
    package.write("src/main.rs", source);
    bash(&package, r#""$TOOL" run --hang-after=1s 2>errors"#).assert_exit(0, "went on: Ok(true)");
}

#[test]
fn a_run_keeps_the_users_settings_and_is_used_until_the_source_changes() {
    let package = program("recorded-run");
    let config =
        "build.rustc-wrapper = './wrap'\nenv.SET = 'c'\ntarget.'cfg(unix)'.runner = 'env RUN=b'\n";
    package
        .write(".cargo/config.toml", config)
        .write("wrap", "#!/bin/sh\nWRAPPED=a exec \"$@\"\n");
    std::fs::set_permissions(package.0.join("wrap"), PermissionsExt::from_mode(0o755)).unwrap();

    package
        .run(&["run", "own", "--format", "own"])
        .assert_exit(1, r#"Some("a") [Ok("b"), Ok("c")]"#);
    package
        .run(&["check"])
        .assert_exit(1, "the run reached 4 of the 5");
    package.write("src/main.rs", format!("\n{PROGRAM}"));
    package
        .run(&["check"])
        .assert_exit(1, "the source has changed");
}

#[test]
fn a_release_build_explains_its_hang_elsewhere_and_its_record_survives_a_kill() {
    let package = program("recorded-build");
    let built = interlock(&package.0, "build|--release|--message-format|short");
    let path = built
        .err
        .split_once("built ")
        .unwrap()
        .1
        .split_once(';')
        .unwrap()
        .0;
    let mut command = Command::new(path);
    command
        .arg("hang")
        .current_dir(&package.0)
        .stdout(Stdio::null());
    let mut child = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap);

    let deadlock = lines.find(|line| line.starts_with("  ")).unwrap();
    Command::new("kill")
        .args(["-QUIT", &child.id().to_string()])
        .status()
        .unwrap();
    let listed = Vec::from_iter(
        lines
            .filter(|line| line.starts_with("    it holds"))
            .take(2),
    );
    child.kill().unwrap();
    child.wait().unwrap();

    assert!(
        deadlock.ends_with("`recorded_build::A`, which it has held since src/main.rs:7:30"),
        "{deadlock}"
    );
    assert!(listed[0].contains("`recorded_build::A`, taken at src/main.rs:7:30"));
    assert!(listed[1].contains("`recorded_build::B`, taken at src/main.rs:7:20"));
    package
        .run(&["check", "--record", "interlock-record"])
        .assert_exit(1, "proven");

    package.write(
        "src/main.rs",
        PROGRAM.replace("(B.lock(), A.lock())", "drop((A.lock(), B.lock()))"),
    );
    std::fs::remove_dir_all(package.0.join("interlock-record")).unwrap();
    interlock(&package.0, "build|--release").assert_exit(0, path);
    let fixed = Command::new(path).current_dir(&package.0).output().unwrap();
    assert!(fixed.status.success(), "{fixed:?}");
    package
        .run(&["check", "--record", "interlock-record"])
        .assert_exit(0, "the run reached");
}

#[test]
fn a_library_that_cannot_be_edited_is_named() {
    let package = program("recorded-unknown");
    let manifest = package.read("Cargo.toml") + "[dependencies]\nlock_api.path = 'api'\n";
    package
        .write("Cargo.toml", manifest)
        .write("src/bin/tokio.rs", "fn main() {}")
        .write("api/src/lib.rs", "");
    package.write(
        "api/Cargo.toml",
        "[package]\nname = 'lock_api'\nversion = '9.0.0'\n",
    );
    let run = interlock(&package.0, "build");
    run.assert_exit(0, "lock_api 9.0.0 are not recorded");
    let all = run.out + &run.err;
    assert_eq!(all.matches("are not recorded").count(), 1, "{all}");
}

#[test]
fn the_records_of_nextests_partitions_merge() {
    let nextest = Command::new("cargo")
        .args(["nextest", "--version"])
        .output()
        .unwrap();
    assert!(nextest.status.success(), "install cargo-nextest");

    let (fixture, records) = (
        root().join("fixtures/recorded"),
        Scratch::new("record-partitions"),
    );
    let mut check = "check|--all-targets|--format=steps".to_owned();
    for part in 1..=2 {
        let record = format!("|--record|{}/{part}", records.0.display());
        let line = format!("test|--nextest|--locked|half_|--partition|count:{part}/2{record}");
        interlock(&fixture, &line).assert_exit(0, "nothing found");
        check += &record;
    }
    interlock(&fixture, &check).assert_exit(1, "(ran in `half_back`)");
}

#[test]
fn a_nesting_against_the_declared_order_is_reported() {
    let package = program("recorded-order");
    package
        .write("src/main.rs", PROGRAM.replace("(A.lock(), B.lock())", "0"))
        .write("interlock.toml", "[[lock-order]]\nlocks = ['A', 'B']\n");
    package.run(&["run"]).assert_exit(1, "lock-order-violation");
}

#[test]
fn one_nesting_is_recorded_with_each_of_its_objects() {
    let source = r#"use std::sync::Mutex;
    fn transfer(from: &Mutex<u8>, to: &Mutex<u8>) {
        let _from = from.lock();
        drop(to.lock());
    }
    fn main() {
        let [a, b, c] = &[1, 2, 3].map(Mutex::new);
        std::thread::scope(|scope| {
            let first = scope.spawn(|| (transfer(a, b), transfer(a, c)));
            while !first.is_finished() {}
            transfer(c, a);
        });
    }"#;
    let package = program("recorded-objects");
    package.write("src/main.rs", source);
    package.run(&["run"]).assert_exit(1, "deadlock");
    package.write(
        "src/main.rs",
        source.replace("transfer(c, a)", "transfer(c, b)"),
    );
    package.run(&["run"]).assert_exit(0, "");
}
