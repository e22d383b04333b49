//! The choice of the steps at which [`Strategy::Stalls`] passes a thread over.
//!
//! It picks call sites, and each stall at a site makes the next one there less likely. So a line that
//! runs once, after a long set-up, has the same chance as the set-up's loop, and so has a new thread
//! or task that runs the same code. A *sweep* picks the sites that no earlier execution has picked.

use super::Execution;
use crate::random::{Random, mix};
use crate::shared::{Sites, StallPlan, Strategy};

/// The number of counters, which the call sites share by their hashes.
const N_COUNTERS: usize = 4_096;
/// The numbers of stalls that halve the chance of another: at a site, and of one thread or task there.
const SITE_HALF_LIFE: u8 = 16;
const ACTOR_HALF_LIFE: u8 = 2;

/// A call site, and a hash of the thread or task that has reached it.
#[derive(Clone, Copy, Debug, Default)]
struct Visit {
    site: u64,
    actor: u64,
    /// A hash of the workspace's last two calls, whatever sites the plan has.
    gap: u64,
}

/// The stalls of one execution. They allocate nothing, since a replay must have the same addresses.
pub(super) struct Stalls {
    plan: StallPlan,
    salt: u64,
    random: Random,
    n_stalls: [u8; N_COUNTERS],
    /// The thread that is at a step where it should stall.
    due: Option<(usize, Visit)>,
    /// The thread that waits actively, and for which all others should stall.
    due_wait: Option<(usize, Visit)>,
    /// The thread that stalled last, until it goes on.
    stalled: Option<usize>,
    /// The visit at which the running task or joined future should yield.
    due_yield: Option<Visit>,
    /// The stall that the last decision has made.
    taken: Option<Visit>,
}

impl Execution {
    /// Returns `true` if a thread may stall at the step that it has reached.
    pub(super) fn may_stall(&self, me: usize) -> bool {
        let plan = &self.shared.plan;
        plan.strategy == Strategy::Stalls
            && match plan.stalls.sites {
                // The first step of a thread ends no gap, and the policy has placed it already.
                Sites::Stacks | Sites::Gaps => me == self.last,
                Sites::Threads => true,
                Sites::Waits => false,
                // The test's thread is the one that waits.
                Sites::Steps => me == self.last && !self.is_test_thread(me),
            }
    }

    /// Decides whether a thread should stall before the step that it is about to take.
    pub(super) fn consider_stall(&mut self, me: usize) {
        let is_eligible = if self.shared.plan.stalls.needs_meeting {
            self.is_at_meeting(me)
        } else {
            !self.top(me).is_logging
        };
        if is_eligible && self.shared.plan.stalls.needs_meeting && self.roster.runnable().len() > 1
        {
            self.shared.met_gaps.insert(mix(self.gap(me), 0));
        }
        let visit = is_eligible.then(|| self.draw_visit(me, self.site_of_stall(me)));
        let stalls = &mut self.sampler.stalls;
        stalls.stalled.take_if(|stalled| *stalled == me);
        stalls.due = visit.flatten().map(|visit| (me, visit));
    }

    /// Decides whether a thread that yields or spins should keep its turn.
    pub(super) fn consider_long_wait(&mut self, me: usize) {
        let plan = &self.shared.plan;
        if plan.strategy == Strategy::Stalls && plan.stalls.sites == Sites::Waits {
            let visit = self.draw_visit(me, self.site_of_stall(me));
            self.sampler.stalls.due_wait = visit.map(|visit| (me, visit));
        }
    }

    /// Decides whether a task or joined future should yield at a site.
    pub(super) fn consider_yield(&mut self, me: usize, site: u64) {
        let plan = &self.shared.plan;
        if plan.strategy == Strategy::Stalls && !plan.stalls.sites.are_of_threads() {
            self.sampler.stalls.due_yield = self.draw_visit(me, !site);
        }
    }

    /// Notes the stall that a decision may have made, so that the sweep goes on to other sites.
    pub(super) fn note_stall(&mut self) {
        let Some(Visit { site, gap, .. }) = self.sampler.stalls.taken.take() else {
            return;
        };
        if self.shared.plan.stalls.is_exclusive {
            self.shared.stalled_gaps.insert(gap);
        }
        if self.shared.plan.stalls.n_new_sites > 0 && !self.shared.tried_stalls.contains(site) {
            self.shared.tried_stalls.insert(site);
            self.shared.outcome.n_new_stalls += 1;
        }
    }

