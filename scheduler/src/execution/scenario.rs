//! The direction of a scenario. Whenever the threads have come to rest, the next group of calls starts, or
//! the execution ends with a call that waits. None of this is a step or an event of the test.
//!
//! Replay tokens depend on every number here.

use super::threads::{Pause, QUIET_STREAK_MAX, State, Wait};
use super::waits::WAIT_MAX_NS;
use super::{Execution, switch, with};
use crate::failure_text::PANIC_CODE;
use crate::script::{CALLS_MAX, Event, OperationId, Scenario, Start, THREAD_NAMES};
use crate::shared::{Seen, Stop};
use crate::sys;

/// The number of timers that may fire while no call begins or ends, and the same in an execution with the long timeout.
const TIMERS_MAX: u32 = 24;
const LONG_TIMEOUT_TIMERS: u32 = 2_000;
/// The same for steps. A yield and a step that changes nothing count as several.
const STEPS_MAX: u32 = 20_000;
const LONG_TIMEOUT_STEPS: u32 = 400_000;
const YIELD_STEPS: u32 = 64;
const QUIET_STEPS: u32 = 8;

/// The number of timers of background threads that fire before an invariant, and before the handles are
/// dropped at the end. They must be due within this time.
const N_TIMERS_BEFORE_INVARIANT: u32 = 40;
const N_TIMERS_BEFORE_END: u32 = 3;
const BACKGROUND_NS: u64 = 10_000_000_000;

/// The progress of the scenario.
#[derive(Default)]
pub(super) struct Coordinator {
    /// `true` while the test's own thread waits for the calls.
    pub(super) is_running: bool,
    /// The number of calls that may start.
    n_released: usize,
    /// For each of the scenario's threads, its call if that has not had a step yet.
    fresh_calls: [Option<usize>; THREAD_NAMES.len()],
    retried: Option<usize>,
    lull: Lull,
}

/// The time since a call last began or ended.
#[derive(Clone, Copy, Default)]
struct Lull {
    since_ns: u64,
    n_timers: u32,
    n_steps: u32,
}

/// Records an event of a call. A beginning first waits for its turn.
pub(crate) fn add_call_event(call_idx: usize, code: u8, result: &[u8]) {
    let Some(&event) = Event::ALL.get(usize::from(code)) else {
        with(|execution, _| execution.unsupported("a newer interlock-scenarios"));
        return;
    };
    if event == Event::Begins
        && with(|execution, _| call_idx >= execution.coordinator.n_released) == Some(true)
    {
        await_release(call_idx);
    }
    with(|execution, me| execution.add_call_event(me, call_idx, event, result));
}

/// Blocks the test's thread while the calls run. Returns the call to make again, if there is one.
pub(crate) fn run_scenario() -> Option<usize> {
    with(|execution, _| {
        execution.coordinator.is_running = true;
        execution.shared.faults.is_paused = false;
        // The first calls race with whatever the constructor has started.
        if execution.coordinator.n_released == 0 {
            execution.advance();
        }
    });
    if with(|execution, _| execution.coordinator.is_running)? {
        await_release(CALLS_MAX);
    }
    with(|execution, _| execution.coordinator.retried.take())?
}

fn await_release(call_idx: usize) {
    with(|execution, me| {
        execution.set_state(
            me,
            State::Blocked {
                wait: Wait::Call(call_idx),
                deadline_ns: None,
                order: 0,
            },
        )
    });
    switch(Pause::Blocks);
}

impl Execution {
    /// Passes a list on to the search, and returns the scenario to run.
    pub(crate) fn open_scenario(&mut self, list: &[u8]) -> Scenario {
        if self.has_seen(Seen::SCENARIOS) {
            self.unsupported("a second `run` of scenarios");
        }
        if self.shared.list.write(list).is_none() {
            self.unsupported("so long a list of operations");
        }
        self.saw(Seen::SCENARIOS);
        // A constructor cannot return an error.
        self.shared.faults.is_paused = self.shared.plan.faults.is_tolerated;
        self.shared.plan.scenario.calls
    }

    /// Returns the position of a thread among the scenario's.
    pub(super) fn scenario_thread(&self, me: usize) -> Option<usize> {
        self.shared
            .scenario
            .threads
            .iter()
            .position(|thread| me > 0 && *thread == me)
    }

    /// Moves the beginning of a call to its first step, since it has shared nothing before.
    #[cold]
    pub(super) fn note_step_of_call(&mut self, me: usize) {
        if let Some(call_idx) = self.take_fresh_call(me) {
            self.shared
                .scenario
                .history
                .add(call_idx, Event::Begins, &[]);
        }
    }

