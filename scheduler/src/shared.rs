//! The memory through which the search plans an execution and reads its result. The execution
//! writes as it goes, so the result survives a crash. All zero bytes are a valid value of each type.

mod events;
mod outcome;
mod scenarios;
mod seen;
mod sets;

use std::sync::atomic::AtomicBool;

pub(crate) use self::events::{Actor, Event, EventKind, LockEvent, Site, apply_observed};
pub(crate) use self::outcome::{CallName, Certainty, Outcome, Repetition, Rest, Stop};
pub(crate) use self::scenarios::{ListText, ScenarioLog, ScenarioPlan};
pub(crate) use self::seen::Seen;
pub(crate) use self::sets::{CodeAddresses, HashBits};
use crate::changes::Changes;
use crate::faults::{ArrayVec, FaultLog, FaultPlan};
use crate::known_functions::RollCall;
use crate::subject::Subject;
use crate::sys::Ports;
use crate::trace::RawTrace;
use crate::uses::Uses;

/// The number of decisions that one execution can be given, and can report.
pub(crate) const DECISIONS_MAX: usize = 1 << 19;
/// The number of events that can be recorded.
pub(crate) const EVENTS_MAX: usize = 1 << 14;
/// The number of stack frames that an event keeps, counted from the innermost.
pub(crate) const FRAMES_MAX: usize = 160;
/// The number of threads that one execution may start.
pub(crate) const THREADS_MAX: usize = 1_024;
/// The number of calls that are known to take a lock.
const ACQUISITIONS_MAX: usize = 1 << 13;
/// The number of thread-locals that tasks can share.
const THREAD_LOCALS_MAX: usize = 256;
/// The day of a plan that asks for the real date.
pub(crate) const REAL_DAY: u16 = u16::MAX;

/// The whole shared memory.
pub(crate) struct Shared {
    pub(crate) plan: Plan,
    pub(crate) outcome: Outcome,
    /// The day on which an execution starts, unless its plan names one (`execution/wall_clock.rs`).
    pub(crate) default_day: u16,
    /// `true` once the test has dealt with another process.
    pub(crate) has_real_date: bool,
    /// The seed of an execution's new random numbers (`execution/entropy.rs`).
    pub(crate) salt: u64,
    pub(crate) ports: Ports,
    /// The decisions to make instead of the default ones, sorted by key.
    pub(crate) given: [Deviation; DECISIONS_MAX],
    pub(crate) decisions: [Decision; DECISIONS_MAX],
    /// The number of events so far, in all and of each thread and task.
    pub(crate) tally: Tally,
    /// The final tally of the execution that is being repeated.
    pub(crate) totals: Tally,
    /// The same, with the events after a cycle has closed.
    pub(crate) whole: Tally,
    pub(crate) events: [Event; EVENTS_MAX],
    /// `true` while a streaming execution waits for the search to read `events`.
    pub(crate) is_full: AtomicBool,
    pub(crate) backtraces: Backtraces,
    /// `true` if threads may be switched in user space (`sys/carrier`).
    pub(crate) has_carrier: bool,
    /// The names of the threads, padded with null bytes.
    pub(crate) names: [[u8; 16]; THREADS_MAX],
    /// The number of the event around which events are recorded too.
    pub(crate) focus: usize,
    /// The orders that the search has shown (`execution/objects.rs`).
    pub(crate) orders: HashBits,
    /// The calls that have touched an object which threads share and change.
    pub(crate) meetings: HashBits,
    /// The call sites at which a sweep has stalled a thread.
    pub(crate) tried_stalls: HashBits,
    /// The gaps between two of the workspace's calls at which a thread could have stalled alone, and those at which one has.
    pub(crate) met_gaps: HashBits,
    pub(crate) stalled_gaps: HashBits,
    pub(crate) acquisitions: Acquisitions,
    pub(crate) roll_call: RollCall,
    /// The methods of locks that had an effect, but neither have a row nor called one that has.
    pub(crate) unknown_methods: CodeAddresses,
    /// The calls that waited in a doubtful cycle at the end of some execution.
    pub(crate) left_waits: CodeAddresses,
    /// The hashes of the calls whose guards some execution has held while it joined a thread or task.
    pub(crate) guards_across_joins: HashBits,
    pub(crate) trace: RawTrace,
    pub(crate) faults: FaultLog,
    pub(crate) subject: Subject,
    pub(crate) uses: Uses,
    pub(crate) changes: Changes,
    pub(crate) list: ListText,
    pub(crate) scenario: ScenarioLog,
    /// The start and end of each variable that [`Plan::shares_thread_locals`] covers, within a thread's block.
    pub(crate) thread_locals: ArrayVec<(usize, usize), THREAD_LOCALS_MAX>,
}

