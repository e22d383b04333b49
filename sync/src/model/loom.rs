//! The loom implementation of scheduling points, blocking and tasks. A task is a loom thread. A
//! scheduling point is an access to an atomic, because loom tries the different orders of such
//! accesses. No thread is woken while a panic unwinds, because loom would panic again.

use std::cell::Cell;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll, Wake, Waker};

use loom::sync::atomic::{AtomicUsize, Ordering};
use loom::thread::Thread;
use parking_lot::Mutex;

use super::recorder::{self, Place};
use super::{Config, Shards};

thread_local! {
    static CONFIG: Cell<Config> = Cell::new(Config::default());
    static N_TASKS: Cell<u64> = const { Cell::new(0) };
}

loom::thread_local! {
    // The id of the current task. It is never set on the first thread, whose id is 0.
    static TASK: Cell<u64> = Cell::new(0);
}

/// Returns the id of the current task for the recorder. Returns `None` while a panic unwinds,
/// because drops during unwinding do not help to explain the failure.
pub(crate) fn recorded_task() -> Option<u64> {
    (recorder::is_on() && !std::thread::panicking()).then(|| TASK.with(Cell::get))
}

/// The scheduling point before an operation that other tasks can observe. If two tasks pass the
/// same gate, loom tries both orders.
pub(crate) struct Gate(Option<AtomicUsize>);

impl Gate {
    pub(crate) fn new() -> Self {
        Self(Some(AtomicUsize::new(0)))
    }

    /// Creates a no-op gate, for a primitive that already has a scheduling point in its
    /// [`Monitor`].
    pub(crate) fn of_monitor() -> Self {
        Self(None)
    }

    pub(crate) fn step(&self) {
        if let Some(gate) = &self.0
            && !std::thread::panicking()
        {
            gate.fetch_add(1, Ordering::AcqRel);
        }
    }
}

/// Adds a scheduling point at the end of a task, because other tasks can observe that the task has
/// finished.
pub(crate) fn ends(gate: &Gate) {
    gate.step();
}

/// Does nothing. The shuttle version notes that the current task has done something since it was
/// scheduled; loom does not need to know.
pub(crate) fn note() {}

/// A position in an execution. Loom does not need positions, so all marks are equal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark;

/// Returns the current position in the execution.
pub(crate) fn mark() -> Mark {
    Mark
}

/// Shared state that blocks a thread until a condition on the state holds. Loom tries both orders
/// of two `enter` calls. It does not reorder `change` calls, which never block a thread.
pub(crate) struct Monitor<S> {
    gate: Gate,
    watched: Mutex<MonitorState<S>>,
}

/// The condition on the state that a blocked thread waits for.
type Ready<S> = Box<dyn Fn(&S) -> bool + Send>;

struct MonitorState<S> {
    state: S,
    waiting: Vec<(Thread, Ready<S>)>,
}

impl<S> Monitor<S> {
    pub(crate) fn new(state: S) -> Self {
        Self {
            gate: Gate::new(),
            watched: Mutex::new(MonitorState {
                state,
                waiting: Vec::new(),
            }),
        }
    }

    /// Blocks until `ready` holds for the state, then runs `enter` on it. Calls `on_block` once
    /// before blocking.
    pub(crate) fn enter<R>(
        &self,
        ready: impl Fn(&S) -> bool + Copy + Send + 'static,
        enter: impl FnOnce(&mut S) -> R,
        on_block: impl FnOnce(),
    ) -> R {
        let mut on_block = Some(on_block);
        loop {
            self.gate.step();
            {
                let mut watched = self.watched.lock();
                if ready(&watched.state) {
                    return enter(&mut watched.state);
                }
                watched
                    .waiting
                    .push((loom::thread::current(), Box::new(ready)));
            }
            if let Some(on_block) = on_block.take() {
                on_block();
            }
            loom::thread::park();
        }
    }

    /// Changes the state and unblocks the threads whose condition now holds.
    pub(crate) fn change(&self, change: impl FnOnce(&mut S)) {
        let mut watched = self.watched.lock();
        let MonitorState { state, waiting } = &mut *watched;
        change(state);
        if std::thread::panicking() {
            return;
        }
        waiting.retain(|(thread, ready)| {
            let is_ready = ready(state);
            if is_ready {
                thread.unpark();
            }
            !is_ready
        });
    }
}

/// Always returns 0, because loom makes no random choices.
pub(crate) fn choose(_n: usize) -> usize {
    0
}

/// Sets the configuration of this execution. Only the shard setting has an effect under loom.
pub(crate) fn configure(config: Config) {
    CONFIG.set(config);
}

/// Returns the configured assignment of map keys to shards. Loom cannot choose at random, so
/// [`Shards::Drawn`] becomes [`Shards::Together`], under which tasks block each other most often.
pub(crate) fn shards() -> Shards {
    match CONFIG.get().shards {
        Shards::Drawn => Shards::Together,
        shards => shards,
    }
}

/// The waker of a thread that is blocked on a future. Waking is not a scheduling point for loom,
/// because the awaited primitive already has one.
struct Signal {
    thread: Thread,
    is_given: AtomicBool,
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if !std::thread::panicking() && !self.is_given.swap(true, Relaxed) {
            self.thread.unpark();
        }
    }
}

/// Runs a future to completion on the calling thread.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    let signal = Arc::new(Signal {
        thread: loom::thread::current(),
        is_given: AtomicBool::new(false),
    });
    let waker = Waker::from(signal.clone());
    let mut future = pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => {
                while !signal.is_given.swap(false, Relaxed) {
                    loom::thread::park();
                }
            }
        }
    }
}

/// A no-op task handle: a loom thread runs to completion whether or not its handle is dropped.
pub(crate) struct Detach;

/// Spawns a task on its own thread.
pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static, place: Place) -> Detach {
    let task = N_TASKS.get() + 1;
    N_TASKS.set(task);
    recorder::name(task, || recorder::short(place));
    drop(loom::thread::spawn(move || {
        TASK.with(|own| own.set(task));
        block_on(future);
    }));
    Detach
}

/// Sets the name of the current task.
pub(crate) fn name_task(name: &str) {
    if let Some(task) = recorded_task() {
        recorder::rename(task, name);
    }
}

/// Yields to other threads.
pub(crate) async fn yield_now() {
    loom::thread::yield_now();
}
