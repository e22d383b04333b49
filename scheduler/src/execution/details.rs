//! The writing of the details that a trace has for the story of a failure: every turn, operation and
//! access. Like the rest of the trace, it allocates nothing, and adds no frame and no step.

use super::{Access, Execution, Values};
use crate::class::{Class, Owner, Role};
use crate::shared::{EventKind, Recording};
use crate::source::Source;
use crate::trace::{self, Calls, Detail, EntryKind, Io, Turn};
use crate::trace_roles::TraceRole;

/// The number of nested calls of trusted libraries that are known, each in a callback of the last.
const LIBRARY_CALLS_MAX: usize = 8;
/// The number of an entry's calls that are left for the workspace.
const N_OUTER_CALLS: usize = 8;

/// The running calls of a thread that the details need.
#[derive(Default)]
pub(super) struct Details {
    /// The entry of the operation to which the next access belongs.
    operation: Option<u32>,
    /// The calls from the code under test into trusted libraries: a stack pointer and a function.
    library_calls: [Option<(usize, usize)>; LIBRARY_CALLS_MAX],
    /// The same for the running call into general code. Precompiled code has none.
    general_call: Option<(usize, usize)>,
    /// The stack pointer of a library's call of a waker, which touches only a runtime's own state.
    wake: Option<usize>,
    /// The stack pointer of a join that wakes its task only because the scheduler holds a branch back.
    hidden: Option<usize>,
    /// The last poll of a future that is no `async` block: its function and its callers.
    leaf_poll: Option<(usize, Calls)>,
    /// The running call in a program's `main`, which has no frame: a stack pointer and a return address.
    call_in_main: Option<(usize, usize)>,
}

impl Details {
    /// Forgets the calls at or below `stack`, which have returned or unwound.
    pub(super) fn unwind(&mut self, stack: usize) {
        for call in &mut self.library_calls {
            call.take_if(|(start, _)| *start <= stack);
        }
        self.general_call.take_if(|(start, _)| *start <= stack);
        self.hidden.take_if(|start| *start <= stack);
        self.wake.take_if(|start| *start <= stack);
        self.call_in_main.take_if(|(start, _)| *start <= stack);
    }
}

impl Execution {
    #[inline]
    pub(crate) fn is_detailed(&self) -> bool {
        self.shared.plan.recording == Recording::Details
    }

    pub(crate) fn detail(&mut self, me: usize, detail: Detail) {
        if self.is_detailed() {
            self.trace(me, EntryKind::Detail(detail));
        }
    }

    /// Returns the innermost calls, and beyond them those in the workspace, their callees and the
    /// outermost one. A dependency's stack would otherwise hide the user's call.
    pub(super) fn detailed_calls(&self, me: usize, caller: Option<usize>) -> Calls {
        let thread = &self.threads[me];
        let mut n_below_main = 0;
        let in_main = thread.tracer.details.call_in_main;
        let in_main = in_main.filter(|_| self.top(me).task == 0);
        if let Some((stack, _)) = in_main {
            let below = thread.frames.iter().filter(|frame| frame.stack <= stack);
            n_below_main = below.filter(|frame| frame.is_owned).count();
        }
        let mut all = (0..)
            .zip(self.calls_in_task(me, caller))
            .flat_map(|(depth, call)| {
                let in_main = in_main.filter(|_| depth == n_below_main);
                in_main.map(|(_, call)| call).into_iter().chain([call])
            })
            .peekable();

        let is_in_workspace = |call: &usize| self.symbols.class(*call).source != Source::Other;
        let mut calls = Calls::default();
        let mut n_kept = 0;
        while let Some(call) = all.next() {
            if n_kept + N_OUTER_CALLS < calls.len()
                || is_in_workspace(&call)
                || all.peek().is_none_or(is_in_workspace)
            {
                n_kept = calls.len().min(n_kept + 1);
                calls[n_kept - 1] = call.wrapping_sub(self.symbols.start) as u32;
            }
        }
        calls
    }

    /// Follows the entry of a function, before it has a frame.
    pub(super) fn detail_entry(&mut self, me: usize, caller: usize, function: usize, stack: usize) {
        let Class {
            owner, role, trace, ..
        } = *self.symbols.class(function);
        let parent = *self.top(me);
        let is_in_main = parent.has_user && self.symbols.is_in_hidden_main(caller);
        let details = &mut self.threads[me].tracer.details;
        if is_in_main {
            details.call_in_main = Some((stack, caller));
        }
        if owner == Owner::Caller && (parent.is_owned || is_in_main) {
            details.general_call = Some((stack, function));
        }
        if (owner == Owner::Library || trace == TraceRole::UpdatesAtomic)
            && parent.is_user
            && let Some(free) = details.library_calls.iter_mut().find(|call| call.is_none())
        {
            *free = Some((stack, function));
        }
        if trace == TraceRole::Wakes {
            details.wake.get_or_insert(stack);
        }
        if let TraceRole::Borrows(borrow) = trace
            && parent.is_user
        {
            self.detail(me, Detail::Borrow(borrow));
        }
        // An executor may poll such a future directly.
        let is_outermost = owner == Owner::User
            && !parent.touches
            && (role == Role::Combines || parent.role == Role::Combines);
        if is_outermost || (role == Role::Combines && parent.touches) {
            let calls = self.detailed_calls(me, Some(caller));
            self.threads[me].tracer.details.leaf_poll = Some((function, calls));
        }
    }

