//! The pieces of text that all formats share: places, excerpts and escapes.

pub(crate) mod annotation;
pub(crate) mod excerpt;
pub(crate) mod markdown;
pub(crate) mod next_command;
pub(crate) mod place;
pub(crate) mod plural;
pub(crate) mod visible;
