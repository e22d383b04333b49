//! Records the operations and waits of an execution's tasks, with their source locations. Recording
//! is off during a search. A replay turns it on and reads the record afterwards, even if the
//! execution ended in a panic or a deadlock.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::Location;

pub use super::source_location::SourceLocation;
use super::source_location::{self, source_location};

/// A caller's location in the source code.
pub type Place = &'static Location<'static>;

/// The kind of an event between a task and an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The task acquired the object without waiting.
    Takes,
    /// The task cannot proceed and starts waiting for the object.
    Waits,
    /// The task acquired the object after waiting.
    Got,
    /// The task's wait ended and it continues without holding anything, for example after receiving
    /// a value.
    GoesOn,
    /// The task stopped waiting because the future was dropped.
    Leaves,
    /// The task released the object.
    Frees,
    /// The operation completed without waiting, for example sending a value or cancelling a
    /// cancellation token.
    Does,
    /// The clock fired a timer.
    Fires,
}

/// A synchronisation primitive that was created during the execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Object {
    /// The type of the primitive, such as `Mutex`, `mpsc` or `timer`.
    pub kind: &'static str,
    /// The object's number among those of its kind, from 1, in creation order.
    pub number: usize,
    /// The source location where the object was created.
    pub made: SourceLocation,
}

/// One recorded event of a task on an object.
#[derive(Clone, Copy, Debug)]
pub struct Event {
    /// Index into [`Record::tasks`].
    pub task: usize,
    /// The kind of the event.
    pub kind: Kind,
    /// The operation: `lock`, `read`, `send` ..
    pub operation: &'static str,
    /// Index into [`Record::objects`].
    pub object: usize,
    /// The source location of the call.
    pub place: SourceLocation,
    /// `true` if the event happened during the test's set-up or clean-up, where the checker runs
    /// tasks in one fixed order.
    pub is_quiet: bool,
}

/// The record of one execution.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// Names of the tasks.
    pub tasks: Vec<String>,
    /// The objects, in creation order.
    pub objects: Vec<Object>,
    /// The events, in execution order.
    pub events: Vec<Event>,
    /// `true` if two keys of a concurrent map shared a shard.
    pub keys_together: bool,
}

/// A task that holds an object, with the location of the acquisition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Index into [`Record::tasks`].
    pub task: usize,
    /// The operation that acquired the object.
    pub operation: &'static str,
    /// The source location of the acquisition.
    pub place: SourceLocation,
}

/// A row of the table of events in a failure report.
#[derive(Clone, Debug)]
pub struct Step {
    /// The event that the row shows.
    pub event: Event,
    /// `true` if the task is still waiting for this object when the execution ends.
    pub is_stuck: bool,
    /// For a wait, the tasks that hold the object at that moment. Other waiters are not listed.
    pub held_by: Vec<Holder>,
}

struct Recording {
    record: Record,
    /// Maps the checker's task ids to indices in the record.
    tasks: BTreeMap<u64, usize>,
    /// The number of objects created so far, by kind.
    n_made: BTreeMap<&'static str, usize>,
}

thread_local! {
    static RECORDING: RefCell<Option<Recording>> = const { RefCell::new(None) };
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
}

/// Starts recording and discards any earlier record. Call this before the execution that is
/// replayed.
pub fn start() {
    source_location::restart();
    RECORDING.set(Some(Recording {
        record: Record::default(),
        tasks: BTreeMap::new(),
        n_made: BTreeMap::new(),
    }));
}

/// Sets the flag `is_quiet` of the following events. Pass `true` while the checker runs tasks in
/// one fixed order instead of exploring schedules.
pub fn set_quiet(is_quiet: bool) {
    IS_QUIET.set(is_quiet);
}

/// Stops recording and returns the record since [`start`], or `None` if recording was not started.
pub fn take() -> Option<Record> {
    RECORDING.take().map(|recording| recording.record)
}

/// Returns `true` if this thread is recording.
pub fn is_on() -> bool {
    RECORDING.with_borrow(Option::is_some)
}

/// Formats a source location as `file name:line`.
pub(crate) fn short(place: Place) -> String {
    let source_location = if is_on() {
        source_location(place)
    } else {
        SourceLocation::of(place)
    };
    format!(
        "{}:{}",
        source_location
            .file()
            .rsplit('/')
            .next()
            .unwrap_or_default(),
        source_location.line()
    )
}

/// Registers a new object and returns its index, or `None` if this thread is not recording.
pub(crate) fn object(kind: &'static str, made: Place) -> Option<usize> {
    if !is_on() {
        return None;
    }
    let made = source_location(made);
    RECORDING.with_borrow_mut(|recording| {
        let Recording { record, n_made, .. } = recording.as_mut()?;
        let number = n_made.entry(kind).or_default();
        *number += 1;
        record.objects.push(Object {
            kind,
            number: *number,
            made,
        });
        Some(record.objects.len() - 1)
    })
}

