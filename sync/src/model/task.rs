//! Tasks under a model checker. A panic in any task ends the execution and fails the model.

use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

use super::object::Object;
use super::platform::{self, Detach};
use super::recorder::{Kind, Place};

/// The error for a task that was aborted before it finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JoinError;

impl JoinError {
    /// Always returns `true`: aborting is the only cause of this error.
    pub fn is_cancelled(&self) -> bool {
        true
    }

    /// Always returns `false`: a panic ends the whole execution instead.
    pub fn is_panic(&self) -> bool {
        false
    }
}

impl fmt::Display for JoinError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("task was cancelled")
    }
}

impl std::error::Error for JoinError {}

/// The state shared by a task and its handle.
struct Shared<T> {
    output: Option<Result<T, JoinError>>,
    joiner: Option<Waker>,
    task: Option<Waker>,
    is_aborted: bool,
    is_finished: bool,
}

/// A future of a task's output. Dropping the handle leaves the task running.
pub struct JoinHandle<T> {
    object: Arc<Object>,
    shared: Arc<Mutex<Shared<T>>>,
    spawned: Place,
    is_waiting: bool,
    _detach: Detach,
}

/// The future of a spawned task, wrapped so that it can be aborted.
struct Spawned<F: Future> {
    object: Arc<Object>,
    future: Option<Pin<Box<F>>>,
    shared: Arc<Mutex<Shared<F::Output>>>,
}

impl<F: Future> Spawned<F> {
    fn finish(&mut self, output: Result<F::Output, JoinError>) {
        // Drop the future and everything it owns before the task's end becomes observable.
        self.future = None;
        self.object.has_ended();
        let joiner = {
            let mut shared = self.shared.lock();
            shared.output = Some(output);
            shared.is_finished = true;
            shared.joiner.take()
        };
        if let Some(joiner) = joiner {
            joiner.wake();
        }
    }
}

impl<F: Future> Future for Spawned<F> {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let is_aborted = {
            let mut shared = self.shared.lock();
            shared.task = Some(context.waker().clone());
            shared.is_aborted
        };
        let Some(future) = self.future.as_mut().filter(|_| !is_aborted) else {
            self.finish(Err(JoinError));
            return Poll::Ready(());
        };
        match future.as_mut().poll(context) {
            Poll::Pending => Poll::Pending,
            Poll::Ready(output) => {
                self.finish(Ok(output));
                Poll::Ready(())
            }
        }
    }
}

/// Spawns a task. Dropping the handle leaves the task running.
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    spawn_at(Location::caller(), future)
}

/// Spawns a task and records `spawned` as its spawn location.
fn spawn_at<F>(spawned: Place, future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let shared = Shared {
        output: None,
        joiner: None,
        task: None,
        is_aborted: false,
        is_finished: false,
    };
    let shared = Arc::new(Mutex::new(shared));

    let object = Object::made("task", spawned);
    let task = Spawned {
        object: object.clone(),
        future: Some(Box::pin(future)),
        shared: shared.clone(),
    };
    let detach = platform::spawn(task, spawned);

    JoinHandle {
        object,
        shared,
        spawned,
        is_waiting: false,
        _detach: detach,
    }
}

impl<T> JoinHandle<T> {
    /// Aborts the task at its next await point. The checker may switch tasks before the abort.
    #[track_caller]
    pub fn abort(&self) {
        self.object.step_and_record("abort");
        self.end();
    }

    fn end(&self) {
        let task = {
            let mut shared = self.shared.lock();
            shared.is_aborted = true;
            shared.task.take()
        };
        if let Some(task) = task {
            task.wake();
        }
    }

    /// Returns `true` if the task has finished.
    pub fn is_finished(&self) -> bool {
        self.object.step();
        self.shared.lock().is_finished
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.object.step();
        let output = {
            let mut shared = self.shared.lock();
            let output = shared.output.take();
            shared.joiner = output.is_none().then(|| context.waker().clone());
            output
        };
        let kind = match (&output, self.is_waiting) {
            (None, true) => return Poll::Pending,
            (None, false) => Kind::Waits,
            (Some(_), true) => Kind::GoesOn,
            (Some(_), false) => Kind::Does,
        };
        self.is_waiting = output.is_none();
        self.object.record(kind, "join", self.spawned);
        output.map_or(Poll::Pending, Poll::Ready)
    }
}

impl<T> Drop for JoinHandle<T> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.object.record(Kind::Leaves, "join", self.spawned);
        }
    }
}

/// Runs a closure on a new task and waits for its result.
#[track_caller]
pub fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = T> + Send {
    let place = Location::caller();
    async move {
        let Ok(value) = spawn_at(place, async { work() }).await else {
            unreachable!("nobody can abort it")
        };
        value
    }
}

/// Yields to the other tasks.
pub async fn yield_now() {
    platform::yield_now().await;
}

/// A set of tasks that are awaited together. Dropping the set aborts them.
pub struct JoinSet<T> {
    running: VecDeque<JoinHandle<T>>,
}

impl<T> Default for JoinSet<T> {
    fn default() -> Self {
        Self {
            running: VecDeque::new(),
        }
    }
}

impl<T: Send + 'static> JoinSet<T> {
    /// Creates an empty set.
    pub fn new() -> Self {
        Self::default()
    }

    /// Spawns a task into the set.
    #[track_caller]
    pub fn spawn(&mut self, future: impl Future<Output = T> + Send + 'static) {
        self.running.push_back(spawn(future));
    }

    /// Returns the number of tasks that have not been joined yet.
    pub fn len(&self) -> usize {
        self.running.len()
    }

    /// Returns `true` if all tasks have been joined.
    pub fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Waits for any task to finish. Returns `None` if the set is empty.
    pub async fn join_next(&mut self) -> Option<Result<T, JoinError>> {
        poll_fn(|context| {
            for at in 0..self.running.len() {
                if let Poll::Ready(ended) = Pin::new(&mut self.running[at]).poll(context) {
                    self.running.remove(at);
                    return Poll::Ready(Some(ended));
                }
            }
            if self.running.is_empty() {
                Poll::Ready(None)
            } else {
                Poll::Pending
            }
        })
        .await
    }

    /// Waits for all tasks and returns their outputs in completion order.
    ///
    /// # Panics
    /// A task was aborted.
    pub async fn join_all(mut self) -> Vec<T> {
        let mut outputs = Vec::new();
        while let Some(ended) = self.join_next().await {
            outputs.push(ended.expect("a task was aborted"));
        }
        outputs
    }
}

impl<T> JoinSet<T> {
    /// Aborts every task at its next await point.
    #[track_caller]
    pub fn abort_all(&mut self) {
        for task in &self.running {
            task.abort();
        }
    }
}

impl<T> Drop for JoinSet<T> {
    fn drop(&mut self) {
        for task in &self.running {
            task.object.ends("abort");
            task.end();
        }
    }
}