impl Shared {
    /// Forgets what the executions so far have taught the search.
    pub(crate) fn forget_executions(&mut self) {
        self.orders.clear();
        self.meetings.clear();
        self.guards_across_joins.clear();
        self.acquisitions.n_calls = 0;
    }
}

/// The calls through which the executions so far have taken a lock.
pub(crate) struct Acquisitions {
    /// `true` if there are findings to aim at.
    pub(crate) are_wanted: bool,
    n_calls: usize,
    calls: [Acquisition; ACQUISITIONS_MAX],
}

/// A call that takes a lock.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Acquisition {
    pub(crate) address: usize,
    /// `true` once the search has looked up the call's line.
    pub(crate) is_located: bool,
    /// `true` if that line is part of a finding.
    pub(crate) is_aimed: bool,
}

impl Acquisitions {
    /// Returns the calls, sorted by address.
    pub(crate) fn all(&mut self) -> &mut [Acquisition] {
        &mut self.calls[..self.n_calls]
    }

    /// Returns `true` if further calls are not added.
    pub(crate) fn is_full(&self) -> bool {
        self.n_calls == ACQUISITIONS_MAX
    }

    /// Adds a call unless it is known. Returns `true` if the search aims at it.
    pub(crate) fn add(&mut self, address: usize) -> bool {
        match self
            .all()
            .binary_search_by_key(&address, |call| call.address)
        {
            Ok(at) => return self.calls[at].is_aimed,
            Err(at) if !self.is_full() => {
                self.calls.copy_within(at..self.n_calls, at + 1);
                self.calls[at] = Acquisition {
                    address,
                    ..Acquisition::default()
                };
                self.n_calls += 1;
            }
            Err(_) => {}
        }
        false
    }
}

