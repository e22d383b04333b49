//! Runs programs for every acquiring method of `std`, `lock_api` and tokio under `test` and under
//! `test --explore`, and compares each answer with the right one.
//!
//! `fixtures/lock-table/disagreements.tsv` lists the deadlocks of which a command only names the waits,
//! for a reason that `docs/recording.md` or `model-runner/docs/executions.md` gives.
//! The list may only shrink.
//!
//! Each method runs in its most telling forms, and in all with `INTERLOCK_SCALE=full`.
//! `INTERLOCK_PROGRAMS=tokio_Mutex,queued` keeps the tests whose names contain one of these texts.

mod methods;
mod programs;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{env, fs};

use interlock_waits::internal::{Action, OPERATIONS};
use serde_json::Value;

use self::programs::{Program, STUCK};
use super::harness::{Scratch, command, root};
use super::model_command::scratch;

const FILE: &str = "tests/programs.rs";
const HEADER: &str = "#![allow(unused, non_snake_case)]
use std::sync::{Arc, LazyLock};
use std::{thread, time::Instant};
use lock_table::*;
";
/// Ends a test whose wait the recorder does not see.
const NEXTEST: &str = "profile.default.slow-timeout = { period = '120s', terminate-after = 1 }";

static PROGRAMS: LazyLock<Vec<Program>> =
    LazyLock::new(|| programs::programs(&methods::methods(&fixture("Cargo.toml"))));

/// A command's result for one test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Passes,
    /// The test fails as a deadlock, and the output has the line of each stuck call.
    Deadlock,
    /// The output has the line of each stuck call, but does not decide that it is a deadlock.
    NamesWaits,
    /// The test passes, but has a `deny` finding.
    Predicted,
    /// The test does not pass, and the output lacks a stuck call.
    Unexplained,
}

/// A program, in the test's thread or beside it.
struct Test {
    program: &'static Program,
    /// The program's form, followed by `_beside` if another thread runs it.
    variant: String,
    lines: Range<usize>,
    stuck_lines: Vec<usize>,
}

/// The answer and the output of each test, by its name.
type Answers = BTreeMap<String, (Answer, String)>;

#[test]
fn recorded_tests_give_the_right_answers() {
    let package = Scratch::lasting("lock-table-test").with_fixture("lock-table");
    let tests = add_tests(&package);
    // The first deadlock ends a process, so each test needs its own. They mostly sleep.
    let events = run(
        &package.0,
        "test --nextest --hang-after=5s --format=short=findings.txt --locked --test=programs \
         --no-fail-fast --test-threads=48 --message-format=libtest-json",
    );
    let findings = package.read("findings.txt");

    let mut answers = Answers::new();
    for event in events {
        if event["type"] != "test" || event["event"] == "started" {
            continue;
        }
        let (_, name) = event["name"].as_str().unwrap().split_once('$').unwrap();
        let test = &tests[name];
        let mut output = event["stdout"].as_str().unwrap_or_default().to_owned();
        let answer = if event["event"] == "ok" {
            output.extend(
                findings
                    .lines()
                    .filter(|finding| test.is_denied_by(finding)),
            );
            if output.is_empty() {
                Answer::Passes
            } else {
                Answer::Predicted
            }
        } else if !test.has_stuck_calls_in(&output) {
            Answer::Unexplained
        } else if output.contains("deadlock in `") {
            Answer::Deadlock
        } else {
            Answer::NamesWaits
        };
        answers.insert(name.to_owned(), (answer, output));
    }
    compare("test", &tests, &answers);
}

#[test]
fn explored_tests_give_the_right_answers() {
    let package = Scratch::lasting("lock-table-overlay").with_fixture("lock-table");
    let tests = add_tests(&package);
    let lines = run(
        &package.0,
        "test --explore --locked --test=programs --executions=6 --quiet --format=json",
    );

    let mut answers = Answers::new();
    for line in lines {
        let Some(name) = line["path"].as_str() else {
            continue;
        };
        let failure = &line["failure"];
        let message = failure["message"].as_str().unwrap_or_default();
        let mut output = format!("{} {message} {}", line["words"], line["notes"]);
        let mut stuck_steps = String::new();
        for step in failure["steps"].as_array().into_iter().flatten() {
            if step["what"] == "STUCK" && step["file"] == FILE {
                stuck_steps += &format!("\n{FILE}:{}", step["line"]);
            }
        }
        output += &stuck_steps;

        let test = &tests[name];
        let answer = match line["outcome"].as_str().unwrap() {
            "failed"
                if message.starts_with("deadlock") && test.has_stuck_calls_in(&stuck_steps) =>
            {
                Answer::Deadlock
            }
            "ok" if test.has_stuck_calls_in(&output) => Answer::NamesWaits,
            "ok" => Answer::Passes,
            _ => Answer::Unexplained,
        };
        answers.insert(name.to_owned(), (answer, output));
    }
    compare("overlay", &tests, &answers);
}

#[test]
fn every_public_acquiring_operation_has_a_program() {
    let mut untested = BTreeSet::new();
    for row in OPERATIONS {
        // The programs reach the raw locks through the types that wrap them.
        if !row.owner.starts_with("Raw") && !matches!(row.action, Action::Release(_)) {
            untested.insert(format!("{}::{}::{}", row.library, row.owner, row.method));
        }
    }
    for program in PROGRAMS.iter() {
        untested.remove(&program.method);
    }
    assert!(untested.is_empty(), "{untested:#?}");
}

impl Test {
    fn has_stuck_calls_in(&self, output: &str) -> bool {
        let named = lines_in(output);
        !self.stuck_lines.is_empty() && self.stuck_lines.iter().all(|line| named.contains(line))
    }

