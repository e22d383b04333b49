//! Tests of the tests that do not count as models: ignored ones, and those without a choice.

use crate::model_command::{Run, lines, model, scratch};
use serde_json::{Value, json};

fn run(arguments: &[&str]) -> Run {
    let fixture = [
        "run",
        "--manifest-path",
        "fixtures/listed/Cargo.toml",
        "--offline",
        "--own-tests",
        "--lib",
    ];
    model(&[&fixture, arguments].concat())
}

#[track_caller]
fn check(run: &Run, code: i32, summary: &str) {
    let found = (run.code, run.out.lines().last());
    assert_eq!(found, (code, Some(summary)), "{}{}", run.out, run.err);
}

#[test]
fn an_ignored_test_runs_only_on_request() {
    let all = "test result: ok. 2 passed; 0 failed; 2 ignored; executions not counted";
    check(&run(&[]), 0, all);
    let included = "test result: FAILED. 3 passed; 1 failed; executions not counted";
    check(&run(&["--include-ignored"]), 1, included);
    let named = "test result: FAILED. 0 passed; 1 failed; executions not counted";
    check(&run(&["tests::ignored"]), 1, named);
    let none = "test result: incomplete. 0 passed; 0 failed; 2 ignored; no test was explored; 0 executions";
    check(&run(&["ignored"]), 4, none);
}

#[test]
fn no_format_calls_an_ignored_test_an_error_unless_all_are() {
    let text = |format, name| run(&["--message-format", format, name]).out;
    let junit = text("junit", "tests::");
    assert!(junit.contains(r#"<skipped message="ignored">"#), "{junit}");
    assert!(!junit.contains("<error"), "{junit}");
    assert!(!text("github", "tests::").contains("::error"));
    assert!(text("markdown", "tests::").contains("| ignored |"));

    assert!(text("junit", "ignored").contains(r#"<error message="no test was explored""#));
    assert!(text("github", "ignored").starts_with("::error title=models::no test was explored"));
}

/// Writes the results of one of two shards, with one overlaid test, and returns the file.
fn shard(name: &str, index: u32, verdict: &Value, notes: &[&str]) -> String {
    let path = format!("test_{index}");
    let lines = [
        json!({"reason": "start", "schema": 1, "workspace": "w", "command": "run",
            "shard": [index, 2], "scale": "ci", "budget_ms": 1}),
        json!({"reason": "model", "package": "p", "suite": "", "binary": "b", "path": path,
            "name": path, "kind": "overlaid", "shard": [0, 1], "verdict": verdict,
            "executions": 5, "prefixes": 0, "checked": 0, "bounds": [], "elapsed_ms": 1,
            "notes": notes}),
        json!({"reason": "end", "notes": ["a dependency stays real"]}),
    ];
    let file = scratch(&format!("{name}-{index}.jsonl"));
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(&file, lines.map(|line| format!("{line}\n")).concat()).unwrap();
    file.display().to_string()
}

#[test]
fn merged_tests_without_a_choice_pass_only_beside_an_explored_one() {
    let notes = ["there was no step at which two tasks could go on, and nothing was chosen"];
    let unexplored = json!({"kind": "nothing-explored"});
    let [first, second] = [0, 1].map(|index| shard("no-choice", index, &unexplored, &notes));
    let explored = shard("explored", 1, &json!({"kind": "complete"}), &[]);

    let mixed = model(&["run", "--merge", &first, &explored]);
    check(
        &mixed,
        0,
        "test result: ok. 2 passed (1 not concurrent); 0 failed; 10 executions",
    );
    assert!(mixed.out.contains("ok (not concurrent)"), "{}", mixed.out);
    assert!(
        mixed.out.contains("note: a dependency stays real"),
        "{}",
        mixed.out
    );
    let none = "test result: incomplete. 2 passed (2 not concurrent); 0 failed; no test was explored; 10 executions";
    check(&model(&["run", "--merge", &first, &second]), 4, none);

    let json = model(&[
        "run",
        "--message-format",
        "json",
        "--merge",
        &first,
        &explored,
    ]);
    let lines = lines(&json.out);
    assert_eq!(lines[1]["set_aside"], "no-choice");
    let counts = ["models", "without_choice", "ignored"].map(|field| lines[3][field].as_u64());
    assert_eq!(counts, [Some(1), Some(1), Some(0)]);
}
