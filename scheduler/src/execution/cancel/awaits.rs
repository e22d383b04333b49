//! The fault points of a cancel: one for each await, and for each scope around it.

use crate::cancel::{Drain, Phase, Position, ScopePoll};
use crate::class::Role;
use crate::execution::Execution;
use crate::faults::{Operation, Point, Stack};
use crate::random::mix;
use crate::source::Source;

/// The sign by which an await is seen.
#[derive(Clone, Copy, Debug)]
pub(in crate::execution) enum Await {
    /// An operation of tokio begins. It returns `Pending` at once if the task's budget is spent, even if
    /// it is ready: <https://docs.rs/tokio/1/tokio/task/coop/>.
    Begins,
    /// A future keeps its waker. It may be served before it is dropped.
    Waits,
}

impl Execution {
    /// Visits the points of an await. Returns `true` if a fault is injected.
    #[cold]
    pub(in crate::execution) fn reach_await(
        &mut self,
        me: usize,
        caller: Option<usize>,
        sign: Await,
    ) -> bool {
        if !self.top(me).touches || self.polls_deadline(me) {
            return false;
        }
        let (stack, n_calls) = self.follow_position(me, caller);
        let log = self.cancel_log();
        if log.phase != Phase::NotInjected || log.drain != Drain::NotBegun {
            return false;
        }
        for poll_idx in (0..log.polls.len()).rev() {
            let poll = self.cancel_log().polls[poll_idx];
            let Some(inner) = self.inner_calls(me, &poll, &stack, n_calls) else {
                continue;
            };
            // To hold a timer back only delays it.
            let is_timer = inner.is_empty() && self.is_within(me, Role::Sleeps);
            if is_timer || !(poll.is_internal || self.entry_of(inner).is_some()) {
                continue;
            }
            let spawn = match poll.scope.operation {
                Operation::Abort | Operation::Call => self
                    .cancel_log()
                    .task_at(poll.scope.address)
                    .map_or(0, |task| task.spawn),
                _ => 0,
            };
            let point = Point {
                salt: mix(mix(spawn as u64, inner.len() as u64), sign as u64),
                detail: spawn as u64,
                ..Point::new(poll.scope.operation, stack)
            };
            if self.fault_point(me, &point).is_some() {
                self.cancel_log().phase = Phase::Injected;
                self.cancel_log().target = poll;
                return true;
            }
        }
        false
    }

    /// Returns `true` in the poll of a `timeout`'s own timer, which follows that of its future.
    fn polls_deadline(&self, me: usize) -> bool {
        let polls = &self.shared.faults.cancel.polls;
        let mut callees = self.threads[me]
            .frames
            .iter()
            .rev()
            .take_while(|frame| !frame.is_owned);
        self.is_within(me, Role::Sleeps)
            && callees
                .find(|frame| frame.role == Role::PollsTimeout)
                .is_some_and(|frame| polls.iter().all(|poll| poll.stack != frame.stack))
    }

    /// Follows a step that others could notice.
    #[cold]
    pub(in crate::execution) fn follow_step(&mut self, me: usize) {
        let frame = self.top(me);
        if self.shared.faults.cancel.n_polls > 0
            && frame.role != Role::Commutes
            && !self.is_within(me, Role::Sleeps)
        {
            self.follow_position(me, None);
        }
    }

    /// Stores the position in the task and its scopes. Returns the stack and its uncut length.
    fn follow_position(&mut self, me: usize, caller: Option<usize>) -> (Stack, usize) {
        let stack = Stack::from_iter(self.calls_in_task(me, caller));
        let n_calls = if stack.is_cut {
            self.calls_in_task(me, caller).count()
        } else {
            stack.len()
        };
        let position = self.position_of(&stack);
        let number = self.top(me).task;
        if number > 0 {
            let mut tasks = self.cancel_log().open_tasks().iter_mut();
            if let Some(task) = tasks.rfind(|task| task.number == number) {
                task.position = position;
            }
        } else if me == self.shared.outcome.test_thread {
            self.cancel_log().main = position;
        }

        let is_sleep = self.is_within(me, Role::Sleeps);
        for poll_idx in 0..self.cancel_log().polls.len() {
            let poll = &self.shared.faults.cancel.polls[poll_idx];
            let Some(inner) = self.inner_calls(me, poll, &stack, n_calls) else {
                continue;
            };
            let entry = self.entry_of(inner);
            let poll = &mut self.cancel_log().polls[poll_idx];
            poll.has_other_steps |= match entry {
                Some(entry) => poll.entry.replace(entry).is_some_and(|last| last != entry),
                None => !is_sleep,
            };
        }
        (stack, n_calls)
    }

    /// Returns the calls of a stack that are inside a scope, if that is one of the running task.
    fn inner_calls<'s>(
        &self,
        me: usize,
        poll: &ScopePoll,
        stack: &'s [usize],
        n_calls: usize,
    ) -> Option<&'s [usize]> {
        let n_inner = n_calls.checked_sub(poll.n_outer_calls)?.min(stack.len());
        (poll.thread == me && poll.task == self.top(me).task).then(|| &stack[..n_inner])
    }

    pub(super) fn position_of(&self, stack: &[usize]) -> Position {
        let mut calls = stack.iter().copied();
        let call = calls
            .find(|call| self.source_of(*call) != Source::Other)
            .unwrap_or(0);
        Position {
            call,
            is_in_tested_code: self.source_of(call) == Source::Tested,
            entry: self.entry_of(stack).unwrap_or(0),
        }
    }

    /// Returns the [`Position::entry`] of some calls, or `None` if none is in the code under test.
    pub(super) fn entry_of(&self, calls: &[usize]) -> Option<usize> {
        let outermost = calls
            .iter()
            .rposition(|call| self.source_of(*call) == Source::Tested)?;
        let mut callers = calls[outermost..].iter().copied();
        Some(
            callers
                .find(|call| self.source_of(*call) == Source::Test)
                .unwrap_or(0),
        )
    }
}
