//! The fixed orders of threads with which a failure is examined. Unlike a random walk, such an order
//! goes on in the same way after two prefixes that differ only in steps which commute.

use super::Execution;
use crate::random::mix;
use crate::shared::{Choice, Ranking};

/// The number of choices after which a thread gives way, and the same while no value changes.
const STREAK_MAX: u64 = 2_000;
const QUIET_STREAK_MAX: u64 = 64;

/// The state of the ranking in one execution.
#[derive(Default)]
pub(super) struct Ranks {
    /// The thread that ran before the first free choice.
    interrupted: Option<usize>,
    /// The number of choices since a thread last gave way.
    streak: u64,
    pub(super) has_yielded: bool,
    has_favourite_run: bool,
}

impl Execution {
    /// Returns the thread that the plan runs first, until that has finished a step without a wait.
    pub(super) fn favourite(&mut self, runnable: &[usize]) -> Option<usize> {
        let thread = usize::from(self.shared.plan.first_free?);
        if !runnable.contains(&thread) {
            return None;
        }
        if std::mem::replace(&mut self.ranks.has_favourite_run, true) && self.last == thread {
            self.shared.plan.first_free = None;
            return None;
        }
        Some(thread)
    }

    pub(super) fn pick_by_rank(
        &mut self,
        ranking: Ranking,
        kind: Choice,
        options: &[usize],
        default: usize,
    ) -> usize {
        match (kind, ranking) {
            (Choice::Run, _) => self.first_in_rank(ranking, options).unwrap_or(default),
            (Choice::Task | Choice::Wake, Ranking::Newest) => options[options.len() - 1],
            (Choice::Batch, Ranking::TestFirst) => 1,
            (_, Ranking::Shuffled) => self.sampler.pick(kind, options, default),
            _ => default,
        }
    }

    fn first_in_rank(&mut self, ranking: Ranking, threads: &[usize]) -> Option<usize> {
        let ranks = &mut self.ranks;
        let held_back = self.shared.plan.held_back.map(usize::from);
        let interrupted = *ranks
            .interrupted
            .get_or_insert(held_back.unwrap_or(self.last));
        ranks.streak += 1;
        // A streak of a fixed length could always end while a loop holds its lock.
        let n_decided = self.shared.outcome.n_decided;
        let is_over = ranks.streak > STREAK_MAX && mix(n_decided, 0).is_multiple_of(8);
        let is_spinning = ranks.streak.min(self.n_quiet_steps) > QUIET_STREAK_MAX;
        let has_yielded = std::mem::take(&mut ranks.has_yielded) && ranking != Ranking::Serial;
        if has_yielded || is_spinning || is_over {
            ranks.streak = 0;
            self.threads[self.last].gave_way_at = n_decided;
        }

        threads.iter().copied().min_by_key(|&thread| {
            let state = &self.threads[thread];
            let is_test = thread == self.shared.outcome.test_thread;
            let rank = match ranking {
                Ranking::Newest => usize::MAX - thread,
                Ranking::TestLast if is_test => usize::MAX,
                Ranking::Others if thread == interrupted => usize::MAX,
                Ranking::Others if is_test => usize::MAX - 1,
                Ranking::TestFirst | Ranking::TestLast | Ranking::Others => thread,
                Ranking::Shuffled => mix(self.shared.plan.variant, thread as u64) as usize,
                Ranking::Serial => match state.operation.names_task {
                    Some(poll) => poll,
                    None if state.operation.follows_poll => usize::MAX,
                    None if thread == self.last => 0,
                    None => usize::MAX - 1,
                },
            };
            (state.gave_way_at, rank)
        })
    }
}
