//! The result of one execution.

use super::Seen;
use crate::busy_calls::{BusyCalls, Computation};
use crate::work::{SetUp, Usage};

/// The result of one execution.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) stop: Stop,
    /// The call of [`Stop::Unsupported`].
    pub(crate) unsupported: CallName,
    pub(crate) seen: Seen,
    pub(crate) n_steps: u64,
    pub(crate) usage: Usage,
    /// The counts of the set-up, once that has ended.
    pub(crate) set_up: Option<SetUp>,
    /// The work that this execution shares with the other forks of its set-up, or 0.
    pub(crate) forked_work: u64,
    pub(crate) busy_calls: BusyCalls,
    /// The call in which the test had waited for most of the time when a limit ended the execution, or 0.
    pub(crate) open_wait: usize,
    /// The number of call sites that have had their first stall.
    pub(crate) n_new_stalls: u64,
    /// `true` if the code under test has yielded a thread's processor, or has spun while another could run.
    pub(crate) waits_actively: bool,
    /// The number of decisions after which the plan's hold ran out, or 0.
    pub(crate) end_of_hold: u64,
    /// A hash of the addresses of the locks that were taken.
    pub(crate) lock_digest: u64,
    /// `true` if a limit of the plan on steps, work or step count ended the execution.
    pub(crate) is_cut: bool,
    /// `true` if [`Plan::doubts_end`] has ended it.
    pub(crate) has_doubted_end: bool,
    /// `true` if [`Plan::doubts_clock`] has.
    pub(crate) has_runaway_clock: bool,
    /// `true` if the execution was ended because no real run could go on as it would have.
    pub(crate) is_impossible: bool,
    /// The number of function calls, which shows that a long computation is still running.
    pub(crate) n_calls: u64,
    pub(crate) computation: Computation,
    /// The number of steps at which more than one thread could run.
    pub(crate) n_choices: u64,
    pub(crate) n_preemptions: u32,
    /// A bit for the hash of each call of the workspace, with its callers, in which a thread or task was preempted.
    pub(crate) preempted_calls: u128,
    pub(crate) n_panics: u32,
    pub(crate) n_decisions: usize,
    /// The number of given deviations that were applied.
    pub(crate) n_applied: usize,
    pub(crate) n_events: usize,
    /// A hash of the threads and call sites of all steps.
    pub(crate) digest: u64,
    /// The time for which runnable threads were held back.
    pub(crate) delay_ns: u64,
    /// The virtual time of the longest wait after which the test's function has gone on.
    pub(crate) longest_wait_ns: u64,
    /// `true` if that function has gone on since the clock first leapt.
    pub(crate) has_gone_on_after_leap: bool,
    /// `true` if the test has slept while it had a child process.
    pub(crate) sleeps_beside_child: bool,
    /// `true` if it has started one before it had waited for another.
    pub(crate) has_parallel_children: bool,
    /// The thread that runs the test's function.
    pub(crate) test_thread: usize,
    /// The threads of a pair's tests, in the order of their names, or zeros.
    pub(crate) pair_threads: [usize; 2],
    pub(crate) rest: Rest,
    pub(crate) repetition: Repetition,
    pub(crate) has_muted: bool,
    /// The virtual time after the last wait for a timer.
    pub(crate) now_ns: u64,
    /// `true` if a program was ended at a panic outside `main`.
    pub(crate) has_stray_panic: bool,
    /// The start function of a thread that foreign code started.
    pub(crate) foreign_start: usize,
    /// The number of threads that have not ended.
    pub(crate) n_running: usize,
    pub(crate) has_new_order: bool,
    /// `true` if most steps so far were spent on waiting, and not on work.
    pub(crate) was_waiting: bool,
    /// `true` if the workspace's code has run for long without a step, while another thread could have run too.
    pub(crate) computes_in_parallel: bool,
    /// The certainty that the current waits form a cycle.
    pub(crate) cycle: Certainty,
    /// The step by which that cycle had closed, and the other threads had come to rest.
    pub(crate) cycle_step: u64,
    /// The number of events before the decision in focus.
    pub(crate) focus: usize,
    /// The number of all decisions, reported or not.
    pub(crate) n_decided: u64,
    /// The number of waits in real time, which also show that the execution does not hang.
    pub(crate) n_real_waits: u64,
    /// The system's number of the thread that took the turn last.
    pub(crate) running_thread: i32,
    pub(crate) has_extended_emulation: bool,
    /// `true` if a thread has asked for io_uring in vain.
    pub(crate) has_refused_ring: bool,
    /// `true` if the runtime that should get workers has `start_paused`.
    pub(crate) starts_paused: bool,
    /// `true` if any runtime has, whether it could get workers or not.
    pub(crate) has_paused_runtime: bool,
    /// `true` if virtual time stands in for the paused clock of a runtime.
    pub(crate) is_clock_paused: bool,
    /// `true` if a thread outside the runtime has kept that clock from a timer, up to a limit on steps.
    pub(crate) has_held_clock: bool,
    /// `true` if the execution has ended where the test's own thread pauses or advances tokio's clock.
    pub(crate) has_steered_clock: bool,
    /// `true` if it has ended because that thread has both workers and a `LocalSet`.
    pub(crate) has_met_local_set: bool,
    /// `true` if a helper of the test has built a runtime that got workers.
    pub(crate) has_helper_runtime: bool,
    /// `true` if a task could have interrupted one of the test's calls of the code under test, but did not.
    pub(crate) has_kept_head_start: bool,
    /// The day of the virtual date if the test has read that, or else 0.
    pub(crate) day: u16,
    pub(crate) has_salted_numbers: bool,
    /// `true` if the test could reach a server without connecting to it.
    pub(crate) has_datagram_socket: bool,
    /// `true` if the execution was ended, so that it can run with new random numbers.
    pub(crate) starts_again: bool,
    pub(crate) thread_locals: ThreadLocalUse,
}

