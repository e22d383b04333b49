//! Runs the commands of the CI recipes with bash, reading them from their files. Steps specific to
//! the CI host are not run.

mod pull_request;
mod release;
mod summary;

use super::harness::{Run, Scratch};
use super::support::recipe::{bash, command, read, recipe, step, value};

const CLEAN: &str = "
pub struct Node { log: std::sync::Mutex<Vec<u8>> }
pub fn append(node: &Node) {
    let mut log = node.log.lock().unwrap();
    log.push(1);
}
";

const AUDIT: &str = "
[target]
path = '.'
[[claim]]
id = 'once'
title = 'The log is locked once'
check = [{ kind = 'lock-not-acquired-while', lock = 'Node::log', within = 'append' }]
control = [{ edit = 'append', insert_before = 'log.push(1)', with = 'let again = node.log.lock();' }]
";

fn double_lock() -> String {
    CLEAN.replace("log.push", "let twice = node.log.lock();\n    log.push")
}

fn action(inputs: &[(&str, &str)]) -> String {
    step("Run the job", inputs)
}

/// Asserts that `script` passes on clean code and exits with `code` on a double lock.
///
/// `artifacts` lists `(file, text)` pairs. Both runs must write each file. The file must contain
/// `text` after a failing run, and must not contain it after a passing run.
#[track_caller]
fn check(name: &str, script: &str, code: i32, artifacts: &[(&str, &str)]) -> Run {
    let scratch = Scratch::new(&format!("recipe-{name}"));
    let run_on = |source: &str, code: i32| {
        scratch.package(source).write("audit.toml", AUDIT).commit();
        let run = bash(&scratch, script);
        run.assert_exit(code, "");
        for (file, text) in artifacts {
            let report = std::fs::read_to_string(scratch.0.join(file))
                .expect("the recipe names what it writes");
            assert_eq!(
                report.contains(text),
                code != 0,
                "{text:?} in {file}:\n{report}"
            );
        }
        run
    };
    run_on(CLEAN, 0);
    run_on(&double_lock(), code)
}

#[test]
fn the_action_annotates() {
    check("action", &action(&[]), 1, &[]).assert_exit(1, "::error file=src/lib.rs");
}

#[test]
fn the_action_passes_its_inputs_on_as_text() {
    let scratch = Scratch::new("recipe-inputs");
    let clean = scratch.package(CLEAN).commit();
    scratch.package(&double_lock()).commit();
    bash(&scratch, &action(&[("since", &clean)])).assert_exit(1, "::error");
    bash(&scratch, &action(&[("since", "HEAD")])).assert_exit(0, "");
    bash(
        &scratch,
        &action(&[("args", "--all-features\n-W all"), ("sarif", "a $b.sarif")]),
    )
    .assert_exit(0, "::warning");
    assert!(scratch.0.join("a $b.sarif").exists());
}

/// Runs the action, and returns the run and the job's summary.
fn audit_step(scratch: &Scratch, inputs: &[(&str, &str)]) -> (Run, String) {
    scratch.write("target/summary.md", "earlier\n");
    let variables = "export GITHUB_OUTPUT=target/output GITHUB_STEP_SUMMARY=target/summary.md\n";
    let run = bash(scratch, &(variables.to_owned() + &action(inputs)));
    (run, scratch.read("target/summary.md"))
}

#[test]
fn the_action_appends_a_committed_audit_to_the_summary() {
    let scratch = Scratch::new("recipe-summary");
    for (source, code, verdict) in [
        (CLEAN, 0, "1 audit, ok"),
        (&double_lock(), 3, "**REFUTED**"),
    ] {
        scratch.package(source).write("audit.toml", AUDIT);
        let (run, summary) = audit_step(&scratch, &[("audits", "audit.toml")]);
        run.assert_exit(code, "");
        assert!(
            summary.starts_with("earlier\n\n# cargo interlock"),
            "{summary}"
        );
        assert!(summary.contains(verdict), "{summary}");
    }
}

#[test]
fn the_action_audits_a_fix_and_passes_any_other_change() {
    let scratch = Scratch::new("recipe-fix");
    let buggy = scratch.package(&double_lock()).commit();
    let fixed = scratch.package(CLEAN).commit();
    scratch.package(&format!("{CLEAN}fn more() {{}}")).commit();
    for (since, text) in [(buggy, "**VERIFIED**"), (fixed, "UNCHANGED")] {
        let (run, summary) = audit_step(&scratch, &[("audit-since", &since)]);
        run.assert_exit(0, "");
        assert!(summary.contains(text), "{summary}");
    }
    let (run, _) = audit_step(&scratch, &[("audit-since", "absent")]);
    run.assert_exit(2, "absent");
}

#[test]
fn code_scanning_gets_its_sarif() {
    let recipe = recipe("SARIF upload");
    let script = action(&[("sarif", value(&recipe, "sarif:"))]);
    check(
        "sarif",
        &script,
        1,
        &[(value(&recipe, "sarif_file:"), "ruleId")],
    );
}

#[test]
fn an_audit_leaves_its_report() {
    let recipe = recipe("Audit report");
    check(
        "audit",
        &command(&recipe),
        3,
        &[(
            &format!("{}/report.md", value(&recipe, "path:")),
            "**REFUTED**",
        )],
    );
}

#[test]
fn gitlab_gets_its_code_quality_report() {
    let recipe = recipe("GitLab");
    check(
        "gitlab",
        &command(&recipe),
        1,
        &[(value(&recipe, "codequality:"), "check_name")],
    )
    .assert_exit(1, "reentrant-lock");
}

#[test]
fn jenkins_gets_its_junit_report() {
    let recipe = recipe("Jenkins");
    check(
        "jenkins",
        &command(&recipe),
        1,
        &[(value(&recipe, "testResults:"), "<failure")],
    )
    .assert_exit(1, "reentrant-lock");
}

#[test]
fn the_hook_refuses_a_double_lock() {
    let hooks = read(".pre-commit-hooks.yaml");
    assert_eq!(value(&hooks, "id:"), value(&recipe("pre-commit"), "id:"));
    check("hook", value(&hooks, "entry:"), 1, &[]).assert_exit(1, "reentrant-lock");
}

#[test]
fn every_toolchain_is_the_stated_rust_version() {
    let manifest = read("Cargo.toml");
    for file in ["action.yml", ".github/workflows/release.yml", "docs/ci.md"] {
        let text = read(file);
        let numbers = text.split(|sign: char| !sign.is_ascii_digit() && sign != '.');
        let mut versions: Vec<&str> = numbers.filter(|number| number.starts_with("1.")).collect();
        versions.dedup();
        assert_eq!(versions, [value(&manifest, "rust-version =")], "{file}");
    }
}

#[test]
fn the_action_refuses_inputs_that_would_run_no_test() {
    let scratch = Scratch::new("recipe-test-inputs");
    scratch.package(CLEAN);
    bash(&scratch, &action(&[("explore", "false")])).assert_exit(0, "");
    for (inputs, message) in [
        (&[("test", "yes")][..], "true or false"),
        (&[("explore", "1")], "true or false"),
        (&[("test", "true"), ("shard", "1/2")], "explore: true"),
        (&[("explore", "true"), ("shard", "/2")], "must be I/N"),
    ] {
        bash(&scratch, &action(inputs)).assert_exit(2, message);
    }
}
