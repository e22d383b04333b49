//! The threads of an execution, and the choice of the next one to run.

use super::branches::BranchPolls;
use super::frame::Frame;
use super::frames::Operation;
use super::locks::LockState;
use super::loops::SAMPLE_STEPS;
use super::objects::OUTSIDE;
use super::repetition::Round;
use super::tasks::Batch;
use super::tracer::Tracer;
use super::{Access, Execution, switch, with};
use crate::faults::FaultKind;
use crate::random::mix;
use crate::shared::{Choice, EventKind, Policy, Seen, Stop, THREADS_MAX};
use crate::sys;

/// The number of steps with a choice after which an execution is cut off, and the number of all
/// steps.
pub(crate) const CHOICES_MAX: u64 = 200_000;
const STEPS_MAX: u64 = 2_000_000;
/// The number of choices after which the default becomes a random walk. Any fixed order can starve a
/// thread that waits for an unfair lock, which would look like a livelock.
pub(crate) const LONG_CHOICES: u64 = 10_000;
/// The number of steps after which a thread must give way to the others.
const STREAK_MAX: u32 = 1_000;
/// The same, if no value changes during these steps.
pub(super) const QUIET_STREAK_MAX: u32 = 48;
/// The number of yields that an operation of a trusted library makes before one has an effect. Locks
/// yield a few times before they block, and no other thread is in the middle of an operation.
const IDLE_YIELDS: u32 = 32;
/// The number of steps after which descriptors are checked anyway, for the sake of calls without a hook.
const POLL_INTERVAL_STEPS: u64 = 64;
/// The most steps between two checks of the limits on work.
const CHECK_STEPS: u64 = 64;

/// A thread of the test.
#[derive(Default)]
pub(super) struct Thread {
    pub(super) state: State,
    pub(super) frames: Vec<Frame>,
    pub(super) operation: Operation,
    pub(super) n_operations: u32,
    /// `true` if the thread runs next without a decision, because it has only a library's
    /// housekeeping to do before its next step: starting up, or looking for a task.
    pub(super) is_eager: bool,
    pub(super) has_timed_out: bool,
    /// The signal that has ended the thread's sleep, or its wait for descriptors.
    pub(super) signal: Option<sys::Signal>,
    pub(super) n_decisions: [u32; Choice::COUNT],
    /// The number of the decision at which the thread last lost its rank.
    pub(super) gave_way_at: u64,
    /// The call site of the thread's last step, and the call in the workspace that led to it.
    pub(super) last_site: u64,
    pub(super) last_workspace_call: u32,
    /// The workspace's call in which the thread was last refused io_uring.
    pub(super) refused_call: Option<usize>,
    pub(super) batch: Batch,
    pub(super) branch_polls: BranchPolls,
    pub(super) locks: LockState,
    pub(super) tracer: Tracer,
    pub(super) round: Round,
    pub(super) handle: sys::ThreadHandle,
    /// The value that the thread's start function returned.
    pub(super) result: usize,
}

impl Thread {
    /// Returns the return addresses in the code under test, from the innermost.
    pub(super) fn user_calls(&self) -> impl Iterator<Item = usize> {
        let runs = self.frames.chunk_by(|a, b| a.user_call == b.user_call);
        runs.rev().map(|frames| frames[0].user_call)
    }
}

/// The state of a thread.
#[derive(Default)]
pub(super) enum State {
    #[default]
    Runnable,
    Blocked {
        wait: Wait,
        deadline_ns: Option<u64>,
        /// The position of this wait among all of the execution's.
        order: u64,
    },
    Finished,
}

/// The event that a blocked thread waits for.
pub(crate) enum Wait {
    Futex(usize),
    Thread(usize),
    Descriptors(Vec<sys::PollRequest>),
    Time,
    /// A moment at which no other thread can run.
    Others,
    /// The turn of a scenario's call. A position after the last stands for the scenario's end.
    Call(usize),
}

/// The reason why a thread lets the scheduler pick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    Step,
    Yields,
    Blocks,
}

/// Takes the step before an operation, and records the operation. The frames must be up to date.
pub(super) fn step() {
    let commutes = sys::with_stale_frames(|execution, me| {
        execution.note_progress(me);
        execution.notice_unseen_spawn(me);
        if execution.top(me).touches {
            execution.resume(execution.actor(me));
            if execution.injects(FaultKind::Cancel) {
                execution.follow_step(me);
            }
        }
        let Thread {
            operation,
            n_operations,
            ..
        } = &mut execution.threads[me];
        *n_operations = n_operations.wrapping_add(1);
        operation.is_due = false;
        operation.has_stepped = true;
        operation.commutes
    });
    if commutes == Some(false) {
        sys::switch_to(|execution, me| execution.pick(me, Pause::Step));
    }
    sys::with_stale_frames(|execution, me| {
        if execution.coordinator.is_running {
            execution.note_step_of_call(me);
        }
        execution.threads[me].operation.event = execution.record(me, EventKind::Operation, 0)
    });
}

