//! The start, end and join of threads and tasks.

use std::any::type_name;
use std::fmt::Debug;
use std::mem::discriminant;
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use super::{Caller, WaitPoint};
use crate::actor::{
    Actor, HandleState, Role, State, Status, Target, hash, with_local, with_local_or,
};
use crate::clock::Clock;
use crate::history::Access;
use crate::settings::SETTINGS;
use crate::site::is_in_workspace;
use crate::waits::internal::{Ending, Mode};
use crate::{diagnostics, internals, record, registry};

/// The runtime's part of a join handle.
#[derive(Default)]
pub struct Handle(Option<Arc<Actor>>);

/// A spawned actor, which ends when this value is dropped, at the latest.
pub(crate) struct ActorGuard(pub(super) Option<Arc<Actor>>);

/// Creates a child of the running actor.
#[track_caller]
pub(crate) fn spawn(role: Role) -> (ActorGuard, Handle) {
    let spawned_at = Caller::get().0;
    let child = with_local(|local| {
        let mut child = Actor::new(local.actor.test, role);
        let mut state = local.actor.act();
        child.spawned_at = spawned_at;
        child.parent = local.actor.id;
        child.parent_epoch = state.epoch;
        child.state_mut().clock = state.clock.clone();
        state.epoch = state.epoch.saturating_add(1);
        drop(state);
        registry::register(child)
    });
    (ActorGuard(child.clone()), Handle(child))
}

/// Orders the running actor after the events of `clock`.
pub(crate) fn join(clock: &Clock) {
    with_local(|local| order_after(&mut local.actor.act(), clock));
}

fn order_after(state: &mut State, clock: &Clock) {
    state.clock.merge(clock);
    state.epoch = state.epoch.saturating_add(1);
}

impl Handle {
    #[track_caller]
    pub(crate) fn wait_point(&self) -> WaitPoint {
        let at = Location::caller();
        match &self.0 {
            Some(actor) if actor.spawned_at.is_some() || is_in_workspace(at) => {
                WaitPoint(Some((Target::Join(actor.id), at)))
            }
            _ => WaitPoint(None),
        }
    }

    /// Passes on the result of polling a task's handle.
    #[track_caller]
    pub fn polled<T>(&self, result: Poll<T>, context: &Context<'_>) -> Poll<T> {
        if result.is_ready() {
            self.joined();
        } else {
            self.wait_point().suspend(context);
        }
        result
    }

    /// Ends the wait for the actor, and orders the running actor after it.
    #[track_caller]
    pub(crate) fn joined(&self) {
        let Some(actor) = &self.0 else { return };
        actor.is_joined.store(true, Relaxed);
        let mut state = actor.state();
        state.handle = HandleState::Read;
        let clock = std::mem::take(&mut state.clock);
        drop(state);

        let at = Location::caller();
        with_local(|local| {
            let mut state = local.actor.act();
            state.end_wait(Target::Join(actor.id), at);
            order_after(&mut state, &clock);
        });
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let Some(actor) = &self.0 else { return };
        if !actor.is_joined.load(Relaxed) {
            with_local(|_| {
                let mut state = actor.state();
                state.handle = HandleState::Dropped;
                note_lost_failure(actor, &state);
            });
        }
    }
}

impl ActorGuard {
    /// Runs the body of a new thread.
    pub(crate) fn run<T>(mut self, body: impl FnOnce() -> T) -> T {
        with_local_or(|| self.0.clone(), |_| ());
        let inherited = diagnostics::last_os_error();
        let output = body();
        self.keep_os_error(inherited);
        self.returned(&output);
        output
    }

    pub(super) fn returned<T>(&mut self, output: &T) {
        if is_err(output) {
            self.keep_error(type_name::<T>(), internals::error_of(output));
            self.end(Ending::Failed);
        } else {
            self.end(Ending::Returned);
        }
    }

    /// Keeps the thread's `errno`, unless it stems from the thread's start.
    fn keep_os_error(&self, inherited: Option<i32>) {
        let code = diagnostics::last_os_error();
        if code != inherited {
            with_local(|local| local.actor.act().diagnostics().os_error = code);
        }
    }

    fn keep_error(&self, result_type: &'static str, error: Option<&dyn Debug>) {
        let Some(actor) = &self.0 else { return };
        with_local(|_| {
            // Formatting runs the program's code and can be slow, so the user must have asked about hangs.
            let is_wanted = SETTINGS.chosen_hang_after_ms.is_some() && actor.is_of_workspace();
            let text = error
                .filter(|_| is_wanted)
                .and_then(diagnostics::error_text);
            let mut state = actor.act();
            state.diagnostics().result_type = Some(result_type);
            state.diagnostics().error = text;
        });
    }

    fn end(&mut self, end: Ending) {
        let Some(actor) = self.0.take() else { return };
        with_local(|_| {
            let mut state = actor.act();
            state.status = Status::Ended(end);
            state.waits.clear();
            for hold in state.held.drain(..) {
                registry::mark_moved(&hold);
                if hold.mode() == Mode::Permit {
                    actor
                        .history
                        .add(Access::LeavePermit, hold.lock, hold.site.call.at);
                }
            }
            if state.handle == HandleState::Dropped {
                note_lost_failure(&actor, &state);
            }
            // Dropping a waker runs foreign code, so it happens after the lock is released.
            let wakers = (state.waker.take(), std::mem::take(&mut state.probe));
            drop(state);
            registry::keep_ended(actor, end);
            wakers
        });
    }
}

impl Drop for ActorGuard {
    fn drop(&mut self) {
        // Only a panic leaves an actor that has started in the status `Running`.
        let has_panicked = self.0.as_ref().is_some_and(|actor| {
            let state = actor.state();
            state.status == Status::Running && state.thread != 0
        });
        self.end(if has_panicked {
            Ending::Panicked
        } else {
            Ending::Cancelled
        });
    }
}

/// Returns `true` for the `Err` of any `Result`. A spawn puts no bound on its output, so this goes by
/// the type's name and the variant's number.
fn is_err<T>(output: &T) -> bool {
    is_result(type_name::<T>())
        && hash(discriminant(output)) == hash(discriminant(&Err::<(), ()>(())))
}

#[inline]
fn is_result(name: &str) -> bool {
    // Unlike a search for the `<`, this folds into a constant.
    let start = type_name::<Result<u8, u8>>().strip_suffix("u8, u8>");
    start.is_some_and(|start| name.starts_with(start))
}

/// Notes the failure of an actor whose handle has not been read.
pub(crate) fn note_lost_failure(actor: &Actor, state: &State) {
    if let (Some(at), Status::Ended(end @ (Ending::Failed | Ending::Panicked))) =
        (actor.spawned_at, state.status)
    {
        let role = actor.role.noun();
        let end = end.predicate();
        record::note(&format!(
            "a {role} spawned at {at} {end}, and its handle was not read"
        ));
    }
}
