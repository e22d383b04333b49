//! One execution of the test: its threads, of which one runs at a time, and its virtual clock.
//!
//! The running thread owns the [`Execution`]. It borrows it only inside [`with`], and never while it
//! hands its turn to another thread.

mod branches;
mod cancel;
mod capacity;
mod clock;
mod cycles;
mod decisions;
mod deferred;
mod details;
mod entropy;
mod events;
mod faults;
mod frame;
mod frames;
mod heap;
mod holding;
mod io_errors;
mod locks;
mod loops;
mod objects;
mod outside;
mod pair;
mod policy;
mod program;
mod ranks;
mod repetition;
mod roster;
mod sampler;
mod scenario;
mod set_up;
mod spawners;
mod stalls;
mod tasks;
mod thread_locals;
mod threads;
mod tracer;
mod uses;
mod waits;
mod wall_clock;

use std::collections::BTreeMap;

pub(crate) use cancel::wait_for_drain;
use clock::Clock;
pub(crate) use clock::{REAL_STEP_NS, Timer};
pub(crate) use decisions::DEVIATIONS_MAX;
pub(crate) use faults::reads_variable;
pub(crate) use frames::{Access, Values, access, enter, leave};
pub(crate) use io_errors::step_in_failed_call;
pub(crate) use policy::{SLICE_SHIFT_MAX, SLICE_STEPS, slice_shift_for};
use sampler::Sampler;
pub(crate) use scenario::{add_call_event, run_scenario};
pub(crate) use threads::{CHOICES_MAX, LONG_CHOICES, Wait, step_if_due, step_outside, yield_now};
use threads::{Pause, Thread};
pub(crate) use waits::{PATIENCE_SHIFT_MAX, PATIENT_WAIT_MAX_NS, WAIT_MAX_NS};
pub(crate) use wall_clock::default_day;

use crate::shared::{Actor, CallName, EventKind, Plan, Recording, Seen, Shared, Site, Stop};
use crate::symbols::Symbols;
use crate::sys;
pub(crate) use crate::sys::with;
use crate::waits::internal::WaitGraph;

/// The number of processors that the test sees, and of the workers that a current-thread runtime is
/// given.
pub(crate) const N_PROCESSORS: usize = 4;

/// The state of the execution.
pub(crate) struct Execution {
    pub(crate) shared: &'static mut Shared,
    pub(crate) symbols: Symbols,
    /// The plan that takes effect at the fork point.
    later_plan: Option<Plan>,
    threads: Vec<Thread>,
    roster: roster::Roster,
    branches: branches::Branches,
    frame_cache: frames::FrameCache,
    code: deferred::Code,
    /// The thread that the last decision picked.
    last: usize,
    /// The number of steps for which that thread has run while another could have.
    streak: u32,
    /// The thread that has yielded since that decision.
    yielding: Option<usize>,
    /// The number of steps since an atomic access last changed a value.
    n_quiet_steps: u64,
    /// The numbers of tokio's tasks that have not ended, by address.
    tasks: BTreeMap<usize, usize>,
    n_polls: usize,
    /// `true` once a thread has entered the test function.
    has_test_begun: bool,
    /// `true` once the test's thread has made a `LocalSet`.
    has_local_set: bool,
    /// `true` in the replay that writes a trace.
    is_traced: bool,
    graph: WaitGraph<Actor, usize, Site>,
    /// The holders of permits. Forgotten permits pile up, and would slow down each look at `graph`.
    permits: WaitGraph<Actor, usize, Site>,
    /// The number of timers that were waited for since the current cycle closed.
    n_timers_in_cycle: u32,
    /// An actor of that cycle.
    in_cycle: Option<Actor>,
    objects: objects::Objects,
    /// The step since which the test function waits for the tasks to settle.
    settles_since: Option<u64>,
    pub(crate) outside: outside::Outside,
    pub(crate) io_errors: io_errors::IoErrors,
    spawners: spawners::Spawners,
    wall_clock: wall_clock::WallClock,
    /// A reusable buffer for the threads among which a decision picks.
    options: Vec<usize>,
    n_waits: u64,
    /// The step at which the limits on work are checked next.
    next_check_of_work: u64,
    /// The number of steps that waits for timers count as.
    n_timer_steps: u64,
    /// The number of function calls before the last step.
    n_earlier_calls: u64,
    /// The number of objects and I/O calls in the early part of the set-up.
    n_early_uses: Option<u64>,
    watchdog: waits::Watchdog,
    leaps: waits::Leaps,
    window: repetition::Window,
    heap: heap::Heap,
    pub(crate) clock: Clock,
    run_stack: policy::RunStack,
    sampler: Sampler,
    ranks: ranks::Ranks,
    sharing: thread_locals::Sharing,
    entropy: entropy::Entropy,
    coordinator: scenario::Coordinator,
}

