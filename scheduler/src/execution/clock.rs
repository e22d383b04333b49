//! Virtual time. It jumps to the next timer when no thread can run, creeps forward at each step, and
//! runs ahead where a decision holds the threads back.
//!
//! Tokio can pause its clock only on one thread. A runtime with `start_paused` therefore gets its workers
//! with an ordinary clock, and virtual time is *paused* instead: it only jumps.

use super::Execution;
use super::threads::State;
use crate::random::mix;
use crate::shared::{EventKind, Seen, Stop};
use crate::sys;

/// The time that each step takes.
const STEP_NS: u64 = 20;
/// The time that the code under test takes to read the clock. Tests expect that what they measure
/// lasts a microsecond at least.
const READ_NS: u64 = 1_000;
/// The number of steps without a pause after which time speeds up, so that a loop that polls for a
/// timer's effect ends.
const BUSY_STEPS: u64 = 3_000;
/// The number of such steps after which an unlimited execution slows time down again.
const LONG_BUSY_STEPS: u64 = 20_000;
/// The number of readings of the clock after which a loop that polls it yields.
const READS_PER_YIELD: u64 = 64;
/// The skew beyond which a timer may have fired only because time was sped up.
const SKEW_MAX_NS: u64 = 1_000_000;
/// The number of timers that fire under a fast clock, and the work, from which the clock has *run away*: heartbeats keep the
/// threads busy, which makes the next ones come sooner.
const RUNAWAY_TIMERS: u32 = 256;
const RUNAWAY_WORK: u64 = 2_000_000;
/// The number of steps after which a clock that skips looks again whether the threads spin.
const SKIP_STEPS: u64 = 256;

/// The time that a fast machine takes for a step of unoptimised code with the calls before it, to start
/// a thread, to wake one, and for a call on a file or socket.
pub(crate) const REAL_STEP_NS: u64 = 200;
const THREAD_NS: u64 = 20_000;
const WAKE_NS: u64 = 4_000;
const IO_NS: u64 = 1_000;
/// The most that one reading of the date adds of that time. A real machine does such work in parallel.
const LAG_MAX_NS: u64 = 1_000_000;

/// The clock of one execution.
pub(crate) struct Clock {
    pub(crate) now_ns: u64,
    /// The number of steps since the clock last waited for a timer, and of those among them that
    /// yielded or read the clock.
    n_busy_steps: u64,
    n_waiting_steps: u64,
    /// The time that was gained by speeding up although the threads did not seem to wait.
    skew_ns: u64,
    /// The number of timers that have fired while time was sped up.
    n_hurried_timers: u32,
    n_reads: u64,
    /// The step at which it last waited for a timer.
    jump_step: u64,
    /// The time during which no thread ran.
    idle_ns: u64,
    /// The time that real work would have taken since the date was last read.
    lag_ns: u64,
    timers: Vec<Timer>,
}

/// An armed timer descriptor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) descriptor: i32,
    pub(crate) deadline_ns: u64,
    /// The time between two expiries, or 0 if there is only one.
    pub(crate) period_ns: u64,
}

impl Clock {
    pub(super) fn new(seed: u64) -> Clock {
        Clock {
            // Timers are rounded to milliseconds, so the start within one matters.
            now_ns: mix(seed, 2) % 1_000_000,
            n_busy_steps: 0,
            n_waiting_steps: 0,
            skew_ns: 0,
            n_hurried_timers: 0,
            n_reads: 0,
            jump_step: 0,
            idle_ns: 0,
            lag_ns: 0,
            timers: Vec::new(),
        }
    }

    /// Notes a step by which a thread waits actively.
    pub(super) fn count_wait(&mut self) {
        self.n_waiting_steps += 1;
    }

    pub(super) fn count_thread(&mut self) {
        self.lag_ns += THREAD_NS;
    }

    pub(super) fn count_wake(&mut self) {
        self.lag_ns += WAKE_NS;
    }

    pub(super) fn count_io(&mut self) {
        self.lag_ns += IO_NS;
    }

    /// Returns the time that real work would have taken since the last call.
    pub(super) fn take_lag_ns(&mut self) -> u64 {
        std::mem::take(&mut self.lag_ns).min(LAG_MAX_NS)
    }

    /// Returns the time during which any thread ran.
    pub(crate) fn processor_time_ns(&self) -> u64 {
        self.now_ns.saturating_sub(self.idle_ns)
    }

    pub(crate) fn arm(&mut self, timer: Timer) {
        self.timers.push(timer);
    }

    /// Returns the timer of a descriptor, if it is armed.
    pub(crate) fn timer(&self, descriptor: i32) -> Option<Timer> {
        let mut timers = self.timers.iter().copied();
        timers.find(|timer| timer.descriptor == descriptor)
    }

