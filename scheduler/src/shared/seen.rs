//! The flags of an execution's outcome.

/// The things that an execution did which qualify a verdict.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Seen(pub(crate) u32);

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
    pub(crate) const CLOCK_SKEW: Seen = Seen(1 << 13);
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
    /// Tokio asked which task of a run queue is next, which an unknown release does not.
    pub(crate) const RUN_QUEUE: Seen = Seen(1 << 20);
    /// A task could have yielded or been overtaken.
    pub(crate) const TASK_CHOICE: Seen = Seen(1 << 21);
    /// The holder of a lock took another, joined, or reached an `await`.
    pub(crate) const NESTING: Seen = Seen(1 << 22);
    /// Two threads had an object in common, or there were tasks or branches of a `select!`.
    pub(crate) const SHARING: Seen = Seen(1 << 23);
    /// Time was sped up, while threads computed or seemed to wait.
    pub(crate) const SPED_UP: Seen = Seen(1 << 24);
    /// A `timeout` of tokio elapsed.
    pub(crate) const ELAPSED: Seen = Seen(1 << 25);
    /// The test started a thread or task, or joined futures.
    pub(crate) const CONCURRENCY: Seen = Seen(1 << 26);
    /// The test read the date or hashed an `Instant`, either of which may seed random numbers.
    pub(crate) const CLOCK_SEED: Seen = Seen(1 << 27);
    /// A socket was asked for its next client.
    pub(crate) const ACCEPT: Seen = Seen(1 << 28);
    /// A program read its standard input.
    pub(crate) const INPUT: Seen = Seen(1 << 29);
    /// The test tried to bind a port that another process has.
    pub(crate) const TAKEN_PORT: Seen = Seen(1 << 30);
    /// The test has a list of operations (`execution/scenario.rs`).
    pub(crate) const SCENARIOS: Seen = Seen(1 << 31);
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
