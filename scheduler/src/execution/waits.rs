//! The blocking and waking of threads, and the state in which none can run.

use super::Execution;
use super::threads::{State, Wait};
use crate::faults::FaultKind;
use crate::shared::{Certainty, Choice, EventKind, Seen, Stop};
use crate::subject::Subject;
use crate::sys;

/// The virtual time for which the test's thread may wait while timers keep firing, and the number
/// of timers after which that counts as a hang.
pub(crate) const WAIT_MAX_NS: u64 = 600 * 1_000_000_000;
const TIMERS_MAX: u32 = 1_000;
/// The virtual time beyond which a timer is taken never to fire: one day.
const NEVER_NS: u64 = 86_400 * 1_000_000_000;
/// The time for which the test's thread may wait under a patient plan.
pub(crate) const PATIENT_WAIT_MAX_NS: u64 = 2 * NEVER_NS;
/// The time that a paused clock may reach: a century. Tokio jumps to any deadline, and takes 30 years for "never".
const PAUSED_TIME_MAX_NS: u64 = 36_500 * NEVER_NS;
/// The number of times that a plan may double the patient wait, to nearly that.
pub(crate) const PATIENCE_SHIFT_MAX: u8 = 14;
/// The work during one wait of the test after which tokio's own paused clock may be running for ever.
const PAUSED_WAIT_WORK: u64 = 1_000_000;
/// The number of leaps in which a probe covers that time, and of the timers between two.
const N_LEAPS: u64 = 16;
const TIMERS_PER_LEAP: u64 = 50;
/// The number of steps that a wait for a timer counts as, because it takes about as long.
const TIMER_STEPS: u64 = 50;
/// The real time for which an execution waits for the world outside before it gives up, and before it
/// skips to a timer.
const OUTSIDE_WAIT_MS: u64 = 3_000;
const OUTSIDE_TIMER_WAIT_MS: u64 = 30_000;
const SOCKET_WAIT_MS: u64 = 250;
/// The number of attempts, for each thread that repeats a call, after which nothing else will happen.
const RETRIES_MAX: usize = 16;

/// The progress of the test's own thread.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Watchdog {
    /// The time at which the thread last ran the code under test.
    since_ns: u64,
    /// The number of timers that were waited for since then.
    n_timers: u32,
    /// The execution's work when that wait was first looked at.
    since_work: Option<u64>,
}

/// The leaps of the clock so far.
#[derive(Default)]
pub(super) struct Leaps {
    n_done: u64,
    /// The number of the execution's waits for a timer at the last one.
    n_idle_waits: u64,
}

impl Execution {
    pub(super) fn start_wait(&mut self, me: usize, wait: Wait, deadline_ns: Option<u64>) {
        // The harness only times its tests in order to name slow ones. Its timer would speed time up.
        let deadline_ns = deadline_ns.filter(|_| me > 0 || !self.is_pair());
        if deadline_ns.is_some() && self.is_under_test(me) {
            self.require_running_clock();
        }
        if deadline_ns.is_some() && self.shared.plan.watches_call && self.is_test_thread(me) {
            self.reset_watchdog();
        }
        let address = if let Wait::Futex(address) = wait {
            address
        } else {
            0
        };
        if let Some(event_idx) = self.record(me, EventKind::Blocks, address as u64) {
            self.shared.events[event_idx].has_deadline = deadline_ns.is_some();
        }
        self.n_waits += 1;
        self.blocks_on(me, &wait, deadline_ns);
        if self.is_traced {
            self.trace_block(me, &wait);
        }
        self.threads[me].has_timed_out = false;
        if !self.top(me).touches {
            self.threads[me].branch_polls.end_poll();
        }
        let order = self.n_waits;
        self.set_state(
            me,
            State::Blocked {
                wait,
                deadline_ns,
                order,
            },
        );
    }

    /// Returns `false` if the wait timed out.
    pub(super) fn end_wait(&mut self, me: usize) -> bool {
        let has_timed_out = self.threads[me].has_timed_out;
        self.record(
            me,
            if has_timed_out {
                EventKind::TimesOut
            } else {
                EventKind::Resumes
            },
            0,
        );
        if self.top(me).is_user {
            self.note_progress(me);
        }
        !has_timed_out
    }

