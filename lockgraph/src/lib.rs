//! The lock-order graph: classes, order edges with call chains, cycles. Also the search for
//! an interleaving that gets stuck.

mod build;
mod cycles;
mod graph;
mod order;
pub mod program;
mod query;
mod witnesses;

pub use graph::{Cycle, Edge, LockGraph, Node};
pub use order::{
    ChangedCycle, DeclaredRanks, GraphChange, Listing, Nesting, OrderFault, OrderFaultKind,
    Precedence, ProposedOrder, Revision,
};
pub use witnesses::{Witness, Witnesses};

/// Items that only the crates of this workspace use. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::build::with_witnesses;
    pub use crate::cycles::rings;
}
