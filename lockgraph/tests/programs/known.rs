//! Small programs whose answers follow from the documentation of the libraries that they imitate.

use interlock_lockgraph::program::Op::{
    Acquire, Await, EndIfSet, Join, Listen, NotifyAll, NotifyOne, Pause, Recv, Release, Send, Set,
    Spawn,
};
use interlock_lockgraph::program::Policy::{Fifo, Permits, Reentrant, Unfair, WritersFirst};
use interlock_lockgraph::program::Wait::{Never, Thread};
use interlock_lockgraph::program::{Access, Channel, Op, Policy, Program, Task, Wait};

/// A program and its answer.
pub(crate) struct Known {
    pub(crate) name: &'static str,
    pub(crate) gets_stuck: bool,
    pub(crate) program: Program,
}

/// Returns all programs.
pub(crate) fn all() -> Vec<Known> {
    let groups = [mutexes, readers, tokio_locks, channels, tasks, signals];
    groups.iter().flat_map(|group| group()).collect()
}

/// Returns a program in which each task has a thread of its own.
pub(crate) fn threads(locks: &[Policy], tasks: &[&[Op]]) -> Program {
    let task = |ops: &&[Op]| Task {
        worker: None,
        ops: ops.to_vec(),
    };
    Program {
        locks: locks.to_vec(),
        channels: Vec::new(),
        tasks: tasks.iter().map(task).collect(),
    }
}

pub(crate) fn lock(lock: usize) -> Op {
    Acquire(lock, Access::Exclusive, Thread)
}

pub(crate) fn read(lock: usize) -> Op {
    Acquire(lock, Access::Shared, Thread)
}

/// Returns a program whose tasks share one worker.
pub(crate) fn one_worker(locks: &[Policy], tasks: &[&[Op]]) -> Program {
    let mut program = threads(locks, tasks);
    for task in &mut program.tasks {
        task.worker = Some(0);
    }
    program
}

fn with_channels(capacities: &[usize], locks: &[Policy], tasks: &[&[Op]]) -> Program {
    let channel = |capacity: &usize| Channel {
        capacity: *capacity,
        n_messages: 0,
    };
    Program {
        channels: capacities.iter().map(channel).collect(),
        ..threads(locks, tasks)
    }
}

fn stuck(name: &'static str, program: Program) -> Known {
    Known {
        name,
        gets_stuck: true,
        program,
    }
}

fn ends(name: &'static str, program: Program) -> Known {
    Known {
        gets_stuck: false,
        ..stuck(name, program)
    }
}

fn mutexes() -> Vec<Known> {
    let of = |tasks: &[&[Op]]| threads(&[Unfair; 3], tasks);
    let (a, b, c) = (lock(0), lock(1), lock(2));
    let try_a = Acquire(0, Access::Exclusive, Never);
    vec![
        stuck("mutex: locked twice", of(&[&[a, a]])),
        ends("mutex: released between", of(&[&[a, Release(0), a]])),
        ends(
            "reentrant: locked twice",
            threads(&[Reentrant], &[&[a, a], &[a]]),
        ),
        stuck(
            "reentrant: two orders",
            threads(&[Reentrant; 2], &[&[a, b], &[b, a]]),
        ),
        stuck("mutex: two orders", of(&[&[a, b], &[b, a]])),
        ends("mutex: one order", of(&[&[a, b], &[a, b]])),
        ends(
            "mutex: two orders under a gate",
            of(&[&[c, a, b], &[c, b, a]]),
        ),
        stuck("mutex: a gate on one side", of(&[&[c, a, b], &[b, a]])),
        ends(
            "mutex: the second lock is tried",
            of(&[&[a, b], &[b, try_a]]),
        ),
        stuck(
            "mutex: the first lock is tried",
            of(&[&[try_a, b], &[b, a]]),
        ),
        stuck("mutex: a ring of three", of(&[&[a, b], &[b, c], &[c, a]])),
    ]
}

fn readers() -> Vec<Known> {
    let fair = |tasks: &[&[Op]]| threads(&[WritersFirst; 3], tasks);
    let shard = |tasks: &[&[Op]]| threads(&[Unfair], tasks);
    let (r, w) = (read(0), lock(0));
    let recursive = Acquire(0, Access::Recursive, Thread);
    let upgradable = Acquire(0, Access::Upgradable, Thread);
    let (gate, b) = (read(2), lock(1));
    vec![
        stuck("rwlock: two reads and a writer", fair(&[&[r, r], &[w]])),
        ends("rwlock: two reads and a reader", fair(&[&[r, r], &[r]])),
        stuck("rwlock: read, then write", fair(&[&[r, w]])),
        ends("rwlock: two orders of reads", fair(&[&[r, b], &[b, r]])),
        stuck(
            "rwlock: the same with a writer",
            fair(&[&[r, b], &[b, r], &[w]]),
        ),
        stuck(
            "rwlock: a read is no gate",
            fair(&[&[gate, w, b], &[gate, b, w]]),
        ),
        ends(
            "parking_lot: read_recursive",
            fair(&[&[r, recursive], &[w]]),
        ),
        ends(
            "parking_lot: upgradable, then read",
            fair(&[&[upgradable, r], &[w]]),
        ),
        stuck(
            "parking_lot: upgradable twice",
            fair(&[&[upgradable, upgradable]]),
        ),
        ends("dashmap: two gets and an insert", shard(&[&[r, r], &[w]])),
        stuck("dashmap: remove in iteration", shard(&[&[r, w]])),
    ]
}

