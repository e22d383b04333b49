//! Tests of checks that run a test, and of controls by switch, patch and commit.

use super::audit_subject::{EDIT, ORDER, SOURCE, SWITCH, TEST, TESTS, buggy, subject};

#[test]
fn high_needs_a_static_check_and_a_test_that_each_notice_the_bug() {
    let scratch = subject("high", &[ORDER, TEST, EDIT, SWITCH]);
    let audit = |parts: &[&str]| scratch.claim(parts).run(&["audit", "--format=json"]);
    audit(&[ORDER, TEST, EDIT, SWITCH])
        .assert_exit(0, "HIGH")
        .assert_exit(0, "BUG=no-stop cargo test --test remap -- --exact");
    audit(&[TEST, SWITCH]).assert_exit(0, "MEDIUM");
    audit(&[ORDER, TEST, EDIT])
        .assert_exit(4, "check 2 was never seen to fail with the bug put back");

    let aside =
        "[[claim.check]]\nkind = 'call-present'\ncall = 'Monitor::retire'\nwithin = 'remap'";
    audit(&[aside, TEST, SWITCH]).assert_exit(0, "MEDIUM");

    scratch.package(&buggy());
    audit(&[TEST, SWITCH]).assert_exit(3, "check 1 fails: nobody watches");
}

#[test]
fn a_diff_runs_the_tests_of_both_commits() {
    let scratch = subject("diff-runs", &[ORDER, TEST, EDIT, SWITCH]);
    scratch.package(&buggy()).commit();
    scratch.package(SOURCE).commit();
    scratch
        .run(&["audit", "diff", "HEAD~1", "HEAD"])
        .assert_exit(0, "| `handoff` | REFUTED | VERIFIED | better |")
        .assert_exit(0, "functions changed: `sample::Monitor::remap`");
}

#[test]
fn no_run_builds_nothing_and_verifies_nothing() {
    let scratch = subject("no-run", &[ORDER, TEST, EDIT, SWITCH]);
    let run = |more: &[&str]| scratch.run(&[&["audit", "--no-run"], more].concat());
    run(&[]).assert_exit(4, "NOT RUN      handoff");
    run(&["--allow-not-run"]).assert_exit(0, "NOT RUN      handoff");
    assert!(!scratch.0.join("Cargo.lock").exists());

    scratch.claim(&[ORDER, TEST, &EDIT.replace("''", "'self.stop();'"), SWITCH]);
    run(&["--allow-not-run"]).assert_exit(4, "control 1 did not make the check fail");
}

#[test]
fn a_test_that_gives_no_result_does_not_pass() {
    let scratch = subject("no-result", &[]);
    for (name, why) in [
        ("skipped", "it is ignored"),
        ("leaves", "exited before its end"),
        ("waits", "hung"),
        ("unmonitored", "did you mean `unmonitored_is_impossible`"),
    ] {
        let test = TEST.replace("unmonitored_is_impossible", name);
        let limit = if name == "waits" { "1s" } else { "30s" };
        let run = scratch
            .claim(&[&test, SWITCH])
            .run(&["audit", "--hang-after", limit]);
        run.assert_exit(4, why);
    }

    scratch.write(
        "tests/remap.rs",
        format!("{TESTS} fn broken() {{ absent() }}"),
    );
    let run = scratch
        .claim(&[TEST, SWITCH])
        .run(&["audit", "--allow-not-run"]);
    run.assert_exit(4, "failed to build the tests");
}

#[test]
fn a_switch_must_cause_its_own_symptom() {
    let scratch = subject("symptom", &[]);
    let audit = |control: &str| scratch.claim(&[TEST, control]).run(&["audit"]);
    audit(&SWITCH.replace("no-stop", "typo"))
        .assert_exit(4, "check 1 has the result `pass` with the bug put back");
    // The word occurs only in the test's name, which the harness prints.
    audit(&SWITCH.replace("nobody watches", "unmonitored"))
        .assert_exit(4, "without the expected text");

    let run = scratch.claim(&[ORDER, EDIT, SWITCH]).run(&["audit"]);
    run.assert_exit(4, "control 2 did not make the check fail");
    let manifest = scratch.claim(&[TEST, SWITCH]).read("audit.toml");
    scratch.write("audit.toml", manifest.replace("bug_variable = 'BUG'", ""));
    scratch.run(&["audit"]).assert_exit(4, "no `bug_variable`");
}

#[test]
fn an_edit_reaches_a_test_through_a_copy() {
    let scratch = subject("edit-copy", &[]);
    let audit = |parts: &[&str]| scratch.claim(parts).run(&["audit", "--format=json"]);
    audit(&[ORDER, TEST, EDIT, "checks = [1, 2]"]).assert_exit(0, "HIGH");
    assert_eq!(scratch.read("src/lib.rs"), SOURCE);

    let harmless = EDIT.replace("''", "'self.stop(); self.stop();'");
    audit(&[TEST, EDIT, &harmless]).assert_exit(4, "control 2 did not make the check fail");
    audit(&[TEST, &EDIT.replace("''", "'self.absent();'")]).assert_exit(4, "failed to build");
}

