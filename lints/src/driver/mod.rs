//! Runs the rules, and decides which of their findings a report has.

#[expect(clippy::disallowed_methods, reason = "an entry is known by its tokens")]
pub(crate) mod baseline;
pub(crate) mod causes;
pub(crate) mod limits;
mod long_paths;
pub(crate) mod registry;
#[expect(clippy::disallowed_methods, reason = "a fingerprint digests tokens")]
pub(crate) mod run;
pub(crate) mod shared_suppressions;
pub(crate) mod suppressions;
