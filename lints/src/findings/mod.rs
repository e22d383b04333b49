//! The types of a lint's inputs and results.

pub(crate) mod allow_comments;
pub(crate) mod config;
pub(crate) mod context;
pub(crate) mod finding;
pub(crate) mod help;
#[expect(clippy::disallowed_methods, reason = "a fingerprint digests tokens")]
pub(crate) mod identity;
pub(crate) mod levels;
pub(crate) mod lint;
pub(crate) mod report;
mod shards;
pub(crate) mod step;
