//! The systematic search. A schedule is a list of deviations from the default decisions. Its children
//! add one deviation after its last, so every schedule is reached exactly once. Schedules with fewer
//! preemptions run first, since most bugs need few (Musuvathi and Qadeer, "Iterative Context Bounding
//! for Systematic Testing of Multithreaded Programs", PLDI 2007).
//!
//! With two threads of three steps each, the default schedule runs one thread and then the other. Its children
//! switch at one decision each, and theirs at one more, until all 20 orders have run. A lost update needs a single
//! preemption, so it is among the first four.

use std::collections::VecDeque;

use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::search::base::token::Schedule;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Decision, Deviation, Granularity, Plan, Seen, Strategy};

/// The number of schedules of the coarse systematic search, unless the number of executions is given.
const N_SYSTEMATIC: u64 = 150;
/// The work with which that search is taken further after the samples.
const FURTHER_WORK: u64 = 1_000_000;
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
    /// The numbers of known schedules by their preemptions, dropped or not.
    n_known: Vec<u64>,
}

impl Search<'_> {
    /// Searches a test with few choices systematically. The coarse search gets further, but only the
    /// fine one can be complete.
    pub(super) fn search_small_test(&mut self, first: &Run) -> Result<(), Halt> {
        let n = self.budget.n_executions.map_or(N_SYSTEMATIC, |n| n / 4);
        // So few schedules would vary only the last steps of a longer test.
        if self.n_choices[Granularity::Reduced as usize] > n {
            return Ok(());
        }
        let coarse = self.systematic(first, Granularity::Reduced, u32::MAX, n);
        let is_small = self.coverage.is_complete();
        self.coverage.searched = Searched::Part;
        coarse?;
        if is_small {
            let n_complete = self.totals.n_complete;
            let n_left = self
                .budget
                .n_executions
                .map_or(2 * n, |n| n.saturating_sub(n_complete));
            self.systematic(first, Granularity::Around, u32::MAX, n_left)?;
        }
        Ok(())
    }

    /// Goes on where the coarse search has stopped, with one more preemption at a time, while all such schedules are cheap.
    pub(super) fn finish_small_test(&mut self, first: &Run) -> Result<(), Halt> {
        let mut n_left = FURTHER_WORK / first.outcome.total_work().max(1);
        while let Some((bound, n)) = self.coverage.next_bound.take()
            && n <= n_left
            && self.budget.n_executions.is_none()
        {
            let n_complete = self.totals.n_complete;
            // Some are found only on the way.
            match self.systematic(first, Granularity::Reduced, bound, 2 * n) {
                // The user has not asked for a bound.
                Err(Halt::CutOff(TruncationReason::Steps)) => break,
                result => result?,
            }
            n_left = n_left.saturating_sub(n.max(self.totals.n_complete - n_complete));
            self.coverage.next_bound.take_if(|(next, _)| *next <= bound);
        }
        self.coverage.searched = Searched::Part;
        Ok(())
    }

    /// Runs at most `n` schedules with at most `bound` preemptions, those with fewer first.
    pub(super) fn systematic(
        &mut self,
        first: &Run,
        granularity: Granularity,
        bound: u32,
        n: u64,
    ) -> Result<(), Halt> {
        let plan = Plan {
            strategy: Strategy::Systematic,
            granularity,
            is_parallel: self.is_parallel,
            keeps_workers: true,
            ..first.schedule.plan
        };
        let mut frontier = Frontier::new(bound, n);
        self.coverage.is_pruned = false;
        while let Some(deviations) = frontier.next() {
            let run = self.run_and_check(&Schedule { plan, deviations })?;
            if plan.is_parallel != self.is_parallel {
                return self.systematic(first, granularity, bound, n);
            }
            self.coverage.is_nondeterministic |=
                run.outcome.n_applied != run.schedule.deviations.len();
            self.coverage.is_pruned |=
                run.outcome.seen.has(Seen::PRUNED) || run.ending != Ending::Passed;
            let is_too_long =
                matches!(run.ending, Ending::Steps | Ending::Threads) && !run.outcome.is_impossible;
            if bound < u32::MAX && is_too_long {
                return Err(Halt::CutOff(TruncationReason::Steps));
            }
            frontier.extend(&run.decisions);
            self.coverage.searched = frontier.searched();
            if granularity == Granularity::Reduced {
                self.coverage.next_bound = frontier.next_bound();
            }
            // The samples cover the fine granularity better than a part of its search would.
            if granularity == Granularity::Around && frontier.is_overfull() {
                break;
            }
        }
        Ok(())
    }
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
            n_known: vec![1],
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
        self.n_known.resize(self.n_known.len().max(level + 1), 0);
        self.n_known[level] += 1;
        self.waiting
            .resize_with(self.waiting.len().max(level + 1), VecDeque::new);
        let n_before: usize = self.waiting[..=level].iter().map(VecDeque::len).sum();
        if node.n_preemptions > self.bound || n_before as u64 >= self.n_left.min(WAITING_MAX) {
            self.dropped = Some(self.dropped.unwrap_or(u32::MAX).min(node.n_preemptions));
        } else {
            self.waiting[level].push_back(node);
        }
    }

    /// Returns the lowest bound that is not searched yet, and the number of known schedules within it. That is most of them,
    /// since those with one preemption less have run.
    fn next_bound(&self) -> Option<(u32, u64)> {
        let Searched::UpTo(done) = self.searched() else {
            return None;
        };
        let bound = done + 1;
        Some((bound, self.n_known.iter().take(bound as usize + 1).sum()))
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
