//! The round-robin order that a search follows by default, and the cost of deviating from it.
//!
//! Follows Emmi, Qadeer and Rakamaric, "Delay-bounded Scheduling" (POPL 2011). A deterministic
//! scheduler picks the tasks: the current task continues until it blocks or yields, and then the
//! task that has waited longest for a turn runs. Each *delay* skips the task whose turn it is,
//! which then waits as if it had run. The number of schedules with at most k delays is the number
//! of ways to place k marks among the steps, regardless of how many tasks are runnable at each
//! step.

use super::pick_request::PickRequest;

/// The state of round-robin scheduling, which records when each task last ran or was skipped.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    /// For each task, the value of the counter `n_turns` when the task last ran or was skipped.
    last: Vec<u32>,
    n_turns: u32,
    /// A reusable buffer for the order at one scheduling decision.
    order: Vec<u32>,
}

impl Turns {
    /// Resets the state for a new execution.
    pub(crate) fn restart(&mut self) {
        self.last.clear();
        self.n_turns = 0;
    }

    /// Sorts tasks into round-robin order: the task that least recently ran or was skipped comes
    /// first.
    pub(crate) fn sort(&self, tasks: &mut [u32]) {
        tasks.sort_unstable_by_key(|task| {
            (self.last.get(*task as usize).copied().unwrap_or(0), *task)
        });
    }

    /// Fills `order` with the tasks that may run next, in round-robin order. Picking the task at
    /// index i skips i tasks, which counts as i *delays*. Tasks that could only wake spuriously
    /// come last. A yielding task is left out if another task can run.
    pub(crate) fn order(&self, ask: &PickRequest<'_>, order: &mut Vec<u32>) {
        order.clear();
        let continuing_task = ask.continuing_task();
        let current = ask.current.map(super::pick_request::number);
        order.extend(continuing_task);
        order.extend(ask.ready().filter(|task| Some(*task) != current));
        if order.is_empty() {
            order.extend(ask.ready());
        }
        self.sort(&mut order[usize::from(continuing_task.is_some())..]);
        order.extend(ask.spuriously_wakeable());
    }

    /// Moves `task` to the back of the round-robin order. All other tasks keep their positions.
    pub(crate) fn ran(&mut self, task: u32) {
        let at = task as usize;
        if self.last.len() <= at {
            self.last.resize(at + 1, 0);
        }
        self.n_turns += 1;
        self.last[at] = self.n_turns;
    }

    /// Records that `picked` ran. The tasks ahead of it in the round-robin order were skipped, and
    /// also move to the back. Returns the number of skipped tasks (*delays*).
    pub(crate) fn ran_in_order(&mut self, ask: &PickRequest<'_>, picked: u32) -> u32 {
        if ask.tasks.len() == 1 {
            self.ran(picked);
            return 0;
        }
        let mut order = std::mem::take(&mut self.order);
        self.order(ask, &mut order);
        let delayed = order.iter().take_while(|task| **task != picked);
        let mut delays = 0;
        for task in delayed {
            self.ran(*task);
            delays += 1;
        }
        self.ran(picked);
        self.order = order;
        delays
    }
}
