//! Tests of the claims that `audit --from-fix` drafts from the tests of a fix.

use super::audit_subject::{PACKAGE, one_command};
use super::harness::Scratch;

/// A hand-off whose sender forgets to wake the receiver.
const GATE: &str = "#![deny(warnings)]
#[derive(Default)]
pub struct Gate { is_open: std::sync::atomic::AtomicBool }
impl Gate {
    pub fn open(&self, _waiter: &std::thread::Thread) {
        self.is_open.store(true, std::sync::atomic::Ordering::SeqCst);
        self.log();
    }
    fn log(&self) {}
    pub fn close(&self) {}
}
";

#[test]
fn a_test_that_needs_new_code_is_a_witness_beside_one_that_cannot_be_built() {
    let scratch = Scratch::with_warm_target("fix-hangs");
    scratch.package(GATE).commit();
    let fix = GATE
        .replace("self.log();", "self.log(); _waiter.unpark();")
        .replace(
            "pub fn close(&self) {}",
            "pub fn close(&self, _now: bool) {}\npub fn new_api() -> Gate { Gate::default() }",
        );
    let tests = "#[cfg(test)]
mod tests {
    use super::Gate;
    use helper::Wait;
    use helper::more::*;
    #[test]
    fn wakes() {
        Gate::new_api().open(&current());
        ().wait();
    }
    fn only_for_the_other() { Gate::default().close(*&true); Wait::skip(&()) }
    /// This one cannot be built at the parent.
    #[test]
    fn other() { only_for_the_other() }
    #[test] #[ignore]
    fn slow() {}
}";
    let dev = "[workspace]\n[dev-dependencies]\nhelper = { path = \"helper\" }\n";
    scratch.package(&format!("{fix}{tests}"));
    scratch.write("Cargo.toml", format!("{PACKAGE}{dev}"));
    scratch.write("helper/Cargo.toml", PACKAGE.replace("sample", "helper"));
    scratch.write(
        "helper/src/lib.rs",
        "pub trait Wait { fn wait(&self) { std::thread::park() } fn skip(&self) {} }
        impl Wait for () {}
        pub mod more { pub use std::thread::current; }",
    );
    scratch.commit();

    one_command(&scratch, "HEAD", &["--out", "out", "--hang-after", "1s"])
        .assert_exit(0, "VERIFIED     wakes-passes")
        .assert_exit(0, "`tests::slow`, because it is marked `#[ignore]`");
    let manifest = scratch.read("out/audit.toml");
    assert!(manifest.contains("test = \"tests::wakes\""), "{manifest}");
    assert_eq!(manifest.matches("[[claim]]").count(), 1, "{manifest}");

    scratch.write(
        "src/lib.rs",
        format!("{}{tests}", fix.replace("_waiter.unpark();", "")),
    );
    let run = scratch.run(&["audit", "out", "--hang-after", "1s"]);
    run.assert_exit(3, "REFUTED      wakes-passes");
}

#[test]
fn a_test_that_is_only_slow_without_the_fix_does_not_hang() {
    let scratch = Scratch::with_warm_target("fix-slow");
    let flush = |n_sleeps: u32| {
        format!(
            "pub fn flush() {{ for _ in 0..{n_sleeps} {{ std::thread::sleep(std::time::Duration::from_millis(20)) }} }}"
        )
    };
    let test = "#[test] fn flushes() { std::thread::spawn(flush).join().unwrap() }";
    scratch.package(&flush(850)).commit();
    scratch.package(&format!("{}\n{test}", flush(1))).commit();

    one_command(&scratch, "HEAD", &[]).assert_exit(4, "it passes before the fix too");
}

