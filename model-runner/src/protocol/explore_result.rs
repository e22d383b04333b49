//! The account of the search of one test. The scheduler includes this file, so it needs only `std`.

use std::fmt::{self, Display};
use std::str::FromStr;

/// The number of whole executions from which a test counts as explored: the default schedule twice,
/// three extreme orders of the threads, and one in which they alternate wherever they meet. With
/// fewer, a whole kind of race has not been tried.
pub(crate) const N_COMPLETE_MIN: u64 = 6;

/// The default of `--steps`.
pub(crate) const WORK_MAX: u64 = 10_000_000;

/// The extent and the end of a search, without the executions that examine a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExploreResult {
    pub(crate) end: SearchEnd,
    /// The number of executions that reached the test's end and passed.
    pub(crate) n_complete: u64,
    /// The number of executions that a limit ended.
    pub(crate) n_truncated: u64,
    pub(crate) n_scenarios: u64,
    pub(crate) counted_steps: u64,
    /// The cost of all executions, with the parts that are not counted.
    pub(crate) work: u64,
    /// `true` if the failing schedule is one that had failed before.
    pub(crate) is_regression: bool,
    /// `true` if a larger budget would go to sites or orders that were not tried.
    pub(crate) wants_more: bool,
    /// The number of call sites at which the budget has left no stall.
    pub(crate) n_unswept_sites: u64,
    /// The length of the stress loop that should follow.
    pub(crate) n_plain_runs: u64,
    /// The time that one of its runs should take.
    pub(crate) plain_ms: u64,
    /// `true` if a thread has panicked in an execution that did not fail.
    pub(crate) bears_panics: bool,
    /// `true` if the test was stopped early, since it seems to spin in its set-up or to wait for ever on a paused clock.
    pub(crate) fails_on_doubt: bool,
    /// `true` if the search has kept other tests from a port or a server.
    pub(crate) has_claims: bool,
}

/// The reason why a search ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SearchEnd {
    Sequential,
    Complete,
    Sampled,
    /// The test needs this value of `--steps`.
    Steps {
        needed: u64,
    },
    Executions,
    TimeLimit,
    Threads,
    /// The verdict has the reason, such as a failure.
    #[default]
    Other,
}

/// The word for each end that has no value.
const ENDS: [(SearchEnd, &str); 7] = [
    (SearchEnd::Sequential, "sequential"),
    (SearchEnd::Complete, "complete"),
    (SearchEnd::Sampled, "sampled"),
    (SearchEnd::Executions, "executions"),
    (SearchEnd::TimeLimit, "time-limit"),
    (SearchEnd::Threads, "threads"),
    (SearchEnd::Other, "other"),
];

impl SearchEnd {
    /// Returns the budget that a test needs, if it was too long to be explored.
    pub(crate) fn needed_steps(self) -> Option<u64> {
        match self {
            SearchEnd::Steps { needed } => Some(needed),
            _ => None,
        }
    }
}

impl Display for ExploreResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(needed) = self.end.needed_steps() {
            writeln!(f, "needed_steps {needed}")?;
        }
        if let Some((_, word)) = ENDS.iter().find(|(end, _)| *end == self.end) {
            writeln!(f, "end {word}")?;
        }
        writeln!(f, "n_complete {}", self.n_complete)?;
        writeln!(f, "n_truncated {}", self.n_truncated)?;
        writeln!(f, "n_scenarios {}", self.n_scenarios)?;
        writeln!(f, "counted_steps {}", self.counted_steps)?;
        writeln!(f, "work {}", self.work)?;
        writeln!(f, "is_regression {}", self.is_regression)?;
        writeln!(f, "n_unswept_sites {}", self.n_unswept_sites)?;
        writeln!(f, "n_plain_runs {}", self.n_plain_runs)?;
        writeln!(f, "plain_ms {}", self.plain_ms)?;
        writeln!(f, "bears_panics {}", self.bears_panics)?;
        writeln!(f, "fails_on_doubt {}", self.fails_on_doubt)?;
        writeln!(f, "has_claims {}", self.has_claims)?;
        writeln!(f, "wants_more {}", self.wants_more)
    }
}

impl FromStr for ExploreResult {
    type Err = String;

    fn from_str(text: &str) -> Result<ExploreResult, String> {
        let mut result = ExploreResult::default();
        for line in text.lines() {
            result
                .read_field(line)
                .ok_or_else(|| format!("the result has the unknown line `{line}`"))?;
        }
        Ok(result)
    }
}

impl ExploreResult {
    fn read_field(&mut self, line: &str) -> Option<()> {
        let (name, value) = line.split_once(' ')?;
        match name {
            "end" => self.end = ENDS.iter().find(|(_, word)| *word == value)?.0,
            "needed_steps" => {
                let needed = value.parse().ok()?;
                self.end = SearchEnd::Steps { needed };
            }
            "n_complete" => self.n_complete = value.parse().ok()?,
            "n_truncated" => self.n_truncated = value.parse().ok()?,
            "n_scenarios" => self.n_scenarios = value.parse().ok()?,
            "counted_steps" => self.counted_steps = value.parse().ok()?,
            "work" => self.work = value.parse().ok()?,
            "is_regression" => self.is_regression = value.parse().ok()?,
            "n_unswept_sites" => self.n_unswept_sites = value.parse().ok()?,
            "n_plain_runs" => self.n_plain_runs = value.parse().ok()?,
            "plain_ms" => self.plain_ms = value.parse().ok()?,
            "fails_on_doubt" => self.fails_on_doubt = value.parse().ok()?,
            "bears_panics" => self.bears_panics = value.parse().ok()?,
            "has_claims" => self.has_claims = value.parse().ok()?,
            "wants_more" => self.wants_more = value.parse().ok()?,
            _ => return None,
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_field_and_every_end_arrives() {
        let ends = ENDS.map(|(end, _)| end).into_iter();
        for end in ends.chain([SearchEnd::Steps { needed: 6 }]) {
            let result = ExploreResult {
                end,
                n_complete: 1,
                n_truncated: 2,
                n_scenarios: 3,
                counted_steps: 4,
                work: u64::MAX,
                is_regression: true,
                wants_more: true,
                n_unswept_sites: 5,
                n_plain_runs: 6,
                plain_ms: 7,
                bears_panics: true,
                fails_on_doubt: true,
                has_claims: true,
            };
            assert_eq!(result.to_string().parse(), Ok(result));
        }
        assert!("end soon".parse::<ExploreResult>().is_err());
    }
}
