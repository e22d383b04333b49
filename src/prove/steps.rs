//! The places in the steps of a run.

use interlock_lints::{StuckTask, TaskAt};
use interlock_model_runner::{FailureStep, HolderAt, ModelRun};

/// The name that stands in place of a file for the lines of a test.
pub(super) const TEST: &str = "test";

/// Returns the place of a step, unless it is outside the workspace's code.
pub(super) fn task_at(step: &FailureStep) -> Option<TaskAt> {
    Some(TaskAt {
        task: step.task.clone(),
        file: step.file.clone()?,
        line: step.line?,
    })
}

pub(super) fn is_stuck(step: &FailureStep) -> bool {
    step.what == "STUCK"
}

/// Returns the tasks that wait at the end of a run. A run that never ends also marks the last step of
/// a task that is still running.
pub(super) fn stuck_tasks(steps: &[FailureStep]) -> Vec<StuckTask> {
    let is_waiting = |step: &&FailureStep| {
        let last = steps
            .iter()
            .rfind(|own| own.task == step.task && !is_stuck(own));
        is_stuck(step) && last.is_none_or(|own| own.what.starts_with("waits"))
    };
    steps
        .iter()
        .filter(is_waiting)
        .filter_map(stuck_task)
        .collect()
}

fn stuck_task(step: &FailureStep) -> Option<StuckTask> {
    let holder = |own: &HolderAt| TaskAt {
        task: own.task.clone(),
        file: own.file.clone(),
        line: own.line,
    };
    Some(StuckTask {
        at: task_at(step)?,
        holders: step.holders.iter().map(holder).collect(),
    })
}

/// Attributes the lines of `file` that follow its first `n_lines` to the test.
pub(super) fn move_lines(run: &mut ModelRun, (file, n_lines): (&str, usize)) {
    let n_lines = u32::try_from(n_lines).unwrap_or(u32::MAX);
    let move_line = |own: &mut String, line: &mut u32| {
        if own == file && *line > n_lines {
            (*own, *line) = (TEST.to_owned(), *line - n_lines);
        }
    };
    for step in run.failure.iter_mut().flat_map(|own| &mut own.steps) {
        if let (Some(own), Some(line)) = (&mut step.file, &mut step.line) {
            move_line(own, line);
        }

        let mut texts = Vec::new();
        for own in &mut step.holders {
            move_line(&mut own.file, &mut own.line);
            texts.push(format!("{}, since {}:{}", own.task, own.file, own.line));
        }
        if !texts.is_empty() {
            step.held_by = Some(texts.join("; "));
        }
    }
}