/// What the polls that have overlapped did with the thread-locals that they share.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ThreadLocalUse {
    /// `true` if one has changed a value.
    pub(crate) is_changed: bool,
    /// A hash of the accesses that a poll has made between the first access and the end of another, or 0 if there is none.
    pub(crate) interleaving: u64,
}

impl ThreadLocalUse {
    /// Returns the order of accesses if it may have given values that a single thread never has.
    pub(crate) fn doubtful_order(self) -> Option<u64> {
        (self.is_changed && self.interleaving != 0).then_some(self.interleaving)
    }
}

/// The thing for which a program was waiting when its execution was cut.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Rest {
    #[default]
    None,
    Clients,
    Timers,
    Signal,
}

/// The certainty that an execution's state has repeated in its last window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Repetition {
    #[default]
    None,
    Possible,
    Sure,
}

/// The certainty that only the threads and tasks of a cycle could end its waits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Certainty {
    #[default]
    None,
    /// An `await` that may be one of several takes part, or an owned guard, or the join of a task.
    Possible,
    /// A lock of `lock_api` or tokio takes part, whose guard can be sent to another thread.
    Likely,
    Certain,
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
    /// Waits form a cycle, although other threads may go on.
    Cycle,
    /// Timers keep firing, but the test does not go on.
    OnlyTimers,
    /// Threads keep running, but their state repeats.
    Spins,
    /// The same, for threads that timers wake.
    Ticks,
    /// No thread can run, but something outside the process might end the wait.
    WaitsOutside,
    Steps,
    Threads,
    /// The test pauses tokio's clock or makes a `LocalSet`, and so needs its current-thread runtime.
    NeedsCurrentThread,
    /// The test made a call that the scheduler cannot emulate.
    Unsupported,
}

/// The name of a system call or of a C function, padded with null bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CallName([u8; 32]);

impl CallName {
    /// Stores as much of a name as fits.
    pub(crate) fn new(name: &str) -> CallName {
        CallName(std::array::from_fn(|at| {
            *name.as_bytes().get(at).unwrap_or(&0)
        }))
    }

    pub(crate) fn name(&self) -> String {
        String::from_utf8_lossy(&self.0)
            .trim_end_matches('\0')
            .to_owned()
    }
}
