//! The search of a test that is too long to run to its end, and of a loop that a timer ends. Both get
//! *partial runs*: executions that are cut short.
//!
//! A stress test of a million rounds usually has its bug in every round. So many short runs under different
//! schedules find more than one long execution would. Their lengths go 1, 2, 1, 4, 1, 2, 1, 8, which gives each
//! length an equal part of the budget. They can show a failure, but no pass. A test that ends, but only a few times within the
//! budget, gets some first.

use super::endless::End;
use super::stages::NO_LIMIT_SHIFT;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::busy_calls::BusyCalls;
use crate::random::Random;
use crate::search::base::notes::Listing;
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{Beginnings, N_COMPLETE_MIN};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;
use crate::shared::{Plan, Rest, Seen};
use crate::subject::Subject;

/// The part of the budget that the shortest partial run takes.
const SHORTEST_DIVISOR: u64 = 3_000;
/// The factor by which a timed loop runs longer under a steady clock, the least work of such an
/// execution, and their number.
const TIMED_FACTOR: u64 = 4;
const TIMED_WORK_MIN: u64 = 200_000;
const N_TIMED: u64 = 4;
/// The factor for a test that can afford only one such execution.
const EXPENSIVE_TIMED_FACTOR: u64 = 2;
/// The number of executions of a program that comes to rest.
const N_RESTS_MAX: u64 = 300;
/// The part of the budget for the partial runs of a test whose state repeats.
const STUCK_DIVISOR: u64 = 8;
/// The number of lines that a note names.
const N_LINES: usize = 3;

/// The work of an execution from which a test gets too few whole ones, and has its beginnings searched first.
const EXPENSIVE_WORK: u64 = 20_000;
/// The work for those beginnings: that of so many whole executions, and at most this part of the budget.
const BEGINNINGS_FACTOR: u64 = 6;
const BEGINNINGS_DIVISOR: u64 = 12;
/// The part of the budget for the runs that switch at every call, after a plain run has failed.
const AIMED_CALLS_DIVISOR: u64 = 4;

