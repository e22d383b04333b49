//! Tests GitHub's rules for annotations, fingerprints and the step summary.

use crate::harness::{Scratch, TWICE, interlock_with};

#[test]
fn a_long_annotation_loses_its_middle() {
    let scratch = Scratch::new("long-annotation");
    let name = "é".repeat(3000);
    scratch.package(
        &TWICE
            .replace("(m:", &format!("({name}:"))
            .replace("m.lock", &format!("{name}.lock")),
    );
    let run = scratch.run(&["--message-format", "github"]);
    let message = run
        .out
        .lines()
        .next()
        .unwrap()
        .splitn(3, "::")
        .last()
        .unwrap();
    assert!(
        message.len() <= 4096 && message.contains("shortened"),
        "{message}"
    );
}

#[test]
fn the_line_hash_is_left_to_github() {
    let scratch = Scratch::new("line-hash");
    let run = scratch.package(TWICE).run(&["--message-format", "sarif"]);
    run.assert_exit(1, "\"interlock/v1\"");
    assert!(!run.out.contains("primaryLocationLineHash"));
}

#[test]
fn only_the_step_summary_is_appended_to() {
    let scratch = Scratch::new("step-summary");
    scratch
        .package(TWICE)
        .write("summary", "old\n")
        .write("other", "old\n");
    interlock_with(
        &scratch.0,
        &[("GITHUB_STEP_SUMMARY", "summary".as_ref())],
        &[
            "--message-format=markdown=summary",
            "--message-format=markdown=other",
        ],
    );
    let read = |name| std::fs::read_to_string(scratch.0.join(name)).unwrap();
    assert_eq!(read("summary"), format!("old\n\n{}", read("other")));
}
