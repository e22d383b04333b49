//! The translation of lock calls into the events of the wait-for graph.
//!
//! The hooks see neither arguments nor results. So a blocking lock is the first atomic that its
//! acquisition touches, and an async lock is the semaphore that tokio reports. Any change of that
//! atomic outside an acquisition counts as a release, so an unknown method can only hide a cycle.

use super::frame::Frame;
use super::threads::Wait;
use super::{Execution, Values};
use crate::class::{Class, Role};
use crate::lock_methods::{LockRole, Method};
use crate::shared::{Actor, Certainty, Site};
use crate::trace::EntryKind;
use crate::waits::internal::{Action, Event, Hold, LockKind, Mode, Target, WaitGraph};

/// The call of the code under test that a frame is part of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// Each call of the test copies it, which is quickest as one word.
#[repr(u8, align(8))]
pub(super) enum LockContext {
    None,
    /// An operation on a lock. The locks of which that one is built are not followed.
    Operation(Method),
    /// A call that may initialise a `Once`, outside the initialiser.
    Once,
    /// A method without a row, outside its callbacks.
    Wrapper {
        is_async: bool,
    },
    /// The poll of a `JoinHandle`.
    Join,
    Neutral,
}

/// A thread's use of locks.
#[derive(Default)]
pub(super) struct LockState {
    call: LockCall,
    /// The running wrapper, unless it has called a known operation.
    wrapper: Option<WrapperCall>,
    /// The mutexes that were held when the wait on a condition variable began.
    held_before_wait: Vec<(usize, Site)>,
    /// The running initialisers: the stack pointer of each, and its `Once`.
    initialisers: Vec<(usize, usize)>,
}

/// The progress of a thread's latest operation or join.
#[derive(Clone, Copy, Default)]
struct LockCall {
    /// The first atomic that the call touched.
    atomic: Option<usize>,
    /// The semaphore of an async lock.
    semaphore: Option<usize>,
    /// The number of times that the call changed the lock's state.
    n_changes: u32,
    /// The deadline of a timed attempt that had to block.
    deadline_ns: Option<u64>,
    /// The result of [`Execution::may_yield_under_lock`] when the call began.
    may_yield: bool,
}

struct WrapperCall {
    function: usize,
    /// `true` once the call has blocked or changed an atomic, which `new` and `map` never do.
    has_effect: bool,
}

impl LockContext {
    /// Returns `true` if a callee with this role begins a call, even inside a library.
    #[inline]
    pub(super) fn is_interested_in(self, role: LockRole) -> bool {
        match self {
            // An async lock uses blocking ones for its queue, and to park a thread.
            LockContext::Wrapper { is_async } => matches!(role,
                LockRole::Operation(method) | LockRole::RawOperation(method) if method.kind.is_async() == is_async),
            LockContext::Once => role == LockRole::Initialiser,
            _ => false,
        }
    }

    /// Returns the context of the call that a function begins, if it begins one.
    #[inline]
    pub(super) fn begun_by(class: &Class, parent: &Frame) -> Option<LockContext> {
        if class.lock == LockRole::None {
            return (class.role == Role::JoinsTask && parent.is_user).then_some(LockContext::Join);
        }
        let is_nested = parent.context.is_interested_in(class.lock);
        let is_direct = parent.is_user && !matches!(parent.context, LockContext::Operation(_));
        Some(match class.lock {
            LockRole::Initialiser if is_nested => LockContext::None,
            // Only the outermost guard of a reentrant mutex takes the raw mutex inside it.
            LockRole::Operation(method) | LockRole::RawOperation(method)
                if (is_nested || is_direct)
                    && matches!(
                        method.action,
                        Action::Acquire(Mode::Reentrant) | Action::Try(Mode::Reentrant)
                    ) =>
            {
                LockContext::Wrapper { is_async: false }
            }
            LockRole::RawOperation(method) if is_nested => LockContext::Operation(method),
            _ if !is_nested && !is_direct => return None,
            LockRole::Operation(method) if method.action == Action::Initialise => LockContext::Once,
            LockRole::Operation(method) => LockContext::Operation(Method {
                offers_yield: method.offers_yield && is_direct,
                ..method
            }),
            LockRole::Wrapper { is_async } => LockContext::Wrapper { is_async },
            LockRole::PermitWrapper => LockContext::Wrapper { is_async: true },
            LockRole::CondvarWait => LockContext::Wrapper { is_async: false },
            LockRole::Neutral => LockContext::Neutral,
            LockRole::None | LockRole::Initialiser | LockRole::RawOperation(_) => return None,
        })
    }

