//! The places in the steps of a run.

use interlock_lints::{StuckTask, TaskAt};
use interlock_model_runner::internal::story::Story;
use interlock_model_runner::internal::{Failure, FailureKind, FailureStep, ModelRun, StepKind};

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

/// Returns `true` if an execution cannot end, and shows where its tasks are. A wait for something
/// outside the checker might still end, so it does not count.
pub(super) fn never_ends(failure: &Failure) -> bool {
    matches!(failure.kind, FailureKind::Deadlock | FailureKind::Livelock)
        && failure.steps.iter().any(FailureStep::is_stuck)
}

/// Returns the tasks that wait at the end of a run, without those that may still be running.
pub(super) fn stuck_tasks(steps: &[FailureStep]) -> Vec<StuckTask> {
    steps
        .iter()
        .filter(|step| step.kind == StepKind::Stuck)
        .filter_map(stuck_task)
        .collect()
}

fn stuck_task(step: &FailureStep) -> Option<StuckTask> {
    let holders = step.holders.iter().map(|holder| TaskAt {
        task: holder.task.clone(),
        file: holder.file.clone(),
        line: holder.line,
    });
    Some(StuckTask {
        at: task_at(step)?,
        holders: holders.collect(),
    })
}

/// Attributes the lines of `file` that follow its first `n_lines` to the test.
pub(super) fn move_lines(run: &mut ModelRun, (file, n_lines): (&str, usize)) {
    let n_lines = u32::try_from(n_lines).unwrap_or(u32::MAX);
    let stories =
        (run.failure.iter_mut()).flat_map(|it| it.story.iter_mut().chain(&mut it.long_story));
    for site in stories.flat_map(Story::sites_mut) {
        if site.file == file && site.line > n_lines {
            site.file = TEST.to_owned();
            site.line -= n_lines;
            // The report prints the whole test.
            site.quote = None;
        }
    }
    for step in run
        .failure
        .iter_mut()
        .flat_map(|failure| &mut failure.steps)
    {
        let acquisitions = step
            .holders
            .iter_mut()
            .map(|holder| (&mut holder.file, &mut holder.line));
        for (path, line) in acquisitions.chain(step.file.as_mut().zip(step.line.as_mut())) {
            if path == file && *line > n_lines {
                *path = TEST.to_owned();
                *line -= n_lines;
            }
        }

        if !step.holders.is_empty() {
            let texts = step
                .holders
                .iter()
                .map(|holder| format!("{}, since {}:{}", holder.task, holder.file, holder.line));
            step.held_by = Some(Vec::from_iter(texts).join("; "));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hang_and_its_tasks_are_known_by_their_kinds_and_not_by_their_words() {
        let steps = [
            ("a", StepKind::Stuck, "blocked"),
            ("b", StepKind::Unfinished, "STUCK"),
            ("c", StepKind::Operation, "STUCK"),
        ];
        let steps = steps.map(|(task, kind, what)| FailureStep {
            task: task.to_owned(),
            kind,
            what: what.to_owned(),
            file: Some(TEST.to_owned()),
            line: Some(1),
            ..FailureStep::default()
        });
        let stuck = stuck_tasks(&steps).into_iter().map(|stuck| stuck.at.task);
        assert_eq!(Vec::from_iter(stuck), ["a"]);

        for (kind, message, expected) in [
            (FailureKind::Deadlock, "no task can go on", true),
            (FailureKind::Livelock, "only timers fire", true),
            (FailureKind::Panic, "deadlock!", false),
        ] {
            let failure = Failure {
                kind,
                message: message.to_owned(),
                steps: steps.to_vec(),
                ..Failure::default()
            };
            assert_eq!(never_ends(&failure), expected, "{message}");
        }
    }
}
