//! The lock-order graph as data: nodes are lock classes, an edge A → B means "B acquired while A is
//! held".

use interlock_source::{ChainStep, Effect, Held, LockClass, LockFamily};

/// A node of the lock graph: a lock class and the kind of lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The lock class.
    pub class: LockClass,
    /// The kind of lock, such as a mutex or a reader-writer lock.
    pub family: LockFamily,
    /// The lock's type, such as `parking_lot::RwLock`.
    pub lock_type: String,
    /// Number of acquisitions seen.
    pub n_acquisitions: usize,
}

/// A lock-order edge: `to` is acquired while `from` is held. It stores the code location that best
/// shows this order.
#[derive(Clone, Debug)]
pub struct Edge {
    /// Index of the held class in `LockGraph::nodes`.
    pub from: usize,
    /// Index of the acquired class.
    pub to: usize,
    /// Path of the function that holds the one lock and acquires the other.
    pub item: String,
    /// The guard that is held.
    pub held: Held,
    /// The acquisition, with its call chain.
    pub acquired: Effect,
    /// The other locks that are held exclusively on every path to the acquisition. They can
    /// serialise the threads of a cycle.
    pub gates: Vec<LockClass>,
    /// The number of source locations that produce this edge.
    pub n_places: usize,
}

impl Edge {
    /// Returns the calls from the holding function to the acquisition.
    #[must_use]
    pub fn chain(&self) -> &[ChainStep] {
        &self.acquired.chain
    }
}

/// The lock-order graph of a workspace.
#[derive(Clone, Debug, Default)]
pub struct LockGraph {
    /// Nodes, sorted by class.
    pub nodes: Vec<Node>,
    /// Edges, sorted by `from`, then `to`. Two nodes have one edge for each combination of held and
    /// acquired mode.
    pub edges: Vec<Edge>,
}

/// A cycle of the graph, as edges in order. The last edge leads back to the first edge's `from`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cycle {
    /// Indices into `LockGraph::edges`.
    pub edges: Vec<usize>,
}
