//! The blocking `Mutex` and `Condvar` under a model checker.

use std::cell::Cell;
use std::collections::VecDeque;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::panic::Location;

pub use super::rwlock::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::object::Object;
use super::platform::Monitor;
use super::recorder::{Kind, Place};

/// A mutex for model checking. Waiters may acquire the lock in any order. The checker does not
/// switch tasks at a release, because a release never blocks a task.
pub struct Mutex<T> {
    object: Object,
    is_held: Monitor<bool>,
    /// The protected data. This inner lock is never contended, because `is_held` admits one task at
    /// a time.
    data: parking_lot::Mutex<T>,
}

/// The guard of a [`Mutex`].
pub struct MutexGuard<'a, T> {
    mutex: &'a Mutex<T>,
    place: Place,
    data: Option<parking_lot::MutexGuard<'a, T>>,
}

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    #[track_caller]
    pub fn new(data: T) -> Self {
        let object = Object::of_monitor("Mutex", Location::caller());
        Self {
            object,
            is_held: Monitor::new(false),
            data: parking_lot::Mutex::new(data),
        }
    }

    /// Acquires the mutex, blocking until it is free.
    #[track_caller]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        self.object.step();
        let place = Location::caller();
        MutexGuard {
            mutex: self,
            place,
            data: Some(self.take(place)),
        }
    }

    fn take(&self, place: Place) -> parking_lot::MutexGuard<'_, T> {
        let entry = Entry::new(&self.object, "lock", place);
        self.is_held.enter(
            |is_held| !is_held,
            |is_held| *is_held = true,
            || entry.waits(),
        );
        entry.acquired();
        self.data.try_lock().expect("`is_held` lets one in")
    }

    /// Consumes the mutex and returns the protected data.
    pub fn into_inner(self) -> T {
        self.data.into_inner()
    }

    /// Returns a mutable reference to the protected data, without locking.
    pub fn get_mut(&mut self) -> &mut T {
        self.data.get_mut()
    }
}

impl<T: Default> Default for Mutex<T> {
    #[track_caller]
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> fmt::Debug for Mutex<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Mutex").finish_non_exhaustive()
    }
}

impl<T> MutexGuard<'_, T> {
    fn free(&mut self) {
        self.data = None;
        self.mutex.object.record(Kind::Frees, "lock", self.place);
        self.mutex.is_held.change(|is_held| *is_held = false);
    }
}

impl<T> Drop for MutexGuard<'_, T> {
    fn drop(&mut self) {
        self.free();
    }
}

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.data
            .as_ref()
            .expect("a guard has its data until it is dropped")
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.data
            .as_mut()
            .expect("a guard has its data until it is dropped")
    }
}

/// Reports the progress of one lock acquisition to the recorder.
pub(crate) struct Entry<'a> {
    object: &'a Object,
    operation: &'static str,
    place: Place,
    has_waited: Cell<bool>,
}

impl<'a> Entry<'a> {
    pub(crate) fn new(object: &'a Object, operation: &'static str, place: Place) -> Self {
        Self {
            object,
            operation,
            place,
            has_waited: Cell::new(false),
        }
    }

    pub(crate) fn waits(&self) {
        if !self.has_waited.replace(true) {
            self.object.record(Kind::Waits, self.operation, self.place);
        }
    }

    pub(crate) fn acquired(&self) {
        let kind = if self.has_waited.get() {
            Kind::Got
        } else {
            Kind::Takes
        };
        self.object.record(kind, self.operation, self.place);
    }
}

/// The queue of a [`Condvar`]. Each waiter takes a ticket, and counts as notified once its ticket
/// has left the queue.
#[derive(Default)]
struct Tickets {
    n_given: u64,
    waiting: VecDeque<u64>,
}

/// A modelled condition variable. There are no spurious wake-ups.
pub struct Condvar {
    object: Object,
    tickets: Monitor<Tickets>,
}

impl Default for Condvar {
    #[track_caller]
    fn default() -> Self {
        Self {
            object: Object::new("Condvar"),
            tickets: Monitor::new(Tickets::default()),
        }
    }
}

impl Condvar {
    /// Creates a condition variable with no waiters.
    #[track_caller]
    pub fn new() -> Self {
        Self::default()
    }

    /// Atomically releases the lock and starts waiting, then reacquires the lock when notified.
    #[track_caller]
    pub fn wait<T>(&self, guard: &mut MutexGuard<'_, T>) {
        let place = Location::caller();
        self.object.step();
        let mut ticket = 0;
        self.tickets.change(|tickets| {
            tickets.n_given += 1;
            ticket = tickets.n_given;
            tickets.waiting.push_back(ticket);
        });
        guard.free();
        let on_block = || self.object.record(Kind::Waits, "wait", place);
        self.tickets.enter(
            move |tickets| !tickets.waiting.contains(&ticket),
            |_| (),
            on_block,
        );
        self.object.record(Kind::GoesOn, "wait", place);
        guard.place = place;
        guard.data = Some(guard.mutex.take(place));
    }

    /// Waits while the condition holds.
    #[track_caller]
    pub fn wait_while<T>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        mut condition: impl FnMut(&mut T) -> bool,
    ) {
        while condition(&mut *guard) {
            self.wait(guard);
        }
    }

    /// Wakes the task that has waited longest. Returns `true` if there was a waiter.
    #[track_caller]
    pub fn notify_one(&self) -> bool {
        self.object.step_and_record("notify_one");
        let mut has_woken = false;
        self.tickets
            .change(|tickets| has_woken = tickets.waiting.pop_front().is_some());
        has_woken
    }

    /// Wakes all waiters and returns their number.
    #[track_caller]
    pub fn notify_all(&self) -> usize {
        self.object.step_and_record("notify_all");
        let mut n_woken = 0;
        self.tickets
            .change(|tickets| n_woken = std::mem::take(&mut tickets.waiting).len());
        n_woken
    }
}
