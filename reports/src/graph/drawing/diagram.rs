//! Chooses the part of a lock graph that a drawing shows: cycles first, then the locks with the
//! most edges.
//!
//! An arrow A → B means that B is acquired while A is held. It stands for up to four edges of
//! `--format json`, one for each pair of modes.
//!
//! | drawn as | meaning |
//! | --- | --- |
//! | red | part of a counted cycle |
//! | dashed | A is held on some paths only, or the call that reaches B is assumed |
//! | hidden | implied: a longer path also leads from A to B. Graphs of up to 24 arrows hide none |
//! | left out | a lock without edges. The caption counts them |
//!
//! **A cycle is not always a deadlock.** The lint `lock-order-inversion` also checks that the code
//! can run concurrently on the same objects. On the page of `check`, a cycle links to a finding
//! that names its locks, even a suppressed one, or says that the page has none. Findings that a
//! baseline, `--since`, `-p` or `-A` removes are not on the page, but their cycles are.
//!
//! The cycles that are counted and listed are the shortest through each arrow. Such a loop is left
//! grey if it meets at a lock that both sides only read, or if all its parties hold one outer lock.
//! Two reads can still deadlock behind a queued writer, so the page of `check` also draws a loop in
//! red if a finding names its locks.
//!
//! A picture of more than 20 locks repeats its cycles at the top. If many cycles share locks, the
//! 24 shortest are drawn there one by one.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use interlock_lockgraph::{Cycle, Edge, LockGraph};

use crate::graph::class_name::node_names;
use crate::graph::dot::is_certain;
use crate::text::plural::counted;

/// The number of arrows up to which a drawing also shows the implied ones.
const N_ARROWS_FEW: usize = 24;

/// The sentences that explain a loop of arrows which are not red.
const UNCOUNTED_LOOPS: [&str; 2] = [
    "A cycle is not red if both sides only read one of its locks, or if both hold the same outer lock.",
    "Two reads can still deadlock behind a writer: `check --format html` shows such a finding in red.",
];

/// The size of the largest drawing in some format.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) n_locks: usize,
    pub(crate) n_arrows: usize,
}

/// All edges from one lock to another. They differ only in their modes.
#[derive(Clone, Debug)]
pub(crate) struct Arrow {
    /// The index of the held lock in `LockGraph::nodes`.
    pub(crate) from: usize,
    /// The index of the acquired lock.
    pub(crate) to: usize,
    /// The indices of the edges in `LockGraph::edges`.
    pub(crate) edges: Range<usize>,
    /// `true` if a path leads back from `to` to `from`, in any modes.
    pub(crate) in_ring: bool,
    /// `true` if one of the edges is part of a cycle.
    pub(crate) in_cycle: bool,
    /// `true` if one of the edges depends on no assumption and on no branch.
    pub(crate) is_certain: bool,
    /// `true` if a longer path of arrows that are not implied leads from `from` to `to`.
    pub(crate) is_implied: bool,
}

/// The part of a lock graph that is drawn.
pub(crate) struct Diagram<'a> {
    pub(crate) graph: &'a LockGraph,
    /// The short name of each node of the graph.
    pub(crate) names: Vec<String>,
    /// The nodes that are drawn. Only an arrow that closes a ring leads to an earlier one.
    pub(crate) locks: Vec<usize>,
    /// The arrows: those of cycles first, the implied ones last.
    pub(crate) arrows: Vec<Arrow>,
    /// The cycles that are drawn completely, shortest first.
    pub(crate) cycles: Vec<&'a Cycle>,
    /// The sentences about the locks, arrows and rings that are not drawn or not counted.
    pub(crate) omissions: Vec<String>,
}

impl<'a> Diagram<'a> {
    /// Chooses the locks and arrows. `cycles` must belong to `graph`.
    pub(crate) fn new(graph: &'a LockGraph, cycles: &'a [Cycle], limits: Limits) -> Diagram<'a> {
        let mut cycles: Vec<&Cycle> = cycles.iter().collect();
        cycles.sort_by_key(|cycle| cycle.edges.len());
        let mut arrows = ranked_arrows(graph, &cycles);
        let (n_arrows, n_connected) = (arrows.len(), ends(&arrows).len());