    /// Notes that a thread runs the code under test. Only the test's own function counts, and not a
    /// task that shares its thread.
    pub(super) fn note_progress(&mut self, me: usize) {
        let is_test = self.is_test_thread(me) && self.top(me).task == 0;
        let is_progress = match (self.shared.plan.watches_call, self.shared.subject) {
            (false, _) => is_test,
            (true, Subject::Program) => self.program_goes_on(me),
            (true, _) => is_test && self.runs_only_test_code(me),
        };
        if is_progress {
            self.reset_watchdog();
        }
    }

    pub(super) fn reset_watchdog(&mut self) {
        self.shared.outcome.has_gone_on_after_leap = self.leaps.n_done > 0;
        self.restart_wait();
    }

    fn restart_wait(&mut self) {
        let longest_ns = &mut self.shared.outcome.longest_wait_ns;
        *longest_ns = (*longest_ns).max(self.clock.now_ns - self.watchdog.since_ns);
        self.watchdog = Watchdog {
            since_ns: self.clock.now_ns,
            ..Watchdog::default()
        };
    }

    /// Cuts a long wait of a test whose clock tokio keeps, so that no timer shows here.
    #[cold]
    pub(super) fn cut_paused_wait(&mut self, me: usize) {
        let outcome = &self.shared.outcome;
        // An execution that is cut never cleans up in another program.
        if self.shared.plan.doubts_end
            && outcome.has_paused_runtime
            && !self.has_seen(Seen::PROCESS)
        {
            let work = outcome.total_work();
            if work > *self.watchdog.since_work.get_or_insert(work) + PAUSED_WAIT_WORK {
                self.cut_on_doubt(me);
            }
        }
    }

    /// Notes the call in which the test has waited for most of the time, while timers have kept other threads busy.
    #[cold]
    pub(super) fn note_open_wait(&mut self) {
        let test = self.shared.outcome.test_thread;
        let state = self.threads.get(test).map(|thread| &thread.state);
        // The thread of an async test waits in its runtime, whatever the test awaits.
        if let Some(State::Blocked {
            deadline_ns: None, ..
        }) = state
            && self.watchdog.since_ns < self.clock.now_ns / 2
            && self.has_seen(Seen::TIME)
            && !self.has_seen(Seen::RUNTIME)
        {
            self.shared.outcome.open_wait = self.call_from_workspace(test).unwrap_or(0);
        }
    }

    pub(super) fn wake(&mut self, thread: usize) {
        self.unblock(thread);
        self.threads[thread].is_eager = !self.top(thread).has_user;
        self.set_state(thread, State::Runnable);
    }

    /// Ends a thread, and wakes those that join it.
    pub(super) fn finish(&mut self, me: usize) {
        self.record(me, EventKind::Ends, 0);
        self.set_state(me, State::Finished);
        self.shared.outcome.n_running -= 1;
        self.note_ended_thread(me);
        for joiner in self.waiters(|wait| matches!(wait, Wait::Thread(thread) if *thread == me)) {
            self.wake(joiner);
        }
    }

    /// Returns the threads that have ended.
    pub(crate) fn ended_threads(&self) -> impl Iterator<Item = usize> {
        (0..self.threads.len())
            .filter(|thread| matches!(self.threads[*thread].state, State::Finished))
    }

    /// Wakes at most `n` waiters of a futex, and returns their number. The kernel promises no order
    /// (`FUTEX_WAKE` in futex(2)), so the choice among waiters in the code under test is a decision.
    pub(crate) fn wake_futex(&mut self, me: usize, address: usize, n: usize) -> usize {
        self.trace_wake(me, address);
        let mut waiters =
            self.waiters(|wait| matches!(wait, Wait::Futex(known) if *known == address));
        if n == 1 && waiters.len() > 1 && waiters.iter().all(|waiter| self.top(*waiter).has_user) {
            waiters = vec![self.decide(Choice::Wake, me, &waiters, waiters[0], false)];
        }
        waiters.truncate(n);
        // The atomics of a `Barrier` or a `Condvar` are in precompiled code.
        if waiters.iter().any(|waiter| self.is_in_user_code(*waiter)) {
            self.saw(Seen::SHARING);
        }
        for waiter in &waiters {
            self.wake(*waiter);
        }
        waiters.len()
    }

