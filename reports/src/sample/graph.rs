//! Lock graphs in the sample's files, for testing the renderers.

use std::collections::BTreeSet;

use interlock_lockgraph::{Cycle, Edge, LockGraph, Node};
use interlock_source::{
    Acquisition, Assumption, ChainStep, Effect, Extent, Held, LockClass, LockFamily, LockRef, Mode,
    Span, Wait,
};

use crate::sample::span;

fn class(owner: &str, field: &str) -> LockClass {
    LockClass::Field {
        owner: owner.into(),
        field: field.into(),
    }
}

fn node(class: LockClass, family: LockFamily, lock_type: &str) -> Node {
    Node {
        class,
        family,
        lock_type: lock_type.to_owned(),
        n_acquisitions: 2,
    }
}

fn acquisition(node: &Node, operation: &str, mode: Mode, span: Span) -> Acquisition {
    Acquisition {
        lock: LockRef {
            class: node.class.clone(),
            path: None,
        },
        lock_type: node.lock_type.as_str().into(),
        guarded: None,
        family: node.family,
        mode,
        wait: Wait::Task,
        blocking_guard: false,
        reentrant: false,
        extent: Extent::Whole,
        operation: operation.into(),
        assumed: false,
        momentary: false,
        upgradable: false,
        span,
        in_macro: None,
    }
}

fn held(acquisition: Acquisition) -> Held {
    Held {
        acquisition: acquisition.into(),
        must: true,
        variable: Some("node".into()),
        chain: vec![],
        extended_by: None,
        kept_by: None,
        argument: None,
        is_parked: false,
    }
}

/// Returns an edge through a call: `log` is acquired while `raft_node` is held.
fn through_a_call(nodes: &[Node]) -> Edge {
    let call = ChainStep {
        span: span(0, 4, 20, 32),
        item: "mycrate::Cluster::run".into(),
        callee: "mycrate::Store::flush".into(),
    };
    let written = acquisition(&nodes[1], "write", Mode::Exclusive, span(1, 3, 40, 55));

    Edge {
        from: 0,
        to: 1,
        item: "mycrate::Cluster::run".to_owned(),
        held: held(acquisition(
            &nodes[0],
            "lock",
            Mode::Exclusive,
            span(0, 3, 35, 41),
        )),
        acquired: Effect {
            acquisition: written.into(),
            chain: vec![call],
            assumed: None,
            item: "mycrate::Store::flush".into(),
            ended: 0,
        },
        gates: vec![],
        n_places: 3,
    }
}

/// Returns a direct edge that depends on an assumption: `to` is acquired while `from` is held.
fn direct(nodes: &[Node], from: usize, to: usize) -> Edge {
    Edge {
        from,
        to,
        item: "mycrate::Store::flush".to_owned(),
        held: held(acquisition(
            &nodes[from],
            "read",
            Mode::Shared,
            span(1, 2, 8, 13),
        )),
        acquired: Effect {
            acquisition: acquisition(&nodes[to], "lock", Mode::Exclusive, span(1, 3, 40, 55))
                .into(),
            chain: vec![],
            assumed: Some(Assumption::TraitDispatch),
            item: "mycrate::Store::flush".into(),
            ended: 0,
        },
        gates: vec![class("mycrate::Cluster", "config")],
        n_places: 1,
    }
}

/// Returns a graph with a cycle between `raft_node` and `log`. Another edge leads from `log` to a
/// map outside the cycle, whose short name is also `Store::log`.
pub(crate) fn graph() -> LockGraph {
    let nodes = vec![
        node(
            class("mycrate::Cluster", "raft_node"),
            LockFamily::Mutex,
            "tokio::sync::Mutex",
        ),
        node(
            class("mycrate::Store", "log"),
            LockFamily::RwLock,
            "tokio::sync::RwLock",
        ),
        node(
            class("mycrate::disk::Store", "log"),
            LockFamily::Map,
            "dashmap::DashMap",
        ),
    ];

    let edges = vec![
        through_a_call(&nodes),
        direct(&nodes, 1, 0),
        direct(&nodes, 1, 2),
    ];
    LockGraph { nodes, edges }
}

pub(crate) fn cycles() -> Vec<Cycle> {
    vec![Cycle { edges: vec![0, 1] }]
}

/// Returns a graph of `n_locks` mutexes with an edge for each pair of two different locks.
pub(crate) fn graph_of(
    n_locks: usize,
    pairs: impl IntoIterator<Item = (usize, usize)>,
) -> LockGraph {
    let lock = |at: usize| class("mycrate::Locks", &format!("lock_{at:04}"));
    let nodes: Vec<Node> = (0..n_locks)
        .map(|at| node(lock(at), LockFamily::Mutex, "std::sync::Mutex"))
        .collect();
    let pairs: BTreeSet<_> = pairs.into_iter().filter(|(from, to)| from != to).collect();
    let edges = pairs.into_iter().map(|(from, to)| Edge {
        from,
        to,
        ..through_a_call(&[nodes[from].clone(), nodes[to].clone()])
    });
    let edges = edges.collect();
    LockGraph { nodes, edges }
}

/// Returns a graph with at most `n_edges` random edges. Most follow one order, as in real code.
pub(crate) fn random_graph(seed: u64, n_locks: usize, n_edges: usize) -> LockGraph {
    let mut state = seed;
    let mut below = |n: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize % n
    };
    let pairs = (0..n_edges).map(|_| match (below(n_locks), below(n_locks), below(4)) {
        (a, b, 0) => (a, b),
        (a, b, _) => (a.min(b), a.max(b)),
    });
    graph_of(n_locks, pairs)
}