        let chosen = chosen_locks(graph, &arrows, limits.n_locks);
        arrows.retain(|arrow| chosen.contains(&arrow.from) && chosen.contains(&arrow.to));
        let mut locks = in_lock_order(graph.nodes.len(), &arrows);
        if arrows.len() > N_ARROWS_FEW {
            mark_implied(graph.nodes.len(), &locks, &mut arrows);
        }
        arrows.sort_by_key(|arrow| arrow.is_implied);
        arrows.truncate(limits.n_arrows);
        let drawn = ends(&arrows);
        locks.retain(|lock| drawn.contains(lock));

        let n_cycles = cycles.len();
        let edges: BTreeSet<usize> = arrows.iter().flat_map(|it| it.edges.clone()).collect();
        cycles.retain(|cycle| cycle.edges.iter().all(|edge| edges.contains(edge)));

        let mut omissions = Vec::new();
        if arrows.len() < n_arrows {
            omissions.push(format!(
                "Left out to stay within {} locks and {} arrows: {}, {}, {}.",
                limits.n_locks,
                limits.n_arrows,
                counted(n_connected - locks.len(), "lock"),
                counted(n_arrows - arrows.len(), "arrow"),
                counted(n_cycles - cycles.len(), "cycle"),
            ));
            omissions.push(
                "`graph --focus LOCK` draws the part around one lock; `--format json` has all."
                    .to_owned(),
            );
        }
        if arrows.iter().any(|arrow| arrow.in_ring && !arrow.in_cycle) {
            omissions.extend(UNCOUNTED_LOOPS.map(str::to_owned));
        }
        if n_connected < graph.nodes.len() {
            let unconnected = counted(graph.nodes.len() - n_connected, "lock");
            omissions.push(format!(
                "Not drawn: {unconnected} never held together with another."
            ));
        }

        Diagram {
            graph,
            names: node_names(graph),
            locks,
            arrows,
            cycles,
            omissions,
        }
    }

    /// Counts the parts of `whole` that the graph lacks, if the graph was selected from it.
    pub(crate) fn within(mut self, whole: &LockGraph) -> Diagram<'a> {
        let selected: BTreeSet<_> = self.graph.nodes.iter().map(|node| &node.class).collect();
        let is_outside = |lock: usize| !selected.contains(&whole.nodes[lock].class);
        let n_locks = (0..whole.nodes.len()).filter(|it| is_outside(*it)).count();
        if n_locks == 0 {
            return self;
        }

        let leaves = |edge: &&Edge| is_outside(edge.from) || is_outside(edge.to);
        let outside = whole.edges.iter().filter(leaves);
        let arrows: BTreeSet<_> = outside.map(|edge| (edge.from, edge.to)).collect();
        let mut cycles = whole.cycles();
        cycles.retain(|it| it.edges.iter().any(|at| is_outside(whole.edges[*at].from)));
        let sentence = format!(
            "This is a part of the graph. Not selected: {}, {}, {}.",
            counted(n_locks, "lock"),
            counted(arrows.len(), "arrow"),
            counted(cycles.len(), "cycle"),
        );
        self.omissions.insert(0, sentence);
        self
    }

    /// Returns the numbers of locks, arrows and cycles as a phrase.
    pub(crate) fn size(&self) -> String {
        format!(
            "{}, {}, {}",
            counted(self.locks.len(), "lock"),
            counted(self.arrows.len(), "arrow"),
            counted(self.cycles.len(), "cycle")
        )
    }

    /// Returns the number of implied arrows.
    pub(crate) fn n_implied(&self) -> usize {
        self.arrows.iter().filter(|arrow| arrow.is_implied).count()
    }

    /// Returns the sentences that explain a picture which leaves out the implied arrows.
    pub(crate) fn caption(&self) -> Vec<String> {
        let mut lines = vec![format!(
            "{}. A → B: B is acquired while A is held.",
            self.size()
        )];
        if self.arrows.iter().any(|arrow| arrow.in_cycle) {
            lines.push("Red: the shortest cycle through an arrow. `check` decides whether it can deadlock.".to_owned());
        }
        if self.arrows.iter().any(|arrow| !arrow.is_certain) {
            lines.push("Dashed: held on some paths only, or assumed.".to_owned());
        }
        if self.n_implied() > 0 {
            lines.push(format!(
                "Hidden: {} that a longer path implies. `--format html` shows them.",
                counted(self.n_implied(), "arrow")
            ));
        }
        lines.extend(self.omissions.iter().cloned());
        lines
    }
}

