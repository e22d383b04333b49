//! Follows renamed and moved code.

pub(crate) mod relocation;
pub(crate) mod words;
