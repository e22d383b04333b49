//! Reads semaphore events from the JSON trace that shuttle writes (an "annotated schedule", format
//! version 0; see `annotations` in shuttle-engine 0.1.7).

use std::io::{Error, ErrorKind};
use std::path::Path;

use serde_json::Value;

/// An event on a semaphore or a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The task acquired permits without waiting.
    Takes(usize),
    /// The task started waiting for permits.
    Waits(usize),
    /// A waiting task received its permits.
    Got(usize, u32),
    /// The task tried to acquire permits; the flag is `true` on success.
    Tries(usize, bool),
    /// The task released permits.
    Frees(usize),
    /// The task spawned another task.
    Spawns(u32),
    /// The task finished.
    Ends,
}

/// Shuttle's trace of one execution.
#[derive(Clone, Debug, Default)]
pub(crate) struct SchedulerTrace {
    /// The events of each time slice (a task's run between two scheduling decisions), each with the
    /// task that it is attributed to.
    pub(crate) time_slices: Vec<Vec<(u32, Event)>>,
}

/// Reads the file that shuttle wrote.
pub(crate) fn read(path: &Path) -> std::io::Result<SchedulerTrace> {
    let value: Value = serde_json::from_slice(&std::fs::read(path)?)?;
    if value["version"] != 0 {
        return Err(Error::new(
            ErrorKind::InvalidData,
            "an unknown version of annotated schedules",
        ));
    }
    Ok(trace(&value))
}

fn trace(value: &Value) -> SchedulerTrace {
    let mut trace = SchedulerTrace::default();
    // The task that runs in the current time slice. It is `None` from that task's next scheduling
    // point until another task is picked, because events in between come from tearing down the
    // remaining tasks.
    let mut whose = None;
    for event in value["events"].as_array().into_iter().flatten() {
        // The first event of a time slice lists the tasks that could have been picked.
        if event[4].is_array() {
            trace.time_slices.push(Vec::new());
            whose = index(&event[0]);
        }
        let task = index(&event[0]).filter(|task| whose == Some(*task));
        if let (Some(stretch), Some(task), Some(event)) =
            (trace.time_slices.last_mut(), task, known(&event[2]))
        {
            stretch.push((task, event));
        }
        if event[2] == "Tick" {
            whose = None;
        }
    }
    trace
}

fn known(value: &Value) -> Option<Event> {
    if value == "TaskTerminated" {
        return Some(Event::Ends);
    }
    let (kind, of) = value.as_object()?.iter().next()?;
    let object = || usize::try_from(of.as_u64().or_else(|| of[0].as_u64())?).ok();
    match kind.as_str() {
        "SemaphoreAcquireFast" => Some(Event::Takes(object()?)),
        "SemaphoreAcquireBlocked" => Some(Event::Waits(object()?)),
        "SemaphoreAcquireUnblocked" => Some(Event::Got(object()?, index(&of[1])?)),
        "SemaphoreTryAcquire" => Some(Event::Tries(object()?, of[2].as_bool()?)),
        "SemaphoreRelease" => Some(Event::Frees(object()?)),
        "TaskCreated" => Some(Event::Spawns(index(&of[0])?)),
        _ => None,
    }
}

fn index(value: &Value) -> Option<u32> {
    u32::try_from(value.as_u64()?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn events_belong_to_the_stretch_that_they_are_told_in() {
        let value = json!({
            "version": 0,
            "events": [
                [0, null, {"TaskCreated": [0, false]}, null, null],
                [0, null, {"SemaphoreAcquireFast": [3, 1]}, null, [0]],
                [0, null, {"SemaphoreRelease": [3, 1]}, null, null],
                [0, null, "Tick", null, null],
                [1, null, {"SemaphoreTryAcquire": [3, 1, false]}, null, [0, 1]],
                [1, null, "TaskTerminated", null, null],
                // No task is picked after this scheduling point, so the task is torn down.
                [0, null, "Tick", null, [0]],
                [0, null, "TaskTerminated", null, null],
                [0, null, {"SemaphoreRelease": [3, 1]}, null, null],
            ],
        });
        let trace = trace(&value);
        assert_eq!(
            trace.time_slices,
            [
                vec![(0, Event::Takes(3)), (0, Event::Frees(3))],
                vec![(1, Event::Tries(3, false)), (1, Event::Ends)],
                vec![],
            ]
        );
    }
}
