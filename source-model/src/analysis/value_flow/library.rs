//! The names of the library functions that pass a value on, for code that has a name and no call.

use crate::project::behaviours::Behaviour;

/// Returns `true` for a method that takes the value out of an `Option` or `Result`, or changes
/// only the error.
#[must_use]
pub fn is_unwrap(name: &str) -> bool {
    Behaviour::Unwraps.has_name(name)
}

/// Returns `true` for a method that returns its receiver or a reference to it.
#[must_use]
pub fn is_view(name: &str) -> bool {
    is_unwrap(name) || Behaviour::Views.has_name(name)
}

/// Returns `true` for a method that stores its last argument in its receiver.
#[must_use]
pub fn is_store(name: &str) -> bool {
    Behaviour::Stores.has_name(name)
}

/// Returns `true` for a function or macro that polls the futures passed to it.
#[must_use]
pub fn polls_arguments(name: &str) -> bool {
    Behaviour::PollsArguments.has_name(name)
}

/// Returns `true` for a method whose result is the same handle or key as its receiver.
pub(crate) fn is_copy(name: &str) -> bool {
    Behaviour::Copies.has_name(name)
}
