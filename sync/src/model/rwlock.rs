//! Reader-writer locks under a model checker. Each follows the fairness policy of the library that
//! it replaces.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::panic::Location;

use super::lock::Entry;
use super::object::Object;
use super::operation::Operation;
use super::platform::Monitor;
use super::recorder::{Kind, Place};

/// The policy for admitting readers while a writer waits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Policy {
    /// The policy of `parking_lot`: a new reader queues behind a writer that is waiting for
    /// readers.
    Fair,
    /// The policy of a `DashMap` shard: a new reader overtakes a waiting writer.
    ReadersFirst,
}

struct State {
    policy: Policy,
    n_readers: usize,
    is_write_locked: bool,
    /// `true` if a writer is waiting for the current readers to leave. No other task is admitted
    /// meanwhile.
    is_claimed: bool,
}

/// The state machine of a reader-writer lock, without the protected data.
pub(crate) struct RawRwLock {
    object: Object,
    state: Monitor<State>,
}

impl RawRwLock {
    pub(crate) fn made(kind: &'static str, policy: Policy, place: Place) -> Self {
        let state = State {
            policy,
            n_readers: 0,
            is_write_locked: false,
            is_claimed: false,
        };
        Self {
            object: Object::of_monitor(kind, place),
            state: Monitor::new(state),
        }
    }

    /// Acquires the read lock. This is a scheduling step.
    pub(crate) fn read(&self, operation: &'static str, place: Place) {
        self.object.step();
        let entry = Entry::new(&self.object, operation, place);
        self.state.enter(
            |state| !state.is_write_locked && !state.is_claimed,
            |state| state.n_readers += 1,
            || entry.waits(),
        );
        entry.acquired();
    }

    /// Acquires the write lock. This is a scheduling step.
    pub(crate) fn write(&self, operation: &'static str, place: Place) {
        self.object.step();
        let entry = Entry::new(&self.object, operation, place);
        let acquired = self
            .state
            .enter(State::admits_writer, State::enter_or_claim, || {
                entry.waits()
            });
        if !acquired {
            self.state.enter(
                |state| state.n_readers == 0,
                State::enter_claimed,
                || entry.waits(),
            );
        }
        entry.acquired();
    }

    pub(crate) fn unlock_read(&self, operation: &'static str, place: Place) {
        self.object.record(Kind::Frees, operation, place);
        self.state.change(|state| state.n_readers -= 1);
    }

    pub(crate) fn unlock_write(&self, operation: &'static str, place: Place) {
        self.object.record(Kind::Frees, operation, place);
        self.state.change(|state| state.is_write_locked = false);
    }
}

impl State {
    fn admits_writer(&self) -> bool {
        let is_free = !self.is_write_locked && !self.is_claimed;
        is_free && (self.policy == Policy::Fair || self.n_readers == 0)
    }

    fn enter_or_claim(&mut self) -> bool {
        self.is_write_locked = self.n_readers == 0;
        self.is_claimed = !self.is_write_locked;
        self.is_write_locked
    }

    fn enter_claimed(&mut self) {
        self.is_write_locked = true;
        self.is_claimed = false;
    }
}

/// A modelled `parking_lot::RwLock`. A reader queues behind a waiting writer, so a recursive read
/// can deadlock.
pub struct RwLock<T> {
    raw: RawRwLock,
    /// The protected data. This inner lock is never contended, because `raw` controls access.
    data: parking_lot::RwLock<T>,
}

/// The read guard of a [`RwLock`].
pub struct RwLockReadGuard<'a, T> {
    raw: &'a RawRwLock,
    place: Place,
    data: Option<parking_lot::RwLockReadGuard<'a, T>>,
}

/// The write guard of a [`RwLock`].
pub struct RwLockWriteGuard<'a, T> {
    raw: &'a RawRwLock,
    place: Place,
    data: Option<parking_lot::RwLockWriteGuard<'a, T>>,
}

impl<T> RwLock<T> {
    /// Creates an unlocked lock.
    #[track_caller]
    pub fn new(data: T) -> Self {
        Self::of_kind("RwLock", data)
    }

    /// Creates an unlocked lock that the recorder labels as `kind`.
    #[track_caller]
    pub(crate) fn of_kind(kind: &'static str, data: T) -> Self {
        Self {
            raw: RawRwLock::made(kind, Policy::Fair, Location::caller()),
            data: parking_lot::RwLock::new(data),
        }
    }

    /// Acquires the read lock.
    #[track_caller]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        self.read_at(Location::caller())
    }

    pub(crate) fn read_at(&self, place: Place) -> RwLockReadGuard<'_, T> {
        self.raw.read("read", place);
        RwLockReadGuard {
            raw: &self.raw,
            place,
            data: Some(self.data.try_read().expect("`raw` lets in")),
        }
    }

    /// Wraps a future so that its waits are recorded as waits for this lock. Its polls are not
    /// scheduling steps.
    pub(crate) fn record_wait<F: Future>(
        &self,
        name: &'static str,
        place: Place,
        future: F,
    ) -> impl Future<Output = F::Output> {
        Operation::unstepped(&self.raw.object, name, place, future)
    }

    /// Acquires the write lock.
    #[track_caller]
    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        let place = Location::caller();
        self.raw.write("write", place);
        RwLockWriteGuard {
            raw: &self.raw,
            place,
            data: Some(self.data.try_write().expect("`raw` lets in")),
        }
    }

    /// Consumes the lock and returns the protected data.
    pub fn into_inner(self) -> T {
        self.data.into_inner()
    }

    /// Returns a mutable reference to the protected data, without locking.
    pub fn get_mut(&mut self) -> &mut T {
        self.data.get_mut()
    }
}

impl<T: Default> Default for RwLock<T> {
    #[track_caller]
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> fmt::Debug for RwLock<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("RwLock").finish_non_exhaustive()
    }
}

impl<T> Drop for RwLockReadGuard<'_, T> {
    fn drop(&mut self) {
        self.data = None;
        self.raw.unlock_read("read", self.place);
    }
}

impl<T> Drop for RwLockWriteGuard<'_, T> {
    fn drop(&mut self) {
        self.data = None;
        self.raw.unlock_write("write", self.place);
    }
}

impl<T> Deref for RwLockReadGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.data
            .as_ref()
            .expect("a guard has its data until it is dropped")
    }
}

impl<T> Deref for RwLockWriteGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.data
            .as_ref()
            .expect("a guard has its data until it is dropped")
    }
}

impl<T> DerefMut for RwLockWriteGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.data
            .as_mut()
            .expect("a guard has its data until it is dropped")
    }
}
