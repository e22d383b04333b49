//! Tests the one summary of a job, through the action and through `cargo interlock ci`.

use super::{AUDIT, CLEAN, audit_step, bash, command, double_lock};
use crate::harness::{Run, Scratch};

/// Keeps a job from building the tests.
const STATIC: &str =
    "[ci]\nparts = ['check', 'review', 'audits', 'fix']\nargs.fix = ['--no-run']\n";

/// Returns a repository whose last commit is the change.
fn change(name: &str, before: &str, after: &str) -> Scratch {
    let scratch = Scratch::new(name);
    scratch
        .package(before)
        .write("audit.toml", AUDIT)
        .write("interlock.toml", STATIC)
        .commit();
    scratch.package(after).commit();
    scratch
}

fn job(scratch: &Scratch, more: &[&str]) -> Run {
    scratch.run(&[&["ci", "--since=HEAD~", "--format=markdown"], more].concat())
}

fn first_lines(summary: &str) -> String {
    Vec::from_iter(summary.lines().take(15)).join("\n")
}

#[test]
fn a_fix_that_brings_a_bug_is_headed_by_that_bug() {
    let other = "pub fn other(m: &std::sync::Mutex<u8>) { let a = m.lock(); let b = m.lock(); }";
    let scratch = change(
        "summary-warning",
        &double_lock(),
        &format!("{CLEAN}{other}"),
    );
    let (run, summary) = audit_step(&scratch, &[("since", "HEAD~"), ("audit-since", "HEAD~")]);
    run.assert_exit(1, "::error file=src/lib.rs,line=7,");
    let lines = Vec::from_iter(summary.lines().skip(2));
    assert!(lines[0].contains(": FAILED in check"), "{summary}");
    assert!(lines[2].starts_with("- **FAILED**: deadlock"), "{summary}");
    assert!(
        lines[3].starts_with("- **not verified**: a deadlock in `sample::append` is fixed"),
        "{summary}"
    );

    let output = scratch.read("target/output");
    let folder = output.trim().strip_prefix("reports=").unwrap();
    for (file, text) in [
        ("fix.md", "# Audit"),
        ("review.md", "**NEW WARNINGS**"),
        ("review-verdict", "new-warnings"),
        ("summary.html", "<details><summary>The full report"),
    ] {
        assert!(
            scratch.read(&format!("{folder}/{file}")).contains(text),
            "{file}"
        );
    }
}

#[test]
fn a_comment_passes_in_ten_lines_and_the_review_replaces_no_file_of_the_check() {
    let scratch = change("summary-line", CLEAN, &format!("// A log.{CLEAN}"));
    let run = job(&scratch, &[]);
    run.assert_exit(0, "on `sample`: ok\n")
        .assert_exit(0, "**audits**: 1 audit, ok");
    assert!(run.out.lines().count() <= 10, "{}", run.out);

    let words = [
        "--parts=review",
        "--arg=check=--each-feature",
        "--arg=check=--format",
        "--arg=check=json=all.json",
    ];
    job(&scratch, &words).assert_exit(0, "**review**: UNCHANGED");
    assert!(!scratch.0.join("all.json").exists());
}

#[test]
fn a_failed_audit_is_named_first_and_in_every_format() {
    let scratch = change("summary-failed", CLEAN, &double_lock());
    let formats = [
        "--format=sarif=out.sarif",
        "--format=junit=out.xml",
        "--format=github=out.txt",
    ];
    let run = job(&scratch, &formats);
    run.assert_exit(3, "FAILED in check, audits")
        .assert_exit(3, "cargo interlock audit audit.toml\n");
    assert!(
        first_lines(&run.out).contains("the claim is refuted; check 1 fails"),
        "{}",
        run.out
    );

    let sarif: serde_json::Value = serde_json::from_str(&scratch.read("out.sarif")).unwrap();
    let results = sarif["runs"][0]["results"].as_array().unwrap();
    let rules = Vec::from_iter(results.iter().map(|it| it["ruleId"].as_str().unwrap()));
    assert_eq!(rules, ["reentrant-lock", "audit"]);
    assert_eq!(scratch.read("out.xml").matches("<failure ").count(), 2);
    assert_eq!(
        scratch
            .read("out.txt")
            .matches("::error file=src/lib.rs")
            .count(),
        2
    );
}

