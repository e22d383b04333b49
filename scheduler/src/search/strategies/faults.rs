//! The stages of the search with faults. It follows an ordinary search that has passed.
//!
//! A *dry run* is a passing execution that lists its points. Its schedule is then repeated with a fault,
//! so the point is reached again, and the fault is the only difference. Each stage has a budget of its
//! own, so that many points do not crowd out the combinations.
//!
//! Suppose that a test writes at three lines, one of them in a loop. The first stage fails each line once, since
//! most bugs are a line's own handling of the error. Only then come the later rounds of the loop, and other
//! schedules.

use std::collections::{BTreeMap, BTreeSet};

use super::stages::is_sequential;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::faults::{FAULTS_MAX, Fault, FaultPlan, Reached};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::{Spent, Stage};
use crate::search::executor::fault_verdict::{Harm, Verdict};
use crate::search::executor::run::{Ending, Run};
use crate::shared::Seen;

/// The part of a test's budget that each stage after the first has.
const STAGE_DIVISOR: u64 = 4;
/// The number of further visits and variants that are tried, unless the test tolerates faults.
const N_FURTHER: u64 = 200;
/// The number of known points that are tried under each sampled schedule.
const N_PER_SAMPLE: usize = 4;
/// A prime, whose multiples spread over the visits of a point.
const STRIDE: u64 = 2_654_435_761;

/// A passing execution with its points, in the order in which they are tried.
struct DryRun {
    schedule: Schedule,
    points: Vec<Reached>,
}

