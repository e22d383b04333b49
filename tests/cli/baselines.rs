//! Tests that baselines, `--since` and `--in-diff` hide old findings and report new ones.

use super::harness::{Scratch, findings, interlock_in};

const ROOT: &str =
    "pub mod store; pub mod caller;\npub struct Node { pub log: std::sync::Mutex<u8> }\n";
const CALLER: &str =
    "pub fn commit(node: &crate::Node) { let _held = node.log.lock(); node.flush(); }\n";
const STORE: &str = "impl crate::Node {
    pub fn flush(&self) {}
    pub fn read(&self) { let _again = self.log.lock(); }
    pub fn first(&self) { let _held = self.log.lock(); self.read(); }
    pub fn second(&self) { let _guard = self.log.lock(); self.through(); }
    pub fn third(&self) { let _third = self.log.lock(); self.through(); }
    fn through(&self) { self.read(); }
}
";

fn service(name: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch
        .package(ROOT)
        .write("src/store.rs", STORE)
        .write("src/caller.rs", CALLER);
    scratch
}

fn add_bug(scratch: &Scratch) {
    scratch.write(
        "src/store.rs",
        STORE.replace("flush(&self) {}", "flush(&self) { self.through(); }"),
    );
}

/// Runs the command and returns, for each finding, the function that holds the lock.
fn holders(scratch: &Scratch, options: &[&str]) -> Vec<String> {
    let run = scratch.run(&[&["--message-format", "json"], options].concat());
    let found = findings(&run);
    assert_eq!(run.code, i32::from(!found.is_empty()), "{}", run.err);
    found
        .iter()
        .map(|finding| finding["steps"][0]["item"].as_str().unwrap().to_owned())
        .collect()
}

fn baseline(scratch: &Scratch) -> String {
    std::fs::read_to_string(scratch.0.join("interlock.baseline")).unwrap()
}

#[test]
fn a_baseline_hides_old_places_and_no_new_one_of_the_same_cause() {
    let scratch = service("baseline");
    scratch.run(&["baseline"]).assert_exit(0, "3 places");
    let written = baseline(&scratch);
    assert!(written.lines().is_sorted());
    scratch
        .run(&[])
        .assert_exit(0, "the baseline hides findings at 3 places");
    scratch
        .run(&["--no-baseline"])
        .assert_exit(1, "reentrant-lock");
    add_bug(&scratch);
    assert_eq!(holders(&scratch, &[]), ["sample::caller::commit"]);
    scratch.run(&["baseline"]).assert_exit(0, "not added");
    assert_eq!(baseline(&scratch), written);
    scratch
        .run(&["baseline", "--accept-new"])
        .assert_exit(0, "4 places");
}

#[test]
fn a_baseline_survives_a_move_and_shrinks_with_a_fix() {
    let scratch = service("shrinks");
    scratch.run(&["baseline"]);
    scratch.package(&ROOT.replace("store", "disk"));
    scratch.write(
        "src/disk.rs",
        format!("\n\n{}", STORE.replace("let _third = self.log.lock();", "")),
    );
    scratch.run(&[]).assert_exit(0, "2 places");
    scratch
        .run(&["baseline"])
        .assert_exit(0, "2 places (3 before)");
}

#[test]
fn a_baseline_survives_the_renaming_of_a_lock() {
    let scratch = service("renamed-lock");
    scratch.run(&["baseline"]).assert_exit(0, "3 places");
    scratch
        .package(&ROOT.replace("log", "journal"))
        .write("src/store.rs", STORE.replace("log", "journal"))
        .write("src/caller.rs", CALLER.replace("log", "journal"));
    scratch
        .run(&[])
        .assert_exit(0, "the baseline hides findings at 3 places");
}

#[test]
fn a_baseline_that_cannot_be_trusted_is_refused() {
    let scratch = service("bad-baseline");
    scratch.run(&["baseline"]);
    let written = baseline(&scratch);
    let with = |text: String| scratch.write("interlock.baseline", text).run(&[]);
    with(format!("{written}<<<<<<< HEAD\n")).assert_exit(2, "line 5 is a mark of a merge conflict");
    with(format!("{written}oops\n")).assert_exit(2, "line 5 is not");
    with(written.replace("baseline 1", "baseline 2")).assert_exit(2, "format 2");
    with(written.replace(env!("CARGO_PKG_VERSION"), "0.0.9")).assert_exit(0, "written by 0.0.9");
    scratch
        .run(&["--baseline", "absent"])
        .assert_exit(2, "there is no baseline");
}

#[test]
fn a_change_shows_its_finding_in_a_file_that_it_has_not_touched() {
    let scratch = service("since");
    scratch.commit();
    add_bug(&scratch);
    assert_eq!(
        holders(&scratch, &["--since", "HEAD"]),
        ["sample::caller::commit"]
    );
    for options in [&["diff"][..], &["diff", "--no-prefix", "-U0"]] {
        scratch.write("change.diff", scratch.git(options).replace('\n', "\r\n"));
        assert_eq!(
            holders(&scratch, &["--in-diff", "change.diff"]),
            ["sample::caller::commit"]
        );
    }
    scratch.commit();
    scratch
        .write("src/store.rs", STORE)
        .run(&["--since", "HEAD"])
        .assert_exit(0, "gone with this change: deny[reentrant-lock]");
    scratch
        .run(&["--in-diff", "change.diff"])
        .assert_exit(2, "already applied to your files");
}

