//! The name of an event, and its spelling in a manifest.

use std::fmt;

/// The word that a manifest writes between an operation and its object.
pub(crate) const ON: &str = " on ";

/// The name of an event: `OPERATION on OBJECT`, or the name of a called function.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EventName {
    pub(crate) operation: String,
    pub(crate) object: Option<String>,
}

impl EventName {
    pub(crate) fn on(operation: &str, object: impl Into<String>) -> EventName {
        EventName {
            operation: operation.to_owned(),
            object: Some(object.into()),
        }
    }

    pub(crate) fn without_object(operation: impl Into<String>) -> EventName {
        EventName {
            operation: operation.into(),
            object: None,
        }
    }

    /// Reads a name as the rules of a manifest spell it.
    pub(crate) fn parse(spelling: &str) -> EventName {
        match spelling.split_once(ON) {
            Some((operation, object)) => EventName::on(operation, object),
            None => EventName::without_object(spelling),
        }
    }

    /// Returns the object, or else the called function.
    pub(crate) fn subject(&self) -> &str {
        self.object.as_ref().unwrap_or(&self.operation)
    }

    /// Returns the name for a sentence, with its operation and its object in backticks.
    pub(crate) fn quoted(&self) -> String {
        match &self.object {
            Some(object) => format!("`{}` on `{object}`", self.operation),
            None => format!("`{}`", self.operation),
        }
    }
}

/// Writes the spelling that [`EventName::parse`] reads.
impl fmt::Display for EventName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.object {
            Some(object) => write!(f, "{}{ON}{object}", self.operation),
            None => f.write_str(&self.operation),
        }
    }
}
