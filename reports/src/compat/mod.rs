//! The released renderers. Each converts its released input, and calls its twin in `internal`.

pub(crate) mod audit;
pub(crate) mod findings;
pub(crate) mod model;
