//! Tells whether a run without the scheduler has failed in a way that is accepted. Such a run has no steps, so only its
//! output and its exit code say where it failed.

use std::collections::BTreeSet;
use std::path::Path;

use crate::protocol::accepted_failure::{AcceptedFailure, FailureClass};
use crate::protocol::failure::{Failure, UNSCHEDULED};
use crate::protocol::failure_text::PrintedFailure;
use crate::protocol::scenario::FurtherFailure;
use crate::protocol::verdict::Verdict;
use crate::results::test_result::{TestOutcome, TestResult};

/// Returns the fingerprints of a failed run of a `test`, given its output and the reports of all its panics. If it has an exit
/// `code`, a search gives that failure the same.
pub(super) fn fingerprints(
    root: &Path,
    test: &str,
    output: &str,
    panics: &str,
    code: Option<i32>,
) -> Vec<u32> {
    let printed = PrintedFailure::read(test, output, panics, code);
    let source = |file: &str| std::fs::read_to_string(root.join(file)).ok();
    let mut all = BTreeSet::from_iter(printed.fingerprints(source));
    all.extend(code.is_none().then_some(UNSCHEDULED));
    Vec::from_iter(all)
}

/// Returns the entries that accept a search's failures in a plain run too. There, any of its hangs may be the one that has
/// no place, and so may any crash.
pub(super) fn entries_for_plain_runs(accepted: Option<&Failure>) -> Vec<AcceptedFailure> {
    let mut entries = accepted.map(Failure::entries).unwrap_or_default();
    entries.retain(|it| it.faults.is_empty());
    for class in [FailureClass::Hangs, FailureClass::Crashes] {
        if entries.iter().any(|it| it.class == class) {
            entries.extend(AcceptedFailure::all_of(class, &[UNSCHEDULED], &[]));
        }
    }
    entries
}

/// Adds the failures after which a loop has gone on to the result of its test.
pub(super) fn add_put_aside(result: &mut TestResult) {
    let mut failures = std::mem::take(&mut result.run.exploration.stress_loop.put_aside);
    if result.run.failure.is_none() && !failures.is_empty() {
        let has_passed = result.has_passed();
        if has_passed {
            (result.outcome, result.run.verdict) = (TestOutcome::Failed, Verdict::Failed);
        }
        result.run.failure = Some(Failure {
            has_passed_otherwise: Some(has_passed),
            ..failures.remove(0)
        });
    }
    if let Some(first) = &mut result.run.failure {
        for failure in failures {
            if !failure.is_among(&first.entries()) {
                first.further.extend(each_of(&failure));
            }
        }
    }
}

/// Returns a new failure, with the accepted ones as its further failures.
pub(super) fn before(mut new: Failure, accepted: Option<&Failure>) -> Failure {
    new.further.extend(accepted.into_iter().flat_map(each_of));
    new.races
        .extend(accepted.into_iter().flat_map(|it| &it.races));
    new
}

fn each_of(failure: &Failure) -> Vec<FurtherFailure> {
    let failure = failure.clone();
    let first = FurtherFailure {
        kind: failure.kind,
        message: failure.message,
        scenario: failure.scenario,
        faults: failure.faults,
        fingerprints: failure.fingerprints,
    };
    [first].into_iter().chain(failure.further).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::failure_text::PANIC_CODE;

    #[test]
    fn a_closed_channel_counts_only_before_the_end_of_the_test() {
        let of = |output: String| {
            fingerprints(Path::new("none"), "t", &output, &output, Some(PANIC_CODE))
        };
        let closed = "thread 'w' panicked at a.rs:2:5:\ncalled `unwrap()`: RecvError\n";
        let (panic, error) = ("thread 't' panicked at a.rs:1:5:\nlost\n", "Error: Full\n");
        assert_eq!(of(format!("{panic}{closed}")), of(panic.into()));
        assert_eq!(of(format!("{closed}{error}")), of(error.into()));
        assert_ne!(of(format!("{closed}{panic}")), of(panic.into()));

        // A worker may log a line that looks like a returned error.
        let own = closed.replace("'w'", "'t'");
        assert_ne!(of(format!("{error}{own}")), of(error.into()));
    }

    #[test]
    fn an_expected_panic_does_not_stand_for_the_end_of_its_run() {
        let expected = "thread 't' panicked at a.rs:1:5:\nexpected\n";
        let ends = [
            ("", Some(PANIC_CODE)),
            ("thread 'w' panicked at a.rs:2:5:\nlost\n", Some(PANIC_CODE)),
            ("Error: Full\n", Some(PANIC_CODE)),
            ("Error: Empty\n", Some(PANIC_CODE)),
            (
                "Error: Empty\n\nCaused by:\n    a reset\n",
                Some(PANIC_CODE),
            ),
            ("Error: Empty\nthe log is lost\n", Some(PANIC_CODE)),
            ("Error: Empty\nthe log is late\n", Some(PANIC_CODE)),
            ("Error: \n   0: refused\n", Some(PANIC_CODE)),
            ("Error: \n   0: too late\n", Some(PANIC_CODE)),
            (".Error: Busy\n", Some(PANIC_CODE)),
            ("Error: ReadError: again\n", Some(PANIC_CODE)),
            ("Error: WriteError: again\n", Some(PANIC_CODE)),
            (
                "thread 't' panicked at a.rs:3:5:\nPoisonError { .. }\n",
                Some(PANIC_CODE),
            ),
            ("", Some(3)),
            ("", None),
        ];
        let all = BTreeSet::from_iter(ends.map(|(end, code)| {
            let output = format!("{expected}{end}");
            fingerprints(Path::new("none"), "t", &output, &output, code)
        }));
        assert_eq!(all.len(), ends.len());
    }
}
