//! The cost of an execution, counted so that it does not depend on the machine or its load.
//!
//! Its *work* tracks processor time, at about a microsecond for each unit. Its *step count* is the part that
//! can race: it leaves out logging, computation and the scheduler's own switches.
//! Users know the unit of the step count as a *step*, and limit it with `--steps`.
//! Neither includes the set-up.

use crate::shared::{Outcome, Seen};

/// The costs of an execution's process, of a thread, and of a switch between two threads.
const EXECUTION: u64 = 700;
const THREAD: u64 = 100;
const SWITCH: u64 = 4;
/// The cost of a use of a file, pipe or socket.
const IO: u64 = 8;
/// The cost that is assumed for an execution's child processes, whose work is not seen.
const CHILD_PROCESSES: u64 = 100_000;
/// The numbers of bare steps, of function calls, and of checks of a descriptor that cost one unit.
const STEPS_PER_UNIT: u64 = 8;
const CALLS_PER_UNIT: u64 = 80;
const POLLS_PER_UNIT: u64 = 2;
/// The cost of a millisecond for which another process sleeps. It takes time, but no processor.
const WAITED_MILLISECOND: u64 = 200;

/// The cost of a timer or yield in the set-up, which ends a loop that polls for ever.
const IDLE_WAIT: u64 = 10;

/// The events that an execution counts only for their cost.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) n_threads: u64,
    pub(crate) n_switches: u64,
    pub(crate) n_io_calls: u64,
    pub(crate) n_polls: u64,
    pub(crate) waited_ms: u64,
    /// The number of yields, and of jumps to a timer.
    pub(crate) n_idle_waits: u64,
    /// The steps and I/O calls of loggers, which the other counts include.
    pub(crate) n_logging_steps: u64,
    pub(crate) n_logging_io_calls: u64,
}

/// The counts at the end of the set-up.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SetUp {
    work: u64,
    counted_steps: u64,
}

impl Outcome {
    pub(crate) fn end_set_up(&mut self) {
        self.set_up = Some(SetUp {
            work: self.total_work() - EXECUTION,
            counted_steps: self.total_counted_steps() - EXECUTION,
        });
    }

    /// Returns the work so far, with that of the set-up.
    pub(crate) fn total_work(&self) -> u64 {
        EXECUTION + self.work_of_system() + self.n_steps / STEPS_PER_UNIT + self.work_of_calls()
    }

    pub(crate) fn work_of_calls(&self) -> u64 {
        self.n_calls / CALLS_PER_UNIT
    }

    pub(crate) fn work(&self) -> u64 {
        match self.set_up {
            Some(set_up) => self.total_work() - set_up.work,
            None => EXECUTION + IDLE_WAIT * self.usage.n_idle_waits,
        }
    }

    /// Returns `true` if one call's computation is most of the work.
    pub(crate) fn mostly_computes(&self) -> bool {
        2 * (self.computation.n_calls / CALLS_PER_UNIT) > self.work()
    }

    pub(crate) fn counted_steps(&self) -> u64 {
        match self.set_up {
            Some(set_up) => self.total_counted_steps() - set_up.counted_steps,
            None => self.work(),
        }
    }

    fn work_of_system(&self) -> u64 {
        THREAD * self.usage.n_threads
            + SWITCH * self.usage.n_switches
            + IO * self.usage.n_io_calls
            + CHILD_PROCESSES * u64::from(self.seen.has(Seen::PROCESS))
            + WAITED_MILLISECOND * self.usage.waited_ms
            + self.usage.n_polls / POLLS_PER_UNIT
    }

    fn total_counted_steps(&self) -> u64 {
        EXECUTION
            + (self.n_steps - self.usage.n_logging_steps) / STEPS_PER_UNIT
            + self.work_of_system()
            - SWITCH * self.usage.n_switches
            - IO * self.usage.n_logging_io_calls
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_up_logging_and_computation_are_not_counted() {
        let mut outcome = Outcome {
            n_steps: 8_000_000,
            n_calls: 80_000_000,
            ..Outcome::default()
        };
        assert_eq!(outcome.counted_steps(), EXECUTION);
        outcome.end_set_up();
        outcome.n_steps += 800;
        let counted_steps = outcome.counted_steps();
        assert_eq!(
            (counted_steps, outcome.work()),
            (EXECUTION + 100, counted_steps)
        );

        outcome.n_steps += 8_000;
        outcome.usage.n_logging_steps += 8_000;
        outcome.n_calls += 80_000;
        assert_eq!(
            (outcome.counted_steps(), outcome.work()),
            (counted_steps, counted_steps + 2_000)
        );
    }
}
