//! Tests of the plain runs that follow a thin search, and of the sites that such a search leaves.

use super::harness::{Run, Scratch};

/// A real race would not show in a given run on every machine. So these tests ask who has started them: an execution is
/// the child of a fork server.
const HEAD: &str = r#"#![allow(unused)]
use std::{sync::mpsc, thread, time::Duration};
fn is_plain() -> bool {
    let parent = std::fs::read_to_string(format!("/proc/{}/comm", std::os::unix::process::parent_id()));
    !parent.unwrap().starts_with("sample")
}
fn is_ordinary() -> bool { !std::env::args().next().unwrap().contains("instrumented") }
fn beside(work: fn()) { thread::scope(|scope| { scope.spawn(|| ()); work() }) }
"#;

fn package(name: &str, tests: &str) -> Scratch {
    let scratch = Scratch::with_warm_target(&format!("stress-{name}"));
    scratch.package(&format!("{HEAD}{tests}"));
    scratch
}

fn explore(package: &Scratch, arguments: &[&str]) -> Run {
    package.run(&[&["test", "--explore"], arguments].concat())
}

#[test]
fn a_failure_that_only_real_threads_show_is_never_green() {
    let tests = r#"
    #[test] fn panics() {
        beside(|| if is_plain() { std::fs::write("data", "lost").unwrap(); println!("last words"); panic!("torn") })
    }
    #[test] fn has_a_distant_deadline() {
        beside(|| {
            let start = std::time::Instant::now();
            assert!(!is_plain() && start.elapsed().as_secs() < 3_600, "timeouts: 0");
        })
    }
    #[test] fn crashes() { beside(|| if is_plain() { std::process::abort() }) }
    #[test] fn hangs() { beside(|| while is_plain() { thread::park() }) }
    #[test] fn polls() { beside(|| while is_plain() { thread::sleep(Duration::from_millis(1)) }) }
    #[test] fn is_thorough() {
        let count = std::sync::Mutex::new(0);
        let add = || for _ in 0..3 { *count.lock().unwrap() += 1 };
        thread::scope(|scope| { scope.spawn(add); add() });
        assert!(!is_plain());
    }
    #[test] fn fails_once() { beside(|| assert!(!is_plain() || is_ordinary(), "rare")) }"#;
    let package = package("fails", tests);
    package.write("data", "mine");
    let run = explore(&package, &[]);
    assert!(!run.out.contains("--replay"), "{}", run.out);
    run.assert_exit(1, "test panics ... FAILED")
        .assert_exit(1, "last words")
        .assert_exit(
            1,
            "alone in run 1 in the build of `cargo test`. There is no replay",
        )
        .assert_exit(1, "test has_a_distant_deadline ... FAILED")
        .assert_exit(1, "test crashes ... FAILED")
        .assert_exit(1, "test hangs ... FAILED")
        .assert_exit(1, "test is_thorough ... FAILED")
        .assert_exit(1, "test polls ... not explored (it keeps running")
        .assert_exit(
            1,
            "test fails_once ... not explored (it failed once without the scheduler",
        );
    // The launcher of the ordinary build is no program that the test has started.
    let (_, rest) = run.out.split_once("and then passed ").unwrap();
    assert!(!rest.starts_with("1 "), "{}", run.out);
    assert_eq!(package.read("data"), "mine");

    package.write("interlock.toml", "stress-loop = false");
    explore(&package, &[]).assert_exit(0, "7 passed");
}

#[test]
fn the_search_after_a_failed_loop_switches_between_accesses_to_plain_memory() {
    let tests = r#"
    struct Count(std::cell::Cell<u32>);
    unsafe impl Sync for Count {}
    fn add_twice() -> u32 {
        let count = &Count(0.into());
        let add = move || { let count = count; count.0.set(count.0.get() + 1) };
        thread::scope(|scope| { scope.spawn(add); scope.spawn(add); });
        count.0.get()
    }
    #[test] fn short() { assert_eq!(add_twice(), 2 + u32::from(is_plain()), "lost") }"#;
    let package = package("plain-memory", tests);
    explore(&package, &[]).assert_exit(1, "count.0.set(");
    explore(&package, &["--replay", "short"]).assert_exit(1, "left: 1");

    std::fs::remove_file(package.0.join("interlock-regressions.toml")).unwrap();
    package.write("interlock.toml", "stress-loop = false");
    explore(&package, &[]).assert_exit(0, "1 passed");
}