/// Takes the step before a call of the system, unless that is part of an operation which had one.
pub(crate) fn step_if_due() {
    let is_due = with(|execution, me| {
        if execution.top(me).is_user {
            execution.threads[me].operation = Operation {
                is_due: true,
                ..Operation::default()
            };
        }
        execution.threads[me].operation.is_due
    });
    if is_due == Some(true) {
        step();
    }
}

/// Takes a step if the code under test itself reads or writes a file, pipe or socket.
pub(crate) fn step_outside() {
    if with(|execution, me| execution.top(me).is_user) == Some(true) {
        with(|execution, me| {
            execution.saw(Seen::OUTSIDE);
            execution.touch(me, OUTSIDE, Access::Write);
        });
        step_if_due();
    } else {
        with(Execution::count_io);
    }
}

/// Lets the other threads run.
pub(crate) fn yield_now() {
    switch(Pause::Yields);
}

impl Execution {
    /// Returns `true` if the thread runs first and without a choice.
    pub(crate) fn is_eager(&self, thread: usize) -> bool {
        self.threads[thread].is_eager
    }

    /// Adds a thread that has not started yet, and returns its index.
    pub(crate) fn add_thread(&mut self) -> usize {
        if self.threads.len() == THREADS_MAX {
            self.stop(Stop::Threads);
        }
        // Growth would move the test's addresses, at other times in patched code than in the original.
        let frames = Vec::with_capacity(512);
        let is_eager = !self.threads.is_empty();
        self.shared.names[self.threads.len()] = [0; 16];
        self.threads.push(Thread {
            frames,
            is_eager,
            ..Thread::default()
        });
        self.set_state(self.threads.len() - 1, State::Runnable);
        self.sampler.add_thread();
        self.shared.outcome.usage.n_threads += 1;
        self.clock.count_thread();
        self.shared.outcome.n_running += 1;
        self.threads.len() - 1
    }

    /// Stores the handle of a thread, or `None` if the system could not start it.
    pub(crate) fn started(&mut self, thread: usize, handle: Option<sys::ThreadHandle>) {
        match handle {
            Some(handle) => self.threads[thread].handle = handle,
            None => {
                self.set_state(thread, State::Finished);
                self.shared.outcome.n_running -= 1;
            }
        }
    }

    /// Returns the index of the thread with this handle.
    pub(crate) fn thread_of(&self, handle: sys::ThreadHandle) -> Option<usize> {
        self.threads
            .iter()
            .position(|thread| thread.handle == handle)
    }

    pub(crate) fn set_result(&mut self, me: usize, result: usize) {
        self.threads[me].result = result;
    }

    /// Returns the result of a thread that has finished.
    pub(crate) fn result(&self, thread: usize) -> Option<usize> {
        let thread = &self.threads[thread];
        matches!(thread.state, State::Finished).then_some(thread.result)
    }

    /// Returns `true` if a yield of this thread lets others run.
    pub(crate) fn counts_yield(&mut self, me: usize) -> bool {
        let is_user = self.top(me).is_user;
        let operation = &mut self.threads[me].operation;
        operation.n_yields += 1;
        is_user || operation.n_yields > IDLE_YIELDS
    }

    /// Goes without the step that is due for the thread's current operation.
    pub(crate) fn skip_step(&mut self, me: usize) {
        self.threads[me].operation.is_due = false;
    }

    pub(super) fn is_runnable(&self, thread: usize) -> bool {
        matches!(self.threads[thread].state, State::Runnable)
    }

    pub(super) fn is_long(&self) -> bool {
        self.shared.outcome.n_choices > LONG_CHOICES
    }

    /// Returns `true` while the run stack orders the threads. The second half of the limit on steps
    /// belongs to the random walk, so that an unfair policy is not taken for a livelock.
    pub(super) fn follows_policy(&self) -> bool {
        let plan = &self.shared.plan;
        let outcome = &self.shared.outcome;
        plan.policy != Policy::RoundRobin
            && (outcome.n_choices <= CHOICES_MAX / 2
                || outcome.n_steps <= (CHOICES_MAX << plan.limit_shift) / 2)
    }

    pub(super) fn count_io(&mut self, me: usize) {
        self.shared.outcome.usage.n_logging_io_calls += u64::from(self.top(me).is_logging);
        self.shared.outcome.usage.n_io_calls += 1;
        self.clock.count_io();
        self.run_stack.note_io();
    }

