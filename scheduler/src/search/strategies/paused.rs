//! The further search of a test with a paused clock, in which its tasks run in parallel. It has a budget
//! of its own, so that it takes nothing from the orders that `cargo test` can have.
//!
//! On one thread, no task can be interrupted between a `load` and a `store` without an `await`. A server with
//! workers can. Tokio pauses its clock only on one thread, so these executions have an ordinary runtime, and
//! virtual time only jumps. They end where the test could tell, as at its first `advance` or `pause`.

use std::time::Duration;

use super::plans::{N_EXTREME, N_OPENING};
use super::stages::{NO_LIMIT_SHIFT, UNCOUNTED_FACTOR};
use super::sweep::Sweep;
use super::undecided::{OVERDUE_FACTOR, WAITING_DIVISOR};
use super::{Halt, Search};
use crate::execution::{PATIENCE_SHIFT_MAX, PATIENT_WAIT_MAX_NS};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::N_UNSWEPT_RUNS;
use crate::search::executor::run::{Ending, Run};
use crate::search::explain::cause::Cause;
use crate::search::trace::frames::Code;
use crate::shared::{Plan, Ranking, Rest, Seen, Strategy};

/// The number of samples, and the number to which a sweep may raise it.
const N_SAMPLES: u64 = 60;
const N_SAMPLES_MAX: u64 = 400;
/// The part of `--steps` that their work may take.
const WORK_DIVISOR: u64 = 8;
/// The work of each sample of the opening that exceeds that: a part of `--steps`, and enough to start the workers.
const OPENING_DIVISOR: u64 = 32;
const OPENING_WORK_MIN: u64 = 20_000;
/// The most timers in a simulated second at which the plain run that confirms a hang gets through a day. Only that
/// tells a hang from a lease whose ticks are counted.
const TIMERS_PER_SECOND_MAX: u64 = 4;

/// The time for which an execution may wait while timers fire, as its plan has it.
#[derive(Clone, Copy)]
struct Patience {
    is_needed: bool,
    shift: u8,
}

impl Patience {
    /// Returns twice what an execution has needed. More would only delay the verdict on a hang.
    fn of(run: &Run) -> Patience {
        let is_needed = run.schedule.plan.is_patient;
        let n_waits = (2 * run.outcome.now_ns).div_ceil(PATIENT_WAIT_MAX_NS);
        let shift = n_waits.next_power_of_two().ilog2() as u8;
        Patience {
            is_needed,
            shift: shift.min(run.schedule.plan.patience_shift),
        }
    }
}

