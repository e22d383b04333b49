//! Tests of `--faults` as a user meets it: the flag, the formats, the committed files, the action and audits.

use serde_json::{Value, json};

use super::audit_subject::one_command;
use super::harness::{Run, Scratch};
use super::support::recipe::{bash, step};
use super::support::validation::{closed, validate};

const ACCEPTED: &str = "interlock-accepted.toml";
const REGRESSIONS: &str = "interlock-regressions.toml";

/// A failed write leaves the log busy, so its destructor waits for ever.
const LOG: &str = r#"use std::io::{self, Write};
pub struct Log { file: std::fs::File, is_busy: bool }
impl Log {
    pub fn create(name: &str) -> Log {
        let path = std::env::temp_dir().join(format!("{name}-{}", std::process::id()));
        Log { file: std::fs::File::create(path).unwrap(), is_busy: false }
    }
    pub fn append(&mut self) -> io::Result<()> {
        self.is_busy = true;
        let result = write!(self.file, "x");
        self.is_busy = result.is_err();
        result
    }
    pub fn sync(&self) {
        let _ = self.file.sync_all();
    }
}
impl Drop for Log {
    fn drop(&mut self) {
        while self.is_busy { std::thread::park() }
    }
}
"#;

/// Files called `fixed` and `stuck` change the behaviour, which saves builds.
const TESTS: &str = r#"
pub fn has(file: &str) -> bool { std::path::Path::new(file).exists() }
pub fn invert() {
    let (a, b) = (std::sync::Mutex::new(()), std::sync::Mutex::new(()));
    std::thread::scope(|scope| { scope.spawn(|| drop((a.lock(), b.lock()))); drop((b.lock(), a.lock())) });
}
#[test] fn appends() {
    if has("stuck") { invert() }
    let _ = Log::create("appends").append();
}
#[test] fn syncs() { Log::create("syncs").sync() }
#[test] fn syncs_too() { Log::create("syncs-too").sync() }
#[test] fn idles() {}
"#;

fn explore(scratch: &Scratch, arguments: &[&str]) -> Run {
    scratch.run(&[&["test", "--explore", "--executions=60"], arguments].concat())
}

#[test]
fn a_mistyped_flag_or_input_is_refused() {
    let scratch = Scratch::new("faults-usage");
    scratch.package("");
    explore(&scratch, &["--faults=disk"]).assert_exit(2, "`disk` is not a kind of fault");
    explore(&scratch, &["--faults="]).assert_exit(2, "not a kind of fault");
    explore(&scratch, &["--faults", "io"]).assert_exit(2, "write `--faults=io`");
    explore(&scratch, &["--tolerate-faults"]).assert_exit(2, "--faults");
    scratch
        .run(&["test", "--faults"])
        .assert_exit(2, "--explore");
    bash(&scratch, &step("Run the job", &[("faults", "true")]))
        .assert_exit(2, "needs \"explore: true\"");
}