    /// Returns the thread that runs next. Ends the process if there is none.
    pub(super) fn pick(&mut self, me: usize, pause: Pause) -> usize {
        self.threads[me].is_eager = false;
        self.count_step(me, pause);
        let next = self.next_thread();
        if self.is_sharing() {
            self.hand_over(me, pause, next);
        }
        self.shared.outcome.usage.n_switches += u64::from(next != me);
        if matches!(self.threads[me].state, State::Blocked { .. }) {
            self.clock.count_wake();
        }
        next
    }

    /// Returns `true` if a descriptor may have become ready since the last step.
    fn expects_readiness(&mut self) -> bool {
        let outcome = &self.shared.outcome;
        sys::take_descriptor_activity()
            || outcome.seen.has_any(&[Seen::PROCESS, Seen::FOREIGN_THREAD])
            || outcome.n_steps.is_multiple_of(POLL_INTERVAL_STEPS)
            || !self.uses_extended_emulation()
    }

    fn next_thread(&mut self) -> usize {
        let mut polls = self.expects_readiness();
        loop {
            if polls && self.roster.n_readers > 0 {
                self.shared.outcome.usage.n_polls += self.roster.n_readers as u64;
                self.wake_readers();
            }
            polls = true;
            if self.roster.may_have_eager {
                let mut runnable = self.roster.runnable().iter();
                if let Some(eager) = runnable.find(|thread| self.threads[**thread].is_eager) {
                    return *eager;
                }
                self.roster.may_have_eager = false;
            }
            let mut options = std::mem::take(&mut self.options);
            options.clear();
            // For so few, a loop is quicker than a call of `memcpy`.
            for thread in self.roster.runnable() {
                options.push(*thread);
            }
            let picked = (!options.is_empty()).then(|| self.pick_among(&mut options));
            self.options = options;
            match picked {
                Some(thread) => {
                    if self.is_detailed() {
                        self.detail_turn(thread);
                    }
                    return thread;
                }
                None => self.idle(),
            }
        }
    }

    fn count_step(&mut self, me: usize, pause: Pause) {
        let Frame {
            site,
            workspace_call,
            is_logging,
            ..
        } = *self.top(me);
        let outcome = &mut self.shared.outcome;
        outcome.n_steps += 1;
        outcome.usage.n_logging_steps += u64::from(is_logging);
        outcome.digest = mix(outcome.digest ^ site, me as u64);
        outcome.was_waiting = 2 * (self.n_timer_steps + self.n_quiet_steps) > outcome.n_steps;
        self.stop_at_limit();
        self.stop_at_cycle();
        if self.seeks_repetition() {
            self.step_in_window(me);
        }
        if self.injects(FaultKind::Cancel) {
            self.limit_cancel();
        }
        self.n_quiet_steps += 1;
        if pause == Pause::Yields {
            self.yielding = Some(me);
            self.shared.outcome.waits_actively |= self.top(me).is_user;
            self.clock.count_wait();
            self.shared.outcome.usage.n_idle_waits += 1;
        }
        if self.coordinator.is_running {
            self.direct_at_step(me, pause);
        }
        // Tasks that spin would otherwise keep the waiter from ever going on.
        let n_steps = self.shared.outcome.n_steps;
        if self
            .settles_since
            .is_some_and(|since| n_steps > since + u64::from(STREAK_MAX))
        {
            self.wake_settled();
        }
        if pause == Pause::Blocks {
            self.run_stack.remove(me);
            self.sampler.blocks(me);
        } else if self.may_stall(me) {
            self.consider_stall(me);
        } else {
            (self.sampler).reaches(me, site, self.shared.outcome.test_thread);
        }
        self.measure_computation(me);
        self.threads[me].last_site = site;
        self.threads[me].last_workspace_call = workspace_call;
        if n_steps.is_multiple_of(SAMPLE_STEPS) {
            self.cut_paused_wait(me);
            match self.shared.outcome.set_up {
                Some(_) => self.sample_loop(me),
                None => {
                    self.cut_stale_set_up(me);
                    self.limit_set_up_of_program();
                }
            }
        }
        if !self.roster.runnable().is_empty() {
            self.tick(me);
        }
    }

    fn stop_at_limit(&mut self) {
        let plan = &self.shared.plan;
        let outcome = &mut self.shared.outcome;
        outcome.is_cut = (1..outcome.n_steps).contains(&plan.steps_max);
        if outcome.n_steps >= self.next_check_of_work {
            self.next_check_of_work =
                outcome.n_steps + 1 + (outcome.n_steps / CHECK_STEPS).min(CHECK_STEPS);
            outcome.is_cut |= (1..outcome.work()).contains(&plan.work_max)
                || (1..outcome.counted_steps()).contains(&plan.counted_steps_max);
        }
        let is_over = outcome.n_choices > CHOICES_MAX || outcome.n_steps > STEPS_MAX;
        let has_limit = if plan.limit_shift > 0 {
            outcome.n_steps > CHOICES_MAX << plan.limit_shift
        } else {
            outcome.was_waiting || !plan.is_unlimited
        };
        if outcome.is_cut || (is_over && has_limit) {
            self.note_open_wait();
            self.note_held_clock();
            self.stop(Stop::Steps);
        }
    }

