//! `LazyLock`. It cannot wrap the real one, which does not tell when its initialiser starts.

use std::any::type_name;
use std::cell::UnsafeCell;
use std::fmt;
use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Once;

use super::initialising::enter;
use crate::operations::Acquisition;

pub struct LazyLock<T, F = fn() -> T> {
    once: Once,
    content: UnsafeCell<Content<T, F>>,
}

/// The initialiser until `once` runs, the value if it has completed, and neither if it is poisoned.
union Content<T, F> {
    initialiser: ManuallyDrop<F>,
    value: ManuallyDrop<T>,
}

impl<T, F: FnOnce() -> T> LazyLock<T, F> {
    pub const fn new(initialise: F) -> Self {
        let initialiser = ManuallyDrop::new(initialise);
        LazyLock {
            once: Once::new(),
            content: UnsafeCell::new(Content { initialiser }),
        }
    }

    #[track_caller]
    pub fn force(this: &Self) -> &T {
        if let Some(value) = Self::get(this) {
            return value;
        }
        const HOW: Acquisition = Acquisition::of("LazyLock", "force");
        let (_entered, acquiring) = enter(this, HOW, type_name::<T>());
        this.once.call_once_force(|state| {
            drop(acquiring);
            assert!(
                !state.is_poisoned(),
                "LazyLock instance has previously been poisoned"
            );
            // SAFETY: this is the first run of `once`, which nothing overlaps.
            unsafe {
                let content = &mut *this.content.get();
                let initialise = ManuallyDrop::take(&mut content.initialiser);
                content.value = ManuallyDrop::new(initialise());
            }
        });
        Self::get(this).expect("the cell was just filled")
    }

    pub fn force_mut(this: &mut Self) -> &mut T {
        Self::force(this);
        Self::get_mut(this).expect("the cell was just filled")
    }
}

impl<T, F> LazyLock<T, F> {
    pub fn get(this: &Self) -> Option<&T> {
        if !this.once.is_completed() {
            return None;
        }
        // SAFETY: a completed cell has its value, which no shared borrow changes.
        Some(unsafe { &(*this.content.get()).value })
    }

    pub fn get_mut(this: &mut Self) -> Option<&mut T> {
        if !this.once.is_completed() {
            return None;
        }
        // SAFETY: a completed cell has its value.
        Some(unsafe { &mut this.content.get_mut().value })
    }
}

impl<T, F> Drop for LazyLock<T, F> {
    fn drop(&mut self) {
        // Only a run of a `Once` learns whether it is poisoned. A completed one does not run.
        let mut is_poisoned = None;
        self.once
            .call_once_force(|state| is_poisoned = Some(state.is_poisoned()));
        let content = self.content.get_mut();
        // SAFETY: each arm drops the field that `Content` has in that state.
        unsafe {
            match is_poisoned {
                None => ManuallyDrop::drop(&mut content.value),
                Some(false) => ManuallyDrop::drop(&mut content.initialiser),
                Some(true) => {}
            }
        }
    }
}

impl<T, F> From<T> for LazyLock<T, F> {
    fn from(value: T) -> Self {
        let once = Once::new();
        let value = ManuallyDrop::new(value);
        once.call_once(|| {});
        LazyLock {
            once,
            content: UnsafeCell::new(Content { value }),
        }
    }
}

// SAFETY: any thread may take the initialiser and make the value, and only the value is shared.
unsafe impl<T: Send + Sync, F: Send> Sync for LazyLock<T, F> {}
impl<T: UnwindSafe + RefUnwindSafe, F: UnwindSafe> RefUnwindSafe for LazyLock<T, F> {}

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

impl<T: fmt::Debug, F> fmt::Debug for LazyLock<T, F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Self::get(self) {
            Some(value) => f.debug_tuple("LazyLock").field(value).finish(),
            None => f
                .debug_tuple("LazyLock")
                .field(&format_args!("<uninit>"))
                .finish(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_content_is_dropped_once_in_each_state() {
        let counted = Arc::new(());
        let [fresh, mut forced, poisoned] = [false, false, true].map(|fails| {
            let clone = Arc::clone(&counted);
            LazyLock::new(move || {
                assert!(!fails);
                vec![clone; 2]
            })
        });
        let ready: LazyLock<Arc<()>> = Arc::clone(&counted).into();

        forced.push(Arc::clone(&ready));
        for _ in 0..2 {
            assert!(catch_unwind(|| poisoned.len()).is_err());
        }
        assert_eq!([&fresh, &poisoned].map(LazyLock::get), [None, None]);
        assert_eq!(Arc::strong_count(&counted), 6);
        drop((fresh, forced, poisoned, ready));
        assert_eq!(Arc::strong_count(&counted), 1);
    }
}
