//! Each thread's stack of instrumented functions. It tells where an operation of a trusted library
//! begins and ends, and so at which atomic accesses a step is due.

use super::cancel::Await;
use super::deferred::Code;
use super::frame::Frame;
use super::locks::LockContext;
use super::objects::OUTSIDE;
use super::threads::{Pause, Wait, step, yield_now};
use super::{Execution, block, switch, with};
use crate::class::{Class, Owner, Purpose, Role};
use crate::faults::FaultKind;
use crate::shared::{EventKind, Granularity, Seen, Stop};
use crate::source::Source;
use crate::sys::with_stale_frames;
use crate::trace_roles::{End, TraceRole, Use};

/// The number of atomic accesses after which an operation is taken to be spinning.
const ACCESSES_MAX: u32 = 2_000;

/// A summary of the innermost frame of the thread that last changed its frames. It spares most hooks
/// the chain of loads that leads to that frame. The default one applies to no call.
#[derive(Default)]
pub(super) struct FrameCache {
    thread: usize,
    stack: usize,
    includes_general_code: bool,
    includes_library: bool,
}

impl FrameCache {
    /// Returns `true` if the frame is that of a caller of a thread's function at `stack`.
    #[inline(always)]
    fn is_above(&self, thread: usize, stack: usize) -> bool {
        self.thread == thread && self.stack > stack
    }
}

/// The state of a thread's current operation of a trusted library.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Operation {
    /// `true` if the operation has not had its step yet.
    pub(super) is_due: bool,
    /// `true` if that step is only recorded, because the operation commutes.
    pub(super) commutes: bool,
    pub(super) has_stepped: bool,
    pub(super) n_accesses: u32,
    pub(super) n_yields: u32,
    /// The operation's event, until the address of its object is known.
    pub(super) event: Option<usize>,
    /// The number of the poll, if the next access is to the header of the polled task.
    pub(super) names_task: Option<usize>,
    /// `true` after a poll, if the plan has this worker give way.
    pub(super) follows_poll: bool,
    /// `true` if the next access is to the header of a completed task, and a cancel needs to know.
    pub(super) completes_task: bool,
}

/// The kind of an atomic access.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    Write,
}

/// The values of an atomic before and after an access.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Values {
    pub(crate) before: u64,
    pub(crate) after: u64,
    /// `true` if the access adds or subtracts.
    pub(crate) is_sum: bool,
}

impl Values {
    /// The values of an access that has no hook, which counts as a change.
    pub(super) const UNKNOWN: Values = Values {
        before: 0,
        after: 1,
        is_sum: false,
    };

    pub(super) fn has_changed(self) -> bool {
        self.before != self.after
    }
}

/// The action that a hook takes after it has updated the stack.
enum Then {
    GoOn,
    Step,
    /// A switch that is no operation of its own.
    Switch,
    Yield,
    /// A wait until no other thread can run. That is what a test on a current-thread runtime expects
    /// of its own `yield_now`.
    Settle,
    Access,
}

impl Then {
    #[inline(always)]
    fn run(then: Option<Then>) {
        if let Some(then) = then.filter(|then| !matches!(then, Then::GoOn)) {
            then.act();
        }
    }

    #[inline(never)]
    fn act(self) {
        match self {
            Then::GoOn => {}
            Then::Step => {
                with_stale_frames(Execution::update_frames);
                step();
            }
            Then::Switch => switch(Pause::Step),
            Then::Settle => _ = block(Wait::Others, None),
            Then::Yield => yield_now(),
            Then::Access => access(0, Access::Write, || ((), Values::UNKNOWN)),
        }
    }
}

/// Handles the entry of the function that contains `address`, which was called from `caller`.
#[inline]
pub(crate) fn enter(caller: usize, address: usize, stack: usize) {
    // Most calls need no frame. Their path calls nothing, and so saves no registers.
    if with_stale_frames(|execution, me| execution.skips_entry(me, address, stack)) == Some(false) {
        enter_slow(caller, address, stack);
    }
}

#[inline(never)]
extern "C" fn enter_slow(caller: usize, address: usize, stack: usize) {
    Then::run(with_stale_frames(|execution, me| {
        execution.push_deferred(me);
        let then = execution.enter(me, caller, address, stack);
        execution.cache_frame(me);
        then
    }));
}

/// Handles the return of the function whose stack pointer is `stack`.
#[inline]
pub(crate) fn leave(stack: usize) {
    if with_stale_frames(|execution, me| execution.frame_cache.is_above(me, stack)) == Some(false) {
        leave_slow(stack);
    }
}

