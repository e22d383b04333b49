//! Virtual time. A dedicated task, the clock task, advances time by firing one pending timer each
//! time it is scheduled.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use shuttle_engine::runtime::execution::ExecutionState;
use shuttle_engine::runtime::task::TaskId;

use super::object::Object;
use super::platform::{Gate, choose, is_anyone_runnable, note, spawn_clock, world};
use super::recorder::{Kind, Place};
use super::{Config, TIMERS_SPENT, TimeMode};

/// The virtual time that each clock reading adds in [`TimeMode::WhenAlone`], so that two readings
/// always differ. The code tested in that mode may assume that time never stands still.
const READ_COST: Duration = Duration::from_nanos(1);

/// A pending sleep that a task waits for.
struct Timer {
    id: u64,
    deadline: Duration,
    waker: Waker,
    object: Arc<Object>,
    place: Place,
}

/// The virtual clock of one execution.
#[derive(Default)]
pub(crate) struct Clock {
    now: Duration,
    task: Option<TaskId>,
    is_starting: bool,
    /// The pending timers, sorted by deadline and then by creation order.
    timers: Vec<Timer>,
    n_timers: u64,
    n_fired: usize,
    n_early: usize,
}

impl Clock {
    /// Returns the virtual time since the execution began. If a timer may fire while tasks are
    /// runnable, the checker may switch tasks before the reading.
    pub(crate) fn now() -> Duration {
        if Self::may_pass() {
            Gate::new().step();
        }
        let Some(world) = world() else {
            return Duration::ZERO;
        };
        let mut clock = world.clock.borrow_mut();
        if world.config.borrow().time == TimeMode::WhenAlone {
            clock.now += READ_COST;
        }
        clock.now
    }

    /// Returns `true` if time may advance while a task is runnable.
    fn may_pass() -> bool {
        world().is_some_and(|world| world.clock.borrow().may_fire_early(&world.config.borrow()))
    }

    /// Adds a timer and returns its id.
    pub(crate) fn add(
        deadline: Duration,
        waker: Waker,
        object: Arc<Object>,
        place: Place,
    ) -> Option<u64> {
        let world = world()?;
        let (id, starts) = {
            let mut clock = world.clock.borrow_mut();
            clock.n_timers += 1;
            let id = clock.n_timers;
            let at = clock
                .timers
                .partition_point(|timer| timer.deadline <= deadline);
            clock.timers.insert(
                at,
                Timer {
                    id,
                    deadline,
                    waker,
                    object,
                    place,
                },
            );
            let starts = !std::mem::replace(&mut clock.is_starting, true);
            (id, starts)
        };

        if starts {
            let task = spawn_clock(poll_fn(Self::poll));
            world.clock.borrow_mut().task = Some(task);
        }
        Self::update_task_state();
        if Self::may_pass() {
            note();
        }

        Some(id)
    }

    /// Replaces the waker that is woken when the timer fires. Returns `false` if the timer has
    /// already fired.
    pub(crate) fn update_waker(id: u64, waker: &Waker) -> bool {
        let Some(world) = world() else { return false };
        let mut clock = world.clock.borrow_mut();
        let timer = clock.timers.iter_mut().find(|timer| timer.id == id);
        timer.map(|timer| timer.waker.clone_from(waker)).is_some()
    }

    /// Removes a timer.
    pub(crate) fn remove(id: u64) {
        let Some(world) = world() else { return };
        let timer = {
            let mut clock = world.clock.borrow_mut();
            let at = clock.timers.iter().position(|timer| timer.id == id);
            at.map(|at| clock.timers.remove(at))
        };
        // Dropped outside the borrow: the timer's waker may be the last owner of a task.
        drop(timer);
        Self::update_task_state();
    }

    /// Wakes the clock task if no other task is runnable. Called when the current task is about to
    /// wait or to finish.
    pub(crate) fn wake_if_idle() {
        let Some(world) = world() else { return };
        let clock = world.clock.borrow();
        if let Some(task) = clock.task
            && !clock.timers.is_empty()
            && !is_anyone_runnable(shuttle_engine::current::me(), Some(task))
        {
            wake(task);
        }
    }

    /// Wakes the clock task or puts it to sleep, according to the time mode.
    fn update_task_state() {
        let Some(world) = world() else { return };
        let clock = world.clock.borrow();
        let Some(task) = clock.task else { return };
        if clock.is_ready(&world.config.borrow()) {
            wake(task);
        } else {
            put_to_sleep(task);
        }
    }

    /// Returns `true` if timers may fire while another task is runnable.
    fn may_fire_early(&self, config: &Config) -> bool {
        let waits_for_idle = matches!(config.time, TimeMode::WhenIdle | TimeMode::WhenAlone);
        !self.timers.is_empty() && !waits_for_idle && self.n_early < config.max_early
    }

    /// Returns `true` if the clock task should be runnable. The scheduler then decides whether it
    /// runs.
    fn is_ready(&self, config: &Config) -> bool {
        self.may_fire_early(config)
            || (config.time == TimeMode::WhenAlone && !self.timers.is_empty())
    }

    /// Polls the clock task once, which fires at most one timer.
    fn poll(context: &mut Context<'_>) -> Poll<()> {
        Self::fire();
        if world().is_some_and(|world| world.clock.borrow().is_ready(&world.config.borrow())) {
            context.waker().wake_by_ref();
        }
        // Yield so that the woken task runs first. A switch after a yield does not count towards
        // the search's limit on preemptions.
        ExecutionState::request_yield();
        Poll::Pending
    }

    fn fire() {
        let Some(world) = world() else { return };
        let config = *world.config.borrow();
        let is_early = is_anyone_runnable(shuttle_engine::current::me(), None);
        let (n_timers, may_fire) = {
            let clock = world.clock.borrow();
            (
                clock.timers.len(),
                !is_early || clock.may_fire_early(&config),
            )
        };
        if n_timers == 0 || !may_fire {
            return;
        }

        let idx = if config.time == TimeMode::AnyOrder {
            choose(n_timers)
        } else {
            0
        };
        let timer = {
            let mut clock = world.clock.borrow_mut();
            let timer = clock.timers.remove(idx);
            clock.now = clock.now.max(timer.deadline);
            clock.n_early += usize::from(is_early);
            clock.n_fired += 1;
            assert!(
                clock.n_fired <= config.max_fired,
                "{TIMERS_SPENT} {} times",
                config.max_fired
            );
            timer
        };

        timer.object.record(Kind::Fires, "fire", timer.place);
        timer.waker.wake();
    }
}

fn wake(task: TaskId) {
    let wake = |state: &mut ExecutionState| {
        if let Some(task) = state.try_get_mut(task).filter(|task| task.sleeping()) {
            task.unblock();
        }
    };
    ExecutionState::with(wake);
}

fn put_to_sleep(task: TaskId) {
    let is_clock = shuttle_engine::current::try_get_current_task() == Some(task);
    let sleep = |state: &mut ExecutionState| {
        if let Some(task) = state
            .try_get_mut(task)
            .filter(|task| task.runnable() && !is_clock)
        {
            task.sleep();
        }
    };
    ExecutionState::with(sleep);
}