    pub(super) fn site_of_stall(&self, me: usize) -> u64 {
        match self.shared.plan.stalls.sites {
            Sites::Stacks => self.top(me).site,
            Sites::Gaps => self.gap(me),
            Sites::Threads => mix(me as u64, 1),
            Sites::Waits => mix(self.top(me).site, 2),
            Sites::Steps => mix(self.gap(me), 3),
        }
    }

    fn gap(&self, me: usize) -> u64 {
        u64::from(self.threads[me].last_workspace_call) << 32
            | u64::from(self.top(me).workspace_call)
    }

    fn draw_visit(&mut self, me: usize, site: u64) -> Option<Visit> {
        let task = self.top(me).task;
        let thread = if task == 0 { me } else { 0 };
        let visit = Visit {
            // The threads that can overtake depend on the policy.
            site: mix(site, self.shared.plan.policy as u64),
            actor: (task << 16 | thread) as u64,
            gap: mix(self.gap(me), 0),
        };
        let stalls = &mut self.sampler.stalls;
        let is_open = match stalls.plan.n_new_sites {
            0 => true,
            // A site that this execution was the first to try stays open until its end.
            _ if self.shared.tried_stalls.contains(visit.site) => {
                !stalls.has_one_site() && stalls.n_stalls[stalls.counters(visit)[0]] > 0
            }
            n_new_sites => self.shared.outcome.n_new_stalls < n_new_sites,
        };
        (is_open && stalls.draw(visit)).then_some(visit)
    }
}

impl Stalls {
    pub(super) fn new(plan: StallPlan, seed: u64) -> Stalls {
        Stalls {
            plan,
            salt: mix(seed, 4),
            random: Random(mix(seed, 5)),
            n_stalls: [0; N_COUNTERS],
            due: None,
            due_wait: None,
            stalled: None,
            due_yield: None,
            taken: None,
        }
    }

    /// Returns the thread that runs in place of the last of `stack`, if that one stalls.
    pub(super) fn pick(&mut self, stack: &[usize]) -> Option<usize> {
        if let Some((waiter, visit)) = self.due_wait.take() {
            self.count(visit);
            return Some(waiter);
        }
        let (top, others) = stack.split_last()?;
        let (_, visit) = self.due.take_if(|(due, _)| due == top)?;
        if self.plan.is_exclusive && self.stalled.is_some_and(|thread| others.contains(&thread)) {
            return None;
        }
        self.count(visit);
        self.stalled = Some(*top);
        others.last().copied()
    }

    /// Returns `true` if the running task or joined future yields.
    pub(super) fn yields(&mut self) -> bool {
        let Some(visit) = self.due_yield.take() else {
            return false;
        };
        self.count(visit);
        true
    }

    /// Returns `true` if one stall is the execution's only deviation from its policy.
    pub(super) fn has_one_site(&self) -> bool {
        self.plan.n_new_sites == 1
    }

    /// Returns `true` if a thread should rather wait for a timer than run.
    pub(super) fn holds(&self, thread: usize) -> bool {
        self.stalled == Some(thread) || self.due.is_some_and(|(due, _)| due == thread)
    }

    /// Returns `true` if a visit is picked.
    fn draw(&mut self, visit: Visit) -> bool {
        let [n_at_site, n_of_actor] = self.counters(visit).map(|counter| self.n_stalls[counter]);
        let n_halvings = (n_at_site / SITE_HALF_LIFE).max(n_of_actor / ACTOR_HALF_LIFE);
        mix(self.salt, visit.site).is_multiple_of(self.plan.period)
            && self.random.next().trailing_zeros() >= u32::from(n_halvings)
    }

    fn count(&mut self, visit: Visit) {
        self.taken = Some(visit);
        for counter in self.counters(visit) {
            self.n_stalls[counter] = self.n_stalls[counter].saturating_add(1);
        }
    }

    /// Returns the counters of the site, and of the thread or task at that site.
    fn counters(&self, visit: Visit) -> [usize; 2] {
        let site = mix(self.salt, visit.site);
        [site, mix(site, visit.actor)].map(|hash| (hash >> 32) as usize % N_COUNTERS)
    }
}
