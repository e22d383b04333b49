//! The rules of a check of kind `events`.

use std::fmt;

use super::table::Table;
use crate::manifest::EventName;

/// A limit on the number of places at which a function has an event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct EventRule {
    /// `OPERATION on OBJECT`, or the name of a called function.
    pub event: String,
    /// The circumstances that an event must have to count. No key occurs twice.
    pub qualifiers: Vec<Qualifier>,
    /// The allowed number.
    pub bound: Bound,
}

/// The number of events that a rule allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Bound {
    /// An entry of `require`.
    AtLeast(usize),
    /// An entry of `forbid`.
    AtMost(usize),
    /// An entry of `keep`: this many events have the qualifiers, or all if there are fewer.
    Kept(usize),
}

/// One circumstance of an event.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Qualifier {
    /// The kind of circumstance.
    pub key: QualifierKey,
    /// The lock, condition or other name.
    pub value: String,
}

/// The kind of a [`Qualifier`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum QualifierKey {
    /// A constant or variant among the arguments.
    With,
    /// A function on the chain of calls that leads to the event.
    Via,
    /// The function in whose own code the event lies.
    By,
    /// A lock that is held.
    Under,
    /// `task`, `loop`, `select`, `biased select`, `timeout`, or a function that takes a closure.
    Inside,
    /// A test that takes part in deciding whether the event happens.
    When,
    /// A test without which the event does not happen.
    OnlyWhen,
    /// An event that comes earlier on some path.
    After,
    /// `dropped` or `passed on`.
    Result,
}

impl QualifierKey {
    const ALL: [QualifierKey; 9] = [
        Self::With,
        Self::Via,
        Self::By,
        Self::Under,
        Self::Inside,
        Self::When,
        Self::OnlyWhen,
        Self::After,
        Self::Result,
    ];

    /// Returns the key as a manifest spells it.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::With => "with",
            Self::Via => "via",
            Self::By => "by",
            Self::Under => "under",
            Self::Inside => "inside",
            Self::When => "when",
            Self::OnlyWhen => "only_when",
            Self::After => "after",
            Self::Result => "result",
        }
    }

    pub(crate) fn of(self, value: impl fmt::Display) -> Qualifier {
        Qualifier {
            key: self,
            value: value.to_string(),
        }
    }
}

impl Bound {
    /// Returns `true` if `n_events` may have the qualifiers, of the `n_named` with the rule's name.
    pub(crate) fn allows(self, n_events: usize, n_named: usize) -> bool {
        match self {
            Bound::AtLeast(n_wanted) => n_events >= n_wanted,
            Bound::AtMost(n_allowed) => n_events <= n_allowed,
            Bound::Kept(n_wanted) => n_events >= n_wanted.min(n_named),
        }
    }
}

impl EventRule {
    pub(crate) fn name(&self) -> EventName {
        EventName::parse(&self.event)
    }

    /// Describes the events that the rule counts.
    pub(crate) fn subject(&self) -> String {
        let qualifiers = self
            .qualifiers
            .iter()
            .map(|qualifier| format!(" {qualifier}"));
        self.name().quoted() + &String::from_iter(qualifiers)
    }
}

impl fmt::Display for Qualifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = &self.value;
        match self.key {
            QualifierKey::Result => write!(f, "with its result {value}"),
            QualifierKey::After => write!(f, "after {}", EventName::parse(value).quoted()),
            QualifierKey::OnlyWhen => write!(f, "only when `{value}`"),
            QualifierKey::By => write!(f, "in `{value}` itself"),
            key => write!(f, "{} `{value}`", key.word()),
        }
    }
}

impl fmt::Display for EventRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = self.subject();
        match self.bound {
            Bound::AtLeast(1) | Bound::Kept(1) => f.write_str(&subject),
            Bound::AtLeast(n_places) | Bound::Kept(n_places) => {
                write!(f, "{subject} in {n_places} places")
            }
            Bound::AtMost(0) => write!(f, "no {subject}"),
            Bound::AtMost(1) => write!(f, "{subject} in at most one place"),
            Bound::AtMost(n_places) => write!(f, "{subject} in at most {n_places} places"),
        }
    }
}

/// Parses the keys `require`, `forbid` and `keep` of a check.
pub(super) fn read_rules(check: &Table<'_>) -> Vec<EventRule> {
    let mut rules = Vec::new();
    for entry in check.tables("require", "an entry of `require`") {
        rules.push(read_rule(
            &entry,
            Bound::AtLeast(entry.count("places").unwrap_or(1)),
        ));
    }
    for entry in check.tables("forbid", "an entry of `forbid`") {
        rules.push(read_rule(
            &entry,
            Bound::AtMost(entry.count("more_than").unwrap_or(0)),
        ));
    }
    for entry in check.tables("keep", "an entry of `keep`") {
        rules.push(read_rule(
            &entry,
            Bound::Kept(entry.count("places").unwrap_or(1)),
        ));
    }
    if rules.is_empty() {
        check.document.problem(
            check.line,
            "an `events` check needs an entry in `require`, `forbid` or `keep`",
        );
    }
    rules
}

fn read_rule(entry: &Table<'_>, bound: Bound) -> EventRule {
    let qualifiers = QualifierKey::ALL
        .into_iter()
        .filter_map(|key| Some(key.of(entry.optional(key.word())?)));
    let rule = EventRule {
        event: entry.required("event").value,
        qualifiers: qualifiers.collect(),
        bound,
    };
    entry.reject_unknown_keys();
    rule
}
