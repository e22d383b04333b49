//! The slot, which lets at most one task run a stream or consumer. A replacement task waits until
//! the previous one has exited.
//!
//! ```text
//!       register()              enter()
//! Idle ───────────▶ Registered ────────▶ Running
//!   ▲                   │                   │ cancellation, node or server shutdown,
//!   │                   │ spawn refused     ▼ fatal error or reset
//!   │                   │                Exiting
//!   │                   ▼                   │
//!   └───────── Registration dropped ◀───────┘
//! ```
//!
//! [`Slot::stop`] cancels the running task and waits until every [`Registration`] is dropped.
//!
//! Streams and consumers share this type (G-1). Registering and stopping are mutually exclusive
//! (O-5). The cancellation token is created when a task registers, never on lookup (O-4). Once the
//! slot is closed, a new task gets a token that is already cancelled.

use std::sync::Arc;

use interlock_sync::channel::watch;
use interlock_sync::lock::{AsyncMutex, Mutex};
use interlock_sync::token::CancellationToken;

/// A handle to a slot, which lets at most one task run a stream or consumer. Clones refer to the
/// same slot.
#[derive(Clone)]
pub struct Slot {
    shared: Arc<Shared>,
}

struct Shared {
    /// Makes `register` and `stop` mutually exclusive. `register` holds this lock briefly, and
    /// `stop` holds it until every task has exited. May be acquired under the engine's `standalone`
    /// and `placing` locks, but not under a blocking lock.
    handover: AsyncMutex<()>,
    /// The slot's state. A leaf lock: nothing is called while it is held.
    state: Mutex<State>,
    /// The number of registered and running tasks. `stop` waits for it to reach zero.
    n_present: watch::Sender<usize>,
}

#[derive(Default)]
struct State {
    token: Option<CancellationToken>,
    is_running: bool,
    is_closed: bool,
    generation: u64,
}

/// A snapshot of a slot's state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlotStatus {
    /// `true` if a task is running the stream or consumer.
    pub running: bool,
    /// The number of tasks that have registered so far.
    pub generation: u64,
    /// The number of registered and running tasks.
    pub count: usize,
}

/// A guard for a task's registration with a slot. The task is counted until the guard is dropped,
/// even if the task never calls `enter`.
pub struct Registration {
    slot: Slot,
    entered: bool,
}

impl Default for Slot {
    fn default() -> Self {
        let shared = Shared {
            handover: AsyncMutex::new(()),
            state: Mutex::new(State::default()),
            n_present: watch::Sender::new(0),
        };
        Self {
            shared: Arc::new(shared),
        }
    }
}

impl Slot {
    /// Registers a task that is about to be spawned. Creates the task's cancellation token, unless
    /// the slot is closed. Waits while an earlier task is being stopped.
    pub async fn register(&self) -> Registration {
        let exclusion = if crate::mutant!(RegisterRacesWithStop) {
            None
        } else {
            Some(self.shared.handover.lock().await)
        };
        let mut state = self.shared.state.lock();
        if (!state.is_closed || crate::mutant!(RegisterRevivesClosedEntity))
            && state.token.is_none()
        {
            state.token = Some(CancellationToken::new());
        }
        state.generation += 1;
        drop(state);
        self.shared.n_present.send_modify(|count| *count += 1);
        drop(exclusion);
        Registration {
            slot: self.clone(),
            entered: false,
        }
    }

    /// Returns the current task's cancellation token. If there is none, returns a token that is
    /// already cancelled.
    pub fn token(&self) -> CancellationToken {
        let mut state = self.shared.state.lock();
        if crate::mutant!(GetterCreatesCancellationToken) {
            return state
                .token
                .get_or_insert_with(CancellationToken::new)
                .clone();
        }
        state.token.clone().unwrap_or_else(|| {
            let cancelled = CancellationToken::new();
            cancelled.cancel();
            cancelled
        })
    }

    /// Cancels the task that runs the stream or consumer, and waits until it has exited. May be
    /// called repeatedly. The task itself must not call this, because it would wait for itself.
    pub async fn stop(&self) {
        self.stop_then(|_| ()).await;
    }

