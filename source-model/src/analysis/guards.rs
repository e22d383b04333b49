//! The data-flow analysis of one control-flow graph, given the summaries of its callees: the guards
//! that are held at each point.

pub(crate) mod callbacks;
mod drops;
pub(crate) mod held;
pub(crate) mod known;
pub(crate) mod marks;
pub(crate) mod orders;
pub(crate) mod other_paths;
pub(crate) mod owned;
mod parked;
mod returns;
pub(crate) mod solve;