#[test]
fn renamed_files_and_functions_bring_no_finding() {
    let scratch = service("renames");
    scratch.commit();
    scratch.git(&["mv", "src/store.rs", "src/disk.rs"]);
    scratch
        .package(&ROOT.replace("store", "disk"))
        .write("src/disk.rs", STORE.replace("fn first", "fn begin"))
        .commit();
    let diff = scratch.git(&["diff", "-M", "HEAD~"]);
    assert!(diff.contains("rename from"));
    scratch
        .write("change.diff", diff)
        .run(&["--in-diff", "change.diff"])
        .assert_exit(0, "old findings at 3 places");
    scratch
        .run(&["--since", "HEAD~"])
        .assert_exit(0, "old findings at 3 places");
}

#[test]
fn a_revision_that_is_not_there_is_named_with_the_cause() {
    let scratch = service("revisions");
    scratch.commit();
    scratch
        .run(&["--since", "nowhere"])
        .assert_exit(2, "`nowhere` is not a revision");
    add_bug(&scratch);
    scratch.commit();
    scratch.git(&["clone", "-q", "--depth=1", "--no-local", ".", "shallow"]);
    interlock_in(&scratch.0.join("shallow"), &["--since", "HEAD~"])
        .assert_exit(2, "this clone is shallow");
}

/// Asserts that `after` has a finding that is hidden neither by a baseline of `before` nor by
/// `--since`.
#[track_caller]
fn check_new(name: &str, before: &str, after: &str, expected: &str) {
    let scratch = Scratch::new(name);
    scratch.package(before).run(&["baseline"]);
    scratch.commit();
    scratch
        .package(after)
        .run(&["--message-format", "short"])
        .assert_exit(1, expected);
    scratch
        .run(&[
            "--message-format",
            "short",
            "--no-baseline",
            "--since",
            "HEAD",
        ])
        .assert_exit(1, expected);
}

#[test]
fn a_fixed_bug_does_not_stand_for_another() {
    let with = |calls: &str| {
        format!("async fn log() {{}} async fn sync() {{}} pub async fn close() {{ {calls} }}")
    };
    check_new(
        "swapped",
        &with("log(); sync().await;"),
        &with("log().await; sync();"),
        "sync`",
    );
}

#[test]
fn a_ring_that_grows_is_reported_at_its_new_place() {
    let order = |name, first, second| {
        format!(
            "pub fn {name}(s: &S) {{ let _x = s.{first}.lock(); let _y = s.{second}.lock(); }}\n"
        )
    };
    let locks = "pub struct S { a: std::sync::Mutex<u8>, b: std::sync::Mutex<u8> }\n".to_owned();
    let ring = locks + &order("pay", 'a', 'b') + &order("refund", 'b', 'a');
    check_new(
        "grown",
        &ring,
        &(ring.clone() + &order("cancel", 'b', 'a')),
        "src/lib.rs:4:",
    );
}

#[test]
fn an_old_double_lock_does_not_excuse_its_like_in_the_same_function() {
    let function = |new: &str| {
        let old = "let a = n.lock();\nlet b = n.lock();";
        format!("pub fn f(n: &std::sync::Mutex<u8>, is_fast: bool) {{\n{new}\n{old}\n}}\n")
    };

    let scratch = Scratch::new("alike");
    scratch.package(&function(""));
    scratch.run(&["baseline"]).assert_exit(0, "1 place");
    let before = scratch.commit();

    scratch.package(&function(
        "if is_fast { let c = n.lock(); let d = n.lock(); return; }",
    ));
    scratch
        .run(&["--since", &before, "--message-format", "short"])
        .assert_exit(1, "src/lib.rs:2:");
    let all = scratch.run(&["--message-format", "json"]);
    assert!(
        findings(&all)[0]["steps"]
            .as_array()
            .unwrap()
            .iter()
            .any(|step| step["line"] == 2),
        "{}",
        all.out
    );
}

#[test]
fn a_file_that_cannot_be_read_is_named_and_fixes_nothing() {
    let scratch = service("unread");
    let before = scratch.commit();
    scratch.write("src/store.rs", [b"// caf\xe9\n", STORE.as_bytes()].concat());
    for format in ["short", "steps", "github", "gitlab", "rustc-json"] {
        let run = scratch.run(&["--since", &before, "--message-format", format]);
        assert!(
            run.err.contains("not read: src/store.rs:1"),
            "{format}: {}",
            run.err
        );
        assert!(!run.out.contains("gone with this change"), "{}", run.out);
    }
}

#[test]
fn the_advised_command_accepts_what_was_shown() {
    let twice = super::harness::TWICE;
    for (cfg, options) in [
        ("test", "--all-targets"),
        ("test", "--tests --manifest-path Cargo.toml"),
        ("custom", "--cfg custom"),
        ("not(debug_assertions)", "--release"),
        ("not(feature = \"std\")", "-p sample --no-default-features"),
    ] {
        let scratch = Scratch::new("baseline-advice");
        scratch.package(&format!("pub fn other() {{}}\n#[cfg({cfg})] {twice}"));
        let manifest = scratch.read("Cargo.toml") + "[features]\ndefault = ['std']\nstd = []\n";
        scratch.write("Cargo.toml", manifest);
        scratch.write("interlock.toml", "[lints]\nreentrant-lock = 'allow'\n");
        let check = format!("check -D reentrant-lock --fail-on note {options}");
        let check = Vec::from_iter(check.split(' '));

        let run = scratch.run(&check);
        run.assert_exit(1, "accept all");
        let last_line = run.out.lines().last().unwrap();
        let (_, advised) = last_line.split_once("cargo interlock ").unwrap();
        let accepted = scratch.run(&Vec::from_iter(advised.split(' ')));
        accepted.assert_exit(0, "with 1 place");
        scratch.run(&check).assert_exit(0, "the baseline hides");
    }
}

#[test]
fn baseline_takes_the_flags_of_a_check() {
    let run = service("baseline-flags").run(&["baseline", "--workspace", "-A", "all"]);
    run.assert_exit(0, "with 0 places");
}
