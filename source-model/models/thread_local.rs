// Library model of `thread_local` 1.1.
// One value per thread. No operation blocks.

pub struct ThreadLocal<T>;
impl<T> ThreadLocal<T> {
    #[same] #[passive] pub fn new() -> ThreadLocal<T> {}
    #[same] pub fn with_capacity(n: usize) -> ThreadLocal<T> {}
    #[element] pub fn get(&self) -> Option<&T> {}
    #[element] pub fn get_or<F: FnOnce() -> T>(&self, f: F) -> &T {}
    #[element] pub fn get_or_default(&self) -> &T {}
    #[element] pub fn get_or_try<E, F: FnOnce() -> Result<T, E>>(&self, f: F) -> Result<&T, E> {}
    #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = &T> {}
    #[element] #[passive] pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {}
    #[passive] pub fn clear(&mut self) {}
}