/// Sets the name of a task, unless it already has one.
pub(crate) fn name(task: u64, name: impl FnOnce() -> String) {
    if !is_on() {
        return;
    }
    let name = name();
    RECORDING.with_borrow_mut(|recording| {
        if let Some(recording) = recording {
            recording.index(task, || name);
        }
    });
}

/// Replaces the name of a task.
pub(crate) fn rename(task: u64, name: &str) {
    RECORDING.with_borrow_mut(|recording| {
        if let Some(recording) = recording {
            let index = recording.index(task, String::new);
            recording.record.tasks[index] = name.to_owned();
        }
    });
}

/// Records that two keys of a map share a shard.
pub(crate) fn keys_are_together() {
    RECORDING.with_borrow_mut(|recording| {
        if let Some(recording) = recording {
            recording.record.keys_together = true;
        }
    });
}

/// Records an event.
pub(crate) fn event(task: u64, kind: Kind, operation: &'static str, object: usize, place: Place) {
    if !is_on() {
        return;
    }
    let (place, is_quiet) = (source_location(place), IS_QUIET.get());
    RECORDING.with_borrow_mut(|recording| {
        let Some(recording) = recording else { return };
        let task = recording.index(task, || {
            if task == 0 {
                "main".to_owned()
            } else {
                format!("task {task}")
            }
        });
        recording.record.events.push(Event {
            task,
            kind,
            operation,
            object,
            place,
            is_quiet,
        });
    });
}

impl Recording {
    fn index(&mut self, task: u64, name: impl FnOnce() -> String) -> usize {
        let tasks = &mut self.record.tasks;
        *self.tasks.entry(task).or_insert_with(|| {
            tasks.push(name());
            tasks.len() - 1
        })
    }
}

impl Record {
    /// Returns one row per event. The row of a wait also lists the tasks that hold the awaited
    /// object, and says whether the wait ever ends.
    pub fn steps(&self) -> Vec<Step> {
        let mut held: Vec<(usize, Holder)> = Vec::new();
        let is_answered = self.waits_ended();

        let step = |(event, is_answered): (&Event, bool)| {
            let holder = Holder {
                task: event.task,
                operation: event.operation,
                place: event.place,
            };
            match event.kind {
                Kind::Takes | Kind::Got => held.push((event.object, holder)),
                Kind::Frees => remove_holder(&mut held, event),
                Kind::Waits | Kind::GoesOn | Kind::Leaves | Kind::Does | Kind::Fires => {}
            }
            let is_waiting = event.kind == Kind::Waits;
            let holders = held
                .iter()
                .filter(|(object, _)| is_waiting && *object == event.object);
            let held_by = holders.map(|(_, holder)| *holder).collect();
            Step {
                event: *event,
                is_stuck: is_waiting && !is_answered,
                held_by,
            }
        };

        self.events.iter().zip(is_answered).map(step).collect()
    }

    /// Returns the waits that are still pending when the execution ends. `held_by` lists the
    /// holders at the end.
    pub fn blocked(&self) -> Vec<Step> {
        let mut held: Vec<(usize, Holder)> = Vec::new();
        for event in &self.events {
            let holder = Holder {
                task: event.task,
                operation: event.operation,
                place: event.place,
            };
            match event.kind {
                Kind::Takes | Kind::Got => held.push((event.object, holder)),
                Kind::Frees => remove_holder(&mut held, event),
                Kind::Waits | Kind::GoesOn | Kind::Leaves | Kind::Does | Kind::Fires => {}
            }
        }

        let mut blocked: Vec<Step> = self
            .steps()
            .into_iter()
            .filter(|step| step.is_stuck)
            .collect();
        for step in &mut blocked {
            let holders = held
                .iter()
                .filter(|(object, _)| *object == step.event.object);
            step.held_by = holders.map(|(_, holder)| *holder).collect();
        }
        blocked
    }

    /// Returns one flag per event. For a wait, the flag is `true` if a later event of the same task
    /// ends the wait. The flags of other events have no meaning.
    fn waits_ended(&self) -> Vec<bool> {
        let mut later = BTreeSet::new();
        let mut answered = vec![false; self.events.len()];
        for (event, answered) in self.events.iter().zip(&mut answered).rev() {
            let key = (event.task, event.object, event.operation);
            *answered = later.contains(&key);
            if event.kind != Kind::Frees {
                later.insert(key);
            }
        }
        answered
    }
}

/// Removes the holder that a release event refers to. A guard may be dropped by a different task
/// than the one that acquired it.
fn remove_holder(held: &mut Vec<(usize, Holder)>, event: &Event) {
    let fits = |(object, holder): &(usize, Holder)| {
        *object == event.object && holder.operation == event.operation
    };
    let by_the_task = held
        .iter()
        .rposition(|entry| fits(entry) && entry.1.task == event.task);
    if let Some(idx) = by_the_task.or_else(|| held.iter().rposition(fits)) {
        held.remove(idx);
    }
}

/// The former name of [`SourceLocation`].
#[deprecated(note = "renamed to `SourceLocation`")]
pub type Spot = SourceLocation;
