//! The log of an execution's cancel, and of the fate of its tasks. It lies in the shared memory, and all
//! zero bytes are a valid value of each type.

use crate::faults::{ArrayVec, Operation, Point};

/// The numbers of tasks that an execution follows, and of the scopes that can be polled at once.
const TASKS_MAX: usize = 1 << 11;
const SCOPES_MAX: usize = 64;

/// A variation of an execution that the verdict compares it with. It is never part of a token.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Control {
    #[default]
    None,
    /// Nothing is cancelled, but the tasks run on after the test.
    Uncancelled,
    /// The future is held back before the poll with this number.
    Before(u64),
    /// The tasks run on for as long as it takes to call a wait a hang.
    LongDrain,
}

/// A future that its owner may drop: a task, the future in a `timeout`, or a branch of `select!`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Scope {
    pub(crate) operation: Operation,
    pub(crate) address: usize,
    pub(crate) branch: u32,
}

/// One poll of a scope.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ScopePoll {
    pub(crate) scope: Scope,
    /// The position among the polls of all scopes.
    pub(crate) number: u64,
    pub(crate) thread: usize,
    pub(crate) task: usize,
    /// The stack pointer of the function that polls.
    pub(crate) stack: usize,
    /// The number of the task's calls that are outside the scope.
    pub(crate) n_outer_calls: usize,
    /// `true` if the code under test itself would drop the future.
    pub(crate) is_internal: bool,
    /// The latest call from the scope into the code under test, as in [`Position::entry`].
    pub(crate) entry: Option<usize>,
    /// `true` if the poll has done more than that one call.
    pub(crate) has_other_steps: bool,
}

/// The progress of the cancel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Phase {
    NotInjected,
    /// The fault was injected at an await, and the poll has not returned yet.
    Injected,
    /// The future is no longer polled, as if the thing that it awaits were slow.
    Held,
    Cancelled,
    /// The future was ready after all, or its scope has gone in another way.
    Missed,
}

/// The progress of the *drain*, in which the tasks run on before the test drops its runtime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Drain {
    NotBegun,
    Running,
    /// The tasks that are left never end.
    Complete,
    Truncated,
}

/// The place of a task's latest step or await.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Position {
    /// The innermost return address in the workspace.
    pub(crate) call: usize,
    pub(crate) is_in_tested_code: bool,
    /// The return address of the call into the code under test, or 0 if that is the outermost code.
    pub(crate) entry: usize,
}

/// The state of a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum TaskState {
    Alive,
    /// The task has returned or panicked.
    Ended,
    /// The task was aborted, or its runtime or `LocalSet` was dropped.
    Dropped,
}

/// A task of tokio that is no blocking task.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Task {
    pub(crate) header: usize,
    /// The number of the task's actor, or 0 before its first poll.
    pub(crate) number: usize,
    /// The return address of the call that spawned the task.
    pub(crate) spawn: usize,
    pub(crate) is_spawned_by_test: bool,
    /// `true` if `abort` was called, even after the task's end.
    pub(crate) is_aborted: bool,
    pub(crate) state: TaskState,
    pub(crate) position: Position,
}

/// The cancel of one execution.
pub(crate) struct CancelLog {
    pub(crate) phase: Phase,
    /// The last poll of the cancelled scope. It has no meaning before the fault.
    pub(crate) target: ScopePoll,
    pub(crate) drain: Drain,
    /// The thread that waits for the end of the drain, or 0.
    pub(crate) drain_thread: usize,
    /// The step at which the hold or the drain is cut, or 0.
    pub(crate) last_step: u64,
    pub(crate) n_polls: u64,
    pub(crate) polls: ArrayVec<ScopePoll, SCOPES_MAX>,
    /// The tasks in the order of their spawns. They no longer change after the drain.
    pub(crate) tasks: ArrayVec<Task, TASKS_MAX>,
    /// The position of the test's function.
    pub(crate) main: Position,
}

impl CancelLog {
    /// Prepares the log for the next execution.
    pub(crate) fn clear(&mut self) {
        self.phase = Phase::NotInjected;
        self.drain = Drain::NotBegun;
        self.drain_thread = 0;
        self.last_step = 0;
        self.n_polls = 0;
        self.polls.clear();
        self.tasks.clear();
        self.main = Position::default();
    }

    /// Returns `true` if the execution may have had points that it has not reported.
    pub(crate) fn is_cut(&self) -> bool {
        self.tasks.is_cut || self.polls.is_cut
    }

    /// Returns `true` if this execution shows that nobody would abort the task of a point. A task of the
    /// test that outlives it is a service, and stands for no caller.
    pub(crate) fn rules_out(&self, point: &Point) -> bool {
        let mut tasks = self
            .tasks
            .iter()
            .filter(|task| task.spawn as u64 == point.detail);
        match point.operation {
            Operation::Abort => !tasks.any(|task| task.is_aborted),
            Operation::Call => !tasks.any(|task| task.is_aborted || task.state == TaskState::Ended),
            _ => false,
        }
    }

    /// Returns the task at an address, unless its state is final.
    pub(crate) fn task_at(&mut self, header: usize) -> Option<&mut Task> {
        self.open_tasks()
            .iter_mut()
            .rfind(|task| task.header == header)
    }

    pub(crate) fn open_tasks(&mut self) -> &mut [Task] {
        match self.drain {
            Drain::NotBegun | Drain::Running => &mut self.tasks,
            Drain::Complete | Drain::Truncated => &mut [],
        }
    }

    /// Returns the scope that is held back, if it is at this address.
    pub(crate) fn held_at(&self, address: usize) -> Option<Scope> {
        let scope = self.target.scope;
        (self.phase == Phase::Held && scope.address == address).then_some(scope)
    }

    /// Ends the hold of the scope at an address, if there is one.
    pub(crate) fn end_hold(&mut self, address: usize, phase: Phase) {
        if self.held_at(address).is_some() {
            self.phase = phase;
            self.last_step = 0;
        }
    }
}
