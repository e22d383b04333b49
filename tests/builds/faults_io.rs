//! Tests of `--faults=io`. The explored tests, and the marks of their results, are in `fixtures/io-faults`.

use std::sync::LazyLock;

use serde_json::Value;

use super::harness::{Run, Scratch, interlock_with, root};
use super::model_command::scratch;

/// A failure or a note. An expected one has only a part of the text.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Finding {
    /// The level, test, file and line.
    subject: String,
    text: String,
}

/// Runs the command in a copy of the fixture, which the replays of its stored tokens use too.
pub(super) fn run(arguments: &[&str]) -> Run {
    static COPY: LazyLock<Scratch> = LazyLock::new(|| {
        let copy = Scratch::lasting("faults-io").with_fixture("io-faults");
        copy.write("older", "a");
        copy
    });
    let variables = [
        ("CARGO_TARGET_DIR", &*scratch("target")),
        ("OLDER_FILE", &COPY.0.join("older")),
    ];
    interlock_with(&COPY.0, &variables, arguments)
}

#[test]
fn an_injected_error_is_followed_to_the_line_that_mishandles_it() {
    let mut expected = Vec::new();
    for module in ["lib", "files", "sockets", "tests", "workers"] {
        expected.extend(marks(&format!("src/{module}.rs")));
    }

    let run = run(&[
        "test",
        "--explore",
        "--faults=io",
        "--executions=24",
        "--format=json",
    ]);
    let lines = run
        .out
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let results: Vec<Value> = lines.filter(|line| line["reason"] == "test").collect();
    assert_eq!(results.len(), 43, "{}{}", run.out, run.err);

    let mut found: Vec<Finding> = results.iter().flat_map(findings).collect();
    found.sort();
    expected.sort();
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (found, expected) in found.iter().zip(&expected) {
        assert_eq!(found.subject, expected.subject);
        assert!(found.text.contains(&expected.text), "{found:?}");
    }

    for result in results.iter().filter(|result| result["failure"].is_null()) {
        let counts = &result["fault_search"]["kinds"][0];
        let has_no_point = text_of(&result["path"]).contains("no_point");
        assert_eq!(
            counts["tried"].as_u64().unwrap() == 0,
            has_no_point,
            "{result}"
        );
        assert_eq!(counts["untried"], 0, "{result}");
    }
}

fn fixture_file(file: &str) -> String {
    std::fs::read_to_string(root().join("fixtures/io-faults").join(file)).unwrap()
}

/// Reads the marks `//~ LEVEL TEST: TEXT` of a file.
fn marks(file: &str) -> Vec<Finding> {
    let mut marks = Vec::new();
    for (line, number) in fixture_file(file).lines().zip(1..) {
        for mark in line.split(" //~ ").skip(1) {
            let (level_and_test, text) = mark.split_once(": ").unwrap();
            marks.push(Finding {
                subject: format!("{level_and_test} {file}:{number}"),
                text: text.to_owned(),
            });
        }
    }
    marks
}

fn findings(result: &Value) -> Vec<Finding> {
    let test = text_of(&result["path"]).trim_start_matches("tests::");
    let finding = |level: &str, place: &Value, text: &Value| Finding {
        subject: format!(
            "{level} {test} {}:{}",
            text_of(&place["file"]),
            place["line"]
        ),
        text: text_of(text).to_owned(),
    };
    if result["failure"].is_object() {
        return vec![finding(
            "FAILED",
            &result["faults"][0],
            &result["failure"]["message"],
        )];
    }
    let notes = result["fault_search"]["notes"]
        .as_array()
        .into_iter()
        .flatten();
    notes
        .map(|note| finding("note", note, &note["text"]))
        .collect()
}

fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