// Like the hooks, it cannot unwind, so they can jump to it.
#[inline(never)]
extern "C" fn leave_slow(stack: usize) {
    Then::run(with_stale_frames(|execution, me| {
        execution.push_deferred(me);
        let then = execution.leave(me, stack);
        execution.cache_frame(me);
        then
    }));
}

/// Performs an atomic access, with the steps that are due around it. `perform` returns its result,
/// and the values of the atomic.
#[inline]
pub(crate) fn access<T>(address: usize, kind: Access, perform: impl FnOnce() -> (T, Values)) -> T {
    let is_skipped = with_stale_frames(|execution, me| {
        execution.note_shared_block(address, kind);
        execution.skips_access(me)
    });
    if is_skipped == Some(true) {
        return perform().0;
    }
    match with(Execution::before_access) {
        Some(Then::Step) => step(),
        then => Then::run(then),
    }
    let (result, values) = perform();
    Then::run(with_stale_frames(|execution, me| {
        execution.after_access(me, address, kind, values)
    }));
    result
}

impl Execution {
    /// Returns the innermost frame of a thread.
    #[inline]
    pub(super) fn top(&self, thread: usize) -> &Frame {
        self.threads[thread].frames.last().unwrap_or(&Frame::ROOT)
    }

    /// Returns `true` if the thread runs on behalf of the code under test.
    pub(crate) fn is_under_test(&self, thread: usize) -> bool {
        self.top(thread).has_user
    }

    /// Returns `true` if the thread runs the code under test itself, and no trusted library.
    pub(crate) fn is_in_user_code(&self, thread: usize) -> bool {
        self.top(thread).is_user
    }

    /// Removes the frames below `stack`.
    #[inline]
    pub(super) fn unwind(&mut self, me: usize, stack: usize) {
        let frames = &mut self.threads[me].frames;
        while frames.last().is_some_and(|frame| frame.stack < stack) {
            frames.pop();
        }
    }

    #[inline(always)]
    pub(super) fn cache_frame(&mut self, me: usize) {
        if self.code == Code::Patched {
            return self.publish_frame(me);
        }
        // These executions look at every call.
        if self.is_traced || self.shared.changes.are_watched || self.shared.plan.tracks_heap() {
            return;
        }
        let frame = self.top(me);
        let is_coarse = self.shared.plan.granularity.is_coarse();
        self.frame_cache = FrameCache {
            thread: me,
            stack: frame.stack,
            includes_general_code: is_coarse
                && frame.includes_general_code()
                && !frame.is_implied(),
            includes_library: is_coarse && !frame.is_user && !frame.context.has_callbacks(),
        };
    }

    /// Counts a call. Returns `true` if there is nothing else to do for it.
    #[inline(always)]
    fn skips_entry(&mut self, me: usize, address: usize, stack: usize) -> bool {
        self.shared.outcome.n_calls += 1;
        if !self.frame_cache.is_above(me, stack) {
            return false;
        }
        let callee = self.symbols.class(address);
        match (callee.owner, callee.role) {
            _ if callee.trace == TraceRole::KeepsWaker => false,
            (Owner::Caller, Role::None) => {
                self.frame_cache.includes_general_code && !self.follows_error_in(callee)
            }
            (Owner::Library, Role::None | Role::Composite) => self.frame_cache.includes_library,
            _ => false,
        }
    }

    #[inline]
    fn enter(&mut self, me: usize, caller: usize, address: usize, stack: usize) -> Then {
        self.unwind(me, stack + 1);
        if self.code != Code::Original {
            self.imply_frame(me, Some(caller));
        }
        if self.is_traced {
            self.trace_entry(me, caller, address, stack);
        }
        if self.shared.changes.are_watched {
            self.shared.changes.note_entry(address);
        }
        if self.seeks_repetition() {
            self.note_entry_in_window(me, address, stack);
        }
        if self.io_errors.injected.is_some() {
            self.follow_error(me, caller, address, stack);
        }
        if self.injects(FaultKind::Cancel)
            && self.symbols.class(address).trace == TraceRole::KeepsWaker
        {
            self.reach_await(me, Some(caller), Await::Waits);
        }
        let class = *self.symbols.class(address);
        let is_coarse = self.shared.plan.granularity.is_coarse();
        let is_before_access = self.is_sharing() && self.follow_thread_locals(me, &class, caller);
        let then = match self.threads[me].frames.last() {
            Some(parent) if parent.is_muted && class.can_be_muted() => Then::GoOn,
            Some(parent) if is_coarse && parent.includes(&class) => Then::GoOn,
            _ => match self.push_frame(me, caller, address, stack) {
                Then::GoOn if self.switches_at_calls() => self.at_call(me),
                then => then,
            },
        };
        if is_before_access { Then::Switch } else { then }
    }

