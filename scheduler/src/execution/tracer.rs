//! The writing of the trace of a failure. It runs only in replays, and adds no frame and no step.

use std::io::{self, ErrorKind};

use super::details::Details;
use super::locks::LockContext;
use super::threads::Wait;
use super::{Access, Execution, Values};
use crate::class::{Owner, Role};
use crate::lock_methods::LockRole;
use crate::shared::LockEvent;
use crate::sys;
use crate::trace::{Awaited, Calls, Detail, Entry, EntryKind, N_INNER_CALLS, Object, Origin};
use crate::trace_roles::{TraceRole, Use};
use crate::waits::internal::Target;

/// The number of frames in which the caller of precompiled code is looked for.
const PRECOMPILED_FRAMES_MAX: usize = 32;

/// A thread's running calls that the trace follows. Each has the stack pointer of its function.
#[derive(Default)]
pub(super) struct Tracer {
    /// The outermost use of an object. A channel may be built of others, or of a `Notify`.
    call: Option<TracedCall>,
    /// The operation on a lock inside that call, whose atomics are not those of a `Notify` itself.
    inner_lock: Option<usize>,
    maker: Option<(usize, Origin)>,
    /// The outermost combinator within the executor's poll, with the number of its own poll.
    combinator: Option<(usize, u64)>,
    /// The function of a trusted library that the code under test called last.
    library_function: usize,
    errno: i32,
    pub(super) details: Details,
}

#[derive(Clone, Copy)]
struct TracedCall {
    stack: usize,
    function: usize,
    usage: Use,
    calls: Calls,
    /// The number of entries when the call began.
    since: u32,
    object: Option<Object>,
    /// `false` while the atomics of the call are those of a global queue.
    names_object: bool,
    is_pending: bool,
}

impl Tracer {
    /// Forgets the calls at or below `stack`, which have returned or unwound.
    fn unwind(&mut self, stack: usize) {
        self.call.take_if(|call| call.stack <= stack);
        self.details.unwind(stack);
        self.inner_lock.take_if(|start| *start <= stack);
        self.maker.take_if(|(start, _)| *start <= stack);
        self.combinator.take_if(|(start, _)| *start <= stack);
    }
}

impl TracedCall {
    fn awaited(&self) -> Awaited {
        match self.object {
            Some(object) => Awaited::Signal(self.usage, object),
            None => Awaited::Function(self.function),
        }
    }
}

impl Execution {
    /// Adds an entry, if this execution is traced.
    #[inline]
    pub(super) fn trace(&mut self, me: usize, kind: EntryKind) {
        if self.is_traced {
            self.trace_at(me, kind, self.calls(me, None));
        }
    }

    pub(super) fn trace_at(&mut self, me: usize, kind: EntryKind, calls: Calls) {
        let task = self.top(me).task;
        let poll = self.threads[me]
            .tracer
            .combinator
            .map_or(0, |(_, poll)| poll);
        self.shared.trace.push(Entry {
            kind,
            thread: me,
            task,
            poll,
            calls,
        });
    }

    /// Returns the calls that lead here within the running task. `caller` is the position in the
    /// innermost frame, if the hook knows it.
    #[cold]
    fn calls(&self, me: usize, caller: Option<usize>) -> Calls {
        if self.is_detailed() {
            return self.detailed_calls(me, caller);
        }
        let mut calls = Calls::default();
        for (slot, call) in calls[..N_INNER_CALLS]
            .iter_mut()
            .zip(self.calls_in_task(me, caller))
        {
            *slot = call.wrapping_sub(self.symbols.start) as u32;
        }
        calls
    }

    /// Returns the return addresses of all those calls, from the innermost.
    pub(super) fn calls_in_task(
        &self,
        me: usize,
        caller: Option<usize>,
    ) -> impl Iterator<Item = usize> {
        let innermost = if self.top(me).is_owned {
            caller.or_else(|| self.caller_of_precompiled_code())
        } else {
            None
        };
        let outer = self.threads[me]
            .frames
            .windows(2)
            .rev()
            .take_while(|pair| pair[1].role != Role::PollsTask)
            .filter(|pair| pair[0].is_owned)
            .map(|pair| pair[1].user_call);
        innermost.into_iter().chain(outer)
    }

    fn caller_of_precompiled_code(&self) -> Option<usize> {
        let mut frames = [0; PRECOMPILED_FRAMES_MAX];
        sys::backtrace(&mut frames);
        frames.into_iter().find(|address| {
            // A call that does not return may be its function's last instruction.
            let class = self.symbols.class(address.wrapping_sub(1));
            class.owner == Owner::User && class.trace != TraceRole::Unwinds
        })
    }

