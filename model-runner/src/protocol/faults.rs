//! The faults that a search injects, and its account of them (`model-runner/docs/faults.md`).
//!
//! A `failure` has the list `faults`, whose entries are a [`Fault`]. The `explore` of `end` has the
//! field `faults`, which is a [`FaultSearch`], unless the search ended before it came to them.

use std::fmt;
use std::str::FromStr;

use serde::Deserialize;

/// A kind of fault.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A call on a file or socket fails.
    Io,
    /// A future is dropped at an await.
    Cancel,
    /// A channel, a pool or the number of processors shrinks.
    Capacity,
}

/// A set of kinds, written as `io,cancel`. The default is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultKinds(u8);

/// A fault that was injected.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Fault {
    /// The fault's kind.
    pub kind: FaultKind,
    /// The name of the operation, such as `write`.
    pub operation: String,
    /// The source file of the operation, if known.
    pub file: Option<String>,
    /// The line in `file`.
    pub line: Option<u32>,
    /// The description, which is only shown.
    pub text: String,
}

/// The account of one test's executions with faults.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct FaultSearch {
    /// The number of these executions.
    pub executions: u64,
    /// The number of those that a limit cut short.
    pub unjudged: u64,
    /// The counts of each requested kind.
    pub kinds: Vec<FaultCount>,
    /// `true` if the test has more fault points than the scheduler can list.
    pub more_points: bool,
    /// The number of planned combinations of faults that did not fit the budget.
    pub untried_combinations: u64,
    /// The results that may point at a bug, but do not fail the test.
    pub notes: Vec<FaultNote>,
    /// The number of further notes.
    pub more_notes: u64,
}

/// The fault points of one kind. A point is an operation with its call stack.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
pub struct FaultCount {
    /// The kind.
    pub kind: FaultKind,
    /// The number of points that the test reached.
    pub points: u64,
    /// The number of those at which a fault was injected.
    pub tried: u64,
}

/// A result of a fault that does not fail the test.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct FaultNote {
    /// The topic by which reports group notes, such as `lost-error`. It decides nothing.
    pub kind: String,
    /// The source file that the note is about, if known.
    pub file: Option<String>,
    /// The line in `file`.
    pub line: Option<u32>,
    /// The description, which is only shown.
    pub text: String,
    /// The faults of the execution.
    pub faults: Vec<Fault>,
    /// The schedule of the execution.
    pub token: Option<String>,
}

impl FaultKind {
    const ALL: [FaultKind; 3] = [FaultKind::Io, FaultKind::Cancel, FaultKind::Capacity];

    /// Returns the name on the command line, in files and in JSON lines.
    #[must_use]
    pub fn id(self) -> &'static str {
        match self {
            FaultKind::Io => "io",
            FaultKind::Cancel => "cancel",
            FaultKind::Capacity => "capacity",
        }
    }

    fn bit(self) -> u8 {
        1 << self as u8
    }
}

impl FaultKinds {
    /// Returns the kinds of plain `--faults`, and of the checks that `audit --from-fix` drafts.
    #[must_use]
    pub fn standard() -> FaultKinds {
        FaultKinds::from_iter(FaultKind::ALL)
    }

    /// Returns `true` if the set has no kind.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns `true` if `other` has each of these kinds.
    #[must_use]
    pub fn is_subset(self, other: FaultKinds) -> bool {
        self.0 & !other.0 == 0
    }

    /// Returns the kinds, in a fixed order.
    pub fn iter(self) -> impl Iterator<Item = FaultKind> {
        FaultKind::ALL
            .into_iter()
            .filter(move |kind| self.0 & kind.bit() != 0)
    }

    /// Returns the names of the kinds.
    #[must_use]
    pub fn ids(self) -> Vec<&'static str> {
        self.iter().map(FaultKind::id).collect()
    }
}

impl FaultSearch {
    /// Returns the number of points at which a fault was injected.
    #[must_use]
    pub fn n_tried(&self) -> u64 {
        self.kinds.iter().map(|count| count.tried).sum()
    }

    /// Returns the number of the other known points.
    #[must_use]
    pub fn n_untried(&self) -> u64 {
        self.kinds.iter().map(FaultCount::n_untried).sum()
    }
}

impl FaultCount {
    /// Returns the number of points at which no fault was injected.
    #[must_use]
    pub fn n_untried(&self) -> u64 {
        self.points.saturating_sub(self.tried)
    }
}

/// Returns `true` if a token of the scheduler has faults, which are its fifth field
/// (`scheduler/src/search/base/token.rs`).
#[must_use]
pub fn has_faults(token: &str) -> bool {
    token.split(':').nth(4).is_some()
}

impl FromIterator<FaultKind> for FaultKinds {
    fn from_iter<I: IntoIterator<Item = FaultKind>>(kinds: I) -> FaultKinds {
        FaultKinds(kinds.into_iter().fold(0, |bits, kind| bits | kind.bit()))
    }
}

impl FromStr for FaultKind {
    type Err = String;

    fn from_str(name: &str) -> Result<FaultKind, String> {
        let kind = FaultKind::ALL.into_iter().find(|kind| kind.id() == name);
        kind.ok_or_else(|| format!("`{name}` is not a kind of fault: write io, cancel or capacity"))
    }
}

impl FromStr for FaultKinds {
    type Err = String;

    fn from_str(list: &str) -> Result<FaultKinds, String> {
        list.split(',')
            .map(|name| name.trim().parse::<FaultKind>())
            .collect()
    }
}

impl fmt::Display for FaultKinds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.ids().join(","))
    }
}

impl fmt::Display for FaultSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let n_untried = self.n_untried();
        match self.n_tried() {
            0 if n_untried == 0 && self.unjudged == 0 => f.write_str("no fault to try")?,
            1 => f.write_str("1 fault tried")?,
            n_tried => write!(f, "{n_tried} faults tried")?,
        }
        if self.more_points {
            write!(f, ", more than {n_untried} untried")?;
        } else if n_untried > 0 {
            write!(f, ", {n_untried} untried")?;
        }
        match self.untried_combinations {
            0 => {}
            1 => f.write_str(", 1 combination untried")?,
            n_left => write!(f, ", {n_left} combinations untried")?,
        }
        if self.unjudged > 0 {
            write!(
                f,
                ", {} of {} executions cut short",
                self.unjudged, self.executions
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_a_set_that_is_never_written_empty() {
        let kinds: FaultKinds = "capacity, io,io".parse().unwrap();
        assert_eq!(kinds.to_string(), "io,capacity");
        for list in ["", "io,", "disk"] {
            assert!(list.parse::<FaultKinds>().is_err(), "{list}");
        }
    }

    #[test]
    fn every_cut_is_shown() {
        let line = r#"{"executions":9,"unjudged":2,"more_points":true,"kinds":[{"kind":"io","points":7,"tried":4}]}"#;
        assert_eq!(
            serde_json::from_str::<FaultSearch>(line)
                .unwrap()
                .to_string(),
            "4 faults tried, more than 3 untried, 2 of 9 executions cut short"
        );
    }
}