/// The plan of one execution.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// The seed of the sampler, and of the random numbers that the test gets.
    pub(crate) seed: u64,
    /// The seed of a set-up that executions can share (`execution/set_up.rs`).
    pub(crate) set_up_seed: Option<u64>,
    pub(crate) strategy: Strategy,
    pub(crate) stalls: StallPlan,
    pub(crate) policy: Policy,
    pub(crate) granularity: Granularity,
    /// `true` if tokio's tasks run in parallel, even on a current-thread runtime.
    pub(crate) is_parallel: bool,
    /// `true` if that holds for a runtime with `start_paused` too (`execution/clock.rs`).
    pub(crate) may_pause_clock: bool,
    /// `true` if a runtime that a helper of the test builds gets workers too, and a paused one keeps them after a
    /// blocking task and through a hang.
    pub(crate) keeps_workers: bool,
    /// `true` if the tasks of a paused runtime may interrupt the test's calls of the code under test.
    pub(crate) interrupts_calls: bool,
    /// `true` if the tasks of one thread run in tokio's own order, and yield only where they must.
    pub(crate) keeps_order: bool,
    /// The number of steps after which the execution is cut, or 0 for the general limit.
    pub(crate) steps_max: u64,
    /// The work and the step count after which the execution is cut, or 0.
    pub(crate) work_max: u64,
    pub(crate) counted_steps_max: u64,
    /// The number of times that the general limit is doubled. A doubled limit holds for any execution.
    pub(crate) limit_shift: u8,
    /// `true` if the general limit holds only for an execution that mostly waits.
    pub(crate) is_unlimited: bool,
    /// `true` if time never speeds up.
    pub(crate) has_steady_clock: bool,
    /// The total time for which a sampler may hold threads back.
    pub(crate) max_delay_ns: u64,
    /// The expected number of choices between threads.
    pub(crate) n_choices: u64,
    /// The number of first decisions that the sampler leaves alone, and a further seed for it.
    pub(crate) n_fixed: u64,
    pub(crate) variant: u64,
    /// The thread that runs first after those decisions, and first again if it has had to wait.
    pub(crate) first_free: Option<u16>,
    /// The thread that [`Ranking::Others`] runs last, if not the one that ran before the first free choice.
    pub(crate) held_back: Option<u16>,
    /// The virtual time after which a wait of the test counts as a hang, if that is sooner than usual.
    pub(crate) hang_after_ns: Option<u64>,
    /// `true` if a sleep gives the test's child processes no time.
    pub(crate) has_slow_children: bool,
    /// `true` if the other threads come to rest after the test's function has returned.
    pub(crate) lingers: bool,
    /// `true` if a worker gives way after each poll, so that the next one goes to another. No token has such a plan.
    pub(crate) rotates_workers: bool,
    /// `true` if the test's thread and its workers have the same thread-locals (`execution/thread_locals.rs`).
    pub(crate) shares_thread_locals: bool,
    /// The number of the decision around which events are recorded too.
    pub(crate) focus: u64,
    pub(crate) n_given: usize,
    pub(crate) recording: Recording,
    /// `true` if the build has optimised libraries. The token only passes this on to a replay's build.
    pub(crate) is_optimised: bool,
    /// `true` if it has the features of several members, which is passed on likewise.
    pub(crate) is_built_together: bool,
    pub(crate) emulation: Emulation,
    pub(crate) numbers: Numbers,
    /// The day on which the execution starts, counted from 1970, or 0 for the default, or [`REAL_DAY`].
    pub(crate) day: u16,
    /// `true` if the time of day follows from the seed.
    pub(crate) varies_date: bool,
    /// `true` if a program may wait for ever (`execution/program.rs`).
    pub(crate) may_rest: bool,
    /// `true` if the execution ends once its state repeats (`execution/repetition.rs`).
    pub(crate) seeks_repetition: bool,
    /// `true` if a long set-up is cut that uses nothing new (`execution/set_up.rs`), and so is a long wait on tokio's paused clock. No token has such a plan.
    pub(crate) doubts_end: bool,
    /// `true` if the execution is cut once its clock has run away (`execution/clock.rs`). No token has such a plan.
    pub(crate) doubts_clock: bool,
    /// The step from which a steady clock skips to the next timer while threads spin, or 0. No token has such a plan.
    pub(crate) skips_from: u64,
    /// `true` if the test counts as waiting for as long as it stays in one call, and has no deadline of its own.
    pub(crate) watches_call: bool,
    /// `true` if the test may wait for days while timers fire.
    pub(crate) is_patient: bool,
    /// The number of times that this wait is doubled, for a test that has paused its clock to afford a longer one.
    pub(crate) patience_shift: u8,
    /// `true` if the clock leaps on by that wait, from where a wait would count as a hang or after half of `steps_max`. Only a probe does that, so no token has it.
    pub(crate) leaps: bool,
    /// The number of times that the time slice of a policy is doubled.
    pub(crate) slice_shift: u8,
    /// The time for which a policy keeps threads that were passed over behind those that yield or loop.
    pub(crate) hold_us: u32,
    /// `true` if loggers take no steps.
    pub(crate) mutes_loggers: bool,
    pub(crate) faults: FaultPlan,
    pub(crate) scenario: ScenarioPlan,
}

/// The set of emulations. The extended ones, such as that of `usleep`, change an execution's steps, so
/// a token that does not ask for them is replayed without.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Emulation {
    /// All are allowed, but no extended one is known to be needed.
    #[default]
    Any,
    Extended,
    Basic,
}

/// The random numbers that the code under test gets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Numbers {
    /// `Seeded` until the test has met another process, and then `Fresh`.
    #[default]
    Any,
    Seeded,
    Fresh,
    /// Those that `Fresh` gave to the execution with this salt.
    Salted(u64),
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
    /// The execution writes the [`RawTrace`] of a hang instead.
    Traces,
    /// The same, with every turn, operation and access.
    Details,
    /// Every event is recorded, and read while the execution runs.
    Streams,
}

/// The value of `RUST_BACKTRACE` in an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Backtraces {
    Off,
    Short,
    Full,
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

    /// Returns an actor's index in `each`.
    pub(crate) fn slot(actor: Actor) -> usize {
        match actor {
            Actor::Thread(thread) => thread,
            Actor::Task(task) => THREADS_MAX + task % THREADS_MAX,
            Actor::Clock => 0,
        }
    }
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
    /// Threads take turns after bursts of random length. The test's own has another mean length than the rest, so it may
    /// queue work up, which the others then do in step.
    Bursts,
    /// Priorities that change at a few random call sites, however rarely these run.
    Sites,
    /// Threads that hold a lock are held back before another, at some call sites, while timers fire. So
    /// are those that have taken a lock under which they will join.
    Nested,
    /// Like `Nested`, at the lines of the analyser's findings.
    Aimed,
    /// Timers fire until a thread other than the test's is about to take a lock. It is held back there,
    /// past its check for a stop, while the test goes on to join it under that lock.
    Lurking,
    /// Like `Given`, but the tasks of one thread follow the policy too.
    Extreme,
    /// Threads are passed over at some call sites (`execution/stalls.rs`).
    Stalls,
    /// The thread that is first in a fixed order (`execution/ranks.rs`).
    Ranked(Ranking),
}