#[test]
fn a_commit_puts_the_bug_back() {
    let scratch = subject("commit", &[ORDER]);
    let before = scratch
        .package(&buggy())
        .write("tests/remap.rs", "")
        .commit();
    let fixed = scratch
        .package(SOURCE)
        .write("tests/remap.rs", TESTS)
        .commit();
    let audit = |checks: &str, revision: &str, more: &str| {
        let control = format!("[[claim.control]]\ncommit = '{revision}'\n{more}");
        scratch.claim(&[checks, &control]).run(&["audit"])
    };

    audit(ORDER, "HEAD~1", "")
        .assert_exit(0, &format!("- digest: `{before}`"))
        .assert_exit(0, "-        self.stop();");
    audit(TEST, &before, "").assert_exit(4, "no test is called");
    audit(TEST, &before, "files = ['src']").assert_exit(0, "nobody watches");
    // The manifest is not in the commit, but that is no difference.
    audit(ORDER, &fixed, "").assert_exit(4, "has the same files");
    audit(ORDER, &fixed, "files = ['src']").assert_exit(4, "has the same files");
    audit(ORDER, &before, "files = ['absent']").assert_exit(4, "has `absent`");
    audit(ORDER, "absent", "").assert_exit(4, "is not a revision");
}

#[test]
fn a_patch_puts_the_bug_back_however_it_was_saved() {
    let control = "[[claim.control]]\npatch = 'bug.patch'";
    let scratch = subject("patch", &[ORDER, control]);
    scratch.run(&["audit"]).assert_exit(2, "bug.patch");
    scratch.commit();
    let patch = scratch.package(&buggy()).git(&["diff"]);
    scratch.package(SOURCE);

    let plain = patch.replace(" a/", " ").replace(" b/", " ");
    for saved in [
        &patch,
        &format!("\u{feff}{}", patch.replace('\n', "\r\n")),
        &plain,
    ] {
        scratch
            .write("bug.patch", saved)
            .run(&["audit"])
            .assert_exit(0, "VERIFIED");
    }
    for wrong in [
        &patch.replace("retire", "other"),
        &patch.replace("src/", "../"),
        "",
    ] {
        let run = scratch.write("bug.patch", wrong).run(&["audit"]);
        run.assert_exit(4, "the patch does not apply");
    }
    assert_eq!(scratch.read("src/lib.rs"), SOURCE);
}

#[test]
fn a_check_can_use_a_declared_order() {
    let check = "[[claim.check]]\nkind = 'order'\nwithin = 'Monitor::remap'\norder = 'handoff'";
    let scratch = subject("declared", &[check, EDIT]);
    scratch
        .run(&["audit"])
        .assert_exit(4, "no `[[order]]` with the id `handoff`");
    let order = "[[order]]\nid = 'handoff'\nafter = 'retire'\nrequire = ['stop']\nbefore = 'start'";
    scratch
        .write("interlock.toml", order)
        .run(&["audit"])
        .assert_exit(0, "VERIFIED");
}

#[test]
fn a_wrong_key_of_a_new_kind_leaves_the_check_unrun() {
    let scratch = subject("wrong-key", &[&TEST.replace("target", "traget")]);
    let run = scratch.run(&["audit"]);
    run.assert_exit(4, "INCONCLUSIVE handoff")
        .assert_exit(4, "did you mean `target`");
    let run = scratch
        .claim(&[ORDER, EDIT, "commit = 'HEAD'"])
        .run(&["audit"]);
    run.assert_exit(2, "write a separate one for each");
}

#[test]
fn a_test_that_fails_in_every_copy_notices_nothing() {
    let scratch = subject("baseline", &[TEST, EDIT]);
    let test = "#[test] fn unmonitored_is_impossible() { std::fs::read(\"local.rs\").unwrap(); }";
    scratch.write("tests/remap.rs", test).commit();
    scratch
        .write(".gitignore", "target\nlocal.rs")
        .write("local.rs", "");
    scratch
        .run(&["audit"])
        .assert_exit(4, "an unchanged copy fails");
}

#[cfg(unix)]
#[test]
fn a_test_gets_the_environment_of_cargo() {
    let scratch = subject("cargo-env", &[TEST, SWITCH]);
    let needs = "std::env::var(\"SITE\").unwrap(); monitor.remap();";
    scratch
        .write("tests/remap.rs", TESTS.replace("monitor.remap();", needs))
        .write(".cargo/config.toml", "[env]\nSITE = 'a'");
    scratch.run(&["audit"]).assert_exit(0, "VERIFIED");
}

#[test]
fn an_undo_builds_without_the_tests_that_need_the_fix() {
    let undo = "[[claim.control]]
undo = 'all'
[[undo]]
id = 'all'
from_commit = 'old'
file = 'src/moved_since.rs'
diff = '''
         self.retire();
-        self.stop();
+        std::thread::park();
@@
-pub fn added() {}
'''";
    let scratch = subject("undo", &["symptom = 'It freezes'", TEST, undo]);
    scratch.package(&format!(
        "#![deny(warnings)]{SOURCE}/// New.\npub fn added() {{}}\n"
    ));
    scratch.write(
        "tests/remap.rs",
        format!("{TESTS}#[test]\nfn other() {{ sample::added() }}\n"),
    );
    scratch
        .run(&["audit", "--hang-after=1s"])
        .assert_exit(0, "VERIFIED ")
        .assert_exit(0, "hung");
}
