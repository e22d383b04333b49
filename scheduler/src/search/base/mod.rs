//! The vocabulary of the search: schedules, places in the source, notes, and the lines of the protocol.

pub(super) mod hints;
pub(super) mod notes;
pub(super) mod output;
pub(super) mod places;
pub(super) mod protocol;
mod request;
pub(super) mod symbolizer;
pub(super) mod token;
