//! The answers of `hang`, `prove` and `why`.

pub(crate) mod hang;
pub(crate) mod proof;
pub(crate) mod why;
