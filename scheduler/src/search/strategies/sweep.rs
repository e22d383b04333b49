//! The progress of the *sweep*, which stalls a thread once at each distinct call site where threads meet.
//!
//! Each execution takes the first sites that have had no stall yet, and a pass is over when one finds
//! none. There are passes for two policies, since a thread is overtaken only by those that have not run.
//! Three more passes let each thread be the late one, though it may run the same code as the others; let all be late
//! for one that waits by yields or spins; and let a thread be late just after the operation that such a one waits for.
//!
//! Suppose that a test runs 10,000 steps at 40 call sites, and has a gap between a `load` and a `store`. A random
//! switch hits that gap rarely. A stall at each of the 40 sites is sure to, and lets the other threads work in it.

use crate::shared::{Outcome, Plan, Policy, Seen, Sites, StallPlan};

const PASSES: [(Sites, Policy); 7] = [
    (Sites::Gaps, Policy::Eager),
    (Sites::Gaps, Policy::Oldest),
    (Sites::Stacks, Policy::Eager),
    (Sites::Stacks, Policy::Oldest),
    (Sites::Threads, Policy::Eager),
    (Sites::Waits, Policy::Oldest),
    (Sites::Steps, Policy::Eager),
];
const STACKS_RANK: u8 = 2;
/// The work that is spent on a site. A more expensive execution has several stalls, one after the other.
const SITE_WORK: u64 = 3_000;

/// The state of each of the [`PASSES`].
#[derive(Debug, Default)]
pub(super) struct Sweep {
    is_over: [bool; PASSES.len()],
    n_executions: [u64; PASSES.len()],
    /// `true` if the test yields or spins. Only the passes of threads get through such a wait, so they come before those
    /// by stacks, which a long test never finishes.
    waits_actively: bool,
}

impl Sweep {
    /// Returns a sweep that tells sites apart only by their stacks.
    pub(super) fn of_stacks() -> Sweep {
        Sweep {
            is_over: PASSES.map(|(sites, _)| sites != Sites::Stacks),
            ..Sweep::default()
        }
    }

    /// Returns a sweep without the passes that hold whole threads.
    pub(super) fn of_calls() -> Sweep {
        Sweep {
            is_over: PASSES.map(|(sites, _)| sites.are_of_threads()),
            ..Sweep::default()
        }
    }

    pub(super) fn finished() -> Sweep {
        Sweep {
            is_over: [true; PASSES.len()],
            ..Sweep::default()
        }
    }

    /// Leaves out the passes that need a thread or a wait which the test does not have.
    pub(super) fn fit(&mut self, first: &Outcome) {
        self.waits_actively = first.waits_actively;
        for (is_over, (sites, _)) in self.is_over.iter_mut().zip(PASSES) {
            *is_over |= (sites.are_of_threads() && !first.seen.has(Seen::THREADS))
                || (sites == Sites::Steps && !first.waits_actively);
        }
    }

    /// Returns the kind of sites and the policy of the next execution. The policies take turns.
    pub(super) fn next(&self) -> Option<(Sites, Policy)> {
        let open = (0..PASSES.len()).filter(|pass| !self.is_over[*pass]);
        Some(PASSES[open.min_by_key(|pass| (self.rank(*pass), self.n_executions[*pass]))?])
    }

    /// Returns `true` while a pass is open that comes before those by stacks.
    pub(super) fn has_own_sites_left(&self) -> bool {
        (0..PASSES.len()).any(|pass| !self.is_over[pass] && self.rank(pass) < STACKS_RANK)
    }

    /// Returns the place of a pass in the order. Those with the same take turns.
    fn rank(&self, pass: usize) -> u8 {
        match PASSES[pass].0 {
            Sites::Gaps => 0,
            Sites::Stacks => STACKS_RANK,
            _ if self.waits_actively => STACKS_RANK - 1,
            _ => STACKS_RANK + 1,
        }
    }

    /// Notes an execution, which may be one of the sweep.
    pub(super) fn note(&mut self, plan: &Plan, n_new_stalls: u64) {
        let pass = PASSES
            .iter()
            .position(|pass| *pass == (plan.stalls.sites, plan.policy));
        if let Some(pass) = pass.filter(|_| plan.stalls.n_new_sites > 0) {
            self.n_executions[pass] += 1;
            self.is_over[pass] = n_new_stalls == 0;
        }
    }
}

/// Returns the stalls of an execution of the sweep, given its work.
pub(super) fn stalls(sites: Sites, work: u64) -> StallPlan {
    StallPlan {
        period: 1,
        needs_meeting: sites != Sites::Steps,
        is_exclusive: true,
        // The first wait would use up the hold.
        n_new_sites: match sites {
            Sites::Waits => 1,
            _ => 1 + work / SITE_WORK,
        },
        sites,
    }
}
