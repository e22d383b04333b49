//! The detection of a test that keeps running, but whose state only repeats.
//!
//! A loop that spins on a flag and one that counts to a billion have the same steps. They differ in memory. So the
//! execution is cut into *windows*, each as long as all before it, and it *repeats* in one if:
//!
//! - each thread that runs comes back to a call with the same local variables, in all functions that outlast the window;
//! - at that call, the private blocks of the heap and the variables of the waiting threads are the same too;
//! - the atomics come back to their values, as told by an exclusive-or of hashes of their changes;
//! - no guard is borrowed mutably, no thread starts, no I/O happens, and no other thread has a deadline.
//!
//! If timers drive the loop, only the atomics of the code under test count, since a ticker's channel counts its messages.
//! A task keeps its variables on the heap, and a reader of the clock may have a deadline. With those, the test only
//! *may repeat*.

use std::ops::Range;

use super::Execution;
use super::frames::Values;
use super::locks::LockContext;
use super::threads::State;
use crate::random::mix;
use crate::shared::{Repetition, Seen, Stop};
use crate::sys::ShadowStack;
use crate::trace::Borrow;
use crate::trace_roles::TraceRole;

/// The step at which the first window starts, which is also its length.
const FIRST_WINDOW_STEPS: u64 = 8_000;
/// The number of times in a window that a thread's variables are compared. A back-off may take some rounds to start again.
const COMPARISONS_MAX: u32 = 256;
/// The most steps for each yield in a loop that only polls.
const STEPS_PER_YIELD_MAX: u64 = 16;

/// The state of the current window.
#[derive(Default)]
pub(super) struct Window {
    /// Its first step, or 0 before the first window.
    start: u64,
    /// The hashes of the changes of atomics, in the code under test and in libraries.
    atomics: [u64; 2],
    /// For each of the two, `true` if it has been 0 in the second half.
    have_recurred: [bool; 2],
    has_progress: bool,
    is_opaque: bool,
    /// The counts of threads, I/O calls, polls of tasks and steps of timers at its start.
    n_threads: usize,
    n_io_calls: u64,
    n_polls: usize,
    n_timer_steps: u64,
    /// `true` once a window with timers has repeated. The execution then ends when no thread can run.
    pub(super) only_ticks: bool,
}

/// A thread's part in the window.
#[derive(Default)]
pub(super) struct Round {
    /// The stack pointers of all running functions, from the outermost.
    calls: Vec<usize>,
    /// The number of those that were running at the window's start.
    n_lasting: usize,
    first_look: Option<Look>,
    n_comparisons: u32,
    /// `true` once it has taken a step in the window.
    has_stepped: bool,
    /// `true` once it has taken one after the window's first quarter.
    has_run: bool,
    has_recurred: bool,
}

/// The state at a call. A digest is missing if the memory could not be read.
#[derive(Clone, Copy)]
struct Look {
    site: u64,
    variables: Option<u64>,
    other_memory: Option<u64>,
}

impl Round {
    /// Forgets the functions at or below `stack`, which have returned or unwound.
    fn unwind(&mut self, stack: usize) {
        while self.calls.pop_if(|call| *call <= stack).is_some() {}
        self.n_lasting = self.n_lasting.min(self.calls.len());
    }

    /// Returns the place of the lasting functions' variables. The frame of a later one would have traces of the scheduler's.
    fn lasting_stack(&self) -> Option<Range<usize>> {
        let lasting = &self.calls[..self.n_lasting];
        Some(*lasting.last()?..*lasting.first()?)
    }

    /// Returns a digest of those variables, in the running thread.
    fn variables(&self) -> Option<u64> {
        ShadowStack::current().digest(self.lasting_stack()?)
    }
}

impl Execution {
    #[inline(always)]
    pub(super) fn seeks_repetition(&self) -> bool {
        self.shared.plan.seeks_repetition
    }

    #[cold]
    pub(super) fn note_entry_in_window(&mut self, me: usize, address: usize, stack: usize) {
        let round = &mut self.threads[me].round;
        round.unwind(stack);
        round.calls.push(stack);
        let frame = self.top(me);
        let borrows = self.symbols.class(address).trace == TraceRole::Borrows(Borrow::Mutable);
        self.window.has_progress |= borrows && frame.is_user && !frame.is_logging;
    }

    #[cold]
    pub(super) fn note_return_in_window(&mut self, me: usize, stack: usize) {
        self.threads[me].round.unwind(stack);
    }

    #[cold]
    pub(super) fn note_change_in_window(&mut self, me: usize, address: usize, values: Values) {
        let frame = *self.top(me);
        // The state of a lock follows from that of its holders, and partly changes in precompiled code.
        if frame.touches && !frame.is_logging && frame.context == LockContext::None {
            let [before, after] = [values.before, values.after].map(|it| mix(address as u64, it));
            self.window.atomics[usize::from(!frame.is_user)] ^= before ^ after;
            // An access without a hook may change anything.
            self.window.is_opaque |= address == 0;
        }
    }

