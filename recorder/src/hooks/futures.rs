//! Wrappers of futures: a task, the future of a `block_on`, and one wait.

use std::any::type_name;
use std::future::Future;
use std::mem::ManuallyDrop;
use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, Wake, Waker};

use super::{ActorGuard, Handle, Request, WaitPoint, spawn};
use crate::actor::{Actor, Local, Role, Status, hash, next_id, with_local};
use crate::settings::SETTINGS;
use crate::site::is_in_workspace;
use crate::{callers, record};

/// The future of a task, or of a `block_on`, which runs as its caller.
pub struct Task<F> {
    future: ManuallyDrop<F>,
    actor: ActorGuard,
    /// The thread's number before the `block_on`.
    outer_thread: Option<u32>,
}

/// A future that waits for a lock or an event.
pub struct Waiting<F: Future> {
    future: F,
    state: WaitState,
    is_granted: fn(&F::Output) -> bool,
}

struct WaitState {
    wait_point: WaitPoint,
    request: Option<Request>,
    is_suspended: bool,
}

/// The test of whether anything but its recorded waits can wake a task. The task is polled once more,
/// with a new waker. A timer, a socket or another arm of a `select!` then keeps a clone too many.
#[derive(Clone, Default)]
pub(crate) enum Probe {
    #[default]
    None,
    Requested,
    Open,
    Closed(Arc<ProbeWaker>),
    /// The next poll is to take the call stacks of the waits.
    StackRequested,
}

/// The waker of a probe.
pub(crate) struct ProbeWaker {
    waker: Waker,
    pub(crate) is_woken: AtomicBool,
}

/// The waker that a poll gets.
enum PollWaker {
    Real,
    Probe(Arc<ProbeWaker>),
    Tracing,
}

/// Makes a task the thread's running actor, until this value is dropped.
struct Switch(Option<Arc<Actor>>);

impl<F> Task<F> {
    /// Wraps a future that tokio's scheduler `S` will run.
    pub fn spawn<S>(future: F) -> (Task<F>, Handle) {
        let (actor, handle) = spawn(role(type_name::<S>()));
        (
            Task {
                future: ManuallyDrop::new(future),
                actor,
                outer_thread: None,
            },
            handle,
        )
    }

    pub fn block_on(future: F) -> Task<F> {
        Task {
            future: ManuallyDrop::new(future),
            actor: ActorGuard(None),
            outer_thread: with_local(|local| local.renumber(next_id())),
        }
    }

    pub fn future(&self) -> &F {
        &self.future
    }
}

impl<F: Future> Future for Task<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        // SAFETY: `future` is never moved, and is dropped in place.
        let (future, actor) = unsafe {
            let Task { future, actor, .. } = self.get_unchecked_mut();
            (Pin::new_unchecked(&mut **future), actor)
        };
        let _switch = Switch::to(actor);
        let waker = begin_poll(context.waker());
        let result = match &waker {
            PollWaker::Real => future.poll(context),
            PollWaker::Probe(probe) => {
                future.poll(&mut Context::from_waker(&Arc::clone(probe).into()))
            }
            PollWaker::Tracing => callers::trace_poll(|context| future.poll(context)),
        };
        match &result {
            Poll::Ready(output) => actor.returned(output),
            Poll::Pending => suspend(context.waker(), waker, actor),
        }
        result
    }
}

impl<F> Drop for Task<F> {
    fn drop(&mut self) {
        if let Some(thread) = self.outer_thread {
            with_local(|local| local.renumber(thread));
        }
        // The guards of a cancelled task are released by the task, not by its canceller.
        let _switch = Switch::to(&self.actor);
        // SAFETY: the future is not used again.
        unsafe { ManuallyDrop::drop(&mut self.future) }
    }
}

/// Passes on the result of polling a timeout. A future that is given up halfway may leave state behind
/// for which others wait.
#[track_caller]
pub fn timeout_polled<T, E>(result: Poll<Result<T, E>>) -> Poll<Result<T, E>> {
    if matches!(result, Poll::Ready(Err(_))) {
        note_timeout();
    }
    result
}

#[track_caller]
fn note_timeout() {
    let at = Location::caller();
    if is_in_workspace(at) {
        with_local(|local| local.actor.act().diagnostics().timed_out_at = Some(at));
    }
}

