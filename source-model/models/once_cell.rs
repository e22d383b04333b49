// Library model of `once_cell` 1.21. A cell is no lock: it only waits until it is initialised.

pub mod sync {
    pub struct Lazy<T, F>;
    impl<T, F> Lazy<T, F> {
        #[same] #[lazy] #[passive] pub fn new<G: FnOnce() -> T>(f: G) -> Lazy<T, G> {}
        #[same] pub fn force(lazy: &Lazy<T, F>) -> &T {}
        #[same] pub fn force_mut(lazy: &mut Lazy<T, F>) -> &mut T {}
    }
    impl<T, F> Deref for Lazy<T, F> { type Target = T; }
    pub struct OnceCell<T>;
    impl<T> OnceCell<T> {
        #[passive] pub fn new() -> OnceCell<T> {} pub const fn with_value(value: T) -> OnceCell<T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[same] pub fn get_or_init<F: FnOnce() -> T>(&self, f: F) -> &T {}
        #[same] pub fn get_or_try_init<E, F: FnOnce() -> Result<T, E>>(&self, f: F) -> Result<&T, E> {}
        #[put] pub fn set(&self, value: T) -> Result<(), T> {}
        #[same] pub fn try_insert(&self, value: T) -> Result<&T, (&T, T)> {}
        #[same] pub fn wait(&self) -> &T {}
        #[same] pub fn get_unchecked(&self) -> &T {}
        #[same] pub fn get_mut(&mut self) -> Option<&mut T> {}
        #[same] pub fn into_inner(self) -> Option<T> {}
        #[same] #[take] #[passive] pub fn take(&mut self) -> Option<T> {}
    }
}
pub mod unsync { pub use once_cell::sync::{Lazy, OnceCell}; }
pub mod race {
    pub struct OnceBox<T>;
    impl<T> OnceBox<T> {
        #[passive] pub fn new() -> OnceBox<T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[same] pub fn get_or_init<F: FnOnce() -> Box<T>>(&self, f: F) -> &T {}
        #[same] pub fn get_or_try_init<E, F: FnOnce() -> Result<Box<T>, E>>(&self, f: F) -> Result<&T, E> {}
    }
    pub struct OnceRef<T>;
    impl<T> OnceRef<T> {
        #[passive] pub fn new() -> OnceRef<T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[same] pub fn get_or_init<F: FnOnce() -> &T>(&self, f: F) -> &T {}
        #[same] pub fn get_or_try_init<E, F: FnOnce() -> Result<&T, E>>(&self, f: F) -> Result<&T, E> {}
    }
    pub struct OnceBool;
    impl OnceBool {
        #[passive] pub fn new() -> OnceBool {}
        pub fn get(&self) -> Option<bool> {}
        pub fn get_or_init<F: FnOnce() -> bool>(&self, f: F) -> bool {}
        pub fn get_or_try_init<E, F: FnOnce() -> Result<bool, E>>(&self, f: F) -> Result<bool, E> {}
    }
    pub struct OnceNonZeroUsize;
    impl OnceNonZeroUsize {
        #[passive] pub fn new() -> OnceNonZeroUsize {}
        pub fn get(&self) -> Option<usize> {}
        pub fn get_or_init<F: FnOnce() -> usize>(&self, f: F) -> usize {}
        pub fn get_or_try_init<E, F: FnOnce() -> Result<usize, E>>(&self, f: F) -> Result<usize, E> {}
    }
}
