//! Small abstract programs, and the search for an interleaving in which one gets stuck.
//!
//! A program has no loops, so its states are finite and the search is complete unless it reaches
//! its limit. Channels are never closed, and nothing wakes up spuriously.

mod search;
mod state;

pub use interlock_source::Wait;

pub use self::search::{Move, MoveKind, Outcome, Search};

/// Tasks and the objects that they share. Operations name objects and tasks by index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Program {
    /// The policy of each lock.
    pub locks: Vec<Policy>,
    /// The channels.
    pub channels: Vec<Channel>,
    /// The tasks. Those that no [`Op::Spawn`] names run from the start.
    pub tasks: Vec<Task>,
}

/// A thread, task or future.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Task {
    /// The worker thread that the task shares with others, if any. A task keeps its worker until it
    /// suspends or ends.
    pub worker: Option<usize>,
    /// The operations in order. After the last, the task ends and releases its locks.
    pub ops: Vec<Op>,
}

/// The rule by which a lock admits tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    /// Any task may take the lock if no holder excludes it. This describes the mutexes of `std` and
    /// `parking_lot`, a `DashMap` shard and spin locks.
    Unfair,
    /// Like `Unfair`, but the holder may lock again.
    Reentrant,
    /// A new reader queues behind a waiting writer, as in the `RwLock` of `parking_lot`, and of
    /// `std` on Linux.
    WritersFirst,
    /// The lock is handed to its waiters in order, even if they are no longer polled, as in tokio.
    Fifo,
    /// A semaphore with this many permits, which are handed out in order.
    Permits(usize),
}

/// The kind of access that an acquisition asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Access {
    /// A mutex or write lock.
    Exclusive,
    /// A read lock.
    Shared,
    /// A read lock that overtakes waiting writers, such as `read_recursive`.
    Recursive,
    /// A read lock that excludes other upgradable reads, and keeps writers from queueing.
    Upgradable,
}

/// A channel and its initial contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Channel {
    /// The number of messages that fit. With 0, a send waits for a receiver.
    pub capacity: usize,
    /// The number of messages in the channel at the start.
    pub n_messages: usize,
}

/// One operation of a task. If an operation with [`Wait::Never`] cannot proceed, its task gives up
/// and ends. That describes a `try_` call and a wait with a time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Acquires a lock.
    Acquire(usize, Access, Wait),
    /// Releases the task's latest guard of a lock.
    Release(usize),
    /// Suspends the task, so that other tasks can use its worker.
    Await,
    /// Sends a message on a channel.
    Send(usize, Wait),
    /// Receives a message from a channel.
    Recv(usize, Wait),
    /// Starts a task.
    Spawn(usize),
    /// Waits for the end of a task.
    Join(usize, Wait),
    /// Stops polling a future. The future is dropped when this task ends.
    Pause(usize),
    /// Sets a flag.
    Set(usize),
    /// Ends the task if a flag is set.
    EndIfSet(usize),
    /// Waits for a notification of a signal.
    Listen(usize, Wait),
    /// Wakes the first listener of a signal, or else stores one notification.
    NotifyOne(usize),
    /// Wakes the current listeners of a signal, and stores nothing.
    NotifyAll(usize),
}

impl Op {
    /// Returns the way in which the operation waits, or `None` if it always proceeds.
    #[must_use]
    pub fn wait(self) -> Option<Wait> {
        match self {
            Op::Acquire(_, _, wait)
            | Op::Send(_, wait)
            | Op::Recv(_, wait)
            | Op::Join(_, wait)
            | Op::Listen(_, wait) => Some(wait),
            _ => None,
        }
    }
}

impl Access {
    /// Returns `true` if two tasks cannot have these kinds of access at once.
    #[must_use]
    pub fn excludes(self, other: Access) -> bool {
        matches!(
            (self, other),
            (Access::Exclusive, _)
                | (_, Access::Exclusive)
                | (Access::Upgradable, Access::Upgradable)
        )
    }
}
