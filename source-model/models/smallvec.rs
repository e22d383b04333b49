// Library model of `smallvec` 1.16.
// A vector that stores a few elements inline.

pub struct SmallVec<A>;
impl<A> SmallVec<A> {
    #[passive] pub fn new() -> SmallVec<A> {}
    pub fn with_capacity(n: usize) -> SmallVec<A> {}
    #[put] #[passive] pub fn push(&mut self, value: <A as IntoIterator>::Item) {}
    #[element] #[take] #[passive] pub fn pop(&mut self) -> Option<<A as IntoIterator>::Item> {}
    #[element] #[take] pub fn remove(&mut self, index: usize) -> <A as IntoIterator>::Item {}
    #[element] #[take] pub fn swap_remove(&mut self, index: usize) -> <A as IntoIterator>::Item {}
    #[element] #[take] #[passive] pub fn drain<R>(&mut self, range: R) -> impl Iterator<Item = <A as IntoIterator>::Item> {}
    #[clear] #[passive] pub fn clear(&mut self) {}
    #[same] pub fn clone(&self) -> SmallVec<A> {}
}
impl<A> Deref for SmallVec<A> { type Target = A; }
