//! Derives the order of locks that a graph's edges follow.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::Workspace;
use petgraph::unionfind::UnionFind;

use super::Nesting;
use crate::LockGraph;

/// An order for one group of locks that edges connect.
#[derive(Clone, Debug)]
pub struct ProposedOrder {
    /// The locks' full names, outermost first.
    pub locks: Vec<String>,
    /// The edges that go against this order. Each closes a cycle with edges that follow it.
    pub against: Vec<Nesting>,
}

/// The evidence for one direction between two locks: `true` if some place needs no assumption, and
/// the number of places.
type Weight = (bool, usize);

impl LockGraph {
    /// Returns one order for each group of connected locks. Within a cycle, the edges that need no
    /// assumption and then those with the most places decide. Names break all ties.
    #[must_use]
    pub fn proposed_orders(&self, workspace: &Workspace) -> Vec<ProposedOrder> {
        // Locks are numbered by name. Nodes with one name are one lock, as in a declaration.
        let of_nodes: Vec<String> = self.nodes.iter().map(|it| it.class.to_string()).collect();
        let names = Vec::from_iter(BTreeSet::from_iter(&of_nodes));
        let lock = |node: usize| names.partition_point(|own| **own < of_nodes[node]);

        let mut weights: BTreeMap<(usize, usize), Weight> = BTreeMap::new();
        let mut groups = UnionFind::new(names.len());
        for edge in &self.edges {
            let (from, to) = (lock(edge.from), lock(edge.to));
            if from != to {
                let (is_certain, n_places) = weights.entry((from, to)).or_default();
                *is_certain |= edge.held.must && edge.acquired.assumed.is_none();
                *n_places += edge.n_places;
                groups.union(from, to);
            }
        }

        let (successors, rejected) = without_cycles(names.len(), &weights);
        let mut orders: BTreeMap<usize, ProposedOrder> = BTreeMap::new();
        for at in sorted(&successors) {
            let order = orders.entry(groups.find(at)).or_insert(ProposedOrder {
                locks: Vec::new(),
                against: Vec::new(),
            });
            order.locks.push(names[at].clone());
        }

        let mut against = self.pairs();
        against.retain(|(from, to)| rejected.contains(&(lock(*from), lock(*to))));
        for nesting in self.nestings(workspace, &against) {
            if let Some(order) = orders.get_mut(&groups.find(lock(nesting.nodes.0))) {
                order.against.push(nesting);
            }
        }

        let mut orders: Vec<ProposedOrder> = orders.into_values().collect();
        orders.retain(|order| order.locks.len() > 1);
        orders.sort_by(|a, b| a.locks.cmp(&b.locks));
        orders
    }
}

/// Accepts the edges, heaviest first, unless one would close a cycle. Returns each lock's accepted
/// successors, and the rejected edges.
fn without_cycles(
    n_locks: usize,
    weights: &BTreeMap<(usize, usize), Weight>,
) -> (Vec<Vec<usize>>, BTreeSet<(usize, usize)>) {
    let mut edges: Vec<(usize, usize)> = weights.keys().copied().collect();
    edges.sort_by_key(|edge| Reverse(weights[edge]));

    let mut successors = vec![Vec::new(); n_locks];
    let mut rejected = BTreeSet::new();
    for (from, to) in edges {
        if reaches(&successors, to, from) {
            rejected.insert((from, to));
        } else {
            successors[from].push(to);
        }
    }
    (successors, rejected)
}

fn reaches(successors: &[Vec<usize>], start: usize, end: usize) -> bool {
    let mut is_seen = vec![false; successors.len()];
    let mut open = vec![start];
    while let Some(at) = open.pop() {
        if at == end {
            return true;
        }
        let next = successors[at].iter().copied();
        open.extend(next.filter(|next| !std::mem::replace(&mut is_seen[*next], true)));
    }
    false
}

/// Sorts the nodes of an acyclic graph topologically, the smallest first where there is a choice.
fn sorted(successors: &[Vec<usize>]) -> Vec<usize> {
    let mut n_before = vec![0_usize; successors.len()];
    for next in successors.iter().flatten() {
        n_before[*next] += 1;
    }

    let all = 0..successors.len();
    let mut ready: BTreeSet<usize> = all.filter(|at| n_before[*at] == 0).collect();
    let mut order = Vec::with_capacity(successors.len());
    while let Some(at) = ready.pop_first() {
        order.push(at);
        for next in &successors[at] {
            n_before[*next] -= 1;
            ready.extend((n_before[*next] == 0).then_some(*next));
        }
    }
    order
}
