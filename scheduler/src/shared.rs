//! The memory through which the search plans an execution and reads its result. The execution
//! writes as it goes, so the result survives a crash. All zero bytes are a valid value of each type.

/// The number of decisions that one execution can be given, and can report.
pub(crate) const DECISIONS_MAX: usize = 1 << 19;
/// The number of events that can be recorded.
pub(crate) const EVENTS_MAX: usize = 1 << 13;
/// The number of stack frames that an event keeps, counted from the innermost.
pub(crate) const FRAMES_MAX: usize = 160;
/// The number of threads that one execution may start.
pub(crate) const THREADS_MAX: usize = 1_024;

/// The whole shared memory.
pub(crate) struct Shared {
    pub(crate) plan: Plan,
    pub(crate) outcome: Outcome,
    /// The wall-clock time at which every execution starts, in seconds since 1970.
    pub(crate) epoch_s: u64,
    /// The decisions to make instead of the default ones, sorted by key.
    pub(crate) given: [Deviation; DECISIONS_MAX],
    pub(crate) decisions: [Decision; DECISIONS_MAX],
    /// The number of events so far, in all and of each thread and task.
    pub(crate) tally: Tally,
    /// The final tally of the execution that is being repeated.
    pub(crate) totals: Tally,
    pub(crate) events: [Event; EVENTS_MAX],
    /// The names of the threads, padded with null bytes.
    pub(crate) names: [[u8; 16]; THREADS_MAX],
}

/// The plan of one execution.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// The seed of the sampler, and of the random numbers that the test gets.
    pub(crate) seed: u64,
    pub(crate) strategy: Strategy,
    pub(crate) grain: Grain,
    /// `true` if tokio's tasks run in parallel, even on a current-thread runtime.
    pub(crate) is_parallel: bool,
    /// The total time for which a sampler may hold threads back.
    pub(crate) max_delay_ns: u64,
    /// The expected number of choices between threads.
    pub(crate) n_choices: u64,
    pub(crate) n_given: usize,
    pub(crate) recording: Recording,
}

/// The treatment of events. A stack trace is slow, so only the last events are recorded, and an
/// execution must be counted first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Recording {
    #[default]
    Off,
    Counts,
    Records,
}

/// The numbers of an execution's events.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tally {
    pub(crate) all: usize,
    /// The events of each thread, followed by those of each task.
    pub(crate) each: [usize; 2 * THREADS_MAX],
}

impl Tally {
    pub(crate) const ZERO: Tally = Tally {
        all: 0,
        each: [0; 2 * THREADS_MAX],
    };
}

/// The source of an execution's decisions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Strategy {
    /// The given deviations, and otherwise the default decisions. Timers fire early while the plan
    /// allows a delay.
    #[default]
    Given,
    /// Like `Given`, but every decision is reported with its alternatives.
    Systematic,
    /// A random walk.
    Random,
    /// Priorities that change at a few random steps (Burckhardt et al., ASPLOS 2010).
    Pct,
    /// A new random priority for each operation (Yuan et al., CAV 2018).
    Pos,
    /// Priorities that change at a few random call sites, however rarely these run.
    Sites,
}

/// The places at which an execution may switch threads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Grain {
    /// Like `Operations`, except before unlocking and before cloning an `Arc`.
    #[default]
    Reduced,
    /// Before each atomic access, and before each operation of a trusted library.
    Operations,
    /// Like `Operations`, but also after each, and at the start of a thread.
    Around,
    /// Like `Operations`, but also at each atomic access inside trusted libraries.
    Inside,
}

/// The result of one execution.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) stop: Stop,
    pub(crate) seen: Seen,
    pub(crate) n_steps: u64,
    /// The number of function calls, which shows that a long computation is still running.
    pub(crate) n_calls: u64,
    /// The number of steps at which more than one thread could run.
    pub(crate) n_choices: u64,
    pub(crate) n_preemptions: u32,
    pub(crate) n_decisions: usize,
    /// The number of given deviations that were applied.
    pub(crate) n_applied: usize,
    pub(crate) n_events: usize,
    /// A hash of the threads and call sites of all steps.
    pub(crate) digest: u64,
    /// The time for which runnable threads were held back.
    pub(crate) delay_ns: u64,
    /// The thread that runs the test's function.
    pub(crate) test_thread: usize,
    /// The start function of a thread that foreign code started.
    pub(crate) foreign_start: usize,
}

