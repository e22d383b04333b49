// Library model of `slab` 0.4.
// A map that chooses its own integer keys, and whose values may be locks.

pub struct Slab<T>; pub struct VacantEntry<T>;
impl<T> Slab<T> {
    #[element] pub fn get(&self, key: usize) -> Option<&T> {} #[element] pub fn get_mut(&mut self, key: usize) -> Option<&mut T> {}
    #[element] pub fn get_unchecked(&self, key: usize) -> &T {} #[element] pub fn get_unchecked_mut(&mut self, key: usize) -> &mut T {}
    #[put] pub fn insert(&mut self, value: T) -> usize {} #[element] pub fn vacant_entry(&mut self) -> VacantEntry<T> {}
    #[take] #[element] pub fn remove(&mut self, key: usize) -> T {} #[take] #[element] pub fn try_remove(&mut self, key: usize) -> Option<T> {}
    #[take] #[element] #[passive] pub fn drain(&mut self) -> impl Iterator<Item = T> {}
    #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (usize, &T)> {} #[element] #[passive] pub fn iter_mut(&mut self) -> impl Iterator<Item = (usize, &mut T)> {}
    #[element] pub fn into_iter(self) -> impl Iterator<Item = (usize, T)> {}
    #[element] #[drops] pub fn retain<F: FnMut(usize, &mut T) -> bool>(&mut self, f: F) {}
    #[element] pub fn compact<F: FnMut(&mut T, usize, usize) -> bool>(&mut self, f: F) {}
    #[clear] #[passive] pub fn clear(&mut self) {} pub fn contains(&self, key: usize) -> bool {}
}
impl<T> IntoIterator for Slab<T> { type Item = (usize, T); }
impl<T> VacantEntry<T> { #[same] pub fn insert(self, value: T) -> &mut T {} pub fn key(&self) -> usize {} }
