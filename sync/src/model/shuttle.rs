//! The shuttle implementation of scheduling points, blocking and tasks. One task runs at a time,
//! and shuttle's scheduler chooses the next task at each scheduling point.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;
use shuttle_engine::runtime::execution::ExecutionState;
use shuttle_engine::runtime::storage::StorageKey;
use shuttle_engine::runtime::task::{Task, TaskId};
use shuttle_engine::runtime::thread::switch;

use super::clock::Clock;
use super::recorder::{self, Place};
use super::{Config, Shards};

/// The per-execution state, dropped when the execution ends.
pub(crate) struct ExecutionContext {
    execution: usize,
    /// The task that last performed an observable operation, and the number of scheduling decisions
    /// at that time.
    last_step: Cell<Mark>,
    pub(crate) config: RefCell<Config>,
    pub(crate) clock: RefCell<Clock>,
}

/// The key of the [`ExecutionContext`] in shuttle's per-execution storage.
const WORLD: StorageKey = StorageKey(0x1417_e410, 0x10c0);

/// A process-wide counter that gives each execution a unique id.
static N_EXECUTIONS: AtomicUsize = AtomicUsize::new(0);

/// Returns the state of the current execution, or `None` if there is no execution or it is being
/// torn down.
pub(crate) fn world() -> Option<Rc<ExecutionContext>> {
    let find = |state: &mut ExecutionState| {
        state.try_current().filter(|_| !state.in_cleanup())?;
        if let Some(world) = state.get_storage::<_, Rc<ExecutionContext>>(WORLD) {
            return Some(world.clone());
        }
        let world = Rc::new(ExecutionContext {
            execution: N_EXECUTIONS.fetch_add(1, Ordering::Relaxed),
            last_step: Cell::new((usize::MAX, 0)),
            config: RefCell::default(),
            clock: RefCell::default(),
        });
        state.init_storage(WORLD, world.clone());
        Some(world)
    };
    ExecutionState::try_with(find).ok().flatten()
}

/// Returns the id of the current task for the recorder. Returns `None` while a panic unwinds,
/// because drops during unwinding do not help to explain the failure.
pub(crate) fn recorded_task() -> Option<u64> {
    if std::thread::panicking() {
        return None;
    }
    let running = |state: &mut ExecutionState| {
        let task = state.try_current().filter(|_| !state.in_cleanup());
        task.map(|task| usize::from(task.id()) as u64)
    };
    ExecutionState::try_with(running).ok().flatten()
}

/// A position in an execution: the current task, and the number of scheduling decisions so far.
pub(crate) type Mark = (usize, usize);

/// Returns the current position in the execution.
pub(crate) fn mark() -> Mark {
    if world().is_some() {
        now()
    } else {
        (usize::MAX, 0)
    }
}

fn now() -> Mark {
    (
        usize::from(shuttle_engine::current::me()),
        shuttle_engine::current::context_switches(),
    )
}

/// The scheduling point before an operation that other tasks can observe.
#[derive(Default)]
pub(crate) struct Gate;

impl Gate {
    pub(crate) fn new() -> Self {
        Self
    }

    /// Creates the scheduling point of a blocking lock, which has a [`Monitor`]. Under shuttle,
    /// this is the same as `new`.
    pub(crate) fn of_monitor() -> Self {
        Self
    }

    /// Lets the scheduler choose the next task. Skipped if the current task has done nothing since
    /// it was last scheduled.
    pub(crate) fn step(&self) {
        if std::thread::panicking() {
            return;
        }
        if let Some(world) = world() {
            let before = now();
            if world.last_step.get() == before {
                switch();
            }
            world
                .last_step
                .set((before.0, shuttle_engine::current::context_switches()));
        }
    }
}

/// Does nothing: shuttle already makes a scheduling decision when a task finishes.
pub(crate) fn ends(_gate: &Gate) {}

/// Notes that the current task has made a change that other tasks can observe. The scheduling point
/// before the task's next operation is then not skipped.
pub(crate) fn note() {
    if let Some(world) = world() {
        world.last_step.set(now());
    }
}

/// Shared state that blocks a task until a condition on the state holds.
pub(crate) struct Monitor<S>(Mutex<MonitorState<S>>);

/// The condition on the state that a blocked task waits for.
type Ready<S> = Box<dyn Fn(&S) -> bool + Send>;

struct MonitorState<S> {
    state: S,
    waiting: Vec<(TaskId, Ready<S>)>,
}

impl<S> Monitor<S> {
    pub(crate) fn new(state: S) -> Self {
        Self(Mutex::new(MonitorState {
            state,
            waiting: Vec::new(),
        }))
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
            {
                let mut watched = self.0.lock();
                if ready(&watched.state) {
                    return enter(&mut watched.state);
                }
                watched
                    .waiting
                    .push((shuttle_engine::current::me(), Box::new(ready)));
            }
            if let Some(on_block) = on_block.take() {
                on_block();
            }
            block();
        }
    }

    /// Changes the state and unblocks the tasks whose condition now holds.
    pub(crate) fn change(&self, change: impl FnOnce(&mut S)) {
        let mut watched = self.0.lock();
        let MonitorState { state, waiting } = &mut *watched;
        change(state);
        waiting.retain(|(task, ready)| {
            let is_ready = ready(state);
            if is_ready {
                unblock(*task);
            }
            !is_ready
        });
        drop(watched);
        note();
    }
}

fn block() {
    ExecutionState::with(|state| state.current_mut().block(false));
    Clock::wake_if_idle();
    switch();
}

