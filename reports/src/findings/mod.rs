//! The formats of `check`.

pub(crate) mod coverage_text;
pub(crate) mod explanation;
pub(crate) mod fix_text;
pub(crate) mod github;
pub(crate) mod gitlab;
pub(crate) mod human;
pub(crate) mod json;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod overview;
pub(crate) mod proposals;
pub(crate) mod review;
pub(crate) mod rustc_json;
pub(crate) mod sarif;
pub(crate) mod stats_text;
pub(crate) mod steps_table;
pub(crate) mod witness_table;
