//! The fault `cancel`: a future is dropped at an await.
//!
//! The scheduler invents no event for that. It *holds the future back*: it skips its polls until the
//! real timeout elapses, another branch of the `select!` wins, or `abort` is called. So the clock and
//! the owner's state are those of a real cancel. Only a task that the test has spawned is aborted by the
//! scheduler itself, when it is next woken.

mod awaits;
mod drain;

pub(super) use awaits::Await;
pub(crate) use drain::wait_for_drain;

use super::Execution;
use crate::cancel::{CancelLog, Control, Phase, Position, Scope, ScopePoll, Task, TaskState};
use crate::class::Role;
use crate::faults::Operation;
use crate::shared::Actor;
use crate::source::Source;

/// The number of steps for which a future is held back. A wait for a timer counts as 50.
const HOLD_STEPS: u64 = 50_000;

impl Execution {
    fn cancel_log(&mut self) -> &mut CancelLog {
        &mut self.shared.faults.cancel
    }

    fn source_of(&self, call: usize) -> Source {
        self.symbols
            .class(call)
            .source
            .under(&self.shared.plan.faults)
    }

    pub(crate) fn add_task(&mut self, me: usize, header: usize) {
        // The address may have been that of an earlier task.
        if let Some(earlier) = self.cancel_log().task_at(header) {
            earlier.header = 0;
        }
        if self.is_within(me, Role::SpawnsBlockingTask) {
            return;
        }
        let stack = self.call_stack(me);
        let spawn = stack.first().copied().unwrap_or(0);
        let is_spawned_by_test =
            self.source_of(spawn) == Source::Test && self.entry_of(&stack).is_none();
        self.cancel_log().tasks.push(Task {
            header,
            number: 0,
            spawn,
            is_spawned_by_test,
            is_aborted: false,
            state: TaskState::Alive,
            position: Position::default(),
        });
    }

    pub(crate) fn note_abort(&mut self, me: usize, header: usize) {
        let is_internal = self.position_of(&self.call_stack(me)).is_in_tested_code;
        let log = self.cancel_log();
        if let Some(task) = log.task_at(header) {
            task.is_aborted = true;
        }
        if log.held_at(header).is_some() {
            log.target.is_internal = is_internal;
            log.end_hold(header, Phase::Cancelled);
        }
    }

    /// Follows the entry of a function that has a frame.
    #[cold]
    pub(super) fn follow_entry(&mut self, me: usize, role: Role) {
        match role {
            Role::EndsTask => self.threads[me].operation.completes_task = true,
            Role::Elapses => self.note_elapsed(me),
            _ => {}
        }
    }

    /// Notes that tokio has completed a task, for whatever reason.
    #[cold]
    pub(super) fn note_completion(&mut self, me: usize, header: usize) {
        self.threads[me].operation.completes_task = false;
        let log = self.cancel_log();
        log.end_hold(header, Phase::Missed);
        if let Some(task) = log.task_at(header)
            && task.state == TaskState::Alive
        {
            task.state = TaskState::Dropped;
        }
    }

    /// Begins the poll of a task. Returns `true` if it is skipped.
    pub(crate) fn skips_task(&mut self, me: usize, header: usize) -> bool {
        let number = self.top(me).task;
        let Some(task) = self.cancel_log().task_at(header).filter(|_| number > 0) else {
            return false;
        };
        task.number = number;
        let operation = if task.is_spawned_by_test {
            Operation::Call
        } else {
            Operation::Abort
        };
        self.skips_poll(
            me,
            Scope {
                operation,
                address: header,
                branch: 0,
            },
        )
    }

    /// Ends the poll of a task, skipped or not. Returns `true` if the task is to be aborted.
    pub(crate) fn end_task_poll(&mut self, me: usize, header: usize, is_pending: bool) -> bool {
        let log = self.cancel_log();
        if log
            .held_at(header)
            .is_some_and(|scope| scope.operation == Operation::Call)
        {
            log.end_hold(header, Phase::Cancelled);
            return true;
        }
        if !is_pending && let Some(task) = log.task_at(header) {
            task.state = TaskState::Ended;
        }
        self.end_poll(me, is_pending);
        false
    }

    /// Begins the poll of the future in a `timeout`. Returns `true` if it is skipped.
    pub(crate) fn skips_timeout(&mut self, me: usize, address: usize) -> bool {
        self.skips_poll(
            me,
            Scope {
                operation: Operation::Timeout,
                address,
                branch: 0,
            },
        )
    }

