//! The reading of an execution's logs into steps that have places in the source.

mod fates;
pub(super) mod fingerprints;
pub(super) mod frames;
pub(super) mod history;
pub(super) mod reader;
pub(super) mod resolved;
pub(super) mod resolver;
pub(super) mod saved;
pub(super) mod signature;
pub(super) mod steps;
pub(super) mod thread_names;
