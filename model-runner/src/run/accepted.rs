//! Tells whether a run without the scheduler has failed in a way that is accepted. Such a run has no steps, so only
//! its panics say where it failed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::protocol::explore_request::ExploreRequest;
use crate::protocol::failure::{Failure, FailureKind, UNSCHEDULED};
use crate::protocol::failure_text::{EXIT_SEED, of_panic};
use crate::protocol::hash::hash_of;
use crate::protocol::panic_report::{Panic, read_panics};
use crate::protocol::scenario::FurtherFailure;
use crate::protocol::verdict::Verdict;
use crate::results::test_result::{TestOutcome, TestResult};

/// The panics of a plain run, without those that only follow from another or from the tool.
pub(super) struct Panics {
    all: Vec<Panic>,
    /// `true` if the last one has failed the test, which might also have expected it.
    has_failed_test: bool,
}

impl Panics {
    /// Reads an output. `failed` is the name of the test's thread, if the run has ended by a panic.
    pub(super) fn read(output: &str, failed: Option<&str>) -> Panics {
        let mut all = read_panics(output, failed);
        all.retain(|panic| !panic.is_at_poison() && !panic.is_at_refusal());
        Panics {
            has_failed_test: failed.is_some() && !all.is_empty(),
            all,
        }
    }

    /// Returns their places, as [`Failure::panic_lines`] has them.
    pub(super) fn lines(&self) -> Vec<String> {
        Vec::from_iter(self.all.iter().rev().map(Panic::printed_line))
    }

    /// Returns the fingerprints of the run. A search gives the same to a test that fails by these panics.
    pub(super) fn fingerprints(&self, root: &Path) -> Vec<u32> {
        let places = BTreeMap::from_iter(self.all.iter().map(|panic| (&panic.place, panic)));
        let mut all = BTreeSet::from_iter(places.into_values().map(|panic| {
            // Only the files of the workspace have relative paths.
            let file = Some(Path::new(&panic.place.0)).filter(|file| file.is_relative());
            let source = file.and_then(|file| std::fs::read_to_string(root.join(file)).ok());
            hash_of(EXIT_SEED.into(), &of_panic(panic, source))
        }));
        all.extend((!self.has_failed_test).then_some(UNSCHEDULED));
        Vec::from_iter(all)
    }
}

/// Returns `true` if a plain run that has ended in this way, with panics at these lines, has one of the `accepted` failures.
pub(super) fn is_among(kind: FailureKind, lines: &[String], accepted: &Failure) -> bool {
    use FailureKind::{Deadlock, Error, Exit, Hang, Livelock, Other, Panic};
    let all = each_of(accepted);
    let is_known = |line: &String| all.iter().any(|it| it.panic_lines.contains(line));
    let ends_alike = |it: &FurtherFailure| match (kind, it.kind) {
        // A test may expect its earlier panics.
        (Panic, Panic) => it
            .panic_lines
            .first()
            .is_some_and(|own| lines.contains(own)),
        (Panic | Exit, Error | Exit | Other) | (Deadlock, Livelock | Hang) => true,
        (own, other) => own == other,
    };
    lines.iter().all(is_known) && all.iter().any(ends_alike)
}

/// Returns `true` if a request has entries for a plain run's failure. They have no kind, which the command checks later.
pub(super) fn is_listed(failure: &Failure, request: &ExploreRequest) -> bool {
    let kind = match failure.kind {
        FailureKind::Deadlock => "deadlock",
        FailureKind::Signal => "signal",
        _ => "panic",
    };
    request.accepts_kind(kind, &[])
        || failure
            .fingerprints
            .iter()
            .all(|it| request.lists(*it, &[]))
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
        first.further.extend(failures.iter().flat_map(each_of));
    }
}

/// Returns a new failure, with the accepted ones as its further failures.
pub(super) fn before(mut new: Failure, accepted: Option<&Failure>) -> Failure {
    new.further.extend(accepted.into_iter().flat_map(each_of));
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
        panic_lines: failure.panic_lines,
    };
    [first].into_iter().chain(failure.further).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The thread of the test is the one that panics at line 9.
    fn is_accepted(plain: &[u32], kind: FailureKind, scheduled: &[u32]) -> bool {
        let panic = |line| format!("thread '{line}' panicked at a.rs:{line}:5:\nlost\n");
        let accepted = Failure {
            kind,
            panic_lines: Vec::from_iter(scheduled.iter().map(|line| format!("a.rs:{line}:"))),
            ..Failure::default()
        };
        let output = String::from_iter(plain.iter().map(panic));
        let lines = Panics::read(&output, Some("9")).lines();
        is_among(FailureKind::Panic, &lines, &accepted)
    }

    #[test]
    fn an_expected_panic_excuses_no_later_one() {
        for kind in [FailureKind::Panic, FailureKind::Error] {
            assert!(is_accepted(&[1, 9], kind, &[9, 1]));
            assert!(!is_accepted(&[1, 5], kind, &[9, 1]));
        }
    }

    #[test]
    fn a_panic_may_follow_the_accepted_one_but_not_precede_it() {
        assert!(is_accepted(&[1, 9, 5], FailureKind::Panic, &[9, 1]));
        assert!(!is_accepted(&[1, 5, 9], FailureKind::Panic, &[9, 1]));
    }
}