    /// Returns `true` if code under test that runs here is a callback, and so no part of the call.
    /// Inside an operation it is a raw lock instead, as in `dashmap`.
    #[inline]
    pub(super) fn has_callbacks(self) -> bool {
        matches!(self, LockContext::Once | LockContext::Wrapper { .. })
    }

    /// Returns `true` if the call is sure to write to its object, so that its reads add nothing.
    pub(super) fn always_writes(self) -> bool {
        match self {
            LockContext::Operation(method) => match method.action {
                Action::Try(mode) => mode == Mode::Write && !method.kind.is_async(),
                _ => true,
            },
            context => context == LockContext::Join,
        }
    }
}

impl Execution {
    pub(super) fn actor(&self, thread: usize) -> Actor {
        Actor::of(thread, self.top(thread).task)
    }

    /// Returns the actor that a blocking call stops. Tasks that share a thread stop together.
    pub(super) fn blocked_actor(&self, thread: usize) -> Actor {
        if self.top(thread).is_in_worker {
            self.actor(thread)
        } else {
            Actor::Thread(thread)
        }
    }

    fn actor_for(&self, thread: usize, kind: LockKind) -> Actor {
        if kind.is_async() {
            self.actor(thread)
        } else {
            self.blocked_actor(thread)
        }
    }

    /// Returns the guards of a thread, and of the task that it polls.
    pub(super) fn held_set(&self, me: usize) -> impl Iterator<Item = (usize, &Hold<Actor, Site>)> {
        let actors = [self.actor(me), self.blocked_actor(me)];
        self.graph
            .holds()
            .filter(move |(_, hold)| actors.contains(&hold.holder))
    }

    /// Returns `true` if a guard is held under which the future of `block_on` may be made to yield.
    pub(super) fn may_yield_under_lock(&self, me: usize) -> bool {
        match self.top(me).context {
            // An acquisition may have its permits already.
            LockContext::Operation(_) => self.threads[me].locks.call.may_yield,
            _ => self.holds_yielding_guard(me),
        }
    }

    fn holds_yielding_guard(&self, me: usize) -> bool {
        self.held_set(me)
            .any(|(_, hold)| hold.site.yields_in == Some(hold.mode))
    }

    /// Notes that a thread has started another. Of nested scopes, the outermost waits for it in any case.
    pub(crate) fn spawned(&mut self, me: usize, child: usize) {
        self.note_spawn(me);
        let frames = &self.threads[me].frames;
        let scope = frames
            .iter()
            .find(|frame| frame.role == Role::Scopes)
            .filter(|_| self.is_within(me, Role::SpawnsScoped))
            .map(|frame| frame.stack);
        if let Some(scope) = scope {
            self.graph
                .apply(Actor::Thread(child), Event::SpawnIn(scope));
        }
        self.trace(
            me,
            EntryKind::Spawn {
                thread: child,
                scope,
            },
        );
    }

    /// Notes that a message may carry the sender's guards to anyone.
    #[inline(never)]
    pub(super) fn note_send(&mut self, me: usize) {
        self.doubt_movable_guards(me, |guard| guard.certainty = Certainty::Possible);
    }

    /// Notes that a new thread or task may have its spawner's guards.
    #[inline(never)]
    pub(super) fn note_spawn(&mut self, me: usize) {
        self.doubt_movable_guards(me, |guard| guard.may_be_with_child = true);
    }

