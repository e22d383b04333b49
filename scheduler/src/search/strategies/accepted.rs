//! The search past the failures that a team has accepted, which would otherwise hide every other bug of their test.
//!
//! Such a failure is put aside, and is reported only if the rest of the search has passed.

use super::stages::UNCOUNTED_FACTOR;
use super::{Halt, Search};
use crate::accepted_failure::{AcceptedFailure, FailureClass, UNAVOIDABLE};
use crate::explore_request::FURTHER_FAILURES_MAX;
use crate::json::Value;
use crate::search::executor::budget::{Spent, Stage};
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom::Symptom;
use crate::search::oracles::Sighting;
use crate::search::triage::{failure, further, nearby};
use crate::shared::Seen;

/// The number of samples of a test whose default schedule fails, so that no stage can start from it.
const N_SAMPLES: u64 = 200;

/// A failure after which the search has gone on.
pub(super) struct PutAside {
    run: Run,
    sighting: Sighting,
    /// Its report as a further failure.
    report: Value,
    entries: Vec<AcceptedFailure>,
    is_regression: bool,
}

impl Search<'_> {
    /// Returns `true` if the failure of the last execution is accepted, so that the search goes on.
    pub(super) fn put_aside(&mut self, run: &Run, is_regression: bool) -> bool {
        let request = &self.settings.search;
        // Scenarios have their own search for further failures.
        if !request.needs_fingerprints() || run.scenario_run.is_some() {
            return false;
        }
        let output = self.oracle.runs.server.output();
        let symptom = Symptom::of_run(run, &output, &self.settings.test);
        let class = symptom.class();
        let Some((signature, fingerprints)) = nearby::fingerprinted(&mut self.oracle, run) else {
            return false;
        };
        let fingerprints = Vec::from_iter(fingerprints);
        let faults = Vec::from_iter(run.injected_faults.iter().map(|it| it.point.kind().id()));
        let entries = AcceptedFailure::all_of(class, &fingerprints, &faults);
        let is_accepted = entries.iter().all(|it| it.is_among(&request.accepted));
        // The statements of a cycle name its bug, and a fault needs no race.
        let may_have_race = faults.is_empty() && !run.has_cycle();
        if may_have_race && request.tells_races_apart(class) && (is_accepted || request.accepts_all)
        {
            self.suspects.add(run, symptom.message(&[]));
        }
        let is_known = |it: &AcceptedFailure| {
            self.put_aside
                .iter()
                .any(|known| it.is_among(&known.entries))
        };
        if entries.iter().all(is_known) {
            return true;
        }
        let is_full = self.put_aside.len() == FURTHER_FAILURES_MAX;
        if is_full || !(is_accepted || request.accepts_all) {
            return is_accepted;
        }
        self.put_aside.push(PutAside {
            run: run.clone(),
            report: further::describe(&mut self.oracle, run, Some(&fingerprints)),
            sighting: Sighting {
                signature,
                fingerprints,
                output,
            },
            entries,
            is_regression,
        });
        true
    }

    /// Gives back all that an accepted hang which kept running has cost since `before`, or a few of those would use up the
    /// search. There is a limit to that too.
    pub(super) fn refund_hang(&mut self, run: &Run, before: Spent) {
        let runs = &mut self.oracle.runs;
        let keeps_running = matches!(run.ending, Ending::Steps | Ending::OnlyTimers);
        if keeps_running && self.refunded_work < self.budget.steps.saturating_mul(UNCOUNTED_FACTOR)
        {
            self.refunded_work += runs.work.saturating_sub(before.work);
            (runs.work, runs.counted_steps) = (before.work, before.counted_steps);
        }
    }

    /// Samples a test whose default schedule has an accepted failure, and injects faults into one that passes.
    pub(super) fn sample_past(&mut self, failed: &Run) -> Result<(), Halt> {
        let seen = failed.outcome.seen;
        let has_chance = seen.has_any(&[Seen::RANDOM, Seen::HASHER, Seen::CLOCK_SEED]);
        if !has_chance && !seen.has_any(&[Seen::CONCURRENCY, Seen::RUNTIME]) {
            return Ok(());
        }
        self.is_parallel &= seen.has(Seen::RUNTIME);
        self.work_max = self.budget.work_per_execution(failed.outcome.work());
        self.stage = Some(Stage::Samples);
        let has_ended = matches!(failed.ending, Ending::Failed(_) | Ending::Killed(_));
        let mut passed = None;
        while self.coverage.n_sampled < N_SAMPLES {
            let plan = self.draw_plan(failed);
            match self.run_sample(plan) {
                Ok(run) if run.ending == Ending::Passed && !self.is_late(&run) => {
                    passed.get_or_insert(run);
                }
                // Without a pass, nothing tells a long schedule from an endless one.
                Ok(run) if has_ended && self.longest.is_none() && self.is_undecided(&run) => {
                    self.note_undecided(&run);
                }
                Ok(_) => {}
                Err(Halt::Saturated) => break,
                Err(halt) => return Err(halt),
            }
        }
        self.stage = None;
        passed.map_or(Ok(()), |passed| self.inject_faults(&passed))
    }

    /// Returns the end of a search that may have put failures aside. `--accept` must learn of them however it has ended.
    pub(super) fn with_accepted(&mut self, result: Result<(), Halt>) -> Result<(), Halt> {
        let has_passed = match result {
            Ok(()) | Err(Halt::Saturated) => self.lack_of_verdict().is_none(),
            Err(Halt::PassedOnce(_) | Halt::OnlyChildrenRace) => {
                self.coverage.open_failure().is_none()
            }
            Err(_) => false,
        };
        let is_told = has_passed || self.settings.search.accepts_all;
        let mut failures = std::mem::take(&mut self.put_aside);
        if failures.is_empty() || !is_told {
            return result;
        }
        let new_race = self.find_new_races(&failures[0].run);
        let failed = if let Err(Halt::Failed(run)) = result {
            *run
        } else if let Some(run) = new_race {
            run
        } else {
            let first = failures.remove(0);
            self.is_regression = first.is_regression;
            self.oracle.put_aside = Some(first.sighting);
            self.oracle.has_passed_otherwise = Some(has_passed);
            self.oracle.may_have_further_failures = matches!(result, Err(Halt::OutOfTime));
            first.run
        };
        failure::begin_report(&mut self.oracle, &failed, self.totals.n_truncated);
        (self.oracle.further_failures).extend(failures.into_iter().map(|it| it.report));
        // The report reads the output of the last execution.
        self.oracle.run(&failed.schedule);
        Err(Halt::Failed(Box::new(failed)))
    }

    /// Lists the races that are not accepted yet. Returns a failure of the first, unless this search accepts it.
    fn find_new_races(&mut self, failed: &Run) -> Option<Run> {
        let suspects = std::mem::take(&mut self.suspects);
        if suspects.is_empty() {
            return None;
        }
        if self.oracle.control.is_none() {
            return self.note_unavoidable(failed);
        }
        failure::begin_report(&mut self.oracle, failed, self.totals.n_truncated);
        let new = suspects.new_races(&mut self.oracle);
        self.oracle.new_races = Vec::from_iter(new.fingerprints);
        self.oracle.n_untraced_failures = new.n_untraced;
        new.first.filter(|_| !self.settings.search.accepts_all)
    }

    /// A failure that no order avoids has no race. So it is another bug than the listed ones, even in the same assertion.
    fn note_unavoidable(&mut self, failed: &Run) -> Option<Run> {
        let request = &self.settings.search;
        let entries = AcceptedFailure::all_of(FailureClass::Races, &[UNAVOIDABLE], &[]);
        if !request.lists_races() || entries.iter().all(|it| it.is_among(&request.accepted)) {
            return None;
        }
        self.oracle.new_races = vec![UNAVOIDABLE];
        (!request.accepts_all).then(|| failed.clone())
    }
}
