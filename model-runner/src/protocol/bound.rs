//! The limit on how often a searched schedule may deviate from the default, and the unit of that
//! limit.

use serde::Deserialize;

/// The limit on how often a searched schedule may deviate from the default. Preemptions and delays
/// cannot be compared, so a search by one does not satisfy a request for the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound {
    /// The maximum number of switches away from a task that could continue.
    Preemptions(u32),
    /// The maximum number of times that the next task in the round-robin order is skipped.
    Delays(u32),
}

impl Bound {
    /// Returns the number of preemptions or delays.
    #[must_use]
    pub fn number(self) -> u32 {
        match self {
            Bound::Preemptions(number) | Bound::Delays(number) => number,
        }
    }

    /// Returns the unit of the bound.
    #[must_use]
    pub fn counted(self) -> Counted {
        match self {
            Bound::Preemptions(_) => Counted::Preemptions,
            Bound::Delays(_) => Counted::Delays,
        }
    }

    /// Returns the bound as its two JSON fields: preemptions and delays.
    #[must_use]
    pub fn fields(self) -> (Option<u32>, Option<u32>) {
        match self {
            Bound::Preemptions(number) => (Some(number), None),
            Bound::Delays(number) => (None, Some(number)),
        }
    }

    /// Builds a bound from its two JSON fields. Returns `None` unless exactly one is set.
    pub(crate) fn of_fields(preemptions: Option<u32>, delays: Option<u32>) -> Option<Bound> {
        match (preemptions, delays) {
            (Some(number), None) => Some(Bound::Preemptions(number)),
            (None, Some(number)) => Some(Bound::Delays(number)),
            _ => None,
        }
    }
}

impl std::fmt::Display for Bound {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.counted().words(u64::from(self.number())))
    }
}

/// The unit of a bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Counted {
    /// Switches away from a task that could continue.
    #[default]
    Preemptions,
    /// Skips of the next task in the round-robin order.
    Delays,
    /// Sampled schedules.
    Schedules,
}

impl Counted {
    /// Formats `n` with this unit, such as `2 preemptions`.
    #[must_use]
    pub fn words(self, n: u64) -> String {
        let one = match self {
            Counted::Preemptions => "preemption",
            Counted::Delays => "delay",
            Counted::Schedules => "schedule",
        };
        format!("{n} {one}{}", if n == 1 { "" } else { "s" })
    }
}

/// The result of searching every schedule within one limit on preemptions or delays.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(try_from = "BoundFields")]
pub struct BoundDone {
    /// The limit on preemptions or delays.
    pub bound: Bound,
    /// The number of executions at this bound.
    pub executions: u64,
    /// `true` if the bound excluded any schedule. If not, a higher bound has nothing more to
    /// explore.
    pub is_bounded: bool,
}

/// The JSON form of [`BoundDone`].
#[derive(Deserialize)]
struct BoundFields {
    preemptions: Option<u32>,
    delays: Option<u32>,
    executions: u64,
    #[serde(default = "yes")]
    bounded: bool,
}

/// The default of `bounded`: a bound is assumed to exclude schedules unless the line says
/// otherwise.
fn yes() -> bool {
    true
}

impl TryFrom<BoundFields> for BoundDone {
    type Error = &'static str;

    fn try_from(fields: BoundFields) -> Result<BoundDone, Self::Error> {
        let bound =
            Bound::of_fields(fields.preemptions, fields.delays).ok_or("a bound has one number")?;
        Ok(BoundDone {
            bound,
            executions: fields.executions,
            is_bounded: fields.bounded,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_says_what_it_counts() {
        let read = |text: &str| {
            serde_json::from_str::<BoundDone>(text)
                .map(|done| (done.bound, done.is_bounded))
                .ok()
        };
        assert_eq!(
            read(r#"{"preemptions":2,"executions":9}"#),
            Some((Bound::Preemptions(2), true))
        );
        assert_eq!(
            read(r#"{"delays":1,"executions":9,"bounded":false}"#),
            Some((Bound::Delays(1), false))
        );
        assert_eq!(read(r#"{"executions":9}"#), None);
        assert_eq!(read(r#"{"preemptions":2,"delays":1,"executions":9}"#), None);
        assert_eq!(
            [Bound::Delays(1), Bound::Preemptions(2)].map(|b| b.to_string()),
            ["1 delay", "2 preemptions"]
        );
    }
}
