//! Async locks under a model checker: tokio's own locks, with a scheduling step before each
//! operation.

use std::fmt;
use std::ops::{Deref, DerefMut};
use std::panic::Location;
use std::sync::Arc;

use tokio::sync::{AcquireError, TryAcquireError};

use super::object::Object;
use super::operation::{Completion, Operation};
use super::platform;
use super::recorder::{Kind, Place};

/// A `tokio::sync::Mutex` for model checking. Waiters acquire the lock in FIFO order. The checker
/// does not switch tasks when the lock is released.
pub struct AsyncMutex<T> {
    object: Object,
    inner: tokio::sync::Mutex<T>,
}

/// The guard of an [`AsyncMutex`].
pub struct AsyncMutexGuard<'a, T> {
    object: &'a Object,
    place: Place,
    inner: Option<tokio::sync::MutexGuard<'a, T>>,
}

impl<T> AsyncMutex<T> {
    /// Creates an unlocked mutex.
    #[track_caller]
    pub fn new(data: T) -> Self {
        Self {
            object: Object::new("AsyncMutex"),
            inner: tokio::sync::Mutex::new(data),
        }
    }

    /// Waits until the mutex is free and acquires it.
    #[track_caller]
    pub fn lock(&self) -> impl Future<Output = AsyncMutexGuard<'_, T>> {
        let place = Location::caller();
        let taken = Operation::new(
            &self.object,
            "lock",
            place,
            Completion::Holds,
            self.inner.lock(),
        );
        async move {
            AsyncMutexGuard {
                object: &self.object,
                place,
                inner: Some(taken.await),
            }
        }
    }

    /// Consumes the mutex and returns the protected data.
    pub fn into_inner(self) -> T {
        self.inner.into_inner()
    }

    /// Returns a mutable reference to the protected data, without locking.
    pub fn get_mut(&mut self) -> &mut T {
        self.inner.get_mut()
    }
}

impl<T: Default> Default for AsyncMutex<T> {
    #[track_caller]
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> fmt::Debug for AsyncMutex<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("AsyncMutex").finish_non_exhaustive()
    }
}

impl<T> Drop for AsyncMutexGuard<'_, T> {
    fn drop(&mut self) {
        self.object.record(Kind::Frees, "lock", self.place);
        self.inner = None;
        platform::note();
    }
}

impl<T> Deref for AsyncMutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.inner
            .as_ref()
            .expect("a guard has its data until it is dropped")
    }
}

impl<T> DerefMut for AsyncMutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.inner
            .as_mut()
            .expect("a guard has its data until it is dropped")
    }
}

/// A `tokio::sync::Semaphore` for model checking. The checker may switch tasks before a permit is
/// released, because `try_acquire_owned` lets other tasks observe whether the permit is still held.
pub struct Semaphore {
    object: Arc<Object>,
    inner: Arc<tokio::sync::Semaphore>,
}

/// A semaphore permit, released on drop.
pub struct OwnedSemaphorePermit {
    object: Arc<Object>,
    place: Place,
    inner: Option<tokio::sync::OwnedSemaphorePermit>,
}

impl Semaphore {
    /// Creates a semaphore with `n_permits` permits.
    #[track_caller]
    pub fn new(n_permits: usize) -> Self {
        Self {
            object: Object::shared("Semaphore"),
            inner: Arc::new(tokio::sync::Semaphore::new(n_permits)),
        }
    }

    /// Waits for a permit.
    ///
    /// # Errors
    /// The semaphore is closed.
    #[track_caller]
    pub fn acquire_owned(
        self: Arc<Self>,
    ) -> impl Future<Output = Result<OwnedSemaphorePermit, AcquireError>> {
        let acquired = self.inner.clone().acquire_owned();
        let (object, place) = (self.object.clone(), Location::caller());
        let acquired = Operation::new(
            object.clone(),
            "acquire",
            place,
            Completion::Holds,
            acquired,
        );
        async move {
            acquired.await.map(|permit| OwnedSemaphorePermit {
                object,
                place,
                inner: Some(permit),
            })
        }
    }

    /// Acquires a permit if one is available, without waiting.
    ///
    /// # Errors
    /// No permit is available, or the semaphore is closed.
    #[track_caller]
    pub fn try_acquire_owned(self: Arc<Self>) -> Result<OwnedSemaphorePermit, TryAcquireError> {
        self.object.step();
        let tried = self.inner.clone().try_acquire_owned();
        let kind = if tried.is_ok() {
            Kind::Takes
        } else {
            Kind::Does
        };
        let place = Location::caller();
        self.object.record(kind, "acquire", place);
        tried.map(|permit| OwnedSemaphorePermit {
            object: self.object.clone(),
            place,
            inner: Some(permit),
        })
    }

    /// Returns the number of available permits.
    pub fn available_permits(&self) -> usize {
        self.object.step();
        self.inner.available_permits()
    }

    /// Closes the semaphore, so that all pending and future acquisitions fail.
    #[track_caller]
    pub fn close(&self) {
        self.object.step_and_record("close");
        self.inner.close();
    }
}

impl Drop for OwnedSemaphorePermit {
    fn drop(&mut self) {
        self.object.step();
        self.object.record(Kind::Frees, "acquire", self.place);
        self.inner = None;
    }
}
