//! The failures after which a search and its stress loop go on. The scheduler includes this file.

use std::fmt;

/// The fingerprint, among those of races, of a failure that needed a race when it was accepted, and that now no schedule avoids.
pub const UNAVOIDABLE: u32 = 1;

/// The coarse kind of a failure, which does not vary with the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureClass {
    /// A panic, a returned error or an exit code.
    Fails,
    /// A deadlock, or a test that never ends.
    Hangs,
    /// Death by a signal.
    Crashes,
    /// A race that causes a failure of another class.
    Races,
}

/// A failing statement that a team has accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptedFailure {
    /// The kind of failure.
    pub class: FailureClass,
    /// The hash of the statement. Without one, every failure of the class is accepted.
    pub fingerprint: Option<u32>,
    /// The ids of the kinds of fault that it needs.
    pub faults: Vec<String>,
}

impl AcceptedFailure {
    /// Returns the entries that accept exactly one failure.
    pub(crate) fn all_of(
        class: FailureClass,
        fingerprints: &[u32],
        faults: &[&str],
    ) -> Vec<AcceptedFailure> {
        Vec::from_iter(fingerprints.iter().map(|it| AcceptedFailure {
            class,
            fingerprint: Some(*it),
            faults: Vec::from_iter(faults.iter().map(|id| (*id).to_owned())),
        }))
    }

    /// Returns `true` if some of the `entries` accept all of this.
    pub(crate) fn is_among(&self, entries: &[AcceptedFailure]) -> bool {
        entries.iter().any(|entry| {
            entry.class == self.class
                && (entry.fingerprint.is_none() || entry.fingerprint == self.fingerprint)
                && entry.faults.iter().all(|it| self.faults.contains(it))
        })
    }

    pub(crate) fn parse(text: &str) -> Option<AcceptedFailure> {
        use FailureClass::{Crashes, Fails, Hangs, Races};
        let mut words = text.split_whitespace();
        Some(AcceptedFailure {
            class: *[Fails, Hangs, Crashes, Races].get(words.next()?.parse::<usize>().ok()?)?,
            fingerprint: match words.next()? {
                "any" => None,
                number => Some(number.parse().ok()?),
            },
            faults: words.map(str::to_owned).collect(),
        })
    }
}

impl fmt::Display for AcceptedFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fingerprint = self
            .fingerprint
            .map_or("any".to_owned(), |it| it.to_string());
        write!(
            f,
            "{} {fingerprint} {}",
            self.class as u8,
            self.faults.join(" ")
        )
    }
}