    fn doubt_movable_guards(&mut self, me: usize, doubt: fn(&mut Site)) {
        for actor in [self.actor(me), self.blocked_actor(me)] {
            self.graph
                .guard_sites_mut(actor)
                .filter(|guard| guard.is_movable)
                .for_each(doubt);
        }
    }

    /// Releases the `Once`s whose initialisers have panicked, and so have not returned through a hook.
    fn release_unwound_initialisers(&mut self, me: usize) {
        while let Some(&(stack, once)) = self.threads[me].locks.initialisers.last() {
            let thread = &mut self.threads[me];
            if thread
                .frames
                .iter()
                .any(|frame| frame.stack == stack && frame.is_initialiser())
            {
                break;
            }
            thread.locks.initialisers.pop();
            if latest_hold(&self.graph, once, self.blocked_actor(me)).is_some() {
                self.release_blocking(me, once);
            }
        }
    }

    /// Handles the entry of a function for which [`LockContext::begun_by`] has a context.
    #[inline(never)]
    pub(super) fn begin_lock_call(&mut self, me: usize, role: LockRole, function: usize) {
        let frame = *self.top(me);
        let state = &mut self.threads[me].locks;
        let outer = std::mem::take(&mut state.call);
        state.wrapper = None;
        match role {
            LockRole::Operation(method) | LockRole::RawOperation(method) => {
                if method.kind.is_async() {
                    self.threads[me].locks.call.may_yield = self.holds_yielding_guard(me);
                }
                if matches!(method.action, Action::Acquire(mode) if !matches!(mode, Mode::Permit | Mode::Reentrant))
                {
                    self.begin_acquisition(me);
                }
            }
            LockRole::Initialiser => {
                let Some(once) = outer.atomic else { return };
                state.initialisers.push((frame.stack, once));
                self.acquire(me, once, Mode::Write, self.guard_site(me, LockKind::Once));
            }
            LockRole::Wrapper { .. } => {
                state.wrapper = Some(WrapperCall {
                    function,
                    has_effect: false,
                });
            }
            LockRole::CondvarWait => {
                let mutexes = self
                    .held_set(me)
                    .filter(|(_, hold)| hold.mode == Mode::Write && !hold.site.is_async);
                let mutexes = mutexes.map(|(lock, hold)| (lock, hold.site)).collect();
                self.threads[me].locks.held_before_wait = mutexes;
            }
            LockRole::None | LockRole::PermitWrapper | LockRole::Neutral => {}
        }
    }

    /// Handles the return of a function that began a call. Its frame is still the innermost.
    #[inline(never)]
    pub(super) fn end_lock_call(&mut self, me: usize) {
        let frame = *self.top(me);
        match frame.context {
            LockContext::Operation(method) => self.end_operation(me, method),
            LockContext::Wrapper { .. } if frame.role == Role::Opaque => self.end_condvar_wait(me),
            LockContext::Wrapper { .. } => {
                if let Some(call) = self.threads[me].locks.wrapper.take()
                    && call.has_effect
                {
                    self.shared.unknown_methods.add(call.function);
                }
            }
            // An initialiser ends, and with it those inside it that have panicked.
            LockContext::None => {
                while let Some((_, once)) = self.threads[me]
                    .locks
                    .initialisers
                    .pop_if(|(stack, _)| *stack <= frame.stack)
                {
                    self.release_blocking(me, once);
                }
            }
            LockContext::Once | LockContext::Join | LockContext::Neutral => {}
        }
    }

    fn end_operation(&mut self, me: usize, method: Method) {
        let call = self.threads[me].locks.call;
        let lock = if method.kind.is_async() {
            call.semaphore
        } else {
            call.atomic
        };
        let Some(lock) = lock else { return };
        match method.action {
            Action::Acquire(mode) if !method.kind.is_async() => self.grant(me, lock, mode, method),
            Action::Try(mode) if self.has_succeeded(me, lock, mode, method.kind) => {
                self.grant(me, lock, mode, method);
            }
            _ => {}
        }
    }