/// Returns all arrows of the graph. Those of `cycles` come first, in the order of the cycles.
fn ranked_arrows(graph: &LockGraph, cycles: &[&Cycle]) -> Vec<Arrow> {
    let mut first_cycle = vec![None; graph.edges.len()];
    for (cycle_idx, cycle) in cycles.iter().enumerate() {
        for edge_idx in &cycle.edges {
            first_cycle[*edge_idx].get_or_insert(cycle_idx);
        }
    }

    let component = graph.components();
    let mut ranked = Vec::new();
    let mut start = 0;
    for parallel in graph
        .edges
        .chunk_by(|a, b| (a.from, a.to) == (b.from, b.to))
    {
        let edges = start..start + parallel.len();
        start = edges.end;
        let cycle_idx = first_cycle[edges.clone()].iter().flatten().min();
        let arrow = Arrow {
            from: parallel[0].from,
            to: parallel[0].to,
            edges,
            in_ring: component[parallel[0].from] == component[parallel[0].to],
            in_cycle: cycle_idx.is_some(),
            is_certain: parallel.iter().any(is_certain),
            is_implied: false,
        };
        ranked.push((cycle_idx.copied().unwrap_or(usize::MAX), arrow));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, arrow)| arrow).collect()
}

fn ends(arrows: &[Arrow]) -> BTreeSet<usize> {
    arrows.iter().flat_map(|it| [it.from, it.to]).collect()
}

/// Chooses at most `n_max` locks. It takes both ends of an arrow at once, so that every chosen lock
/// has an arrow to show.
fn chosen_locks(graph: &LockGraph, arrows: &[Arrow], n_max: usize) -> BTreeSet<usize> {
    let mut degree = vec![0_usize; graph.nodes.len()];
    for arrow in arrows {
        degree[arrow.from] += 1;
        degree[arrow.to] += 1;
    }
    let (in_cycles, mut others): (Vec<&Arrow>, Vec<&Arrow>) =
        arrows.iter().partition(|arrow| arrow.in_cycle);
    others.sort_by_key(|arrow| Reverse(degree[arrow.from] * degree[arrow.to]));

    let mut chosen = BTreeSet::new();
    for arrow in in_cycles.into_iter().chain(others) {
        let pair = [arrow.from, arrow.to];
        let n_new = pair.iter().filter(|end| !chosen.contains(*end)).count();
        if chosen.len() + n_new <= n_max {
            chosen.extend(pair);
        }
    }
    chosen
}

/// Returns the ends of the arrows in reverse postorder, which is topological outside rings.
fn in_lock_order(n_nodes: usize, arrows: &[Arrow]) -> Vec<usize> {
    fn visit(lock: usize, unvisited: &mut [Option<Vec<usize>>], finished: &mut Vec<usize>) {
        if let Some(successors) = unvisited[lock].take() {
            for next in successors {
                visit(next, unvisited, finished);
            }
            finished.push(lock);
        }
    }

    let mut unvisited: Vec<Option<Vec<usize>>> = vec![None; n_nodes];
    for arrow in arrows {
        unvisited[arrow.to].get_or_insert_default();
        unvisited[arrow.from].get_or_insert_default().push(arrow.to);
    }
    // A ring is entered at the lock with the most successors, which is probably its outer lock.
    let mut starts: Vec<usize> = ends(arrows).into_iter().collect();
    starts.sort_by_key(|lock| Reverse(unvisited[*lock].as_ref().map(Vec::len)));
    let mut finished = Vec::new();
    for lock in starts {
        visit(lock, &mut unvisited, &mut finished);
    }
    finished.reverse();
    finished
}

