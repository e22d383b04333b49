//! The runtime's request to a scheduler to pick the next task.

use shuttle::scheduler::{Task, TaskId};

/// A request to pick the next task.
pub(crate) struct PickRequest<'a> {
    /// The tasks that may be picked, ordered by id. Some of them may be blocked tasks that can wake
    /// spuriously.
    pub(crate) tasks: &'a [&'a Task],
    /// The task that ran last.
    pub(crate) current: Option<TaskId>,
    /// `true` if the task that ran last is yielding.
    pub(crate) yields: bool,
}

impl<'a> PickRequest<'a> {
    /// Restricts the request to its default pick, so that there is no choice.
    pub(crate) fn restrict_to_default(self) -> PickRequest<'a> {
        let default_pick = self.default_pick();
        let at = self
            .tasks
            .iter()
            .position(|task| number(task.id()) == default_pick);
        PickRequest {
            tasks: at.map_or(self.tasks, |at| &self.tasks[at..=at]),
            ..self
        }
    }

    /// Returns the task that ran last, if it is still runnable and is not yielding.
    pub(crate) fn continuing_task(&self) -> Option<u32> {
        let current = self.current.filter(|_| !self.yields)?;
        self.tasks
            .iter()
            .any(|task| task.id() == current && task.runnable())
            .then(|| number(current))
    }

    /// Returns `true` if the task that ran last is yielding and still runnable. Shuttle also marks
    /// a task that parks as yielding, but that task is not runnable.
    pub(crate) fn is_yielding(&self) -> bool {
        let can_go_on = |task: &&Task| Some(task.id()) == self.current && task.runnable();
        self.yields && self.tasks.iter().any(can_go_on)
    }

    /// Returns the runnable tasks.
    pub(crate) fn ready(&self) -> impl Iterator<Item = u32> {
        self.tasks
            .iter()
            .filter(|task| task.runnable())
            .map(|task| number(task.id()))
    }

    /// Returns the blocked tasks that may wake spuriously, for example from `park`.
    pub(crate) fn spuriously_wakeable(&self) -> impl Iterator<Item = u32> {
        self.tasks
            .iter()
            .filter(|task| !task.runnable())
            .map(|task| number(task.id()))
    }

    /// Returns every task that may be picked.
    pub(crate) fn all(&self) -> impl Iterator<Item = u32> {
        self.tasks.iter().map(|task| number(task.id()))
    }

    /// Returns the task that runs next unless the schedule says otherwise. The current task
    /// continues if it can. A yielding task hands over to the next one, round-robin. Otherwise the
    /// first runnable task runs.
    pub(crate) fn default_pick(&self) -> u32 {
        let current = self.current.map(number);
        let next = || {
            self.ready()
                .find(|task| self.is_yielding() && Some(*task) > current)
        };
        let other = || self.ready().find(|task| Some(*task) != current);
        self.continuing_task()
            .or_else(next)
            .or_else(other)
            .or_else(|| self.ready().next())
            .unwrap_or(0)
    }

    /// Returns the cost of a pick in preemptions: 1 if it interrupts a task that could have
    /// continued or is a spurious wake-up, otherwise 0.
    pub(crate) fn cost(&self, picked: u32) -> u32 {
        let interrupts = self
            .continuing_task()
            .is_some_and(|current| current != picked);
        u32::from(interrupts || self.spuriously_wakeable().any(|task| task == picked))
    }

    /// Returns the task's name for display.
    pub(crate) fn name(&self, task: u32) -> String {
        let found = self.tasks.iter().find(|known| number(known.id()) == task);
        found.map_or_else(
            || format!("task {task}"),
            |found| found.name().unwrap_or_else(|| format!("task {task}")),
        )
    }
}

/// Converts a task id to a number.
pub(crate) fn number(task: TaskId) -> u32 {
    u32::try_from(usize::from(task)).expect("an execution has fewer tasks than 2^32")
}
