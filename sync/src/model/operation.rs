//! A wrapper for the futures of tokio's primitives that lets the model checker switch tasks before
//! each poll.

use std::ops::Deref;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::object::Object;
use super::platform;
use super::recorder::{Kind, Place};

/// A future that wraps the future of a tokio primitive. The checker may switch tasks before each
/// poll that can make progress.
pub(crate) struct Operation<O: Deref<Target = Object>, F> {
    future: Pin<Box<F>>,
    object: O,
    name: &'static str,
    place: Place,
    /// The effect of completion: the task then holds a lock or permit, or holds nothing. This
    /// selects the event that is recorded.
    done: Completion,
    is_waiting: bool,
    is_step: bool,
    /// The position in the execution at which the future was created. Cleared by the first poll.
    begun: Option<platform::Mark>,
}

/// The effect of completing an operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Completion {
    /// The task holds a lock or permit until it releases it.
    Holds,
    /// The task holds nothing afterwards.
    HoldsNothing,
}

impl<O: Deref<Target = Object>, F: Future> Operation<O, F> {
    pub(crate) fn new(
        object: O,
        name: &'static str,
        place: Place,
        done: Completion,
        future: F,
    ) -> Self {
        Self {
            future: Box::pin(future),
            object,
            name,
            place,
            done,
            is_waiting: false,
            is_step: true,
            begun: None,
        }
    }

    /// Creates an operation whose polls are not scheduling points, because the caller has already
    /// added one.
    pub(crate) fn unstepped(object: O, name: &'static str, place: Place, future: F) -> Self {
        let mut operation = Self::new(object, name, place, Completion::HoldsNothing, future);
        operation.is_step = false;
        operation
    }

    /// Creates an operation right after a scheduling point. The first poll adds another scheduling
    /// point only if something has happened since.
    pub(crate) fn begun(
        object: O,
        name: &'static str,
        place: Place,
        done: Completion,
        future: F,
    ) -> Self {
        let mut operation = Self::new(object, name, place, done, future);
        operation.begun = Some(platform::mark());
        operation
    }
}

impl<O: Deref<Target = Object> + Unpin, F: Future> Future for Operation<O, F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if self.is_step
            && self
                .begun
                .take()
                .is_none_or(|begun| begun != platform::mark())
        {
            self.object.step();
        }
        let polled = self.future.as_mut().poll(context);
        let kind = match (&polled, self.done) {
            (Poll::Pending, _) if self.is_waiting => return polled,
            (Poll::Pending, _) => Kind::Waits,
            (Poll::Ready(_), _) if !self.is_step && !self.is_waiting => return polled,
            (Poll::Ready(_), Completion::HoldsNothing) if !self.is_waiting => Kind::Does,
            (Poll::Ready(_), Completion::HoldsNothing) => Kind::GoesOn,
            (Poll::Ready(_), Completion::Holds) if !self.is_waiting => Kind::Takes,
            (Poll::Ready(_), Completion::Holds) => Kind::Got,
        };
        self.is_waiting = polled.is_pending();
        self.object.record(kind, self.name, self.place);
        polled
    }
}

impl<O: Deref<Target = Object>, F> Drop for Operation<O, F> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.object.record(Kind::Leaves, self.name, self.place);
        }
    }
}