    /// Returns the threads with a matching wait, the longest waiting first.
    pub(super) fn waiters(&self, matches: impl Fn(&Wait) -> bool) -> Vec<usize> {
        let waiting = self
            .threads
            .iter()
            .enumerate()
            .filter_map(|(index, thread)| match &thread.state {
                State::Blocked { wait, order, .. } if matches(wait) => Some((*order, index)),
                _ => None,
            });
        let mut waiting: Vec<(u64, usize)> = waiting.collect();
        waiting.sort_unstable();
        waiting.into_iter().map(|(_, index)| index).collect()
    }

    /// Ends a thread's sleep or its wait for descriptors, as a signal does.
    pub(crate) fn interrupt(&mut self, thread: usize, signal: sys::Signal) {
        if matches!(
            self.threads[thread].state,
            State::Blocked {
                wait: Wait::Descriptors(_) | Wait::Time,
                ..
            }
        ) {
            self.threads[thread].signal = Some(signal);
            self.wake(thread);
        }
    }

    pub(crate) fn take_interruption(&mut self, me: usize) -> Option<sys::Signal> {
        self.threads[me].signal.take()
    }

    /// Wakes the threads that wait for the others to settle. Returns `true` if there are any.
    pub(super) fn wake_settled(&mut self) -> bool {
        if self.settles_since.take().is_none() {
            return false;
        }
        self.shared.outcome.usage.n_idle_waits += 1;
        for waiter in self.waiters(|wait| matches!(wait, Wait::Others)) {
            self.wake(waiter);
        }
        true
    }

    /// Wakes the threads whose descriptors are ready.
    pub(super) fn wake_readers(&mut self) {
        for thread in 0..self.threads.len() {
            if let State::Blocked {
                wait: Wait::Descriptors(descriptors),
                ..
            } = &mut self.threads[thread].state
                && sys::poll(descriptors, 0) > 0
            {
                self.wake(thread);
            }
        }
    }

    /// Waits until a thread may be able to run again. Ends the process if none ever will.
    pub(super) fn idle(&mut self) {
        if self.wake_settled() {
            return;
        }
        if self.window.only_ticks {
            self.stop(Stop::Ticks);
        }
        let sleeps_beside_child = self.sleeps_beside_child();
        self.shared.outcome.sleeps_beside_child |= sleeps_beside_child;
        let outruns_child = sleeps_beside_child && self.shared.plan.has_slow_children;
        if !outruns_child {
            self.settle_children();
        }
        let is_sending = self.settle_network();
        // A peer may answer and hang up between the two looks. In this order, its answer is seen.
        let has_peers = !outruns_child && self.has_real_time_peers();
        if self.has_ready_descriptor() {
            return;
        }
        let is_open = has_peers || self.has_seen(Seen::FOREIGN_THREAD);
        let is_futile = !is_open && self.count_futile_retry();

        let now_ns = self.clock.now_ns;
        let latest_ns = match self.shared.outcome.is_clock_paused {
            true => 2 * PAUSED_TIME_MAX_NS,
            false => now_ns.saturating_add(NEVER_NS),
        };
        let deadline_ns = (self.next_deadline_ns()).filter(|it| !is_futile && *it <= latest_ns);
        // Tokio's paused clock waits for a blocking task, even one that is blocked, and for nothing outside.
        if self.next_deadline_ns().is_some()
            && (deadline_ns.is_none() || is_open || self.awaits_blocking_task())
        {
            self.require_running_clock();
        }
        if self.coordinator.is_running
            && self.direct_at_rest(deadline_ns.is_some() || is_open || is_sending)
        {
            return;
        }
        let is_stalled = self.is_stalled();
        if self.shared.plan.leaps && self.leap_if_due(is_stalled) {
            return;
        }

        let cycle = self.shared.outcome.cycle;
        if cycle != Certainty::None && (deadline_ns.is_some() || is_open) {
            self.idles_beside_cycle();
        }

        let pause_ns = deadline_ns
            .filter(|_| !is_stalled)
            .map(|deadline_ns| deadline_ns.saturating_sub(now_ns));
        if self.injects(FaultKind::Cancel) && !is_sending && self.ends_drain(pause_ns, is_open) {
            return;
        }

        if pause_ns.is_none() && !is_open && !is_sending {
            self.end_at_rest(is_stalled);
        }

        let until_ms = deadline_ns.map_or(u64::MAX, |deadline_ns| {
            deadline_ns.saturating_sub(now_ns).div_ceil(1_000_000)
        });
        let may_receive =
            deadline_ns.is_none() && cycle < Certainty::Likely && self.outside.may_receive();
        let limit_ms = if has_peers && deadline_ns.is_some() {
            OUTSIDE_TIMER_WAIT_MS
        } else if is_open {
            OUTSIDE_WAIT_MS
        } else if is_sending || may_receive {
            SOCKET_WAIT_MS
        } else {
            0
        };
        if limit_ms > 0
            && let Some(quiet_ns) = self.wait_outside(until_ms.min(limit_ms))
        {
            if has_peers && quiet_ns > 0 && self.uses_extended_emulation() {
                self.sleep_until(now_ns + quiet_ns);
                self.catch_up();
            }
            return;
        }
        match deadline_ns.filter(|_| !is_stalled) {
            Some(deadline_ns) => {
                self.watchdog.n_timers += 1;
                self.shared.outcome.usage.n_idle_waits += 1;
                self.shared.outcome.n_steps += TIMER_STEPS;
                self.n_timer_steps += TIMER_STEPS;
                self.sleep_until(deadline_ns);
            }
            None if is_open => self.stop(Stop::WaitsOutside),
            None if is_stalled && self.shared.plan.watches_call => self.stop(Stop::Ticks),
            None if is_stalled => self.stop(Stop::OnlyTimers),
            None => self.stop(Stop::Deadlock),
        }
    }

