//! A channel of the latest value, like `tokio::sync::watch`, except that waiters are woken in FIFO
//! order. Tokio's wake-up order comes from a random generator that cannot be seeded, so simulations
//! could not be replayed with it.

use std::ops::Deref;
use std::sync::Arc;

use tokio::sync::Notify;

use crate::lock::RwLockReadGuard;
use crate::place::{self, Lock, Place};

/// The error returned once all senders are dropped and no further value can arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Closed;

struct State<T> {
    value: T,
    version: u64,
    is_closed: bool,
}

struct Shared<T> {
    state: Lock<State<T>>,
    changed: Notify,
}

/// A guard shared by all senders. It closes the channel when the last sender is dropped.
struct Open<T>(Arc<Shared<T>>);

impl<T> Drop for Open<T> {
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    fn drop(&mut self) {
        place::write(&self.0.state).is_closed = true;
        self.0.changed.notify_waiters();
    }
}

/// The sending half, which changes the value.
pub struct Sender<T>(Arc<Open<T>>);

/// The receiving half, which reads the value and waits for changes.
pub struct Receiver<T> {
    shared: Arc<Shared<T>>,
    seen: u64,
}

/// A reference to the value. The value cannot change while the reference lives.
pub struct Ref<'a, T>(RwLockReadGuard<'a, State<T>>);

impl<T> Deref for Ref<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

/// Creates a channel with an initial value, which counts as seen.
#[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = Receiver {
        shared: sender.0.0.clone(),
        seen: 0,
    };
    (sender, receiver)
}

impl<T> Sender<T> {
    /// Creates a channel that has no receivers yet.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn new(value: T) -> Self {
        let state = State {
            value,
            version: 0,
            is_closed: false,
        };
        Self(Arc::new(Open(Arc::new(Shared {
            state: place::lock(state),
            changed: Notify::new(),
        }))))
    }

    /// Runs `modify` on the value and notifies the receivers if it returns `true`. Returns the
    /// result of `modify`.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let shared = &self.0.0;
        let is_modified = {
            let mut state = place::write(&shared.state);
            let is_modified = modify(&mut state.value);
            state.version += u64::from(is_modified);
            is_modified
        };
        if is_modified {
            shared.changed.notify_waiters();
        }
        is_modified
    }

    /// Modifies the value and notifies the receivers.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    /// Replaces the value and returns the previous one.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn send_replace(&self, mut value: T) -> T {
        self.send_modify(|current| std::mem::swap(current, &mut value));
        value
    }

    /// Returns a reference to the current value.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn borrow(&self) -> Ref<'_, T> {
        Ref(place::read(&self.0.0.state, place::here()))
    }

    /// Creates a receiver for which the current value counts as seen.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn subscribe(&self) -> Receiver<T> {
        let shared = self.0.0.clone();
        let seen = place::read(&shared.state, place::here()).version;
        Receiver { shared, seen }
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Receiver<T> {
    /// Returns a reference to the current value without marking it as seen.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn borrow(&self) -> Ref<'_, T> {
        Ref(place::read(&self.shared.state, place::here()))
    }

    /// Returns a reference to the current value and marks it as seen.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        let state = place::read(&self.shared.state, place::here());
        self.seen = state.version;
        Ref(state)
    }

    /// Waits for an unseen value and marks it as seen.
    ///
    /// # Errors
    /// All senders are dropped and the last value has been seen.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn changed(&mut self) -> impl Future<Output = Result<(), Closed>> {
        self.changed_at(place::here())
    }

    async fn changed_at(&mut self, place: Place) -> Result<(), Closed> {
        loop {
            // Created before the check, so that a change after the check is not missed.
            let changed = self.shared.changed.notified();
            {
                let state = place::read(&self.shared.state, place);
                if state.version != self.seen {
                    self.seen = state.version;
                    return Ok(());
                }
                if state.is_closed {
                    return Err(Closed);
                }
            }
            place::wait(&self.shared.state, "changed", place, changed).await;
        }
    }

    /// Waits until the value satisfies the predicate, which it may do already, and marks it as
    /// seen.
    ///
    /// # Errors
    /// All senders are dropped and the last value does not satisfy the predicate.
    #[cfg_attr(any(feature = "model-loom", feature = "model-shuttle"), track_caller)]
    pub fn wait_for(
        &mut self,
        is_wanted: impl FnMut(&T) -> bool,
    ) -> impl Future<Output = Result<Ref<'_, T>, Closed>> {
        self.wait_for_at(place::here(), is_wanted)
    }

    async fn wait_for_at(
        &mut self,
        place: Place,
        mut is_wanted: impl FnMut(&T) -> bool,
    ) -> Result<Ref<'_, T>, Closed> {
        loop {
            let changed = self.shared.changed.notified();
            {
                let state = place::read(&self.shared.state, place);
                self.seen = state.version;
                if is_wanted(&state.value) {
                    return Ok(Ref(state));
                }
                if state.is_closed {
                    return Err(Closed);
                }
            }
            place::wait(&self.shared.state, "wait_for", place, changed).await;
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self {
            shared: self.shared.clone(),
            seen: self.seen,
        }
    }
}

// Model-checker builds have their own tests, which run under the checker.
#[cfg(all(test, not(any(feature = "model-loom", feature = "model-shuttle"))))]
mod tests {
    use std::sync::Arc;

    use super::channel;
    use crate::lock::Mutex;
    use crate::task;

    #[tokio::test]
    async fn waiters_wake_in_the_order_of_their_waiting() {
        for _ in 0..20 {
            let (sender, receiver) = channel(0);
            let woken = Arc::new(Mutex::new(Vec::new()));
            let mut waiting = task::JoinSet::new();
            for waiter in 0..16 {
                let (mut receiver, woken) = (receiver.clone(), woken.clone());
                waiting.spawn(async move {
                    receiver.changed().await.unwrap();
                    woken.lock().push(waiter);
                });
            }
            task::yield_now().await;
            sender.send_replace(1);
            waiting.join_all().await;
            assert_eq!(*woken.lock(), (0..16).collect::<Vec<_>>());
        }
    }

    #[tokio::test]
    async fn a_change_between_two_looks_is_not_missed() {
        let (sender, mut receiver) = channel(0);
        sender.send_replace(1);
        receiver.changed().await.unwrap();
        assert_eq!(*receiver.borrow(), 1);
        assert!(!sender.send_if_modified(|_| false));
        sender.send_modify(|value| *value += 1);
        assert_eq!(*receiver.wait_for(|value| *value == 2).await.unwrap(), 2);
    }

    #[tokio::test]
    async fn the_last_sender_closes_and_its_last_value_is_seen() {
        let (sender, mut receiver) = channel(0);
        let second = sender.clone();
        drop(sender);
        second.send_replace(1);
        drop(second);
        assert!(receiver.changed().await.is_ok());
        assert!(receiver.changed().await.is_err());
        assert!(receiver.wait_for(|value| *value == 1).await.is_ok());
        assert!(receiver.wait_for(|value| *value == 2).await.is_err());
    }
}