    /// Returns `true` if the attempt that has just ended is known to have got its lock.
    fn has_succeeded(&self, me: usize, lock: usize, mode: Mode, kind: LockKind) -> bool {
        let call = self.threads[me].locks.call;
        let has_got_it = match call.deadline_ns {
            // An attempt gives up only at its deadline.
            Some(deadline_ns) => self.clock.now_ns < deadline_ns,
            // A failure leaves the state alone, or takes its change back.
            None => call.n_changes == 1,
        };
        // The one change of a raw lock may also be a waiter's flag.
        let mut holds = self.graph.holds_of(lock).iter();
        has_got_it && !(kind == LockKind::Raw && holds.any(|hold| mode.conflicts_with(hold.mode)))
    }

    /// Takes back the mutex of a condition variable, which `std` does in precompiled code.
    fn end_condvar_wait(&mut self, me: usize) {
        let actor = self.blocked_actor(me);
        for (lock, site) in std::mem::take(&mut self.threads[me].locks.held_before_wait) {
            let hold = Hold {
                holder: actor,
                mode: Mode::Write,
                site,
            };
            if self.graph.holds_of(lock) != [hold] {
                self.acquire(me, lock, Mode::Write, site);
            }
        }
    }

    /// Follows an atomic access, which may name the object of a call or release a lock.
    #[inline]
    pub(super) fn follow_access(&mut self, me: usize, address: usize, values: Values) {
        let context = self.top(me).context;
        // Only a call's first access and its changes matter.
        if !values.has_changed() && self.threads[me].locks.call.atomic.is_some() {
            return;
        }
        let state = &mut self.threads[me].locks;
        match context {
            LockContext::Operation(method) => {
                return self.follow_operation(me, method, address, values);
            }
            LockContext::Join if state.call.atomic.is_none() => {
                state.call.atomic = Some(address);
                return self.await_task(me, address);
            }
            LockContext::Neutral => return,
            LockContext::Once => _ = state.call.atomic.get_or_insert(address),
            LockContext::Wrapper { .. } if values.has_changed() => state.note_effect(),
            LockContext::None | LockContext::Join | LockContext::Wrapper { .. } => {}
        }
        if values.has_changed() {
            self.release_blocking(me, address);
        }
    }

    #[inline(never)]
    fn follow_operation(&mut self, me: usize, method: Method, address: usize, values: Values) {
        let call = &mut self.threads[me].locks.call;
        if let Action::Release(_) = method.action {
            // An unlock may change the state again to wake a waiter, but gives up only one guard.
            if values.has_changed() && call.n_changes == 0 && self.release_blocking(me, address) {
                self.threads[me].locks.call.n_changes = 1;
            }
            return;
        }

        let is_first = call.atomic.is_none();
        if *call.atomic.get_or_insert(address) == address && values.has_changed() {
            call.n_changes += 1;
        }
        if !is_first {
            return;
        }
        self.sampler.lets_go(me);
        match method.action {
            Action::Downgrade(mode) if !method.kind.is_async() => {
                self.emit(me, self.blocked_actor(me), Event::Convert(address, mode));
            }
            // The lock is free, so its holders have leaked their guards of a former one.
            _ if method.kind == LockKind::Std && values.before == 0 => {
                self.graph.forget_holds(address)
            }
            _ => {}
        }
    }

    /// Notes the poll of the `JoinHandle` of the task at `header`. That task may have been aborted.
    fn await_task(&mut self, me: usize, header: usize) {
        if let Some(task) = self.tasks.get(&header) {
            self.request_async(me, Target::Join(Actor::Task(*task)), Certainty::Possible);
        }
    }

