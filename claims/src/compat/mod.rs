//! Released items that the tool itself no longer uses.

mod findings;
