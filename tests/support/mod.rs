//! Code that the test binaries `cli` and `builds` share.
#![allow(dead_code, reason = "each binary uses a part")]

pub(crate) mod audit_subject;
pub(crate) mod harness;
pub(crate) mod page_subject;
pub(crate) mod reader;
pub(crate) mod recipe;
pub(crate) mod target_folder;
pub(crate) mod validation;