    /// Stops the running task, then calls `look` before any task can register again.
    async fn stop_then<T>(&self, look: impl FnOnce(&Self) -> T) -> T {
        let exclusion = if crate::mutant!(RegisterRacesWithStop) {
            None
        } else {
            Some(self.shared.handover.lock().await)
        };
        let token = {
            let mut state = self.shared.state.lock();
            // The bug: successive tasks share one stop signal, and the first task has used it up.
            if crate::mutant!(GenerationsShareCancellationToken) && state.generation > 1 {
                None
            } else {
                state.token.take()
            }
        };
        if let Some(token) = token {
            token.cancel();
        }
        self.wait_until_empty().await;
        crate::failpoint!("slot_is_empty");
        let seen = look(self);
        drop(exclusion);
        seen
    }

    async fn wait_until_empty(&self) {
        let mut n_present = self.shared.n_present.subscribe();
        // The sender lives as long as this slot.
        if crate::mutant!(StopWaitsOnRunningFlag) {
            while self.shared.state.lock().is_running && n_present.changed().await.is_ok() {}
        } else {
            let _empty = n_present.wait_for(|count| *count == 0).await.map(|_| ());
        }
    }

    /// Marks the slot as closed and cancels the running task. Tasks that register later find their
    /// cancellation token already cancelled.
    pub fn close(&self) {
        let token = {
            let mut state = self.shared.state.lock();
            state.is_closed = true;
            state.token.take()
        };
        if let Some(token) = token {
            token.cancel();
        }
    }

    /// Returns `true` if the stream or consumer is closed.
    pub fn is_closed(&self) -> bool {
        self.shared.state.lock().is_closed
    }

    /// Returns a snapshot of the slot's state.
    pub fn status(&self) -> SlotStatus {
        let state = self.shared.state.lock();
        let count = *self.shared.n_present.borrow();
        SlotStatus {
            running: state.is_running,
            generation: state.generation,
            count,
        }
    }

    /// Stops the running task and returns the number of registered tasks. The number is read before
    /// any task can register again.
    #[cfg(feature = "mutation")]
    pub async fn stop_and_count(&self) -> usize {
        self.stop_then(|slot| slot.status().count).await
    }

    /// Counts a fake task until the returned guard is dropped, so that `stop` has to wait for it.
    #[cfg(feature = "mutation")]
    pub fn hold(&self) -> Registration {
        self.shared.n_present.send_modify(|count| *count += 1);
        Registration {
            slot: self.clone(),
            entered: false,
        }
    }

    /// The former name of [`Self::stop_and_count`].
    #[cfg(feature = "mutation")]
    #[deprecated(note = "renamed to `stop_and_count`")]
    pub async fn stop_and_look(&self) -> usize {
        self.stop_and_count().await
    }
}

impl Registration {
    /// Makes this task the one that runs the stream or consumer. Returns `false` if another task
    /// already does. The caller must then exit without touching the stream or consumer.
    #[must_use]
    pub fn enter(&mut self) -> bool {
        let mut state = self.slot.shared.state.lock();
        let enters = !state.is_running;
        if enters {
            state.is_running = true;
            self.entered = true;
        }
        enters
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        if self.entered {
            self.slot.shared.state.lock().is_running = false;
        }
        // Decrement the count last. Do not take the `handover` lock, because `stop` holds it while
        // waiting for the count to reach zero.
        self.slot.shared.n_present.send_modify(|count| *count -= 1);
    }
}

/// The former name of [`Registration`].
#[deprecated(note = "renamed to `Registration`")]
pub type Presence = Registration;

#[cfg(test)]
mod tests {
    use super::Slot;
    use interlock_sync::task;

    #[tokio::test(start_paused = true)]
    async fn a_stop_waits_until_the_driver_is_gone() {
        let slot = Slot::default();
        let mut registration = slot.register().await;
        assert!(registration.enter());
        let stopper = task::spawn({
            let slot = slot.clone();
            async move { slot.stop().await }
        });
        slot.token().cancelled().await;
        task::yield_now().await;
        assert!(!stopper.is_finished());
        drop(registration);
        stopper.await.expect("the stop returns");
        assert_eq!((slot.status().running, slot.status().count), (false, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn the_second_of_two_drivers_is_not_let_in() {
        let slot = Slot::default();
        let (mut first, mut second) = (slot.register().await, slot.register().await);
        assert!(first.enter());
        assert!(!second.enter());
        drop(second);
        assert!(slot.status().running);
    }

    #[tokio::test(start_paused = true)]
    async fn each_generation_has_a_token_of_its_own() {
        let slot = Slot::default();
        for _ in 0..3 {
            let registration = slot.register().await;
            let token = slot.token();
            assert!(!token.is_cancelled());
            drop(registration);
            slot.stop().await;
            assert!(token.is_cancelled());
            assert!(slot.token().is_cancelled());
        }
    }
}
