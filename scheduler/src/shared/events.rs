//! The events of an execution, for the table of steps and the wait-for graph.

use super::{Certainty, FRAMES_MAX};
use crate::waits::internal::{self as waits, Mode, WaitGraph};

/// An event for the table of steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) kind: EventKind,
    pub(crate) thread: usize,
    /// The tokio task that the thread was polling, or 0.
    pub(crate) task: usize,
    /// The address of that task, or 0.
    pub(crate) header: usize,
    /// The position among all events, from 1.
    pub(crate) number: usize,
    /// The address of the object, or the nanoseconds of a delay.
    pub(crate) value: u64,
    /// `true` if the thread blocks with a timeout.
    pub(crate) has_deadline: bool,
    pub(crate) n_frames: usize,
    pub(crate) frames: [usize; FRAMES_MAX],
}

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum EventKind {
    Operation,
    Blocks,
    Resumes,
    TimesOut,
    Delay,
    Panics,
    /// The task's poll returned.
    Suspends,
    /// The thread or task ended.
    Ends,
    /// An event of the wait-for graph.
    Lock(LockEvent),
    /// A fault is injected. The value is its index among the injected faults.
    Fault,
}

/// An event of the wait-for graph. Objects go by their addresses.
pub(crate) type LockEvent = waits::Event<Actor, usize, Site>;

/// The subject of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(usize)]
pub(crate) enum Actor {
    Thread(usize),
    /// A task of tokio, by the number of its first poll.
    Task(usize),
    /// The virtual clock, which acts only in the table of steps.
    Clock,
}

impl Actor {
    /// Returns the task that a thread polls, or the thread if `task` is 0.
    pub(crate) fn of(thread: usize, task: usize) -> Actor {
        if task == 0 {
            Actor::Thread(thread)
        } else {
            Actor::Task(task)
        }
    }
}

/// The circumstances of a wait or of a guard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Site {
    /// The most that a cycle through this wait or guard can have.
    pub(crate) certainty: Certainty,
    pub(crate) is_async: bool,
    pub(crate) is_once: bool,
    /// `true` if the guard may be sent or given to a new thread or task.
    pub(crate) is_movable: bool,
    /// `true` if the guard is movable, and its holder has spawned since.
    pub(crate) may_be_with_child: bool,
    /// `true` if the guard counts as a thread's, but belongs to one of its tasks.
    pub(crate) is_of_local_task: bool,
    /// The mode in which the guard lets the future of `block_on` yield.
    pub(crate) yields_in: Option<Mode>,
    /// The position of an async wait among all waits.
    pub(crate) order: u64,
    /// The return address in the code under test.
    pub(crate) call: usize,
}

/// Applies an event that the hooks have seen. They miss the release of a leaked guard, and the one in
/// `Condvar::wait`, so an exclusive acquisition also ends all earlier guards.
pub(crate) fn apply_observed<O: Copy + Ord, S: Copy>(
    graph: &mut WaitGraph<Actor, O, S>,
    actor: Actor,
    event: waits::Event<Actor, O, S>,
) {
    if let waits::Event::Acquire(lock, Mode::Write, _) = event {
        graph.forget_holds(lock);
    }
    // The hooks do not say which of an actor's guards is dropped. To keep an upgradable one in place
    // of a plain read could invent a cycle.
    if let waits::Event::Release(lock) = event {
        let holds = graph.holds_of(lock);
        if holds.len() > 1
            && holds
                .iter()
                .any(|hold| hold.holder == actor && hold.mode == Mode::Upgradable)
        {
            graph.apply(actor, waits::Event::Convert(lock, Mode::Read));
        }
    }
    graph.apply(actor, event);
}