/// Marks the arrows outside cycles that the transitive reduction of the forward arrows removes.
fn mark_implied(n_nodes: usize, locks: &[usize], arrows: &mut [Arrow]) {
    let mut position = vec![0; n_nodes];
    for (at, lock) in locks.iter().enumerate() {
        position[*lock] = at;
    }
    let mut forward: Vec<&mut Arrow> = arrows.iter_mut().collect();
    forward.retain(|arrow| position[arrow.from] < position[arrow.to]);
    // In this order, every longer path between an arrow's ends is known before the arrow.
    forward.sort_by_key(|arrow| (Reverse(position[arrow.from]), position[arrow.to]));

    let mut reaches = vec![vec![false; locks.len()]; locks.len()];
    for arrow in forward {
        let (from, to) = (position[arrow.from], position[arrow.to]);
        if reaches[from][to] {
            arrow.is_implied = !arrow.in_cycle;
            continue;
        }
        let (earlier, later) = reaches.split_at_mut(to);
        earlier[from][to] = true;
        for (known, further) in earlier[from].iter_mut().zip(&later[0]) {
            *known |= further;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::graph::{graph_of, random_graph};

    const WIDE: Limits = Limits {
        n_locks: 100,
        n_arrows: 1_000,
    };

    #[test]
    fn a_cycle_is_drawn_before_a_busy_lock_and_the_rest_is_counted() {
        let star = (1..20).map(|leaf| (0, leaf));
        let graph = graph_of(30, star.chain([(20, 21), (25, 26), (26, 25)]));
        let cycles = graph.cycles();
        let limits = Limits { n_locks: 5, ..WIDE };
        let diagram = Diagram::new(&graph, &cycles, limits);

        assert_eq!(Vec::from_iter(ends(&diagram.arrows)), [0, 1, 2, 25, 26]);
        assert_eq!(diagram.size(), "5 locks, 4 arrows, 1 cycle");
        assert!(diagram.omissions[0].ends_with(": 19 locks, 18 arrows, 0 cycles."));
        assert_eq!(
            diagram.omissions[2],
            "Not drawn: 6 locks never held together with another."
        );
    }

    #[test]
    fn a_cycle_that_does_not_fit_is_counted_as_left_out() {
        let graph = graph_of(200, (0..200).map(|lock| (lock, (lock + 1) % 200)));
        let cycles = graph.cycles();
        let diagram = Diagram::new(&graph, &cycles, WIDE);
        assert!(diagram.omissions[0].ends_with(": 100 locks, 101 arrows, 1 cycle."));
    }

    #[test]
    fn every_implied_arrow_has_a_path_that_is_shown() {
        let mut n_implied = 0;
        for seed in 0..40 {
            let graph = random_graph(seed, 30, 60);
            let cycles = graph.cycles();
            let diagram = Diagram::new(&graph, &cycles, WIDE);
            let (implied, shown): (Vec<&Arrow>, Vec<&Arrow>) =
                diagram.arrows.iter().partition(|arrow| arrow.is_implied);
            let shown = graph_of(30, shown.iter().map(|arrow| (arrow.from, arrow.to)));
            for arrow in &implied {
                let path = shown.between_nodes(&[arrow.from], &[arrow.to]);
                assert!(!path.edges.is_empty(), "seed {seed}: {arrow:?}");
                assert!(!arrow.in_cycle, "seed {seed}: {arrow:?}");
            }
            n_implied += implied.len();
        }
        assert!(n_implied > 100, "{n_implied}");
    }
}
