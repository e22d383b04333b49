//! Tells whether a run without the scheduler has failed in a way that is accepted. Such a run has no steps, so only
//! its panics say where it failed.

use std::collections::BTreeSet;
use std::path::Path;

use crate::protocol::explore_request::ExploreRequest;
use crate::protocol::failure::{Failure, FailureKind, UNSCHEDULED};
use crate::protocol::failure_text::{EXIT_SEED, of_panic};
use crate::protocol::hash::hash_of;
use crate::protocol::panic_report::{PANIC, Panic};
use crate::protocol::scenario::FurtherFailure;

/// Returns `true` if a plain run that has ended in this way, with this output, has one of the `accepted` failures.
pub(super) fn is_among(kind: FailureKind, output: &str, accepted: &Failure) -> bool {
    use FailureKind::{Deadlock, Error, Exit, Hang, Livelock, Other, Panic};
    let seen = BTreeSet::from_iter(panic_lines(output));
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

/// Returns the fingerprints of a plain run's failure. Those of its panics are the ones that a search would give them.
pub(super) fn fingerprints(output: &str, has_ended_by_panic: bool, root: &Path) -> Vec<u32> {
    let mut all = BTreeSet::from_iter(own_panics(output).map(|panic| {
        // Only the files of the workspace have relative paths.
        let file = Some(Path::new(&panic.place.0)).filter(|file| file.is_relative());
        let source = file.and_then(|file| std::fs::read_to_string(root.join(file)).ok());
        hash_of(EXIT_SEED.into(), &of_panic(&panic, source))
    }));
    if all.is_empty() || !has_ended_by_panic {
        all.insert(UNSCHEDULED);
    }
    Vec::from_iter(all)
}

/// Returns `true` if a plain run has failed only by panics that a request accepts.
pub(super) fn is_listed(failure: &Failure, request: &ExploreRequest) -> bool {
    let is_listed = |it: &u32| *it != UNSCHEDULED && request.lists(*it, &[]);
    failure.kind == FailureKind::Panic
        && (request.accepts_kind("panic", &[]) || failure.fingerprints.iter().all(is_listed))
}

/// Returns the places of the panics in an output, as [`Failure::panic_lines`] has them.
pub(super) fn panic_lines(output: &str) -> Vec<String> {
    let mut lines = Vec::from_iter(own_panics(output).map(|panic| panic.printed_line()));
    lines.reverse();
    lines
}

/// Returns the panics in an output, without those at a lock that another has poisoned.
fn own_panics(output: &str) -> impl Iterator<Item = Panic> {
    let panics = output.split(PANIC).skip(1).filter_map(Panic::parse);
    panics.filter(|panic| !panic.is_at_poison())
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
