//! The order in which bodies are solved: callees first, those that wait for no other side by side.

use petgraph::algo::tarjan_scc;
use petgraph::graph::{DiGraph, NodeIndex};
use rustc_hash::FxHashMap as HashMap;

use crate::built::BuiltBody;
use crate::locks::BodyId;

/// Bodies whose callees are all in earlier levels, but for those of their own group.
#[derive(Default)]
pub(crate) struct Level {
    /// Positions of bodies that do not call themselves.
    pub(crate) alone: Vec<usize>,
    /// Bodies that call each other.
    pub(crate) groups: Vec<Vec<usize>>,
}

/// The levels of all bodies.
pub(crate) fn levels(bodies: &[BuiltBody]) -> Vec<Level> {
    let graph = call_graph(bodies);
    let mut levels: Vec<Level> = Vec::new();
    let mut level_of: Vec<Option<usize>> = vec![None; bodies.len()];
    // Callees come first.
    for group in tarjan_scc(&graph) {
        // Those of the group itself have no level yet.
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

/// Which body may run which; nodes are positions.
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
