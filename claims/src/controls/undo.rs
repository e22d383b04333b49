//! Controls that carry the old code with them, and so need no history.
//!
//! `drafting` makes one from two versions of a workspace. A `Diff` finds the changed lines again by
//! their tokens and surroundings, and `applying` finds their functions and files.

mod applying;
mod drafting;
mod mixing;

pub(crate) use mixing::Kept;
