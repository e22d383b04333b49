//! The formats of `test --explore`.

pub(crate) mod causes;
pub(crate) mod faults;
pub(crate) mod github;
pub(crate) mod json;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod report;
pub(crate) mod text;
pub(crate) mod words;