    #[inline(always)]
    pub(super) fn switches_at_calls(&self) -> bool {
        self.shared.plan.granularity == Granularity::Calls
    }

    /// Switches at a call on behalf of the code under test, beside which another thread could run. A lock's method is
    /// left alone, since the wait-for graph learns of its effect only at its end.
    fn at_call(&self, me: usize) -> Then {
        let frame = self.top(me);
        let may_switch = frame.touches
            && !frame.is_logging
            && frame.context == LockContext::None
            && self.threads[me].operation.names_task.is_none()
            && self.roster.runnable().len() > 1;
        let caller = self.threads[me].frames.iter().nth_back(1);
        // A report must show the call, such as `Cell::set`, in which the code under test uses plain memory.
        let is_shown = frame.is_user && !frame.is_owned && caller.is_some_and(|it| it.is_owned);
        match (may_switch, is_shown) {
            (false, _) => Then::GoOn,
            (true, false) => Then::Switch,
            (true, true) => Then::Step,
        }
    }

    /// Adds the frame of a function, without the other effects of its entry.
    #[inline(always)]
    pub(super) fn add_frame(&mut self, me: usize, class: &Class, caller: usize, stack: usize) {
        let mut frame = *self.top(me);
        let thread = &mut self.threads[me];
        frame.descend(class, caller, caller.wrapping_sub(self.symbols.start));
        if self.shared.plan.mutes_loggers {
            frame.mute_if_logging();
            self.shared.outcome.has_muted |= frame.is_muted;
        }
        frame.stack = stack;
        frame.n_operations = thread.n_operations;
        thread.frames.push(frame);
    }

    #[inline]
    fn push_frame(&mut self, me: usize, caller: usize, address: usize, stack: usize) -> Then {
        let class = *self.symbols.class(address);
        let Class {
            owner, role, trace, ..
        } = class;
        let parent = self.top(me);
        let is_called_by_user = parent.is_user;
        // A worker also calls tokio's own dependencies, and has had a step before each poll.
        let begins_user_code = owner == Owner::User && !parent.has_user && !parent.is_in_worker;
        if trace == TraceRole::MakesChannel && is_called_by_user {
            self.size_channel(me, caller, address, stack);
        }
        self.add_frame(me, &class, caller, stack);
        let begins_context = self.top(me).begins_context;

        if me == 0 {
            self.saw(Seen::INSTRUMENTED);
        }
        if role == Role::Test && !self.has_test_begun {
            self.has_test_begun = true;
            self.shared.outcome.test_thread = me;
        }
        if self.shared.roll_call.is_on {
            self.shared.roll_call.answer(class);
        }
        if begins_context {
            self.begin_lock_call(me, class.lock, address);
        }
        if is_called_by_user && trace == TraceRole::Uses(Use::Transfer(End::Sender)) {
            self.note_send(me);
        }
        match class.purpose {
            Purpose::Accept => self.saw(Seen::ACCEPT),
            Purpose::LocalSet => self.note_local_set(me),
            _ => {}
        }
        if role == Role::CreatesTask {
            self.note_spawn(me);
            self.end_set_up(me);
        }
        if owner == Owner::Library && is_called_by_user {
            self.threads[me].operation = Operation {
                is_due: role != Role::Logs,
                commutes: role == Role::Commutes
                    && self.shared.plan.granularity == Granularity::Reduced,
                ..Operation::default()
            };
        }
        if begins_user_code {
            if me != self.shared.outcome.test_thread {
                self.saw(Seen::THREADS);
            }
            if self.shared.plan.granularity == Granularity::Around {
                return Then::Switch;
            }
        }
        if self.injects(FaultKind::Cancel) {
            self.follow_entry(me, role);
        }
        match role {
            Role::None | Role::Commutes | Role::Combines => Then::GoOn,
            _ => self.enter_special(me, role),
        }
    }

