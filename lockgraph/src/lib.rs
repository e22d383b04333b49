//! The lock-order graph: classes, order edges with call chains, cycles.

mod build;
mod cycles;
mod graph;
mod order;
mod query;
mod witnesses;

pub use graph::{Cycle, Edge, LockGraph, Node};
pub use witnesses::{Witness, Witnesses};

pub use order::*;