    /// Follows the entry of a function, before it has a frame.
    #[cold]
    pub(super) fn trace_entry(&mut self, me: usize, caller: usize, function: usize, stack: usize) {
        self.threads[me].tracer.unwind(stack);
        self.trace_errno(me, Some(caller));
        let class = *self.symbols.class(function);
        let parent = *self.top(me);
        if self.is_detailed() {
            if class.role == Role::PollsTask {
                self.detail_suspension(me);
            }
            self.detail_entry(me, caller, function, stack);
        }
        let tracer = &mut self.threads[me].tracer;
        if class.owner == Owner::Library && parent.is_user {
            tracer.library_function = function;
        }
        if matches!(class.lock, LockRole::Operation(_))
            && tracer.call.is_some_and(|call| !call.usage.is_of_channel())
        {
            tracer.inner_lock.get_or_insert(stack);
        }
        match class.role {
            Role::PollsTask | Role::Manages => tracer.combinator = None,
            Role::Combines | Role::Communicates | Role::PollsTimeout => {
                tracer
                    .combinator
                    .get_or_insert((stack, self.shared.outcome.n_calls));
            }
            Role::SpawnsBlockingTask | Role::RunsBlockingTask => {
                self.trace_blocking_pool(me, class.role)
            }
            Role::Elapses => self.trace(me, EntryKind::Elapsed),
            _ => {}
        }
        if matches!(
            class.trace,
            TraceRole::None | TraceRole::Wakes | TraceRole::Borrows(_)
        ) {
            return;
        }

        let calls = self.calls(me, Some(caller));
        let since = self.shared.trace.n_entries as u32;
        let tracer = &mut self.threads[me].tracer;
        match (class.trace, &mut tracer.call) {
            (TraceRole::CancelsTask, _) if parent.task > 0 && !parent.touches => {
                self.trace_at(me, EntryKind::Cancel, calls)
            }
            (TraceRole::KeepsWaker, Some(call)) => call.is_pending = true,
            (TraceRole::NamesCondvar, Some(call)) => call.names_object = true,
            (_, Some(_)) => {}
            (TraceRole::MakesChannel | TraceRole::Allocates, None)
                if parent.touches && tracer.maker.is_none() =>
            {
                let is_channel = class.trace == TraceRole::MakesChannel;
                tracer.maker = Some((
                    stack,
                    Origin {
                        entry: since,
                        is_channel,
                    },
                ));
                self.trace_at(me, EntryKind::Make, calls);
            }
            // The runtime drops the future of a cancelled task, with the ends that it owns.
            (TraceRole::Uses(usage), None) if parent.touches || parent.task > 0 => {
                tracer.call = Some(TracedCall {
                    stack,
                    function,
                    usage,
                    calls,
                    since,
                    object: None,
                    names_object: usage != Use::AwaitCondvar,
                    is_pending: false,
                });
            }
            (TraceRole::KeepsWaker, None) if parent.touches => {
                self.trace_other_await(me, function, calls)
            }
            (TraceRole::PassesError, None) if parent.is_owned => {
                self.trace_at(me, EntryKind::PassedError, calls)
            }
            _ => {}
        }
    }

    /// Follows the return of a function, while it still has its frame.
    #[cold]
    pub(super) fn trace_return(&mut self, me: usize, stack: usize) {
        self.trace_errno(me, None);
        if let Some(call) = self.threads[me].tracer.call
            && call.stack == stack
        {
            let kind = match call.object {
                _ if call.is_pending => EntryKind::Wait(call.awaited()),
                Some(object) => EntryKind::Used {
                    usage: call.usage,
                    object,
                    since: call.since,
                },
                None => EntryKind::Step,
            };
            self.trace_at(me, kind, call.calls);
        }
        self.threads[me].tracer.unwind(stack);
    }

