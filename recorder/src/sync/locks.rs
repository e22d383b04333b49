//! `Mutex`, `RwLock` and their guards.

use std::any::type_name;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{self as real, LockResult, PoisonError, TryLockError, TryLockResult};

use crate::hooks::{Acquiring, Lock, Request, attempted};
use crate::operations::Acquisition;

/// Ends a guard in the record when it is dropped.
pub(super) struct Release<'a>(pub(super) &'a Lock);

impl Drop for Release<'_> {
    fn drop(&mut self) {
        self.0.release();
    }
}

#[track_caller]
pub(super) fn block(lock: &Lock, how: Acquisition, guarded: &'static str) -> Option<Acquiring> {
    request(lock, how, guarded).map(Request::block)
}

#[track_caller]
pub(super) fn request(lock: &Lock, how: Acquisition, guarded: &'static str) -> Option<Request> {
    lock.request(how.mode, how.kind, how.waits, guarded)
}

#[inline]
pub(super) fn map<A, B>(result: LockResult<A>, wrap: impl FnOnce(A) -> B) -> LockResult<B> {
    match result {
        Ok(guard) => Ok(wrap(guard)),
        Err(error) => Err(PoisonError::new(wrap(error.into_inner()))),
    }
}

macro_rules! lock {
    ($Lock:ident) => {
        pub struct $Lock<T: ?Sized> {
            lock: Lock,
            real: real::$Lock<T>,
        }

        impl<T> $Lock<T> {
            pub const fn new(value: T) -> Self {
                $Lock {
                    lock: Lock::new(),
                    real: real::$Lock::new(value),
                }
            }
        }

        impl<T: ?Sized> $Lock<T> {
            pub fn into_inner(self) -> LockResult<T>
            where
                T: Sized,
            {
                self.real.into_inner()
            }

            pub fn get_mut(&mut self) -> LockResult<&mut T> {
                self.real.get_mut()
            }

            pub fn is_poisoned(&self) -> bool {
                self.real.is_poisoned()
            }

            pub fn clear_poison(&self) {
                self.real.clear_poison();
            }
        }

        impl<T: Default> Default for $Lock<T> {
            fn default() -> Self {
                Self::new(T::default())
            }
        }

        impl<T> From<T> for $Lock<T> {
            fn from(value: T) -> Self {
                Self::new(value)
            }
        }

        impl<T: ?Sized + fmt::Debug> fmt::Debug for $Lock<T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.real.fmt(f)
            }
        }
    };
}

macro_rules! guard {
    ($Guard:ident, $Lock:ident, $take:ident, $try:ident) => {
        #[must_use]
        pub struct $Guard<'a, T: ?Sized + 'a> {
            // The first field is dropped first, while the lock is still held.
            pub(super) release: Release<'a>,
            pub(super) real: real::$Guard<'a, T>,
        }

        impl<T: ?Sized> $Lock<T> {
            #[track_caller]
            pub fn $take(&self) -> LockResult<$Guard<'_, T>> {
                const HOW: Acquisition = Acquisition::of(stringify!($Lock), stringify!($take));
                let _acquiring = block(&self.lock, HOW, type_name::<T>());
                map(self.real.$take(), |real| $Guard {
                    release: Release(&self.lock),
                    real,
                })
            }

            #[track_caller]
            pub fn $try(&self) -> TryLockResult<$Guard<'_, T>> {
                const HOW: Acquisition = Acquisition::of(stringify!($Lock), stringify!($try));
                let request = request(&self.lock, HOW, type_name::<T>());
                let result = match self.real.$try() {
                    Ok(guard) => Some(Ok(guard)),
                    Err(TryLockError::Poisoned(error)) => Some(Err(error)),
                    Err(TryLockError::WouldBlock) => None,
                };
                let result = attempted(request, result).ok_or(TryLockError::WouldBlock)?;
                Ok(map(result, |real| $Guard {
                    release: Release(&self.lock),
                    real,
                })?)
            }
        }

        impl<T: ?Sized> Deref for $Guard<'_, T> {
            type Target = T;

            #[inline(always)]
            fn deref(&self) -> &T {
                &self.real
            }
        }

        impl<T: ?Sized + fmt::Debug> fmt::Debug for $Guard<'_, T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.real.fmt(f)
            }
        }

        impl<T: ?Sized + fmt::Display> fmt::Display for $Guard<'_, T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.real.fmt(f)
            }
        }

        // Programs return guards as `impl Drop`.
        impl<T: ?Sized> Drop for $Guard<'_, T> {
            #[inline(always)]
            fn drop(&mut self) {}
        }

        impl<'a, T: ?Sized> $Guard<'a, T> {
            #[allow(dead_code, reason = "a read guard is never taken apart")]
            pub(super) fn split(guard: Self) -> (Release<'a>, real::$Guard<'a, T>) {
                let guard = std::mem::ManuallyDrop::new(guard);
                // SAFETY: `guard` is not dropped, so the copy is the only owner.
                (Release(guard.release.0), unsafe {
                    std::ptr::read(&guard.real)
                })
            }
        }
    };
}

lock!(Mutex);
lock!(RwLock);
guard!(MutexGuard, Mutex, lock, try_lock);
guard!(RwLockReadGuard, RwLock, read, try_read);
guard!(RwLockWriteGuard, RwLock, write, try_write);

impl<T: ?Sized> DerefMut for MutexGuard<'_, T> {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut T {
        &mut self.real
    }
}

impl<T: ?Sized> DerefMut for RwLockWriteGuard<'_, T> {
    #[inline(always)]
    fn deref_mut(&mut self) -> &mut T {
        &mut self.real
    }
}

#[cfg(not(before_1_92))]
#[clippy::msrv = "1.92"]
impl<'a, T: ?Sized> RwLockWriteGuard<'a, T> {
    pub fn downgrade(guard: Self) -> RwLockReadGuard<'a, T> {
        let (release, real) = Self::split(guard);
        release
            .0
            .convert(const { Acquisition::of("RwLockWriteGuard", "downgrade").mode });
        RwLockReadGuard {
            release,
            real: real::RwLockWriteGuard::downgrade(real),
        }
    }
}
