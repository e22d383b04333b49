//! The formats of audits.

pub(crate) mod draft;
pub(crate) mod fix;
pub(crate) mod html;
pub(crate) mod in_toto;
pub(crate) mod json;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod overview;
pub(crate) mod report;
pub(crate) mod sarif;
pub(crate) mod summary;
