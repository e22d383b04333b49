//! The further runs of a schedule that has neither passed nor failed, in a test that other schedules pass.
//!
//! It may have been cut in the middle of a hang, or hang only because its clock was sped up. Dropping it would let a
//! long test pass with a bug that fails its short form. One that seems to run for ever may only have more work to do.

use super::checks::limit_shift_for;
use super::stages::{NO_LIMIT_SHIFT, UNCOUNTED_FACTOR};
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::execution::PATIENCE_SHIFT_MAX;
use crate::search::base::notes::Note;
use crate::search::base::token::Schedule;
use crate::search::executor::judge::{Judgement, LIVELOCK_FACTOR, judge};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom;
use crate::shared::Seen;

/// The factor by which a sample with a paused clock must outlast the passes, since its own budget may cut any.
pub(super) const OVERDUE_FACTOR: u64 = 4;
/// The part of `--steps` for which an endless schedule is followed if its threads mostly wait, since most of those are real.
pub(super) const WAITING_DIVISOR: u64 = 4;
/// The most steps between two waits for a timer in a loop that only polls. A round of tokio takes hundreds.
const STEPS_PER_POLL_MAX: u64 = 2_000;
/// The `patience_shift` with which the leaps of a paused clock cover 22 years. Tokio's "never" is 30.
const FAR_LEAP_SHIFT: u8 = 12;