#[test]
fn a_named_test_in_a_new_module_runs_with_its_feature_in_a_copy_of_the_fix() {
    let scratch = Scratch::with_warm_target("fix-module");
    let features = format!("{PACKAGE}[workspace]\n[features]\nextra = []\n");
    scratch
        .package("pub mod sum;")
        .write("Cargo.toml", &features);
    let parent = scratch
        .write("src/sum.rs", "pub fn sum() -> u8 { 1 }")
        .commit();
    let declared = "#[cfg(all(test, feature = \"extra\"))]\nmod checks;";
    scratch.write(
        "src/sum.rs",
        format!("pub fn sum() -> u8 {{ 2 }}\n{declared}"),
    );
    let test = "#[test]\nfn adds() { assert_eq!(std::thread::spawn(super::sum).join().unwrap().to_string(), include_str!(\"../two\")) }";
    let fix = scratch
        .write("src/sum/checks.rs", test)
        .write("src/two", "2")
        .commit();
    scratch.git(&["checkout", "-q", &parent]);

    one_command(&scratch, &fix, &[]).assert_exit(4, "`--test NAME` enables that");
    one_command(&scratch, &fix, &["--out", "out", "--test", "adds"])
        .assert_exit(0, "VERIFIED     adds-passes");
    let manifest = scratch.read("out/audit.toml");
    assert!(
        scratch
            .read("out/report.md")
            .contains("Without the fix, the test `sum::checks::adds` fails")
    );
    let keys = "test = \"sum::checks::adds\"\npackage = \"sample\"\ntarget = \"lib\"";
    assert!(manifest.contains("features = [\"extra\"]"), "{manifest}");
    assert!(manifest.contains(keys), "{manifest}");

    scratch.write(
        "out/audit.toml",
        format!(
            "{manifest}\n[[claim.control]]\ncommit = 'HEAD'\nfiles = ['src']\nkeep_tests = true"
        ),
    );
    scratch
        .run(&["audit", "out"])
        .assert_exit(2, "remove `files`");
}

#[test]
fn a_new_test_from_a_macro_is_a_witness() {
    let scratch = Scratch::with_warm_target("fix-macro");
    let tests = "macro_rules! case { ($name:ident) => {
    #[test] fn $name() { assert_eq!(std::thread::spawn(|| needed(0)).join().unwrap(), 2) }
} }
case!(old);
";
    let source = |n: u8| {
        format!(
            "pub fn needed(n: u8) -> u8 {{ n + {n} }}\npub fn other(n: u8) -> u8 {{ n * {n} }}\n#[cfg(test)]\nmod tests {{\nuse super::*;\n{tests}"
        )
    };
    scratch.package(&(source(1) + "}")).commit();
    scratch.package(&(source(2) + "case!(new);\n}")).commit();

    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "VERIFIED     new-passes");
    let manifest = scratch.read("out/audit.toml");
    assert!(!manifest.contains("tests::old"), "{manifest}");
}

