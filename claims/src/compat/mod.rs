//! The released forms of the types in [`crate::internal`], and the functions that take or return them.
//!
//! A released type cannot gain a field or variant, so it carries some facts only in its texts.
//! `From` makes a released value, and `to_internal` reads one back.

pub(crate) mod audit;
mod findings;
pub(crate) mod manifest;
pub(crate) mod old_wording;
pub(crate) mod outcome;
pub(crate) mod verdict;

fn released<Rich, Released: From<Rich>>(values: Vec<Rich>) -> Vec<Released> {
    values.into_iter().map(Released::from).collect()
}
