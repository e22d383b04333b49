//! Rust text in, the IR of one file out. Nothing here resolves a name.

pub(crate) mod call_at;
pub(crate) mod conditional;
pub(crate) mod declared_tests;
pub(crate) mod encoding;
pub(crate) mod exits;
pub(crate) mod ir;
pub(crate) mod lookups;
pub(crate) mod lower;
pub(crate) mod macros;
mod spelling;
pub(crate) mod values;
pub(crate) mod walk;
