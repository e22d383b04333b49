//! The facts by which the runner tells a failure of a schedule from one of the test's surroundings
//! (`model-runner/src/protocol/exploration.rs`). The *control* of a failure is a schedule that passes.
//!
//! A test that needs a missing file fails under every schedule, and its race would be no cause. If any schedule
//! passes, the surroundings are sound. The search has usually seen one before the failure, and otherwise a few
//! samples look for it.

use super::Search;
use super::verdict::TruncationReason;
use crate::json::json;
use crate::search::base::protocol;
use crate::search::base::token::Schedule;
use crate::search::executor::run::{Ending, Run};
use crate::search::executor::symptom;
use crate::search::triage::failure::{self, Origin};
use crate::shared::Seen;

/// The number of samples in which a control is sought, if the search has seen none.
const N_SAMPLES: u64 = 31;

impl Search<'_> {
    /// Reports a failure, and then its control.
    pub(super) fn report_with_control(&mut self, failed: &Run) {
        let output = self.oracle.runs.server.output();
        if self.needs_ring(failed) {
            let symptom = symptom::message(failed, &output, &self.settings.test);
            self.coverage.failure_without_ring = Some(symptom);
            let conclusion =
                self.cut_off(&TruncationReason::Unsupported("io_uring_setup".to_owned()));
            return self.conclude(&conclusion);
        }
        let settings = self.settings;
        let deadline = self.oracle.runs.deadline;
        let origin = if self.is_regression {
            Origin::SavedSchedule
        } else if !self.oracle.new_races.is_empty() && !settings.search.accepts_all {
            Origin::NewRace
        } else {
            Origin::Search
        };
        let conclusion = failure::report(
            &mut self.oracle,
            failed.clone(),
            origin,
            self.totals.n_truncated,
        );
        self.coverage.has_failed = true;
        self.conclude(&conclusion);
        self.oracle.runs.deadline = self.oracle.runs.deadline.max(deadline);

        // A cycle of waits or of states is a bug even if every schedule has it, and a test that never ends has no pass.
        // The exit code of a plain run would not show a stray panic.
        let n_tried = (!failed.has_cycle()
            && !failed.ending.repeats()
            && !failed.outcome.has_stray_panic
            && !self.oracle.seems_endless)
            .then(|| self.seek_control(failed))
            .flatten();
        let line = match (self.oracle.control.take(), n_tried) {
            (Some(control), _) => {
                json!({"line": "control", "token": self.oracle.passing_schedule(&control).token()})
            }
            (None, Some(n_tried)) => json!({"line": "control", "tried": n_tried}),
            (None, None) => return,
        };
        protocol::write(settings, &line);
    }

    /// Returns `true` if a test has been refused io_uring, and has no fallback with which any schedule passes.
    fn needs_ring(&mut self, failed: &Run) -> bool {
        if !failed.outcome.has_refused_ring || failed.has_cycle() {
            return false;
        }
        self.seek_control(failed);
        self.oracle.control.is_none()
    }

    /// Samples until a schedule passes. Returns the number of schedules, with the failure's own, or
    /// `None` if the time limit is reached.
    fn seek_control(&mut self, failed: &Run) -> Option<u64> {
        let work_max = self.oracle.runs.work.saturating_add(self.budget.steps);
        self.is_parallel &= failed.outcome.seen.has(Seen::RUNTIME);
        self.coverage.n_sampled = 0;
        while self.oracle.control.is_none()
            && self.coverage.n_sampled < N_SAMPLES
            && self.oracle.runs.work < work_max
        {
            let mut plan = self.draw_plan(failed);
            plan.work_max = work_max - self.oracle.runs.work;
            plan.max_delay_ns = 0;
            let run = self.oracle.run(&Schedule::of(plan))?;
            self.is_parallel &= run.ending != Ending::NeedsCurrentThread;
            self.coverage.n_sampled += 1;
        }
        Some(self.coverage.n_sampled + 1)
    }
}
