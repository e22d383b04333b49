//! The failed tests, grouped by their causes, so that each cause is told once.

use interlock_model_runner::internal::story::{Step, Story};

use crate::explore::report::{ExploreReport, ExploredTest, TestStatus};
use crate::text::visible::visible_line;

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
    let mut causes: Vec<(Option<Vec<Calls<'_>>>, Cause<'_>)> = Vec::new();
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
fn key(test: &ExploredTest) -> Option<Vec<Calls<'_>>> {
    let (failure, story) = (test.result.run.failure.as_ref()?, story_of(test)?);
    let is_plain =
        failure.faults.is_empty() && failure.scenario.is_none() && test.result.shared.is_empty();
    // Two steps without a common object may only mark the point at which the order is decided.
    let has_object = story.race.is_none_or(|race| race.object.is_some());
    let steps = story.decisive_steps();
    let has_places = !steps.is_empty() && steps.iter().all(|step| !step.calls.is_empty());
    if !(is_plain && has_object && has_places) {
        return None;
    }

    let n_test_calls = usize::from(is_ordered_by_the_test(story));
    let mut key = Vec::from_iter(steps.into_iter().map(|step| calls(step, n_test_calls)));
    key.sort_unstable();
    Some(key)
}

/// Returns `true` if the test makes both racing calls, and the race interrupts neither, or if it has not waited for the
/// late step. The mistake may then be in any of its earlier calls.
fn is_ordered_by_the_test(story: &Story) -> bool {
    let Some(race) = story.race else { return false };
    let test_call = |at: usize| {
        let site = story.steps[at].calls.iter().find(|site| site.test)?;
        Some((&site.file, site.line, site.column))
    };
    let late = test_call(race.late);
    let is_unawaited = story.steps[race.late].missing && race.first_end.is_none();
    test_call(race.early).is_some()
        && (is_unawaited || late.is_some() && race.first_end.and_then(test_call) != late)
}

fn story_of(test: &ExploredTest) -> Option<&Story> {
    test.result.run.failure.as_ref()?.story.as_ref()
}

/// Returns a step's calls in the tested code, and some of the test's calls that lead there.
fn calls(step: &Step, n_test_calls: usize) -> Calls<'_> {
    let n_tested = step.calls.iter().take_while(|site| !site.test).count();
    let sites = step.calls.iter().take((n_tested + n_test_calls).max(1));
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
    fn races_through_the_same_helpers_are_two_causes() {
        let tests = vec![
            failed("book", [&[1, 2, 10], &[1, 3, 11]]),
            failed("deposit", [&[1, 2, 20], &[1, 3, 21]]),
            failed("unjoined", [&[1, 2, 100], &[1, 3, 101]]),
            failed("unawaited", [&[1, 2, 110], &[1, 3, 111]]),
        ];
        let text = text(tests, false);
        assert!(text.contains("4 failed;"), "{text}");
    }

    #[test]
    fn two_tests_that_do_not_wait_for_one_worker_are_two_causes() {
        let tests = [("flushes", 100), ("closes", 110)].map(|(name, line)| {
            let mut test = failed(name, [&[1, line], &[2]]);
            let failure = test.result.run.failure.as_mut().unwrap();
            failure.story.as_mut().unwrap().steps[1].missing = true;
            test
        });
        let text = text(tests.to_vec(), false);
        assert!(text.contains("2 failed;"), "{text}");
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
