//! The stages of a test's search. Its budget is counted, and no decision reads the clock, so a seed gives
//! the same executions on any machine and under any load.
//!
//! The stages go from the cheapest bet to the most expensive: saved failures, the default schedule, its beginnings, a few
//! extreme orders, a sweep of the call sites, a systematic search if the test is small, and random samples. A test
//! that can afford only ten executions so still tries each kind of race once, and one that can afford a thousand
//! also tries each line.

use std::time::Duration;

use super::checks::limit_shift_for;
use super::plans::{N_OPENING, PROBED_DELAYS_NS};
use super::set_ups::SharedSetUp;
use super::stress_loop::plain_work;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{N_COMPLETE_MIN, Stage, WORK_MAX};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;
use crate::search::explain::probe::well_past;
use crate::shared::{Granularity, Plan, Rest, Seen, Sites};
use crate::subject::Subject;

/// A `limit_shift` that no execution reaches.
pub(super) const NO_LIMIT_SHIFT: u8 = 30;
/// The number of samples of a test whose threads seem to share nothing. They may still meet in plain
/// memory, in a call that has no hook, or on a path that only another order takes.
const N_UNSHARED_SAMPLES: u64 = 18;
/// The number of samples that hold a thread back at the lines of a finding, before any other stall.
const N_AIMED: u64 = 6;
/// The number of executions of the sweep for each random sample that follows in any case.
const SWEPT_PER_SAMPLE: u64 = 4;
/// The multiple of `--steps` at which an execution's work ends it, however little of that is counted.
pub(super) const UNCOUNTED_FACTOR: u64 = 3;
/// The part of a stale set-up in which a repetition is sought.
const SPINNING_DIVISOR: u64 = 4;