impl Search<'_> {
    /// Searches with the faults that are asked for. `first` is the test's default execution.
    pub(super) fn inject_faults(&mut self, first: &Run) -> Result<(), Halt> {
        if self.settings.faults.kinds.is_empty() {
            return Ok(());
        }
        self.faults.kinds = self.settings.faults.kinds;
        let budget = self.budget;
        self.work_max = budget
            .work_per_execution(first.outcome.total_work())
            .max(2 * first.outcome.total_work());
        self.try_saved_faults()?;

        let mut schedule = first.schedule.clone();
        schedule.plan.faults = self.settings.faults;
        let dry_run = self
            .dry_run(schedule)?
            .ok_or(Halt::CutOff(TruncationReason::NoDryRun))?;
        let harmless = self.try_each_point(&dry_run, budget.steps)?;

        let share = budget.steps / STAGE_DIVISOR;
        let lasting = self.combine_lasting(&dry_run, &harmless, share)?;
        self.try_beside_lasting(&dry_run, &lasting, share)?;
        if self.settings.faults.is_tolerated {
            self.try_further_visits(&dry_run, u64::MAX, budget.steps)?;
        } else {
            self.try_further_visits(&dry_run, N_FURTHER, share)?;
        }
        if !is_sequential(first) {
            self.sample_faults(first, &dry_run, &lasting)?;
        }
        Ok(())
    }

    /// Searches with faults in the passing schedules of many scenarios: each new point, and some known ones.
    pub(super) fn inject_faults_into(&mut self, schedules: &[Schedule]) -> Result<(), Halt> {
        self.faults.kinds = self.settings.faults.kinds;
        self.try_saved_faults()?;
        let until = self.oracle.runs.work.saturating_add(self.budget.steps);
        let mut known = BTreeSet::new();
        for mut schedule in schedules.iter().cloned() {
            schedule.plan.faults = self.settings.faults;
            if self.oracle.runs.work >= until {
                self.faults.n_untried_combinations += 1;
            } else if let Some(dry_run) = self.dry_run(schedule)? {
                for fault in self.draw_faults(&dry_run, &mut known) {
                    self.try_faults(&dry_run, &[fault])?;
                }
            }
        }
        Ok(())
    }

    /// Runs the schedules with faults that once failed, and judges them by today's settings.
    fn try_saved_faults(&mut self) -> Result<(), Halt> {
        for mut schedule in self
            .settings
            .search
            .first
            .iter()
            .filter_map(|token| Schedule::parse(token))
        {
            let plan = &mut schedule.plan;
            let given = &plan.faults.given;
            if given.is_empty()
                || given
                    .iter()
                    .any(|fault| !self.settings.faults.kinds.has(fault.kind))
            {
                continue;
            }
            plan.faults.is_tolerated = self.settings.faults.is_tolerated;
            plan.keeps_order = self.oracle.runs.keeps_order();
            plan.is_parallel &= self.is_parallel;
            let run = self.run_counted(schedule.clone())?;
            // A test that is still working may only have grown beyond the token's limit.
            let may_have_grown = run.ending == Ending::Steps && !run.outcome.was_waiting;
            if run.harm().is_some()
                && !may_have_grown
                && self.fails_today(schedule, &run)?
                && !self.put_aside(&run, true)
            {
                self.is_regression = true;
                return Err(Halt::Failed(Box::new(run)));
            }
        }
        Ok(())
    }

    /// Tries each point once. Returns the lasting faults under which the test passes.
    fn try_each_point(&mut self, dry_run: &DryRun, work: u64) -> Result<Vec<Fault>, Halt> {
        let until = self.oracle.runs.work.saturating_add(work);
        let mut harmless = Vec::new();
        for point in &dry_run.points {
            if self.oracle.runs.work >= until {
                break;
            }
            let fault = nth_fault(point, 0);
            if self.try_faults(dry_run, &[fault])?.is_unaffected() && fault.kind.is_lasting() {
                harmless.push(fault);
            }
        }
        Ok(harmless)
    }

    /// Adds lasting faults to each other, and returns a set under which the test passes. An excused
    /// hang or failure would hide the effect of any further fault.
    fn combine_lasting(
        &mut self,
        dry_run: &DryRun,
        harmless: &[Fault],
        work: u64,
    ) -> Result<Vec<Fault>, Halt> {
        let until = self.oracle.runs.work.saturating_add(work);
        let mut combined = Vec::new();
        for fault in harmless {
            if self.oracle.runs.work >= until || combined.len() == FAULTS_MAX - 1 {
                self.faults.n_untried_combinations += 1;
                continue;
            }
            combined.push(*fault);
            if combined.len() > 1 && !self.try_faults(dry_run, &combined)?.is_unaffected() {
                combined.pop();
            }
        }
        Ok(combined)
    }

    /// Tries each other point together with the lasting faults, which may lead to new points.
    fn try_beside_lasting(
        &mut self,
        dry_run: &DryRun,
        lasting: &[Fault],
        work: u64,
    ) -> Result<(), Halt> {
        if lasting.is_empty() {
            return Ok(());
        }
        let until = self.oracle.runs.work.saturating_add(work);
        let Some(dry_run) = self.dry_run(with_faults(&dry_run.schedule, lasting))? else {
            return Ok(());
        };
        for point in &dry_run.points {
            if self.oracle.runs.work < until {
                self.try_faults(&dry_run, &[nth_fault(point, 0)])?;
            } else {
                self.faults.n_untried_combinations += 1;
            }
        }
        Ok(())
    }

    /// Tries the other variants and visits of the points, in rounds.
    fn try_further_visits(&mut self, dry_run: &DryRun, n_max: u64, work: u64) -> Result<(), Halt> {
        let until = self.oracle.runs.work.saturating_add(work);
        let n_all: u64 = dry_run
            .points
            .iter()
            .map(|point| count_faults(point) - 1)
            .sum();
        let n_rounds = dry_run.points.iter().map(count_faults).max().unwrap_or(0);
        let mut n_tried = 0;
        for round in 1..n_rounds {
            for point in dry_run
                .points
                .iter()
                .filter(|point| round < count_faults(point))
            {
                if n_tried == n_max || self.oracle.runs.work >= until {
                    self.faults.n_untried_combinations += n_all - n_tried;
                    return Ok(());
                }
                self.try_faults(dry_run, &[nth_fault(point, round)])?;
                n_tried += 1;
            }
        }
        Ok(())
    }

    /// Samples schedules, and tries each with its new points and with some known ones.
    fn sample_faults(
        &mut self,
        first: &Run,
        default: &DryRun,
        lasting: &[Fault],
    ) -> Result<(), Halt> {
        let budget = self.budget.part(STAGE_DIVISOR);
        let work_before = self.oracle.runs.work;
        let mut known = BTreeSet::from_iter(default.points.iter().map(|point| point.id));
        let mut pending = Vec::new();
        let mut n_executions = 0;
        // The opening samples are the most telling ones with faults too.
        self.coverage.n_sampled = 0;
        loop {
            let work = self.oracle.runs.work - work_before;
            let spent = Spent {
                n_complete: n_executions,
                counted_steps: work,
                work,
            };
            if budget.is_spent(Stage::Faults, spent, spent) {
                break;
            }
            n_executions += 1;
            if let Some(schedule) = pending.pop() {
                self.run_and_judge(schedule)?;
                continue;
            }
            if known.is_empty() && self.is_past_opening() {
                break;
            }

            let mut plan = self.draw_plan(first);
            self.coverage.n_sampled += 1;
            plan.max_delay_ns = plan.max_delay_ns.min(self.settings.max_delay_ns);
            plan.faults = self.settings.faults;
            if self.random.one_in(3) {
                plan.faults.given = lasting.iter().copied().collect();
            }
            let Some(dry_run) = self.dry_run(Schedule::of(plan))? else {
                continue;
            };
            for fault in self.draw_faults(&dry_run, &mut known).into_iter().rev() {
                pending.push(with_faults(&dry_run.schedule, &[fault]));
            }
        }
        Ok(())
    }

    fn draw_faults(&mut self, dry_run: &DryRun, known: &mut BTreeSet<u64>) -> Vec<Fault> {
        let new = dry_run.points.iter().filter(|point| known.insert(point.id));
        let mut faults = Vec::from_iter(new.map(|point| nth_fault(point, 0)));
        if dry_run.points.is_empty() {
            return faults;
        }
        for _ in 0..N_PER_SAMPLE {
            let point = self.random.among(&dry_run.points);
            let fault = nth_fault(&point, self.random.next() % count_faults(&point));
            if !faults.contains(&fault) {
                faults.push(fault);
            }
        }
        faults
    }

    /// Runs a schedule, and lists its points if it passes. Beside lasting faults, only the points of
    /// other kinds are listed.
    fn dry_run(&mut self, schedule: Schedule) -> Result<Option<DryRun>, Halt> {
        let run = self.run_and_judge(schedule)?;
        if !run.is_unaffected() {
            return Ok(None);
        }
        let log = &self.oracle.runs.server.shared().faults;
        let places = &mut self.oracle.runs.places;
        self.faults.has_more_points |= log.points.is_cut || log.cancel.is_cut();

        // A short budget should reach every kind, and every line before a second stack of any.
        let mut n_in_line = BTreeMap::new();
        let mut n_of_kind = BTreeMap::new();
        let mut ranked = BTreeMap::new();
        for reached in log.points.iter() {
            let kind = reached.point.kind();
            if (kind.is_lasting() && !run.injected_faults.is_empty())
                || log.cancel.rules_out(&reached.point)
                || !self.faults.add_point(places, reached)
            {
                continue;
            }
            let line = places
                .origin(&reached.point.stack)
                .map(|origin| origin.place);
            let round = count(&mut n_in_line, (kind, line));
            let turn = count(&mut n_of_kind, (kind, round));
            ranked.insert((round, turn, kind), *reached);
        }
        Ok(Some(DryRun {
            schedule: run.schedule,
            points: ranked.into_values().collect(),
        }))
    }

    fn try_faults(&mut self, dry_run: &DryRun, faults: &[Fault]) -> Result<Run, Halt> {
        self.run_and_judge(with_faults(&dry_run.schedule, faults))
    }

    /// Runs a schedule, and halts the search if it fails.
    fn run_and_judge(&mut self, schedule: Schedule) -> Result<Run, Halt> {
        let run = self.run_counted(schedule)?;
        self.faults.add_run(&mut self.oracle.runs.places, &run);
        if run.harm().is_some() && !self.put_aside(&run, false) {
            return Err(Halt::Failed(Box::new(run)));
        }
        if run.injected_faults.is_empty() && run.ending != Ending::Passed {
            self.check_without_faults(&run)?;
            self.faults.n_unjudged += 1;
        }
        Ok(run)
    }

    /// Halts the search if a schedule has a failure that the ordinary search has missed.
    fn check_without_faults(&mut self, run: &Run) -> Result<(), Halt> {
        let mut schedule = run.schedule.clone();
        schedule.plan.faults = FaultPlan::default();
        let totals = self.totals;
        let result = self.run_and_check(&schedule);
        self.totals = totals;
        result.map(drop)
    }

    /// Runs a schedule within the limits. A failure that the ordinary search would not count loses its
    /// verdict.
    fn run_counted(&mut self, mut schedule: Schedule) -> Result<Run, Halt> {
        schedule.plan.work_max = self.work_max;
        let mut run = self.oracle.run(&schedule).ok_or(Halt::OutOfTime)?;
        self.oracle.runs.n_executions += 1;
        self.faults.n_executions += 1;
        if run.injected_faults.is_empty() || run.harm() == Some(Harm::Assertion) {
            run = self.retry_with_steady_clock(run, &schedule.plan)?;
        }
        let is_unlucky =
            run.outcome.seen.has(Seen::TAKEN_PORT) && !self.coverage.copes_with_taken_port;
        if run.harm().is_some() && !run.has_cycle() && (is_unlucky || self.is_late(&run)) {
            run.verdict = Some(Verdict::Unknown);
        }
        Ok(run)
    }
}