#[test]
fn a_test_that_fails_only_sometimes_serves_as_a_control() {
    let scratch = Scratch::new("fix-flaky");
    // Without the fix, every other run fails. A file could not count them, since each has a private copy.
    let counter = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = counter.local_addr().unwrap();
    std::thread::spawn(move || {
        for (run, answer) in counter.incoming().zip(["yes", "no"].into_iter().cycle()) {
            _ = std::io::Write::write_all(&mut run.unwrap(), answer.as_bytes());
        }
    });
    let flaky = format!(
        r#"pub fn works() -> bool {{
            std::io::read_to_string(std::net::TcpStream::connect("{address}").unwrap()).unwrap() == "yes"
        }}"#
    );
    let parent = scratch.package(&flaky).commit();
    scratch.package("pub fn works() -> bool { true }");
    let test = "#[test]\nfn works() { assert!(sample::works()) }";
    scratch.write("tests/flaky.rs", test).commit();

    let control = format!("[[claim.control]]\ncommit = '{parent}'\nkeep_tests = true");
    let claim = "[[claim]]\nid = 'a'\ntitle = 'a'\n[[claim.check]]\nkind = 'test'\ntest = 'works'";
    scratch.write(
        "audit.toml",
        format!("[target]\npath = '.'\n{claim}\n{control}"),
    );
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED ");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn the_old_code_of_a_control_changes_no_file() {
    let scratch = Scratch::new("fix-old-code");
    let notes = scratch.0.join("notes.txt");
    let harmful =
        format!(r#"pub fn works() -> bool {{ std::fs::write({notes:?}, "lost").is_err() }}"#);
    let parent = scratch.package(&harmful).commit();
    scratch.package("pub fn works() -> bool { true }");
    let test = "#[test]\nfn works() { assert!(sample::works()) }";
    scratch.write("tests/works.rs", test).commit();

    let control = format!("[[claim.control]]\ncommit = '{parent}'\nkeep_tests = true");
    let claim = "[[claim]]\nid = 'a'\ntitle = 'a'\n[[claim.check]]\nkind = 'test'\ntest = 'works'";
    let manifest = format!("[target]\npath = '.'\n{claim}\n{control}");
    scratch
        .write("audit.toml", manifest)
        .write("notes.txt", "mine");
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED ");
    assert_eq!(scratch.read("notes.txt"), "mine");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_changed_or_saved_test_is_explored_and_its_story_is_the_cause() {
    let scratch = Scratch::new("fix-overlay");
    let counter = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
pub fn bump(n: &AtomicU32) { n.store(n.load(SeqCst) + 1, SeqCst); }";
    let fixed = counter.replace("store(n.load(SeqCst) + 1", "fetch_add(1");
    // The other name hides that the test reaches the fix.
    let tests = "use sample::bump as add;
#[test]
fn counts() {
    let n = std::sync::atomic::AtomicU32::new(0);
    std::thread::scope(|scope| { scope.spawn(|| add(&n)); add(&n) });
    assert_eq!(n.into_inner(), 2);
}
#[test]
fn incidental() {}";
    scratch
        .package(counter)
        .write("tests/race.rs", "#[test]\nfn counts() {}")
        .commit();
    scratch
        .package(&fixed)
        .write("tests/race.rs", tests)
        .commit();

    let run = one_command(&scratch, "HEAD", &["--out", "out"]);
    run.assert_exit(0, "VERIFIED     counts-passes")
        .assert_exit(0, "`incidental`, because it passes before the fix too");
    assert!(!scratch.0.join("target/debug").exists());
    let (manifest, report) = (
        scratch.read("out/audit.toml"),
        scratch.read("out/report.md"),
    );
    assert!(manifest.contains("\nschedule = \"is1:"), "{manifest}");
    assert!(
        report.contains("**Cause.** With the old code put back"),
        "{report}"
    );
    assert!(
        report.contains("is in `bump`, which the fix changes."),
        "{report}"
    );
    assert!(!report.contains("changes in `target/"), "{report}");

    // The binary with the bug is the newest one in the shared directory, and must not be taken.
    let check = "kind = 'test', test = 'counts', target = 'race', overlay = true, executions = 6, min_executions = 9";
    let claim =
        format!("[target]\npath = '.'\n[[claim]]\nid = 'a'\ntitle = 'a'\ncheck = [{{ {check} }}]");
    let run = scratch.write("audit.toml", claim).run(&["audit"]);
    run.assert_exit(4, "passed (9 schedules)");

    // A later fix of the same bug has only the saved schedule.
    scratch.package(counter).commit();
    scratch
        .run(&["test", "--explore", "--test", "race"])
        .assert_exit(1, "FAILED");
    scratch.package(&fixed).commit();
    one_command(&scratch, "HEAD", &["--format=json"]).assert_exit(0, "failed in schedule 1\"");
    one_command(&scratch, "HEAD", &["--test", "bump"]).assert_exit(2, "the fix has no test `bump`");

    scratch
        .write("tests/race.rs", tests.replace(", 2)", ", absent)"))
        .commit();
    one_command(&scratch, "HEAD~2..HEAD", &[])
        .assert_exit(4, "cannot find value `absent`")
        .assert_exit(4, "the tests of the fix do not compile");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn races_on_two_objects_are_two_bugs_also_for_an_edited_test() {
    let scratch = Scratch::with_warm_target("fix-two-objects");
    let buggy = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
#[derive(Default)]
pub struct Shop { pub sold: AtomicU32, pub paid: AtomicU32 }
impl Shop { pub fn sell(&self) {
    self.sold.store(self.sold.load(SeqCst) + 1, SeqCst);
    self.paid.store(self.paid.load(SeqCst) + 1, SeqCst);
} }";
    let tests = "fn race() -> sample::Shop {
    let shop = sample::Shop::default();
    std::thread::scope(|scope| { scope.spawn(|| shop.sell()); shop.sell() });
    shop
}
#[test] fn sold() { assert_eq!(race().sold.into_inner(), 2) }
#[test] fn paid() { race(); }";
    scratch
        .package(buggy)
        .write("tests/race.rs", tests)
        .commit();
    scratch
        .package(&buggy.replace("store(self.sold.load(SeqCst) + ", "fetch_add("))
        .commit();
    let sharper = tests.replace("race(); }", "assert_eq!(race().paid.into_inner(), 2) }");
    scratch.write("tests/race.rs", sharper);
    one_command(&scratch, "HEAD", &["--test", "sold", "--test", "paid"])
        .assert_exit(3, "VERIFIED     sold-passes")
        .assert_exit(3, "REFUTED      paid-passes");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn each_race_of_a_fix_keeps_a_test_and_the_edit_that_it_needs() {
    let scratch = Scratch::with_warm_target("fix-two-races");
    let buggy = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
pub fn aside(n: &AtomicU32, m: &AtomicU32) { n.load(SeqCst); m.load(SeqCst); }
pub fn bump(n: &AtomicU32) { n.store(n.load(SeqCst) + 1, SeqCst); }
pub fn raise(n: &AtomicU32) { n.store(n.load(SeqCst) + 1, SeqCst); }";
    let fixed = buggy
        .replace("store(n.load(SeqCst) + 1", "fetch_add(1")
        .replace("load(SeqCst);", "swap(1, SeqCst);");
    let tests = "fn race(add: fn(&std::sync::atomic::AtomicU32)) {
    let n = Default::default();
    std::thread::scope(|scope| { scope.spawn(|| add(&n)); add(&n) });
    assert_eq!(n.into_inner(), 2);
}
#[test] fn bumps() { race(sample::bump) }
#[test] fn bumps_again() { race(sample::bump) }";
    scratch.package(buggy).commit();
    scratch
        .package(&fixed)
        .write("tests/race.rs", tests)
        .write("tests/second.rs", tests.replace("bump", "raise"))
        .commit();

    one_command(&scratch, "HEAD", &["--out", "out"])
        .assert_exit(0, "`bumps_again` also fails without the fix");
    let report = scratch.read("out/report.md");
    assert!(report.contains("**Fix.** `sample::bump` "), "{report}");

    let again = "pub fn raise(n: &AtomicU32) { let old = n.load(SeqCst); n.swap(old + 1";
    scratch.package(&fixed.replace("pub fn raise(n: &AtomicU32) { n.fetch_add(1", again));
    scratch
        .run(&["audit", "out", "--format=markdown"])
        .assert_exit(3, "the test `raises` fails")
        .assert_exit(3, "lib.rs:4` | **REFUTED**");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn the_fix_is_the_edit_that_the_test_needs_and_not_the_last_that_ran() {
    let scratch = Scratch::with_warm_target("fix-beside-a-rename");
    let buggy = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
pub fn bump(n: &AtomicU32) { n.store(read(n) + 1, SeqCst); }
fn read(n: &AtomicU32) -> u32 { n.load(SeqCst) }
pub fn total(n: &AtomicU32) -> u32 { n.load(SeqCst) }
#[test]
fn bumps() {
    let n = Default::default();
    std::thread::scope(|scope| { scope.spawn(|| bump(&n)); bump(&n) });
    assert_eq!(total(&n), 2);
}";
    scratch.package(buggy).commit();
    let fixed = buggy
        .replace("n.store(read(n) + 1", "n.fetch_add(1")
        .replace(
            "total(n: &AtomicU32) -> u32 { n.load(SeqCst)",
            "total(n: &AtomicU32) -> u32 { read(n)",
        );
    scratch.package(&fixed).commit();

    one_command(&scratch, "HEAD", &["--test", "bumps", "--out", "out"]).assert_exit(0, "VERIFIED ");
    let report = scratch.read("out/report.md");
    assert!(report.contains("is fixed in `sample::bump`"), "{report}");
    assert!(report.contains("**Fix.** `sample::bump` "), "{report}");
    assert!(report.contains("is in `bump`, which the fix"), "{report}");
    let (_, parting) = report
        .split_once("Only the old code has this next:")
        .unwrap();
    let (old, fixed) = parting
        .split_once("Only the fixed code has this next:")
        .unwrap();
    assert!(old.contains(" is 0 in `read`"), "{report}");
    assert!(fixed.contains(": 0 -> 1 in `bump`"), "{report}");

    let manifest = scratch.read("out/audit.toml");
    let lines = manifest
        .lines()
        .filter(|line| !line.starts_with("fixed_in"));
    scratch.write("out/audit.toml", Vec::from_iter(lines).join("\n"));
    scratch
        .run(&["audit", "out", "--format=markdown"])
        .assert_exit(0, "It is not known which one it needs");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn an_edit_that_only_fits_another_is_not_called_the_fix() {
    let scratch = Scratch::with_warm_target("fix-in-a-constant");
    let buggy = "use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
const IS_ATOMIC: bool = false;
const START: u32 = 1;
pub fn bump(n: &AtomicU32) {
    if IS_ATOMIC { n.fetch_add(1, SeqCst); } else { n.store(n.load(SeqCst) + 1, SeqCst); }
}
pub fn total(n: &AtomicU32) -> u32 { n.load(SeqCst) - 1 }
#[test]
fn bumps() {
    let n = START.into();
    std::thread::scope(|scope| { scope.spawn(|| bump(&n)); bump(&n) });
    assert_eq!(total(&n), 2);
}";
    scratch.package(buggy).commit();
    let fixed = buggy
        .replace("= false", "= true")
        .replace("u32 = 1", "u32 = 0")
        .replace(" - 1", "");
    scratch.package(&fixed).commit();

    one_command(&scratch, "HEAD", &["--test", "bumps", "--out", "out"]).assert_exit(0, "VERIFIED ");
    let report = scratch.read("out/report.md");
    assert!(!report.contains("fixed in `sample::total`"), "{report}");
    assert!(report.contains("not known which one it needs"), "{report}");
    assert!(report.contains("`src/lib.rs` is changed"), "{report}");
}

#[test]
fn a_test_that_passes_at_the_parent_is_claimed_if_its_record_shows_the_bug() {
    let scratch = Scratch::with_warm_target("fix-recorded");
    let buggy = "pub type Lock = std::sync::Mutex<()>;
pub fn one(a: &Lock, b: &Lock) { let _both = (a.lock(), b.lock()); }
pub fn other(x: &Lock, y: &Lock) { let _both = (y.lock(), x.lock()); }";
    scratch.package(buggy).commit();
    scratch.package(&buggy.replace("y.lock(), x.lock()", "x.lock(), y.lock()"));
    let test = "#[test]
fn both() {
    let (a, b) = Default::default();
    sample::one(&a, &b);
    sample::other(&a, &b);
}";
    scratch.write("tests/orders.rs", test).commit();

    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "VERIFIED ");
    assert!(scratch.read("out/audit.toml").contains("recorded = true"));

    let check = "[[claim.check]]\nkind = 'test'\ntest = 'both'\ntarget = 'orders'\nrecorded = true";
    scratch.write(
        "out/audit.toml",
        format!("[target]\npath = '..'\n[[claim]]\nid = 'a'\ntitle = 'a'\n{check}"),
    );
    let audit = ["audit", "out"];
    let allowed = "// interlock: allow(lock-order-inversion): hidden\npub fn";
    scratch.package(&buggy.replace("pub fn", allowed));
    scratch.run(&audit).assert_exit(3, "lock-order-inversion");
    scratch.package(&buggy.replace("pub fn other", "#[cfg(not(test))] pub fn other"));
    scratch.run(&audit).assert_exit(4, "not judged");
    let many = "#[test] fn both() { for _ in 0..20 { sample::one(&().into(), &().into()) } }";
    scratch.write("tests/orders.rs", many);
    scratch.run(&audit).assert_exit(4, "was cut");
    #[cfg(target_os = "linux")]
    scratch
        .write(".cargo/config.toml", "build.rustflags = ['-Clink-arg=-s']")
        .run(&audit)
        .assert_exit(4, "stacks have no lines");
    scratch.write("tests/orders.rs", "#[test]\nfn both() {}");
    scratch.run(&audit).assert_exit(4, "acquired no lock");
}

#[test]
fn the_report_names_the_tests_that_still_fail_or_show_nothing() {
    let scratch = Scratch::with_warm_target("fix-in-vain");
    scratch.package(GATE).commit();
    let fix = GATE.replace("self.log();", "self.log(); _waiter.unpark();");
    let tests = "#[test]\nfn idle() {}\n#[test]\nfn broken() { panic!(\"no\"); }";
    scratch.package(&(fix + tests)).commit();
    one_command(&scratch, "HEAD", &[])
        .assert_exit(0, "- The test `broken` still failed after the fix")
        .assert_exit(
            0,
            "- The test `idle` shows no bug, because it passes before the fix too.",
        );
    one_command(&scratch, "HEAD", &["--out", "out"]).assert_exit(0, "");
    scratch
        .run(&["audit", "out", "--format=markdown"])
        .assert_exit(0, "- The test `broken` still failed after the fix")
        .assert_exit(0, "warning: the test `broken` still failed")
        .assert_exit(0, "; 1 test failed with the fix)");
}

#[test]
fn a_test_of_a_new_field_is_no_witness() {
    let scratch = Scratch::with_warm_target("fix-feature");
    scratch.package(GATE).commit();
    let feature = GATE
        .replace(
            "{ is_open:",
            "{ is_shut: std::sync::atomic::AtomicBool, is_open:",
        )
        .replace(
            "close(&self) {}",
            "close(&self) { self.is_shut.store(true, std::sync::atomic::Ordering::SeqCst); }",
        );
    let test = "#[test]\nfn shuts() { let gate = Gate::default(); gate.close(); assert!(gate.is_shut.into_inner()); }";
    scratch.package(&(feature + test)).commit();
    let run = one_command(&scratch, "HEAD", &[]);
    run.assert_exit(0, "`shuts` shows no bug, because it needs the new types");
    assert!(!run.err.contains("error"), "{}", run.err);
    one_command(&scratch, "HEAD", &["-v"]).assert_exit(0, "no field `is_shut`");
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[test]
fn a_later_test_refutes_a_narrowed_race_and_verifies_its_whole_fix() {
    let meter = |code: &str| {
        format!(
            "#[derive(Default)]\npub struct Meter {{ pub total: std::sync::Mutex<u32> }}\nimpl Meter {{ pub fn add(&self) {{\n{code}\n}} }}"
        )
    };
    let racy = "let seen = *self.total.lock().unwrap();\nstd::thread::yield_now();\n*self.total.lock().unwrap() = seen + 1;";
    let scratch = Scratch::with_warm_target("fix-later");
    scratch.package(&meter(racy)).commit();
    let half = scratch
        .package(&meter(&racy.replace("std::thread::yield_now();", "")))
        .commit();
    let whole = scratch
        .package(&meter("*self.total.lock().unwrap() += 1;"))
        .commit();
    let test = "#[test]
fn adds() {
    let meter = sample::Meter::default();
    std::thread::scope(|scope| { scope.spawn(|| meter.add()); meter.add() });
    assert_eq!(*meter.total.lock().unwrap(), 2);
}";
    scratch.write("tests/later.rs", test);

    one_command(&scratch, &half, &["--test", "adds"])
        .assert_exit(3, "the fix is incomplete, and a race is left")
        .assert_exit(3, "In the other order, the test passes.");
    one_command(&scratch, &whole, &["--test", "adds", "--out", "out"])
        .assert_exit(0, "VERIFIED     add-no-check-then-act");
    scratch
        .run(&["audit", "out"])
        .assert_exit(0, "audit result: ok (1 claim only for the cases");
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_moved_statement_is_told_with_whoever_ran_between_its_places() {
    let scratch = Scratch::with_warm_target("fix-by-a-move");
    let source = |first: &str, second: &str| {
        format!(
            "use std::sync::atomic::{{AtomicBool, Ordering::SeqCst}};
#[derive(Default)]
pub struct Shop {{ is_open: AtomicBool, has_stock: AtomicBool }}
impl Shop {{
    pub fn open(&self) {{
        self.{first}.store(true, SeqCst);
        self.{second}.store(true, SeqCst);
    }}
    pub fn can_sell(&self) -> bool {{ !self.is_open.load(SeqCst) || self.has_stock.load(SeqCst) }}
}}
#[test]
fn sells() {{
    let shop = Shop::default();
    std::thread::scope(|scope| {{ scope.spawn(|| shop.open()); assert!(shop.can_sell()) }});
}}"
        )
    };
    scratch.package(&source("is_open", "has_stock")).commit();
    scratch.package(&source("has_stock", "is_open")).commit();
    one_command(&scratch, "HEAD", &["--test", "sells", "--format=markdown"]).assert_exit(
        0,
        "between its two places: `has_stock` is false in `Shop::can_sell`",
    );
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn a_caller_that_only_follows_a_new_signature_is_not_the_fix() {
    let scratch = Scratch::with_warm_target("fix-with-a-new-signature");
    let source = |result: &str, body: &str, field: &str| {
        format!(
            "use std::sync::{{Mutex, atomic::{{AtomicU32, Ordering::SeqCst}}}};
#[derive(Default)]
pub struct Desk {{ next: AtomicU32, ids: Mutex<std::collections::BTreeSet<u32>> }}
impl Desk {{
    fn next_id(&self) -> {result} {{
        {body}
    }}
    pub fn register(&self) {{
        let id = self.next_id();
        self.ids.lock().unwrap().insert(id{field});
    }}
}}
#[test]
fn registers() {{
    let desk = Desk::default();
    std::thread::scope(|scope| {{ scope.spawn(|| desk.register()); desk.register() }});
    assert_eq!(desk.ids.lock().unwrap().len(), 2);
}}"
        )
    };
    let split = "let id = self.next.load(SeqCst); self.next.store(id + 1, SeqCst); id";
    scratch.package(&source("u32", split, "")).commit();
    let fixed = source("(u32,)", "(self.next.fetch_add(1, SeqCst),)", ".0");
    scratch.package(&fixed).commit();
    one_command(
        &scratch,
        "HEAD",
        &["--test", "registers", "--format=markdown"],
    )
    .assert_exit(0, "is fixed in `Desk::next_id`");
}

#[test]
fn the_tests_of_a_fix_that_are_over_the_limit_stand_in_the_result() {
    let scratch = Scratch::with_warm_target("fix-over-limit");
    scratch.package("pub fn answer() -> u8 { 0 }").commit();
    let test = |name: &str| {
        format!(
            "#[test]\nfn {name}() {{ assert_eq!(std::thread::spawn(answer).join().unwrap(), 1) }}\n"
        )
    };
    let fix = format!(
        "pub fn answer() -> u8 {{ 1 }}\n{}{}",
        test("first"),
        test("second")
    );
    scratch.package(&fix).commit();
    one_command(&scratch, "HEAD", &["--limit=1"])
        .assert_exit(0, "not verified (1 test of the fix over --limit");
}
