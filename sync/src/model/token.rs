//! Cancellation tokens under a model checker: tokio's own, with a scheduling step before each
//! operation.

use std::panic::Location;
use std::sync::Arc;

use super::object::Object;
use super::operation::{Completion, Operation};

/// A modelled `tokio_util::sync::CancellationToken`.
#[derive(Clone)]
pub struct CancellationToken {
    object: Arc<Object>,
    inner: tokio_util::sync::CancellationToken,
}

impl Default for CancellationToken {
    #[track_caller]
    fn default() -> Self {
        Self {
            object: Object::shared("Token"),
            inner: tokio_util::sync::CancellationToken::new(),
        }
    }
}

impl CancellationToken {
    /// Creates a cancellation token that is not cancelled.
    #[track_caller]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a child that is cancelled along with `self`. Cancelling the child does not affect
    /// `self`.
    #[track_caller]
    pub fn child_token(&self) -> Self {
        self.object.step();
        Self {
            object: Object::shared("Token"),
            inner: self.inner.child_token(),
        }
    }

    /// Signals cancellation.
    #[track_caller]
    pub fn cancel(&self) {
        self.object.step_and_record("cancel");
        self.inner.cancel();
    }

    /// Returns `true` if cancellation has been signalled.
    pub fn is_cancelled(&self) -> bool {
        self.object.step();
        self.inner.is_cancelled()
    }

    /// Waits for cancellation.
    #[track_caller]
    pub fn cancelled(&self) -> impl Future<Output = ()> {
        Operation::new(
            &*self.object,
            "cancelled",
            Location::caller(),
            Completion::HoldsNothing,
            self.inner.cancelled(),
        )
    }

    /// Waits for cancellation. The returned future owns the cancellation token.
    #[track_caller]
    pub fn cancelled_owned(self) -> impl Future<Output = ()> {
        Operation::new(
            self.object,
            "cancelled",
            Location::caller(),
            Completion::HoldsNothing,
            self.inner.cancelled_owned(),
        )
    }

    /// Returns a guard that signals cancellation when it is dropped.
    pub fn drop_guard(self) -> DropGuard {
        DropGuard(Some(self))
    }
}

/// A guard that cancels its cancellation token on drop.
pub struct DropGuard(Option<CancellationToken>);

impl DropGuard {
    /// Returns the cancellation token without cancelling it.
    ///
    /// # Panics
    /// Never panics: the guard owns the cancellation token until it is disarmed or dropped.
    pub fn disarm(mut self) -> CancellationToken {
        self.0.take().expect("taken once")
    }
}

impl Drop for DropGuard {
    fn drop(&mut self) {
        if let Some(token) = &self.0 {
            token.cancel();
        }
    }
}
