//! Reconstructs the steps of an execution for code that does not use the event recorder of
//! `interlock-sync`. The steps come from the tasks' stack traces and from shuttle's trace of
//! semaphore events. All of shuttle's locks and channels are built on semaphores.
//!
//! A task reaches a scheduling point *before* each operation. A stack trace taken there therefore
//! locates the operation that the task performs when it next runs. Only replays are observed,
//! because one stack trace costs more than most executions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;

use shuttle::annotations;
use shuttle::scheduler::{Task, TaskId};

use super::pick_request::number;
use super::stack::{Call, caller};
use super::trace;
use crate::outcome::Failure;
use crate::step::Step;
use crate::table::Table;
use crate::watched::{TimeSlice, steps};

/// The environment variable that names shuttle's trace file. If it is unset, nothing is observed.
const TRACE_FILE_VAR: &str = "SHUTTLE_ANNOTATION_FILE";

thread_local! {
    static WATCH: RefCell<Option<Watch>> = const { RefCell::new(None) };
}

struct Watch {
    /// The index of the first time slice (a task's run between two scheduling decisions) for which
    /// stack traces are captured.
    from: usize,
    /// For each task, the call that it was about to make at its last scheduling point.
    positions: Vec<Option<Call>>,
    time_slices: Vec<TimeSlice>,
    /// The names of the tasks that have one.
    names: BTreeMap<u32, String>,
}

/// The number of steps at the end of an execution for which stack traces are captured. Earlier
/// steps rarely help to explain a failure.
const WATCHED_STEPS: u32 = 2_000;

/// Starts observing the next execution, which has `n_steps` steps. Returns `false` if observation
/// is not enabled.
pub(crate) fn start(n_steps: u32) -> bool {
    if std::env::var_os(TRACE_FILE_VAR).is_none() {
        return false;
    }
    annotations::start_annotations();
    let from = n_steps.saturating_sub(WATCHED_STEPS) as usize;
    WATCH.set(Some(Watch {
        from,
        positions: Vec::new(),
        time_slices: Vec::new(),
        names: BTreeMap::new(),
    }));
    true
}

/// Records where in the source the current task is, when it reaches a scheduling point.
pub(crate) fn switches(current: Option<TaskId>) {
    WATCH.with_borrow_mut(|watch| {
        if let (Some(watch), Some(task)) = (watch, current) {
            watch.record_position(number(task));
        }
    });
}

/// Records where in the source the current task is, when the execution fails. For a panic in a
/// task, that is the location of the failure.
pub(crate) fn fails() {
    // The state is already borrowed if the panic comes from this module.
    let _ = WATCH.try_with(|watch| {
        let Ok(mut watch) = watch.try_borrow_mut() else {
            return;
        };
        let Some(watch) = watch.as_mut() else { return };
        if let Some(last) = watch.time_slices.last() {
            watch.record_position(last.task);
        }
    });
}

impl Watch {
    /// Captures a stack trace and stores it as the source position of `task`, which must be the
    /// running task.
    fn record_position(&mut self, task: u32) {
        let at = task as usize;
        if self.positions.len() <= at {
            self.positions.resize(at + 1, None);
        }
        if self.time_slices.len() < self.from {
            return;
        }
        let Some(call) = caller() else { return };
        let tells_less = self.positions[at]
            .as_ref()
            .is_some_and(|before| call.is_outer_part_of(before));
        if !tells_less {
            self.positions[at] = Some(call);
        }
    }
}

/// Records that `task` was picked, which starts a new time slice.
pub(crate) fn task_picked(task: TaskId, tasks: &[&Task]) {
    WATCH.with_borrow_mut(|watch| {
        let Some(watch) = watch else { return };
        annotations::record_schedule(task, tasks);
        let name = tasks
            .iter()
            .find(|known| known.id() == task)
            .and_then(|known| known.name());
        let task = number(task);
        watch
            .names
            .extend(name.filter(|_| task > 0).map(|name| (task, name)));
        let call = watch.positions.get(task as usize).cloned().flatten();
        watch.time_slices.push(TimeSlice { task, call });
    });
}

/// Stops capturing stack traces. If the replay failed again, replaces the failure's steps with
/// steps built from the captured traces. The original steps show only timers, because an unmodified
/// crate reports no other events.
pub(crate) fn end(mut failure: Failure, has_failed: bool) -> Failure {
    let Some(watch) = WATCH.take() else {
        return failure;
    };
    annotations::stop_annotations();
    let path = PathBuf::from(std::env::var_os(TRACE_FILE_VAR).unwrap_or_default());
    let told = trace::read(&path);
    let _ = std::fs::remove_file(path);
    // Without the trace, the table would show only part of what happened. Keep the table of context
    // switches, which is complete.
    let Ok(told) = told else { return failure };
    let seen: Vec<Step> = steps(
        &watch.time_slices,
        &watch.positions,
        &watch.names,
        &told,
        &failure,
    );
    if has_failed && !seen.is_empty() {
        let table = Table::of_seen(seen);
        (failure.steps, failure.n_steps, failure.n_quiet) =
            (table.steps, table.n_steps, table.n_quiet);
    }
    failure
}
