//! Tests that a replay is an ordinary run: with its output, backtraces, steps and a debugger, and
//! after logging or an edit.

use std::fs::File;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch, command};
use super::model_command::lines;

const SOURCE: &str = r#"#![cfg(test)]
use std::{sync::Mutex, thread, time::Duration};
static A: Mutex<u32> = Mutex::new(0);
static B: Mutex<u32> = Mutex::new(0);
fn tick(n: usize) { (0..n).for_each(|_| *B.lock().unwrap() += 1) }
fn add_one(n_logs: usize) {
    tick(n_logs);
    let seen = *A.lock().unwrap(); *A.lock().unwrap() = seen + 1;
    eprintln!("seen {seen}, {n_logs} logs");
}
#[test] fn race() {
    (0..100).for_each(|n| println!("line {n}."));
    let n_logs = std::env::var("RUST_LOG").map_or(0, |level| level.len());
    let other = thread::spawn(move || add_one(n_logs));
    add_one(n_logs);
    other.join().unwrap();
    let total = *A.lock().unwrap();
    assert_eq!(total, 2);
}
#[test] fn long() {
    tick(3_000);
    *A.lock().unwrap() = 7;
    tick(3_000);
    panic!();
}
fn relock(depth: u32) { let _a = A.lock(); let _again = A.lock(); println!("{depth}") }
#[test] fn sleeps() { thread::spawn(|| relock(42)); thread::sleep(Duration::from_secs(1)) }
#[test] fn joins() { thread::spawn(|| relock(42)).join().unwrap() }
#[test] fn receives() {
    let (sender, receiver) = std::sync::mpsc::channel();
    thread::spawn(|| relock(1));
    thread::spawn(move || { thread::sleep(Duration::from_secs(1)); sender.send(()) });
    receiver.recv().unwrap();
}
#[test] fn costly() {
    std::process::Command::new("true").status().unwrap();
    thread::scope(|scope| { scope.spawn(|| add_one(0)); add_one(0) });
    thread::scope(|scope| { scope.spawn(|| tick(200)); tick(200) });
    assert_eq!(*A.lock().unwrap(), 2);
}
"#;

/// The package, and the JSON lines of its search.
struct Subject {
    scratch: Scratch,
    results: Vec<Value>,
}

/// Returns the package with this source. The tests take turns, because they share its build.
fn subject(source: &str) -> MutexGuard<'static, Subject> {
    static SUBJECT: LazyLock<Mutex<Subject>> = LazyLock::new(|| {
        let mut subject = Subject {
            scratch: Scratch::lasting("explore-replay"),
            results: Vec::new(),
        };
        subject.scratch.package(SOURCE).write("input", "");
        let run = subject.run(&["model", "run", "--overlay", "--format=json"], &[]);
        subject.results = lines(&run.assert_exit(1, "failure").out);
        Mutex::new(subject)
    });
    let subject = SUBJECT.lock().unwrap_or_else(PoisonError::into_inner);
    if subject.read("src/lib.rs") != source {
        subject.scratch.write("src/lib.rs", source);
    }
    subject
}

