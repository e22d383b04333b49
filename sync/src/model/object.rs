//! The model checker's state for each lock, channel or other primitive: a scheduling point, and the
//! primitive's index in the recorded events.

use std::panic::Location;
use std::sync::Arc;

use super::platform::{self, Gate};
use super::recorder::{self, Kind, Place};

/// The checker's and recorder's state for one primitive, stored next to the real primitive.
pub(crate) struct Object {
    gate: Gate,
    made: Place,
    /// The index of the object in the recording, if this execution is recorded.
    index: Option<usize>,
}

impl Object {
    fn of(kind: &'static str, gate: Gate, made: Place) -> Self {
        Self {
            gate,
            made,
            index: recorder::object(kind, made),
        }
    }

    /// Creates the state of a primitive that is constructed at the caller's source location.
    #[track_caller]
    pub(crate) fn new(kind: &'static str) -> Self {
        Self::of(kind, Gate::new(), Location::caller())
    }

    /// Creates the state of a blocking lock, whose waiters are parked by a `Monitor`, or of an
    /// atomic. Under loom, both have a scheduling point of their own.
    pub(crate) fn of_monitor(kind: &'static str, made: Place) -> Self {
        Self::of(kind, Gate::of_monitor(), made)
    }

    pub(crate) fn made(kind: &'static str, place: Place) -> Arc<Self> {
        Arc::new(Self::of(kind, Gate::new(), place))
    }

    #[track_caller]
    pub(crate) fn shared(kind: &'static str) -> Arc<Self> {
        Arc::new(Self::new(kind))
    }

    /// Takes a scheduling step before an operation on the primitive.
    pub(crate) fn step(&self) {
        self.gate.step();
    }

    /// Signals that the task which this object represents has finished.
    pub(crate) fn has_ended(&self) {
        platform::ends(&self.gate);
    }

    /// Reports an event on this object to the recorder.
    pub(crate) fn record(&self, kind: Kind, operation: &'static str, place: Place) {
        if let Some(index) = self.index
            && let Some(task) = platform::recorded_task()
        {
            recorder::event(task, kind, operation, index, place);
        }
    }

    /// Lets the checker switch tasks, then records an operation that never waits.
    #[track_caller]
    pub(crate) fn step_and_record(&self, operation: &'static str) {
        self.step();
        self.record(Kind::Does, operation, Location::caller());
    }

    /// Lets the checker switch tasks, then records that a handle of the primitive is dropped. A
    /// drop has no caller location, so the event uses the location where the primitive was created.
    pub(crate) fn ends(&self, operation: &'static str) {
        self.step();
        self.record(Kind::Does, operation, self.made);
    }
}