impl Search<'_> {
    pub(super) fn explore(&mut self) -> Result<(), Halt> {
        let request = &self.settings.search;
        // The saved failure of a scenario would end the search for the others.
        let saved = request
            .first
            .iter()
            .filter_map(|token| Schedule::parse(token));
        let (later, first): (Vec<_>, _) =
            saved.partition(|it| request.goes_on() && !it.plan.scenario.calls.is_empty());
        self.try_regressions(first)?;

        self.begin_dry_run()?;
        let measured = self.measure();
        self.is_measured = true;
        let first = match measured {
            Err(Halt::Failed(run)) if self.put_aside(&run, false) => return self.sample_past(&run),
            result => result?,
        };
        self.end_dry_run(&first);
        self.coverage.plain_work = plain_work(&first);
        self.coverage.computation = first
            .outcome
            .mostly_computes()
            .then_some(first.outcome.computation);
        if first.scenario_run.is_some() && first.ending == Ending::Passed {
            self.search_scenarios(&first)?;
            return self.try_regressions(later);
        }
        if self.oracle.runs.places.hints.only_aimed && first.ending == Ending::Passed && !self.aim()
        {
            return Err(Halt::PassedOnce(
                "the test takes no lock in the lines of the finding",
            ));
        }
        self.is_parallel &= first.outcome.seen.has(Seen::RUNTIME);
        self.work_max = self.budget.work_per_execution(first.outcome.work());
        if is_sequential(&first) {
            return self.search_one_thread(&first);
        }
        if request.follows_plain_failure {
            self.search_calls(&first)?;
        }
        if first.ending != Ending::Passed
            || first.outcome.counted_steps() > self.budget.steps / N_COMPLETE_MIN
        {
            return Err(Halt::CutOff(self.search_partial_runs(&first)?));
        }

        self.search_beginnings(&first)?;
        self.repeat(&first)?;
        if let Some(bound) = request.preemptions {
            return self.systematic(&first, Granularity::Around, bound, u64::MAX);
        }
        match self.search_after(&first) {
            Ok(()) => {}
            Err(Halt::Saturated) => self.check_explored()?,
            halt => return halt,
        }
        self.stage = None;
        if !self.coverage.is_complete() {
            self.finish_small_test(&first)?;
        }
        self.prolong_timed_loop(&first)?;
        self.search_paused_with_workers(&first)?;
        self.inject_faults(&first)
    }

    /// Runs the canary's test, and names the known functions that it did not enter.
    pub(super) fn call_roll(&mut self) -> Result<(), Halt> {
        self.oracle.runs.server.shared().roll_call.is_on = true;
        let first = self.measure()?;
        if first.outcome.seen.has(Seen::RUNTIME) {
            self.run_and_check(&Schedule::of(Plan {
                is_parallel: true,
                ..first.schedule.plan
            }))?;
        }
        let parts = &self.settings.roll_call;
        let absent = self.oracle.runs.server.shared().roll_call.absent(parts);
        if absent.is_empty() {
            return Err(Halt::PassedOnce("every known function was entered"));
        }
        Err(Halt::CutOff(TruncationReason::Unrecognised(absent)))
    }

    /// Runs the schedules that once failed. Those that no longer do leave no trace in the search.
    fn try_regressions(&mut self, schedules: Vec<Schedule>) -> Result<(), Halt> {
        let spent = (
            self.oracle.runs.work,
            self.oracle.runs.set_up_work,
            self.oracle.runs.counted_steps,
        );
        for mut schedule in schedules {
            // A known failure after a fault must not hide a new one without.
            if !schedule.plan.faults.kinds.is_empty() {
                continue;
            }
            schedule.plan.keeps_order = self.oracle.runs.keeps_order();
            // The program may have become a server since. If not, the search finds its hang again.
            schedule.plan.may_rest = self.settings.subject == Subject::Program;
            schedule.plan.is_parallel &= self.is_parallel;
            schedule.plan.counted_steps_max = self.budget.steps.max(1);
            let run = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
            let run = self.retry_with_steady_clock(run, &schedule.plan)?;
            if self.is_regression(&run)
                && !self.is_due_to_fork(&run)?
                && self.fails_today(schedule, &run)?
                && let Some(real) = self.real_failure(run.clone())?
            {
                let is_regression = real.schedule.token() == run.schedule.token();
                if self.put_aside(&real, is_regression) {
                    continue;
                }
                self.is_regression = is_regression;
                self.oracle.runs.n_executions = 1;
                return Err(Halt::Failed(Box::new(real)));
            }
        }
        (
            self.oracle.runs.work,
            self.oracle.runs.set_up_work,
            self.oracle.runs.counted_steps,
        ) = spent;
        self.needs_steady_clock = false;
        self.oracle.runs.server.shared().forget_executions();
        Ok(())
    }

    /// Returns `false` if a schedule fails only at its own date, which may precede a new certificate.
    pub(super) fn fails_today(
        &mut self,
        mut schedule: Schedule,
        failed: &Run,
    ) -> Result<bool, Halt> {
        if std::mem::take(&mut schedule.plan.day) == 0 {
            return Ok(true);
        }
        let run = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
        Ok(!run.is_acceptable() || self.has_vanished(failed)?)
    }

    /// Returns `true` if an old schedule's execution is a failure under today's settings.
    fn is_regression(&self, run: &Run) -> bool {
        let has_failed = match run.ending {
            Ending::Spins | Ending::Ticks => true,
            Ending::Failed(_) | Ending::Killed(_) | Ending::Deadlock | Ending::OnlyTimers => {
                !run.outcome.seen.has(Seen::CLOCK_SKEW)
            }
            // A test that is still working may only have grown beyond the token's limit.
            Ending::Steps => run.outcome.was_waiting && !run.outcome.is_cut,
            _ => false,
        };
        run.has_cycle() || (has_failed && !self.is_late(run))
    }

    /// Runs the default schedule, at a pace of time that lets the test end. Ever faster time soon ends
    /// a loop that runs for some seconds, but drowns a fixed amount of work in periodic timers.
    pub(super) fn measure(&mut self) -> Result<Run, Halt> {
        let mut plan = Plan {
            limit_shift: NO_LIMIT_SHIFT,
            counted_steps_max: (self.budget.steps / N_COMPLETE_MIN).max(1),
            may_rest: self.settings.subject == Subject::Program,
            ..self.default_plan()
        };
        self.work_max = self
            .budget
            .steps
            .max(WORK_MAX)
            .saturating_mul(UNCOUNTED_FACTOR);
        let mut run = match self.run_unless_spinning(plan) {
            Err(Halt::Failed(failed))
                if failed.ending == Ending::OnlyTimers && !self.coverage.fails_on_doubt =>
            {
                let patient = self.pass_with_patience(plan, failed)?;
                self.coverage.long_wait = Some(Duration::from_nanos(patient.outcome.now_ns));
                plan.is_patient = true;
                self.run_default(plan)?
            }
            result => result?,
        };
        let is_concurrent = run.outcome.seen.has(Seen::CONCURRENCY);
        // A library's idle threads have timers too, whose pace the test cannot tell.
        let depends_on_pace = run.outcome.seen.has(Seen::SPED_UP)
            && (run.outcome.seen.has(Seen::TIME) || !run.outcome.is_cut);
        if !matches!(run.ending, Ending::Passed | Ending::Threads)
            && run.outcome.rest == Rest::None
            && self.coverage.paused_wait.is_none()
            && (depends_on_pace || !is_concurrent)
        {
            // A sequential test needs only this execution.
            plan.counted_steps_max *= if is_concurrent { 1 } else { N_COMPLETE_MIN };
            plan.is_unlimited = true;
            plan.set_up_seed = run.schedule.plan.set_up_seed;
            self.oracle.runs.counted_steps = 0;
            let cut = std::mem::replace(&mut run, self.run_default(plan)?);
            if run.ending == Ending::Passed && self.has_vanished(&cut)? {
                self.oracle.runs.has_failed = true;
                return Err(Halt::Failed(Box::new(cut)));
            }
        }
        if run.ending == Ending::Passed {
            // The pace was the cause.
            self.coverage.hurried_failure = None;
        }
        if run.outcome.forked_work > 0 {
            self.set_up = Some(SharedSetUp {
                seed: plan.seed,
                ..SharedSetUp::default()
            });
        }
        run.schedule.plan.has_steady_clock = self.needs_steady_clock;
        // A program that has ended must always end, and one that was still at work is no server without a socket.
        run.schedule.plan.may_rest &= run.outcome.rest != Rest::None
            || (run.ending != Ending::Passed && run.outcome.seen.has(Seen::SOCKET));
        Ok(run)
    }

    /// Runs the first plan. A set-up that may only spin, or a wait on a paused clock that may be endless, is looked at
    /// before it goes on.
    fn run_unless_spinning(&mut self, plan: Plan) -> Result<Run, Halt> {
        let (totals, n_executions) = (self.totals, self.oracle.runs.n_executions);
        let doubts_end = !self.settings.search.trusts_end;
        let run = self.run_default(Plan { doubts_end, ..plan })?;
        if doubts_end && run.ending == Ending::Steps {
            let hang = self.seek_early_hang(&run);
            self.coverage.fails_on_doubt = matches!(hang, Err(Halt::Failed(_)));
            hang?;
        }
        if !run.outcome.has_doubted_end {
            return Ok(run);
        }
        (self.totals, self.oracle.runs.n_executions) = (totals, n_executions);
        (self.oracle.runs.work, self.oracle.runs.counted_steps) = (0, 0);
        // Tokio's timers are much work for few steps, so a likely hang would take minutes.
        if self.coverage.paused_wait.is_some() {
            self.work_max = self.budget.steps;
        }
        self.run_default(plan)
    }

    fn seek_early_hang(&mut self, cut: &Run) -> Result<(), Halt> {
        self.seek_paused_hang(cut)?;
        if cut.outcome.has_doubted_end && cut.outcome.set_up.is_none() {
            self.seek_repetition(cut, cut.outcome.n_steps / SPINNING_DIVISOR)?;
        }
        Ok(())
    }

    /// Runs a plan without a limit on steps, and gives its schedule the limit that fits its length.
    fn run_default(&mut self, plan: Plan) -> Result<Run, Halt> {
        let mut result = self.run_and_check(&Schedule::of(plan));
        let run = match &mut result {
            Ok(run) => run,
            Err(Halt::Failed(run)) => &mut **run,
            Err(_) => return result,
        };
        let least = u8::from(run.schedule.plan.is_unlimited);
        run.schedule.plan.limit_shift = limit_shift_for(run.outcome.n_steps).max(least);
        if run.ending == Ending::Passed && !run.outcome.seen.has(Seen::INSTRUMENTED) {
            return Err(Halt::CutOff(TruncationReason::NotInstrumented));
        }
        result
    }

    /// Runs the first schedule again. A search relies on its having the same steps each time.
    fn repeat(&mut self, first: &Run) -> Result<(), Halt> {
        if self.budget.n_executions != Some(1) {
            let again = self
                .run_and_check(&first.schedule)
                .map_err(Halt::after_pass)?;
            self.coverage.is_nondeterministic = again.outcome.digest != first.outcome.digest;
        }
        Ok(())
    }

    /// Searches until the budget is spent, or nothing is left to try.
    fn search_after(&mut self, first: &Run) -> Result<(), Halt> {
        self.aim_at_findings(first)?;
        self.stage = Some(Stage::OwnSites);
        self.sample(first, N_OPENING)?;
        self.probe_timers(first)?;
        self.probe_slow_children(first)?;
        if self.budget.n_executions.is_none() && self.seems_independent(first) {
            self.sample(first, N_UNSHARED_SAMPLES)?;
            if self.seems_independent(first) {
                return self.check_explored();
            }
        }

        match self
            .sweep_sites(first)
            .and_then(|()| self.search_small_test(first))
        {
            Ok(()) if self.coverage.is_complete() && !self.has_exact_count() => return Ok(()),
            Ok(()) | Err(Halt::Saturated) => {}
            halt => return halt,
        }
        self.stage = Some(Stage::FirstSamples);
        let n_sampled = self.coverage.n_sampled;
        self.sample(
            first,
            n_sampled + (n_sampled - N_OPENING) / SWEPT_PER_SAMPLE,
        )?;
        self.stage = Some(Stage::Samples);
        self.sample(first, u64::MAX)
    }

    /// Returns `true` if the user has asked for a number of executions, which a complete search does not replace.
    fn has_exact_count(&self) -> bool {
        self.budget.n_executions.is_some() && self.settings.search.least.is_none()
    }

    fn sweep_sites(&mut self, first: &Run) -> Result<(), Halt> {
        // A given number of executions leaves room for each stage.
        let n_swept_max = self.budget.n_executions.map_or(u64::MAX, |n| n / 2);
        self.sweep.fit(&first.outcome);
        while let Some((sites, policy)) = self.sweep.next()
            && self.totals.n_complete < n_swept_max
        {
            if sites == Sites::Stacks {
                self.stage = Some(Stage::AllSites);
            }
            let plan = self.draw_sweep(first, sites, policy);
            self.run_sample(plan)?;
        }
        self.stage = Some(Stage::AllSites);
        self.novel = self.spent();
        Ok(())
    }

    fn seems_independent(&self, first: &Run) -> bool {
        // A thread that yields or spins may be waiting for the end of another, which is no object of theirs.
        if first.outcome.waits_actively && first.outcome.seen.has(Seen::THREADS) {
            return false;
        }
        !self.coverage.has_varied
            || (shares_nothing(first)
                && !self
                    .coverage
                    .seen
                    .has_any(&[Seen::SHARING, Seen::CLOCK_SEED]))
    }

    /// Holds threads back at the lines of the analyser's findings. These executions are not counted as
    /// whole ones, so that even the smallest search has its opening too.
    fn aim_at_findings(&mut self, first: &Run) -> Result<(), Halt> {
        if !first.outcome.seen.has(Seen::NESTING) || !self.aim() {
            return Ok(());
        }
        let spent = self.spent();
        for _ in 0..N_AIMED {
            if self.oracle.runs.work < self.budget.steps / N_COMPLETE_MIN {
                let plan = self.draw_aimed(first);
                self.run_and_check(&Schedule::of(plan))?;
            }
        }
        self.totals.n_complete = spent.n_complete;
        self.oracle.runs.counted_steps = spent.counted_steps;
        Ok(())
    }

    /// Runs the default order while each timer fires as early as it can. Few samples have a long
    /// delay, so they can all miss even a sleep that stands in for a join.
    fn probe_timers(&mut self, first: &Run) -> Result<(), Halt> {
        for max_delay_ns in PROBED_DELAYS_NS {
            if self.probes() {
                self.run_and_check(&Schedule::of(Plan {
                    max_delay_ns,
                    is_parallel: self.is_parallel,
                    keeps_workers: true,
                    ..first.schedule.plan
                }))?;
            }
        }
        Ok(())
    }

    /// Runs the default order without giving child processes any time during a sleep. They are outside the
    /// scheduler, so a failure cannot be replayed, and is only a note.
    pub(super) fn probe_slow_children(&mut self, first: &Run) -> Result<(), Halt> {
        if !first.outcome.sleeps_beside_child {
            return Ok(());
        }
        let mut schedule = first.schedule.clone();
        schedule.plan.has_slow_children = true;
        schedule.plan.steps_max = well_past(first);
        let run = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
        if let Ending::Failed(_) = run.ending {
            let output = self.oracle.runs.server.output();
            let message = Symptom::of(run.ending, &output, &self.settings.test).first_cause();
            self.coverage.late_failure =
                Some(format!("a slower child process fails it: {message}"));
        }
        Ok(())
    }

    /// Samples schedules until `n` have been sampled in all.
    pub(super) fn sample(&mut self, first: &Run, n: u64) -> Result<(), Halt> {
        while self.coverage.n_sampled < n {
            let plan = self.draw_plan(first);
            self.run_sample(plan)?;
        }
        Ok(())
    }

    pub(super) fn run_sample(&mut self, plan: Plan) -> Result<Run, Halt> {
        let run = self.run_and_check(&Schedule::of(plan))?;
        // The sample is drawn again for the runtime that the test needs.
        if run.ending != Ending::NeedsCurrentThread {
            self.n_choices[plan.granularity as usize] = run.outcome.n_choices;
            self.coverage.n_sampled += 1;
            self.sweep.note(&plan, run.outcome.n_new_stalls);
            self.prolong_hold(&plan, &run)?;
        }
        Ok(run)
    }

    /// Counts the call sites that a sweep has not come to, when its budget is spent.
    pub(super) fn note_unswept_sites(&mut self) {
        if self.has_unswept_sites() {
            let shared = self.oracle.runs.server.shared();
            let n_sites = shared.met_gaps.count_without(&shared.stalled_gaps);
            // A pass of threads does not know its sites in advance.
            let is_of_threads =
                (self.sweep.next()).is_some_and(|(sites, _)| sites.are_of_threads());
            let n_known = self.coverage.n_unswept_sites.unwrap_or(0) + u64::from(is_of_threads);
            self.coverage.n_unswept_sites = Some(n_sites.max(n_known));
        }
    }

    pub(super) fn has_unswept_sites(&self) -> bool {
        self.budget.n_executions.is_none() && self.sweep.has_own_sites_left()
    }

    /// Notes whether a larger budget would help, and halts a search that has too few whole executions.
    fn check_explored(&mut self) -> Result<(), Halt> {
        let spent = self.spent();
        let is_spent = self
            .stage
            .is_some_and(|stage| self.budget.is_spent(stage, spent, self.novel));
        if is_spent {
            self.note_unswept_sites();
        }
        self.totals.wants_more =
            is_spent && (self.sweep.next().is_some() || !spent.is_long_after(self.novel));

        let least = self.settings.search.least.unwrap_or(N_COMPLETE_MIN);
        if spent.n_complete >= least {
            Ok(())
        } else if self.budget.n_executions.is_some_and(|n| n < least) {
            Err(Halt::CutOff(TruncationReason::Executions))
        } else {
            let needed = self
                .budget
                .needed_for(spent.counted_steps / spent.n_complete);
            Err(Halt::CutOff(TruncationReason::Work(needed)))
        }
    }
}

/// Returns `true` if a test passed on one thread, with no tasks or futures whose order could vary.
pub(super) fn is_sequential(first: &Run) -> bool {
    let seen = first.outcome.seen;
    let may_vary = seen.has(Seen::RUNTIME)
        && !shares_nothing(first)
        && seen.has_any(&[Seen::SHARING, Seen::TASK_CHOICE]);
    first.ending == Ending::Passed && !seen.has(Seen::CONCURRENCY) && !may_vary
}

/// Returns `true` if the order of an execution's steps cannot matter. Nested locks can: they may belong
/// to the futures of one task, or be shards that a hash picks.
fn shares_nothing(run: &Run) -> bool {
    let seen = run.outcome.seen;
    let may_meet = seen.has_any(&[Seen::SHARING, Seen::TASKS, Seen::FOREIGN_THREAD])
        || (seen.has(Seen::SOCKET) && seen.has(Seen::THREADS))
        || (seen.has(Seen::NESTING) && seen.has_any(&[Seen::HASHER, Seen::TASK_CHOICE]));
    run.outcome.n_running == 1 && !may_meet
}