#[test]
fn a_test_with_a_fixed_port_gets_its_loop_after_the_others() {
    let free = std::net::TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    let tests = format!(
        r#"#[test] fn listens() {{
            let _port = std::net::TcpListener::bind("{}").unwrap();
            beside(|| assert!(!is_plain()))
        }}
        #[test] fn other() {{}}"#,
        free.unwrap()
    );
    explore(&package("port", &tests), &["--", "--test-threads=2"])
        .assert_exit(1, "test listens ... FAILED");
}

#[test]
fn the_loop_tells_an_accepted_failure_from_a_new_one() {
    let tests = r#"#[test] fn locks() {
        let lock = std::sync::Mutex::new(());
        let is_free = thread::scope(|scope| { scope.spawn(|| drop(lock.lock())); lock.try_lock().is_ok() });
        let has = |file| std::path::Path::new(file).exists();
        assert!(!(is_plain() && has("new")), "torn");
        while is_plain() && has("endless") { thread::sleep(Duration::from_millis(1)) }
        assert!(!(has("untidy") && HAS_RUN.get().is_some()));
        assert!(is_free && (!is_plain() || has("untidy")));
    }
    static HAS_RUN: std::sync::OnceLock<()> = std::sync::OnceLock::new();
    #[test] fn first() { HAS_RUN.set(()).unwrap() }"#;
    let package = package("accepted", tests);
    explore(&package, &["--accept"]).assert_exit(0, "1 accepted");
    assert_eq!(
        package
            .read("interlock-accepted.toml")
            .matches("fails #")
            .count(),
        1
    );
    explore(&package, &["--seed=1"]).assert_exit(0, "1 accepted");
    explore(&package, &["--", "--test-threads=1"]).assert_exit(0, "1 accepted");
    for (file, n_threads, code, text) in [
        ("untidy", "1", 4, "one after another"),
        ("endless", "2", 4, "it keeps running"),
        ("new", "2", 1, "torn"),
    ] {
        package.write(file, "");
        explore(&package, &["--", "--test-threads", n_threads]).assert_exit(code, text);
        std::fs::remove_file(package.0.join(file)).unwrap();
    }
}

#[test]
fn an_accepted_hang_excuses_no_error_in_the_serial_order() {
    let tests = r#"static HAS_RUN: std::sync::OnceLock<()> = std::sync::OnceLock::new();
    #[test] fn first() { if std::path::Path::new("untidy").exists() { HAS_RUN.set(()).unwrap() } }
    #[test] fn locks() -> Result<(), ()> {
        let lock = std::sync::Mutex::new(());
        let is_free = thread::scope(|scope| { scope.spawn(|| drop(lock.lock())); lock.try_lock().is_ok() });
        while !is_free && !is_plain() { thread::park() }
        HAS_RUN.get().map_or(Ok(()), |_| Err(()))
    }"#;
    let package = package("accepted-in-order", tests);
    explore(&package, &["--accept", "--", "--test-threads=1"]).assert_exit(0, "1 accepted");
    package.write("untidy", "");
    explore(&package, &["--", "--test-threads=1"]).assert_exit(4, "that is not accepted");
}

/// Failures of plain runs. The file `new` adds one to each test. A test that reads the date gets ten such runs.
const IN_THE_LOOP: &str = r#"
fn has(file: &str) -> bool { std::path::Path::new(file).exists() }
fn is_new() -> bool { is_plain() && has("new") }
fn is_unlucky() -> bool { std::time::UNIX_EPOCH.elapsed().unwrap().as_micros() % 4 != 0 }
#[test] fn panics() { beside(|| {
    assert!(!(is_unlucky() && is_new()));
    assert!(!(is_unlucky() && is_plain()));
    assert!(!is_plain());
}) }
#[test] fn returns() -> Result<(), ()> {
    beside(|| assert!(!is_new() || is_ordinary()));
    if is_plain() { Err(()) } else { Ok(()) }
}
#[test] fn chats() {
    let log = || if is_plain() { eprint!("{}", "DEBUG\n".repeat(5_000)) };
    log();
    let result = thread::spawn(|| {
        assert!(!is_new());
        assert!(!is_plain());
    }).join();
    log();
    result.unwrap();
}
#[test] fn loses_a_worker() {
    let _ = thread::spawn(|| assert!(!is_new())).join();
    panic!();
}
#[test] fn relays() {
    assert!(std::panic::catch_unwind(|| panic!("expected")).is_err());
    let result = thread::spawn(|| {
        assert!(!has("new"));
        panic!();
    }).join();
    std::panic::resume_unwind(result.unwrap_err())
}
#[test] fn errs() -> Result<(), &'static str> {
    beside(|| ());
    Err(if is_new() { "corrupt" } else { "full" })
}
#[test] fn tears() { beside(|| assert!(!(is_plain() || has("scheduled")))) }
"#;

