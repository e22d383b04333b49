//! The further looks at a test whose first execution has not ended.
//!
//! It may be stuck, be slow in simulated time, or just be long. A test whose state repeats has failed, although no
//! schedule has passed. One that waits for a day-long lease gets that day. One that is long is run to its end in a few
//! extreme orders, since a race at shutdown is in no beginning.

use super::plans::N_EXTREME;
use super::stages::NO_LIMIT_SHIFT;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::execution::{PATIENT_WAIT_MAX_NS, WAIT_MAX_NS};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::WORK_MAX;
use crate::search::executor::run::{Ending, Run};
use crate::shared::{Plan, Repetition, Rest, Seen};
use crate::subject::Subject;

/// The parts of the budget for the step count and the work of an execution that looks for a repetition. It sees every call, and so is slow.
const REPETITION_DIVISOR: u64 = 32;
const REPETITION_WORK_DIVISOR: u64 = 4;
/// The part for each execution that tries to reach the end.
const END_DIVISOR: u64 = 3;
/// The work of an execution whose clock leaps, as a multiple of that before the leap.
const LEAP_FACTOR: u64 = 3;

/// The result of the search of a long test's end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    NotSought,
    Reached,
    Missed,
}

impl Search<'_> {
    /// Runs a plan again that has `failed` by waiting for long while timers fired, and returns the execution if more time
    /// lets it pass.
    pub(super) fn pass_with_patience(&mut self, plan: Plan, failed: Box<Run>) -> Result<Run, Halt> {
        let patient = self.run_uncounted(&Schedule::of(Plan {
            is_patient: true,
            work_max: self.work_max,
            ..plan
        }))?;
        if patient.ending == Ending::Passed && !self.has_vanished(&failed)? {
            return Ok(patient);
        }
        if patient.ending != Ending::Steps {
            return Err(Halt::Failed(failed));
        }

        // A fast ticker has used up the work before the days were over. A lease that reads the clock ends after a leap too.
        let leapt = self.run_uncounted(&Schedule::of(Plan {
            leaps: true,
            work_max: failed.outcome.work().saturating_mul(LEAP_FACTOR),
            ..plan
        }))?;
        if leapt.ending != Ending::Passed {
            return Err(Halt::Failed(failed));
        }
        self.coverage.long_loop = self.busy_lines(failed.outcome.busy_calls);
        let n_parts = PATIENT_WAIT_MAX_NS.div_ceil(failed.outcome.now_ns.max(1));
        let n_steps = failed.outcome.counted_steps().saturating_mul(n_parts);
        let needed = self.budget.needed_for(n_steps);
        Err(Halt::CutOff(TruncationReason::Work(needed)))
    }

    /// Fails if the state of a test repeats. Returns `true` if it may do so.
    pub(super) fn may_repeat(&mut self, first: &Run) -> Result<bool, Halt> {
        if first.ending != Ending::Steps || first.outcome.rest != Rest::None {
            return Ok(false);
        }
        self.seek_repetition(first, 0)
    }

    /// Does the same for an execution that was cut, within `steps_max` unless that is 0.
    pub(super) fn seek_repetition(&mut self, first: &Run, steps_max: u64) -> Result<bool, Halt> {
        let schedule = Schedule::of(Plan {
            seeks_repetition: true,
            steps_max,
            work_max: self.budget.steps.max(WORK_MAX) / REPETITION_WORK_DIVISOR,
            counted_steps_max: self.budget.steps.div_ceil(REPETITION_DIVISOR),
            ..first.schedule.plan
        });
        let run = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
        // A program may tick for ever on purpose.
        let may_tick = self.settings.subject == Subject::Program && run.outcome.now_ns > 0;
        match run.ending {
            Ending::Ticks if may_tick => Ok(false),
            Ending::Spins | Ending::Ticks => {
                self.oracle.simulated_ns = first.outcome.now_ns;
                Err(Halt::Failed(Box::new(run)))
            }
            _ => Ok(run.outcome.repetition == Repetition::Possible && !may_tick),
        }
    }

    /// Fails if a test stays in one call for days, while timers of other threads wake it. Its state may well move, as the
    /// count of a spinner does, so only running for all that time tells it from a lease.
    pub(super) fn watch_call(&mut self, first: &Run) -> Result<(), Halt> {
        let is_timed = first.outcome.now_ns > WAIT_MAX_NS;
        // A program at rest, or with a socket or child, may wait for ever on purpose.
        let may_serve = self.settings.subject == Subject::Program
            && (first.outcome.rest != Rest::None
                || first.outcome.seen.has_any(&[Seen::SOCKET, Seen::PROCESS]));
        if first.ending != Ending::Steps || !is_timed || may_serve {
            return Ok(());
        }
        let plan = Plan {
            watches_call: true,
            may_rest: false,
            limit_shift: NO_LIMIT_SHIFT,
            counted_steps_max: first.outcome.counted_steps(),
            ..first.schedule.plan
        };
        let short = self
            .oracle
            .run(&Schedule::of(plan))
            .ok_or(Halt::OutOfTime)?;
        if short.ending != Ending::Ticks {
            return Ok(());
        }
        // A program that prints or writes as time goes by may do so for ever on purpose. Most show that soon.
        let is_program = self.settings.subject == Subject::Program;
        let output = self.output_of(&short);
        let soon = is_program.then_some(Some(2 * short.outcome.now_ns));
        for hang_after_ns in soon.into_iter().chain([None]) {
            let patient = Schedule::of(Plan {
                is_patient: true,
                hang_after_ns,
                counted_steps_max: self.budget.steps,
                ..plan
            });
            let patient = self.oracle.run(&patient).ok_or(Halt::OutOfTime)?;
            if patient.ending != Ending::Ticks || (is_program && self.output_of(&patient) != output)
            {
                return Ok(());
            }
            self.oracle.simulated_ns = patient.outcome.now_ns;
        }
        let failed = self.oracle.run(&short.schedule).ok_or(Halt::OutOfTime)?;
        Err(Halt::Failed(Box::new(failed)))
    }

    /// Returns the number of bytes that the last execution has printed, and that of its I/O calls.
    fn output_of(&mut self, run: &Run) -> (usize, u64) {
        let printed = self.oracle.runs.server.output();
        (printed.len(), run.outcome.usage.n_io_calls)
    }

    /// Runs the extreme orders for longer than the first execution, as long as they reach the test's end.
    pub(super) fn search_end(&mut self, first: &Run) -> Result<End, Halt> {
        if first.ending != Ending::Steps || first.outcome.rest != Rest::None {
            return Ok(End::NotSought);
        }
        let counted_steps_max = self.budget.steps.div_ceil(END_DIVISOR);
        self.work_max = self.budget.steps;
        let (totals, work) = (self.totals, self.oracle.runs.work);
        let mut end = End::Missed;
        for idx in 0..N_EXTREME {
            let plan = Plan {
                counted_steps_max,
                ..self.draw_extreme(first, idx)
            };
            if self.run_and_check(&Schedule::of(plan))?.ending != Ending::Passed {
                break;
            }
            end = End::Reached;
        }
        // The verdict stays that of a test which does not fit, and its partial runs have their own budget.
        (self.totals.n_complete, self.oracle.runs.work) = (totals.n_complete, work);
        Ok(end)
    }
}
