//! The adapter between shuttle and a search policy. Counting, limits and recording the schedule are
//! shared by all policies.

use interlock_sync::model::n_choices;
use shuttle::scheduler::{Schedule, Scheduler, Task, TaskId};

use super::pick_request::PickRequest;
use super::record::{Record, Shared, Stop};
use crate::{session, unexplored};

/// The parameters of the next execution.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Next {
    /// The seed for the random numbers that the tested code requests other than through `choose`.
    pub(crate) seed: u64,
    /// `true` if the search is split across machines and another shard is responsible for this
    /// execution.
    pub(crate) is_foreign: bool,
}

/// A search strategy, which decides the next execution and the task that runs at each step.
pub(crate) trait Policy {
    /// Prepares the next execution. Returns `None` when the search is finished.
    fn next_execution(&mut self, record: &mut Record) -> Option<Next>;

    /// Picks the next task to run. Returns `None` to abandon this execution.
    fn pick(&mut self, ask: &PickRequest<'_>, record: &mut Record) -> Option<u32>;

    /// Chooses a value below `n`, which is at least 2.
    fn choose(&mut self, n: u32, record: &mut Record) -> u32;

    /// Returns the current limit on preemptions or delays, for progress reports.
    fn bound(&self) -> Option<u32> {
        None
    }
}

/// A shuttle scheduler that delegates to a policy. The policy and the record are shared, so that
/// the caller can read them after the search.
pub(crate) struct PolicyScheduler<P> {
    pub(crate) policy: Shared<P>,
    pub(crate) record: Shared<Record>,
}

impl<P: Policy> Scheduler for PolicyScheduler<P> {
    fn new_execution(&mut self) -> Option<Schedule> {
        let (mut policy, mut record) = (self.policy.borrow_mut(), self.record.borrow_mut());
        if record.stop.is_some() {
            return None;
        }
        session::start_execution();
        let next = policy.next_execution(&mut record)?;
        if !record.begin(next) {
            return None;
        }
        if record.is_progress_due() {
            session::progress(policy.bound(), record.own);
        }
        unexplored::restart();
        Some(Schedule::new(0))
    }

    fn next_task(
        &mut self,
        tasks: &[&Task],
        current: Option<TaskId>,
        yields: bool,
    ) -> Option<TaskId> {
        let (mut policy, mut record) = (self.policy.borrow_mut(), self.record.borrow_mut());
        if !record.step() {
            return None;
        }
        // The single execution of a replay may take long, so report progress during it.
        if record.switches.is_some() && record.is_progress_due() {
            session::progress(None, record.own);
        }

        #[cfg(feature = "model-overlay")]
        super::watch::switches(current);
        #[cfg(feature = "model-overlay")]
        let others = without_the_clock(tasks);
        #[cfg(feature = "model-overlay")]
        {
            record.ever_held_time_back |= others.is_some();
        }
        #[cfg(feature = "model-overlay")]
        let tasks = others.as_deref().unwrap_or(tasks);
        let whole = PickRequest {
            tasks,
            current,
            yields,
        };
        let ask = if unexplored::is_on() {
            whole.restrict_to_default()
        } else {
            whole
        };

        let picked = policy.pick(&ask, &mut record)?;
        if record.stop.is_some() {
            return None;
        }
        let Some(task) = tasks
            .iter()
            .find(|task| super::pick_request::number(task.id()) == picked)
        else {
            record.stop = Some(Stop::Diverged(format!(
                "task {picked} was to run at step {}, and cannot",
                record.steps
            )));
            return None;
        };

        record.picked(&ask, picked);
        #[cfg(feature = "model-overlay")]
        super::watch::task_picked(task.id(), tasks);
        Some(task.id())
    }

    fn next_u64(&mut self) -> u64 {
        let mut record = self.record.borrow_mut();
        match n_choices() {
            None => record.draw(),
            Some(n) => {
                let n = u32::try_from(n).unwrap_or(u32::MAX);
                let chosen = self.policy.borrow_mut().choose(n, &mut record);
                record.chose(n, chosen);
                u64::from(chosen)
            }
        }
    }
}

/// Removes the task that fires timers from `tasks` if another task is runnable, and otherwise
/// returns `None`. The timer task cannot hold back by itself, because it cannot see waits on
/// primitives outside `interlock-sync` ([`interlock_sync::model::TimeMode::WhenAlone`]).
#[cfg(feature = "model-overlay")]
fn without_the_clock<'a>(tasks: &[&'a Task]) -> Option<Vec<&'a Task>> {
    let is_clock = |task: &&Task| {
        task.name()
            .is_some_and(|name| name == interlock_sync::model::CLOCK)
    };
    let others: Vec<&Task> = tasks
        .iter()
        .filter(|task| !is_clock(task))
        .copied()
        .collect();
    (others.len() < tasks.len() && others.iter().any(|task| task.runnable())).then_some(others)
}
