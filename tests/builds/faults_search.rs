//! Tests the search with faults, the verdict that all kinds share, and the replay of a fault.

use std::fs::File;
use std::path::Path;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::harness::{Run, Scratch, command, interlock_with};
use super::model_command::lines;

const SOURCE: &str = r#"#![cfg(test)]
use std::sync::{mpsc, Condvar, Mutex};
use std::{fs, io, thread};
fn store() -> io::Result<()> { fs::write(std::env::temp_dir().join("data"), "a") }
fn work() { store().unwrap() }
fn start(job: fn()) -> thread::JoinHandle<()> {
    let (alive, ended) = mpsc::channel::<()>();
    let worker = thread::spawn(move || { let _alive = alive; job() });
    let _ = ended.recv();
    worker
}
fn catching() { let _ = std::panic::catch_unwind(work); }
fn panicking() { let _ = store(); panic!() }
fn supervise() { let _ = start(work).join(); }
struct Worker(Option<thread::JoinHandle<()>>);
impl Drop for Worker { fn drop(&mut self) { let _ = self.0.take().unwrap().join(); } }

#[derive(Default)]
struct Log { busy: Mutex<bool>, length: Mutex<u32>, free: Condvar, grown: Condvar }
impl Log {
    fn enter(&self) { *self.free.wait_while(self.busy.lock().unwrap(), |busy| *busy).unwrap() = true }
    fn leave(&self) { *self.busy.lock().unwrap() = false; self.free.notify_all() }
    fn leaky(&self) -> io::Result<()> { self.enter(); store()?; self.leave(); Ok(()) }
    fn silent(&self) -> io::Result<()> {
        self.enter();
        store().inspect_err(|_| *self.busy.lock().unwrap() = false)?;
        Ok(self.leave())
    }
    fn sound(&self) -> io::Result<()> {
        self.enter();
        let result = store();
        self.leave();
        result.map(|()| { *self.length.lock().unwrap() += 1; self.grown.notify_all() })
    }
    fn follow(&self) { drop(self.grown.wait_while(self.length.lock().unwrap(), |n| *n == 0)) }
}
struct Closing(Log);
impl Drop for Closing { fn drop(&mut self) { self.0.enter() } }
fn count(n: u32, total: &mut u32) -> bool { let ok = store().is_ok(); *total += u32::from(ok); ok || n == 4 }
fn pipeline() -> io::Result<()> {
    let _unused = mpsc::sync_channel::<()>(30);
    let (queue, jobs) = mpsc::sync_channel(20);
    let worker = thread::spawn(move || (jobs.iter().try_for_each(|()| store()), jobs));
    (0..4).for_each(|_| queue.send(()).unwrap());
    drop(queue);
    worker.join().unwrap().0
}

mod tests {
    use super::*;
    #[test] fn handed() { store().unwrap(); store().unwrap() }
    #[test] fn dies() { start(work); }
    #[test] fn joined_in_drop() { Worker(Some(start(work))); }
    #[test] fn supervised() { supervise() }
    #[test] fn replaced() { start(work); start(|| ()); }
    #[test] fn caught() { start(catching); }
    #[test] fn always_dies() { start(panicking); }
    #[test] fn test_job_dies() { start(|| store().unwrap()); }

