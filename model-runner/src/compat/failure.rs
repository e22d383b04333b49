//! The released forms of a failure and its steps, which have text in place of kinds.

use serde::Deserialize;

use crate::protocol::failure::RelatedLint as LintConcerned;
use crate::protocol::step::{MadeAt, StepKind};
use crate::protocol::{abridge, failure, old_wording, step};

/// The first failure of a model.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Failure {
    /// The message of the first panic.
    pub message: String,
    /// Number of the execution, from 1.
    pub execution: u64,
    /// The number of preemptions in the failing schedule, if they are counted.
    pub preemptions: Option<u32>,
    /// The number of times that the failing schedule skips a task in the round-robin order, if
    /// these delays are counted.
    pub delays: Option<u32>,
    /// The scheduler that produced the schedule.
    pub scheduler: String,
    /// The schedule, as the model's own library encodes it.
    pub token: String,
    /// The steps of the execution. For a long execution, only some of them.
    pub steps: Vec<FailureStep>,
    /// The total number of steps. If it is missing, `steps` is complete.
    pub steps_total: u64,
    /// The number of steps in the model's set-up and clean-up, where tasks run in one fixed order.
    pub steps_quiet: u64,
    /// The file that contains all steps, if `steps` is incomplete.
    pub steps_file: Option<String>,
    /// The lock classes (locks grouped by their declaration) involved in the failure.
    pub classes: Vec<String>,
    /// The lints related to the failure.
    pub lints: Vec<LintConcerned>,
}

/// A step of a failing execution.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct FailureStep {
    /// The step's number, starting at 1.
    pub step: u64,
    /// The task or thread.
    pub task: String,
    /// The source file of the step, if known.
    pub file: Option<String>,
    /// The line in `file`.
    pub line: Option<u32>,
    /// The action that the task performed or waits to perform.
    pub what: String,
    /// The operation and its object, such as `lock Mutex 1`.
    pub object: String,
    /// The source location where the object was created, if known.
    pub made: Option<MadeAt>,
    /// The holders of the object, as text.
    pub held_by: Option<String>,
    /// The holders of the object, as structured data.
    pub holders: Vec<HolderAt>,
    /// `true` if the step is part of the model's set-up or clean-up, where tasks run in one fixed
    /// order.
    pub quiet: bool,
    /// The lock class (the declaration that created the lock), if known.
    pub class: Option<String>,
}

/// A task that holds an object, with the location of the acquisition.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(default)]
pub struct HolderAt {
    /// The name of the task.
    pub task: String,
    /// The operation that acquired the object.
    pub operation: String,
    /// The source file of the acquisition.
    pub file: String,
    /// The line of the acquisition.
    pub line: u32,
}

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
        self.to_internal().n_steps()
    }

    /// Returns the rows of a table of about `max` steps, in order. Waits that never end are always
    /// included, even beyond `max`, as are the steps that acquired the awaited locks. The latest
    /// steps, or those nearest to an overtaken one, fill the remaining room.
    /// Set-up and clean-up steps (`quiet`) have the lowest priority.
    #[must_use]
    pub fn step_rows(&self, max: usize) -> Vec<StepRow<'_>> {
        let failure = self.to_internal();
        let chosen = self.steps.iter().zip(failure.chosen(max));
        let mut shown = chosen.filter_map(|(step, is_shown)| is_shown.then_some(step));
        failure
            .step_rows(max)
            .into_iter()
            .filter_map(|row| match row {
                abridge::StepRow::Step(_) => shown.next().map(StepRow::Step),
                abridge::StepRow::LeftOut(n_steps) => Some(StepRow::LeftOut(n_steps)),
            })
            .collect()
    }

    /// Reduces `steps` to the 2,000 most relevant ones. Returns `true` if any were dropped.
    pub fn shorten(&mut self) -> bool {
        let mut failure = self.to_internal();
        let is_shorter = failure.shorten();
        *self = failure.into();
        is_shorter
    }

    pub(super) fn to_internal(&self) -> failure::Failure {
        let mut failure = failure::Failure {
            message: self.message.clone(),
            execution: self.execution,
            preemptions: self.preemptions,
            delays: self.delays,
            scheduler: self.scheduler.clone(),
            token: self.token.clone(),
            steps: self.steps.iter().map(FailureStep::to_internal).collect(),
            steps_total: self.steps_total,
            steps_quiet: self.steps_quiet,
            steps_file: self.steps_file.clone(),
            classes: self.classes.clone(),
            lints: self.lints.clone(),
            ..failure::Failure::default()
        };
        old_wording::complete(&mut failure);
        failure
    }
}

impl FailureStep {
    /// Returns `true` if the task is still waiting when the execution ends.
    #[must_use]
    pub fn is_stuck(&self) -> bool {
        old_wording::step_kind(&self.what) == StepKind::Stuck
    }

    fn to_internal(&self) -> step::FailureStep {
        let holders = self.holders.iter().map(|holder| step::HolderAt {
            task: holder.task.clone(),
            operation: holder.operation.clone(),
            file: holder.file.clone(),
            line: holder.line,
            mode: None,
        });
        step::FailureStep {
            step: self.step,
            task: self.task.clone(),
            file: self.file.clone(),
            line: self.line,
            what: self.what.clone(),
            object: self.object.clone(),
            made: self.made.clone(),
            held_by: self.held_by.clone(),
            holders: holders.collect(),
            quiet: self.quiet,
            class: self.class.clone(),
            ..step::FailureStep::default()
        }
    }
}

impl From<failure::Failure> for Failure {
    fn from(failure: failure::Failure) -> Failure {
        Failure {
            message: failure.message,
            execution: failure.execution,
            preemptions: failure.preemptions,
            delays: failure.delays,
            scheduler: failure.scheduler,
            token: failure.token,
            steps: failure.steps.into_iter().map(Into::into).collect(),
            steps_total: failure.steps_total,
            steps_quiet: failure.steps_quiet,
            steps_file: failure.steps_file,
            classes: failure.classes,
            lints: failure.lints,
        }
    }
}

impl From<step::FailureStep> for FailureStep {
    fn from(step: step::FailureStep) -> FailureStep {
        let holders = step.holders.into_iter().map(|holder| HolderAt {
            task: holder.task,
            operation: holder.operation,
            file: holder.file,
            line: holder.line,
        });
        FailureStep {
            step: step.step,
            task: step.task,
            file: step.file,
            line: step.line,
            what: old_wording::released_action(step.kind, step.what),
            object: step.object,
            made: step.made,
            held_by: step.held_by,
            holders: holders.collect(),
            quiet: step.quiet,
            class: step.class,
        }
    }
}
