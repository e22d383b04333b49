// Library model of `indexmap` 2.15.
// A map and a set that keep their order, and whose elements may be locks.

pub use indexmap::map::IndexMap;
pub use indexmap::set::IndexSet;
pub mod map {
    pub use std::collections::hash_map::{Entry, OccupiedEntry, VacantEntry};
    pub struct IndexMap<K, V, S = ()>;
    impl<K, V, S> IndexMap<K, V, S> {
        #[element] #[by_key] pub fn get<Q>(&self, key: &Q) -> Option<&V> {} #[element] #[by_key] pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V> {}
        #[element] pub fn get_index(&self, at: usize) -> Option<(&K, &V)> {} #[element] pub fn get_index_mut(&mut self, at: usize) -> Option<(&K, &mut V)> {}
        #[element] #[passive] pub fn first(&self) -> Option<(&K, &V)> {} #[element] #[passive] pub fn last(&self) -> Option<(&K, &V)> {}
        #[put] #[element] #[by_key] pub fn insert(&mut self, key: K, value: V) -> Option<V> {} #[element] #[by_key] pub fn entry(&mut self, key: K) -> Entry<K, V> {}
        #[take] #[element] #[by_key] pub fn remove<Q>(&mut self, key: &Q) -> Option<V> {} #[take] #[element] #[passive] pub fn pop(&mut self) -> Option<(K, V)> {}
        #[take] #[element] pub fn swap_remove<Q>(&mut self, key: &Q) -> Option<V> {} #[take] #[element] pub fn shift_remove<Q>(&mut self, key: &Q) -> Option<V> {}
        #[take] #[element] #[passive] pub fn drain<R>(&mut self, range: R) -> impl Iterator<Item = (K, V)> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {} #[element] #[passive] pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {}
        #[element] #[passive] pub fn values(&self) -> impl Iterator<Item = &V> {} #[element] #[passive] pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {}
        #[element] pub fn into_iter(self) -> impl Iterator<Item = (K, V)> {} #[element] pub fn into_values(self) -> impl Iterator<Item = V> {}
        #[passive] pub fn keys(&self) -> impl Iterator<Item = &K> {} #[by_key] pub fn contains_key<Q>(&self, key: &Q) -> bool {} pub fn extend<I: IntoIterator>(&mut self, items: I) {}
        #[element] #[drops] pub fn retain<F: FnMut(&K, &mut V) -> bool>(&mut self, f: F) {} #[clear] #[passive] pub fn clear(&mut self) {}
        pub fn sort_by<F: FnMut(&K, &V, &K, &V) -> std::cmp::Ordering>(&mut self, f: F) {}
    }
    impl<K, V, S> IntoIterator for IndexMap<K, V, S> { type Item = (K, V); }
    impl<K, V, S> FromIterator<(K, V)> for IndexMap<K, V, S> {}
}
pub mod set {
    pub struct IndexSet<T, S = ()>;
    impl<T, S> IndexSet<T, S> {
        #[element] pub fn get<Q>(&self, value: &Q) -> Option<&T> {} #[element] pub fn get_index(&self, at: usize) -> Option<&T> {}
        #[element] #[passive] pub fn first(&self) -> Option<&T> {} #[element] #[passive] pub fn last(&self) -> Option<&T> {}
        #[put] pub fn insert(&mut self, value: T) -> bool {} #[take] #[element] #[passive] pub fn pop(&mut self) -> Option<T> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = &T> {} #[element] pub fn into_iter(self) -> impl Iterator<Item = T> {}
        #[element] #[drops] pub fn retain<F: FnMut(&T) -> bool>(&mut self, f: F) {} #[clear] #[passive] pub fn clear(&mut self) {}
    }
    impl<T, S> IntoIterator for IndexSet<T, S> { type Item = T; }
    impl<T, S> FromIterator<T> for IndexSet<T, S> {}
}