    /// Decides among the runnable threads. By default, the top of the run stack goes on.
    fn pick_from_stack(&mut self, options: &mut Vec<usize>) -> usize {
        let last = self.last;
        let yielding = self.yielding.take();
        self.run_stack
            .admit(options, last, self.shared.outcome.test_thread);
        let mut picked = options[0];
        if options.len() > 1 {
            self.shared.outcome.n_choices += 1;
            // A test that is written for one thread may rely on its tasks having run after some yields.
            if self.has_seen(Seen::MADE_PARALLEL) {
                self.run_stack.forgo_hold();
            }
            if let Some(thread) = yielding.filter(|thread| options.contains(thread)) {
                self.run_stack.note_yield(thread);
            }
            let is_spinning = self.n_quiet_steps >= u64::from(QUIET_STREAK_MAX);
            self.run_stack.count_step(self.top(last).site, is_spinning);
            if self.run_stack.spend_hold(self.clock.now_ns) {
                self.shared.outcome.end_of_hold = self.shared.outcome.n_decided;
            }

            options.clear();
            options.extend(self.run_stack.threads());
            let goes_on = yielding.is_none() && self.is_runnable(last);
            let top = options[options.len() - 1];
            if top != last && (yielding.is_some() || is_spinning) && self.is_runnable(last) {
                self.consider_long_wait(last);
            }
            picked = self.decide(Choice::Run, last, options, top, goes_on);
            if goes_on && picked != last {
                self.count_preemption(last);
            }
        }
        self.run_stack.run(picked);
        self.last = picked;
        picked
    }

    /// Decides among the runnable threads. By default, the last one goes on; if it cannot or has
    /// yielded, the next one in round-robin order does.
    fn pick_among(&mut self, options: &mut Vec<usize>) -> usize {
        if self.keeps_head_start(options) {
            return self.last;
        }
        self.ranks.has_yielded = self.yielding.is_some();
        if self.follows_policy() {
            return self.pick_from_stack(options);
        }
        let mut yielding = self.yielding.take();
        if options.len() == 1 {
            self.last = options[0];
            self.streak = 0;
            return self.last;
        }

        self.shared.outcome.n_choices += 1;
        let is_spinning =
            self.streak >= QUIET_STREAK_MAX && self.n_quiet_steps >= u64::from(QUIET_STREAK_MAX);
        self.shared.outcome.waits_actively |= is_spinning && self.top(self.last).is_user;
        if yielding.is_none() && (is_spinning || self.streak >= STREAK_MAX) {
            self.saw(Seen::PRUNED);
            yielding = Some(self.last);
        }
        // A yield is only a hint, so a thread may go on after it, though not for long.
        let may_stay = self.streak < QUIET_STREAK_MAX;
        if let Some(thread) = yielding {
            self.sampler.yields(thread);
            options.retain(|option| *option != thread || may_stay);
        }

        let last = self.last;
        let goes_on = options.contains(&last) && yielding != Some(last);
        let mut others = options
            .iter()
            .copied()
            .filter(|option| Some(*option) != yielding);
        let next = others
            .clone()
            .find(|option| *option > last)
            .or_else(|| others.next());
        let default = if goes_on {
            last
        } else {
            next.unwrap_or(options[0])
        };
        let walk = mix(self.shared.plan.seed, self.shared.outcome.n_choices) as usize;
        let walks = self.is_long() && walk.is_multiple_of(8);
        let default = if walks {
            options[walk / 8 % options.len()]
        } else {
            default
        };
        let is_costly = goes_on || yielding.is_some();
        let picked = self.decide(Choice::Run, last, options, default, is_costly);
        if is_costly && picked != default {
            self.count_preemption(last);
        }
        self.streak = if picked == last { self.streak + 1 } else { 0 };
        self.last = picked;
        picked
    }

    pub(super) fn count_preemption(&mut self, thread: usize) {
        let calls = self.threads[thread]
            .frames
            .chunk_by(|a, b| a.workspace_call == b.workspace_call);
        let path = calls.fold(0, |path, it| mix(path, it[0].workspace_call.into()));
        self.shared.outcome.n_preemptions += 1;
        self.shared.outcome.preempted_calls |= 1 << (path % u64::from(u128::BITS));
    }
}