    /// Follows a step. Threads that only keep running never come to rest.
    #[cold]
    pub(super) fn direct_at_step(&mut self, me: usize, pause: Pause) {
        if pause != Pause::Step {
            self.take_fresh_call(me);
        }
        self.coordinator.lull.n_steps += match pause {
            Pause::Yields => YIELD_STEPS,
            _ if self.n_quiet_steps > u64::from(QUIET_STREAK_MAX) => QUIET_STEPS,
            _ => 1,
        };
        let n_steps = self.coordinator.lull.n_steps;
        if n_steps >= STEPS_MAX
            && (n_steps >= LONG_TIMEOUT_STEPS || self.have_calls_ended() || self.times_out())
        {
            self.advance();
        }
    }

    /// Acts on a moment at which no thread can run. Returns `true` if that may have changed.
    pub(super) fn direct_at_rest(&mut self, may_be_woken: bool) -> bool {
        if may_be_woken && self.have_calls_ended() && self.awaits_background_timer() {
            self.coordinator.lull.n_timers += 1;
            return false;
        }
        if may_be_woken && !self.have_calls_ended() && self.next_start() != Start::AtPause {
            self.shared.scenario.history.has_slept = true;
            self.coordinator.lull.n_timers += 1;
            let Lull {
                since_ns, n_timers, ..
            } = self.coordinator.lull;
            let is_certain =
                n_timers > LONG_TIMEOUT_TIMERS || self.clock.now_ns - since_ns >= WAIT_MAX_NS;
            if n_timers <= TIMERS_MAX || !(is_certain || self.times_out()) {
                return false;
            }
        }
        self.advance();
        true
    }

    fn add_call_event(&mut self, me: usize, call_idx: usize, event: Event, result: &[u8]) {
        let thread = usize::from(self.shared.plan.scenario.calls.calls()[call_idx].thread);
        self.shared.scenario.threads[thread] = me;
        self.shared.scenario.history.add(call_idx, event, result);
        match event {
            Event::UsesKey | Event::UsesValue | Event::Keeps => {}
            Event::Panics => sys::exit(PANIC_CODE),
            Event::Begins | Event::Returns | Event::IsCancelled | Event::IsSkipped => {
                self.coordinator.fresh_calls[thread] = (event == Event::Begins).then_some(call_idx);
                self.begin_lull();
            }
        }
    }

    /// Starts the next group, or else ends the scenario.
    fn advance(&mut self) {
        self.begin_lull();
        let n_released = self.coordinator.n_released;
        let mut next = self
            .shared
            .plan
            .scenario
            .calls
            .groups()
            .find(|group| group.start == n_released);
        if !self.have_calls_ended() && self.next_start() == Start::Then {
            next = None;
            self.coordinator.retried = self.shared.plan.scenario.retried.take();
            if self.coordinator.retried.is_none() {
                self.stop(Stop::Deadlock);
            }
        }
        match &next {
            Some(group) => self.coordinator.n_released = group.end,
            None => self.coordinator.is_running = false,
        }
        let released = next.unwrap_or(CALLS_MAX..CALLS_MAX + 1);
        for thread in self.waiters(|wait| matches!(wait, Wait::Call(at) if released.contains(at))) {
            self.wake(thread);
        }
    }

    fn awaits_background_timer(&self) -> bool {
        let rest = &self.shared.plan.scenario.calls.calls()[self.coordinator.n_released..];
        let n_timers = match rest.first() {
            Some(next) if next.operation == OperationId::INVARIANT => N_TIMERS_BEFORE_INVARIANT,
            _ if rest
                .iter()
                .all(|call| call.operation == OperationId::DROP_HANDLE) =>
            {
                N_TIMERS_BEFORE_END
            }
            _ => 0,
        };
        let lull = self.coordinator.lull;
        lull.n_timers < n_timers
            && self
                .next_deadline_ns()
                .is_some_and(|it| it <= lull.since_ns + BACKGROUND_NS)
    }

    fn take_fresh_call(&mut self, me: usize) -> Option<usize> {
        let thread = self.scenario_thread(me)?;
        self.coordinator.fresh_calls[thread].take()
    }

    fn begin_lull(&mut self) {
        self.coordinator.lull = Lull {
            since_ns: self.clock.now_ns,
            ..Lull::default()
        };
        self.reset_watchdog();
    }

    fn times_out(&mut self) -> bool {
        self.shared.scenario.timed_out_early = !self.shared.plan.scenario.has_long_timeout;
        self.shared.scenario.timed_out_early
    }

    fn have_calls_ended(&self) -> bool {
        self.shared
            .scenario
            .history
            .has_ended(self.coordinator.n_released)
    }

    fn next_start(&self) -> Start {
        let calls = self.shared.plan.scenario.calls.calls();
        calls
            .get(self.coordinator.n_released)
            .map_or(Start::Then, |call| call.start)
    }
}
