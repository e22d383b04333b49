//! The drain after a cancel, and the limits of a drain and of a hold.
//!
//! A test usually panics when it is told of a cancel, and the drop of its runtime would then hide the
//! tasks that are stuck. So that drop first blocks on a future, which a further thread wakes once the
//! tasks have come to rest.

use crate::cancel::{Control, Drain, Phase, TaskState};
use crate::class::{Owner, Role};
use crate::execution::{Execution, Wait, block, with};
use crate::shared::{FRAMES_MAX, Stop};
use crate::source::Source;
use crate::sys;

/// The numbers of steps of a drain, and of a long one. A wait for a timer counts as 50.
const DRAIN_STEPS: u64 = 5_000;
const LONG_DRAIN_STEPS: u64 = 150_000;
/// The longest pause that a hold waits through while time passes at its real pace.
const REAL_PAUSE_NS: u64 = 200_000_000;

/// Blocks the calling thread until the drain has ended.
pub(crate) fn wait_for_drain() {
    with(|execution, me| execution.cancel_log().drain_thread = me);
    while with(|execution, _| execution.is_draining()) == Some(true) {
        block(Wait::Time, None);
    }
}

impl Execution {
    /// Returns `true` if the tasks should run on before their runtime is dropped.
    pub(crate) fn begins_drain(&mut self, me: usize) -> bool {
        let control = self.shared.plan.faults.control;
        let log = &self.shared.faults.cancel;
        let is_needed = (log.phase == Phase::Cancelled || control == Control::Uncancelled)
            && log.drain == Drain::NotBegun
            && log.tasks.iter().any(|task| task.state == TaskState::Alive);
        if !is_needed || me != self.shared.outcome.test_thread || !self.is_called_by_test() {
            return false;
        }
        let n_steps = if control == Control::LongDrain {
            LONG_DRAIN_STEPS
        } else {
            DRAIN_STEPS
        };
        self.note_progress(me);
        self.cancel_log().drain = Drain::Running;
        self.cancel_log().last_step = self.shared.outcome.n_steps + n_steps;
        true
    }

    /// Returns `true` if the drain should see a task that the test's function aborts while it unwinds, as
    /// the drop of a `JoinSet` does.
    pub(crate) fn may_outlive_test(&mut self, me: usize, header: usize) -> bool {
        let is_test = me == self.shared.outcome.test_thread && self.top(me).task == 0;
        let log = self.cancel_log();
        is_test
            && (log.phase, log.drain) == (Phase::Cancelled, Drain::NotBegun)
            && log
                .task_at(header)
                .is_some_and(|task| task.is_spawned_by_test)
    }

    /// Returns `true` if test code is the caller, outside any runtime, where `block_on` is allowed. The
    /// real stack is read, because a panic leaves stale frames.
    fn is_called_by_test(&self) -> bool {
        let mut calls = [0; FRAMES_MAX];
        let n_calls = sys::backtrace(&mut calls);
        let mut classes = calls[..n_calls]
            .iter()
            .map(|call| self.symbols.class(*call));
        n_calls < FRAMES_MAX
            && classes.clone().all(|class| class.role != Role::Manages)
            && classes
                .find(|class| class.owner == Owner::User)
                .is_some_and(|class| class.source.under(&self.shared.plan.faults) == Source::Test)
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.shared.faults.cancel.drain == Drain::Running
    }

    /// Cuts a hold or a drain that has used its steps. No hold lasts into a pause of the faults.
    #[cold]
    pub(in crate::execution) fn limit_cancel(&mut self) {
        if self.shared.faults.is_paused {
            let log = self.cancel_log();
            log.end_hold(log.target.scope.address, Phase::Missed);
        }
        if (1..self.shared.outcome.n_steps).contains(&self.cancel_log().last_step) {
            self.cut_cancel();
        }
    }

    /// Follows a moment at which no thread can run, for `pause_ns` or for ever. `is_open` says that
    /// something runs in real time. Returns `true` if that ends the drain.
    pub(in crate::execution) fn ends_drain(
        &mut self,
        pause_ns: Option<u64>,
        is_open: bool,
    ) -> bool {
        let was_draining = self.is_draining();
        let is_long_hold = self.cancel_log().phase == Phase::Held
            && pause_ns.is_none_or(|pause_ns| pause_ns > REAL_PAUSE_NS);
        if is_open && (was_draining || is_long_hold) {
            self.cut_cancel();
        } else if was_draining && pause_ns.is_none() {
            self.end_drain(Drain::Complete);
        }
        was_draining && !self.is_draining()
    }

    fn cut_cancel(&mut self) {
        if !self.is_draining() {
            self.shared.outcome.is_cut = true;
            self.stop(Stop::Steps);
        }
        self.end_drain(Drain::Truncated);
    }

    fn end_drain(&mut self, end: Drain) {
        let log = self.cancel_log();
        log.drain = end;
        log.last_step = 0;
        if let thread @ 1.. = log.drain_thread {
            self.wake(thread);
        }
    }
}