    /// Notes that tokio has polled a semaphore, or is about to try it.
    pub(crate) fn polled_semaphore(&mut self, me: usize, semaphore: usize, is_ready: bool) {
        let LockContext::Operation(method) = self.top(me).context else {
            return;
        };
        self.threads[me].locks.call.semaphore = Some(semaphore);
        match method.action {
            Action::Acquire(mode) if is_ready => self.grant(me, semaphore, mode, method),
            Action::Acquire(mode) => {
                let certainty = if self.has_alternative(me) {
                    Certainty::Possible
                } else {
                    Certainty::Likely
                };
                self.request_async(me, Target::Lock(semaphore, mode), certainty);
            }
            _ => {}
        }
    }

    /// Returns `true` unless only plain `await`s lead from the executor to the running future.
    fn has_alternative(&self, me: usize) -> bool {
        let thread = &self.threads[me];
        let roles = thread.frames.iter().rev().map(|frame| frame.role);
        thread.batch.polls_by_hand
            || roles
                .take_while(|role| !matches!(role, Role::PollsTask | Role::Manages))
                .any(|role| {
                    matches!(
                        role,
                        Role::Combines | Role::Communicates | Role::PollsTimeout
                    )
                })
    }

    pub(crate) fn released_semaphore(&mut self, me: usize, semaphore: usize) {
        if self.graph.holds_of(semaphore).is_empty() {
            if !self.permits.holds_of(semaphore).is_empty() {
                self.emit_permit(me, Event::Release(semaphore));
            }
            return;
        }
        let event = match self.top(me).context {
            LockContext::Operation(Method {
                action: Action::Downgrade(mode),
                ..
            }) => Event::Convert(semaphore, mode),
            _ => Event::Release(semaphore),
        };
        self.emit(me, self.actor(me), event);
    }

    /// Notes that an acquisition has succeeded.
    fn grant(&mut self, me: usize, lock: usize, mode: Mode, method: Method) {
        let actor = self.actor_for(me, method.kind);
        self.shared.outcome.lock_digest =
            self.shared.outcome.lock_digest.rotate_left(7) ^ lock as u64;
        if mode == Mode::Permit {
            return self.grant_permit(me, lock);
        }
        if mode == Mode::Upgrade {
            return self.emit(me, actor, Event::Convert(lock, Mode::Write));
        }
        let site = Site {
            yields_in: method.offers_yield.then_some(mode),
            is_movable: method.has_movable_guard,
            ..self.guard_site(me, method.kind)
        };
        if site.is_async
            && let Some(earlier) = latest_hold(&self.graph, lock, actor)
        {
            if earlier.site.call == site.call {
                // An acquisition that yields after it got its permits is ready twice.
                self.emit(me, actor, Event::Release(lock));
            } else if method.offers_yield {
                // Replay tokens count the chances to yield under only the latest read of a lock.
                let site = Site {
                    yields_in: None,
                    ..earlier.site
                };
                self.graph.apply(actor, Event::Release(lock));
                self.graph
                    .apply(actor, Event::Acquire(lock, earlier.mode, site));
            }
        }
        self.acquire(me, lock, mode, site);
        self.end_acquisition(me, site.call);
    }

    /// Notes that an actor has permits. Those that one call takes in a row count as one.
    fn grant_permit(&mut self, me: usize, semaphore: usize) {
        let actor = self.actor(me);
        let site = self.guard_site(me, LockKind::Owned);
        self.resume(actor);
        if latest_hold(&self.permits, semaphore, actor)
            .is_some_and(|hold| hold.site.call == site.call)
        {
            self.emit_permit(me, Event::Release(semaphore));
        }
        self.emit_permit(me, Event::Acquire(semaphore, Mode::Permit, site));
    }

    fn guard_site(&self, me: usize, kind: LockKind) -> Site {
        Site {
            certainty: certainty_of(kind),
            is_async: kind.is_async(),
            is_once: kind == LockKind::Once,
            call: self.top(me).user_call,
            is_of_local_task: self.actor_for(me, kind) != self.actor(me),
            ..Site::default()
        }
    }

