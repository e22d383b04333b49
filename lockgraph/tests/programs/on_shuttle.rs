//! An interpreter that runs a program on shuttle's threads, semaphores and channels. It shares no
//! code with the search.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use interlock_lockgraph::program::{Access, Op, Policy, Program, Wait};
use shuttle::future::batch_semaphore::{BatchSemaphore, Fairness};
use shuttle::scheduler::RandomScheduler;
use shuttle::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// The permits of a reader-writer lock. A writer takes all of them, as in tokio.
const ALL: usize = 64;

/// The objects of one execution. Shuttle runs one thread at a time, so the `std` types here are
/// never contended.
struct World {
    program: Program,
    locks: Vec<Lock>,
    senders: Vec<SyncSender<()>>,
    worker: BatchSemaphore,
    tasks: Vec<TaskCell>,
    flag: AtomicBool,
    signal: Mutex<Signal>,
}

/// A lock. `WritersFirst` follows `parking_lot`: a writer first claims the lock, which stops new
/// readers, and then waits for the readers to leave.
struct Lock {
    permits: BatchSemaphore,
    claim: BatchSemaphore,
    upgrade: BatchSemaphore,
}

struct TaskCell {
    started: BatchSemaphore,
    ended: BatchSemaphore,
    is_paused: AtomicBool,
    is_dropped: AtomicBool,
    waker: Mutex<Option<Waker>>,
}

#[derive(Default)]
struct Signal {
    is_stored: bool,
    listeners: Vec<Arc<BatchSemaphore>>,
}