fn with_faults(schedule: &Schedule, faults: &[Fault]) -> Schedule {
    let mut schedule = schedule.clone();
    for fault in faults {
        schedule.plan.faults.given.push(*fault);
    }
    schedule
}

/// Counts a key, and returns its count.
fn count<K: Ord>(counts: &mut BTreeMap<K, u32>, key: K) -> u32 {
    *counts.entry(key).and_modify(|n| *n += 1).or_insert(1)
}

/// Returns the number of different faults at a point.
fn count_faults(reached: &Reached) -> u64 {
    let n_visits = if reached.point.kind().is_lasting() {
        1
    } else {
        reached.n_visits
    };
    u64::from(n_visits) * u64::from(reached.point.n_variants)
}

/// Returns one of those faults. The first visit comes first, then the last, and then those between.
fn nth_fault(reached: &Reached, n: u64) -> Fault {
    let n_variants = u64::from(reached.point.n_variants);
    let last = u64::from(reached.n_visits - 1);
    let visit = match n / n_variants {
        0 => 0,
        round => last - (round - 1) * STRIDE % last,
    };
    Fault {
        kind: reached.point.kind(),
        variant: (n % n_variants) as u8,
        point: reached.id,
        visit: visit as u32,
        index: 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::{Operation, Point, Stack};

    #[test]
    fn each_variant_is_tried_once_at_each_visit() {
        let point = Point {
            n_variants: 2,
            ..Point::new(Operation::Write, Stack::default())
        };
        for n_visits in 1..50 {
            let reached = Reached {
                id: 1,
                n_visits,
                point,
            };
            let faults = (0..count_faults(&reached)).map(|n| nth_fault(&reached, n));
            let mut tried = Vec::from_iter(faults.map(|fault| (fault.visit, fault.variant)));
            tried.sort_unstable();
            assert_eq!(
                tried,
                Vec::from_iter((0..n_visits).flat_map(|visit| [(visit, 0), (visit, 1)]))
            );
        }
    }
}
