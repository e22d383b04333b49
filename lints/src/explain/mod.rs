//! Explanations: of a finding, of a lint's silence, and of a hung process.

pub(crate) mod hang;
pub(crate) mod proof;
pub(crate) mod rings;
pub(crate) mod silence;
pub(crate) mod witness;
