//! Tests the job's summary of a pull request.

use super::{AUDIT, CLEAN, action, audit_step, bash, double_lock, step};
use crate::harness::Scratch;

/// Returns a repository whose last commit is the change.
fn change(name: &str, before: &str, after: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch.package(before).write("audit.toml", AUDIT).commit();
    scratch.package(after).commit();
    scratch
}

#[test]
fn a_fix_that_brings_a_warning_is_headed_by_the_warning() {
    let scratch = change(
        "summary-warning",
        &double_lock(),
        &format!(
            "{CLEAN}pub fn other(m: &std::sync::Mutex<u8>) {{ let a = m.lock(); let b = m.lock(); }}"
        ),
    );
    bash(&scratch, &action(&[("since", "HEAD~")])).assert_exit(1, "::error");
    let (run, summary) = audit_step(&scratch, &[("since", "HEAD~"), ("audit-since", "HEAD~")]);
    run.assert_exit(0, "# Audit");
    assert!(
        summary.starts_with("earlier\n**NEW WARNINGS**"),
        "{summary}"
    );
    assert!(!summary.contains("VERIFIED"), "{summary}");

    let output = scratch.read("target/output");
    let folder = output.trim().strip_prefix("reports=").unwrap();
    assert!(
        scratch
            .read(&format!("{folder}/fix.md"))
            .contains("# Audit")
    );
}

#[test]
fn the_draft_of_a_fix_is_shown_however_the_review_is_worded() {
    let scratch = change("summary-reworded", &double_lock(), CLEAN);
    let check = action(&[("since", "HEAD~")]);
    let reword = r#"echo 'Better.' > "$RUNNER_TEMP/interlock-review.md""#;
    bash(&scratch, &format!("{check}\n{reword}")).assert_exit(0, "");
    let (run, summary) = audit_step(&scratch, &[("since", "HEAD~"), ("audit-since", "HEAD~")]);
    run.assert_exit(0, "");
    assert!(summary.starts_with("earlier\nBetter.\n"), "{summary}");
    assert!(summary.contains("The drafted audit"), "{summary}");
}

#[test]
fn an_ordinary_change_gets_one_line_and_no_file_of_the_check_is_replaced() {
    let scratch = change("summary-line", CLEAN, &format!("{CLEAN}pub fn more() {{}}"));
    let args = "--each-feature --format json=all.json";
    let (run, summary) = audit_step(
        &scratch,
        &[
            ("audit-since", "HEAD~"),
            ("audits", "audit.toml"),
            ("args", args),
        ],
    );
    run.assert_exit(0, "");
    assert!(summary.starts_with("earlier\n**UNCHANGED**"), "{summary}");
    assert!(summary.ends_with("audits pass.\n"), "{summary}");
    assert_eq!(summary.lines().count(), 2, "{summary}");
    assert!(!scratch.0.join("all.json").exists());
}

#[test]
fn a_failed_committed_audit_is_the_one_verdict() {
    let scratch = change("summary-failed", CLEAN, &double_lock());
    let (run, summary) = audit_step(&scratch, &[("since", "HEAD~"), ("audits", "audit.toml")]);
    run.assert_exit(3, "");
    let (open, fold) = summary.split_once("<details>").unwrap();
    assert!(open.starts_with("earlier\n**AUDIT FAILED**"), "{open}");
    assert_eq!(open.matches("**").count(), 2, "{open}");
    assert!(open.contains("reentrant-lock"), "{open}");
    assert!(fold.contains("**REFUTED**"), "{fold}");
}

#[test]
fn only_a_wrong_input_fails_the_job_through_a_draft() {
    let scratch = change("summary-draft", CLEAN, "");
    for (status, code, text) in [(2, 2, ""), (3, 0, ""), (4, 0, ""), (101, 0, "::warning")] {
        scratch.write("target/summary.md", "");
        let script = format!(
            "cargo-interlock() {{ return {status}; }}\nGITHUB_OUTPUT=target/output GITHUB_STEP_SUMMARY=target/summary.md\n{}",
            step("Audit", &[("audit-since", "HEAD~")])
        );
        bash(&scratch, &script).assert_exit(code, text);
        assert!(
            scratch
                .read("target/summary.md")
                .starts_with("**INCOMPLETE**")
        );
    }
}