    /// Removes and returns the timer of a descriptor.
    pub(crate) fn disarm(&mut self, descriptor: i32) -> Option<Timer> {
        let index = self
            .timers
            .iter()
            .position(|timer| timer.descriptor == descriptor)?;
        Some(self.timers.remove(index))
    }

    /// Makes the timer descriptors readable whose deadline has passed.
    fn expire_timers(&mut self) {
        self.timers.retain_mut(|timer| {
            if timer.deadline_ns > self.now_ns {
                return true;
            }
            sys::expire_timer(timer.descriptor);
            timer.deadline_ns = self.now_ns.saturating_add(timer.period_ns);
            timer.period_ns > 0
        });
    }
}

impl Execution {
    /// Returns the earliest deadline.
    #[inline]
    pub(super) fn next_deadline_ns(&self) -> Option<u64> {
        if self.clock.timers.is_empty() {
            return self.roster.deadline_ns;
        }
        let of_timers = self.clock.timers.iter().map(|timer| timer.deadline_ns);
        of_timers.chain(self.roster.deadline_ns).min()
    }

    /// Returns `true` if the only timers are the pauses between two attempts of a call.
    pub(super) fn is_only_retrying(&self) -> bool {
        let retrying = &self.outside.retrying;
        let mut others = (0..self.threads.len()).filter(|thread| !retrying.contains(thread));
        !retrying.is_empty()
            && self.clock.timers.is_empty()
            && others.all(|thread| self.deadline_ns(thread).is_none())
    }

    fn deadline_ns(&self, thread: usize) -> Option<u64> {
        match self.threads[thread].state {
            State::Blocked { deadline_ns, .. } => deadline_ns,
            State::Runnable | State::Finished => None,
        }
    }

    /// Gives up the workers of a paused runtime, because the test could tell that all time is paused.
    pub(super) fn require_running_clock(&mut self) {
        if self.shared.outcome.is_clock_paused {
            self.stop(Stop::NeedsCurrentThread);
        }
    }

    /// Notes whether a thread outside the runtime has long kept a paused clock from a timer. A busy task, or the test's
    /// own future, would stop tokio's clock too.
    pub(super) fn note_held_clock(&mut self) {
        let is_outside = |thread: &usize| {
            let top = self.top(*thread);
            top.has_user && top.task == 0 && !self.is_test_thread(*thread)
        };
        let outcome = &self.shared.outcome;
        self.shared.outcome.has_held_clock = outcome.is_clock_paused
            && self.clock.jump_step < outcome.n_steps / 2
            && self.next_deadline_ns().is_some()
            && self.roster.runnable().iter().any(is_outside);
    }

    /// Lets the time of one step pass.
    pub(super) fn tick(&mut self, me: usize) {
        if self.shared.outcome.is_clock_paused {
            return;
        }
        self.clock.lag_ns += REAL_STEP_NS;
        let Some(deadline_ns) = self.next_deadline_ns() else {
            self.clock.now_ns += STEP_NS;
            return;
        };
        // The idle threads of a library's pool have timeouts too, which the test cannot observe.
        if self.roster.n_timed > 0 || !self.clock.timers.is_empty() {
            self.saw(Seen::TIME);
        }
        let left_ns = deadline_ns.saturating_sub(self.clock.now_ns);
        let mut passes_ns = self.inject_delay(me, Some(left_ns)) + self.busy_step_ns();
        if self.shared.plan.skips_from > 0 && self.skips_to_timer() {
            passes_ns = left_ns;
        }
        self.advance_to(self.clock.now_ns + passes_ns.min(left_ns.max(STEP_NS)));
    }

    /// Returns `true` if the threads have only spun lately. Unlike a fast clock, this waits for the work that a timer causes.
    #[cold]
    fn skips_to_timer(&mut self) -> bool {
        let clock = &mut self.clock;
        if self.shared.outcome.n_steps < self.shared.plan.skips_from
            || clock.n_busy_steps < SKIP_STEPS
        {
            return false;
        }
        let n_steps = std::mem::take(&mut clock.n_busy_steps);
        std::mem::take(&mut clock.n_waiting_steps) * 16 > n_steps
            || self.n_quiet_steps >= SKIP_STEPS
    }