    /// Lets go of the task's held `timeout`, which may have been dropped to make room for a new one.
    pub(crate) fn note_new_timeout(&mut self, me: usize) {
        if let Some(held) = self.held_timeout(me) {
            self.cancel_log()
                .end_hold(held.scope.address, Phase::Missed);
        }
    }

    /// Notes that the `timeout` which is being polled has elapsed.
    fn note_elapsed(&mut self, me: usize) {
        if let Some(held) = self.held_timeout(me)
            && self.timeout_frame(me) == Some(held.stack)
        {
            self.cancel_log()
                .end_hold(held.scope.address, Phase::Cancelled);
        }
    }

    fn held_timeout(&self, me: usize) -> Option<ScopePoll> {
        let CancelLog { phase, target, .. } = self.shared.faults.cancel;
        let is_held = phase == Phase::Held && target.scope.operation == Operation::Timeout;
        (is_held && Actor::of(target.thread, target.task) == self.actor(me)).then_some(target)
    }

    /// Returns the stack pointer of the innermost poll of a `timeout`.
    fn timeout_frame(&self, me: usize) -> Option<usize> {
        let mut frames = self.threads[me].frames.iter();
        Some(
            frames
                .rfind(|frame| frame.role == Role::PollsTimeout)?
                .stack,
        )
    }

    /// Begins the poll of a branch of `select!`. Returns `true` if it is skipped.
    pub(crate) fn skips_branch(
        &mut self,
        me: usize,
        address: usize,
        branch: u32,
        is_biased: bool,
    ) -> bool {
        // Code may rely on it that no later branch of a biased `select!` overtakes an earlier one.
        let held = self.cancel_log().held_at(address);
        if is_biased && held.is_some_and(|held| held.branch < branch) {
            return true;
        }
        self.skips_poll(
            me,
            Scope {
                operation: Operation::Select,
                address,
                branch,
            },
        )
    }

    fn skips_poll(&mut self, me: usize, scope: Scope) -> bool {
        // Patched code does not show where a future keeps its waker.
        self.restore_hooks();
        let stack = self.polling_frame(me);
        let log = self.cancel_log();
        log.n_polls += 1;
        if log.held_at(scope.address) == Some(scope) {
            log.target.stack = stack;
            return true;
        }
        if log.phase == Phase::Held && log.target.stack == stack {
            // Another `timeout` has the frame now.
            log.target.stack = 0;
        }
        if log.phase != Phase::NotInjected {
            return false;
        }

        let number = log.n_polls;
        let owner = self.calls_in_task(me, None).next().unwrap_or(0);
        let poll = ScopePoll {
            scope,
            number,
            thread: me,
            task: self.top(me).task,
            stack,
            n_outer_calls: self.calls_in_task(me, Some(owner)).count(),
            is_internal: self.source_of(owner) == Source::Tested,
            entry: None,
            has_other_steps: false,
        };
        if self.shared.plan.faults.control == Control::Before(number) {
            self.hold(poll);
            return true;
        }
        self.forget_polls(me, stack);
        self.cancel_log().polls.push(poll);
        false
    }

    /// Ends the poll of a scope that was not skipped.
    pub(crate) fn end_poll(&mut self, me: usize, is_pending: bool) {
        let stack = self.polling_frame(me);
        let log = self.cancel_log();
        if log.phase == Phase::Injected && (log.target.thread, log.target.stack) == (me, stack) {
            let mut polls = log.polls.iter().copied();
            match polls.find(|poll| poll.number == log.target.number) {
                Some(poll) if is_pending => self.hold(poll),
                _ => log.phase = Phase::Missed,
            }
        }
        self.forget_polls(me, stack);
    }

    fn hold(&mut self, poll: ScopePoll) {
        let log = &mut self.shared.faults.cancel;
        log.phase = Phase::Held;
        log.target = poll;
        log.last_step = self.shared.outcome.n_steps + HOLD_STEPS;
    }

    /// Forgets a thread's polls at or below `stack`, which have returned or unwound.
    fn forget_polls(&mut self, me: usize, stack: usize) {
        self.cancel_log()
            .polls
            .retain(|poll| poll.thread != me || poll.stack > stack);
    }

    fn polling_frame(&self, me: usize) -> usize {
        let mut frames = self.threads[me].frames.iter();
        frames
            .rfind(|frame| !frame.is_implied())
            .map_or(0, |frame| frame.stack)
    }
}
