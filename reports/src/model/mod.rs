//! The formats of model results.

pub(crate) mod failure;
pub(crate) mod json;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod result;
pub(crate) mod suite;
pub(crate) mod text;
pub(crate) mod words;
