//! The one account of locks and waits, which the recorder, the scheduler, the model runner and `hang`
//! share.
//!
//! An *actor* is a thread or task. A runtime looks up the library call of an actor in
//! `operations`, and tells the `graph` what happened as an `event`. The graph decides what blocks
//! what. Each runtime decides for itself how long a doubtful cycle must last.

mod cycles;
mod event;
mod explanation;
mod graph;
mod operations;

/// Items that only the crates of this tool share. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use super::cycles::*;
    pub use super::event::*;
    pub use super::explanation::*;
    pub use super::graph::*;
    pub use super::operations::*;
}