    #[inline(never)]
    fn enter_special(&mut self, me: usize, role: Role) -> Then {
        let parent = *self.threads[me]
            .frames
            .iter()
            .nth_back(1)
            .unwrap_or(&Frame::ROOT);
        match role {
            Role::Opaque if self.threads[me].operation.is_due => {
                self.saw(Seen::SHARING);
                return Then::Step;
            }
            Role::CancelsTasks if parent.is_user && self.runs_test_function(me) => {
                self.saw(Seen::TOKIO);
                self.check_cycles_at_shutdown();
            }
            Role::Communicates | Role::CreatesTask | Role::JoinsFutures
                if parent.touches && !self.is_within(me, Role::StartsWorkers) =>
            {
                self.saw(Seen::SHARING)
            }
            Role::Elapses => self.note_timeout(me),
            Role::PollsTimeout => self.saw(Seen::SHARING),
            Role::StartsPoll => self.start_poll(me, parent.is_user),
            Role::Test if parent.task == 0 => self.threads[me].batch.settles = false,
            Role::ReadsOutside | Role::UsesOutside
                if parent.is_user && parent.role != Role::UsesOutside =>
            {
                if role == Role::UsesOutside {
                    self.saw(Seen::OUTSIDE);
                    self.touch(me, OUTSIDE, Access::Write);
                }
                self.touch(me, OUTSIDE, Access::Read);
                self.threads[me].operation = Operation::default();
                return Then::Step;
            }
            Role::SpawnsBlockingTask if !self.is_within(me, Role::StartsWorkers) => {
                self.saw(Seen::BLOCKING_TASKS)
            }
            Role::RunsBlockingTask if self.has_seen(Seen::BLOCKING_TASKS) => return Then::Switch,
            Role::Atomic => {
                // The address is unknown, so any other thread may use it too.
                if self.has_seen(Seen::THREADS) || self.shared.outcome.n_running > 2 {
                    self.saw(Seen::SHARING);
                }
                return Then::Access;
            }
            Role::PollsTask => {
                self.saw(Seen::TASKS);
                self.saw(if parent.has_user {
                    Seen::LOCAL_TASKS
                } else {
                    Seen::THREADS
                });
                self.n_polls += 1;
                if parent.is_in_worker && parent.task == 0 {
                    self.join_sharing(me);
                }
                self.threads[me].operation = Operation {
                    names_task: Some(self.n_polls),
                    ..Operation::default()
                };
                return Then::Switch;
            }
            Role::EndsTask if parent.task > 0 => {
                self.tasks.retain(|_, task| *task != parent.task);
                self.resume(self.actor(me));
                self.record(me, EventKind::Ends, 0);
            }
            Role::Yields => {
                self.threads[me].operation.is_due = false;
                self.threads[me].batch.settles |=
                    parent.task == 0 && me == self.shared.outcome.test_thread;
                if self.has_seen(Seen::MADE_PARALLEL) && self.runs_test_function(me) {
                    self.saw(Seen::SETTLED);
                    self.settles_since = Some(self.shared.outcome.n_steps);
                }
                // On one thread, a task that yields would also go on only after the test function.
                let settles = self.settles_since.is_some()
                    && (parent.task > 0 || self.runs_test_function(me));
                return if settles { Then::Settle } else { Then::Yield };
            }
            Role::PausesTime if self.has_seen(Seen::MADE_PARALLEL) => {
                self.shared.outcome.has_steered_clock = self.is_test_thread(me);
                self.stop(Stop::NeedsCurrentThread)
            }
            Role::Composite | Role::JoinsTask | Role::CancelsTasks if parent.is_user => {
                self.saw(Seen::TOKIO)
            }
            Role::UnlocksOutput if parent.is_user => self.saw(Seen::OUTPUT_LOCK),
            Role::Sleeps => self.saw(Seen::TIME),
            Role::ReadsClock if parent.is_user => self.saw(Seen::TIME),
            Role::Draws if parent.is_user => {
                self.saw(Seen::RANDOM);
                self.saw(Seen::SHARING);
            }
            Role::HashesInstant => self.note_clock_seed(me),
            Role::SeedsHasher if parent.is_user => self.saw(Seen::HASHER),
            _ => {}
        }
        Then::GoOn
    }

    #[inline]
    fn leave(&mut self, me: usize, stack: usize) -> Then {
        self.unwind(me, stack);
        if self.is_traced {
            self.trace_return(me, stack);
        }
        if self.seeks_repetition() {
            self.note_return_in_window(me, stack);
        }
        match self.threads[me].frames.last() {
            Some(frame) if frame.stack == stack => self.pop_frame(me, stack),
            _ => Then::GoOn,
        }
    }

