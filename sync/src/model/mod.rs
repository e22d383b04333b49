//! This crate's primitives, implemented for a model checker. Each operation is a *step*: a
//! scheduling point at which the checker chooses the next task to run.
//!
//! One task runs at a time, and the code between two steps runs without interruption. The async
//! primitives (`mpsc`, `oneshot`, `watch`, `Notify`, `Semaphore`, `AsyncMutex`,
//! `CancellationToken`) wrap the real ones, so they behave as in production, with a step added
//! before each operation. The blocking locks are state machines that follow the policy of the
//! library they replace: see `rwlock` and `map`. `tests/conformance.rs` runs the same small
//! programs on the real libraries.
//!
//! # What is a step
//!
//! Each additional step multiplies the number of schedules to search, so there are as few steps as
//! possible without losing behaviours:
//!
//! - Acquiring a `Mutex`, `AsyncMutex`, `RwLock` or a shard of a map is a step. Releasing is not:
//!   it delays no task, and no task can probe a lock without waiting for it (the facade has no
//!   `try_lock`).
//! - Each operation on a channel, notification, cancellation token or semaphore is a step,
//!   including queries (`is_cancelled`, `is_closed`). So is dropping the last sender, a receiver or
//!   a permit. Changing a watched value and waking its receivers is a single step; the result of
//!   `borrow` keeps the value locked.
//! - Each poll of an awaited primitive is a step; a `select!` has one per branch, in branch order.
//!   A task that was woken has just been scheduled, so its first poll is not a step.
//! - `len`, `retain` and iteration on a map take one step per shard. Spawning a task, aborting it
//!   and observing its end are one step each. Yielding is a step that switches to another task.
//! - Firing a timer is a step of the clock task. Reading the clock, including by polling a timer,
//!   is a step only if time may advance while a task is runnable.
//! - Under shuttle, the step before an operation is skipped if the task has done nothing since it
//!   was scheduled.
//! - Each access to one of the facade's atomics is a step.
//! - `std` atomics and other state shared outside the facade are not steps: no task can run between
//!   such an access and the preceding step.
//!
//! # Shuttle and loom
//!
//! Under shuttle, everything in this crate except sockets is modelled. Timers fire according to
//! [`TimeMode`]. The scheduler makes the random choices: a key's shard and the result of [`choose`]
//! (see [`n_choices`]). `model::clock` and `model::task` document what fails an execution. A model
//! should stop every task that it starts. A task whose handle was dropped can be stuck without a
//! deadlock being reported. Such a task is cancelled when the execution ends, and if a `Drop` then
//! has to wait, the process aborts.
//!
//! Under loom, a task is a thread, and there are at most four besides the first. Locks, channels,
//! cancellation tokens and tasks are modelled. Time is not: timers are tokio's, and panic without a
//! runtime. Random choices are not modelled either: [`choose`] always returns 0, and the keys of a
//! map share a shard unless [`Config`] says otherwise. Releasing a lock creates no ordering for
//! atomics and loom's cells, so the data that a lock protects must be stored inside the lock.

#[cfg(feature = "model-loom")]
#[path = "loom.rs"]
mod platform;
#[cfg(feature = "model-shuttle")]
#[path = "shuttle.rs"]
mod platform;

pub(crate) mod async_lock;
pub(crate) mod atomic;
#[cfg(feature = "model-shuttle")]
mod clock;
pub(crate) mod lock;
pub(crate) mod map;
pub mod mpsc;
pub(crate) mod notify;
mod object;
pub mod oneshot;
mod operation;
pub mod recorder;
pub(crate) mod rwlock;
mod source_location;
pub(crate) mod task;
#[cfg(feature = "model-shuttle")]
pub(crate) mod time;
pub(crate) mod token;

use std::cell::Cell;

/// The policy for firing timers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimeMode {
    /// Timers fire in deadline order, and only when no task is runnable, as if the code took no
    /// time.
    #[default]
    WhenIdle,
    /// Like `WhenIdle`, for tasks that also wait on primitives from other crates. The task that
    /// fires timers ([`CLOCK`]) stays runnable while timers are pending. The scheduler must run it
    /// only when no other task can run. Reading the clock advances time by a nanosecond.
    WhenAlone,
    /// Timers fire in deadline order at any step, as if the code could be arbitrarily slow.
    DeadlineOrder,
    /// Any pending timer may fire at any step, so delayed events may also happen in any order.
    AnyOrder,
}

/// The assignment of a concurrent map's keys to its two shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shards {
    /// The scheduler chooses each key's shard, once per execution.
    #[default]
    Drawn,
    /// All keys share one shard.
    Together,
    /// Keys alternate between the shards, in order of first use.
    Apart,
}

/// The settings of one execution, set when the execution begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// The policy for firing timers.
    pub time: TimeMode,
    /// The maximum number of timers that may fire while a task is runnable. Further timers fire
    /// only when no task can run.
    pub max_early: usize,
    /// The maximum number of timers that may fire in one execution. Exceeding it fails the
    /// execution with [`TIMERS_SPENT`], on the assumption that the tasks keep sleeping without
    /// making progress.
    pub max_fired: usize,
    /// The assignment of map keys to shards.
    pub shards: Shards,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            time: TimeMode::WhenIdle,
            max_early: 4,
            max_fired: 100,
            shards: Shards::Drawn,
        }
    }
}

/// The name of the task that fires timers.
pub const CLOCK: &str = "the clock of interlock-sync";

/// The prefix of the failure message of an execution that exceeded its limit of fired timers.
pub const TIMERS_SPENT: &str = "the execution waits for nothing but time: timers have fired";

thread_local! {
    static N_CHOICES: Cell<Option<usize>> = const { Cell::new(None) };
}

/// Returns the number of options in the random choice that the scheduler is being asked to make, or
/// `None` if no choice is in progress. With this count, an exhaustive scheduler can try every
/// option in turn.
pub fn n_choices() -> Option<usize> {
    N_CHOICES.get()
}

/// Sets the configuration of this execution. Call this before anything else.
pub fn configure(config: Config) {
    platform::configure(config);
}

/// Runs a future to completion, blocking the calling task.
pub fn block_on<F: Future>(future: F) -> F::Output {
    platform::block_on(future)
}

/// Returns a number in `0..n`, chosen by the scheduler.
pub fn choose(n: usize) -> usize {
    platform::choose(n)
}

/// Sets the name under which the calling task appears in the recorded events.
pub fn name_task(name: &str) {
    platform::name_task(name);
}
