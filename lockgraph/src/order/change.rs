//! Compares the lock graphs of two revisions. Edges are compared by their locks, never by lines.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{LockClass, Workspace};

use super::{Nesting, renames};
use crate::LockGraph;

/// One state of a workspace, with its graph.
#[derive(Clone, Copy, Debug)]
pub struct Revision<'a> {
    /// The analysed workspace.
    pub workspace: &'a Workspace,
    /// The workspace's lock graph.
    pub graph: &'a LockGraph,
    /// The rings, as [`LockGraph::rings`] gives them, that a closer analysis found able to
    /// deadlock. They count as cycles even where [`LockGraph::cycles`] omits them.
    pub confirmed: &'a BTreeSet<Vec<usize>>,
}

/// The difference between two lock graphs. Removed edges and cycles refer to the earlier workspace.
#[derive(Clone, Debug)]
pub struct GraphChange {
    /// The locks that are taken to be the same under another name, old name first.
    pub renamed: Vec<(LockClass, LockClass)>,
    /// The edges that only the later graph has.
    pub added: Vec<Nesting>,
    /// The edges that only the earlier graph has.
    pub removed: Vec<Nesting>,
    /// The cycles that only the later graph has.
    pub new_cycles: Vec<ChangedCycle>,
    /// The cycles that only the earlier graph has.
    pub removed_cycles: Vec<ChangedCycle>,
}

/// A cycle that only one of two graphs has.
#[derive(Clone, Debug)]
pub struct ChangedCycle {
    /// The nodes, as [`LockGraph::rings`] gives them.
    pub ring: Vec<usize>,
    /// The edges in order, each with `true` if the other graph lacks it. If none is marked, the
    /// cycle differs in its modes or outer locks.
    pub edges: Vec<(Nesting, bool)>,
    /// `true` unless the threads share an outer lock or meet at a lock that both only read.
    pub can_block: bool,
    /// `true` if, in the other graph, cycles connect all of these locks too.
    pub is_in_known_tangle: bool,
}

impl GraphChange {
    /// Compares two revisions.
    #[must_use]
    pub fn between(before: &Revision<'_>, after: &Revision<'_>) -> GraphChange {
        let forwards = renames::paired(before, after);
        let backwards = forwards.iter().map(|(old, new)| (*new, *old)).collect();
        let classes = forwards.iter().map(|(old, new)| {
            let (old, new) = (&before.graph.nodes[*old], &after.graph.nodes[*new]);
            (old.class.clone(), new.class.clone())
        });

        let (added, new_cycles) = only_in(after, before, &backwards);
        let (removed, removed_cycles) = only_in(before, after, &forwards);
        GraphChange {
            renamed: classes
                .filter(|(old, new)| old.to_string() != new.to_string())
                .collect(),
            added,
            removed,
            new_cycles,
            removed_cycles,
        }
    }

    /// Returns `true` if the later graph has a new cycle whose threads can block each other.
    #[must_use]
    pub fn has_new_cycle(&self) -> bool {
        self.new_cycles.iter().any(|cycle| cycle.can_block)
    }
}

impl Revision<'_> {
    fn can_block(&self, ring: &[usize]) -> bool {
        self.confirmed.contains(ring) || self.graph.close(ring).is_some()
    }
}

/// Returns the edges and cycles that `own` has and `other` lacks. `nodes` maps the nodes of `own`
/// to those of `other`.
fn only_in(
    own: &Revision<'_>,
    other: &Revision<'_>,
    nodes: &BTreeMap<usize, usize>,
) -> (Vec<Nesting>, Vec<ChangedCycle>) {
    let (other_pairs, other_rings) = (other.graph.pairs(), other.graph.rings());
    let mut extra = own.graph.pairs();
    extra.retain(|(from, to)| {
        let pair = nodes.get(from).copied().zip(nodes.get(to).copied());
        pair.is_none_or(|pair| !other_pairs.contains(&pair))
    });

    // Returns the ring in the numbers of `other`, starting at its smallest node.
    let translated = |ring: &[usize]| {
        let ring = ring.iter().map(|node| nodes.get(node).copied());
        Some(crate::cycles::rotated(ring.collect::<Option<_>>()?))
    };
    let starts_to_block = |ring: &[usize]| {
        let Some(known) = translated(ring) else {
            return false;
        };
        // The closer analysis sees only shortest rings, so its silence on another means nothing.
        let was_examined = other_rings.binary_search(&known).is_ok();
        !other.can_block(&known)
            && (own.graph.close(ring).is_some() || (was_examined && own.can_block(ring)))
    };
    let mut rings = own.graph.rings();
    rings.retain(|ring| steps(ring).any(|pair| extra.contains(&pair)) || starts_to_block(ring));

    let mut pairs = extra.clone();
    pairs.extend(rings.iter().flat_map(|ring| steps(ring)));
    let nestings = own.graph.nestings(own.workspace, &pairs).into_iter();
    let mut nestings: BTreeMap<_, _> = nestings.map(|it| (it.nodes, it)).collect();

    let component = other.graph.components();
    let cycle = |ring: Vec<usize>| ChangedCycle {
        edges: steps(&ring)
            .filter_map(|pair| Some((nestings.get(&pair)?.clone(), extra.contains(&pair))))
            .collect(),
        can_block: own.can_block(&ring),
        is_in_known_tangle: translated(&ring)
            .is_some_and(|known| steps(&known).all(|(from, to)| component[from] == component[to])),
        ring,
    };
    let mut cycles: Vec<ChangedCycle> = rings.into_iter().map(cycle).collect();
    cycles.sort_by_key(|it| {
        (
            !own.confirmed.contains(&it.ring),
            !it.can_block,
            it.ring.len(),
        )
    });

    nestings.retain(|pair, _| extra.contains(pair));
    (nestings.into_values().collect(), cycles)
}

/// Returns the pairs of consecutive nodes of a ring, including the one that closes it.
fn steps(ring: &[usize]) -> impl Iterator<Item = (usize, usize)> {
    (0..ring.len()).map(|at| (ring[at], ring[(at + 1) % ring.len()]))
}