    fn acquire(&mut self, me: usize, lock: usize, mode: Mode, site: Site) {
        let actor = if site.is_async {
            self.actor(me)
        } else {
            self.blocked_actor(me)
        };
        self.emit(me, actor, Event::Acquire(lock, mode, site));
    }

    /// Releases the blocking lock whose state is at `address`. Returns `false` if none is held.
    fn release_blocking(&mut self, me: usize, address: usize) -> bool {
        // A semaphore may have the address of the mutex of its queue.
        let is_held = self
            .graph
            .holds_of(address)
            .iter()
            .any(|hold| !hold.site.is_async);
        if is_held {
            self.emit(me, self.blocked_actor(me), Event::Release(address));
        }
        is_held
    }

    /// Notes that a thread blocks. A wait with a deadline closes no cycle.
    pub(super) fn blocks_on(&mut self, me: usize, wait: &Wait, deadline_ns: Option<u64>) {
        self.release_unwound_initialisers(me);
        let state = &mut self.threads[me].locks;
        state.call.deadline_ns = deadline_ns.or(state.call.deadline_ns);
        match wait {
            _ if deadline_ns.is_some() => {}
            Wait::Thread(other) => {
                self.request(me, Target::Join(Actor::Thread(*other)), Certainty::Certain)
            }
            Wait::Futex(futex) => self.blocks_on_futex(me, *futex),
            Wait::Descriptors(_) | Wait::Time | Wait::Others | Wait::Call(_) => {}
        }
    }

    fn blocks_on_futex(&mut self, me: usize, futex: usize) {
        let context = self.top(me).context;
        let thread = &mut self.threads[me];
        match (context, thread.locks.call.atomic) {
            (
                LockContext::Operation(Method {
                    kind,
                    action: Action::Acquire(mode),
                    ..
                }),
                Some(lock),
            ) if !kind.is_async() => {
                self.request(me, Target::Lock(lock, mode), certainty_of(kind));
            }
            (LockContext::Once, Some(once)) => {
                self.request(me, Target::Lock(once, Mode::Write), Certainty::Certain);
            }
            // `Once::wait` is precompiled, so only its futex tells which `Once` it waits for.
            _ if self
                .graph
                .holds_of(futex)
                .iter()
                .any(|hold| hold.site.is_once) =>
            {
                self.request(me, Target::Lock(futex, Mode::Write), Certainty::Certain);
            }
            // A condition variable of `std` was notified, and waits for its mutex.
            _ if thread
                .locks
                .held_before_wait
                .iter()
                .any(|(lock, _)| *lock == futex) =>
            {
                let actor = self.blocked_actor(me);
                if latest_hold(&self.graph, futex, actor).is_some() {
                    self.emit(me, actor, Event::Release(futex));
                }
                self.request(me, Target::Lock(futex, Mode::Write), Certainty::Certain);
            }
            (LockContext::Wrapper { .. }, _) => thread.locks.note_effect(),
            _ => {
                let mut library = thread
                    .frames
                    .iter()
                    .rev()
                    .take_while(|frame| !frame.is_user);
                if let Some(scope) = library.find(|frame| frame.role == Role::Scopes) {
                    let target = Target::Scope(scope.stack);
                    self.request(me, target, Certainty::Likely);
                }
            }
        }
    }
}

impl LockState {
    fn note_effect(&mut self) {
        if let Some(call) = &mut self.wrapper {
            call.has_effect = true;
        }
    }
}

fn latest_hold(
    graph: &WaitGraph<Actor, usize, Site>,
    lock: usize,
    actor: Actor,
) -> Option<Hold<Actor, Site>> {
    graph
        .holds_of(lock)
        .iter()
        .rfind(|hold| hold.holder == actor)
        .copied()
}

/// Returns the certainty that a guard stays with the actor that acquired it.
fn certainty_of(kind: LockKind) -> Certainty {
    match kind {
        LockKind::Std | LockKind::Once => Certainty::Certain,
        LockKind::Raw | LockKind::Map | LockKind::Async => Certainty::Likely,
        LockKind::Owned => Certainty::Possible,
    }
}
