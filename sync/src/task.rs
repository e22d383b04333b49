//! Spawning, tracking and joining tasks. Blocking work runs on dedicated threads.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use crate::channel::watch;

#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub use crate::model::task::{JoinError, JoinHandle, JoinSet, blocking, spawn, yield_now};
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
use tokio::runtime::{Handle, RuntimeFlavor};
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub use tokio::task::{JoinError, JoinHandle, JoinSet, yield_now};

/// Spawns a task. Dropping the handle leaves the task running.
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    tokio::spawn(future)
}

/// A future that has been polled once and is still pending.
pub type PendingFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Polls a future once, inline. Returns its output if it is ready, and otherwise the pending
/// future, to be spawned. The code before the future's first wait has run when this returns. That
/// code therefore runs in call order, which `spawn` does not guarantee.
///
/// # Errors
/// The future is still pending, and is returned as the error.
pub fn begin<F>(future: F) -> Result<F::Output, PendingFuture<F::Output>>
where
    F: Future + Send + 'static,
{
    // Unconstrained, so that the first poll makes progress even if the calling task has used up its
    // cooperative budget.
    let mut begun = Box::pin(tokio::task::unconstrained(future));
    match begun.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => Err(begun),
    }
}

/// Runs a blocking closure (disk, compression) on the blocking thread pool and awaits its result.
///
/// # Panics
/// Resumes the closure's panic, if it panics.
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(value) => value,
        Err(error) => std::panic::resume_unwind(error.into_panic()),
    }
}

/// Runs a closure that may block on disk I/O. The closure stays on the current thread, because it
/// needs locks that the caller holds. On a multi-threaded runtime, other threads take over this
/// thread's queued tasks.
#[cfg(not(any(feature = "model-loom", feature = "model-shuttle")))]
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    let has_others = Handle::try_current()
        .is_ok_and(|handle| handle.runtime_flavor() == RuntimeFlavor::MultiThread);
    if has_others {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Runs a closure inline. No scheduling point is added, because the model checker already schedules
/// all other tasks independently of this one.
#[cfg(any(feature = "model-loom", feature = "model-shuttle"))]
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    work()
}

/// Counts an owner's running tasks, refuses new ones once it is closed, and lets the owner wait for
/// all of them to finish.
#[derive(Clone)]
pub struct Tracker {
    state: watch::Sender<Tracked>,
}

#[derive(Clone, Copy, Default)]
struct Tracked {
    n_running: usize,
    n_panicked: usize,
    is_closed: bool,
}

impl Default for Tracker {
    fn default() -> Self {
        Self {
            state: watch::Sender::new(Tracked::default()),
        }
    }
}

impl Tracker {
    /// Spawns a task unless the tracker is closed. Returns `true` if the task was spawned.
    #[must_use]
    #[track_caller]
    pub fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) -> bool {
        let counted = self.state.send_if_modified(|tracked| {
            tracked.n_running += usize::from(!tracked.is_closed);
            !tracked.is_closed
        });
        if counted {
            let running = Running(self.state.clone());
            // The handle is not needed: the tracker waits for the task.
            drop(spawn(async move {
                future.await;
                drop(running);
            }));
        }
        counted
    }

    /// Closes the tracker, so that it refuses new tasks.
    pub fn close(&self) {
        self.state.send_modify(|tracked| tracked.is_closed = true);
    }

    /// Returns the number of running tasks.
    pub fn n_running(&self) -> usize {
        self.state.borrow().n_running
    }

    /// Returns the number of tasks that panicked.
    pub fn n_panicked(&self) -> usize {
        self.state.borrow().n_panicked
    }

    /// Waits until no task is running.
    pub async fn wait(&self) {
        let mut state = self.state.subscribe();
        // This cannot fail: the sender lives as long as the tracker.
        let _idle = state.wait_for(|tracked| tracked.n_running == 0).await;
    }
}

/// A guard that decrements the count of running tasks, even if its task panics or is aborted.
struct Running(watch::Sender<Tracked>);

impl Drop for Running {
    fn drop(&mut self) {
        let n_panicked = usize::from(std::thread::panicking());
        self.0.send_modify(|tracked| {
            tracked.n_running -= 1;
            tracked.n_panicked += n_panicked;
        });
    }
}

/// The former name of [`PendingFuture`].
#[deprecated(note = "renamed to `PendingFuture`")]
pub type Begun<T> = PendingFuture<T>;

/// The former name of [`block_in_place`].
#[deprecated(note = "renamed to `block_in_place`")]
pub fn give_way<T>(work: impl FnOnce() -> T) -> T {
    block_in_place(work)
}
