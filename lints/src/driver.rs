//! Runs the rules, and decides which of their findings a report has.

pub(crate) mod baseline;
pub(crate) mod causes;
pub(crate) mod limits;
pub(crate) mod registry;
pub(crate) mod run;
pub(crate) mod shared_suppressions;
pub(crate) mod suppressions;