    fn writers(append: fn(&Log) -> io::Result<()>) {
        let log = Log::default();
        thread::scope(|scope| for _ in 0..2 { scope.spawn(|| append(&log).unwrap()); });
    }
    #[test] fn leaky_writers() { writers(Log::leaky) }
    #[test] fn silent_writers() { writers(Log::silent) }
    #[test] fn sound_writers() { writers(Log::sound) }
    #[test] fn hangs_in_drop() { Closing(Log::default()).0.leaky().unwrap() }
    #[test] fn barrier() {
        let barrier = std::sync::Barrier::new(2);
        thread::scope(|scope| for _ in 0..2 { scope.spawn(|| { store().unwrap(); barrier.wait() }); });
    }
    #[test] fn follower() {
        let log = Log::default();
        thread::scope(|scope| { scope.spawn(|| log.sound().unwrap()); log.follow() });
    }
    #[test] fn combined() { pipeline().unwrap() }

    fn counts() {
        let mut total = 0;
        let acknowledged = (0..9).filter(|n| count(*n, &mut total)).count();
        assert!(total as usize == acknowledged, "a record is lost");
    }
    #[test] fn ordinary() { counts() }
    #[test] fn tolerant() { counts() }
    #[test] fn pauses() {
        let _ = std::env::var("INTERLOCK_PAUSE_FAULTS");
        store().unwrap();
        let _ = std::env::var("INTERLOCK_RESUME_FAULTS");
        let _ = store();
    }
}
"#;
const CONFIGURATION: &str = r#"tolerate-faults = ["tests::tolerant", "tests::pauses"]"#;

/// The package, and the JSON lines of its search.
struct Subject {
    scratch: Scratch,
    results: Vec<Value>,
}

/// Returns the package with this source. The tests take turns, because they share its build.
fn subject(source: &str) -> MutexGuard<'static, Subject> {
    static SUBJECT: LazyLock<Mutex<Subject>> = LazyLock::new(|| {
        let scratch = Scratch::lasting("faults-search");
        scratch
            .package(SOURCE)
            .write("interlock.toml", CONFIGURATION);
        let run = scratch.run(&[
            "test",
            "--explore",
            "--faults=io,capacity",
            "--executions=20",
            "--format=json",
        ]);
        let results = lines(&run.assert_exit(1, "after the fault").out);
        Mutex::new(Subject { scratch, results })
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
        find(&self.results, name)
    }

    fn explore(&self, arguments: &[&str]) -> Run {
        // Backtraces would make each replay slow.
        interlock_with(
            &self.scratch.0,
            &[("RUST_BACKTRACE", Path::new("0"))],
            &[&["test", "--explore"], arguments].concat(),
        )
    }

    fn token(&self, name: &str) -> &str {
        self.result(name)["replay"].as_str().unwrap()
    }

    #[track_caller]
    fn check_fails(&self, name: &str, harm: &str) {
        let result = self.result(name);
        assert_eq!(result["harm"], harm, "{result}");
    }

    /// Checks that a test has passed with some fault, and its notes other than those on lost errors.
    #[track_caller]
    fn check_passes(&self, name: &str, notes: &[&str]) {
        let result = self.result(name);
        assert_eq!(result["outcome"], "ok", "{result}");
        let search = &result["fault_search"];
        assert!(search["kinds"][0]["tried"].as_u64() > Some(0), "{result}");
        assert_eq!(search["cut_executions"], 0, "{result}");
        let mut found = kinds(&search["notes"]);
        found.retain(|kind| *kind != "lost-error");
        assert_eq!(found, notes, "{result}");
    }
}

fn find<'a>(results: &'a [Value], name: &str) -> &'a Value {
    let name = format!("sample/lib::tests::{name}");
    results.iter().find(|line| line["name"] == name).unwrap()
}

fn kinds(list: &Value) -> Vec<&str> {
    let items = list.as_array().unwrap().iter();
    items.map(|item| item["kind"].as_str().unwrap()).collect()
}

#[test]
fn a_background_panic_fails_only_if_nobody_notices_it() {
    let subject = subject(SOURCE);
    subject.check_fails("dies", "died");
    subject.check_fails("joined_in_drop", "died");
    for name in ["supervised", "replaced"] {
        subject.check_passes(name, &["background-panic"]);
    }
    for name in ["caught", "always_dies", "test_job_dies"] {
        subject.check_passes(name, &[]);
    }
}

#[test]
fn a_hang_fails_unless_the_test_waits_for_a_part_that_gave_up() {
    let subject = subject(SOURCE);
    subject.check_fails("leaky_writers", "hang");
    subject.check_fails("hangs_in_drop", "hang");
    subject.check_passes("sound_writers", &[]);
    subject.check_passes("barrier", &[]);
    subject.check_passes("follower", &["doubtful-hang"]);
}