    /// Moves the clock on by a part of the patient wait, and returns `true` if it has. One wait may follow another.
    fn leap_if_due(&mut self, is_stalled: bool) -> bool {
        let (plan, outcome) = (&self.shared.plan, &self.shared.outcome);
        let n_idle_waits = outcome.usage.n_idle_waits;
        let is_due = match self.leaps.n_done {
            0 => is_stalled || (1..2 * outcome.n_steps).contains(&plan.steps_max),
            N_LEAPS => false,
            _ => n_idle_waits >= self.leaps.n_idle_waits + TIMERS_PER_LEAP,
        };
        if is_due {
            let n_done = self.leaps.n_done + 1;
            self.leaps = Leaps {
                n_done,
                n_idle_waits,
            };
            self.sleep_until(self.clock.now_ns + self.patient_wait_ns() / N_LEAPS);
            self.restart_wait();
        }
        is_due
    }

    fn patient_wait_ns(&self) -> u64 {
        PATIENT_WAIT_MAX_NS << self.shared.plan.patience_shift
    }

    /// Returns `true` if the test has waited for so long, while timers fired, that it counts as hanging.
    fn is_stalled(&self) -> bool {
        let waited_ns = self.clock.now_ns - self.watchdog.since_ns;
        let longest_ns = match self.shared.outcome.is_clock_paused {
            true => PAUSED_TIME_MAX_NS,
            false => 7 * NEVER_NS,
        };
        let limit_ns = match self.shared.plan.is_patient {
            true => self.patient_wait_ns(),
            false => WAIT_MAX_NS,
        };
        (self.watchdog.n_timers >= TIMERS_MAX && waited_ns >= limit_ns)
            || waited_ns > longest_ns
            || (self.shared.plan.hang_after_ns).is_some_and(|limit_ns| waited_ns > limit_ns)
    }

    /// Returns `true` if threads have long repeated a call that no other thread can make succeed.
    fn count_futile_retry(&mut self) -> bool {
        if self.is_only_retrying() {
            self.outside.n_futile_retries += 1;
        } else {
            self.outside.n_futile_retries = 0;
        }
        self.outside.n_futile_retries > RETRIES_MAX * self.outside.retrying.len()
    }
}