#[test]
fn an_incomplete_fix_fails_the_job_only_if_the_user_opts_in() {
    let source = |first: &str| {
        format!(
            "{CLEAN}fn len(node: &Node) -> usize {{ node.log.lock().unwrap().len() }}
            pub fn report(node: &Node) -> usize {{
                let log = node.log.lock().unwrap();
                let first = {first};
                first + len(node)
            }}"
        )
    };
    let scratch = change(
        "summary-incomplete",
        &source("len(node)"),
        &source("log.len()"),
    );
    job(&scratch, &["--parts=fix"])
        .assert_exit(0, ": ok (1 warning)")
        .assert_exit(0, "**warning**: the fix is incomplete");
    scratch.write(
        "interlock.toml",
        format!("{STATIC}fail-on-incomplete-fix = true"),
    );
    job(&scratch, &["--parts=fix"]).assert_exit(3, "**FAILED**: the fix is incomplete");
    let run = job(
        &scratch,
        &["--parts=fix", "--arg=fix=--manifest-path=absent/Cargo.toml"],
    );
    assert!(run.out.contains("incomplete in fix"), "{}", run.out);
}

#[test]
fn a_part_without_an_answer_fails_the_job_and_says_why() {
    let scratch = change("summary-errors", CLEAN, &format!("// A log.{CLEAN}"));
    job(&scratch, &["--parts=check", "--arg=check=--help"])
        .assert_exit(4, "its command gave no result");
    job(&scratch, &["--since=fix=absent"]).assert_exit(2, "incomplete in fix");
    scratch.write("audit.toml", "[target");
    let run = job(&scratch, &["--format=github"]);
    run.assert_exit(2, "::error title=audits::incomplete: ");
    assert!(first_lines(&run.out).contains("audit.toml"), "{}", run.out);
    scratch.write("interlock.toml", "[ci]\nparts = ['explor']");
    job(&scratch, &[]).assert_exit(2, "`explore`");
}

#[test]
fn init_writes_a_job_that_runs_and_replaces_no_file() {
    let scratch = change("summary-init", CLEAN, &double_lock());
    scratch
        .run(&["init", "--ci=github"])
        .assert_exit(0, "wrote");
    let workflow = ".github/workflows/interlock.yml";
    assert!(scratch.read(workflow).contains("ci: true"));
    audit_step(&scratch, &[("ci", "true"), ("pull-request", "HEAD~")])
        .0
        .assert_exit(3, "NEW WARNINGS");
    scratch.write(workflow, "mine");
    scratch
        .run(&["init", "--ci=GitHub"])
        .assert_exit(2, "exists already");
    assert_eq!(scratch.read(workflow), "mine");

    scratch.write(".gitlab-ci.yml", "mine");
    scratch
        .run(&["init", "--ci=gitlab"])
        .assert_exit(0, "`include`");
    assert_eq!(scratch.read(".gitlab-ci.yml"), "mine");
    let script = command(&scratch.read(".gitlab/interlock.yml"));
    bash(&scratch, &format!("OUT=out\n{script}")).assert_exit(3, "ci result: FAILED");
    assert!(scratch.read("out/junit.xml").contains("<failure"));

    std::fs::rename(
        scratch.0.join(".gitlab/interlock.yml"),
        scratch.0.join(".gitlab-ci.yml"),
    )
    .unwrap();
    scratch
        .run(&["init", "--ci=gitlab"])
        .assert_exit(2, ".gitlab-ci.yml exists already");
}

#[test]
fn the_audits_of_every_place_are_decided() {
    let scratch = change("summary-places", CLEAN, &format!("// A log.{CLEAN}"));
    let other = AUDIT
        .replace("'.'", "'../..'")
        .replace("within = 'append'", "within = 'absent'");
    scratch
        .write("audits/other/audit.toml", &other)
        .write("docs/deep/audit.toml", &other)
        .write(".cargo/audit.toml", "[advisories]")
        .commit();
    let run = job(
        &scratch,
        &["--parts=audits", "--arg=audits=--jobs", "--arg=audits=2"],
    );
    run.assert_exit(4, "1 audit, ok")
        .assert_exit(4, "`other`: ")
        .assert_exit(4, "`deep`: ");
}