/// A running task.
struct Run<'a> {
    world: &'a World,
    task_idx: usize,
    receivers: Vec<Option<Receiver<()>>>,
    /// The permits that the task holds, by lock. Each guard is one entry.
    guards: Vec<(usize, Vec<(&'a BatchSemaphore, usize)>)>,
    has_worker: bool,
}

/// Returns `true` if shuttle reports a deadlock in one of `n_schedules` random schedules.
pub(crate) fn gets_stuck(program: &Program, n_schedules: usize) -> bool {
    let mut config = shuttle::Config::new();
    config.failure_persistence = shuttle::FailurePersistence::None;
    config.silence_warnings = true;
    let program = program.clone();
    let run = move || {
        let scheduler = RandomScheduler::new_from_seed(23, n_schedules);
        shuttle::Runner::new(scheduler, config).run(move || execute(&program))
    };

    // A thread of its own keeps the state of a failed execution away from the next.
    let Err(panic) = std::thread::spawn(run).join() else {
        return false;
    };
    let message = panic.downcast_ref::<String>().cloned().unwrap_or_default();
    assert!(message.starts_with("deadlock!"), "{message}");
    true
}

fn unfair(n_permits: usize) -> BatchSemaphore {
    BatchSemaphore::new(n_permits, Fairness::Unfair)
}

fn execute(program: &Program) {
    let lock = |policy: &Policy| Lock {
        permits: match *policy {
            Policy::Fifo => BatchSemaphore::new(ALL, Fairness::StrictlyFair),
            Policy::Permits(n_permits) => BatchSemaphore::new(n_permits, Fairness::StrictlyFair),
            _ => unfair(ALL),
        },
        claim: unfair(1),
        upgrade: unfair(1),
    };
    let ops = || program.tasks.iter().flat_map(|task| &task.ops);
    let task = |task_idx: usize| TaskCell {
        started: unfair(usize::from(ops().all(|op| *op != Op::Spawn(task_idx)))),
        ended: unfair(0),
        is_paused: AtomicBool::new(false),
        is_dropped: AtomicBool::new(false),
        waker: Mutex::new(None),
    };
    let channels = program
        .channels
        .iter()
        .map(|own| sync_channel(own.capacity));
    let (senders, mut receivers): (Vec<_>, Vec<_>) =
        channels.map(|(sender, own)| (sender, Some(own))).unzip();
    let world = Arc::new(World {
        program: program.clone(),
        locks: program.locks.iter().map(lock).collect(),
        senders,
        worker: unfair(1),
        tasks: (0..program.tasks.len()).map(task).collect(),
        flag: AtomicBool::new(false),
        signal: Mutex::default(),
    });

    let mut spawn = |task_idx: usize| {
        let receives = |channel: usize| {
            let mut ops = program.tasks[task_idx].ops.iter();
            ops.any(|op| matches!(op, Op::Recv(own, _) if *own == channel))
        };
        let all = receivers.iter_mut().enumerate();
        let receivers = all.map(|(at, own)| own.take_if(|_| receives(at))).collect();
        let world = Arc::clone(&world);
        shuttle::thread::spawn(move || {
            let run = Run {
                world: &world,
                task_idx,
                receivers,
                guards: Vec::new(),
                has_worker: false,
            };
            run.until_the_end()
        })
    };
    // The receivers outlive all threads, so that no channel closes.
    let threads: Vec<_> = (0..program.tasks.len()).map(&mut spawn).collect();
    let kept: Vec<_> = threads.into_iter().map(|own| own.join().unwrap()).collect();
    drop(kept);
}

impl<'a> Run<'a> {
    fn until_the_end(mut self) -> Vec<Option<Receiver<()>>> {
        let (world, task_idx) = (self.world, self.task_idx);
        let ops = &world.program.tasks[task_idx].ops;
        let is_started = self.take(&world.tasks[task_idx].started, 1, Wait::Task);
        let n_done = ops
            .iter()
            .take_while(|op| is_started && self.run(**op).is_some())
            .count();

        for (semaphore, n_permits) in self.guards.iter().flat_map(|(_, permits)| permits) {
            semaphore.release(*n_permits);
        }
        for op in &ops[..n_done] {
            if let Op::Pause(future) = *op {
                world.tasks[future].is_dropped.store(true, SeqCst);
                let waker = world.tasks[future].waker.lock().unwrap().take();
                waker.into_iter().for_each(Waker::wake);
            }
        }
        world.tasks[task_idx].ended.release(1);
        self.leave_worker();
        self.receivers
    }

    /// Runs one operation. Returns `None` if the task ends here.
    fn run(&mut self, op: Op) -> Option<()> {
        let world = self.world;
        shuttle::thread::yield_now();
        match op {
            Op::Acquire(lock, access, wait) => self.acquire(lock, access, wait)?,
            Op::Release(lock) => {
                let at = self.guards.iter().rposition(|(own, _)| *own == lock);
                let permits = at.map(|at| self.guards.remove(at).1).unwrap_or_default();
                permits.into_iter().for_each(|(own, n)| own.release(n));
            }
            Op::Await => {
                self.leave_worker();
                self.resume().then_some(())?;
            }
            Op::Send(channel, Wait::Never) => world.senders[channel].try_send(()).ok()?,
            Op::Send(channel, _) => world.senders[channel].send(()).unwrap(),
            Op::Recv(channel, Wait::Never) => self.receivers[channel].as_ref()?.try_recv().ok()?,
            Op::Recv(channel, _) => self.receivers[channel].as_ref().unwrap().recv().unwrap(),
            Op::Spawn(task) => world.tasks[task].started.release(1),
            Op::Join(task, wait) => {
                self.take(&world.tasks[task].ended, 1, wait).then_some(())?;
                world.tasks[task].ended.release(1);
            }
            Op::Pause(task) => world.tasks[task].is_paused.store(true, SeqCst),
            Op::Set(_) => world.flag.store(true, SeqCst),
            Op::EndIfSet(_) => (!world.flag.load(SeqCst)).then_some(())?,
            Op::Listen(_, wait) => {
                let mut signal = world.signal.lock().unwrap();
                if !std::mem::take(&mut signal.is_stored) {
                    let bell = Arc::new(unfair(0));
                    signal.listeners.push(Arc::clone(&bell));
                    drop(signal);
                    self.take(&bell, 1, wait).then_some(())?;
                }
            }
            Op::NotifyOne(_) | Op::NotifyAll(_) => {
                let mut signal = world.signal.lock().unwrap();
                let n_listeners = signal.listeners.len();
                let is_one = matches!(op, Op::NotifyOne(_));
                signal.is_stored |= is_one && n_listeners == 0;
                let n_woken = if is_one {
                    n_listeners.min(1)
                } else {
                    n_listeners
                };
                let woken: Vec<_> = signal.listeners.drain(..n_woken).collect();
                drop(signal);
                woken.iter().for_each(|bell| bell.release(1));
            }
        }
        Some(())
    }

    fn acquire(&mut self, lock_idx: usize, access: Access, wait: Wait) -> Option<()> {
        let (lock, policy) = (
            &self.world.locks[lock_idx],
            self.world.program.locks[lock_idx],
        );
        let is_held = self.guards.iter().any(|(own, _)| *own == lock_idx);
        let (upgrade, claim) = ((&lock.upgrade, 1), (&lock.claim, 1));
        let (one, all) = ((&lock.permits, 1), (&lock.permits, ALL));
        let needed = match (policy, access) {
            (Policy::Reentrant, _) if is_held => vec![],
            (Policy::Permits(_), _) => vec![one],
            (Policy::WritersFirst, Access::Exclusive) => vec![upgrade, claim, all],
            (Policy::WritersFirst, Access::Shared) => vec![claim, one],
            (_, Access::Exclusive) => vec![all],
            (_, Access::Upgradable) => vec![upgrade, one],
            (_, Access::Shared | Access::Recursive) => vec![one],
        };

        self.guards.push((lock_idx, Vec::new()));
        for (semaphore, n_permits) in needed {
            self.take(semaphore, n_permits, wait).then_some(())?;
            self.guards.last_mut()?.1.push((semaphore, n_permits));
        }
        if (policy, access) == (Policy::WritersFirst, Access::Shared) {
            self.guards.last_mut()?.1.remove(0).0.release(1);
        }
        Some(())
    }

    /// Takes permits. Returns `false` if an attempt fails, or the task is dropped meanwhile.
    fn take(&mut self, semaphore: &BatchSemaphore, n_permits: usize, wait: Wait) -> bool {
        match wait {
            Wait::Never => return semaphore.try_acquire(n_permits).is_ok(),
            Wait::Thread => return semaphore.acquire_blocking(n_permits).is_ok(),
            Wait::Task => {}
        }

        let mut acquire = pin!(semaphore.acquire(n_permits));
        let mut poll = |waker: &Waker| {
            let mut context = std::task::Context::from_waker(waker);
            acquire.as_mut().poll(&mut context).is_ready()
        };
        let bell = Arc::new(Bell::default());
        let waker = Waker::from(Arc::clone(&bell));
        while self.resume() {
            if poll(&waker) {
                return true;
            }
            self.leave_worker();
            bell.wait();
        }
        false
    }

    /// Takes the worker back. A paused task waits until it is dropped instead, and returns `false`.
    fn resume(&mut self) -> bool {
        let (world, cell) = (self.world, &self.world.tasks[self.task_idx]);
        if world.program.tasks[self.task_idx].worker.is_some() && !self.has_worker {
            world.worker.acquire_blocking(1).unwrap();
            self.has_worker = true;
        }
        if !cell.is_paused.load(SeqCst) {
            return true;
        }
        self.leave_worker();
        shuttle::future::block_on(std::future::poll_fn(|context| {
            *cell.waker.lock().unwrap() = Some(context.waker().clone());
            match cell.is_dropped.load(SeqCst) {
                true => Poll::Ready(false),
                false => Poll::Pending,
            }
        }))
    }

    fn leave_worker(&mut self) {
        if std::mem::take(&mut self.has_worker) {
            self.world.worker.release(1);
        }
    }
}

/// A waker that remembers a wake-up until its task has given up the worker and waits for it.
#[derive(Default)]
struct Bell(Mutex<(bool, Option<Waker>)>);

impl Bell {
    fn wait(&self) {
        shuttle::future::block_on(std::future::poll_fn(|context| {
            let mut state = self.0.lock().unwrap();
            state.1 = Some(context.waker().clone());
            match std::mem::take(&mut state.0) {
                true => Poll::Ready(()),
                false => Poll::Pending,
            }
        }));
    }
}

impl std::task::Wake for Bell {
    fn wake(self: Arc<Self>) {
        let waker = std::mem::replace(&mut *self.0.lock().unwrap(), (true, None)).1;
        waker.into_iter().for_each(Waker::wake);
    }
}