impl Search<'_> {
    pub(super) fn search_paused_with_workers(&mut self, first: &Run) -> Result<(), Halt> {
        let coverage = &self.coverage;
        let has_part_with_workers = coverage.starts_paused || coverage.has_had_workers;
        if !has_part_with_workers || coverage.has_local_set || !coverage.seen.has(Seen::TASKS) {
            return Ok(());
        }
        let (spent, n_truncated, work_max) = (self.spent(), self.totals.n_truncated, self.work_max);
        let n_sampled = std::mem::take(&mut self.coverage.n_sampled);
        // On one thread, tokio has kept the time.
        if self.coverage.rare_wait().is_none() {
            self.coverage.pass_times_ns = None;
        }
        self.sample_paused(first)?;

        // The pass claims nothing about the part of the test that no execution with workers has reached.
        if self.totals.n_truncated > n_truncated {
            (self.coverage.needs_own_clock, self.coverage.has_had_workers) = (true, true);
        }
        self.is_parallel &= !self.coverage.needs_own_clock;
        self.coverage.n_sampled = n_sampled;
        (self.totals.n_complete, self.totals.n_truncated) = (spent.n_complete, n_truncated);
        (
            self.oracle.runs.work,
            self.oracle.runs.counted_steps,
            self.work_max,
        ) = (spent.work, spent.counted_steps, work_max);
        Ok(())
    }

    fn sample_paused(&mut self, first: &Run) -> Result<(), Halt> {
        let given = self.budget.n_executions;
        let share = (self.budget.steps / WORK_DIVISOR).max(OPENING_WORK_MIN);
        let n_shares = given.map_or(1, |n| n.div_ceil(N_SAMPLES_MAX));
        let until = (self.oracle.runs.work).saturating_add(share.saturating_mul(n_shares));
        self.sweep = Sweep::of_calls();
        // `None` until an execution has come to a call that a task could interrupt.
        let mut may_interrupt = None;
        self.work_max = share.max(self.budget.steps);
        let serial = self.run_serially(first)?;
        let patience = Patience::of(&serial);
        let mut opening_work = (self.budget.steps / OPENING_DIVISOR).max(OPENING_WORK_MIN);
        // If passes fit, only a hang takes more, and it must get far enough to be followed.
        if serial.ending == Ending::Passed && serial.outcome.work() <= opening_work {
            opening_work = opening_work.max(2 * OVERDUE_FACTOR * serial.outcome.work());
        }
        // The assertions may come after a long wait, so the opening reaches them, as far as that is affordable.
        let whole_work = 2 * serial.outcome.work();
        let n_whole = match serial.ending {
            Ending::Passed | Ending::NeedsCurrentThread => {
                let affordable = self.budget.steps.saturating_mul(UNCOUNTED_FACTOR);
                N_OPENING.min(affordable / serial.outcome.work().max(1))
            }
            _ => 0,
        };

        for n_sampled in 0..given.unwrap_or(N_SAMPLES_MAX) {
            let is_spent = self.oracle.runs.work >= until;
            self.work_max = match is_spent {
                true => opening_work,
                false => share.max(opening_work),
            };
            if n_sampled < n_whole {
                self.work_max = self.work_max.max(whole_work);
            }
            let n_least = match self.has_unswept_sites() {
                true => N_UNSWEPT_RUNS,
                false => N_OPENING,
            };
            self.coverage.n_sampled = n_sampled;
            let plan = match self.sweep.next().filter(|_| self.is_past_opening()) {
                _ if self.coverage.needs_one_thread => break,
                _ if is_spent && n_sampled >= n_least => {
                    self.note_unswept_sites();
                    break;
                }
                Some((sites, policy)) => self.draw_sweep(first, sites, policy),
                None if n_sampled >= given.unwrap_or(N_SAMPLES) => break,
                None => self.draw_plan(first),
            };
            let plan = with_workers(plan, patience, may_interrupt == Some(true));
            let run = self.run_and_check(&Schedule::of(plan))?;
            self.n_choices[plan.granularity as usize] = run.outcome.n_choices;
            self.sweep.note(&plan, run.outcome.n_new_stalls);

            let has_no_use_for_workers =
                run.outcome.has_met_local_set || !run.outcome.seen.has(Seen::CONCURRENCY);
            if run.ending == Ending::NeedsCurrentThread && has_no_use_for_workers {
                break;
            } else if run.outcome.has_kept_head_start && may_interrupt.is_none() {
                may_interrupt = Some(self.bears_interruptions(first, patience)?);
            }
        }
        self.coverage.needs_head_start = may_interrupt == Some(false);
        Ok(())
    }

    /// Fails if a test that was `cut` on tokio's paused clock only waits while timers fire. With workers, those show.
    pub(super) fn seek_paused_hang(&mut self, cut: &Run) -> Result<(), Halt> {
        let may_be_served = cut.outcome.seen.has(Seen::PROCESS) || cut.outcome.rest != Rest::None;
        if !cut.outcome.has_paused_runtime || !self.is_parallel || may_be_served {
            return Ok(());
        }
        let plan = serial_plan(cut, self.budget.steps.div_ceil(WAITING_DIVISOR));
        let run = self.run_uncounted(&Schedule::of(plan))?;
        if run.ending != Ending::OnlyTimers {
            return Ok(());
        }
        let patient = Plan {
            is_patient: true,
            patience_shift: PATIENCE_SHIFT_MAX,
            limit_shift: NO_LIMIT_SHIFT,
            ..plan
        };
        let patient = self.run_uncounted(&Schedule::of(patient))?;
        if !matches!(patient.ending, Ending::Steps | Ending::OnlyTimers)
            || self.any_leap(&run, |it| it.outcome.has_gone_on_after_leap)?
        {
            return Ok(());
        }
        let seconds = Duration::from_nanos(run.outcome.now_ns).as_secs();
        if run.outcome.usage.n_idle_waits > TIMERS_PER_SECOND_MAX * (seconds + 1) {
            self.coverage.paused_wait = self.line_of_wait(&run);
            return Ok(());
        }
        let failed = self.run_uncounted(&run.schedule)?;
        self.oracle.runs.has_failed = true;
        Err(Halt::Failed(Box::new(failed)))
    }

    /// Returns the line at which the test waits when an execution ends.
    fn line_of_wait(&mut self, run: &Run) -> Option<String> {
        let spent = self.spent();
        let cause = Cause::without_race(&mut self.oracle, run, &[]);
        (self.oracle.runs.work, self.oracle.runs.counted_steps) = (spent.work, spent.counted_steps);
        let trace = cause.trace()?;
        let wait = trace.participants[trace.test]
            .fate
            .as_ref()?
            .waits
            .first()?;
        let mut frames = trace.steps[wait.step].stack.iter();
        let frame = frames.find(|frame| frame.code != Code::Dependency)?;
        Some(format!("{}:{}", frame.file, frame.line))
    }

    /// Runs the test with workers whose tasks never overlap. It has passed on one thread, where tokio keeps the
    /// time, so if it seems to hang beside its timers it only waits for long.
    fn run_serially(&mut self, first: &Run) -> Result<Run, Halt> {
        let mut plan = serial_plan(first, self.work_max);
        let mut run = self.run_uncounted(&Schedule::of(plan))?;
        if run.ending == Ending::OnlyTimers {
            (plan.is_patient, plan.patience_shift) = (true, PATIENCE_SHIFT_MAX);
            run = self.run_uncounted(&Schedule::of(plan))?;
        }
        // Each timer costs more steps with workers, so the pass on one thread is no measure for a livelock.
        let n_steps = match run.ending {
            Ending::OnlyTimers | Ending::Steps => self.work_max,
            _ => run.outcome.n_steps,
        };
        self.longest = self.longest.max(Some(n_steps));
        Ok(run)
    }

    /// Returns `false` if the test fails as soon as whole tasks may overtake its calls. It then relies on its head start,
    /// as one does that sends a message and counts the queue.
    fn bears_interruptions(&mut self, first: &Run, patience: Patience) -> Result<bool, Halt> {
        for idx in 0..N_EXTREME {
            let plan = Plan {
                work_max: self.work_max,
                ..with_workers(self.draw_extreme(first, idx), patience, true)
            };
            let run = self
                .oracle
                .run(&Schedule::of(plan))
                .ok_or(Halt::OutOfTime)?;
            let has_failed = !matches!(
                run.ending,
                Ending::Passed | Ending::NeedsCurrentThread | Ending::Steps
            );
            // The samples report a cycle of locks, which is a bug in any order.
            if has_failed && !run.has_cycle() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn serial_plan(first: &Run, work_max: u64) -> Plan {
    Plan {
        strategy: Strategy::Ranked(Ranking::Serial),
        keeps_workers: true,
        work_max,
        ..with_workers(first.schedule.plan, Patience::of(first), false)
    }
}

fn with_workers(plan: Plan, patience: Patience, interrupts_calls: bool) -> Plan {
    Plan {
        is_patient: patience.is_needed,
        patience_shift: patience.shift,
        is_parallel: true,
        may_pause_clock: true,
        interrupts_calls,
        ..plan
    }
}
