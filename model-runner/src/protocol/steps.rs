//! Selects the steps of a long failing execution that the report shows.
//!
//! An execution of whole servers has tens of thousands of steps. The report keeps the waits that
//! never end, the steps that acquired the awaited locks, and the last steps. Set-up steps that ran
//! in one fixed order (marked `quiet`) are dropped first.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

use crate::protocol::{Failure, FailureStep, HolderAt};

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

impl FailureStep {
    /// Returns `true` if the task is still waiting when the execution ends.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        self.what.starts_with("STUCK")
    }

    /// Returns the step's object without the operation: `Mutex 1` for `lock Mutex 1`.
    pub(crate) fn object_name(&self) -> &str {
        self.object
            .split_once(' ')
            .map_or("", |(_, object_name)| object_name)
    }

    /// Returns the operation: `lock` for `lock Mutex 1`.
    pub(crate) fn operation(&self) -> &str {
        self.object
            .split_once(' ')
            .map_or(&self.object, |(operation, _)| operation)
    }

    /// Returns `true` if `holder` acquired its object in this step.
    fn is_acquisition_by(&self, holder: &HolderAt) -> bool {
        matches!(self.what.as_str(), "takes" | "got")
            && self.task == holder.task
            && self.operation() == holder.operation
            && (self.file.as_deref(), self.line) == (Some(holder.file.as_str()), Some(holder.line))
    }
}

impl Failure {
    /// Makes paths in the workspace relative to its root, as the compiler already reports most of
    /// them.
    pub(crate) fn relative_to(&mut self, root: &Path) {
        let root = format!("{}/", root.display());
        let shorten = |file: &mut String| {
            if let Some(below) = file.strip_prefix(&root) {
                *file = below.to_owned();
            }
        };
        for step in &mut self.steps {
            step.file.iter_mut().for_each(shorten);
            step.made
                .iter_mut()
                .for_each(|made| shorten(&mut made.file));
            step.holders
                .iter_mut()
                .for_each(|holder| shorten(&mut holder.file));
            if let Some(held_by) = &mut step.held_by {
                *held_by = held_by.replace(&root, "");
            }
        }
    }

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

    fn chosen(&self, max: usize) -> Vec<bool> {
        let mut needed = self.needed();
        let departure = self.steps.iter().position(|step| step.what == "OVERTAKEN");
        needed.extend(departure.iter().flat_map(|at| self.around_departure(*at)));
        let nearness = |idx: usize| Reverse(idx.abs_diff(departure.unwrap_or(usize::MAX)));
        let mut order: Vec<usize> = (0..self.steps.len()).collect();
        order.sort_by_key(|idx| {
            (
                needed.contains(idx),
                !self.steps[*idx].quiet,
                nearness(*idx),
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
    fn around_departure(&self, at: usize) -> Vec<usize> {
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
        let (steps, mut indices) = (&self.steps, Vec::new());
        for stuck in steps.iter().filter(|step| step.is_stuck()).take(N_AT_END) {
            let own = (0..steps.len())
                .rev()
                .filter(|idx| steps[*idx].task == stuck.task);
            indices.extend(own.take(N_AT_END / 2));
        }
        let notified = steps
            .iter()
            .rposition(|step| step.object.starts_with("notify"));
        if let Some(at) = notified.filter(|_| !indices.is_empty()) {
            indices.extend(at.saturating_sub(N_AT_END / 2)..steps.len().min(at + 2 * N_AT_END));
        }
        indices
    }

    /// Returns the indices of the steps that a report must show: the waits that never end, and the
    /// steps that acquired the awaited locks.
    fn needed(&self) -> BTreeSet<usize> {
        let stuck = self
            .steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.is_stuck());
        let mut needed: BTreeSet<usize> = stuck.map(|(idx, _)| idx).collect();
        let mut wanted: Vec<(&str, &HolderAt)> = needed
            .iter()
            .flat_map(|idx| {
                self.steps[*idx]
                    .holders
                    .iter()
                    .map(|holder| (self.steps[*idx].object_name(), holder))
            })
            .collect();
        wanted.sort_unstable();
        wanted.dedup();

        for (idx, step) in self.steps.iter().enumerate().rev() {
            if wanted.is_empty() {
                break;
            }
            let n_wanted = wanted.len();
            wanted.retain(|(object_name, holder)| {
                *object_name != step.object_name() || !step.is_acquisition_by(holder)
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

    fn step(number: u64, what: &str, object: &str) -> FailureStep {
        FailureStep {
            step: number,
            task: format!("t{number}"),
            file: Some("a.rs".to_owned()),
            line: Some(u32::try_from(number).unwrap()),
            what: what.to_owned(),
            object: object.to_owned(),
            ..FailureStep::default()
        }
    }

    /// Returns a failure in which step 5 waits forever for a lock that step 1 acquired. Steps 1 to
    /// 3 are set-up steps (`quiet`).
    fn failure() -> Failure {
        let held = HolderAt {
            task: "t1".to_owned(),
            operation: "lock".to_owned(),
            file: "a.rs".to_owned(),
            line: 1,
        };
        let mut steps: Vec<FailureStep> = (1..=9)
            .map(|number| step(number, "does", "send mpsc 1"))
            .collect();
        steps[0] = step(1, "takes", "lock Mutex 1");
        steps[4] = FailureStep {
            holders: vec![held],
            ..step(5, "STUCK", "lock Mutex 1")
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
            steps: (1..=5000).map(|n| step(n, "does", "send mpsc 1")).collect(),
            ..failure()
        };
        failure.steps[0] = step(1, "STUCK", "recv mpsc 2");
        failure.steps_total = 0;
        assert!(failure.shorten() && !failure.shorten());
        assert_eq!((failure.steps.len(), failure.n_steps()), (KEPT_MAX, 5000));
        assert_eq!((failure.steps[0].step, failure.steps[1].step), (1, 3002));
    }
}