    pub(super) fn note_clock_in_window(&mut self, me: usize) {
        self.window.is_opaque |= self.top(me).has_user && !self.top(me).is_logging;
    }

    /// Looks at the thread that is taking a step, and ends the execution after a window in which it has repeated.
    #[cold]
    pub(super) fn step_in_window(&mut self, me: usize) {
        let (n_steps, start) = (self.shared.outcome.n_steps, self.window.start);
        if n_steps >= FIRST_WINDOW_STEPS.max(2 * start) {
            if start > 0 {
                self.judge_window();
            }
            return self.begin_window();
        }
        self.threads[me].round.has_stepped = true;
        // The first quarter shows which functions last.
        if start == 0 || n_steps < start + start / 4 {
            return;
        }

        let is_late = n_steps >= start + start / 2;
        for (has_recurred, hash) in self
            .window
            .have_recurred
            .iter_mut()
            .zip(self.window.atomics)
        {
            *has_recurred |= is_late && hash == 0;
        }
        let site = self.top(me).site;
        let round = &mut self.threads[me].round;
        round.has_run = true;
        let Some(first) = round.first_look else {
            let variables = round.variables();
            let other_memory = self.digest_other_memory();
            self.threads[me].round.first_look = Some(Look {
                site,
                variables,
                other_memory,
            });
            return;
        };
        let is_due = is_late && site == first.site && round.n_comparisons < COMPARISONS_MAX;
        if is_due && !round.has_recurred && first.variables.and(first.other_memory).is_some() {
            round.n_comparisons += 1;
            self.threads[me].round.has_recurred = round.variables() == first.variables
                && self.digest_other_memory() == first.other_memory;
        }
    }

    /// Returns a digest of the heap, and of the variables that a waiting thread may have lent to a scoped one.
    fn digest_other_memory(&mut self) -> Option<u64> {
        let waiting = self.threads.iter().filter(|thread| {
            matches!(thread.state, State::Blocked { .. }) && !thread.round.has_stepped
        });
        let stacks = Vec::from_iter(waiting.filter_map(|thread| thread.round.lasting_stack()));
        self.heap.digest(&stacks)
    }

    fn begin_window(&mut self) {
        self.window = Window {
            start: self.shared.outcome.n_steps,
            n_threads: self.threads.len(),
            n_io_calls: self.n_own_io_calls(),
            n_polls: self.n_polls,
            n_timer_steps: self.n_timer_steps,
            only_ticks: self.window.only_ticks,
            ..Window::default()
        };
        for round in self.threads.iter_mut().map(|thread| &mut thread.round) {
            *round = Round {
                n_lasting: round.calls.len(),
                calls: std::mem::take(&mut round.calls),
                ..Round::default()
            };
        }
    }

    fn n_own_io_calls(&self) -> u64 {
        let usage = &self.shared.outcome.usage;
        usage.n_io_calls - usage.n_logging_io_calls
    }

    fn judge_window(&mut self) {
        let window = &self.window;
        let has_timers = self.n_timer_steps > window.n_timer_steps;
        let [own_recur, others_recur] = window.have_recurred;
        let is_still = !window.has_progress
            && own_recur
            && (others_recur || has_timers)
            && self.threads.len() == window.n_threads;
        let is_opaque = window.is_opaque
            || self.n_polls > window.n_polls
            || self.n_own_io_calls() > window.n_io_calls
            || self
                .shared
                .outcome
                .seen
                .has_any(&[Seen::PROCESS, Seen::FOREIGN_THREAD]);
        let threads_recur = self.threads.iter().all(|thread| match thread.state {
            State::Finished => !thread.round.has_run,
            _ if thread.round.has_run => thread.round.has_recurred,
            State::Blocked { deadline_ns, .. } => deadline_ns.is_none(),
            State::Runnable => false,
        });
        // The variables of a worker count its ticks, whatever its tasks do.
        let has_tasks = self.n_polls > window.n_polls;
        let mostly_waits = self.shared.outcome.was_waiting || self.yields_in_loop();

        let repetition = match () {
            () if is_still && threads_recur && !is_opaque && !self.awaits_outside() => {
                Repetition::Sure
            }
            () if is_still && (threads_recur || has_tasks && mostly_waits) => Repetition::Possible,
            () => Repetition::None,
        };
        self.shared.outcome.repetition = repetition;
        match repetition {
            Repetition::Sure if has_timers => self.window.only_ticks = true,
            Repetition::Sure => self.stop(Stop::Spins),
            _ => {}
        }
    }

    /// Returns `true` if a good part of all steps are yields or waits for a timer.
    fn yields_in_loop(&self) -> bool {
        let outcome = &self.shared.outcome;
        outcome.usage.n_idle_waits * STEPS_PER_YIELD_MAX > outcome.n_steps
    }

    /// Returns `true` if a thread waits for a descriptor, which a timer or another process could make ready.
    fn awaits_outside(&self) -> bool {
        self.roster.n_readers > 0
            && (self.has_seen(Seen::SOCKET) || self.next_deadline_ns().is_some())
    }
}