    fn is_denied_by(&self, finding: &str) -> bool {
        finding.contains(": deny[")
            && lines_in(finding)
                .iter()
                .any(|line| self.lines.contains(line))
    }
}

/// Returns the lines of the programs' file that a text names.
fn lines_in(text: &str) -> Vec<usize> {
    text.split(&format!("{FILE}:"))
        .skip(1)
        .filter_map(|rest| {
            rest.split(|c: char| !c.is_ascii_digit())
                .next()?
                .parse()
                .ok()
        })
        .collect()
}

fn fixture(file: &str) -> PathBuf {
    root().join("fixtures/lock-table").join(file)
}

fn variants(program: &Program) -> [String; 2] {
    [program.form.to_owned(), format!("{}_beside", program.form)]
}

fn test_name(method: &str, variant: &str) -> String {
    format!("{}__{variant}", method.replace("::", "_"))
}

fn is_selected(program: &Program, variant: &str) -> bool {
    let name = test_name(&program.method, variant);
    let filter = env::var("INTERLOCK_PROGRAMS").unwrap_or_default();
    let is_timed = program.method.ends_with("_for") || program.method.ends_with("_until");
    let is_telling = match variant {
        // Beside a passing test, only the wait-for graph can tell that a program is stuck.
        "inversion_beside" | "queued_beside" => true,
        "back_off" => is_timed,
        "twin" => !is_timed,
        _ => program.method.ends_with("::lock"),
    };
    let is_full = env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full");
    (is_telling || is_full) && filter.split(',').any(|text| name.contains(text))
}

/// Adds the selected tests to a copy of the fixture, and returns them by name.
fn add_tests(package: &Scratch) -> BTreeMap<String, Test> {
    let mut source = HEADER.to_owned();
    let mut next_line = HEADER.lines().count() + 1;
    let mut tests = BTreeMap::new();
    for program in PROGRAMS.iter() {
        let function = test_name(&program.method, program.form);
        let [direct, beside] = variants(program);
        let mut text = format!("fn {function}() {{\n{}}}\n", program.body);
        if is_selected(program, &beside) {
            text += &format!("#[test] fn {function}_beside() {{ beside({function}) }}\n");
        }
        if is_selected(program, &direct) {
            text.insert_str(0, "#[test] ");
        } else if !is_selected(program, &beside) {
            continue;
        }

        let lines = next_line..next_line + text.lines().count();
        let mut stuck_lines = Vec::new();
        for (number, line) in lines.clone().zip(text.lines()) {
            if line.contains(STUCK) {
                stuck_lines.push(number);
            }
        }
        for variant in [direct, beside] {
            if is_selected(program, &variant) {
                let name = test_name(&program.method, &variant);
                let test = Test {
                    program,
                    variant,
                    lines: lines.clone(),
                    stuck_lines: stuck_lines.clone(),
                };
                tests.insert(name, test);
            }
        }
        source += &text;
        next_line = lines.end;
    }
    assert!(!tests.is_empty(), "INTERLOCK_PROGRAMS matches no test");

    package
        .write(".config/nextest.toml", NEXTEST)
        .write(FILE, source);
    tests
}

/// Runs the command, and returns its lines of JSON.
fn run(folder: &Path, arguments: &str) -> Vec<Value> {
    let output = command()
        .args(arguments.split(' '))
        .current_dir(folder)
        .env("CARGO_TARGET_DIR", scratch("target"))
        .env("NEXTEST_EXPERIMENTAL_LIBTEST_JSON", "1")
        .output()
        .unwrap();
    let lines: Vec<Value> = String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter(|line| line.starts_with('{'))
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert!(
        !lines.is_empty(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    lines
}

/// Returns the names of the tests that are listed for a command.
fn known_disagreements(command: &str) -> BTreeSet<String> {
    let table = fs::read_to_string(fixture("disagreements.tsv")).unwrap();
    let mut known = BTreeSet::new();
    for row in table.lines().skip(1) {
        let fields = Vec::from_iter(row.split('\t'));
        let [method, listed_command @ ("test" | "overlay"), listed] = fields[..] else {
            panic!("a row has a method, a command and programs: {row}");
        };
        for variant in listed.split(' ') {
            let form = variant.trim_end_matches("_beside");
            let is_deadlock = PROGRAMS.iter().any(|program| {
                program.method == method
                    && program.form == form
                    && program.right_answer == Answer::Deadlock
            });
            assert!(is_deadlock, "`{variant}` is no deadlock: {row}");
            if listed_command == command {
                known.insert(test_name(method, variant));
            }
        }
    }
    known
}

/// Asserts that each listed test has its waits named, and that every other has the right answer.
fn compare(command: &str, tests: &BTreeMap<String, Test>, answers: &Answers) {
    let known = known_disagreements(command);
    let mut errors = Vec::new();
    for (name, test) in tests {
        let Some((answer, output)) = answers.get(name) else {
            panic!("{name} did not run");
        };
        let right = test.program.right_answer;
        let expected = if known.contains(name) {
            Answer::NamesWaits
        } else {
            right
        };
        if *answer == expected {
            continue;
        }

        let row = format!(
            "{}\t{command}\t{answer:?}\t{}",
            test.program.method, test.variant
        );
        if *answer == right {
            errors.push(format!("{row}\tis right: remove it from disagreements.tsv"));
        } else {
            errors.push(format!("{row}\tshould be {expected:?}\n{output}\n"));
        }
    }
    assert!(
        errors.is_empty(),
        "{} of {} answers differ:\n{}",
        errors.len(),
        tests.len(),
        errors.join("\n")
    );
}