#[test]
fn faults_are_reported_and_accepted_apart_from_other_failures() {
    let scratch = Scratch::new("faults-command");
    let log = LOG.replace("result.is_err()", "result.is_err() && !has(\"fixed\")");
    scratch.package(&(log + TESTS)).write("target/made", "");
    check_formats(&scratch);

    explore(&scratch, &["appends"])
        .assert_exit(0, "ok (not concurrent)\n")
        .assert_exit(0, "retried only with --faults");
    explore(&scratch, &["--faults", "appends", "--accept"]).assert_exit(0, "1 accepted");
    let accepted = scratch.read(ACCEPTED);
    let saved = scratch.read(REGRESSIONS);
    assert!(accepted.contains(r#"= ["hangs #"#), "{accepted}");
    assert!(accepted.ends_with(" with io\"]\n"), "{accepted}");
    explore(&scratch, &["--accept"]).assert_exit(0, "nothing new to accept");
    explore(&scratch, &["--accept", "--faults=cancel"]).assert_exit(0, "nothing new to accept");
    assert_eq!(scratch.read(REGRESSIONS), saved);
    explore(&scratch, &["--faults", "appends", "-v"]).assert_exit(0, "so it was tried first");

    scratch.write(ACCEPTED, accepted.replace(" with io", ""));
    explore(
        &scratch,
        &["appends", "--faults", "--tolerate-faults", "--max-delay=1s"],
    )
    .assert_exit(1, "--faults --tolerate-faults --max-delay 1s --replay ");
    explore(&scratch, &["--faults", "appends"]).assert_exit(1, "but now it hangs with io");
    scratch.write(ACCEPTED, &accepted).write("stuck", "");
    explore(&scratch, &["--faults", "appends"])
        .assert_exit(1, "accepted as `hangs with io`, but now it hangs\n")
        .assert_exit(1, "no faults were injected into 1 test");

    std::fs::rename(scratch.0.join("stuck"), scratch.0.join("fixed")).unwrap();
    scratch.write("interlock.toml", "tolerate-faults = ['apends']");
    explore(&scratch, &["--faults", "--accept"])
        .assert_exit(0, "with 0 tests")
        .assert_exit(0, "did you mean `appends`?");
}

#[test]
fn an_accepted_failure_of_the_default_schedule_hides_none_after_a_fault() {
    let scratch = Scratch::with_warm_target("faults-past-accepted");
    let test = r#"#[test] fn expects_a_slow_worker() {
        let worker = std::thread::spawn(|| ());
        let _ = Log::create("joins").append();
        assert!(!worker.is_finished());
    }
    fn needs_first(key: u8) {
        let _ = Log::create("hashes").append();
        assert_eq!(std::collections::HashSet::from([0, 1]).iter().next(), Some(&key));
    }
    #[test] fn hashes_one_way() { needs_first(0) }
    #[test] fn hashes_the_other_way() { needs_first(1) }"#;
    scratch.package(&format!("{LOG}{test}"));
    explore(&scratch, &["--accept"]).assert_exit(0, "3 accepted");
    let run = explore(&scratch, &["--faults=io"]);
    run.assert_exit(1, "3 failed");
    assert_eq!(run.out.matches("but now it hangs with io").count(), 3);
}

fn check_formats(scratch: &Scratch) {
    let inputs = [
        ("explore", "true"),
        ("faults", "io"),
        ("junit", "out"),
        (
            "explore-args",
            "--verbose --format=json=out.json --format=markdown=out.md",
        ),
    ];
    let run = bash(scratch, &step("Run the job", &inputs));
    run.assert_exit(1, "appends ... FAILED (after a fault: io)")
        .assert_exit(1, "syncs ... ok (not concurrent; 1 fault tried)")
        .assert_exit(1, "idles ... ok (not concurrent; no fault to try)")
        .assert_exit(1, "\n  in the test syncs and 1 other\n")
        .assert_exit(1, "--explore --faults=io --accept")
        .assert_exit(1, "::error file=src/lib.rs,line=10,")
        .assert_exit(1, "::notice file=src/lib.rs,line=15,");
    assert_eq!(run.out.matches("::notice").count(), 1);
    let mut words = run
        .out
        .split_whitespace()
        .skip_while(|word| *word != "--replay");
    let token = words.nth(1).unwrap().trim_matches('\'');
    scratch
        .run(&["test", "--explore", "--replay", token])
        .assert_exit(1, " --faults -- --exact appends\n");
    for file in ["out.md", "out/explore.xml"] {
        let text = scratch.read(file);
        assert!(text.contains("1 fault tried"), "{text}");
        assert!(text.contains("src/lib.rs:15"), "{text}");
    }

    let text = scratch.read("out.json");
    validate(closed("explore-1.json"), &text).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(lines[1]["faults"][0]["line"], 10);
    assert_eq!(lines[1]["harm"], "hang");
    let search = &lines[3]["fault_search"];
    assert_eq!(
        search["kinds"],
        json!([{"kind": "io", "tried": 1, "untried": 0}])
    );
    assert_eq!(search["notes"][0]["kind"], "lost-error");
}

#[test]
fn a_fix_without_a_test_is_guarded_by_an_older_one_with_faults() {
    let scratch = Scratch::with_warm_target("faults-audit");
    let tests = r#"
fn fill(log: &mut sample::Log) -> bool { log.append().is_ok() }
#[test] fn never_drops() { let mut log = sample::Log::create("a"); let _ = log.append(); std::mem::forget(log) }
#[test] fn appends() { let is_ok = fill(&mut sample::Log::create("b")); assert!(is_ok) }
#[test] fn syncs() { sample::Log::create("c").sync() }
"#;
    scratch.package(LOG).write("tests/log.rs", tests).commit();
    let fixed = LOG.replace(
        "result.is_err()",
        "result.is_err() && std::env::var(\"BUG\").is_ok()",
    );
    scratch.package(&fixed).commit();

    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "VERIFIED ");
    let manifest = scratch.read("out/audit.toml");
    assert!(manifest.contains("test = \"appends\""), "{manifest}");
    assert!(manifest.contains("faults = [\"io\""), "{manifest}");
    assert!(
        scratch
            .read("out/report.md")
            .contains("test --explore --faults=io")
    );

    let mut manifest = "[target]\npath = '.'\nbug_variable = 'BUG'\n".to_owned();
    for (id, keys) in [
        ("noticed", "faults = ['io']"),
        ("unnoticed", "faults = ['cancel']"),
        ("asserted", "faults = ['io']\ntolerates_faults = true"),
        ("mistyped", "faults = ['io', 'disk']"),
    ] {
        manifest += &format!(
            "[[claim]]\nid = '{id}'\ntitle = 'a'\n[[claim.control]]\nbug = 'busy'\nsymptom = 'deadlock'\n\
             [[claim.check]]\nkind = 'test'\ntest = 'appends'\ntarget = 'log'\n{keys}\n"
        );
    }
    scratch
        .write("audit.toml", manifest)
        .run(&["audit"])
        .assert_exit(3, "VERIFIED     noticed")
        .assert_exit(3, "INCONCLUSIVE unnoticed")
        .assert_exit(3, "REFUTED      asserted")
        .assert_exit(3, "`disk` is not a kind of fault");
}
