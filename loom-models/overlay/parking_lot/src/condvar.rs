//! A condition variable for `parking_lot` locks. Waiters are woken in FIFO order, and there are no
//! spurious wake-ups.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex as Real, PoisonError};
use std::time::Duration;

use interlock_sync::time::{Instant, sleep};
use shuttle::thread::Thread;
use shuttle_parking_lot_impl::MutexGuard;

/// A thread that waits on a [`Condvar`].
#[derive(Debug)]
struct Waiter {
    thread: Thread,
    is_woken: AtomicBool,
    has_timed_out: AtomicBool,
}

impl Waiter {
    fn wake(&self) {
        self.is_woken.store(true, Ordering::SeqCst);
        self.thread.unpark();
    }
}

/// The queue of waiters. Its lock is a real one and is never held across a context switch, so it is
/// never contended.
type Queue = Arc<Real<VecDeque<Arc<Waiter>>>>;

/// A condition variable.
#[derive(Debug, Default)]
pub struct Condvar {
    /// The waiters. Initialised lazily, so that the condition variable can be a `static`.
    queue: std::sync::OnceLock<Queue>,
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

impl Condvar {
    /// Creates a condition variable with no waiters.
    pub const fn new() -> Self {
        Self {
            queue: std::sync::OnceLock::new(),
        }
    }

    fn queue(&self) -> &Queue {
        self.queue.get_or_init(Queue::default)
    }

    /// Waits for a notification.
    pub fn wait<T: ?Sized>(&self, guard: &mut MutexGuard<'_, T>) {
        let waiter = self.join();
        sleep_unlocked(&waiter, guard);
    }

    /// Waits as long as the condition holds.
    pub fn wait_while<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        mut condition: impl FnMut(&mut T) -> bool,
    ) {
        while condition(&mut **guard) {
            self.wait(guard);
        }
    }

    /// Waits for a notification, for at most `duration`.
    pub fn wait_for<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        duration: Duration,
    ) -> WaitTimeoutResult {
        let waiter = self.join();
        let (late, queue) = (Arc::clone(&waiter), Arc::clone(self.queue()));
        let alarm = shuttle::future::spawn(async move {
            sleep(duration).await;
            let mut queue = queue.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(at) = queue.iter().position(|known| Arc::ptr_eq(known, &late)) {
                queue.remove(at);
                drop(queue);
                late.has_timed_out.store(true, Ordering::SeqCst);
                late.wake();
            }
        });
        sleep_unlocked(&waiter, guard);
        alarm.abort();
        WaitTimeoutResult(waiter.has_timed_out.load(Ordering::SeqCst))
    }

    /// Waits for a notification, until the deadline `moment` at the latest.
    pub fn wait_until<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        moment: Instant,
    ) -> WaitTimeoutResult {
        self.wait_for(guard, moment.saturating_duration_since(Instant::now()))
    }

    /// Waits while the condition holds, for at most `duration`.
    pub fn wait_while_for<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        condition: impl FnMut(&mut T) -> bool,
        duration: Duration,
    ) -> WaitTimeoutResult {
        self.wait_while_until(guard, condition, Instant::now() + duration)
    }

    /// Waits while the condition holds, until the deadline `moment` at the latest.
    pub fn wait_while_until<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        mut condition: impl FnMut(&mut T) -> bool,
        moment: Instant,
    ) -> WaitTimeoutResult {
        let mut waited = WaitTimeoutResult(false);
        while !waited.timed_out() && condition(&mut **guard) {
            waited = self.wait_until(guard, moment);
        }
        WaitTimeoutResult(waited.timed_out() && condition(&mut **guard))
    }

    /// Wakes one waiter. Returns `true` if there was one.
    pub fn notify_one(&self) -> bool {
        shuttle::thread::yield_now();
        let first = self
            .queue()
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .pop_front();
        first.inspect(|waiter| waiter.wake()).is_some()
    }

    /// Wakes all waiters and returns their number.
    pub fn notify_all(&self) -> usize {
        shuttle::thread::yield_now();
        let all = std::mem::take(&mut *self.queue().lock().unwrap_or_else(PoisonError::into_inner));
        all.iter().for_each(|waiter| waiter.wake());
        all.len()
    }

    /// Adds the current thread to the queue. Called before the lock is released, so that no later
    /// notification is missed.
    fn join(&self) -> Arc<Waiter> {
        let (is_woken, has_timed_out) = (AtomicBool::new(false), AtomicBool::new(false));
        let waiter = Arc::new(Waiter {
            thread: shuttle::thread::current(),
            is_woken,
            has_timed_out,
        });
        self.queue()
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push_back(Arc::clone(&waiter));
        waiter
    }
}

/// Releases the lock, parks until `waiter` is woken, and reacquires the lock.
fn sleep_unlocked<T: ?Sized>(waiter: &Waiter, guard: &mut MutexGuard<'_, T>) {
    MutexGuard::unlocked(guard, || {
        while !waiter.is_woken.load(Ordering::SeqCst) {
            shuttle::thread::park();
        }
    });
}
