//! The results of `test --explore` as JUnit XML, with one suite for each test binary.

use crate::explore::faults::test_notes;
use crate::explore::report::{ExploreReport, ExploredTest, TestStatus};
use crate::explore::words::{details, outcome_id, verdict};
use crate::model::junit::escaped;
use crate::model::words::message;
use crate::text::visible::visible_line;

/// Renders a run as JUnit XML.
#[must_use]
pub fn explore_junit(report: &ExploreReport) -> String {
    let mut text = String::from("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n");
    text += &format!(
        "<testsuites name=\"{}\" {}>\n",
        escaped(&report.workspace),
        totals(&report.tests)
    );
    for tests in report.tests.chunk_by(|a, b| class(a) == class(b)) {
        text += &format!(
            "  <testsuite name=\"{}\" {} skipped=\"{}\">\n",
            class(&tests[0]),
            totals(tests),
            count(tests, "skipped")
        );
        for test in tests {
            push_case(&mut text, test);
        }
        text += "  </testsuite>\n";
    }
    text + "</testsuites>\n"
}

fn push_case(text: &mut String, test: &ExploredTest) {
    let run = &test.result.run;
    *text += &format!(
        "    <testcase name=\"{}\" classname=\"{}\" time=\"{}\">\n",
        escaped(&visible_line(&run.id.path)),
        class(test),
        seconds(run.elapsed_ms)
    );
    if let Some(element) = element(test) {
        let headline = match &run.failure {
            Some(failure) if test.status() == TestStatus::Failed => message(failure),
            _ => verdict(test),
        };
        *text += &format!("      <{element} message=\"{}\"", escaped(&headline));
        if test.needs_attention() {
            *text += &format!(" type=\"{}\"", outcome_id(&test.result.outcome));
        }
        *text += &format!(">{}</{element}>\n", escaped(&details(test)));
    }
    let mut output = verdict(test);
    for note in test_notes(test) {
        output += &format!("\nnote: {note}");
    }
    *text += &format!(
        "      <system-out>{}</system-out>\n    </testcase>\n",
        escaped(&output)
    );
}

/// Returns the element that marks a test which did not pass.
fn element(test: &ExploredTest) -> Option<&'static str> {
    match test.status() {
        TestStatus::Ok => None,
        TestStatus::Failed => Some("failure"),
        TestStatus::NotExplored | TestStatus::NotSupported => Some("error"),
        TestStatus::Accepted | TestStatus::Ignored => Some("skipped"),
    }
}

fn class(test: &ExploredTest) -> String {
    let id = &test.result.run.id;
    escaped(&format!("{}/{}", id.package, id.binary))
}

fn totals(tests: &[ExploredTest]) -> String {
    format!(
        "tests=\"{}\" failures=\"{}\" errors=\"{}\" time=\"{}\"",
        tests.len(),
        count(tests, "failure"),
        count(tests, "error"),
        seconds(tests.iter().map(|test| test.result.run.elapsed_ms).sum())
    )
}

fn count(tests: &[ExploredTest], wanted: &str) -> usize {
    tests
        .iter()
        .filter(|test| element(test) == Some(wanted))
        .count()
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1000, ms % 1000)
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::{ModelRun, TestOutcome, TestResult, Unexplored};

    use super::*;

    #[test]
    fn a_test_without_an_answer_is_an_error_unless_it_is_accepted() {
        let unsupported = TestOutcome::Unsupported {
            call: "io_uring_setup".to_owned(),
        };
        for outcome in [unsupported, TestOutcome::NotExplored(Unexplored::Stalled)] {
            for (is_accepted, parts) in [
                (false, ["<error ", r#"errors="1""#, r#"skipped="0""#]),
                (true, ["<skipped ", r#"errors="0""#, r#"skipped="1""#]),
            ] {
                let test = ExploredTest {
                    result: TestResult::new(ModelRun::default(), outcome.clone()),
                    label: String::new(),
                    is_accepted,
                    replay: None,
                    replay_by_name: None,
                };
                let junit = explore_junit(&ExploreReport {
                    tests: vec![test],
                    ..ExploreReport::default()
                });
                for part in parts {
                    assert!(junit.contains(part), "{part} is not in {junit}");
                }
            }
        }
    }
}