/// Lets the scheduler pick the next thread. Returns when it is the calling thread's turn again.
fn switch(pause: Pause) {
    sys::switch_to(|execution, me| {
        execution.update_frames(me);
        execution.pick(me, pause)
    });
}

/// Blocks the calling thread until its wait ends or the clock reaches `deadline_ns`. Returns `false`
/// in the second case.
pub(crate) fn block(wait: Wait, deadline_ns: Option<u64>) -> bool {
    with(|execution, me| execution.start_wait(me, wait, deadline_ns));
    switch(Pause::Blocks);
    with(Execution::end_wait).unwrap_or(true)
}

/// Ends the calling thread. The real thread stays blocked, because its last instructions would
/// otherwise run beside the next thread's.
pub(crate) fn end_thread() {
    with(|execution, me| execution.finish(me));
    switch(Pause::Blocks);
}

impl Execution {
    /// Returns an execution with one thread.
    pub(crate) fn new(shared: &'static mut Shared, symbols: Symbols) -> Execution {
        let later_plan = shared.plan.set_up_seed.map(|_| shared.plan);
        shared.plan = shared.plan.of_set_up();
        let plan = shared.plan;
        // A fault can keep even a single thread busy for ever.
        if !plan.faults.kinds.is_empty() {
            shared.outcome.end_set_up();
        }
        let is_traced = matches!(plan.recording, Recording::Traces | Recording::Details);
        if is_traced {
            shared.trace.begin(symbols.start);
        }
        let mut execution = Execution {
            outside: outside::Outside::new(shared.ports),
            io_errors: io_errors::IoErrors::default(),
            spawners: spawners::Spawners::default(),
            wall_clock: wall_clock::WallClock::new(shared),
            entropy: entropy::Entropy::new(shared),
            shared,
            symbols,
            later_plan,
            threads: Vec::new(),
            roster: roster::Roster::EMPTY,
            branches: branches::Branches::new(),
            frame_cache: frames::FrameCache::default(),
            code: deferred::Code::Original,
            last: 0,
            streak: 0,
            yielding: None,
            n_quiet_steps: 0,
            tasks: BTreeMap::new(),
            n_polls: 0,
            has_test_begun: false,
            has_local_set: false,
            is_traced,
            graph: WaitGraph::default(),
            permits: WaitGraph::default(),
            n_timers_in_cycle: 0,
            in_cycle: None,
            objects: objects::Objects::default(),
            n_timer_steps: 0,
            n_earlier_calls: 0,
            n_early_uses: None,
            settles_since: None,
            options: Vec::new(),
            n_waits: 0,
            next_check_of_work: 0,
            watchdog: waits::Watchdog::default(),
            leaps: waits::Leaps::default(),
            window: repetition::Window::default(),
            heap: heap::Heap::default(),
            clock: Clock::new(plan.seed),
            run_stack: policy::RunStack::new(&plan),
            sampler: Sampler::new(&plan),
            ranks: ranks::Ranks::default(),
            sharing: thread_locals::Sharing::default(),
            coordinator: scenario::Coordinator::default(),
        };
        execution.choose_code();
        execution.add_thread();
        execution
    }

    pub(crate) fn saw(&mut self, seen: Seen) {
        self.shared.outcome.seen.add(seen);
    }

    pub(crate) fn has_seen(&self, seen: Seen) -> bool {
        self.shared.outcome.seen.has(seen)
    }

    /// Ends the execution at a call that the scheduler cannot emulate.
    pub(crate) fn unsupported(&mut self, call: &str) -> ! {
        self.shared.outcome.unsupported = CallName::new(call);
        self.stop(Stop::Unsupported)
    }

    /// Ends the process.
    fn stop(&mut self, stop: Stop) -> ! {
        self.shared.outcome.stop = stop;
        sys::interlock_hang();
        sys::exit(0)
    }

    /// Notes that a thread starts to unwind.
    pub(crate) fn panics(&mut self, me: usize) {
        // A library may panic at the refusal of io_uring, and the program then does without that thread.
        let refused = self.threads[me].refused_call.take();
        if refused.is_some() && refused == self.call_from_workspace(me) {
            return;
        }
        sys::interlock_panic();
        self.shared.outcome.n_panics += 1;
        self.log_panic(me);
        self.record(me, EventKind::Panics, 0);
        self.end_program_at_panic(me);
    }
}
