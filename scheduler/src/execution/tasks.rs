//! Tokio's tasks, their workers and their order. Each decision's default is tokio's own behaviour.

use super::cancel::Await;
use super::{Execution, N_PROCESSORS};
use crate::class::Role;
use crate::faults::FaultKind;
use crate::shared::{Choice, Seen, Stop};
use crate::trace::Detail;

/// The positions in a run queue from which the next task can be taken.
const POSITIONS: [usize; 8] = [0, 1, 2, 3, 4, 5, 6, 7];

/// The state of the runtime or `LocalSet` that a thread drives.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Batch {
    /// `true` if a task was polled since the batch could last have ended.
    has_polled: bool,
    /// `true` while the test function is in `yield_now` or `time::advance`, after which it expects
    /// the tasks to have run.
    pub(super) settles: bool,
    /// `true` once the code under test has polled a future itself, as `now_or_never` does.
    pub(super) polls_by_hand: bool,
}

impl Execution {
    /// Returns the position in the run queue of the task that is polled next.
    pub(crate) fn next_task(&mut self, me: usize, n_queued: usize) -> usize {
        self.saw(Seen::RUN_QUEUE);
        self.threads[me].batch.has_polled = n_queued > 0;
        self.vary(Choice::Task, me, n_queued)
    }

    /// Returns `true` if the timers, the sockets and the future of `block_on` get their turn before
    /// the queued tasks, as they do after 61 polls.
    pub(crate) fn ends_batch(&mut self, me: usize) -> bool {
        let batch = &mut self.threads[me].batch;
        std::mem::take(&mut batch.has_polled)
            && !batch.settles
            && self.vary(Choice::Batch, me, 2) == 1
    }

    /// Returns `true` if the running task's budget is spent, so that it yields at this `await`. Tests
    /// poll futures by hand and expect them to be ready, so the future of `block_on` only yields while
    /// it holds a lock.
    pub(crate) fn spends_budget(&mut self, me: usize) -> bool {
        if self.injects(FaultKind::Cancel)
            && !self.threads[me].batch.polls_by_hand
            && self.reach_await(me, None, Await::Begins)
        {
            return true;
        }
        let frame = *self.top(me);
        if frame.has_user && self.delays_branch(me) {
            return true;
        }
        let holds_lock = self.may_yield_under_lock(me);
        if !frame.has_user || self.threads[me].batch.settles || (frame.task == 0 && !holds_lock) {
            return false;
        }
        // A poll by hand is no `await`, and a timeout that is due takes a yield for a late result.
        if self.threads[me].batch.polls_by_hand || self.is_within(me, Role::PollsTimeout) {
            return false;
        }
        if holds_lock {
            self.saw(Seen::NESTING);
        }
        self.sampler.yield_is_promising = holds_lock;
        self.consider_yield(me, self.site_of_stall(me));
        self.vary(Choice::Yield, me, 2) == 1
    }

    /// Marks the frames of the current poll with the task whose header is at `address`.
    /// A task is numbered by its first poll, so tasks are in the order in which they were spawned.
    pub(super) fn name_task(&mut self, me: usize, address: usize, poll: usize) {
        // The calls of a scenario belong to their thread, whose guards they share.
        if self.scenario_thread(me).is_some() {
            return;
        }
        let task = *self.tasks.entry(address).or_insert(poll);
        if self.top(me).is_in_worker
            && !(0..self.threads.len()).any(|thread| self.is_idle_worker(thread))
        {
            self.saw(Seen::QUEUED_TASKS);
        }
        for frame in self.threads[me].frames.iter_mut().rev() {
            frame.task = task;
            if frame.role == Role::PollsTask {
                break;
            }
        }
        self.detail(me, Detail::Poll(address));
        if task == poll {
            self.trace_start(me, address);
        }
    }

    fn is_idle_worker(&self, thread: usize) -> bool {
        self.top(thread).is_in_worker && !self.is_within(thread, Role::PollsTask)
    }

    /// Returns the number of workers for a current-thread runtime that is being built, or 0 to leave
    /// it as it is. Only a runtime of test code is changed, because a library may rely on its kind.
    pub(crate) fn workers_for_runtime(&mut self, me: usize, starts_paused: bool) -> usize {
        // A second runtime has a clock of its own.
        self.require_running_clock();
        self.shared.outcome.has_paused_runtime |= starts_paused;
        if !self.shared.plan.is_parallel {
            return 0;
        }
        let is_of_helper = !self.runs_test_function(me);
        if is_of_helper {
            if !self.shared.plan.keeps_workers || !self.runs_only_test_code(me) {
                return 0;
            }
            // Each thread of a test may have its own runtime, and they are parallel already.
            if !self.is_test_thread(me) || self.top(me).task > 0 {
                return 0;
            }
        }
        self.shared.outcome.starts_paused |= starts_paused;
        if starts_paused && !self.shared.plan.may_pause_clock {
            return 0;
        }
        self.shared.outcome.has_helper_runtime |= is_of_helper;
        self.shared.outcome.is_clock_paused = starts_paused;
        self.saw(Seen::MADE_PARALLEL);
        self.forgo_workers_beside_local_set();
        self.begin_sharing(me);
        N_PROCESSORS
    }

    pub(super) fn note_local_set(&mut self, me: usize) {
        self.has_local_set |= self.is_test_thread(me);
        self.forgo_workers_beside_local_set();
    }

    /// Ends an execution whose test has both workers and a `LocalSet`, which says that it is written for one thread.
    fn forgo_workers_beside_local_set(&mut self) {
        if self.has_local_set
            && self.has_seen(Seen::MADE_PARALLEL)
            && self.shared.plan.keeps_workers
        {
            self.shared.outcome.has_met_local_set = true;
            self.stop(Stop::NeedsCurrentThread);
        }
    }

    /// Returns `true` if the test's function goes on, although workers could run. A test pauses the clock
    /// to be exact, and may rely on no task getting in between two of its `await`s.
    pub(super) fn keeps_head_start(&mut self, runnable: &[usize]) -> bool {
        let test = self.shared.outcome.test_thread;
        let is_ahead = self.shared.outcome.is_clock_paused
            && self.last == test
            && self.is_runnable(test)
            && self.yielding.is_none()
            && runnable
                .iter()
                .all(|thread| *thread == test || self.top(*thread).is_in_worker);
        let mut frames = self.threads[test].frames.iter();
        if !is_ahead || !frames.any(|frame| frame.source.is_tested()) {
            return is_ahead;
        }
        let is_kept = !self.shared.plan.interrupts_calls;
        self.shared.outcome.has_kept_head_start |= is_kept && runnable.len() > 1;
        is_kept
    }

    /// Returns `true` if tokio's paused clock would wait for a blocking task.
    pub(super) fn awaits_blocking_task(&self) -> bool {
        let runs_one = |thread| {
            self.is_within(thread, Role::RunsBlockingTask) && !self.top(thread).is_in_worker
        };
        self.has_seen(Seen::BLOCKING_TASKS)
            && (!self.shared.plan.keeps_workers || (0..self.threads.len()).any(runs_one))
    }

    pub(super) fn vary(&mut self, kind: Choice, me: usize, n_options: usize) -> usize {
        if n_options < 2 || self.shared.plan.keeps_order {
            return 0;
        }
        if n_options > POSITIONS.len() {
            self.saw(Seen::PRUNED);
        }
        self.saw(Seen::TASK_CHOICE);
        let options = &POSITIONS[..n_options.min(POSITIONS.len())];
        let picked = self.decide(kind, me, options, 0, true);
        if picked != 0 {
            self.count_preemption(me);
        }
        picked
    }
}