impl Search<'_> {
    /// Gives the beginning of an expensive test the samples that a short test would get. The rest of the search is as it
    /// would be without them.
    pub(super) fn search_beginnings(&mut self, first: &Run) -> Result<(), Halt> {
        let work = first.outcome.work();
        if work >= EXPENSIVE_WORK {
            let work = (BEGINNINGS_FACTOR * work).min(self.budget.steps / BEGINNINGS_DIVISOR);
            self.budget.beginnings = self.search_aside(first, work, Search::draw_beginning)?;
        }
        Ok(())
    }

    /// Searches where otherwise only real threads switch: between two accesses to plain memory, and within a library's
    /// operation. That takes many steps, so only a test gets it that cannot pass, or that a plain run has failed.
    pub(super) fn search_calls(&mut self, first: &Run) -> Result<(), Halt> {
        let divisor = match self.settings.search.follows_plain_failure {
            true => AIMED_CALLS_DIVISOR,
            // A C library may call back under a lock that the scheduler cannot see.
            false if self.settings.has_native_code => return Ok(()),
            false => BEGINNINGS_DIVISOR,
        };
        // Their length says nothing about a livelock.
        let longest = self.longest;
        self.search_aside(first, self.budget.steps / divisor, Search::draw_calls)?;
        self.longest = longest;
        Ok(())
    }

    /// Spends some work on partial runs that leave no trace in the search. `draw` gets the number of each, and sets its length.
    fn search_aside(
        &mut self,
        first: &Run,
        work: u64,
        draw: fn(&mut Self, &Run, u64) -> Plan,
    ) -> Result<Beginnings, Halt> {
        // A number of executions means whole ones, of which an endless test has none.
        let is_counted = self.budget.n_executions.is_some()
            && (first.ending == Ending::Passed || self.settings.subject == Subject::Program);
        // An execution that is cut never cleans up in another program.
        if is_counted
            || self.settings.search.preemptions.is_some()
            || first.outcome.rest != Rest::None
            || first.outcome.seen.has(Seen::PROCESS)
            || first.outcome.has_salted_numbers
        {
            return Ok(Beginnings::default());
        }
        let (spent, totals, work_max) = (self.spent(), self.totals, self.work_max);
        let random = std::mem::replace(&mut self.random, Random(first.schedule.plan.seed));
        let mut n = 0_u64;
        while self.oracle.runs.work < spent.work + work {
            n += 1;
            let plan = draw(self, first, n);
            self.work_max = plan.work_max;
            let run = self.run_and_check(&Schedule::of(plan))?;
            if run.outcome.n_panics > first.outcome.n_panics {
                self.follow_panic(&run)?;
            }
        }

        let done = Beginnings {
            n_runs: n,
            work: self.oracle.runs.work - spent.work,
        };
        self.oracle.runs.n_executions -= n;
        self.oracle.runs.server.shared().forget_executions();
        (self.oracle.runs.work, self.oracle.runs.counted_steps) = (spent.work, spent.counted_steps);
        (self.totals, self.work_max, self.random, self.novel) = (totals, work_max, random, spent);
        Ok(done)
    }

    /// Spends the budget on partial runs, and returns the reason why that is no pass.
    pub(super) fn search_partial_runs(&mut self, first: &Run) -> Result<TruncationReason, Halt> {
        // All but its beginning is that wait.
        if let Some(line) = self.coverage.paused_wait.take() {
            self.coverage.open_wait = Some(line);
            self.search_beginnings(first)?;
            return Ok(TruncationReason::MayRepeat);
        }
        let rest = first.outcome.rest;
        self.coverage.long_loop = self
            .busy_lines(first.outcome.busy_calls)
            .filter(|_| rest == Rest::None);
        let open_wait =
            Some(first.outcome.open_wait).filter(|call| *call != 0 && rest == Rest::None);
        self.coverage.open_wait = open_wait
            .and_then(|call| self.oracle.runs.places.place(call))
            .map(|(file, line)| format!("{file}:{line}"));
        let is_concurrent = first
            .outcome
            .seen
            .has_any(&[Seen::CONCURRENCY, Seen::RUNTIME]);
        if is_concurrent {
            self.search_beginnings(first)?;
        }
        // A stress test may loop for ever on purpose. Its race then says more, so it gets a few partial runs first.
        let repetition = self.may_repeat(first);
        let is_stuck = is_concurrent && matches!(repetition, Err(Halt::Failed(_)));
        self.coverage.may_repeat = is_stuck || repetition?;
        if !is_stuck {
            self.watch_call(first)?;
        }
        self.totals.wants_more = !first.outcome.was_waiting && !self.coverage.may_repeat;
        // A test may compute for a long time between two steps.
        let work_per_step = (first.outcome.work() / first.outcome.counted_steps()).max(1);
        let shortest = self
            .budget
            .steps
            .div_ceil(SHORTEST_DIVISOR)
            .saturating_mul(work_per_step);
        // The attempt to reach the end was a partial run too.
        let (work, steps) = (self.oracle.runs.work, self.budget.steps);
        let mut until = match is_stuck {
            true => work.saturating_add(steps / STUCK_DIVISOR),
            false => work.saturating_add(steps / 2).max(steps),
        };
        let mut n = 0;
        self.follow_panic(first)?;
        // A single thread that polls for ever has only one order.
        if is_concurrent && self.totals.wants_more {
            // An attempt in vain was the longest of the partial runs, and takes half of their budget.
            if self.search_end(first)? == End::Missed {
                until = work.midpoint(until);
            }
            if !self.settings.search.follows_plain_failure {
                self.search_calls(first)?;
            }
        }
        while is_concurrent && self.wants_partial_run(n, until, rest) {
            n += 1;
            // Each length gets an equal part of the budget, since the bug may be at any depth.
            self.work_max = shortest
                .saturating_mul(1 << n.trailing_zeros().min(8))
                .min(self.budget.steps.div_ceil(N_COMPLETE_MIN));
            if rest != Rest::None {
                self.work_max = self.budget.work_per_execution(first.outcome.work());
            }
            let sweep = self
                .sweep
                .next()
                .filter(|_| self.is_past_opening() && self.random.one_in(2));
            let mut plan = match sweep {
                Some((sites, policy)) => self.draw_sweep(first, sites, policy),
                None => self.draw_plan(first),
            };
            if n.is_multiple_of(3) {
                plan.has_steady_clock = true;
            }
            let run = self.run_sample(plan)?;
            // A program that can end is no server, so its rest was a hang.
            if rest != Rest::None && run.ending == Ending::Passed && run.outcome.delay_ns == 0 {
                let mut hanging = first.schedule.clone();
                hanging.plan.may_rest = false;
                self.run_and_check(&hanging)?;
            }
            if run.outcome.n_panics > first.outcome.n_panics {
                self.follow_panic(&run)?;
            }
        }
        if is_stuck {
            self.may_repeat(first)?;
        }
        Ok(match first.ending {
            _ if rest != Rest::None => TruncationReason::Rest(rest, self.totals.n_truncated),
            Ending::Threads => TruncationReason::Threads,
            _ if self.coverage.may_repeat => TruncationReason::MayRepeat,
            _ => TruncationReason::Work(self.budget.needed_for(first.outcome.counted_steps())),
        })
    }

    /// Returns `true` if another partial run follows the first `n`. By default, they end at the work `until`.
    fn wants_partial_run(&self, n: u64, until: u64, rest: Rest) -> bool {
        match self
            .budget
            .n_executions
            .filter(|_| self.settings.subject == Subject::Program)
        {
            Some(n_executions) => self.oracle.runs.n_executions < n_executions,
            None if rest != Rest::None && self.oracle.runs.n_executions >= N_RESTS_MAX => false,
            None => n < N_COMPLETE_MIN || self.oracle.runs.work < until,
        }
    }

    /// Lets a partial run in which a thread has panicked run on. The test fails only once it has joined that
    /// thread, and may expect the panic.
    fn follow_panic(&mut self, run: &Run) -> Result<(), Halt> {
        if run.outcome.n_panics == 0
            || !run.outcome.is_cut
            || self.is_late(run)
            || self.coverage.open_panic.is_some()
        {
            return Ok(());
        }
        let mut schedule = run.schedule.clone();
        schedule.plan.limit_shift = NO_LIMIT_SHIFT;
        self.work_max = self.budget.steps;
        if self.run_and_check(&schedule)?.outcome.is_cut {
            let output = self.oracle.runs.server.output();
            let symptom = Symptom::of(Ending::Failed(1), &output, &self.settings.test);
            self.coverage.open_panic = Some(symptom.first_cause());
        }
        Ok(())
    }

    /// Gives more rounds to a loop that has only ended because time was sped up.
    pub(super) fn prolong_timed_loop(&mut self, first: &Run) -> Result<(), Halt> {
        let outcome = &first.outcome;
        if !outcome.seen.has(Seen::SPED_UP) || outcome.was_waiting {
            return Ok(());
        }
        let is_expensive = TIMED_FACTOR * outcome.work() > self.budget.steps / N_COMPLETE_MIN;
        let (factor, n_executions) = if is_expensive {
            (EXPENSIVE_TIMED_FACTOR, 1)
        } else {
            (TIMED_FACTOR, N_TIMED)
        };
        let work_max = (factor * outcome.work()).max(TIMED_WORK_MIN);
        let usual_work_max = std::mem::replace(&mut self.work_max, work_max);
        let totals = self.totals;
        let mut plan = first.schedule.plan;
        for _ in 0..n_executions {
            let run = self.run_and_check(&Schedule::of(Plan {
                has_steady_clock: true,
                limit_shift: NO_LIMIT_SHIFT,
                ..plan
            }))?;
            if run.outcome.n_panics > outcome.n_panics {
                self.follow_panic(&run)?;
                self.work_max = work_max;
            }
            if !run.outcome.is_cut || run.outcome.was_waiting {
                break;
            }
            if self.coverage.timed_loop.is_none() {
                let n_steps = [outcome.n_steps, run.outcome.n_steps];
                self.coverage.timed_loop = self
                    .busy_lines(run.outcome.busy_calls)
                    .map(|lines| (lines, n_steps));
            }
            plan = self.draw_plan(first);
        }
        // These executions come on top of the number that the user has asked for.
        self.totals.n_complete = totals.n_complete;
        self.totals.n_truncated = totals.n_truncated;
        self.work_max = usual_work_max;
        Ok(())
    }

    /// Returns the lines of test code below which an execution has taken most of its steps.
    pub(super) fn busy_lines(&mut self, calls: BusyCalls) -> Option<Listing> {
        let mut places = Vec::new();
        for call in calls.busiest() {
            let place = self.oracle.runs.places.place(call);
            places.extend(place.filter(|place| !places.contains(place)));
        }
        places.truncate(N_LINES);
        places.sort();
        let names = Vec::from_iter(places.iter().map(|(file, line)| format!("{file}:{line}")));
        (!names.is_empty()).then_some(Listing {
            names,
            is_cut: false,
        })
    }
}
