//! One-shot channels under a model checker: tokio's own, with a scheduling step before each
//! operation.

use std::panic::Location;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use super::object::Object;
use super::operation::{Completion, Operation};
use super::recorder::{Kind, Place};

use tokio::sync::oneshot as real;
pub use tokio::sync::oneshot::error;

/// The sending half of a one-shot channel.
pub struct Sender<T> {
    object: Arc<Object>,
    /// The real sender, or `None` after sending.
    inner: Option<real::Sender<T>>,
}

/// The receiving half of a one-shot channel: a future of the value.
pub struct Receiver<T> {
    object: Arc<Object>,
    inner: real::Receiver<T>,
    made: Place,
    is_waiting: bool,
}

/// Creates a channel for a single value.
#[track_caller]
pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = real::channel();
    let object = Object::shared("oneshot");
    let receiver = Receiver {
        object: object.clone(),
        inner: receiver,
        made: Location::caller(),
        is_waiting: false,
    };
    (
        Sender {
            object,
            inner: Some(sender),
        },
        receiver,
    )
}

impl<T> Sender<T> {
    /// Sends the value.
    ///
    /// # Errors
    /// The receiver is closed or dropped. The error is the value.
    #[track_caller]
    pub fn send(mut self, value: T) -> Result<(), T> {
        self.object.step_and_record("send");
        self.inner
            .take()
            .map_or(Ok(()), |sender| sender.send(value))
    }

    /// Returns `true` if the receiver is closed or dropped.
    pub fn is_closed(&self) -> bool {
        self.object.step();
        self.inner.as_ref().is_none_or(real::Sender::is_closed)
    }

    /// Waits until the receiver is closed or dropped.
    #[track_caller]
    pub fn closed(&mut self) -> impl Future<Output = ()> {
        let inner = &mut self.inner;
        let closed = async move {
            if let Some(sender) = inner {
                sender.closed().await;
            }
        };
        Operation::new(
            &*self.object,
            "closed",
            Location::caller(),
            Completion::HoldsNothing,
            closed,
        )
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.inner.is_some() {
            self.object.ends("drop the sender");
        }
    }
}

impl<T> Receiver<T> {
    /// Returns the value if it has been sent, without waiting.
    ///
    /// # Errors
    /// The value has not been sent yet, or never will be.
    #[track_caller]
    pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {
        self.object.step_and_record("try_recv");
        self.inner.try_recv()
    }

    /// Closes the channel, so that a later send fails.
    #[track_caller]
    pub fn close(&mut self) {
        self.object.step_and_record("close");
        self.inner.close();
    }
}

impl<T> Future for Receiver<T> {
    type Output = Result<T, error::RecvError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.object.step();
        let polled = Pin::new(&mut self.inner).poll(context);
        let kind = match (&polled, self.is_waiting) {
            (Poll::Pending, true) => return polled,
            (Poll::Pending, false) => Kind::Waits,
            (Poll::Ready(_), true) => Kind::GoesOn,
            (Poll::Ready(_), false) => Kind::Does,
        };
        self.is_waiting = polled.is_pending();
        self.object.record(kind, "recv", self.made);
        polled
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.object.record(Kind::Leaves, "recv", self.made);
        }
        self.object.ends("drop the receiver");
    }
}
