//! The lines at which an execution has panicked. They come from its stacks, since a test may print
//! anything, or install a hook that prints nothing.

use super::run::{Ending, Run};
use super::runs::Runs;
use crate::failure_text::of_ending;
use crate::panic_report::returned_error;
use crate::search::base::places::Place;
use crate::shared::Actor;

/// The panics by which one failure is told from another.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Panics {
    /// The panic that is the failure itself.
    own: Option<Place>,
    /// The first at another line, which has often caused the rest, and the last.
    pub(crate) first_other: Option<Place>,
    last_other: Option<Place>,
}

/// A failure without its values: the way in which it ends, and the places of its panics.
#[derive(PartialEq, Eq)]
pub(crate) struct Outline {
    ending: Ending,
    panics: Panics,
}

impl Outline {
    pub(crate) fn of_last_execution(runs: &mut Runs<'_>, run: &Run) -> Outline {
        Outline {
            ending: run.ending,
            panics: Panics::of_last_execution(runs, run),
        }
    }
}

/// An [`Outline`] that also tells the callers of a shared assertion apart, and the errors that a test returns.
#[derive(PartialEq, Eq)]
pub(crate) struct FineOutline {
    outline: Outline,
    /// The lines in the stack of the test's last panic.
    callers: Vec<Place>,
    /// The fingerprint of the returned error.
    error: Option<u32>,
}

impl FineOutline {
    pub(crate) fn of_last_execution(runs: &mut Runs<'_>, run: &Run) -> FineOutline {
        let test = Actor::Thread(run.outcome.test_thread);
        let facts = runs.server.shared().faults.facts.iter();
        let own = facts
            .rev()
            .find(|fact| fact.kind.is_panic() && fact.actor == test);
        let calls = own.into_iter().flat_map(|panic| panic.stack.iter());
        let callers = Vec::from_iter(calls.filter_map(|call| runs.places.line_of_panic(&[*call])));
        let error = returned_error(&runs.server.output()).filter(|_| callers.is_empty());
        FineOutline {
            outline: Outline::of_last_execution(runs, run),
            callers,
            error: error.map(|words| of_ending(&words)),
        }
    }
}

impl Panics {
    pub(crate) fn of_last_execution(runs: &mut Runs<'_>, run: &Run) -> Panics {
        Panics::new(
            run.ending,
            Actor::Thread(run.outcome.test_thread),
            &all(runs),
        )
    }

    pub(crate) fn places(self) -> impl Iterator<Item = Place> {
        [self.own, self.first_other, self.last_other]
            .into_iter()
            .flatten()
    }

    fn new(ending: Ending, test: Actor, panics: &[(Actor, Place)]) -> Panics {
        // The panics after the test's last one only follow from it.
        let last_of_test = panics.iter().rposition(|(actor, _)| *actor == test);
        let panics = last_of_test.map_or(panics, |last| &panics[..=last]);
        let own = last_of_test.filter(|_| matches!(ending, Ending::Failed(_)));
        let own = own.map(|last| &panics[last].1);
        let places = panics.iter().map(|(_, place)| place);
        let mut others = places.filter(|place| Some(*place) != own);
        Panics {
            own: own.cloned(),
            first_other: others.clone().next().cloned(),
            last_other: others.next_back().cloned(),
        }
    }
}

/// Returns `true` if the last execution has panicked at a line, even after the test's end.
pub(crate) fn has_panic_at(runs: &mut Runs<'_>, place: &Place) -> bool {
    all(runs).iter().any(|(_, other)| other == place)
}

fn all(runs: &mut Runs<'_>) -> Vec<(Actor, Place)> {
    let facts = runs.server.shared().faults.facts.iter();
    facts
        .filter(|fact| fact.kind.is_panic())
        .filter_map(|panic| Some((panic.actor, runs.places.line_of_panic(&panic.stack)?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads pairs of a thread and a line. The test runs on thread 1.
    fn panics(all: &[(usize, u32)]) -> Panics {
        let all = all
            .iter()
            .map(|(thread, line)| (Actor::Thread(*thread), (String::new(), *line)));
        Panics::new(Ending::Failed(101), Actor::Thread(1), &Vec::from_iter(all))
    }

    #[test]
    fn failures_differ_by_their_causes_and_not_by_repeats_or_consequences() {
        let failure = panics(&[(2, 20), (1, 10)]);
        assert_eq!(failure, panics(&[(3, 20), (2, 20), (1, 10), (4, 30)]));
        assert_ne!(failure, panics(&[(2, 30), (1, 10)]));
    }
}
