//! The progress of the *sweep*, which stalls a thread once at each distinct call site where threads meet.
//!
//! Each execution takes the first sites that have had no stall yet, and a pass is over when one finds
//! none. There are passes for two policies, since a thread is overtaken only by those that have not run.
//! The last passes let each thread be the late one, though it may run the same code as the others; let all be late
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
/// The most executions of the pass by threads, which would leave a test with hundreds of threads no samples.
const THREAD_EXECUTIONS_MAX: u64 = 32;
/// The work that is spent on a site. A more expensive execution has several stalls, one after the other.
const SITE_WORK: u64 = 3_000;

/// The state of each of the [`PASSES`].
#[derive(Debug, Default)]
pub(super) struct Sweep {
    is_over: [bool; PASSES.len()],
    n_executions: [u64; PASSES.len()],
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

    /// Leaves out the passes that need a thread or a yield which the test does not have.
    pub(super) fn fit(&mut self, first: &Outcome) {
        for (is_over, (sites, _)) in self.is_over.iter_mut().zip(PASSES) {
            *is_over |= (sites.are_of_threads() && !first.seen.has(Seen::THREADS))
                || (sites == Sites::Steps && !first.has_yielded);
        }
    }

    /// Returns the kind of sites and the policy of the next execution. The policies take turns.
    pub(super) fn next(&self) -> Option<(Sites, Policy)> {
        let open = (0..PASSES.len()).filter(|pass| !self.is_over[*pass]);
        Some(PASSES[open.min_by_key(|pass| (pass / 2, self.n_executions[*pass]))?])
    }

    /// Notes an execution, which may be one of the sweep.
    pub(super) fn note(&mut self, plan: &Plan, n_new_stalls: u64) {
        let pass = PASSES
            .iter()
            .position(|pass| *pass == (plan.stalls.sites, plan.policy));
        if let Some(pass) = pass.filter(|_| plan.stalls.n_new_sites > 0) {
            self.n_executions[pass] += 1;
            self.is_over[pass] = n_new_stalls == 0
                || (plan.stalls.sites == Sites::Threads
                    && self.n_executions[pass] == THREAD_EXECUTIONS_MAX);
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
