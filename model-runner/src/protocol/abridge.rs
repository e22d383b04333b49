//! Selects the steps of a long failing execution that the report shows.
//!
//! An execution of whole servers has tens of thousands of steps. The report keeps the waits that
//! never end, the steps that acquired the awaited locks, and the last steps. Set-up steps that ran
//! in one fixed order (marked `quiet`) are dropped first.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::protocol::failure::Failure;
use crate::protocol::step::{FailureStep, StepKind};

/// The number of a failure's steps that are kept in memory and in JSON, once all steps are written
/// to a file.
const KEPT_MAX: usize = 2_000;

/// The number of steps that are shown at an execution's end, and on each side of an overtaken one.
const N_AT_END: usize = 8;

/// A row of an abridged step table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepRow<'a> {
    /// A step that is shown.
    Step(&'a FailureStep),
    /// This many steps are omitted here.
    LeftOut(u64),
}

impl Failure {
    /// Returns the total number of steps, including omitted ones.
    #[must_use]
    pub fn n_steps(&self) -> u64 {
        self.steps_total
            .max(u64::try_from(self.steps.len()).unwrap_or(u64::MAX))
    }

    /// Returns the rows of a table of about `max` steps, in order. Waits that never end are always
    /// included, even beyond `max`, as are the steps that acquired the awaited locks. The latest
    /// steps, or those nearest to an overtaken one, fill the remaining room.
    /// Set-up and clean-up steps (`quiet`) have the lowest priority.
    #[must_use]
    pub fn step_rows(&self, max: usize) -> Vec<StepRow<'_>> {
        let shown = self.chosen(max);
        let mut step_rows = Vec::new();
        let mut next = 1;
        for (step, _) in self
            .steps
            .iter()
            .zip(shown)
            .filter(|(_, is_shown)| *is_shown)
        {
            if step.step > next {
                step_rows.push(StepRow::LeftOut(step.step - next));
            }
            next = step.step + 1;
            step_rows.push(StepRow::Step(step));
        }
        if !step_rows.is_empty() && self.n_steps() >= next {
            step_rows.push(StepRow::LeftOut(self.n_steps() + 1 - next));
        }
        step_rows
    }

    /// Reduces `steps` to about `KEPT_MAX` entries, keeping the most relevant ones. Returns `true`
    /// if any were dropped.
    pub fn shorten(&mut self) -> bool {
        if self.steps.len() <= KEPT_MAX {
            return false;
        }
        let mut chosen = self.chosen(KEPT_MAX).into_iter();
        self.steps_total = self.n_steps();
        self.steps.retain(|_| chosen.next().unwrap_or(false));
        true
    }

    /// Returns one flag for each step: whether a table of about `max` steps shows it.
    pub(crate) fn chosen(&self, max: usize) -> Vec<bool> {
        let mut needed = self.needed();
        let divergence = self
            .steps
            .iter()
            .position(|step| step.kind == StepKind::Overtaken);
        needed.extend(divergence.iter().flat_map(|at| self.around_divergence(*at)));
        let focus = divergence.unwrap_or(usize::MAX);
        let mut order: Vec<usize> = (0..self.steps.len()).collect();
        order.sort_by_key(|idx| {
            (
                needed.contains(idx),
                !self.steps[*idx].quiet,
                Reverse(idx.abs_diff(focus)),
            )
        });
        let mut chosen = vec![false; self.steps.len()];
        for idx in order.into_iter().rev().take(max.max(needed.len())) {
            chosen[idx] = true;
        }
        chosen
    }

    /// Returns the indices of the nearest steps of the task that is overtaken at `at`, and of the last
    /// steps.
    fn around_divergence(&self, at: usize) -> Vec<usize> {
        let n_steps = self.steps.len();
        let is_overtaken = |idx: &usize| self.steps[*idx].task == self.steps[at].task;
        (0..at)
            .rev()
            .filter(is_overtaken)
            .take(N_AT_END)
            .chain((at..n_steps).filter(is_overtaken).take(N_AT_END))
            .chain(n_steps.saturating_sub(N_AT_END)..n_steps)
            .chain(self.before_hang())
            .collect()
    }

    /// Returns the indices of the last wait of each stuck task, with the steps just before it, and of the
    /// steps around the last notification.
    fn before_hang(&self) -> Vec<usize> {
        let steps = &self.steps;
        let mut indices = Vec::new();
        for stuck in steps.iter().filter(|step| step.is_stuck()).take(N_AT_END) {
            let of_task = (0..steps.len())
                .rev()
                .filter(|idx| steps[*idx].task == stuck.task);
            indices.extend(of_task.take(N_AT_END / 2));
        }
        let notified = steps.iter().rposition(|step| step.kind == StepKind::Notify);
        if let Some(at) = notified.filter(|_| !indices.is_empty()) {
            indices.extend(at.saturating_sub(N_AT_END / 2)..steps.len().min(at + 2 * N_AT_END));
        }
        indices
    }

    /// Returns the indices of the steps that a report must show: the faults, the waits that never
    /// end, and the steps that acquired the awaited locks.
    fn needed(&self) -> BTreeSet<usize> {
        // A shrunken capacity may be a step each time that its line runs.
        let mut faults = BTreeSet::new();
        let mut needed = BTreeSet::new();
        let mut wanted = BTreeSet::new();
        for (idx, step) in self.steps.iter().enumerate() {
            if step.kind == StepKind::Fault
                && faults.insert((&step.file, step.line, &step.operation))
            {
                needed.insert(idx);
            }
            if step.is_stuck() {
                needed.insert(idx);
                wanted.extend(
                    step.holders
                        .iter()
                        .map(|holder| (step.object_key(), holder)),
                );
            }
        }

        // A task may have taken the lock on that line before, so the search runs backwards.
        for (idx, step) in self.steps.iter().enumerate().rev() {
            if wanted.is_empty() {
                break;
            }
            let n_wanted = wanted.len();
            wanted.retain(|(object, holder)| {
                *object != step.object_key() || !step.is_acquisition_by(holder)
            });
            if wanted.len() < n_wanted {
                needed.insert(idx);
            }
        }
        needed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::step::HolderAt;

    fn step(number: u64, kind: StepKind, object_id: u64) -> FailureStep {
        FailureStep {
            step: number,
            task: format!("t{number}"),
            file: Some("a.rs".to_owned()),
            line: Some(u32::try_from(number).unwrap()),
            kind,
            object_id: Some(object_id),
            ..FailureStep::default()
        }
    }

    /// Returns a failure in which step 5 waits forever for a lock that step 1 acquired. Steps 1 to
    /// 3 are set-up steps (`quiet`).
    fn failure() -> Failure {
        let held = HolderAt {
            task: "t1".to_owned(),

            file: "a.rs".to_owned(),
            line: 1,
            ..HolderAt::default()
        };
        let mut steps: Vec<FailureStep> = (1..=9)
            .map(|number| step(number, StepKind::Operation, 2))
            .collect();
        steps[0] = step(1, StepKind::Acquire, 1);
        steps[4] = FailureStep {
            holders: vec![held],
            ..step(5, StepKind::Stuck, 1)
        };
        for step in &mut steps[..3] {
            step.quiet = true;
        }
        Failure {
            steps,
            steps_total: 9,
            ..Failure::default()
        }
    }

    fn step_rows(failure: &Failure, max: usize) -> String {
        let word = |step_rows: &StepRow<'_>| match step_rows {
            StepRow::Step(step) => step.step.to_string(),
            StepRow::LeftOut(n) => format!("({n})"),
        };
        failure
            .step_rows(max)
            .iter()
            .map(word)
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn what_is_stuck_and_who_took_it_are_told_then_the_last_ones_and_quiet_ones_last() {
        let failure = failure();
        assert_eq!(step_rows(&failure, 0), "1 (3) 5 (4)");
        assert_eq!(step_rows(&failure, 4), "1 (3) 5 (2) 8 9");
        assert_eq!(step_rows(&failure, 7), "1 (2) 4 5 6 7 8 9");
        assert_eq!(step_rows(&failure, 8), "1 (1) 3 4 5 6 7 8 9");
        assert_eq!(step_rows(&failure, 9), "1 2 3 4 5 6 7 8 9");
        assert_eq!(
            step_rows(
                &Failure {
                    steps_total: 12,
                    ..failure
                },
                9
            ),
            "1 2 3 4 5 6 7 8 9 (3)"
        );
        assert_eq!(step_rows(&Failure::default(), 9), "");
    }

    #[test]
    fn a_failure_is_shortened_once_and_says_how_long_it_was() {
        let mut failure = Failure {
            steps: (1..=5000)
                .map(|n| step(n, StepKind::Operation, 2))
                .collect(),
            ..failure()
        };
        failure.steps[0] = step(1, StepKind::Stuck, 3);
        failure.steps_total = 0;
        assert!(failure.shorten() && !failure.shorten());
        assert_eq!((failure.steps.len(), failure.n_steps()), (KEPT_MAX, 5000));
        assert_eq!((failure.steps[0].step, failure.steps[1].step), (1, 3002));
    }
}
