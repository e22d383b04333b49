//! The questions that a search asks of its request about accepted failures.

use crate::accepted_failure::{AcceptedFailure, FailureClass};
use crate::explore_request::ExploreRequest;

impl ExploreRequest {
    /// Returns `true` if the runner compares the failures with accepted ones, or stores them.
    pub(crate) fn needs_fingerprints(&self) -> bool {
        self.accepts_all || !self.accepted.is_empty()
    }

    /// Returns `true` if the accepted failures come with their races. Those of older files do not.
    pub(crate) fn lists_races(&self) -> bool {
        (self.accepted.iter()).any(|it| it.class == FailureClass::Races)
    }

    /// Returns `true` if an accepted failure of a class is new once it has another race.
    pub(crate) fn tells_races_apart(&self, class: FailureClass) -> bool {
        let covers_all = |it: &AcceptedFailure| {
            it.fingerprint.is_none()
                && it.faults.is_empty()
                && [class, FailureClass::Races].contains(&it.class)
        };
        (self.accepts_all || self.lists_races()) && !self.accepted.iter().any(covers_all)
    }

    /// Returns `true` if a search of scenarios goes on after a failure.
    pub(crate) fn goes_on(&self) -> bool {
        self.all_failures || self.needs_fingerprints()
    }
}