fn unblock(task: TaskId) {
    let unblock = |state: &mut ExecutionState| {
        if let Some(task) = state.try_get_mut(task).filter(|task| task.blocked()) {
            task.unblock();
        }
    };
    // The error is ignored: outside an execution, no task is blocked.
    ExecutionState::try_with(unblock).ok();
}

/// Returns `true` if any task other than the two given ones is runnable.
pub(crate) fn is_anyone_runnable(but: TaskId, and: Option<TaskId>) -> bool {
    ExecutionState::with(|state| {
        let all = (0..).map_while(|id| state.try_get(TaskId::from(id)));
        all.into_iter()
            .any(|task: &Task| task.runnable() && task.id() != but && Some(task.id()) != and)
    })
}

/// Returns a number in `0..n`, chosen by the scheduler. A scheduler that tries every value can get
/// `n` from [`super::n_choices`].
pub(crate) fn choose(n: usize) -> usize {
    if n < 2 || world().is_none() {
        return 0;
    }
    super::N_CHOICES.set(Some(n));
    let drawn = ExecutionState::next_u64();
    super::N_CHOICES.set(None);
    usize::try_from(drawn % n as u64).unwrap_or(0)
}

/// Sets the configuration of this execution.
pub(crate) fn configure(config: Config) {
    if let Some(world) = world() {
        *world.config.borrow_mut() = config;
    }
}

/// Returns the assignment of map keys to shards.
pub(crate) fn shards() -> Shards {
    world().map_or(Shards::Drawn, |world| world.config.borrow().shards)
}

/// A waker for a sleeping task. Shuttle's own waker is not used, because it makes such a task run
/// twice.
struct TaskWaker {
    task: usize,
    execution: usize,
    is_woken: AtomicBool,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if world().is_none_or(|world| world.execution != self.execution) {
            return;
        }
        // Set the flag even if the task is asleep: it may be sleeping inside a poll of the woken
        // future.
        self.is_woken.store(true, Ordering::Relaxed);
        let unblock = |state: &mut ExecutionState| {
            let task = state.try_get_mut(TaskId::from(self.task));
            if let Some(task) = task.filter(|task| task.sleeping()) {
                task.unblock();
            }
        };
        ExecutionState::with(unblock);
    }
}

/// A future that shuttle polls, wrapped so that it uses a [`TaskWaker`].
struct Polled<F> {
    future: Pin<Box<F>>,
    waker: Option<Arc<TaskWaker>>,
}

impl<F> Polled<F> {
    fn new(future: F) -> Self {
        Self {
            future: Box::pin(future),
            waker: None,
        }
    }
}

impl<F: Future> Future for Polled<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Some(world) = world() else {
            return self.future.as_mut().poll(context);
        };

        let waker = self.waker.get_or_insert_with(|| {
            let task = usize::from(shuttle_engine::current::me());
            Arc::new(TaskWaker {
                task,
                execution: world.execution,
                is_woken: AtomicBool::new(false),
            })
        });
        let waker = waker.clone();
        waker.is_woken.store(false, Ordering::Relaxed);
        drop(world);

        let polled = self
            .future
            .as_mut()
            .poll(&mut Context::from_waker(&Waker::from(waker.clone())));
        if polled.is_pending() && waker.is_woken.load(Ordering::Relaxed) {
            context.waker().wake_by_ref();
        } else {
            Clock::wake_if_idle();
        }
        polled
    }
}

/// A task handle that detaches the task on drop, leaving it running.
pub(crate) struct Detach(TaskId);

impl Drop for Detach {
    fn drop(&mut self) {
        let detach = |state: &mut ExecutionState| {
            if !state.is_finished() {
                state.detach(self.0);
            }
        };
        ExecutionState::try_with(detach).ok();
    }
}

/// Spawns a task. The checker may switch tasks here.
pub(crate) fn spawn(future: impl Future<Output = ()> + Send + 'static, place: Place) -> Detach {
    let stack_size = ExecutionState::with(|state| state.config.stack_size);
    // Without its own name, the task would inherit its parent's.
    let name = recorder::short(place);
    let task = ExecutionState::spawn_future(Polled::new(future), stack_size, Some(name), place);
    recorder::name(usize::from(task) as u64, || recorder::short(place));
    note();
    Detach(task)
}

/// Spawns the clock task, detached so that the execution can end without waiting for it.
pub(crate) fn spawn_clock(future: impl Future<Output = ()> + 'static) -> TaskId {
    let stack_size = ExecutionState::with(|state| state.config.stack_size);
    let place = std::panic::Location::caller();
    let task =
        ExecutionState::spawn_future(future, stack_size, Some(super::CLOCK.to_owned()), place);
    recorder::name(usize::from(task) as u64, || "clock".to_owned());
    ExecutionState::with(|state| state.detach(task));
    task
}

/// Runs a future to completion on the calling task.
pub(crate) fn block_on<F: Future>(future: F) -> F::Output {
    shuttle_engine::future::block_on(Polled::new(future))
}

/// Sets the name of the current task.
pub(crate) fn name_task(name: &str) {
    if recorder::is_on()
        && let Some(task) = recorded_task()
    {
        recorder::rename(task, name);
        shuttle_engine::current::set_name_for_task(shuttle_engine::current::me(), name);
    }
}

/// Yields to the other runnable tasks.
pub(crate) async fn yield_now() {
    shuttle_engine::future::yield_now().await;
}
