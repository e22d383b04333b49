//! The fault points of system calls, and the facts about an injected error: who formats it, and who drops
//! it. `search/oracles/faults/io.rs` judges them.

use std::collections::BTreeSet;

use super::spawners::Caller;
use super::threads::Pause;
use super::{Execution, switch, with};
use crate::class::{Class, Owner, Role};
use crate::error_roles::ErrorRole;
use crate::faults::{FactKind, Operation, Point, Stack};
use crate::shared::{Actor, FRAMES_MAX};
use crate::source::Source;
use crate::sys::{self, FileId};
use crate::trace_roles::TraceRole;

/// The state of the faults of the kind `io`.
#[derive(Default)]
pub(crate) struct IoErrors {
    /// The files and directories that this execution has created.
    pub(crate) created: BTreeSet<FileId>,
    /// The file of a short write, until its next write has failed.
    pub(crate) full: Option<FileId>,
    pub(super) injected: Option<Injected>,
}

/// The error that a call was given.
#[derive(Clone, Copy)]
pub(super) struct Injected {
    operation: Operation,
    errno: i32,
    /// The actor on whose behalf the call was made.
    caller: Actor,
    is_dropped: bool,
}

/// Lets other threads run during a call that fails, since they may begin to wait for its result.
pub(crate) fn step_in_failed_call() {
    if with(|execution, me| execution.is_in_user_code(me)) == Some(true) {
        switch(Pause::Step);
    }
}

impl Execution {
    /// Visits the point of a system call. Returns the number of the error if the call must fail.
    pub(crate) fn io_fault_point(&mut self, me: usize, operation: Operation) -> Option<i32> {
        let errors = sys::errors_of(operation);
        let caller = self.caller(me);
        let point = Point {
            n_variants: errors.len() as u8,
            ..Point::new(operation, caller.stack)
        };
        let (errno, _) = errors[usize::from(self.fault_point(me, &point)?)];
        self.note_failed_call(&caller, operation, errno);
        Some(errno)
    }

    /// Visits the point of a write that could end early. Returns `true` if it must.
    pub(crate) fn cuts_write_short(&mut self, me: usize) -> bool {
        let point = Point::new(Operation::ShortWrite, self.caller(me).stack);
        self.fault_point(me, &point).is_some()
    }

    /// Follows a write to the file of a short one. Returns the number of the error if the call must fail.
    pub(crate) fn write_to_full_file(&mut self, me: usize) -> Option<i32> {
        self.io_errors.full = None;
        let caller = self.caller(me);
        let mut sources = caller.stack.iter().map(|call| {
            self.symbols
                .class(*call)
                .source
                .under(&self.shared.plan.faults)
        });
        let is_by_test = sources.find(|source| *source != Source::Other) == Some(Source::Test);
        if is_by_test || self.shared.faults.is_paused {
            return None;
        }
        let (errno, _) = sys::errors_of(Operation::ShortWrite)[0];
        self.note_failed_call(&caller, Operation::ShortWrite, errno);
        Some(errno)
    }

    fn note_failed_call(&mut self, caller: &Caller, operation: Operation, errno: i32) {
        self.io_errors.injected = Some(Injected {
            operation,
            errno,
            caller: caller.actor,
            is_dropped: false,
        });
        self.add_fact_once(caller.actor, FactKind::CallFailed, &caller.stack);
        // Patched code has no hook in the error's destructor.
        self.restore_hooks();
    }

    /// Notes a call on a socket, if this is a trace.
    pub(crate) fn note_socket_call(&mut self, me: usize, kind: FactKind) {
        if self.is_traced {
            self.add_fact_once(self.actor(me), kind, &self.call_stack(me));
        }
    }

    /// Notes a call that makes up for a fault of this operation.
    pub(crate) fn note_retry(&mut self, me: usize, operation: Operation) {
        let injected = self.io_errors.injected;
        if injected.is_some_and(|error| error.operation == operation) {
            self.add_fact_once(self.actor(me), FactKind::Retried, &Stack::default());
        }
    }

    /// Follows a request for the text of an error. Both `Display` and `Debug` of `io::Error` make one.
    pub(crate) fn note_error_text(&mut self, me: usize, errno: i32) {
        let injected = self.io_errors.injected;
        if injected.is_none_or(|error| error.errno != errno) {
            return;
        }
        let mut buffer = [0; FRAMES_MAX];
        let frames = self.backtrace_of_task(&mut buffer);
        // The `fmt` of a library's error type acts for the code that prints the error.
        let outermost = frames
            .iter()
            .rposition(|call| self.has_error_role(*call, ErrorRole::Formats));
        let stack = self.user_calls_among(&frames[outermost.map_or(0, |index| index + 1)..]);
        self.add_fact_once(self.actor(me), FactKind::ErrorFormatted, &stack);
    }

