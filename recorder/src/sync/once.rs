//! The once-cells. A cell counts as a lock that is held while its initialiser runs.

use std::any::type_name;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{self as real, OnceState};

use super::locks::{Release, block};
use crate::hooks::{Acquiring, Kind, Lock, Mode, Wish};
use crate::locked;

pub struct Once {
    lock: Lock,
    real: real::Once,
}

pub struct OnceLock<T> {
    lock: Lock,
    real: real::OnceLock<T>,
}

pub struct LazyLock<T, F = fn() -> T> {
    cell: OnceLock<T>,
    initialiser: real::Mutex<Option<F>>,
}

#[allow(clippy::declare_interior_mutable_const, reason = "`std` has it")]
pub const ONCE_INIT: Once = Once::new();

/// Begins to wait for a cell. The caller drops the second value when its own initialiser starts.
#[track_caller]
fn enter<'a>(lock: &'a Lock, guarded: &'static str) -> (Release<'a>, Option<Acquiring>) {
    (Release(lock), block(lock, Mode::Write, Kind::Once, guarded))
}

impl Once {
    #[allow(clippy::new_without_default, reason = "`std` has no default")]
    pub const fn new() -> Once {
        Once {
            lock: Lock::new(),
            real: real::Once::new(),
        }
    }

    #[track_caller]
    pub fn call_once<F: FnOnce()>(&self, initialise: F) {
        if !self.is_completed() {
            let (_release, acquiring) = enter(&self.lock, "Once");
            self.real.call_once(|| {
                drop(acquiring);
                initialise();
            });
        }
    }

    #[track_caller]
    pub fn call_once_force<F: FnOnce(&OnceState)>(&self, initialise: F) {
        if !self.is_completed() {
            let (_release, acquiring) = enter(&self.lock, "Once");
            self.real.call_once_force(|state| {
                drop(acquiring);
                initialise(state);
            });
        }
    }

    #[inline]
    pub fn is_completed(&self) -> bool {
        self.real.is_completed()
    }

    #[track_caller]
    pub fn wait(&self) {
        let _blocked = Wish::event("a `Once`").block();
        self.real.wait();
    }

    #[track_caller]
    pub fn wait_force(&self) {
        let _blocked = Wish::event("a `Once`").block();
        self.real.wait_force();
    }
}

impl<T> OnceLock<T> {
    pub const fn new() -> Self {
        OnceLock {
            lock: Lock::new(),
            real: real::OnceLock::new(),
        }
    }

    pub fn get(&self) -> Option<&T> {
        self.real.get()
    }

    pub fn get_mut(&mut self) -> Option<&mut T> {
        self.real.get_mut()
    }

    #[track_caller]
    pub fn wait(&self) -> &T {
        let _blocked = Wish::event("a `OnceLock`").block();
        self.real.wait()
    }

    #[track_caller]
    pub fn set(&self, value: T) -> Result<(), T> {
        let mut value = Some(value);
        self.get_or_init(|| value.take().expect("the initialiser runs once"));
        value.map_or(Ok(()), Err)
    }

    #[track_caller]
    pub fn get_or_init<F: FnOnce() -> T>(&self, initialise: F) -> &T {
        if let Some(value) = self.real.get() {
            return value;
        }
        let (_release, acquiring) = enter(&self.lock, type_name::<T>());
        self.real.get_or_init(|| {
            drop(acquiring);
            initialise()
        })
    }

    pub fn into_inner(self) -> Option<T> {
        self.real.into_inner()
    }

    pub fn take(&mut self) -> Option<T> {
        self.real.take()
    }
}

impl<T, F: FnOnce() -> T> LazyLock<T, F> {
    pub const fn new(initialise: F) -> Self {
        LazyLock {
            cell: OnceLock::new(),
            initialiser: real::Mutex::new(Some(initialise)),
        }
    }

    #[track_caller]
    pub fn force(this: &Self) -> &T {
        this.cell.get_or_init(|| {
            let initialise = locked(&this.initialiser).take();
            initialise.expect("LazyLock instance has previously been poisoned")()
        })
    }

    pub fn force_mut(this: &mut Self) -> &mut T {
        Self::force(this);
        this.cell.get_mut().expect("the cell was just filled")
    }
}

impl<T, F> LazyLock<T, F> {
    pub fn get(this: &Self) -> Option<&T> {
        this.cell.get()
    }

    pub fn get_mut(this: &mut Self) -> Option<&mut T> {
        this.cell.get_mut()
    }
}

impl<T, F: FnOnce() -> T> Deref for LazyLock<T, F> {
    type Target = T;

    #[track_caller]
    fn deref(&self) -> &T {
        Self::force(self)
    }
}

impl<T, F: FnOnce() -> T> DerefMut for LazyLock<T, F> {
    fn deref_mut(&mut self) -> &mut T {
        Self::force_mut(self)
    }
}

impl<T: Default> Default for LazyLock<T> {
    fn default() -> Self {
        Self::new(T::default)
    }
}

impl<T> Default for OnceLock<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T: Clone> Clone for OnceLock<T> {
    fn clone(&self) -> Self {
        OnceLock {
            lock: Lock::new(),
            real: self.real.clone(),
        }
    }
}

impl<T> From<T> for OnceLock<T> {
    fn from(value: T) -> Self {
        OnceLock {
            lock: Lock::new(),
            real: value.into(),
        }
    }
}

impl<T: PartialEq> PartialEq for OnceLock<T> {
    fn eq(&self, other: &Self) -> bool {
        self.real == other.real
    }
}

impl<T: Eq> Eq for OnceLock<T> {}

impl fmt::Debug for Once {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.real.fmt(f)
    }
}

impl<T: fmt::Debug> fmt::Debug for OnceLock<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.real.fmt(f)
    }
}

impl<T: fmt::Debug, F> fmt::Debug for LazyLock<T, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.cell.get() {
            Some(value) => f.debug_tuple("LazyLock").field(value).finish(),
            None => f
                .debug_tuple("LazyLock")
                .field(&format_args!("<uninit>"))
                .finish(),
        }
    }
}