impl Search<'_> {
    /// Returns an execution that decides a sample. If there is none, the test is not explored.
    pub(super) fn decide(&mut self, run: Run) -> Result<Run, Halt> {
        let Some(longest) = self.longest.filter(|_| self.is_undecided(&run)) else {
            return Ok(run);
        };
        if run.ending == Ending::Steps && self.passes_with_skipping_clock(&run)? {
            return Ok(run);
        }
        let mut longer = run.schedule.clone();
        longer.plan.limit_shift = longer.plan.limit_shift.max(limit_shift_for(longest));
        longer.plan.work_max = self.budget.steps.saturating_mul(UNCOUNTED_FACTOR);

        let mut endless = None;
        let has_failed = run.ending != Ending::Steps;
        if run.outcome.seen.has(Seen::CLOCK_SKEW) && (has_failed || !self.needs_fast_clock) {
            let mut steady = longer.clone();
            steady.plan.has_steady_clock = true;
            // A busy wait before the failure may take millions of steps at that pace.
            if has_failed {
                steady.plan.limit_shift = NO_LIMIT_SHIFT;
            }
            let steady = self.run_uncounted(&steady)?;
            if steady.ending != Ending::Steps {
                match steady.outcome.n_steps <= LIVELOCK_FACTOR * longest {
                    true => self.needs_steady_clock = true,
                    false => self.oracle.runs.work += steady.outcome.work(),
                }
                return Ok(steady);
            }
            endless = Some(steady);
        }

        // The test may wait for time to pass, and so never end with a steady clock.
        let mut run = self.run_uncounted(&longer)?;
        if run.ending == Ending::Steps {
            run = endless.unwrap_or(run);
        } else if endless.is_some() {
            self.needs_fast_clock = true;
        }
        if run.ending == Ending::Passed {
            self.allow_for(&run);
        } else if self.is_undecided(&run) {
            self.note_undecided(&run);
        }
        Ok(run)
    }

    /// Replaces a schedule that seems to run for ever by a cut or a pass, if it is only long: for its steady clock, or for
    /// work or a wait that few schedules have.
    pub(super) fn check_endless(&mut self, mut run: Run) -> Result<Run, Halt> {
        match run.ending {
            Ending::Steps if !run.outcome.is_cut => {
                run.outcome.is_cut = self.passes_with_skipping_clock(&run)?;
            }
            // `measure` follows the default schedule.
            Ending::OnlyTimers if self.is_measured && !run.schedule.plan.is_patient => {}
            _ => return Ok(run),
        }
        let record = self.record_of(&run.schedule.plan, &run);
        // An accepted hang may recur in every other sample.
        if judge(&record) != Judgement::Failed || self.has_endless_schedule {
            return Ok(run);
        }

        let outcome = &run.outcome;
        let polls = outcome.usage.n_idle_waits * STEPS_PER_POLL_MAX > outcome.n_steps;
        let divisor = match outcome.was_waiting || polls {
            true => WAITING_DIVISOR,
            false => 1,
        };
        let mut patient = run.schedule.clone();
        (patient.plan.limit_shift, patient.plan.is_patient) = (NO_LIMIT_SHIFT, true);
        if outcome.is_clock_paused {
            patient.plan.patience_shift = PATIENCE_SHIFT_MAX;
        }
        patient.plan.work_max = self.budget.steps.div_ceil(divisor);
        let patient = self.run_uncounted(&patient)?;
        if patient.ending == Ending::Passed && !self.has_vanished(&run)? {
            self.allow_for(&patient);
            return Ok(patient);
        }
        if patient.ending == Ending::Steps
            && polls
            && self.any_leap(&run, |it| it.ending == Ending::Passed)?
        {
            self.note_undecided(&patient);
            return Err(Halt::CutOff(TruncationReason::MayRepeat));
        }
        self.has_endless_schedule = true;
        Ok(run)
    }

    /// Repeats an execution whose ticks are too many to follow, with a clock that leaps to distant deadlines.
    pub(super) fn any_leap(
        &mut self,
        run: &Run,
        is_wanted: fn(&Run) -> bool,
    ) -> Result<bool, Halt> {
        let mut leaping = run.schedule.clone();
        leaping.plan.leaps = true;
        leaping.plan.steps_max = run.outcome.n_steps;
        let far = run.outcome.is_clock_paused.then_some(FAR_LEAP_SHIFT);
        for shift in [0].into_iter().chain(far) {
            leaping.plan.patience_shift = shift;
            if is_wanted(&self.run_uncounted(&leaping)?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Pays for a pass that was longer than expected, and lets later executions take as long.
    fn allow_for(&mut self, passed: &Run) {
        self.oracle.runs.work += passed.outcome.work();
        self.work_max = self.work_max.max(2 * passed.outcome.work());
    }

    pub(super) fn is_undecided(&self, run: &Run) -> bool {
        let record = self.record_of(&run.schedule.plan, run);
        // Outside the stages, and if a logger takes steps, executions are cut on purpose.
        let plan = &run.schedule.plan;
        let is_overdue = plan.may_pause_clock
            && (record.longest).is_some_and(|longest| OVERDUE_FACTOR * longest < record.n_steps);
        let is_meant_to_end =
            (self.stage.is_some() || is_overdue) && (plan.mutes_loggers || !self.has_logger);
        (is_meant_to_end || run.ending != Ending::Steps)
            && !record.seeks_cycle
            && self.coverage.endless_schedule.is_none()
            && self.coverage.hurried_failure.is_none()
            && judge(&record) == Judgement::Truncated
            && !record.is_late
            && !record.is_unlucky()
            && run.ending != Ending::Threads
    }

    pub(super) fn note_undecided(&mut self, run: &Run) {
        if run.ending == Ending::Steps {
            let lines = self.busy_lines(run.outcome.busy_calls);
            self.coverage.endless_schedule = Some(Note::EndlessSchedule(lines));
        } else {
            let output = self.oracle.runs.server.output();
            let message = symptom::message(run, &output, &self.settings.test);
            self.coverage.hurried_failure = Some(message);
        }
    }

    /// Runs a schedule whose cost the search does not pay.
    pub(super) fn run_uncounted(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        let spent = (self.oracle.runs.work, self.oracle.runs.counted_steps);
        let run = self.oracle.run(schedule);
        (self.oracle.runs.work, self.oracle.runs.counted_steps) = spent;
        run.ok_or(Halt::OutOfTime)
    }
}
