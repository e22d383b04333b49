//! `Notify` under a model checker: tokio's own, with a scheduling step before each operation.

use std::panic::Location;

use super::object::Object;
use super::operation::{Completion, Operation};

/// A modelled `tokio::sync::Notify`.
pub struct Notify {
    object: Object,
    inner: tokio::sync::Notify,
}

impl Default for Notify {
    #[track_caller]
    fn default() -> Self {
        Self {
            object: Object::new("Notify"),
            inner: tokio::sync::Notify::new(),
        }
    }
}

impl Notify {
    /// Creates a `Notify` with no stored permit.
    #[track_caller]
    pub fn new() -> Self {
        Self::default()
    }

    /// Wakes the task that has waited longest, or stores a permit if there is no waiter.
    #[track_caller]
    pub fn notify_one(&self) {
        self.object.step_and_record("notify_one");
        self.inner.notify_one();
    }

    /// Wakes all waiters without storing a permit.
    #[track_caller]
    pub fn notify_waiters(&self) {
        self.object.step_and_record("notify_waiters");
        self.inner.notify_waiters();
    }

    /// Waits for a notification. The future sees every `notify_waiters` call made after its
    /// creation, so the checker may switch tasks before the creation. The first poll adds no second
    /// scheduling point if nothing has happened since.
    #[track_caller]
    pub fn notified(&self) -> impl Future<Output = ()> {
        self.object.step();
        Operation::begun(
            &self.object,
            "notified",
            Location::caller(),
            Completion::HoldsNothing,
            self.inner.notified(),
        )
    }
}