    #[inline]
    fn pop_frame(&mut self, me: usize, stack: usize) -> Then {
        let frame = *self.top(me);
        if frame.role == Role::PollsTask {
            self.record(me, EventKind::Suspends, 0);
        }
        if frame.begins_context {
            self.end_lock_call(me);
        }
        self.unwind(me, stack + 1);
        if frame.role == Role::Test
            && me == self.shared.outcome.test_thread
            && !self.is_under_test(me)
        {
            self.note_left_cycles();
            if self.shared.plan.lingers {
                self.settles_since = Some(self.shared.outcome.n_steps);
                return Then::Settle;
            }
        }
        if frame.role == Role::PollsTask && self.top(me).task == 0 {
            self.leave_sharing(me);
        }
        if frame.role == Role::PollsTask && self.shared.plan.rotates_workers {
            self.threads[me].operation.follows_poll = true;
            return Then::Switch;
        }
        let returns_to_user = self.top(me).is_user;
        match (frame.is_user, returns_to_user) {
            // After a callback that took steps, the rest of the library's work is a new operation.
            (true, false)
                if frame.n_operations != self.threads[me].n_operations
                    || self.shared.plan.granularity == Granularity::Around =>
            {
                self.threads[me].operation = Operation {
                    is_due: true,
                    ..Operation::default()
                };
                Then::GoOn
            }
            (false, true)
                if self.shared.plan.granularity == Granularity::Around
                    && self.threads[me].operation.has_stepped =>
            {
                Then::Switch
            }
            _ => Then::GoOn,
        }
    }

    /// Returns `true` for an access of a muted logger, unless that may be spinning.
    #[inline(always)]
    fn skips_access(&mut self, me: usize) -> bool {
        if !self.top(me).is_muted {
            return false;
        }
        let n_accesses = &mut self.threads[me].operation.n_accesses;
        *n_accesses = n_accesses.wrapping_add(1);
        !n_accesses.is_multiple_of(ACCESSES_MAX)
    }

    #[inline]
    fn before_access(&mut self, me: usize) -> Then {
        let frame = *self.top(me);
        if frame.is_muted {
            return Then::Yield;
        }
        let operation = &mut self.threads[me].operation;
        if frame.is_user {
            *operation = Operation::default();
            return Then::Step;
        }
        operation.n_accesses += 1;
        if operation.is_due {
            Then::Step
        } else if operation.n_accesses.is_multiple_of(ACCESSES_MAX) && frame.has_user {
            Then::Yield
        } else if !self.shared.plan.granularity.is_coarse()
            && frame.has_user
            && operation.names_task.is_none()
        {
            Then::Switch
        } else {
            Then::GoOn
        }
    }

    #[inline]
    fn after_access(&mut self, me: usize, address: usize, kind: Access, values: Values) -> Then {
        if values.has_changed() {
            self.n_quiet_steps = 0;
            if self.seeks_repetition() {
                self.note_change_in_window(me, address, values);
            }
        }
        if let Some(poll) = self.threads[me].operation.names_task.take() {
            self.name_task(me, address, poll);
        }
        if self.threads[me].operation.completes_task {
            self.note_completion(me, address);
        }
        if self.is_traced {
            self.trace_access(me, address);
            self.detail_access(me, address, kind, values);
        }
        if self.shared.uses.is_on {
            self.note_access(me, address, kind, values);
        }
        self.locate_object(me, address, kind);
        self.touch(me, address, kind);
        self.follow_access(me, address, values);
        if self.shared.plan.granularity == Granularity::Around && self.top(me).is_user {
            Then::Switch
        } else {
            Then::GoOn
        }
    }

    pub(super) fn is_within(&self, me: usize, role: Role) -> bool {
        let mut frames = self.threads[me].frames.iter();
        frames.any(|frame| frame.role == role)
    }

    pub(super) fn runs_test_function(&self, me: usize) -> bool {
        let frame = *self.top(me);
        // The helper that has built the runtime may also drive the test's future.
        let is_in_test = frame.is_in_test
            || (self.shared.outcome.has_helper_runtime && self.runs_only_test_code(me));
        self.is_test_thread(me) && frame.task == 0 && is_in_test
    }

    /// Returns `true` if a thread is in the test or its helpers, and in no function of the workspace or its dependencies.
    pub(super) fn runs_only_test_code(&self, me: usize) -> bool {
        let mut owned = self.threads[me]
            .frames
            .iter()
            .filter(|frame| frame.is_owned);
        self.top(me).has_user && owned.all(|frame| frame.source == Source::Test)
    }
}