impl Subject {
    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.scratch.0.join(file)).unwrap()
    }

    fn result(&self, name: &str) -> &Value {
        self.results
            .iter()
            .find(|line| line["name"] == name)
            .unwrap()
    }

    fn failure(&self, name: &str) -> &Value {
        &self.result(name)["failure"]
    }

    fn token(&self, name: &str) -> String {
        format!("{name}={}", self.failure(name)["token"].as_str().unwrap())
    }

    fn replay(&self, name: &str, options: &[&str], variables: &[(&str, &str)]) -> Run {
        let token = self.token(name);
        self.run(
            &[&["test", "--explore", "--replay", &token], options].concat(),
            variables,
        )
    }

    fn run(&self, arguments: &[&str], variables: &[(&str, &str)]) -> Run {
        let output = command()
            .args(arguments)
            .current_dir(&self.scratch.0)
            .env_remove("RUST_LOG")
            .env_remove("RUST_BACKTRACE")
            .env_remove("DEBUGINFOD_URLS")
            .envs(variables.iter().copied())
            .stdin(File::open(self.scratch.0.join("input")).unwrap())
            .output()
            .unwrap();
        Run {
            code: output.status.code().unwrap(),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

#[test]
fn beside_a_cycle_a_joiner_is_stuck_and_a_sleeper_is_not() {
    let subject = subject(SOURCE);
    for name in ["sleeps", "receives"] {
        assert_eq!(
            subject.failure(name)["message"],
            "deadlock! blocked tasks: [task 1]"
        );
    }
    assert_eq!(
        subject.failure("joins")["message"],
        "deadlock! blocked tasks: [main, task 1]"
    );
}

#[test]
fn a_failure_has_the_end_of_the_output_and_a_replay_all_with_a_backtrace() {
    let subject = subject(SOURCE);
    let end = subject.failure("race")["output"].as_str().unwrap();
    assert!(end.contains("line 99.\nseen 0"), "{end}");
    assert!(end.starts_with("..\n") && !end.contains("line 0."), "{end}");

    subject
        .replay("race", &[], &[("RUST_BACKTRACE", "1")])
        .assert_exit(1, "| line 0.")
        .assert_exit(1, "stack backtrace:")
        .assert_exit(1, &subject.token("race"));
}

#[test]
fn with_logging_and_moved_lines_the_same_failure_gets_a_token_that_fits() {
    // The new assertion fails under many more schedules than the old one.
    let decoy = "assert_eq!(n_early, 0);\n}\n#[test] fn long";
    let source = SOURCE
        .replace(
            "    add_one(n_logs);",
            "let n_early = *B.lock().unwrap();\nadd_one(n_logs);",
        )
        .replace("}\n#[test] fn long", decoy);
    let subject = subject(&source);
    let logging = [("RUST_LOG", "debug")];
    let run = subject.replay("race", &[], &logging);
    run.assert_exit(1, "nearby has the same failure")
        .assert_exit(1, "right: 2 (src/lib.rs:19)")
        .assert_exit(1, "seen 0, 5 logs");

    let (_, rest) = run.out.split_once("--replay ").unwrap();
    let token = rest.lines().next().unwrap().trim_matches('\'');
    let again = subject.run(&["test", "--explore", "--replay", token], &logging);
    again.assert_exit(1, "right: 2 (src/lib.rs:19)");
    assert!(!again.out.contains("nearby"), "{}", again.out);
}

#[test]
fn after_a_fix_the_failure_is_gone_or_another() {
    let source = SOURCE.replace("let _a = A", "let _b = B").replace(
        "relock(42)).join().unwrap()",
        "relock(42)).join().unwrap_err();",
    );
    let subject = subject(&source);
    subject
        .replay("sleeps", &[], &[])
        .assert_exit(0, "the failure is gone")
        .assert_exit(0, "| 42");
    subject
        .run(
            &["model", "replay", "--overlay", &subject.token("joins")],
            &[],
        )
        .assert_exit(1, "another failure than the one that you replay");
}

#[test]
fn a_gap_is_marked_and_a_trace_has_every_step() {
    let subject = subject(SOURCE);
    let steps = subject.failure("long")["steps"].as_array().unwrap();
    assert_eq!(steps.iter().filter(|step| step["kind"] == "gap").count(), 1);

    let run = subject.replay("long", &["--trace", "steps.tsv"], &[]);
    run.assert_exit(1, "only some of the steps were recorded");
    // Each of the two loops shows four rounds.
    assert_eq!(run.out.matches("tick: locks B").count(), 8, "{}", run.out);
    let trace = subject.read("steps.tsv");
    assert_eq!(trace.matches("\ttakes\t").count(), 6_001);
    assert!(trace.contains("\n6001\tmain\tsrc/lib.rs:22\ttakes\t"));
}

#[test]
fn gdb_stops_at_the_panic_and_at_the_deadlock_with_local_variables() {
    let subject = subject(SOURCE);
    let commands = "tbreak src/lib.rs:8\nrun\nnext\ninfo locals\ncontinue\ninfo locals\n";
    subject.scratch.write("input", commands);
    let run = subject.replay("race", &["--gdb"], &[]);
    run.assert_exit(1, "This thread panics")
        .assert_exit(1, "seen = 0")
        .assert_exit(1, "total = 1");
    assert!(!run.out.contains("nearby"), "{}", run.out);

    subject.scratch.write("input", "info args\n");
    subject
        .run(
            &[
                "model",
                "replay",
                "--overlay",
                "--gdb",
                &subject.token("joins"),
            ],
            &[],
        )
        .assert_exit(1, "closes a cycle of waits")
        .assert_exit(1, "depth = 42");
}

/// A child process counts as much work, however little time it takes.
#[test]
fn a_search_that_uses_up_its_budget_marks_no_step() {
    let subject = subject(SOURCE);
    let search = [
        "test",
        "--explore",
        "costly",
        "--steps=1000000",
        "--verbose",
    ];
    let costly = subject.run(&search, &[]).out;
    std::fs::remove_file(subject.scratch.0.join("interlock-regressions.toml")).unwrap();
    assert!(
        costly.contains("the search for it used up its budget"),
        "{costly}"
    );
    assert!(!costly.contains("OVERTAKEN"), "{costly}");
    assert!(
        subject
            .failure("race")
            .to_string()
            .contains("\"OVERTAKEN\"")
    );
}
