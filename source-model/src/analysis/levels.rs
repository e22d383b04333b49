//! Orders function bodies for analysis, callees first. The bodies are grouped into levels, and
//! those of one level can be analysed in parallel.

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use rustc_hash::FxHashMap as HashMap;

use crate::analysis::positions::Positions;
use crate::base::locks::BodyId;
use crate::body::built::BuiltBody;

/// A set of bodies whose callees are all in earlier levels or in their own recursive group.
#[derive(Default)]
pub(crate) struct Level {
    /// The positions of the non-recursive bodies.
    pub(crate) alone: Vec<usize>,
    /// The groups of recursive or mutually recursive bodies.
    pub(crate) groups: Vec<Vec<usize>>,
}

/// Partitions all bodies into levels.
pub(crate) fn levels(bodies: &[BuiltBody], positions: &Positions) -> Vec<Level> {
    let graph = dependencies(bodies, positions);
    let mut levels: Vec<Level> = Vec::new();
    let mut level_of: Vec<Option<usize>> = vec![None; bodies.len()];

    // Callees come first.
    for group in tarjan_scc(&graph) {
        // Callees within the same group have no level yet.
        let callees = group.iter().flat_map(|node| graph.neighbors(*node));
        let level = callees
            .filter_map(|callee| level_of[callee.index()])
            .map(|level| level + 1)
            .max()
            .unwrap_or(0);
        if levels.len() <= level {
            levels.resize_with(level + 1, Level::default);
        }
        for node in &group {
            level_of[node.index()] = Some(level);
        }

        let mut members: Vec<usize> = group.iter().map(|node| node.index()).collect();
        members.sort_unstable();
        if members.len() > 1 || graph.contains_edge(group[0], group[0]) {
            levels[level].groups.push(members);
        } else {
            levels[level].alone.extend(members);
        }
    }
    levels
}

/// Returns the bodies whose summaries each body needs. A node's index is the position of its body.
fn dependencies(bodies: &[BuiltBody], positions: &Positions) -> DiGraph<(), ()> {
    let mut graph = DiGraph::with_capacity(bodies.len(), bodies.len());
    let mut returned: HashMap<BodyId, usize> = HashMap::default();
    for body in bodies {
        graph.add_node(());
        let future = body.yields.and_then(|future| {
            positions
                .get(future)
                .or_else(|| returned.get(&future).copied())
        });
        returned.extend(future.map(|idx| (BodyId::returned_by(body.id.function), idx)));
    }
    for (from, body) in bodies.iter().enumerate() {
        for target in &body.callees {
            if let Some(to) = positions
                .get(*target)
                .or_else(|| returned.get(target).copied())
            {
                graph.update_edge(NodeIndex::new(from), NodeIndex::new(to), ());
            }
        }
    }
    graph
}
