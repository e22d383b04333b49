//! Explanations: of a finding, of a lint's silence, and of a hung process.

#[expect(
    clippy::disallowed_methods,
    reason = "the lines of a dump are checked against the source"
)]
pub(crate) mod hang;
#[expect(clippy::disallowed_methods, reason = "a run reports lines")]
pub(crate) mod proof;
pub(crate) mod rings;
pub(crate) mod silence;
pub(crate) mod witness;
