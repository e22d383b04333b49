//! The decisions of an execution: given by the plan or drawn by a sampler, and then reported.

use super::Execution;
use crate::shared::{Choice, DECISIONS_MAX, Decision, Key, Policy, Seen, Strategy};

/// The number of deviations after which a sampler leaves the rest to a policy, so that a token fits on
/// a command line.
pub(crate) const DEVIATIONS_MAX: usize = 4_000;

impl Execution {
    /// Picks one of the threads `options`. Picking another than `default` is a preemption if
    /// `would_preempt` is set.
    pub(super) fn decide(
        &mut self,
        kind: Choice,
        thread: usize,
        options: &[usize],
        default: usize,
        would_preempt: bool,
    ) -> usize {
        let key = self.next_key(kind, thread);
        // While a schedule is simplified, a deviation may name a thread that cannot run.
        let given = self
            .given(key)
            .map(|value| value as usize)
            .filter(|value| options.contains(value));
        self.shared.outcome.n_applied += usize::from(given.is_some());
        let picked = match given {
            Some(given) => given,
            None if self.shared.outcome.n_decided <= self.shared.plan.n_fixed => default,
            None => self.pick_freely(kind, options, default),
        };

        let is_systematic = self.shared.plan.strategy == Strategy::Systematic;
        // The alternatives are reported as the bits of one word.
        if is_systematic && options.iter().any(|option| *option >= u64::BITS as usize) {
            self.saw(Seen::PRUNED);
        }
        if is_systematic || picked != default {
            self.note_stall();
            let others = options.iter().filter(|option| **option != picked);
            let others = others
                .filter_map(|option| 1_u64.checked_shl(*option as u32))
                .sum();
            self.report(Decision {
                key,
                number: self.shared.outcome.n_decided,
                value: picked as u64,
                is_default: picked == default,
                others,
                would_preempt,
            });
        }
        picked
    }

    fn pick_freely(&mut self, kind: Choice, options: &[usize], default: usize) -> usize {
        let favourite = (kind == Choice::Run).then(|| self.favourite(options));
        match (favourite.flatten(), self.shared.plan.strategy) {
            (Some(thread), _) => thread,
            (None, Strategy::Ranked(ranking)) => self.pick_by_rank(ranking, kind, options, default),
            _ if self.is_sampler_spent() => default,
            _ => self.sampler.pick(kind, options, default),
        }
    }

    /// Returns the nanoseconds for which the running threads are held back here. `next_timer_ns` is
    /// the time until the next timer if this is a step, and `None` if the clock is being read.
    pub(super) fn decide_delay(&mut self, thread: usize, next_timer_ns: Option<u64>) -> u64 {
        let key = self.next_key(Choice::Delay, thread);
        let given = self.given(key);
        self.shared.outcome.n_applied += usize::from(given.is_some());
        let left_ns = self
            .shared
            .plan
            .max_delay_ns
            .saturating_sub(self.shared.outcome.delay_ns);
        let only = match self.roster.runnable() {
            [only] => Some(*only),
            _ => None,
        };
        let value = given.unwrap_or_else(|| self.sampler.delay_ns(only, next_timer_ns, left_ns));
        if value > 0 {
            self.report(Decision {
                key,
                number: self.shared.outcome.n_decided,
                value,
                ..Decision::default()
            });
        }
        value
    }

    fn is_sampler_spent(&self) -> bool {
        if self.shared.plan.policy == Policy::RoundRobin {
            self.is_long()
        } else {
            self.shared.outcome.n_decisions >= DEVIATIONS_MAX || !self.follows_policy()
        }
    }

    fn next_key(&mut self, kind: Choice, thread: usize) -> Key {
        self.shared.outcome.n_decided += 1;
        if self.shared.outcome.n_decided == self.shared.plan.focus {
            self.shared.outcome.focus = self.shared.tally.all;
        }
        let count = &mut self.threads[thread].n_decisions[kind as usize];
        *count += 1;
        Key {
            kind,
            thread: thread as u16,
            index: *count - 1,
        }
    }

    fn given(&self, key: Key) -> Option<u64> {
        let given = &self.shared.given[..self.shared.plan.n_given];
        let at = given
            .binary_search_by_key(&key, |deviation| deviation.key)
            .ok()?;
        Some(given[at].value)
    }

    fn report(&mut self, decision: Decision) {
        let at = self.shared.outcome.n_decisions;
        if at == DECISIONS_MAX {
            return self.saw(Seen::PRUNED);
        }
        self.shared.decisions[at] = decision;
        self.shared.outcome.n_decisions += 1;
    }
}
