//! `Once` and `OnceLock`. A cell counts as a lock that is held while its initialiser runs.

use std::any::type_name;
use std::fmt;
use std::sync::{self as real, OnceState};

use super::initialising::{enter, wait};
use crate::operations::Acquisition;

pub struct Once {
    real: real::Once,
}

pub struct OnceLock<T> {
    real: real::OnceLock<T>,
}

#[allow(clippy::declare_interior_mutable_const, reason = "`std` has it")]
pub const ONCE_INIT: Once = Once::new();

impl Once {
    pub const fn new() -> Once {
        Once {
            real: real::Once::new(),
        }
    }

    #[track_caller]
    pub fn call_once<F: FnOnce()>(&self, initialise: F) {
        if !self.is_completed() {
            const HOW: Acquisition = Acquisition::of("Once", "call_once");
            let (_entered, acquiring) = enter(self, HOW, "Once");
            self.real.call_once(|| {
                drop(acquiring);
                initialise();
            });
        }
    }

    #[track_caller]
    pub fn call_once_force<F: FnOnce(&OnceState)>(&self, initialise: F) {
        if !self.is_completed() {
            const HOW: Acquisition = Acquisition::of("Once", "call_once_force");
            let (_entered, acquiring) = enter(self, HOW, "Once");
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
        if self.is_completed() {
            return;
        }
        let _blocked = wait(self, "a `Once`", "Once");
        self.real.wait();
    }

    #[track_caller]
    pub fn wait_force(&self) {
        if self.is_completed() {
            return;
        }
        let _blocked = wait(self, "a `Once`", "Once");
        self.real.wait_force();
    }
}

impl<T> OnceLock<T> {
    pub const fn new() -> Self {
        OnceLock {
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
        if let Some(value) = self.real.get() {
            return value;
        }
        let _blocked = wait(self, "a `OnceLock`", type_name::<T>());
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
        const HOW: Acquisition = Acquisition::of("OnceLock", "get_or_init");
        let (_entered, acquiring) = enter(self, HOW, type_name::<T>());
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

impl Default for Once {
    fn default() -> Self {
        Self::new()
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
            real: self.real.clone(),
        }
    }
}

impl<T> From<T> for OnceLock<T> {
    fn from(value: T) -> Self {
        OnceLock { real: value.into() }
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
