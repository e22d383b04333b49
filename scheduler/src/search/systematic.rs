//! The systematic search. A schedule is a list of deviations from the default decisions. Its children
//! add one deviation after its last, so every schedule is reached exactly once. Schedules with fewer
//! preemptions run first, since most bugs need few (Musuvathi and Qadeer, "Iterative Context Bounding
//! for Systematic Testing of Multithreaded Programs", PLDI 2007).

use std::collections::VecDeque;

use crate::shared::{Decision, Deviation};

/// The number of schedules that may wait to be run.
const WAITING_MAX: u64 = 4_000_000;

/// The extent of a systematic search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Searched {
    #[default]
    Part,
    /// Every schedule with at most this many preemptions.
    UpTo(u32),
    All,
}

/// A schedule: its last deviation, and the index of the schedule that has the others.
#[derive(Clone, Copy)]
struct Node {
    parent: Option<(usize, Deviation)>,
    n_preemptions: u32,
}

/// The schedules that are known and have not been run.
pub(super) struct Frontier {
    /// The schedules that were handed out.
    done: Vec<Node>,
    /// The waiting schedules, by their number of preemptions.
    waiting: Vec<VecDeque<Node>>,
    bound: u32,
    n_left: u64,
    /// The fewest preemptions of any schedule that was dropped.
    dropped: Option<u32>,
}

impl Frontier {
    /// Starts a search of at most `n` schedules, with at most `bound` preemptions each.
    pub(super) fn new(bound: u32, n: u64) -> Frontier {
        let root = Node {
            parent: None,
            n_preemptions: 0,
        };
        Frontier {
            done: Vec::new(),
            waiting: vec![VecDeque::from([root])],
            bound,
            n_left: n,
            dropped: None,
        }
    }

    /// Returns the next schedule.
    pub(super) fn next(&mut self) -> Option<Vec<Deviation>> {
        self.n_left = self.n_left.checked_sub(1)?;
        let mut node = self.waiting.iter_mut().find_map(VecDeque::pop_back)?;
        self.done.push(node);
        let mut deviations = Vec::new();
        while let Some((parent, deviation)) = node.parent {
            deviations.push(deviation);
            node = self.done[parent];
        }
        Some(deviations)
    }

    /// Adds the children of the last schedule, given the decisions of its execution.
    pub(super) fn extend(&mut self, decisions: &[Decision]) {
        let parent = self.done.len() - 1;
        let first = decisions
            .iter()
            .rposition(|decision| !decision.is_default)
            .map_or(0, |last| last + 1);
        for decision in &decisions[first..] {
            let n_preemptions = self.done[parent].n_preemptions + u32::from(decision.would_preempt);
            for value in
                (0..u64::from(u64::BITS)).filter(|thread| decision.others >> thread & 1 == 1)
            {
                let deviation = Deviation {
                    key: decision.key,
                    value,
                };
                self.add(Node {
                    parent: Some((parent, deviation)),
                    n_preemptions,
                });
            }
        }
    }

    fn add(&mut self, node: Node) {
        let level = node.n_preemptions as usize;
        self.waiting
            .resize_with(self.waiting.len().max(level + 1), VecDeque::new);
        let n_before: usize = self.waiting[..=level].iter().map(VecDeque::len).sum();
        if node.n_preemptions > self.bound || n_before as u64 >= self.n_left.min(WAITING_MAX) {
            self.dropped = Some(self.dropped.unwrap_or(u32::MAX).min(node.n_preemptions));
        } else {
            self.waiting[level].push_back(node);
        }
    }

    /// Returns `true` if more schedules are known than may still be run.
    pub(super) fn is_overfull(&self) -> bool {
        self.waiting.iter().map(VecDeque::len).sum::<usize>() as u64 > self.n_left
    }

    /// Returns the extent of the search, if every schedule that was handed out has been run.
    pub(super) fn searched(&self) -> Searched {
        let waiting = self
            .waiting
            .iter()
            .find_map(|level| Some(level.back()?.n_preemptions));
        match waiting.into_iter().chain(self.dropped).min() {
            None => Searched::All,
            Some(0) => Searched::Part,
            Some(missing) => Searched::UpTo(missing - 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::shared::Key;

    /// Searches two threads of three steps each. Returns the interleavings and the extent.
    fn search(bound: u32, n: u64) -> (Vec<Vec<u64>>, Searched) {
        let mut frontier = Frontier::new(bound, n);
        let mut orders = Vec::new();
        while let Some(deviations) = frontier.next() {
            let (mut left, mut last, mut order, mut decisions) =
                ([3, 3], 0, Vec::new(), Vec::new());
            while left[0] > 0 && left[1] > 0 {
                let key = Key {
                    index: order.len() as u32,
                    ..Key::default()
                };
                let given = deviations.iter().find(|deviation| deviation.key == key);
                last = given.map_or(last, |deviation| deviation.value);
                let (is_default, others) = (given.is_none(), 1 << (1 - last));
                decisions.push(Decision {
                    key,
                    value: last,
                    number: 0,
                    is_default,
                    others,
                    would_preempt: true,
                });
                left[last as usize] -= 1;
                order.push(last);
            }
            frontier.extend(&decisions);
            orders.push(order);
        }
        (orders, frontier.searched())
    }

    #[test]
    fn every_interleaving_is_run_once() {
        let (orders, searched) = search(u32::MAX, 100);
        assert_eq!(
            (orders.len(), BTreeSet::from_iter(&orders).len(), searched),
            (20, 20, Searched::All)
        );
    }

    #[test]
    fn a_search_that_is_limited_does_not_claim_all() {
        assert_eq!(
            (search(1, 100).0.len(), search(1, 100).1),
            (4, Searched::UpTo(1))
        );
        assert_eq!(search(u32::MAX, 3).1, Searched::UpTo(0));
        assert_ne!(search(u32::MAX, 19).1, Searched::All);
        assert_eq!(search(u32::MAX, 20).1, Searched::All);
    }
}
