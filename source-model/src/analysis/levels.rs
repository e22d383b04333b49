//! Orders function bodies for analysis, callees first. The bodies are grouped into levels, and
//! those of one level can be analysed in parallel.

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use rustc_hash::FxHashMap as HashMap;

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
pub(crate) fn levels(bodies: &[BuiltBody]) -> Vec<Level> {
    let graph = call_graph(bodies);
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

/// Builds the call graph. A node's index is the position of its body.
fn call_graph(bodies: &[BuiltBody]) -> DiGraph<(), ()> {
    let mut graph = DiGraph::with_capacity(bodies.len(), bodies.len());
    let mut nodes: HashMap<BodyId, NodeIndex> = bodies
        .iter()
        .map(|body| (body.id, graph.add_node(())))
        .collect();
    for body in bodies {
        let future = body.yields.and_then(|future| nodes.get(&future).copied());
        nodes.extend(future.map(|node| (BodyId::returned_by(body.id.function), node)));
    }
    for body in bodies {
        for target in &body.callees {
            if let Some(to) = nodes.get(target) {
                graph.update_edge(nodes[&body.id], *to, ());
            }
        }
    }
    graph
}