    /// Follows a write to `stdout` or `stderr`.
    #[inline(never)]
    pub(crate) fn note_print(&mut self, me: usize) {
        if self.io_errors.injected.is_none() {
            return;
        }
        let actor = self.actor(me);
        let latest = self.shared.faults.facts.iter().rfind(|fact| {
            fact.actor == actor && matches!(fact.kind, FactKind::ErrorFormatted | FactKind::Printed)
        });
        if latest.is_some_and(|fact| fact.kind == FactKind::ErrorFormatted) {
            let mut buffer = [0; FRAMES_MAX];
            let stack = self.user_calls_among(self.backtrace_of_task(&mut buffer));
            self.add_fact_at(actor, FactKind::Printed, 0, &stack);
        }
    }

    /// Returns `true` if the entry of this general code must not be skipped.
    #[inline(always)]
    pub(super) fn follows_error_in(&self, callee: &Class) -> bool {
        self.io_errors.injected.is_some() && callee.trace == TraceRole::Error(ErrorRole::DropsError)
    }

    /// Follows the entry of a function after a call has failed.
    #[inline(never)]
    pub(super) fn follow_error(&mut self, me: usize, caller: usize, function: usize, stack: usize) {
        let Some(error) = self.io_errors.injected else {
            return;
        };
        let class = self.symbols.class(function);
        match class.trace {
            TraceRole::Error(ErrorRole::DropsError) => {
                if sys::frame_refers_to_error(stack, caller, error.errno) {
                    self.note_error_drop(me, error);
                }
            }
            _ if error.is_dropped => {}
            TraceRole::Error(ErrorRole::ChecksLogLevel) => {
                let call = self.calls_in_task(me, Some(caller)).next();
                if call.is_some_and(|call| self.symbols.class(call).source.is_tested()) {
                    self.add_fact_once(self.actor(me), FactKind::Logged, &Stack::default());
                }
            }
            _ => {
                if class.source.is_tested()
                    && self.symbols.class(caller).source == Source::Test
                    && self.is_gone(error.caller)
                {
                    self.add_fact_once(error.caller, FactKind::Outlived, &Stack::default());
                }
            }
        }
    }

    #[cold]
    fn note_error_drop(&mut self, me: usize, mut error: Injected) {
        error.is_dropped = true;
        self.io_errors.injected = Some(error);

        let mut buffer = [0; FRAMES_MAX];
        let frames = self.backtrace_of_task(&mut buffer);
        let stack = self.user_calls_among(frames);
        let kind = self.kind_of_drop(me, frames);
        self.add_fact_once(self.actor(me), kind, &stack);
    }

    /// Tells by the callees of the workspace's innermost function why an error is dropped.
    fn kind_of_drop(&self, me: usize, frames: &[usize]) -> FactKind {
        for (index, call) in frames.iter().enumerate() {
            let class = self.symbols.class(*call);
            if class.source != Source::Other {
                break;
            }
            if self.has_error_role(*call, ErrorRole::DropsBuffer) {
                return FactKind::ErrorLostInBuffer;
            }
            let is_detached = if class.role == Role::EndsTask {
                true
            } else if self.has_error_role(*call, ErrorRole::DropsResult) {
                self.top(me).task == 0 && self.user_calls_among(&frames[index..]).is_empty()
            } else {
                continue;
            };
            return if is_detached && !self.runs_blocking_task(me) {
                FactKind::ErrorReturnedDetached
            } else {
                FactKind::ErrorNeverJoined
            };
        }
        FactKind::ErrorDropped
    }

    fn is_gone(&self, actor: Actor) -> bool {
        match actor {
            Actor::Thread(thread) => self.result(thread).is_some(),
            Actor::Task(task) => !self.tasks.values().any(|running| *running == task),
            Actor::Clock => false,
        }
    }

    fn add_fact_once(&mut self, actor: Actor, kind: FactKind, stack: &Stack) {
        let mut facts = self.shared.faults.facts.iter().rev();
        if !facts.any(|fact| fact.kind == kind && fact.actor == actor && *fact.stack == **stack) {
            self.add_fact_at(actor, kind, 0, stack);
        }
    }

    /// Returns the real stack up to the poll of the running task. The frames leave out general code.
    fn backtrace_of_task<'a>(&self, buffer: &'a mut [usize]) -> &'a [usize] {
        let n_frames = sys::backtrace(buffer);
        let poll = buffer[..n_frames]
            .iter()
            .position(|call| self.symbols.class(*call).role == Role::PollsTask);
        &buffer[..poll.unwrap_or(n_frames)]
    }

    fn user_calls_among(&self, frames: &[usize]) -> Stack {
        let calls = frames.iter().copied();
        calls
            .filter(|call| self.symbols.class(call.wrapping_sub(1)).owner == Owner::User)
            .collect()
    }

    fn has_error_role(&self, address: usize, role: ErrorRole) -> bool {
        self.symbols.class(address).trace == TraceRole::Error(role)
    }
}
