//! The questions that a search asks of its request about accepted failures.

use crate::explore_request::ExploreRequest;

impl ExploreRequest {
    /// Returns `true` if the runner compares the failures with accepted ones, or stores them.
    pub(crate) fn needs_fingerprints(&self) -> bool {
        self.accepts_all || !self.accepted.is_empty() || !self.accepted_kinds.is_empty()
    }

    /// Returns `true` if a search of scenarios goes on after a failure.
    pub(crate) fn goes_on(&self) -> bool {
        self.all_failures || self.needs_fingerprints()
    }

    /// Returns `true` if a fingerprint is accepted after these kinds of fault.
    pub(crate) fn lists(&self, fingerprint: u32, faults: &[&str]) -> bool {
        has_entry(&self.accepted, &fingerprint, faults)
    }

    /// Returns `true` if every failure with this id is.
    pub(crate) fn accepts_kind(&self, kind: &str, faults: &[&str]) -> bool {
        has_entry(&self.accepted_kinds, &kind.to_owned(), faults)
    }
}

fn has_entry<T: PartialEq>(entries: &[(T, Vec<String>)], key: &T, faults: &[&str]) -> bool {
    let is_among = |needed: &[String]| needed.iter().all(|it| faults.contains(&it.as_str()));
    (entries.iter()).any(|(known, needed)| known == key && is_among(needed))
}
