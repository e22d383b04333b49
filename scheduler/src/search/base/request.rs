//! The questions that a search asks of its request about accepted failures.

use crate::explore_request::ExploreRequest;

impl ExploreRequest {
    /// Returns `true` if the runner compares the failures with accepted ones, or stores them.
    pub(crate) fn needs_fingerprints(&self) -> bool {
        self.accepts_all || !self.accepted.is_empty()
    }

    /// Returns `true` if a search of scenarios goes on after a failure.
    pub(crate) fn goes_on(&self) -> bool {
        self.all_failures || self.needs_fingerprints()
    }
}