#[test]
fn an_accepted_failure_of_the_loop_hides_no_other() {
    let package = package("accepted-in-loop", IN_THE_LOOP);
    explore(&package, &["--accept"]).assert_exit(0, "7 accepted");
    explore(&package, &["--seed=1"]).assert_exit(0, "7 accepted");
    // A search that finds the same panic gives it the same number.
    package.write("scheduled", "");
    explore(&package, &["tears"]).assert_exit(0, "1 accepted");

    package.write("new", "");
    explore(&package, &[])
        .assert_exit(1, "5 failed")
        .assert_exit(1, "returns ... not explored");
}

#[test]
fn a_short_test_that_reads_the_date_gets_several_runs() {
    let tests = "#[test] fn stamps() { std::time::SystemTime::now(); }
    #[test] fn naps() { thread::sleep(Duration::from_millis(600)); stamps() }
    #[test] fn sleeps() { thread::sleep(Duration::from_secs(60)); std::time::Instant::now(); }";
    let package = package("date", tests);
    for (name, result) in [
        ("stamps", r#""plain_runs":10"#),
        ("naps", r#""plain_runs":2"#),
        ("sleeps", "ok (not concurrent, without a stress loop)"),
    ] {
        explore(&package, &[name, "--format=json"]).assert_exit(0, result);
    }
}

#[test]
fn no_search_of_threads_that_compute_side_by_side_is_thorough() {
    let tests = "
    fn add_up(n: u64) {
        let total = std::sync::Mutex::new(0);
        let add = || for _ in 0..2 { let sum: u64 = (0..n).sum(); *total.lock().unwrap() += sum };
        thread::scope(|scope| { scope.spawn(add); add() });
    }
    #[test] fn few() { add_up(10) }
    #[test] fn many() { add_up(20_000) }";
    let package = package("computes", tests);
    for (name, n_runs) in [
        ("few", r#""plain_runs":1,"#),
        ("many", r#""plain_runs":5,"#),
    ] {
        explore(&package, &[name, "--format=json"]).assert_exit(0, n_runs);
    }
}

#[test]
fn a_panic_of_any_thread_fails_a_program() {
    let package = package("program", "");
    let main =
        r#"fn main() { beside(|| _ = thread::spawn(|| assert!(!is_plain(), "stray")).join()) }"#;
    package.write("src/main.rs", format!("{HEAD}{main}"));
    package.run(&["run", "--explore"]).assert_exit(1, "stray");
}

#[test]
fn a_panic_that_a_fast_clock_excuses_still_fails_the_loop_of_a_program() {
    let package = package("hurried", "");
    let main = r#"use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
    static N_ROUNDS: AtomicU64 = AtomicU64::new(0);
    fn main() {
        let sleeper = thread::spawn(|| { thread::sleep(Duration::from_millis(300)); panic!("woke up") });
        while !sleeper.is_finished() { N_ROUNDS.fetch_add(1, SeqCst); }
    }"#;
    package.write("src/main.rs", format!("{HEAD}{main}"));
    let explore = || package.run(&["run", "--explore", "--steps=600000"]);
    explore().assert_exit(4, "it fails without the scheduler");
    package.write("interlock.toml", "stress-loop = false");
    explore().assert_exit(4, "failed while its clock was sped up");
}

#[test]
fn a_real_timeout_fails_nothing_and_some_tests_get_no_loop() {
    let tests = r#"
    #[test] fn times_out() {
        beside(|| if is_plain() && !is_ordinary() { let (_sender, receiver) = mpsc::channel::<()>(); receiver.recv_timeout(Duration::ZERO).unwrap() })
    }
    #[test] fn is_late() {
        beside(|| {
            let start = std::time::Instant::now();
            if is_plain() && !is_ordinary() { thread::sleep(Duration::from_millis(800)) }
            assert!(start.elapsed().as_millis() < 500, "slow");
        })
    }
    #[test] fn starts_a_program() {
        beside(|| { std::process::Command::new("true").status().unwrap(); assert!(!is_plain()) })
    }
    #[test] fn is_stopped() { beside(|| if is_plain() { std::os::unix::fs::chroot("missing").ok(); }) }
    #[test] fn sends_datagrams() { beside(|| { std::net::UdpSocket::bind("127.0.0.1:0").unwrap(); assert!(!is_plain()) }) }
    #[test] fn sleeps() { beside(|| { assert!(!is_plain()); thread::sleep(Duration::from_secs(60)) }) }"#;
    let package = package("passes", tests);
    package.write("interlock.toml", "test.sends_datagrams.steps = 20_000");
    explore(&package, &[])
        .assert_exit(0, "6 passed")
        .assert_exit(0, "without a stress loop)")
        .assert_exit(
            0,
            "starts_a_program ... ok (20 executions, without a stress loop)",
        )
        .assert_exit(0, "but the stress loop was cut short)")
        .assert_exit(0, "but a run on the real clock timed out)")
        .assert_exit(0, "which may only have been too slow");
}

#[test]
fn no_loop_repeats_what_the_private_copy_cannot_undo() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let tests = format!(
        r#"fn with_date(work: fn()) {{ std::time::SystemTime::now(); beside(work) }}
        #[test] fn connects() {{ with_date(|| if is_plain() {{ std::net::TcpStream::connect("{}").unwrap(); }}) }}
        #[test] fn starts() {{ with_date(|| if is_plain() {{ std::process::Command::new("true").status().unwrap(); }}) }}
        #[test] fn pipes() {{ with_date(|| drop(std::fs::File::options().read(true).write(true).open("pipe").unwrap())) }}
        #[test] fn serves_itself() {{ with_date(|| {{
            let own = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            std::net::TcpStream::connect(own.local_addr().unwrap()).unwrap();
        }}) }}"#,
        server.local_addr().unwrap()
    );
    let package = package("outside", &tests);
    let made = std::process::Command::new("mkfifo")
        .arg(package.0.join("pipe"))
        .status();
    assert!(made.unwrap().success());
    let run = explore(&package, &["--pairs=0", "--format=json"]);
    let lines = run
        .out
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let counts = std::collections::BTreeMap::from_iter(lines.filter_map(|line| {
        let (_, test) = line["name"].as_str()?.rsplit_once("::")?;
        Some((test.to_owned(), line["plain_runs"].as_u64()?))
    }));
    let counts = ["connects", "starts", "pipes", "serves_itself"].map(|test| counts[test]);
    assert_eq!(counts, [1, 1, 0, 10]);
}

