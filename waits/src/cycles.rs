//! The search for cycles of waiting actors.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Returns cycles that share no actor: the shortest through each of `actors` in turn. Each actor of
/// a cycle waits for the next, and the last for the first.
pub fn disjoint_cycles<A: Copy + Ord>(
    actors: impl IntoIterator<Item = A>,
    blockers_of: impl Fn(A) -> Vec<A>,
) -> Vec<Vec<A>> {
    let mut cycles = Vec::new();
    let mut taken = BTreeSet::new();
    for start in actors {
        let cycle = shortest_cycle(start, |actor| {
            let mut blockers = blockers_of(actor);
            blockers.retain(|blocker| !taken.contains(blocker));
            blockers
        });
        if let Some(cycle) = cycle {
            taken.extend(cycle.iter().copied());
            cycles.push(cycle);
        }
    }
    cycles
}

/// Returns the shortest cycle that begins at `start`. The search visits each actor at most once.
pub fn shortest_cycle<A: Copy + Ord>(
    start: A,
    blockers_of: impl Fn(A) -> Vec<A>,
) -> Option<Vec<A>> {
    let mut waiter_of = BTreeMap::new();
    let mut queue = VecDeque::from([start]);
    while let Some(waiter) = queue.pop_front() {
        for blocker in blockers_of(waiter) {
            if blocker == start {
                let backwards =
                    std::iter::successors(Some(waiter), |actor| waiter_of.get(actor).copied());
                let mut cycle = Vec::from_iter(backwards);
                cycle.reverse();
                return Some(cycle);
            }
            waiter_of.entry(blocker).or_insert_with(|| {
                queue.push_back(blocker);
                waiter
            });
        }
    }
    None
}
