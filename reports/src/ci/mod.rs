//! The one summary of `cargo interlock ci`, in each of its formats.

pub(crate) mod job;
pub(crate) mod part;
pub(crate) mod services;
pub(crate) mod summary;