    /// Notices a failed call by a change of errno(3), since most such calls have no hook.
    fn trace_errno(&mut self, me: usize, caller: Option<usize>) {
        let error = io::Error::last_os_error();
        let errno = error.raw_os_error().unwrap_or(0);
        let is_new = std::mem::replace(&mut self.threads[me].tracer.errno, errno) != errno;
        // An ordinary wait ends with these two.
        if is_new
            && errno != 0
            && self.top(me).is_user
            && !matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::Interrupted)
        {
            self.trace_at(me, EntryKind::FailedCall(errno), self.calls(me, caller));
        }
    }

    /// Follows an atomic access, which may name the object of the running call.
    #[cold]
    pub(super) fn trace_access(&mut self, me: usize, address: usize) {
        self.log_task_join(me, address);
        let tracer = &mut self.threads[me].tracer;
        let Some(call) = &mut tracer.call else {
            return;
        };
        if call.object.is_some() || !call.names_object || tracer.inner_lock.is_some() {
            return;
        }
        let origin = self.shared.trace.origin_of(address);
        let made = origin.map(|origin| origin.entry);
        if !call.usage.is_of_channel() {
            call.object = Some(Object { address, made });
        } else if origin.is_some_and(|origin| origin.is_channel) {
            call.object = Some(Object { address: 0, made });
        }
    }

    /// Notes that the code under test goes on, which ends its waits.
    pub(super) fn trace_step(&mut self, me: usize) {
        if self.top(me).touches && self.threads[me].tracer.call.is_none() {
            self.trace(me, EntryKind::Step);
        }
    }

    fn trace_other_await(&mut self, me: usize, callee: usize, calls: Calls) {
        let is_in_graph = match self.top(me).context {
            LockContext::Operation(_) => true,
            LockContext::Join => !self.graph.waits_of(self.actor(me)).is_empty(),
            _ => false,
        };
        if !is_in_graph {
            if self.top(me).is_user {
                self.detail(me, Detail::KeepWaker { callee });
            }
            self.trace_at(me, EntryKind::Wait(self.other_awaited(me)), calls);
        }
    }

    fn other_awaited(&self, me: usize) -> Awaited {
        if self.is_within(me, Role::Sleeps) {
            Awaited::Timer
        } else if self.top(me).is_user {
            Awaited::Unknown
        } else {
            Awaited::Function(self.threads[me].tracer.library_function)
        }
    }

    /// Follows a blocking wait, after the graph has seen it.
    #[cold]
    pub(super) fn trace_block(&mut self, me: usize, wait: &Wait) {
        let waits = self.graph.waits_of(self.blocked_actor(me));
        if waits.iter().any(|wait| !wait.site.is_async) {
            return;
        }
        if let Some(mut call) = self.threads[me].tracer.call {
            // A condition variable of `std` is its futex.
            if let (Use::AwaitCondvar, None, Wait::Futex(futex)) = (call.usage, call.object, wait) {
                call.object = Some(self.object_at(*futex));
            }
            // A call such as `blocking_recv` keeps a waker, but returns only when it is done.
            call.is_pending = false;
            self.threads[me].tracer.call = Some(call);
            self.trace_at(me, EntryKind::Wait(call.awaited()), call.calls);
        } else if self.top(me).touches {
            let awaited = match wait {
                Wait::Time if self.outside.awaiting_children.contains(&me) => Awaited::Child,
                Wait::Time => Awaited::Timer,
                Wait::Descriptors(_) => Awaited::Descriptor,
                Wait::Futex(_) | Wait::Thread(_) | Wait::Others | Wait::Call(_) => {
                    self.other_awaited(me)
                }
            };
            self.trace(me, EntryKind::Wait(awaited));
        }
    }

    /// Follows the end of a blocking wait, during which the scheduler's own calls may have failed.
    #[cold]
    pub(super) fn trace_resumption(&mut self, me: usize) {
        self.threads[me].tracer.errno = io::Error::last_os_error().raw_os_error().unwrap_or(0);
        self.trace_step(me);
    }

    /// Follows the wake-up of a futex. That is all that shows of `Condvar::notify_one` in `std`.
    pub(super) fn trace_wake(&mut self, me: usize, futex: usize) {
        self.detail_access(me, futex, Access::Write, Values::UNKNOWN);
        if self.is_traced && self.top(me).is_user && self.threads[me].tracer.call.is_none() {
            let kind = EntryKind::Used {
                usage: Use::Notify,
                object: self.object_at(futex),
                since: self.shared.trace.n_entries as u32,
            };
            self.trace(me, kind);
        }
    }

    /// Follows the first poll of the task at `header`.
    pub(super) fn trace_start(&mut self, me: usize, header: usize) {
        if self.is_traced
            && let Some(origin) = self.shared.trace.origin_of(header)
        {
            self.trace(me, EntryKind::Start { made: origin.entry });
        }
    }

    #[cold]
    pub(super) fn trace_lock_event(&mut self, me: usize, event: LockEvent) {
        let kind = match event {
            LockEvent::Request(Target::Lock(lock, mode), _) => {
                EntryKind::Wait(Awaited::Lock(lock, mode))
            }
            LockEvent::Request(Target::Join(actor), _) => EntryKind::Wait(Awaited::Join(actor)),
            LockEvent::Request(Target::Scope(scope), _) => EntryKind::Wait(Awaited::Scope(scope)),
            LockEvent::Acquire(lock, mode, _) => EntryKind::Acquire(lock, mode),
            LockEvent::Convert(lock, mode) => EntryKind::Convert(lock, mode),
            LockEvent::Release(lock) => EntryKind::Release(lock),
            _ => return,
        };
        self.trace(me, kind);
    }

    /// Notes that the C library has allocated memory for a thread.
    #[inline]
    pub(crate) fn allocated(&mut self, me: usize, start: usize, size: usize) {
        self.reallocated(me, 0, start..start + size);
        if self.shared.uses.is_on && size > 0 {
            self.note_allocation(me, start..start + size);
        }
        if self.is_traced && size > 0 {
            let origin = self.threads[me].tracer.maker.map(|(_, origin)| origin);
            self.shared.trace.allocate(start..start + size, origin);
        }
    }

    pub(super) fn object_at(&self, address: usize) -> Object {
        let made = self
            .shared
            .trace
            .origin_of(address)
            .map(|origin| origin.entry);
        Object { address, made }
    }
}