fn tokio_locks() -> Vec<Known> {
    let r = Acquire(0, Access::Shared, Wait::Task);
    let w = Acquire(0, Access::Exclusive, Wait::Task);
    let select = [Spawn(1), Await, Pause(1), w];
    // The future is queued but cannot have the lock when its polling stops.
    let queued = [w, Spawn(1), Await, Pause(1), Release(0), w];
    vec![
        stuck(
            "tokio: two reads and a writer",
            threads(&[Fifo], &[&[r, r], &[w]]),
        ),
        ends(
            "tokio: guard across an await",
            one_worker(&[Fifo], &[&[w, Await], &[w]]),
        ),
        stuck(
            "tokio: a paused holder",
            one_worker(&[Fifo], &[&select, &[w, Await]]),
        ),
        stuck(
            "tokio: a paused waiter",
            one_worker(&[Fifo], &[&queued, &[w]]),
        ),
        ends(
            "unfair: a paused waiter",
            one_worker(&[Unfair], &[&queued, &[w]]),
        ),
        stuck(
            "semaphore: 2 permits, 2 x 2",
            threads(&[Permits(2)], &[&[w, w], &[w, w]]),
        ),
        ends(
            "semaphore: 3 permits, 2 x 2",
            threads(&[Permits(3)], &[&[w, w], &[w, w]]),
        ),
    ]
}

fn channels() -> Vec<Known> {
    let (send, recv, a) = (Send(0, Thread), Recv(0, Thread), lock(0));
    let under_lock = |capacity: usize| {
        let receiver = [a, Release(0), recv, recv];
        with_channels(&[capacity], &[Unfair], &[&[a, send, send], &receiver])
    };
    let exchange = |capacity: usize| {
        let (left, right) = ([send, Recv(1, Thread)], [Send(1, Thread), recv]);
        with_channels(&[capacity; 2], &[], &[&left, &right])
    };
    let reply = |first: &[Op]| with_channels(&[1], &[Unfair], &[first, &[a, send]]);
    vec![
        stuck("channel: 2 sends under a lock, room for 1", under_lock(1)),
        ends("channel: 2 sends under a lock, room for 2", under_lock(2)),
        stuck("channel: both send first, no room", exchange(0)),
        ends("channel: both send first, room for 1", exchange(1)),
        ends(
            "channel: rendezvous",
            with_channels(&[0], &[], &[&[send], &[recv]]),
        ),
        stuck("channel: receive under a lock", reply(&[a, recv])),
        ends(
            "channel: the same with a time limit",
            reply(&[a, Recv(0, Never)]),
        ),
    ]
}

fn tasks() -> Vec<Known> {
    let (a, join) = (lock(0), Join(1, Thread));
    let across: [&[Op]; 2] = [&[a, Await], &[a]];
    vec![
        stuck(
            "join: under a lock",
            threads(&[Unfair], &[&[Spawn(1), a, join], &[a]]),
        ),
        ends(
            "join: before the lock",
            threads(&[Unfair], &[&[Spawn(1), join, a], &[a]]),
        ),
        stuck(
            "await: blocking guard, one worker",
            one_worker(&[Unfair], &across),
        ),
        ends(
            "await: blocking guard, two threads",
            threads(&[Unfair], &across),
        ),
        ends(
            "await: guard released",
            one_worker(&[Unfair], &[&[a, Release(0), Await], &[a]]),
        ),
        stuck(
            "join: blocks the only worker",
            one_worker(&[], &[&[Spawn(1), join], &[]]),
        ),
    ]
}

fn signals() -> Vec<Known> {
    let (listen, check) = (Listen(0, Wait::Task), EndIfSet(0));
    let waiter = [check, listen];
    let all: [&[Op]; 2] = [&waiter, &[Set(0), NotifyAll(0)]];
    vec![
        stuck("notify_waiters: after the check", threads(&[], &all)),
        ends("notify_waiters: one worker", one_worker(&[], &all)),
        ends(
            "notify_one: stored",
            threads(&[], &[&waiter, &[Set(0), NotifyOne(0)]]),
        ),
        stuck(
            "notify_one: two waiters",
            threads(&[], &[&[listen], &[listen], &[NotifyOne(0)]]),
        ),
    ]
}