#[test]
fn a_fault_is_combined_with_schedules_and_with_the_faults_that_it_needs() {
    let subject = subject(SOURCE);
    subject.check_fails("silent_writers", "hang");
    subject.check_fails("combined", "hang");
    assert_eq!(
        kinds(&subject.result("combined")["faults"]),
        ["capacity", "io"]
    );
}

#[test]
fn an_assertion_counts_only_in_a_test_that_tolerates_faults() {
    let subject = subject(SOURCE);
    subject.check_passes("handed", &[]);
    subject.check_fails("tolerant", "assertion");
    subject.check_passes("pauses", &[]);
    subject.check_passes("ordinary", &["failed-assertion"]);

    let notes = subject.result("ordinary")["fault_search"]["notes"].as_array();
    let token = notes
        .unwrap()
        .iter()
        .find_map(|note| note["replay"].as_str());
    subject
        .explore(&["--replay", token.unwrap()])
        .assert_exit(1, "a record is lost");
}

#[test]
fn the_points_beyond_the_budget_are_counted() {
    let source = SOURCE.replace(
        "store().unwrap(); store().unwrap()",
        &"store().unwrap();".repeat(60),
    );
    let run =
        subject(&source).explore(&["handed", "--faults=io", "--steps=20000", "--format=json"]);
    let results = lines(&run.out);
    let counts = &find(&results, "handed")["fault_search"]["kinds"][0];
    let n_tried = counts["tried"].as_u64().unwrap();
    assert!((1..60).contains(&n_tried), "{counts}");
    assert_eq!(counts["untried"], 60 - n_tried);
}

#[test]
fn a_saved_fault_is_tried_first_and_only_with_its_kind() {
    let subject = subject(SOURCE);
    let run = subject.explore(&["tolerant", "--faults=io", "--format=json"]);
    assert_eq!(
        find(&lines(&run.out), "tolerant")["fault_search"]["executions"],
        1
    );
    run.assert_exit(1, "a record is lost");
    subject.explore(&["tolerant"]).assert_exit(0, "1 passed");
}

#[test]
fn a_replay_shows_the_fault_in_its_steps_and_under_gdb() {
    let subject = subject(SOURCE);
    let token = subject.token("dies");
    let run = subject.explore(&["--replay", token, "--trace", "steps.tsv"]);
    run.assert_exit(
        1,
        "a background thread died, and nobody noticed (src/lib.rs:5)",
    )
    .assert_exit(1, "a write fails with EIO  <- the fault");
    assert!(!run.out.contains("writes to data"), "{}", run.out);
    assert!(
        subject
            .read("steps.tsv")
            .contains("\tsrc/lib.rs:4\tFAULT\t")
    );

    subject.scratch.write("input", "continue\n");
    let output = command()
        .args(["test", "--explore", "--replay", token, "--gdb"])
        .current_dir(&subject.scratch.0)
        .env_remove("RUST_BACKTRACE")
        .env_remove("DEBUGINFOD_URLS")
        .stdin(File::open(subject.scratch.0.join("input")).unwrap())
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let (_, rest) = text.split_once("A fault is injected here").unwrap();
    assert!(rest.contains("This thread panics"), "{text}");
}

#[test]
fn a_replay_follows_a_fault_that_has_moved_and_sees_a_fix() {
    let source = SOURCE
        .replace("let mut total = 0;", "let mut total = 0; let _ = store();")
        .replace(".0.leaky()", ".0.sound()");
    let subject = subject(&source);
    subject
        .explore(&["--replay", subject.token("tolerant")])
        .assert_exit(1, "a schedule nearby has the same failure");
    subject
        .explore(&["--replay", subject.token("hangs_in_drop")])
        .assert_exit(0, "the failure is gone");
}
