//! Proposes claims about the locks that a function acquired under a guard before a change, and does
//! not after it. No lint need have reported them.

use std::collections::BTreeSet;

use interlock_lints::internal::Finding;
use interlock_lockgraph::LockGraph;
use interlock_source::{Function, LockClass, Wait, Workspace};

use super::candidates::Candidate;
use super::fix::{Change, counterpart};
use super::names::Names;
use super::progress::Edge;
use super::suspects::Suspect;
use super::{DraftClaim, effects, findings};
use crate::Method;
use crate::base::analysis::{INVERSION, LintGroup};
use crate::base::callee::bare_name;
use crate::base::points::points;
use crate::checks::acquired_before::nesting;

/// A function that waits for one lock while it holds another, or the same.
struct Nesting<'w> {
    function: &'w Function,
    held: LockClass,
    wanted: LockClass,
}

/// Proposes `acquired-before` for each removed nesting that was part of a reported cycle.
pub(super) fn uncycled(change: &Change<'_, '_>) -> Vec<Suspect> {
    let cycles = change.removed(LintGroup::Guards, |own| own.lint.id == INVERSION);
    let suspect = |own: Nesting<'_>| {
        let locks = [own.held.to_string(), own.wanted.to_string()];
        let has_both = |cycle: &&&Finding| locks.iter().all(|lock| cycle.locks.contains(lock));
        let cycle = cycles
            .iter()
            .filter(has_both)
            .min_by_key(|cycle| cycle.locks.len())?;
        let mut suspect = in_order(change, &own)?;
        let root_cause = findings::root_cause(change.before.workspace, cycle);
        suspect.candidate.0[0].root_cause = Some(root_cause);
        suspect.candidate.0[0].account = effects::of_finding(cycle, &own.function.path);
        suspect.locks.clone_from(&cycle.locks);
        Some(suspect)
    };
    match cycles.is_empty() {
        true => Vec::new(),
        false => removed(change).into_iter().filter_map(suspect).collect(),
    }
}

/// Proposes `acquired-before` for each removed nesting that had a reverse.
pub(super) fn reordered(change: &Change<'_, '_>) -> Vec<Suspect> {
    let is_reversed = |own: &&Nesting<'_>| has_edge(change.before.graph(), &own.wanted, &own.held);
    let removed = removed(change);
    let reversed = removed.iter().filter(is_reversed);
    reversed.filter_map(|own| in_order(change, own)).collect()
}

fn in_order(change: &Change<'_, '_>, nesting: &Nesting<'_>) -> Option<Suspect> {
    let edge = (nesting.held.to_string(), nesting.wanted.to_string());
    // No deadlock is fixed while other code closes the same cycle.
    if change
        .bugs
        .iter()
        .any(|bug| !bug.after.is_empty() && !bug.before.is_empty() && bug.id.edges.contains(&edge))
    {
        return None;
    }
    let path = &nesting.function.path;
    Some(Suspect {
        candidate: Candidate(vec![never_nested(&change.names, path, &edge)?]),
        function: path.to_string(),
        is_cycle: true,
        at: None,
        locks: vec![edge.0, edge.1],
    })
}

/// Returns the claim that the function at `path` does not make an edge of the lock order.
pub(super) fn never_nested(
    names: &Names<'_, '_>,
    path: &str,
    (held, wanted): &Edge,
) -> Option<DraftClaim> {
    let check = Method::AcquiredBefore {
        first: names.lock(wanted).filter(|_| held != wanted)?,
        second: names.lock(held)?,
        within: names.function(path)?,
    };
    let parts = [
        bare_name(path),
        "locks",
        bare_name(wanted),
        "before",
        bare_name(held),
    ];
    Some(DraftClaim {
        account: effects::of_possible_cycle(&[held.clone(), wanted.clone()]),
        ..DraftClaim::new(&parts, check)
    })
}

/// Proposes `lock-not-acquired-while` for each lock that a function no longer acquires twice.
pub(super) fn reentered(change: &Change<'_, '_>) -> Vec<Suspect> {
    let suspect = |own: Nesting<'_>| {
        let (path, class) = (&own.function.path, own.held.to_string());
        let claim = findings::no_reentry(&change.names, path, &class)?;
        Some(Suspect {
            function: path.to_string(),
            is_cycle: false,
            at: None,
            locks: vec![class],
            candidate: Candidate(vec![claim]),
        })
    };
    let is_left = |lock: &LockClass| {
        change
            .bugs
            .iter()
            .any(|bug| bug.is_incomplete() && bug.id.objects == [lock.to_string()])
    };
    let twice = removed(change).into_iter();
    let twice = twice.filter(|own| own.held == own.wanted && !is_left(&own.held));
    twice.filter_map(suspect).collect()
}

/// Returns the nestings that the change removes: those of the changed functions, and then one for
/// each edge that has left the lock-order graph.
fn removed<'w>(change: &Change<'_, 'w>) -> Vec<Nesting<'w>> {
    let (before, after) = (change.before.workspace, change.after.workspace);
    let changed = change.edited();
    let mut all: Vec<Nesting<'w>> = changed.flat_map(|(old, _)| nestings(before, old)).collect();

    let graph = change.before.graph();
    for edge in &graph.edges {
        let (held, wanted) = (&graph.nodes[edge.from].class, &graph.nodes[edge.to].class);
        if !has_edge(change.after.graph(), held, wanted) {
            let holders = before.find_functions(&edge.item).into_iter();
            all.extend(holders.map(|function| Nesting {
                function,
                held: held.clone(),
                wanted: wanted.clone(),
            }));
        }
    }
    all.retain(|own| {
        let now = counterpart(after, own.function);
        now.is_some_and(|now| nesting(after, now, (&own.held, &own.wanted)).is_none())
    });
    all
}

fn nestings<'w>(workspace: &'w Workspace, function: &'w Function) -> Vec<Nesting<'w>> {
    let mut pairs = BTreeSet::new();
    for (body, point) in points(workspace, &[function]).filter(|(_, own)| !own.held.is_empty()) {
        for effect in workspace.effects_where(body, point, |own, _| own.wait != Wait::Never) {
            let held = point.held.iter().filter(|own| effect.is_under(own));
            let wanted = &effect.acquisition.lock.class;
            pairs.extend(held.map(|own| (own.acquisition.lock.class.clone(), wanted.clone())));
        }
    }
    let nesting = |(held, wanted)| Nesting {
        function,
        held,
        wanted,
    };
    pairs.into_iter().map(nesting).collect()
}

fn has_edge(graph: &LockGraph, from: &LockClass, to: &LockClass) -> bool {
    let node = |class| {
        graph
            .nodes
            .binary_search_by(|own| own.class.cmp(class))
            .ok()
    };
    node(from).zip(node(to)).is_some_and(|ends| {
        let edges = &graph.edges;
        edges
            .binary_search_by_key(&ends, |own| (own.from, own.to))
            .is_ok()
    })
}
