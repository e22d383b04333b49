//! Tells whether a manifest still fits the code, and how to update it if not.

pub(crate) mod neighbours;
pub(crate) mod rename;
pub(crate) mod suggestions;
