//! The failed tests, grouped by their causes, so that each cause is told once.

use std::collections::BTreeSet;

use interlock_model_runner::internal::story::{Step, Story};

use crate::explore::report::{ExploreReport, ExploredTest, TestStatus};
use crate::text::visible::visible_line;

/// The number of nested calls by which two steps are told apart. One alone could be a helper that all code shares.
const N_CALLS: usize = 2;

/// A failed test, and the later ones that fail for the same reason.
pub(crate) struct Cause<'a> {
    pub(crate) first: &'a ExploredTest,
    pub(crate) others: Vec<&'a ExploredTest>,
}

/// The file, line and column of some nested calls.
type Calls<'a> = Vec<(&'a str, u32, u32)>;

impl Cause<'_> {
    /// Returns the sentence that names the other tests, if there are any.
    pub(crate) fn others_sentence(&self) -> Option<String> {
        let tests = match self.others.len() {
            0 => return None,
            1 => "1 more test fails".to_owned(),
            n_tests => format!("{n_tests} more tests fail"),
        };
        let noun = if story_of(self.first)?.race.is_some() {
            "race"
        } else {
            "deadlock"
        };
        let names = Vec::from_iter(self.others.iter().map(|test| visible_line(&test.label)));
        Some(format!("and {tests} by this {noun}: {}", names.join(", ")))
    }
}

/// Returns the causes of the tests with a status, in order. Only failures have causes in common.
pub(crate) fn causes(report: &ExploreReport, status: TestStatus) -> Vec<Cause<'_>> {
    let mut causes: Vec<(Option<BTreeSet<Calls<'_>>>, Cause<'_>)> = Vec::new();
    for test in report.with_status(status) {
        let key = key(test).filter(|_| status == TestStatus::Failed);
        match causes
            .iter_mut()
            .find(|(known, _)| key.is_some() && *known == key)
        {
            Some((_, cause)) => cause.others.push(test),
            None => causes.push((
                key,
                Cause {
                    first: test,
                    others: Vec::new(),
                },
            )),
        }
    }
    causes.into_iter().map(|(_, cause)| cause).collect()
}

/// Returns the places of a failure's race or cycle. A fault, a scenario and a pair have more to tell than these.
fn key(test: &ExploredTest) -> Option<BTreeSet<Calls<'_>>> {
    let (failure, story) = (test.result.run.failure.as_ref()?, story_of(test)?);
    let is_plain =
        failure.faults.is_empty() && failure.scenario.is_none() && test.result.shared.is_empty();
    // Two steps without a common object may only mark the point at which the order is decided.
    let has_object = story.race.is_none_or(|race| race.object.is_some());
    let steps = story.decisive_steps();
    let has_places = !steps.is_empty() && steps.iter().all(|step| !step.calls.is_empty());
    (is_plain && has_object && has_places).then(|| steps.into_iter().map(calls).collect())
}

fn story_of(test: &ExploredTest) -> Option<&Story> {
    test.result.run.failure.as_ref()?.story.as_ref()
}

/// Returns the innermost calls of a step, without the tests that lead there.
fn calls(step: &Step) -> Calls<'_> {
    let tested = step.calls.iter().take_while(|site| !site.test).count();
    let sites = step.calls.iter().take(tested.clamp(1, N_CALLS));
    Vec::from_iter(sites.map(|site| (site.file.as_str(), site.line, site.column)))
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::internal::{ModelRun, TestOutcome, TestResult};
    use serde_json::json;

    use super::*;
    use crate::explore::text::{ExploreStyle, explore_text};

    /// Returns a test whose two racing steps have calls at these lines. The tests begin at line 100.
    fn failed(name: &str, stacks: [&[u32]; 2]) -> ExploredTest {
        let steps = stacks.map(|lines| {
            let calls = lines
                .iter()
                .map(|line| json!({"file": "lib.rs", "line": line, "test": *line >= 100}));
            json!({"calls": Vec::from_iter(calls)})
        });
        let story = json!({
            "actors": [{"name": "a", "kind": "task"}], "objects": [{}], "steps": steps,
            "race": {"early": 0, "late": 1, "object": 0, "endless": false},
        });
        let run = ModelRun {
            name: name.to_owned(),
            failure: Some(serde_json::from_value(json!({"story": story})).unwrap()),
            ..ModelRun::default()
        };
        ExploredTest {
            result: TestResult::new(run, TestOutcome::Failed),
            label: name.to_owned(),
            is_accepted: false,
            replay: None,
            replay_by_name: None,
        }
    }

    fn text(tests: Vec<ExploredTest>, verbose: bool) -> String {
        let report = ExploreReport {
            tests,
            ..ExploreReport::default()
        };
        explore_text(
            &report,
            ExploreStyle {
                verbose,
                ..ExploreStyle::default()
            },
        )
    }

    #[test]
    fn a_race_is_told_once_whichever_test_leads_to_it() {
        let tests = vec![
            failed("one", [&[1, 100], &[1, 20]]),
            failed("other", [&[1, 30, 110], &[1, 20]]),
            failed("two", [&[1, 20], &[1, 120, 130]]),
        ];
        let short = text(tests.clone(), false);
        assert!(
            short.contains("and 1 more test fails by this race: two\n"),
            "{short}"
        );
        assert!(
            short.contains("test two ... FAILED") && !short.contains("---- two"),
            "{short}"
        );
        assert!(
            short.contains("---- other") && short.contains("3 failed (2 causes)"),
            "{short}"
        );
        assert!(text(tests, true).contains("---- two"));
    }

    #[test]
    fn races_in_the_code_of_two_tests_are_two_causes() {
        let text = text(
            vec![failed("one", [&[100], &[1]]), failed("two", [&[110], &[1]])],
            false,
        );
        assert!(
            text.contains("---- two") && text.contains("2 failed;"),
            "{text}"
        );
    }
}
