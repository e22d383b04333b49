//! Multi-producer, single-consumer channels under a model checker: tokio's own, with a scheduling
//! step before each operation.

use std::panic::Location;
use std::sync::Arc;

use super::object::Object;
use super::operation::{Completion, Operation};
use super::recorder::Kind;

use tokio::sync::mpsc as real;
pub use tokio::sync::mpsc::error;

/// The sending half of a bounded channel. Sending waits for capacity.
pub struct Sender<T> {
    object: Arc<Object>,
    inner: real::Sender<T>,
}

/// The receiving half of a bounded channel.
pub struct Receiver<T> {
    object: Arc<Object>,
    inner: real::Receiver<T>,
}

/// The sending half of an unbounded channel. Sending never waits.
pub struct UnboundedSender<T> {
    object: Arc<Object>,
    inner: real::UnboundedSender<T>,
}

/// The receiving half of an unbounded channel.
pub struct UnboundedReceiver<T> {
    object: Arc<Object>,
    inner: real::UnboundedReceiver<T>,
}

/// Creates a bounded channel that buffers up to `capacity` values.
#[track_caller]
pub fn channel<T>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = real::channel(capacity);
    let object = Object::shared("mpsc");
    (
        Sender {
            object: object.clone(),
            inner: sender,
        },
        Receiver {
            object,
            inner: receiver,
        },
    )
}

/// Creates an unbounded channel.
#[track_caller]
pub fn unbounded_channel<T>() -> (UnboundedSender<T>, UnboundedReceiver<T>) {
    let (sender, receiver) = real::unbounded_channel();
    let object = Object::shared("mpsc");
    (
        UnboundedSender {
            object: object.clone(),
            inner: sender,
        },
        UnboundedReceiver {
            object,
            inner: receiver,
        },
    )
}

impl<T> Sender<T> {
    /// Sends a value, waiting for capacity.
    ///
    /// # Errors
    /// The channel is closed. The error contains the value.
    #[track_caller]
    pub fn send(&self, value: T) -> impl Future<Output = Result<(), error::SendError<T>>> {
        Operation::new(
            &*self.object,
            "send",
            Location::caller(),
            Completion::HoldsNothing,
            self.inner.send(value),
        )
    }

    /// Sends a value if there is capacity, without waiting.
    ///
    /// # Errors
    /// The channel is full or closed. The error contains the value.
    #[track_caller]
    pub fn try_send(&self, value: T) -> Result<(), error::TrySendError<T>> {
        self.object.step_and_record("try_send");
        self.inner.try_send(value)
    }
}

impl<T> UnboundedSender<T> {
    /// Sends a value.
    ///
    /// # Errors
    /// The channel is closed. The error contains the value.
    #[track_caller]
    pub fn send(&self, value: T) -> Result<(), error::SendError<T>> {
        self.object.step_and_record("send");
        self.inner.send(value)
    }
}

macro_rules! both_senders {
    ($sender:ident) => {
        impl<T> $sender<T> {
            /// Waits until the receiver is closed or dropped.
            #[track_caller]
            pub fn closed(&self) -> impl Future<Output = ()> {
                Operation::new(
                    &*self.object,
                    "closed",
                    Location::caller(),
                    Completion::HoldsNothing,
                    self.inner.closed(),
                )
            }

            /// Returns `true` if the receiver is closed or dropped.
            pub fn is_closed(&self) -> bool {
                self.object.step();
                self.inner.is_closed()
            }
        }

        impl<T> Clone for $sender<T> {
            fn clone(&self) -> Self {
                Self {
                    object: self.object.clone(),
                    inner: self.inner.clone(),
                }
            }
        }

        impl<T> Drop for $sender<T> {
            fn drop(&mut self) {
                // The receiver can only observe the drop of the last sender.
                if self.inner.strong_count() == 1 {
                    self.object.ends("drop the last sender");
                }
            }
        }
    };
}

macro_rules! both_receivers {
    ($receiver:ident) => {
        impl<T> $receiver<T> {
            /// Waits for the next value. Returns `None` once all senders are dropped.
            #[track_caller]
            pub fn recv(&mut self) -> impl Future<Output = Option<T>> {
                Operation::new(
                    &*self.object,
                    "recv",
                    Location::caller(),
                    Completion::HoldsNothing,
                    self.inner.recv(),
                )
            }

            /// Waits for values and appends at most `limit` of them to `values`. Returns their
            /// number, or 0 once all senders are dropped.
            #[track_caller]
            pub fn recv_many(
                &mut self,
                values: &mut Vec<T>,
                limit: usize,
            ) -> impl Future<Output = usize> {
                let received = self.inner.recv_many(values, limit);
                Operation::new(
                    &*self.object,
                    "recv",
                    Location::caller(),
                    Completion::HoldsNothing,
                    received,
                )
            }

            /// Returns the next value if one is queued, without waiting.
            ///
            /// # Errors
            /// The channel is empty or disconnected.
            #[track_caller]
            pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {
                self.object.step();
                self.object
                    .record(Kind::Does, "try_recv", Location::caller());
                self.inner.try_recv()
            }

            /// Closes the channel. Queued values can still be received, but further sends fail.
            #[track_caller]
            pub fn close(&mut self) {
                self.object.step_and_record("close");
                self.inner.close();
            }

            /// Returns the number of queued values.
            pub fn len(&self) -> usize {
                self.object.step();
                self.inner.len()
            }

            /// Returns `true` if no value is queued.
            pub fn is_empty(&self) -> bool {
                self.len() == 0
            }
        }

        impl<T> Drop for $receiver<T> {
            fn drop(&mut self) {
                self.object.ends("drop the receiver");
            }
        }
    };
}

both_senders!(Sender);
both_senders!(UnboundedSender);
both_receivers!(Receiver);
both_receivers!(UnboundedReceiver);
