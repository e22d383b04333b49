//! Finds the cycles of the lock graph in which threads can deadlock.

use std::collections::BTreeSet;

use interlock_source::{LockClass, Mode};
use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};

use crate::{Cycle, Edge, LockGraph};

/// The maximum number of edge combinations tried per cycle. Two locks have up to four edges, one
/// per pair of modes.
const MAX_TRIES: usize = 4096;

impl LockGraph {
    /// Returns the shortest cycle through each edge, if the edge is part of any cycle. Each cycle
    /// is returned once.
    ///
    /// Omits a cycle if all of its threads hold a common outer lock, or if two of its threads meet
    /// at a lock that both only read.
    #[must_use]
    pub fn cycles(&self) -> Vec<Cycle> {
        let rings = self.rings();
        rings.iter().filter_map(|ring| self.close(ring)).collect()
    }

    /// Returns the shortest cycle through each edge as a list of nodes, ignoring lock modes. Each
    /// cycle is returned once. Each node's lock is held while the next is acquired, and the last
    /// node leads back to the first.
    #[must_use]
    pub fn rings(&self) -> Vec<Vec<usize>> {
        rings(self.nodes.len(), &self.ends())
    }

    /// Returns the index of each node's strongly connected component.
    #[must_use]
    pub fn components(&self) -> Vec<usize> {
        components(self.nodes.len(), &self.ends())
    }

    fn ends(&self) -> Vec<(usize, usize)> {
        self.edges.iter().map(|edge| (edge.from, edge.to)).collect()
    }

    /// Chooses an edge between each two consecutive nodes of `ring`, so that the threads can block
    /// each other.
    pub(crate) fn close(&self, ring: &[usize]) -> Option<Cycle> {
        let choices: Vec<std::ops::Range<usize>> = (0..ring.len())
            .map(|at| self.between(ring[at], ring[(at + 1) % ring.len()]))
            .collect();
        let mut chosen: Vec<usize> = choices.iter().map(|edges| edges.start).collect();
        for _ in 0..MAX_TRIES {
            if self.can_block(&chosen) {
                return Some(Cycle { edges: chosen });
            }
            // Advance to the next combination like an odometer, starting from the last position.
            let at = (0..chosen.len())
                .rev()
                .find(|at| chosen[*at] + 1 < choices[*at].end)?;
            chosen[at] += 1;
            for later in at + 1..chosen.len() {
                chosen[later] = choices[later].start;
            }
        }
        None
    }

    /// Returns the index range of the edges from `from` to `to`. Edges are sorted by their
    /// endpoints.
    fn between(&self, from: usize, to: usize) -> std::ops::Range<usize> {
        let start = self
            .edges
            .partition_point(|edge| (edge.from, edge.to) < (from, to));
        let end = self
            .edges
            .partition_point(|edge| (edge.from, edge.to) <= (from, to));
        start..end
    }

    /// Returns `true` if each edge's acquisition conflicts with the guard of the next edge, and no
    /// common outer lock serialises the threads.
    fn can_block(&self, edges: &[usize]) -> bool {
        let edge = |at: usize| &self.edges[edges[at % edges.len()]];
        let conflicts = (0..edges.len()).all(|at| excludes(edge(at), edge(at + 1)));
        conflicts && common_gate(edges.iter().map(|at| &self.edges[*at])).is_none()
    }
}

/// Computes [`LockGraph::rings`] for any graph. `edges` must be sorted.
#[must_use]
pub fn rings(n_nodes: usize, edges: &[(usize, usize)]) -> Vec<Vec<usize>> {
    let component = components(n_nodes, edges);
    let mut successors: Vec<Vec<usize>> = vec![Vec::new(); n_nodes];
    let mut predecessors: Vec<Vec<usize>> = vec![Vec::new(); n_nodes];

    for &(from, to) in edges
        .iter()
        .filter(|(from, to)| component[*from] == component[*to])
    {
        // Edges are sorted, so edges that differ only in their modes are adjacent.
        if successors[from].last() != Some(&to) {
            successors[from].push(to);
            predecessors[to].push(from);
        }
    }

    let mut rings: BTreeSet<Vec<usize>> = BTreeSet::new();
    let mut came_from = vec![usize::MAX; n_nodes];
    for (start, closing) in predecessors
        .iter()
        .enumerate()
        .filter(|(_, closing)| !closing.is_empty())
    {
        search(start, closing, &successors, &mut came_from);
        for end in closing {
            rings.insert(rotated(path(start, *end, &came_from)));
        }
    }

    rings.into_iter().collect()
}

fn components(n_nodes: usize, edges: &[(usize, usize)]) -> Vec<usize> {
    let mut graph: DiGraph<(), ()> = DiGraph::with_capacity(n_nodes, edges.len());
    for _ in 0..n_nodes {
        graph.add_node(());
    }
    for &(from, to) in edges {
        graph.add_edge(NodeIndex::new(from), NodeIndex::new(to), ());
    }
    let mut component = vec![0; n_nodes];
    for (at, members) in tarjan_scc(&graph).into_iter().enumerate() {
        for member in members {
            component[member.index()] = at;
        }
    }
    component
}

/// Searches breadth-first from `start`, recording each node's predecessor in `came_from`, until all
/// nodes in `closing` are reached.
fn search(start: usize, closing: &[usize], successors: &[Vec<usize>], came_from: &mut [usize]) {
    came_from.fill(usize::MAX);
    came_from[start] = start;
    let mut open = vec![start];
    let mut missing = closing.iter().filter(|end| **end != start).count();
    let mut at = 0;
    while missing > 0 && at < open.len() {
        let node = open[at];
        at += 1;
        for next in &successors[node] {
            if came_from[*next] == usize::MAX {
                came_from[*next] = node;
                open.push(*next);
                missing -= usize::from(closing.binary_search(next).is_ok());
            }
        }
    }
}

/// Returns the nodes from `start` to `end`, inclusive.
fn path(start: usize, end: usize, came_from: &[usize]) -> Vec<usize> {
    let mut path = vec![end];
    let mut node = end;
    while node != start {
        node = came_from[node];
        path.push(node);
    }
    path.reverse();
    path
}

fn excludes(wants: &Edge, holds: &Edge) -> bool {
    wants.acquired.acquisition.mode == Mode::Exclusive
        || holds.held.acquisition.mode == Mode::Exclusive
}

/// Returns a lock that every thread of the cycle holds, so that only one of them can be inside at a
/// time.
fn common_gate<'a>(mut edges: impl Iterator<Item = &'a Edge>) -> Option<LockClass> {
    let first = edges.next()?;
    let rest: Vec<&Edge> = edges.collect();
    first
        .gates
        .iter()
        .find(|gate| rest.iter().all(|edge| edge.gates.contains(gate)))
        .cloned()
}

/// Rotates a cycle to start at its smallest node, so that equal cycles compare equal.
pub(crate) fn rotated(mut ring: Vec<usize>) -> Vec<usize> {
    let smallest = ring
        .iter()
        .enumerate()
        .min_by_key(|(_, node)| **node)
        .map_or(0, |(at, _)| at);
    ring.rotate_left(smallest);
    ring
}