/// The reason why the scheduler ended an execution.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Stop {
    /// The scheduler did not end it.
    #[default]
    None,
    /// No thread can run, and no timer is pending.
    Deadlock,
    /// Timers keep firing, but the test does not go on.
    OnlyTimers,
    /// No thread can run, but something outside the process might end the wait.
    WaitsOutside,
    Steps,
    Threads,
    /// The test pauses tokio's clock, which needs a current-thread runtime.
    NeedsCurrentThread,
}

/// The things that an execution did which qualify a verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Seen(u32);

impl Seen {
    /// The test read the clock, or a timer was pending while a thread ran.
    pub(crate) const TIME: Seen = Seen(1 << 1);
    pub(crate) const RANDOM: Seen = Seen(1 << 2);
    /// A hash map was seeded at random, or as many random bytes were drawn as that takes.
    pub(crate) const HASHER: Seen = Seen(1 << 3);
    /// The test used files or pipes, or changed its environment.
    pub(crate) const OUTSIDE: Seen = Seen(1 << 4);
    /// A tokio runtime was built.
    pub(crate) const RUNTIME: Seen = Seen(1 << 5);
    /// A current-thread runtime was given worker threads.
    pub(crate) const MADE_PARALLEL: Seen = Seen(1 << 6);
    /// Tasks ran on a current-thread runtime or a `LocalSet`.
    pub(crate) const LOCAL_TASKS: Seen = Seen(1 << 7);
    /// Every worker was busy, so a task may have had to wait for one.
    pub(crate) const QUEUED_TASKS: Seen = Seen(1 << 8);
    pub(crate) const SOCKET: Seen = Seen(1 << 9);
    pub(crate) const PROCESS: Seen = Seen(1 << 10);
    pub(crate) const FOREIGN_THREAD: Seen = Seen(1 << 11);
    /// Some choices were not offered, for the sake of fairness or because of a limit.
    pub(crate) const PRUNED: Seen = Seen(1 << 12);
    /// Time was sped up during a long computation, and a timer fired.
    pub(crate) const HURRIED: Seen = Seen(1 << 13);
    /// A task of tokio was polled.
    pub(crate) const TASKS: Seen = Seen(1 << 14);
    pub(crate) const BLOCKING_TASKS: Seen = Seen(1 << 15);
    /// The code under test called tokio.
    pub(crate) const TOKIO: Seen = Seen(1 << 16);
    pub(crate) const OUTPUT_LOCK: Seen = Seen(1 << 17);
    /// A yield of the test function waited for the tasks.
    pub(crate) const SETTLED: Seen = Seen(1 << 18);
    /// A hook ran on the first thread, as it does for the `main` of an instrumented test.
    pub(crate) const INSTRUMENTED: Seen = Seen(1 << 19);
    /// The code under test ran on a thread other than the test's.
    pub(crate) const THREADS: Seen = Seen(1);

    pub(crate) fn add(&mut self, other: Seen) {
        self.0 |= other.0;
    }

    pub(crate) fn has(self, other: Seen) -> bool {
        self.0 & other.0 != 0
    }

    pub(crate) fn has_any(self, others: &[Seen]) -> bool {
        others.iter().any(|other| self.has(*other))
    }
}

/// The identity of a decision: its kind, a thread, and the number of earlier decisions of that kind
/// and thread. It stays valid when other threads' decisions change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) kind: Choice,
    pub(crate) thread: u16,
    pub(crate) index: u32,
}

/// The kind of a decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Choice {
    /// The thread that runs next.
    #[default]
    Run,
    /// The waiter that a futex wakes.
    Wake,
    /// The nanoseconds by which the clock jumps.
    Delay,
}

/// A decision other than the default one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Deviation {
    pub(crate) key: Key,
    pub(crate) value: u64,
}

/// A decision that an execution made.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Decision {
    pub(crate) key: Key,
    pub(crate) value: u64,
    pub(crate) is_default: bool,
    /// The threads that could have been picked instead, as bits.
    pub(crate) others: u64,
    /// `true` if picking another thread would have been a preemption.
    pub(crate) would_preempt: bool,
}

/// An event for the table of steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) kind: EventKind,
    pub(crate) thread: usize,
    /// The tokio task that the thread was polling, or 0.
    pub(crate) task: usize,
    /// The address of the object, or the nanoseconds of a delay.
    pub(crate) value: u64,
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
}
