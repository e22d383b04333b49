//! Builds the lock graph, with an edge for every acquisition made while another lock is held,
//! directly or through calls.

use std::collections::BTreeMap;

use interlock_source::{
    Acquisition, Body, Effect, Held, LockClass, LockFamily, Mode, Point, PointKind, Wait, Workspace,
};

use crate::{Edge, LockGraph, Node, Witness};

/// The key of an edge: the held and the acquired lock class, and their modes.
type EdgeKey = (LockClass, LockClass, Mode, Mode);

impl LockGraph {
    /// Builds the lock graph of a workspace, excluding test code.
    #[must_use]
    pub fn build(workspace: &Workspace) -> LockGraph {
        let mut nodes: BTreeMap<LockClass, Node> = BTreeMap::new();
        let mut edges: BTreeMap<EdgeKey, Edge> = BTreeMap::new();
        for body in workspace.bodies().iter().filter(|body| !body.is_test) {
            for point in &body.points {
                record_node(point, &mut nodes);
                if !point.held.is_empty() {
                    record_edges(workspace, body, point, &mut edges);
                }
            }
        }
        finish(nodes, edges)
    }
}

/// Returns the graph with an edge for each of the witnesses.
pub fn with_witnesses<'a>(
    graph: &LockGraph,
    witnesses: impl Iterator<Item = &'a Witness>,
) -> LockGraph {
    let edges = graph
        .edges
        .iter()
        .map(|own| (key(&own.held, &own.acquired), own.clone()));
    let mut edges = edges.collect();
    for own in witnesses {
        add_edge(&own.item, &own.held, &own.acquired, &own.gates, &mut edges);
    }
    finish(
        graph
            .nodes
            .iter()
            .map(|own| (own.class.clone(), own.clone()))
            .collect(),
        edges,
    )
}

fn key(held: &Held, effect: &Effect) -> EdgeKey {
    let (from, to) = (&held.acquisition, &effect.acquisition);
    (
        from.lock.class.clone(),
        to.lock.class.clone(),
        from.mode,
        to.mode,
    )
}

fn record_node(point: &Point, nodes: &mut BTreeMap<LockClass, Node>) {
    let PointKind::Acquire(acquisition) = &point.kind else {
        return;
    };
    if acquisition.family == LockFamily::Cell {
        return;
    }
    let class = acquisition.lock.class.clone();
    let node = nodes.entry(class.clone()).or_insert_with(|| Node {
        class,
        family: acquisition.family,
        lock_type: acquisition.lock_type.to_string(),
        n_acquisitions: 0,
    });
    node.n_acquisitions += 1;
}

fn record_edges(
    workspace: &Workspace,
    body: &Body,
    point: &Point,
    edges: &mut BTreeMap<EdgeKey, Edge>,
) {
    for effect in workspace.effects_where(body, point, waits) {
        for held in &point.held {
            if is_edge(held, &effect) {
                add_edge(&body.item, held, &effect, &point.held, edges);
            }
        }
    }
}

/// The maximum call depth at which an acquisition yields an edge. Without a limit, a deep call
/// chain would add an edge from each held lock to every lock acquired further down.
const MAX_CALLS: usize = 16;

/// Returns `true` if the acquisition can block and is at most `MAX_CALLS` calls deep. A `try_`
/// acquisition or a cell borrow never waits, so it cannot close a cycle.
pub(crate) fn waits(wanted: &Acquisition, n_calls: usize) -> bool {
    wanted.wait != Wait::Never && wanted.family != LockFamily::Cell && n_calls <= MAX_CALLS
}

pub(crate) fn is_edge(held: &Held, effect: &Effect) -> bool {
    held.acquisition.family != LockFamily::Cell
        && held.acquisition.lock.class != effect.acquisition.lock.class
        && effect.is_under(held)
}

fn add_edge(
    item: &str,
    held: &Held,
    effect: &Effect,
    all: &[Held],
    edges: &mut BTreeMap<EdgeKey, Edge>,
) {
    let (from, key) = (&held.acquisition, key(held, effect));
    let gates = all
        .iter()
        .filter(|gate| gate.must && gate.acquisition.mode == Mode::Exclusive)
        .map(|gate| gate.acquisition.lock.class.clone())
        .filter(|class| *class != from.lock.class)
        .collect();
    let candidate = Edge {
        from: 0,
        to: 0,
        item: item.to_owned(),
        held: held.clone(),
        acquired: effect.clone(),
        gates,
        n_places: 1,
    };

    match edges.get_mut(&key) {
        None => {
            edges.insert(key, candidate);
        }
        Some(known) => {
            let n_places = known.n_places + 1;
            if rank(&candidate) < rank(known) {
                *known = candidate;
            }
            known.n_places = n_places;
        }
    }
}

/// Returns the key for choosing the code location that represents an edge. The most certain
/// location wins, then the one with the fewest outer locks, then the shortest call chain.
fn rank(edge: &Edge) -> (bool, bool, usize, usize) {
    (
        !edge.held.must,
        edge.acquired.assumed.is_some(),
        edge.gates.len(),
        edge.acquired.chain.len(),
    )
}

fn finish(mut nodes: BTreeMap<LockClass, Node>, edges: BTreeMap<EdgeKey, Edge>) -> LockGraph {
    for edge in edges.values() {
        for acquisition in [&edge.held.acquisition, &edge.acquired.acquisition] {
            let class = acquisition.lock.class.clone();
            nodes.entry(class.clone()).or_insert_with(|| Node {
                class,
                family: acquisition.family,
                lock_type: acquisition.lock_type.to_string(),
                n_acquisitions: 0,
            });
        }
    }

    let nodes: Vec<Node> = nodes.into_values().collect();
    let index_of = |class: &LockClass| {
        nodes
            .binary_search_by(|node| node.class.cmp(class))
            .expect("every end of an edge is a node")
    };

    let edges = edges
        .into_iter()
        .map(|((from, to, _, _), edge)| Edge {
            from: index_of(&from),
            to: index_of(&to),
            ..edge
        })
        .collect();
    LockGraph { nodes, edges }
}
