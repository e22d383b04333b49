//! Builds a failure's table of steps from the tasks' stack traces and shuttle's semaphore trace.
//! This is for code that does not use the event recorder of `interlock-sync`.

use std::collections::{BTreeMap, BTreeSet};

use crate::explore::stack::Call;
use crate::explore::trace::{Event, SchedulerTrace};
use crate::outcome::{Failure, FailureKind};
use crate::step::{Step, StepKind};

/// A task's run between two scheduling decisions. It begins with the call that the task was about
/// to make.
#[derive(Clone, Debug)]
pub(crate) struct TimeSlice {
    pub(crate) task: u32,
    pub(crate) call: Option<Call>,
}

/// A task's acquisition of an object that has not been released yet.
struct Hold {
    object: usize,
    task: u32,
    place: Option<(String, u32)>,
}

/// A step table under construction.
struct Table<'a> {
    names: &'a BTreeMap<u32, String>,
    steps: Vec<Step>,
    /// Objects, numbered in the order in which they were first used.
    objects: BTreeMap<usize, usize>,
    holds: Vec<Hold>,
    /// The objects that one task acquired and another task released. The table shows no holders for
    /// these objects.
    passed_on: BTreeSet<usize>,
    /// Each task's pending wait: the index of its step, and the object if there is one.
    waits: BTreeMap<u32, (usize, Option<usize>)>,
    ended: BTreeSet<u32>,
}

/// Returns the function name of a `Type::function` operation.
fn verb(operation: &str) -> &str {
    operation.rsplit("::").next().unwrap_or_default()
}

/// Parses the task from shuttle's self-deadlock message: `deadlock! task NAME(NUMBER) tried to ..`.
fn self_deadlocked_task(failure: &str) -> Option<u32> {
    let (task, _) = failure
        .strip_prefix("deadlock! task ")?
        .split_once(") tried to ")?;
    task.rsplit('(').next()?.parse().ok()
}

/// Returns the steps of a failed execution. `positions` holds the call that each task was about to
/// make when the execution ended.
pub(crate) fn steps(
    time_slices: &[TimeSlice],
    positions: &[Option<Call>],
    names: &BTreeMap<u32, String>,
    trace: &SchedulerTrace,
    failure: &Failure,
) -> Vec<Step> {
    let mut table = Table {
        names,
        steps: Vec::new(),
        objects: BTreeMap::new(),
        holds: Vec::new(),
        passed_on: BTreeSet::new(),
        waits: BTreeMap::new(),
        ended: BTreeSet::new(),
    };

    let nothing = Vec::new();
    for (at, slice) in time_slices.iter().enumerate() {
        table.add(slice, trace.time_slices.get(at).unwrap_or(&nothing));
    }

    if failure.kind == FailureKind::Deadlock {
        // The self-deadlocked task did not finish; it was torn down.
        let blamed = self_deadlocked_task(&failure.message);
        table.ended.retain(|task| Some(*task) != blamed);
        table.end(positions, blamed);
    }
    table.steps
}

