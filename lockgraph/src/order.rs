//! Orders of locks: the one that the user declares, the one that a graph implies, and the
//! difference between two graphs.

mod change;
mod declared;
mod nesting;
mod proposal;
mod renames;

pub use change::{ChangedCycle, GraphChange, Revision};
pub use declared::{DeclaredRanks, Listing, OrderFault, OrderFaultKind, Precedence};
pub use nesting::Nesting;
pub use proposal::ProposedOrder;
