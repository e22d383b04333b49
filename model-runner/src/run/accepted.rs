//! Tells whether a run without the scheduler has failed as an accepted execution of the same search did. Such a run has
//! no steps, so only its panics say where it failed.

use std::collections::BTreeSet;

use crate::protocol::failure::{Failure, FailureKind};
use crate::protocol::scenario::FurtherFailure;

/// The text with which `std` begins the place of a panic.
pub(super) const PANIC_START: &str = " panicked at ";
/// The way in which it prints the error of a poisoned lock, which only follows another panic.
const POISONED: &str = "PoisonError {";

/// Returns `true` if a plain run that has ended in this way, with this output, has one of the `accepted` failures.
pub(super) fn is_among(kind: FailureKind, output: &str, accepted: &Failure) -> bool {
    use FailureKind::{Deadlock, Error, Exit, Hang, Livelock, Other, Panic};
    let seen = panic_lines(output);
    let all = each_of(accepted);
    let known = BTreeSet::from_iter(all.iter().flat_map(|it| &it.panic_lines));
    let has_no_new_panic = seen.iter().all(|line| known.contains(line));
    all.iter().any(|it| match (kind, it.kind) {
        // A test may expect its earlier panics, and real threads may add some that only follow.
        (Panic, Panic) => {
            let mut is_seen = it.panic_lines.iter().map(|line| seen.contains(line));
            is_seen.next() == Some(true) && (has_no_new_panic || is_seen.all(|is_seen| is_seen))
        }
        (Panic | Exit, Error | Exit | Other) | (Deadlock, Livelock | Hang) => has_no_new_panic,
        (own, other) => own == other && has_no_new_panic,
    })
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

/// Returns the places of the panics in an output, as [`Failure::panic_lines`] has them.
fn panic_lines(output: &str) -> BTreeSet<String> {
    let place_of = |report: &str| {
        let mut lines = report.lines();
        let (place, _column) = lines.next()?.trim_end_matches(':').rsplit_once(':')?;
        let is_own = lines.next().is_none_or(|said| !said.contains(POISONED));
        is_own.then(|| format!("{place}:"))
    };
    let reports = output.split(PANIC_START).skip(1);
    reports.filter_map(place_of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(plain: &[u32], kind: FailureKind, scheduled: &[u32]) -> bool {
        let panic = |line| format!("thread 't' panicked at a.rs:{line}:5:\nlost\n");
        let accepted = Failure {
            kind,
            panic_lines: Vec::from_iter(scheduled.iter().map(|line| format!("a.rs:{line}:"))),
            ..Failure::default()
        };
        let output = String::from_iter(plain.iter().map(panic));
        is_among(FailureKind::Panic, &output, &accepted)
    }

    #[test]
    fn an_expected_panic_excuses_no_later_one() {
        for kind in [FailureKind::Panic, FailureKind::Error] {
            assert!(is_accepted(&[1, 9], kind, &[9, 1]));
            assert!(!is_accepted(&[1, 5], kind, &[9, 1]));
        }
    }

    #[test]
    fn a_panic_may_follow_the_accepted_one_but_not_replace_it() {
        assert!(is_accepted(&[1, 5, 9], FailureKind::Panic, &[9, 1]));
        assert!(!is_accepted(&[5, 9], FailureKind::Panic, &[9, 1]));
    }
}