impl Table<'_> {
    /// Adds a row for each event of a time slice. If there are no events, adds a row for the call
    /// with which the slice began.
    fn add(&mut self, slice: &TimeSlice, events: &[(u32, Event)]) {
        let before = self.steps.len();
        for (task, event) in events {
            self.event(*task, *event, slice.call.as_ref());
        }
        let Some(call) = &slice.call else { return };
        let is_new = !self.is_repeated(slice.task, call);
        if self.steps.len() == before && is_new {
            self.step(
                slice.task,
                StepKind::of_call(verb(&call.operation)),
                Some(call),
            );
        }
    }

    /// Returns `true` if the task's last row already describes `call`. That happens when one call
    /// has several scheduling points.
    fn is_repeated(&self, task: u32, call: &Call) -> bool {
        let name = self.name(task);
        let last = self.steps.iter().rev().find(|step| step.task == name);
        last.is_some_and(|step| {
            step.place == call.place()
                && (step.kind == StepKind::Release || step.operation == verb(&call.operation))
        })
    }

    fn event(&mut self, task: u32, event: Event, call: Option<&Call>) {
        match event {
            Event::Takes(object) | Event::Tries(object, true) => {
                self.hold(object, task, call);
                self.used(task, StepKind::Acquire, object, call);
            }
            Event::Tries(object, false) => self.used(task, StepKind::FailedTry, object, call),
            Event::Waits(object) => {
                self.waits.insert(task, (self.steps.len(), Some(object)));
                self.used(task, StepKind::Wait, object, call);
                let holders = self.holders(object);
                self.steps
                    .last_mut()
                    .into_iter()
                    .for_each(|step| step.held_by = holders.clone());
            }
            Event::Got(object, waiter) => self.got(object, waiter),
            Event::Frees(object) => {
                self.free(object, task);
                self.used(task, StepKind::Release, object, call);
            }
            Event::Spawns(new) if new != task => {
                let name = self.name(new);
                let step = self.step(task, StepKind::Spawn, call);
                step.operation.clear();
                step.object_name = name;
            }
            Event::Spawns(_) => {}
            Event::Ends => {
                self.ended.insert(task);
            }
        }
    }

    /// Adds the step in which a waiting task acquires its object, during another task's time slice.
    fn got(&mut self, object: usize, waiter: u32) {
        let waited = self
            .waits
            .remove(&waiter)
            .map(|(step, _)| self.steps[step].clone())
            .unwrap_or_default();
        self.holds.push(Hold {
            object,
            task: waiter,
            place: waited.place.clone(),
        });
        self.steps.push(Step {
            task: self.name(waiter),
            kind: StepKind::AcquireAfterWait,
            held_by: None,
            ..waited
        });
    }

    fn hold(&mut self, object: usize, task: u32, call: Option<&Call>) {
        self.holds.push(Hold {
            object,
            task,
            place: call.and_then(Call::place),
        });
    }

    fn free(&mut self, object: usize, task: u32) {
        match self
            .holds
            .iter()
            .rposition(|hold| hold.object == object && hold.task == task)
        {
            Some(at) => drop(self.holds.remove(at)),
            None => drop(self.passed_on.insert(object)),
        }
    }

    /// Adds a step on an object, labelled with the operation and the object's number.
    fn used(&mut self, task: u32, kind: StepKind, object: usize, call: Option<&Call>) {
        let next = self.objects.len() + 1;
        let number = *self.objects.entry(object).or_insert(next);
        let step = self.step(task, kind, call);
        step.object_name = format!("#{number}");
        step.object_id = Some(number);
        // For a release, the operation is just the guard's drop, so it is omitted.
        if kind == StepKind::Release {
            step.operation.clear();
        }
    }

    /// Adds a step for a call, and returns it.
    fn step(&mut self, task: u32, kind: StepKind, call: Option<&Call>) -> &mut Step {
        let idx = self.steps.len();
        self.steps.push(Step {
            task: self.name(task),
            place: call.and_then(Call::place),
            kind,
            operation: call.map_or("", |call| verb(&call.operation)).to_owned(),
            ..Step::default()
        });
        &mut self.steps[idx]
    }

    /// Adds a `STUCK` step for each unfinished task of a deadlock.
    fn end(&mut self, positions: &[Option<Call>], blamed: Option<u32>) {
        for task in (0..)
            .take(positions.len())
            .filter(|task| !self.ended.contains(task))
            .collect::<Vec<u32>>()
        {
            match self.waits.get(&task).copied() {
                Some((step, object)) => {
                    let stuck = Step {
                        held_by: object.and_then(|object| self.holders(object)),
                        ..self.steps[step].clone()
                    };
                    self.steps.push(Step {
                        kind: StepKind::Stuck,
                        ..stuck
                    });
                }
                None => {
                    // Waits on anything other than a semaphore are not traced, so only the task's
                    // last position is known.
                    let kind = if blamed == Some(task) {
                        StepKind::Stuck
                    } else {
                        StepKind::Unfinished
                    };
                    self.step(task, kind, positions[task as usize].as_ref());
                }
            }
        }
    }

    /// Formats the holders of an object, with the location of each acquisition.
    fn holders(&self, object: usize) -> Option<String> {
        if self.passed_on.contains(&object) {
            return None;
        }
        let of = |hold: &Hold| {
            let place = hold
                .place
                .as_ref()
                .map(|(file, line)| format!(", since {file}:{line}"))
                .unwrap_or_default();
            format!("{}{place}", self.name(hold.task))
        };
        let holders: Vec<String> = self
            .holds
            .iter()
            .filter(|hold| hold.object == object)
            .map(of)
            .collect();
        (!holders.is_empty()).then(|| holders.join("; "))
    }

    fn name(&self, task: u32) -> String {
        let given = self.names.get(&task).cloned();
        given.unwrap_or_else(|| {
            if task == 0 {
                "main".to_owned()
            } else {
                format!("task {task}")
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_blamed_is_read() {
        assert_eq!(
            self_deadlocked_task(
                "deadlock! task other(1)(12) tried to acquire a RwLock it already holds"
            ),
            Some(12)
        );
        assert_eq!(
            self_deadlocked_task("deadlock! blocked tasks: [main-thread (task main-thread(0))]"),
            None
        );
    }
}