#[test]
fn a_timeout_that_comes_back_alone_is_not_green() {
    let tests = r#"
    #[test] fn times_out() {
        beside(|| if is_plain() { let (_sender, receiver) = mpsc::channel::<()>(); receiver.recv_timeout(Duration::ZERO).unwrap() })
    }
    #[test] fn has_one_thread() { assert!(!is_plain(), "{:?}", std::time::Instant::now()); std::time::Instant::now().elapsed(); }"#;
    explore(&package("late", tests), &[])
        .assert_exit(
            1,
            "times_out ... not explored (it fails without the scheduler",
        )
        .assert_exit(1, "has_one_thread ... FAILED");
}

#[test]
fn a_pass_counts_the_call_sites_at_which_no_thread_was_held_up() {
    let calls = "count.fetch_add(1, std::sync::atomic::Ordering::SeqCst);".repeat(200);
    let tests = format!(
        "#[test] fn wide() {{
            let count = std::sync::atomic::AtomicU64::new(0);
            let add = || {{ {calls} }};
            thread::scope(|scope| {{ scope.spawn(add); add() }});
        }}"
    );
    let package = package("sites", &tests);
    explore(&package, &["--steps=30000"]).assert_exit(0, " call sites left)");
    explore(&package, &[]).assert_exit(0, " executions)");
}

#[test]
fn a_crash_that_the_profile_optimises_away_is_named_so() {
    let package = package(
        "optimised",
        "#[test] fn large() { beside(|| if is_plain() && !is_ordinary() { std::process::abort() }) }",
    );
    let manifest = package.read("Cargo.toml");
    package.write("Cargo.toml", manifest + "\n[profile.test]\nopt-level = 1");
    explore(&package, &[]).assert_exit(4, "it passes only with its profile's optimisation");
}

#[test]
fn a_test_whose_children_overlap_is_repeated() {
    let tests = r#"fn child() -> std::process::Child { std::process::Command::new("true").spawn().unwrap() }
    #[test] fn overlap() { for mut child in [child(), child()] { child.wait().unwrap(); } }
    #[test] fn take_turns() { for _ in 0..2 { child().wait().unwrap(); } }"#;
    explore(&package("children", tests), &[])
        .assert_exit(
            0,
            "overlap ... ok (6 executions, with child processes in the kernel's order",
        )
        .assert_exit(0, "take_turns ... ok (not concurrent)");
}
