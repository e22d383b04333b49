//! Released items that the tool itself no longer uses.

pub(crate) mod findings;
