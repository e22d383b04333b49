//! The running of a search's executions within their limits, and the effect of their judgement.

use super::stages::NO_LIMIT_SHIFT;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::execution::CHOICES_MAX;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{N_COMPLETE_MIN, Spent};
use crate::search::executor::judge::{Judgement, LIVELOCK_FACTOR, Record, judge};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;
use crate::search::triage::{one_thread, simplify};
use crate::shared::{Plan, Rest, Seen, Strategy};

/// The part of the budget that a sample may take which holds threads back while timers fire.
const HOLDING_DIVISOR: u64 = N_COMPLETE_MIN;

impl Search<'_> {
    /// Runs a schedule, and halts the search if it shows a failure or a limit.
    pub(super) fn run_and_check(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        if let Some(stage) = self.stage
            && self.budget.is_spent(stage, self.spent(), self.novel)
        {
            return Err(Halt::Saturated);
        }
        let mut schedule = schedule.clone();
        schedule.plan.work_max = self.work_max;
        if is_holding(&schedule.plan) {
            let work_max = self.budget.steps.div_ceil(HOLDING_DIVISOR);
            schedule.plan.work_max = self.work_max.min(work_max);
        }
        let before = self.spent();
        let run = self.run_without_runaway(&schedule)?;
        let run = self.retry_with_steady_clock(run, &schedule.plan)?;
        let run = match run.schedule.plan.has_steady_clock == schedule.plan.has_steady_clock {
            true => self.decide(run)?,
            // The test may need the fast clock to end.
            false => run,
        };
        let run = self.check_endless(run)?;
        self.learn(&run);
        match self.act_on(&schedule.plan, run) {
            Err(Halt::Failed(run)) if self.is_due_to_fork(&run)? => self.run_and_check(&schedule),
            Err(Halt::Failed(run)) => match self.real_failure((*run).clone())? {
                Some(real) if self.is_measured && self.put_aside(&real, false) => {
                    self.totals.n_complete += 1;
                    self.refund_hang(&real, before);
                    Ok(real)
                }
                Some(real) => Err(Halt::Failed(Box::new(real))),
                None => Ok(Run {
                    ending: Ending::NeedsCurrentThread,
                    ..*run
                }),
            },
            result => result,
        }
    }

    /// Runs a schedule, but with a steady clock if a fast one runs away and that lets the test end.
    fn run_without_runaway(&mut self, schedule: &Schedule) -> Result<Run, Halt> {
        let mut attempt = schedule.clone();
        attempt.plan.doubts_clock = !schedule.plan.has_steady_clock && !self.needs_fast_clock;
        let counted_steps = self.oracle.runs.counted_steps;
        let run = self.oracle.run(&attempt).ok_or(Halt::OutOfTime)?;
        if !run.outcome.has_runaway_clock {
            return Ok(run);
        }

        (attempt.plan.doubts_clock, attempt.plan.has_steady_clock) = (false, true);
        self.oracle.runs.counted_steps = counted_steps;
        let steady = self.oracle.run(&attempt).ok_or(Halt::OutOfTime)?;
        if steady.ending != Ending::Steps {
            self.needs_steady_clock = true;
            return Ok(steady);
        }
        // The test may wait for time to pass.
        self.needs_fast_clock = true;
        self.oracle.runs.counted_steps = counted_steps;
        self.oracle.run(schedule).ok_or(Halt::OutOfTime)
    }

    /// Returns the failure to report, or `None` if the tasks must stay on one thread, as they do from now on.
    pub(super) fn real_failure(&mut self, failed: Run) -> Result<Option<Run>, Halt> {
        let real =
            one_thread::real_failure(&mut self.oracle, failed).map_err(|_| Halt::OutOfTime)?;
        if real.is_none() {
            self.oracle.runs.has_failed = false;
            self.coverage.needs_one_thread = true;
            self.is_parallel = false;
        }
        Ok(real)
    }

    /// Returns `true` if an execution needed a longer delay than is allowed.
    pub(super) fn is_late(&self, run: &Run) -> bool {
        run.outcome.delay_ns > self.settings.max_delay_ns
    }

    /// Replaces a failure by a pass if it is only due to the speeding up of time. Busy threads that
    /// often read the clock look as if they waited for it.
    pub(super) fn retry_with_steady_clock(&mut self, run: Run, limits: &Plan) -> Result<Run, Halt> {
        let is_suspect =
            matches!(run.ending, Ending::Failed(_)) && run.outcome.seen.has(Seen::SPED_UP);
        if !is_suspect || self.is_late(&run) {
            return Ok(run);
        }
        let output = self.oracle.runs.server.output();
        let message = Symptom::of(run.ending, &output, &self.settings.test).first_cause();
        let mut steady = run.schedule.clone();
        steady.plan.has_steady_clock = true;
        steady.plan.is_unlimited = true;
        steady.plan.work_max = limits.work_max;
        steady.plan.counted_steps_max = limits.counted_steps_max;
        let was_working = run.outcome.seen.has(Seen::CLOCK_SKEW);
        let has_pass = self.longest.is_some();
        if has_pass && !was_working {
            // A partial run has too little work to tell.
            steady.plan.work_max = limits.work_max.max(self.budget.steps);
        }
        if !(was_working && run.schedule.plan.is_unlimited) {
            steady.plan.steps_max = LIVELOCK_FACTOR * run.outcome.n_steps;
        }
        let work_max = steady.plan.work_max;
        let steady = self.oracle.run(&steady).ok_or(Halt::OutOfTime)?;
        if steady.ending == Ending::Passed && self.has_vanished(&run)? {
            return Ok(run);
        }
        self.needs_steady_clock |= steady.ending == Ending::Passed;
        let is_out_of_work = (1..=steady.outcome.work()).contains(&work_max)
            || (1..=steady.outcome.counted_steps()).contains(&limits.counted_steps_max);
        Ok(match steady.ending {
            Ending::Passed => Run {
                schedule: run.schedule,
                decisions: run.decisions,
                ..steady
            },
            Ending::Failed(_) if was_working => steady,
            // Otherwise `decide` gives it more.
            Ending::Steps if is_out_of_work && !(has_pass && was_working) => {
                self.coverage.hurried_failure.get_or_insert(message);
                steady
            }
            _ => run,
        })
    }

    /// Returns `true` if an execution is only long for its steady clock, under which a loop that polls for a timer's
    /// effect takes millions of steps.
    pub(super) fn passes_with_skipping_clock(&mut self, run: &Run) -> Result<bool, Halt> {
        let is_suspect = run.schedule.plan.has_steady_clock && run.outcome.seen.has(Seen::TIME);
        let Some(longest) = self.longest.filter(|_| is_suspect) else {
            return Ok(false);
        };
        let mut skipping = run.schedule.clone();
        skipping.plan.skips_from = longest.max(1);
        skipping.plan.limit_shift = NO_LIMIT_SHIFT;
        skipping.plan.steps_max = LIVELOCK_FACTOR * run.outcome.n_steps;
        skipping.plan.work_max = self.work_max;
        let skipping = self.oracle.run(&skipping).ok_or(Halt::OutOfTime)?;
        // A failure may be that of a watchdog, which confirms the livelock.
        Ok(skipping.ending == Ending::Passed)
    }

    /// Returns `true` if the schedule of a run that went wrong now passes. A pass under other conditions then
    /// excuses nothing, since the run itself may have changed the state of a server.
    pub(super) fn has_vanished(&mut self, run: &Run) -> Result<bool, Halt> {
        if !run.outcome.seen.has(Seen::PROCESS) {
            return Ok(false);
        }
        let mut schedule = run.schedule.clone();
        // A run that was only cut must now be far shorter, or the pace of another process could decide.
        if run.ending == Ending::Steps {
            schedule.plan.steps_max = run.outcome.n_steps.div_ceil(2);
        }
        Ok(self.run_uncounted(&schedule)?.ending == Ending::Passed)
    }

    pub(super) fn spent(&self) -> Spent {
        Spent {
            n_complete: self.totals.n_complete,
            counted_steps: self.oracle.runs.counted_steps,
            work: self.oracle.runs.work,
        }
    }

    /// Notes what an execution shows about the test, however it ended.
    fn learn(&mut self, run: &Run) {
        self.oracle.runs.n_executions += 1;
        if run.outcome.has_new_order {
            self.novel = self.spent();
        }
        let coverage = &mut self.coverage;
        coverage.seen.add(run.outcome.seen);
        coverage.starts_paused |= run.outcome.starts_paused;
        let plan = &run.schedule.plan;
        let offers_workers =
            plan.is_parallel && (plan.may_pause_clock || !run.outcome.starts_paused);
        coverage.has_local_tasks |= offers_workers && run.outcome.seen.has(Seen::LOCAL_TASKS);
        coverage.has_parallel_children |= run.outcome.has_parallel_children;
        // A panic that has ended its execution is not borne, even if a delay or fast time excuses that failure.
        let has_survived = run.outcome.n_panics > 0 && !matches!(run.ending, Ending::Failed(_));
        coverage.has_panicked |= has_survived || run.outcome.has_refused_ring;
        coverage.has_datagram_socket |= run.outcome.has_datagram_socket;
        coverage.has_refused_ring |= run.outcome.has_refused_ring;
        coverage.computes_in_parallel |= run.outcome.computes_in_parallel;
        coverage.has_rested |= run.outcome.rest != Rest::None;
        if run.ending == Ending::Steps && run.outcome.rest == Rest::None {
            coverage.calls_when_cut = run.outcome.busy_calls;
        }
        coverage.foreign_start = coverage.foreign_start.max(run.outcome.foreign_start);
        coverage.copes_with_taken_port |=
            run.ending == Ending::Passed && run.outcome.seen.has(Seen::TAKEN_PORT);
        // The order of idle workers is no choice of the test.
        coverage.has_varied |= (run.outcome.n_choices > 0 && run.outcome.seen.has(Seen::THREADS))
            || run
                .outcome
                .seen
                .has_any(&[Seen::TASK_CHOICE, Seen::RANDOM, Seen::CLOCK_SEED])
            || (run.outcome.delay_ns > 0 && run.outcome.seen.has(Seen::TIME));
    }

    pub(super) fn record_of(&self, plan: &Plan, run: &Run) -> Record {
        Record {
            ending: run.ending,
            seen: run.outcome.seen,
            n_steps: run.outcome.n_steps,
            is_cut: run.outcome.is_cut,
            is_impossible: run.outcome.is_impossible,
            has_cycle: run.has_cycle(),
            is_late: self.is_late(run),
            seeks_cycle: is_holding(plan),
            is_long: plan.limit_shift > 0,
            has_pass: self.longest.or(self.longest_with_logger).is_some(),
            longest: match self.has_logger && !plan.mutes_loggers {
                true => self.longest_with_logger,
                false => self.longest,
            },
            copes_with_taken_port: self.coverage.copes_with_taken_port,
        }
    }

    fn act_on(&mut self, plan: &Plan, run: Run) -> Result<Run, Halt> {
        self.has_logger |= run.outcome.has_muted;
        let record = self.record_of(plan, &run);
        if run.ending == Ending::Passed {
            let longest = match self.has_logger && !plan.mutes_loggers {
                true => &mut self.longest_with_logger,
                false => &mut self.longest,
            };
            *longest = record.longest.max(Some(run.outcome.n_steps));
            if !record.is_late && !record.seen.has(Seen::SPED_UP) {
                let now_ns = run.outcome.now_ns;
                let (least_ns, most_ns) = self.coverage.pass_times_ns.unwrap_or((now_ns, now_ns));
                self.coverage.pass_times_ns = Some((least_ns.min(now_ns), most_ns.max(now_ns)));
            }
        }
        match judge(&record) {
            Judgement::Complete => self.totals.n_complete += 1,
            Judgement::Truncated => self.totals.n_truncated += 1,
            Judgement::Failed => {
                self.oracle.runs.has_failed = true;
                return Err(Halt::Failed(Box::new(run)));
            }
            Judgement::Late => {
                self.coverage.late_failure = Some(simplify::late(&mut self.oracle, &run));
            }
            Judgement::Void => {}
            Judgement::NeedsCurrentThread if run.outcome.has_met_local_set => {
                self.is_parallel = false;
                self.coverage.has_local_set = true;
            }
            Judgement::NeedsCurrentThread => {
                self.is_parallel = false;
                self.coverage.needs_own_clock = true;
                self.coverage.has_had_workers |= run.outcome.seen.has(Seen::CONCURRENCY);
            }
            Judgement::Unsupported => {
                let call = run.outcome.unsupported.name();
                return Err(Halt::CutOff(TruncationReason::Unsupported(call)));
            }
            Judgement::WaitsOutside => return Err(Halt::CutOff(TruncationReason::Outside)),
        }
        Ok(run)
    }
}

/// Returns the `limit_shift` that only a livelock reaches, in a test that ends after `n_steps`. A finer
/// granularity doubles the steps.
pub(super) fn limit_shift_for(n_steps: u64) -> u8 {
    let n_limits = (2 * LIVELOCK_FACTOR * n_steps).div_ceil(CHOICES_MAX);
    n_limits.next_power_of_two().ilog2() as u8
}

fn is_holding(plan: &Plan) -> bool {
    matches!(
        plan.strategy,
        Strategy::Aimed | Strategy::Nested | Strategy::Lurking
    )
}
