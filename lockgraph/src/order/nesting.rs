//! The places at which one lock is acquired inside another, whatever their modes.

use std::collections::BTreeSet;

use interlock_source::{LockClass, Workspace};

use crate::{LockGraph, Witness};

/// Two locks, and the places that acquire the second while holding the first.
#[derive(Clone, Debug)]
pub struct Nesting {
    /// The held and the acquired lock, as indices into `LockGraph::nodes`.
    pub nodes: (usize, usize),
    /// The lock that is held.
    pub held: LockClass,
    /// The lock that is acquired.
    pub acquired: LockClass,
    /// One witness for each call or acquisition that the holders make, the most certain first.
    pub places: Vec<Witness>,
    /// The number of witnesses beyond the limit of [`LockGraph::witnesses`].
    pub n_more: usize,
}

impl LockGraph {
    /// Returns the held and the acquired node of every edge.
    #[must_use]
    pub fn pairs(&self) -> BTreeSet<(usize, usize)> {
        self.edges.iter().map(|edge| (edge.from, edge.to)).collect()
    }

    /// Returns the nesting of each given pair of nodes that has an edge.
    #[must_use]
    pub fn nestings(
        &self,
        workspace: &Workspace,
        pairs: &BTreeSet<(usize, usize)>,
    ) -> Vec<Nesting> {
        let found = self.witnesses(workspace, pairs).into_iter();
        found
            .map(|(nodes, witnesses)| Nesting {
                nodes,
                held: self.nodes[nodes.0].class.clone(),
                acquired: self.nodes[nodes.1].class.clone(),
                places: distinct(witnesses.kept),
                n_more: witnesses.n_more,
            })
            .collect()
    }
}

/// Keeps the best witness of each place. Drops one that only repeats a callee's nesting of the same
/// locks in its caller.
fn distinct(mut witnesses: Vec<Witness>) -> Vec<Witness> {
    let ends = |own: &Witness| (own.held.acquisition.span, own.acquired.acquisition.span);
    let is_inherited = |own: &Witness| {
        let first = own.held.chain.first();
        first.is_some() && first == own.acquired.chain.first()
    };
    let direct = witnesses.iter().filter(|own| !is_inherited(own));
    let direct: BTreeSet<_> = direct.map(ends).collect();
    witnesses.retain(|own| !is_inherited(own) || !direct.contains(&ends(own)));

    witnesses.sort_by_key(|own| {
        let (held, acquired) = (&own.held, &own.acquired);
        (acquired.assumed.is_some(), !held.must, acquired.chain.len())
    });
    let mut seen = BTreeSet::new();
    witnesses.retain(|own| seen.insert(own.acquired.begins_at()));
    witnesses
}