    pub(super) fn detail_event(&mut self, me: usize, kind: EventKind, value: u64) {
        match kind {
            EventKind::Operation => {
                let details = &self.threads[me].tracer.details;
                let callee = match details.library_calls.iter().flatten().next_back() {
                    Some((stack, function))
                        if !self.top(me).is_user || *stack <= self.top(me).stack =>
                    {
                        *function
                    }
                    _ => details.general_call.map_or(0, |(_, function)| function),
                };
                self.begin_operation(me, Detail::Operation { callee });
            }
            EventKind::Resumes => self.begin_operation(me, Detail::Resume),
            EventKind::TimesOut => self.begin_operation(me, Detail::TimeOut),
            EventKind::Blocks if self.top(me).touches => {
                self.detail_access(me, value as usize, Access::Read, Values::UNKNOWN);
            }
            // The future of `block_on` is suspended when its executor blocks.
            EventKind::Blocks | EventKind::Suspends => self.detail_suspension(me),
            EventKind::Delay => self.detail(me, Detail::Delay { ns: value }),
            EventKind::Fault => self.detail(me, Detail::Fault(value as usize)),
            EventKind::Panics | EventKind::Ends => self.threads[me].tracer.details.leaf_poll = None,
            EventKind::Lock(_) => {}
        }
    }

    /// Leaves out the further operations of the running function, or shows them again.
    pub(super) fn hide_details(&mut self, me: usize, is_hidden: bool) {
        let thread = &mut self.threads[me];
        let frame = thread.frames.iter().rfind(|frame| !frame.is_implied());
        thread.tracer.details.hidden = frame.filter(|_| is_hidden).map(|frame| frame.stack);
    }

    fn begin_operation(&mut self, me: usize, detail: Detail) {
        let touches = self.top(me).touches && self.threads[me].tracer.details.hidden.is_none();
        let details = &mut self.threads[me].tracer.details;
        details.operation = touches.then_some(self.shared.trace.n_entries as u32);
        details.wake = None;
        if touches {
            self.detail(me, detail);
        }
    }

    /// Notes the future that was polled last. It is the awaited one, unless another has kept a waker.
    pub(super) fn detail_suspension(&mut self, me: usize) {
        let details = &mut self.threads[me].tracer.details;
        details.operation = None;
        if let Some((callee, calls)) = details.leaf_poll.take() {
            self.trace_at(me, EntryKind::Detail(Detail::Suspend { callee }), calls);
        }
    }

    pub(super) fn detail_access(
        &mut self,
        me: usize,
        address: usize,
        kind: Access,
        values: Values,
    ) {
        let details = &self.threads[me].tracer.details;
        if let (Some(operation), None) = (details.operation, details.wake)
            && address != 0
            && self.top(me).touches
        {
            let object = self.object_at(address);
            self.shared.trace.accesses.push(trace::Access {
                operation,
                object,
                writes: kind == Access::Write,
                before: values.before,
                after: values.after,
            });
        }
    }

    /// Notes that a thread has been picked.
    #[cold]
    pub(super) fn detail_turn(&mut self, thread: usize) {
        let trace = &mut self.shared.trace;
        trace.turns.push(Turn {
            thread,
            n_decided: self.shared.outcome.n_decided,
            n_entries: trace.n_entries,
            n_accesses: trace.accesses.len(),
        });
    }

    pub(crate) fn detail_spawn(&mut self, me: usize, header: usize) {
        if !self.is_within(me, Role::StartsWorkers) {
            self.detail(me, Detail::SpawnTask(self.object_at(header)));
        }
    }

    /// Notes the start or the end of a task, if it is a blocking one. Only those and the calls of a scenario
    /// have no number.
    pub(crate) fn detail_blocking_task(&mut self, me: usize, detail: Detail) {
        if self.top(me).task == 0 && self.scenario_thread(me).is_none() {
            self.detail(me, detail);
        }
    }

    /// Notes a system call that the code under test has asked for, perhaps through `tokio::fs`.
    pub(crate) fn detail_io(&mut self, me: usize, io: Io) {
        let frame = self.top(me);
        if frame.touches || (self.runs_blocking_task(me) && !frame.is_in_worker) {
            if self.is_detailed() && self.has_running_child() {
                self.detail(me, Detail::ChildRuns);
            }
            self.detail(me, Detail::Io(io));
        }
    }
}
