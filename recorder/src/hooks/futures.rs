//! Wrappers of futures: a task, the future of a `block_on`, and one wait.

use std::any::type_name;
use std::future::Future;
use std::mem::ManuallyDrop;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, Wake, Waker};

use super::{Handle, Life, Request, Wish, spawn};
use crate::actor::{Actor, Local, Role, Status, Target, hash, next_id, with_local};
use crate::record;

/// The future of a task, or of a `block_on`, which runs as its caller.
pub struct Task<F> {
    future: ManuallyDrop<F>,
    life: Life,
    /// The thread's number before the `block_on`.
    outer_thread: Option<u32>,
}

/// A future that waits for a lock or an event.
pub struct Waiting<F: Future> {
    future: F,
    progress: Progress,
    is_granted: fn(&F::Output) -> bool,
}

struct Progress {
    wish: Wish,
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
    Closed(Arc<Relay>),
}

/// The waker of a probe.
pub(crate) struct Relay {
    waker: Waker,
    pub(crate) is_woken: AtomicBool,
}

/// Makes a task the thread's running actor, until this value is dropped.
struct Switch(Option<Arc<Actor>>);

impl<F> Task<F> {
    /// Wraps a future that tokio's scheduler `S` will run.
    pub fn spawn<S>(future: F) -> (Task<F>, Handle) {
        let (life, handle) = spawn(role(type_name::<S>()));
        (
            Task {
                future: ManuallyDrop::new(future),
                life,
                outer_thread: None,
            },
            handle,
        )
    }

    pub fn block_on(future: F) -> Task<F> {
        Task {
            future: ManuallyDrop::new(future),
            life: Life(None),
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
        let (future, life) = unsafe {
            let Task { future, life, .. } = self.get_unchecked_mut();
            (Pin::new_unchecked(&mut **future), life)
        };
        let _switch = Switch::to(life);
        let relay = begin_poll(context.waker());
        let result = match &relay {
            Some(relay) => future.poll(&mut Context::from_waker(&Arc::clone(relay).into())),
            None => future.poll(context),
        };
        match &result {
            Poll::Ready(output) => life.returned(output),
            Poll::Pending => suspend(context.waker(), relay, life),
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
        let _switch = Switch::to(&self.life);
        // SAFETY: the future is not used again.
        unsafe { ManuallyDrop::drop(&mut self.future) }
    }
}

fn role(scheduler: &str) -> Role {
    let modules = ["::current_thread::", "::basic_scheduler::", "::local::"];
    match modules.iter().any(|module| scheduler.contains(module)) {
        true => Role::LocalTask,
        false => Role::Task,
    }
}

/// Returns the waker of a probe, if one is requested.
fn begin_poll(waker: &Waker) -> Option<Arc<Relay>> {
    let (probe, _stored) = with_local(|local| {
        let mut state = local.actor.act();
        (state.status, state.thread) = (Status::Running, local.thread);
        state.waits.iter_mut().for_each(|wait| wait.is_stale = true);
        (std::mem::take(&mut state.probe), state.waker.take())
    })?;
    matches!(probe, Probe::Requested).then(|| {
        Arc::new(Relay {
            waker: waker.clone(),
            is_woken: AtomicBool::new(false),
        })
    })
}

fn suspend(waker: &Waker, relay: Option<Arc<Relay>>, life: &Life) {
    with_local(|Local { actor, known, .. }| {
        let mut state = actor.act();
        state.status = Status::Suspended;
        state.waits.retain(|wait| !wait.is_stale);
        if state.waits.iter().any(|wait| wait.target.id().is_some()) {
            state.waker = Some(waker.clone());
        }
        if let Some(relay) = &relay {
            let is_closed = Arc::strong_count(relay) - 1 == state.waits.len()
                && state
                    .waits
                    .iter()
                    .all(|wait| wait.waker == Arc::as_ptr(relay) as usize);
            state.probe = if is_closed {
                Probe::Closed(Arc::clone(relay))
            } else {
                Probe::Open
            };
        }

        let is_task = life.0.is_some();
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
    fn to(life: &Life) -> Switch {
        let switch = |actor| with_local(|local| std::mem::replace(&mut local.actor, actor));
        Switch(life.0.clone().and_then(switch))
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        if let Some(actor) = self.0.take() {
            with_local(|local| std::mem::replace(&mut local.actor, actor));
        }
    }
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Relaxed);
        self.waker.wake_by_ref();
    }
}

impl<F: Future> Waiting<F> {
    pub fn for_event(wish: Wish, future: F) -> Self {
        let progress = Progress {
            wish,
            request: None,
            is_suspended: false,
        };
        Waiting {
            future,
            progress,
            is_granted: |_| false,
        }
    }

    pub fn for_lock(
        request: Option<Request>,
        future: F,
        is_granted: fn(&F::Output) -> bool,
    ) -> Self {
        let wish = Wish(request.map(|own| (Target::Lock(own.lock, own.site), own.site.call.at)));
        let progress = Progress {
            wish,
            request,
            is_suspended: false,
        };
        Waiting {
            future,
            progress,
            is_granted,
        }
    }
}

impl<F: Future> Future for Waiting<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        // SAFETY: `future` is never moved, and `Waiting` has no `Drop` that could move it.
        let (future, progress, is_granted) = unsafe {
            let Waiting {
                future,
                progress,
                is_granted,
            } = self.get_unchecked_mut();
            (Pin::new_unchecked(future), progress, is_granted)
        };
        if let (Some(request), false) = (progress.request, progress.is_suspended) {
            request.announce();
        }
        let result = future.poll(context);
        if let Poll::Ready(output) = &result {
            progress.end_wait();
            if let (Some(request), true) = (progress.request, is_granted(output)) {
                request.grant();
            }
        } else {
            progress.is_suspended = true;
            progress.wish.suspend(context);
        }
        result
    }
}

impl Progress {
    fn end_wait(&mut self) {
        if std::mem::take(&mut self.is_suspended) {
            self.wish.end();
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.end_wait();
    }
}