/// A fixed order of threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Ranking {
    /// The thread that was started last comes first.
    Newest,
    /// The order in which the threads were started.
    TestFirst,
    /// The same, but for the test's own thread.
    TestLast,
    /// Like `TestLast`, but the thread that ran before the first free choice comes last.
    Others,
    Shuffled,
    /// Each poll of a task runs to its end, in the order of the wake-ups, as on a single thread.
    Serial,
}

/// The call sites at which [`Strategy::Stalls`] passes threads over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StallPlan {
    /// One site in so many is picked.
    pub(crate) period: u64,
    /// `true` if only sites count at which threads have met.
    pub(crate) needs_meeting: bool,
    /// `true` if no thread stalls while another does.
    pub(crate) is_exclusive: bool,
    /// In a sweep, the number of sites that get their first stall. Any other plan has 0.
    pub(crate) n_new_sites: u64,
    pub(crate) sites: Sites,
}

/// The way in which call sites are told apart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Sites {
    /// By the whole stack, in dependencies too.
    #[default]
    Stacks,
    /// By the calls in the workspace that lead to the step, and to the one before it.
    Gaps,
    /// By the thread, which so stalls only at its first step where threads meet.
    Threads,
    /// By the stack of a thread that yields or spins. All the others stall there.
    Waits,
    /// Like `Gaps`, but just after each operation too, and whether threads meet there or not.
    Steps,
}

impl Sites {
    /// Returns `true` if only whole threads stall, and no task.
    pub(crate) fn are_of_threads(self) -> bool {
        matches!(self, Sites::Threads | Sites::Waits | Sites::Steps)
    }
}

/// The default order of threads (`execution/policy.rs`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Policy {
    #[default]
    RoundRobin,
    /// The test's thread runs whenever it can. Any other runs until it blocks, and is followed by the
    /// one that was woken last. Work that nobody waits for is so left undone.
    Newest,
    /// Like `Newest`, but the one that was woken first follows.
    Oldest,
    /// A thread that is started or woken runs at once.
    Eager,
    /// Such a thread gets a random place, which for the test's thread is usually the first.
    Shuffled,
}

/// The places at which an execution may switch threads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum Granularity {
    /// Like `Operations`, except before unlocking and before cloning an `Arc`.
    #[default]
    Reduced,
    /// Before each atomic access, and before each operation of a trusted library.
    Operations,
    /// Like `Operations`, but also after each, and at the start of a thread.
    Around,
    /// Like `Operations`, but also at each atomic access inside trusted libraries.
    Inside,
    /// Like `Inside`, but also at each function call. Unoptimised code has one between most accesses to plain memory.
    Calls,
}

impl Granularity {
    pub(crate) const COUNT: usize = Granularity::Calls as usize + 1;

    /// Returns `true` if an operation of a trusted library is one step.
    #[inline(always)]
    pub(crate) fn is_coarse(self) -> bool {
        self < Granularity::Inside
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
    /// The position of the next task in a thread's run queue.
    Task,
    /// 1 if a thread interrupts its batch of tasks.
    Batch,
    /// 1 if a task's budget is spent.
    Yield,
    /// The length of the time for which a joined future is held back (`execution/branches.rs`).
    Branch,
}

impl Choice {
    pub(crate) const COUNT: usize = Choice::Branch as usize + 1;

    /// Returns `true` if the decision concerns the order of tasks on one thread.
    pub(crate) fn orders_tasks(self) -> bool {
        matches!(
            self,
            Choice::Task | Choice::Batch | Choice::Yield | Choice::Branch
        )
    }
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
    /// The position among all decisions, from 1.
    pub(crate) number: u64,
    pub(crate) is_default: bool,
    /// The threads that could have been picked instead, as bits.
    pub(crate) others: u64,
    /// `true` if picking another thread would have been a preemption.
    pub(crate) would_preempt: bool,
}
