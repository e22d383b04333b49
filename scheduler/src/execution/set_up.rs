//! The set-up of a test: its part before a second thread, a task or a joined future exists.
//!
//! Nothing can race there, so it is not counted. A plan with a `set_up_seed` also runs it in one
//! fixed way, up to the *fork point*: its end, or else the first runtime. Executions can then share it, and a
//! replay that runs it again has the same steps.

use super::Execution;
use super::frames::FrameCache;
use super::policy::RunStack;
use crate::class::Role;
use crate::shared::{Granularity, Plan, Policy, Recording, Seen, Stop, Strategy};
use crate::sys;

/// The work from which a set-up is more expensive than a fork of its memory.
const FORK_WORK: u64 = 20_000;

/// The work by which a set-up must have met its last new object and made its last I/O call to be *stale*, and that at which
/// it then counts as such.
const EARLY_WORK: u64 = 125_000;
const STALE_WORK: u64 = 2_000_000;

impl Plan {
    /// Returns the plan that holds before the fork point.
    pub(super) fn of_set_up(self) -> Plan {
        let Some(seed) = self.set_up_seed else {
            return self;
        };
        Plan {
            seed,
            has_steady_clock: false,
            is_unlimited: false,
            strategy: Strategy::Given,
            policy: Policy::RoundRobin,
            granularity: Granularity::Operations,
            max_delay_ns: 0,
            slice_shift: 0,
            hold_us: 0,
            mutes_loggers: false,
            ..self
        }
    }

    /// Returns `true` if the plan has the same steps without its `set_up_seed`.
    pub(crate) fn continues_set_up(self) -> bool {
        self.of_set_up() == self
    }
}

impl Execution {
    /// Notes that a thread starts something that may run beside it. The idle workers of a runtime do not.
    #[cold]
    pub(crate) fn end_set_up(&mut self, me: usize) {
        if !self.has_seen(Seen::CONCURRENCY) && !self.is_within(me, Role::StartsWorkers) {
            // A long set-up of a program counts before its end.
            if self.shared.outcome.set_up.is_none() {
                self.shared.outcome.end_set_up();
            }
            self.saw(Seen::CONCURRENCY);
        }
    }

    /// Cuts a set-up that may spin for ever, as a thread does that takes a spin lock twice.
    #[cold]
    pub(super) fn cut_stale_set_up(&mut self, me: usize) {
        let outcome = &self.shared.outcome;
        // An execution that is cut never cleans up in another program.
        if !self.shared.plan.doubts_end || outcome.seen.has(Seen::PROCESS) {
            return;
        }
        let n_uses = self.objects.len() as u64 + outcome.usage.n_io_calls;
        if outcome.total_work() < EARLY_WORK {
            self.n_early_uses = Some(n_uses);
        } else if outcome.total_work() > STALE_WORK && self.n_early_uses == Some(n_uses) {
            self.cut_on_doubt(me);
        }
    }

    pub(super) fn cut_on_doubt(&mut self, me: usize) {
        let outcome = &mut self.shared.outcome;
        (outcome.has_doubted_end, outcome.is_cut) = (true, true);
        self.sample_loop(me);
        self.stop(Stop::Steps);
    }

    /// Ends the set-up if a worker runs the workspace's code. The spawn of an old tokio is not recognised.
    #[inline]
    pub(super) fn notice_unseen_spawn(&mut self, me: usize) {
        if !self.has_seen(Seen::CONCURRENCY)
            && self.has_test_begun
            && !self.is_test_thread(me)
            && self.top(me).workspace_call != 0
        {
            self.end_set_up(me);
        }
    }

    /// Adopts the real plan. After an expensive set-up, this returns once in each execution that shares it.
    pub(crate) fn pass_fork_point(&mut self, me: usize) {
        let Some(mut plan) = self.later_plan.take() else {
            return;
        };
        let set_up_seed = self.shared.plan.seed;
        let mut outcome = self.shared.outcome;
        let is_worth_a_fork = outcome.total_work() >= FORK_WORK
            && outcome.n_decisions == 0
            && outcome.n_panics == 0
            && !outcome.has_salted_numbers
            && plan.recording == Recording::Off
            && !plan.tracks_heap()
            && plan.faults.kinds.is_empty()
            && !outcome.seen.has_any(&[Seen::PROCESS, Seen::SOCKET]);
        self.shared.plan = plan;
        if is_worth_a_fork && let Some(thread) = sys::serve_from_here(self.shared) {
            outcome.forked_work = outcome.total_work();
            outcome.running_thread = thread;
            self.shared.outcome = outcome;
            plan = self.shared.plan;
            if matches!(plan.recording, Recording::Traces | Recording::Details) {
                self.shared.trace.begin(self.symbols.start);
                self.is_traced = true;
                self.restore_hooks();
            }
        }

        if self.switches_at_calls() {
            self.restore_hooks();
        }
        if plan.seed != set_up_seed {
            self.entropy.reseed(plan.seed);
        }
        self.run_stack = RunStack::new(&plan);
        self.sampler.restart(&plan);
        self.frame_cache = FrameCache::default();
        self.cache_frame(me);
    }
}