    /// Returns the time, and `true` if the reader polls the clock and should yield.
    pub(crate) fn read_clock(&mut self, me: usize) -> (u64, bool) {
        let frame = *self.top(me);
        self.note_clock_in_window(me);
        if frame.is_user && !frame.is_logging {
            self.require_running_clock();
        }
        if self.shared.outcome.is_clock_paused || frame.is_muted {
            return (self.clock.now_ns, false);
        }
        let mut passes_ns = STEP_NS;
        if frame.has_user {
            self.clock.count_wait();
            passes_ns = self.inject_delay(me, None) + self.busy_step_ns();
        }
        if frame.is_user {
            self.saw(Seen::TIME);
            self.clock.n_reads += 1;
            passes_ns += READ_NS;
        }
        self.advance_to(self.clock.now_ns.saturating_add(passes_ns));
        (
            self.clock.now_ns,
            frame.is_user && self.clock.n_reads.is_multiple_of(READS_PER_YIELD),
        )
    }

    fn inject_delay(&mut self, me: usize, next_timer_ns: Option<u64>) -> u64 {
        let delay_ns = self.decide_delay(me, next_timer_ns);
        if delay_ns > 0 {
            self.clock.idle_ns = self.clock.idle_ns.saturating_add(delay_ns);
            self.shared.outcome.delay_ns = self.shared.outcome.delay_ns.saturating_add(delay_ns);
            self.record(me, EventKind::Delay, delay_ns);
        }
        delay_ns
    }

    /// Returns the time of a step, which grows while the threads are busy.
    fn busy_step_ns(&mut self) -> u64 {
        // The threads then wait for the held one, and not for a timer.
        if self.run_stack.is_holding() {
            return STEP_NS;
        }
        let clock = &mut self.clock;
        clock.n_busy_steps += 1;
        if self.shared.plan.has_steady_clock || clock.n_busy_steps <= BUSY_STEPS {
            return STEP_NS;
        }
        self.shared.outcome.seen.add(Seen::SPED_UP);
        let is_waiting =
            clock.n_waiting_steps * 16 > clock.n_busy_steps || self.n_quiet_steps > BUSY_STEPS / 2;
        let n_excess_steps = clock.n_busy_steps - BUSY_STEPS;
        if is_waiting {
            self.keep_pace(10 * n_excess_steps);
            return STEP_NS + 10 * n_excess_steps;
        }

        // Without a cap, the timeouts of a stress test would fire before its end.
        let is_capped = self.shared.plan.is_unlimited && clock.n_busy_steps > LONG_BUSY_STEPS;
        let skew_ns = if is_capped { READ_NS } else { n_excess_steps };
        clock.skew_ns += skew_ns;
        self.keep_pace(skew_ns);
        STEP_NS + skew_ns
    }

    /// Jumps to a deadline, because no thread can run before it.
    pub(super) fn sleep_until(&mut self, deadline_ns: u64) {
        self.note_jump();
        let jump_ns = deadline_ns.saturating_sub(self.clock.now_ns);
        // Other threads may have worked during the wait.
        self.clock.lag_ns = self.clock.lag_ns.saturating_sub(jump_ns);
        self.clock.jump_step = self.shared.outcome.n_steps;
        self.clock.n_busy_steps = 0;
        self.clock.n_waiting_steps = 0;
        self.clock.idle_ns += jump_ns;
        self.advance_to(deadline_ns);
        self.shared.outcome.now_ns = self.clock.now_ns;
    }

    #[cold]
    fn cut_runaway_clock(&mut self) {
        self.clock.n_hurried_timers += 1;
        let outcome = &mut self.shared.outcome;
        // An execution that is cut never cleans up in another program.
        if self.clock.n_hurried_timers > RUNAWAY_TIMERS
            && outcome.work() > RUNAWAY_WORK
            && !outcome.seen.has(Seen::PROCESS)
        {
            (outcome.has_runaway_clock, outcome.is_cut) = (true, true);
            self.stop(Stop::Steps);
        }
    }

    /// Sets the clock, and ends the waits whose deadline has passed.
    fn advance_to(&mut self, time_ns: u64) {
        self.clock.now_ns = self.clock.now_ns.max(time_ns);
        let now_ns = self.clock.now_ns;
        if self
            .next_deadline_ns()
            .is_none_or(|deadline_ns| deadline_ns > now_ns)
        {
            return;
        }
        if self.clock.skew_ns > SKEW_MAX_NS {
            self.saw(Seen::CLOCK_SKEW);
        }
        if self.shared.plan.doubts_clock && self.clock.n_busy_steps > BUSY_STEPS {
            self.cut_runaway_clock();
        }
        self.clock.expire_timers();
        for thread in 0..self.threads.len() {
            if let Some(deadline_ns) = self.deadline_ns(thread)
                && deadline_ns <= now_ns
            {
                self.wake(thread);
                self.threads[thread].has_timed_out = true;
            }
        }
    }
}
