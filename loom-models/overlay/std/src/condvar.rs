//! A condition variable whose timeouts use the execution's virtual clock.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LockResult, OnceLock, PoisonError};
use std::time::Duration;

use shuttle::future::JoinHandle;
use shuttle::sync::{Condvar as Untimed, MutexGuard};

/// A condition variable.
#[derive(Debug, Default)]
pub struct Condvar {
    /// Shuttle's condition variable. Initialised lazily, so that this one can be a `static`.
    untimed: OnceLock<Arc<Untimed>>,
}

/// The result of a timed wait, which says whether the wait timed out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WaitTimeoutResult(bool);

impl WaitTimeoutResult {
    /// Returns `true` if the wait timed out.
    pub fn timed_out(&self) -> bool {
        self.0
    }
}

/// A timer that wakes all waiters on timeout. The other waiters see a spurious wake-up, which any
/// condition variable may cause.
struct Alarm {
    task: JoinHandle<()>,
    has_fired: Arc<AtomicBool>,
}

impl Alarm {
    fn after(duration: Duration, wakes: Arc<Untimed>) -> Alarm {
        let has_fired = Arc::new(AtomicBool::new(false));
        let rings = Arc::clone(&has_fired);
        let task = shuttle::future::spawn(async move {
            interlock_sync::time::sleep(duration).await;
            // Only one thread runs at a time, so the memory ordering does not matter.
            rings.store(true, Ordering::SeqCst);
            wakes.notify_all();
        });
        Alarm { task, has_fired }
    }

    fn has_fired(&self) -> bool {
        self.has_fired.load(Ordering::SeqCst)
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Condvar {
    /// Creates a condition variable with no waiters.
    pub const fn new() -> Self {
        Self {
            untimed: OnceLock::new(),
        }
    }

    fn untimed(&self) -> &Arc<Untimed> {
        self.untimed.get_or_init(Arc::default)
    }

    /// Waits for a notification.
    ///
    /// # Errors
    /// The lock is poisoned.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> LockResult<MutexGuard<'a, T>> {
        self.untimed().wait(guard)
    }

    /// Waits as long as the condition holds.
    ///
    /// # Errors
    /// The lock is poisoned.
    pub fn wait_while<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        condition: impl FnMut(&mut T) -> bool,
    ) -> LockResult<MutexGuard<'a, T>> {
        self.untimed().wait_while(guard, condition)
    }

    /// Waits for a notification, for at most `duration`.
    ///
    /// # Errors
    /// The lock is poisoned.
    pub fn wait_timeout<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        duration: Duration,
    ) -> LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)> {
        let alarm = Alarm::after(duration, Arc::clone(self.untimed()));
        let waited = self.untimed().wait(guard);
        with(waited, WaitTimeoutResult(alarm.has_fired()))
    }

    /// Waits while the condition holds, for at most `duration`.
    ///
    /// # Errors
    /// The lock is poisoned.
    pub fn wait_timeout_while<'a, T>(
        &self,
        mut guard: MutexGuard<'a, T>,
        duration: Duration,
        mut condition: impl FnMut(&mut T) -> bool,
    ) -> LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)> {
        let alarm = Alarm::after(duration, Arc::clone(self.untimed()));
        while condition(&mut guard) {
            if alarm.has_fired() {
                return Ok((guard, WaitTimeoutResult(true)));
            }
            guard = match self.untimed().wait(guard) {
                Ok(guard) => guard,
                poisoned => return with(poisoned, WaitTimeoutResult(false)),
            };
        }
        Ok((guard, WaitTimeoutResult(false)))
    }

    /// Wakes one waiter.
    pub fn notify_one(&self) {
        self.untimed().notify_one();
    }

    /// Wakes all waiters.
    pub fn notify_all(&self) {
        self.untimed().notify_all();
    }
}

/// Pairs the guard in a lock result with another value, whether or not the lock is poisoned.
fn with<G, R>(result: LockResult<G>, beside: R) -> LockResult<(G, R)> {
    match result {
        Ok(guard) => Ok((guard, beside)),
        Err(poisoned) => Err(PoisonError::new((poisoned.into_inner(), beside))),
    }
}