fn role(scheduler: &str) -> Role {
    let modules = ["::current_thread::", "::basic_scheduler::", "::local::"];
    if modules.iter().any(|module| scheduler.contains(module)) {
        Role::LocalTask
    } else {
        Role::Task
    }
}

fn begin_poll(waker: &Waker) -> PollWaker {
    // Dropping a waker runs foreign code, so the stored ones leave the lock first.
    let stored = with_local(|local| {
        let mut state = local.actor.act();
        state.status = Status::Running;
        state.thread = local.thread;
        for wait in &mut state.waits {
            wait.is_stale = true;
        }
        (std::mem::take(&mut state.probe), state.waker.take())
    });
    match stored {
        Some((Probe::Requested, _)) => PollWaker::Probe(Arc::new(ProbeWaker {
            waker: waker.clone(),
            is_woken: AtomicBool::new(false),
        })),
        Some((Probe::StackRequested, _)) => PollWaker::Tracing,
        _ => PollWaker::Real,
    }
}

fn suspend(waker: &Waker, polled_with: PollWaker, task: &ActorGuard) {
    with_local(|Local { actor, known, .. }| {
        let mut state = actor.act();
        state.status = Status::Suspended;
        state.waits.retain(|wait| !wait.is_stale);
        let may_deadlock = state.waits.iter().any(|wait| wait.target.id().is_some());
        if may_deadlock || (SETTINGS.ends_hung_tests() && actor.is_of_workspace()) {
            state.waker = Some(waker.clone());
        }
        if let PollWaker::Probe(probe_waker) = &polled_with {
            let is_closed = Arc::strong_count(probe_waker) - 1 == state.waits.len()
                && state
                    .waits
                    .iter()
                    .all(|wait| wait.waker == Arc::as_ptr(probe_waker) as usize);
            state.probe = if is_closed {
                Probe::Closed(Arc::clone(probe_waker))
            } else {
                Probe::Open
            };
        }

        let is_task = task.0.is_some();
        for hold in state
            .held
            .iter()
            .filter(|hold| !hold.site.call.kind.is_async())
        {
            if known.insert(hash((hold.site.id, is_task, actor.test.as_ptr()))) {
                record::write_once(&format!(
                    "suspend\t{}\t{}\t{is_task}",
                    hold.site.id, actor.test
                ));
            }
        }
    });
}

impl Switch {
    fn to(actor: &ActorGuard) -> Switch {
        let Some(task) = actor.0.clone() else {
            return Switch(None);
        };
        Switch(with_local(|local| {
            std::mem::replace(&mut local.actor, task)
        }))
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        if let Some(actor) = self.0.take() {
            with_local(|local| std::mem::replace(&mut local.actor, actor));
        }
    }
}

impl Wake for ProbeWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
        self.waker.wake_by_ref();
    }
}

impl<F: Future> Waiting<F> {
    pub fn for_event(wait_point: WaitPoint, future: F) -> Self {
        let state = WaitState {
            wait_point,
            request: None,
            is_suspended: false,
        };
        Waiting {
            future,
            state,
            is_granted: |_| false,
        }
    }

    pub fn for_lock(
        request: Option<Request>,
        future: F,
        is_granted: fn(&F::Output) -> bool,
    ) -> Self {
        let wait_point = request.map(Request::wait_point).unwrap_or_default();
        let state = WaitState {
            wait_point,
            request,
            is_suspended: false,
        };
        Waiting {
            future,
            state,
            is_granted,
        }
    }
}

impl<F: Future> Future for Waiting<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        // SAFETY: `future` is never moved, and `Waiting` has no `Drop` that could move it.
        let (future, state, is_granted) = unsafe {
            let Waiting {
                future,
                state,
                is_granted,
            } = self.get_unchecked_mut();
            (Pin::new_unchecked(future), state, is_granted)
        };
        if let Some(request) = state.request.filter(|_| !state.is_suspended) {
            request.announce();
        }
        let result = future.poll(context);
        if let Poll::Ready(output) = &result {
            state.end_wait();
            if let Some(request) = state.request.filter(|_| is_granted(output)) {
                request.grant();
            }
        } else {
            state.is_suspended = true;
            state.wait_point.suspend(context);
        }
        result
    }
}

impl WaitState {
    fn end_wait(&mut self) {
        if std::mem::take(&mut self.is_suspended) {
            self.wait_point.end();
        }
    }
}

impl Drop for WaitState {
    fn drop(&mut self) {
        self.end_wait();
    }
}
