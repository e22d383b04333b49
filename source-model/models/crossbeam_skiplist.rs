// Library model of `crossbeam_skiplist` 0.1.
// Lock-free maps and sets, whose elements may be locks.

pub mod map {
    pub struct SkipMap<K, V>;
    impl<K, V> SkipMap<K, V> {
        #[passive] pub fn new() -> SkipMap<K, V> {}
        #[element] #[by_key] pub fn get<Q>(&self, key: &Q) -> Option<Entry<K, V>> {}
        #[element] pub fn get_or_insert(&self, key: K, value: V) -> Entry<K, V> {}
        #[element] pub fn get_or_insert_with<F: FnOnce() -> V>(&self, key: K, value: F) -> Entry<K, V> {}
        #[element] #[by_key] pub fn insert(&self, key: K, value: V) -> Entry<K, V> {}
        #[element] #[by_key] pub fn remove<Q>(&self, key: &Q) -> Option<Entry<K, V>> {}
        #[element] pub fn front(&self) -> Option<Entry<K, V>> {}
        #[element] pub fn back(&self) -> Option<Entry<K, V>> {}
        #[element] #[passive] pub fn pop_front(&self) -> Option<Entry<K, V>> {}
        #[element] #[passive] pub fn pop_back(&self) -> Option<Entry<K, V>> {}
        #[element] pub fn lower_bound<Q>(&self, bound: Q) -> Option<Entry<K, V>> {}
        #[element] pub fn upper_bound<Q>(&self, bound: Q) -> Option<Entry<K, V>> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = Entry<K, V>> {}
        #[element] pub fn range<Q, R>(&self, range: R) -> impl Iterator<Item = Entry<K, V>> {}
        #[by_key] pub fn contains_key<Q>(&self, key: &Q) -> bool {}
        #[passive] pub fn len(&self) -> usize {}
        #[passive] pub fn is_empty(&self) -> bool {}
        #[passive] pub fn clear(&self) {}
    }
    impl<K, V> IntoIterator for SkipMap<K, V> { type Item = Entry<K, V>; }
    pub struct Entry<K, V>;
    impl<K, V> Entry<K, V> {
        pub fn key(&self) -> &K {}
        #[same] pub fn value(&self) -> &V {}
        pub fn is_removed(&self) -> bool {}
        #[same] pub fn next(&self) -> Option<Entry<K, V>> {}
        #[same] pub fn prev(&self) -> Option<Entry<K, V>> {}
        pub fn remove(&self) -> bool {}
    }
}
pub mod set {
    pub struct SkipSet<T>;
    impl<T> SkipSet<T> {
        #[passive] pub fn new() -> SkipSet<T> {}
        #[element] pub fn get<Q>(&self, key: &Q) -> Option<Entry<T>> {}
        #[element] pub fn insert(&self, key: T) -> Entry<T> {}
        #[element] pub fn remove<Q>(&self, key: &Q) -> Option<Entry<T>> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = Entry<T>> {}
        pub fn contains<Q>(&self, key: &Q) -> bool {}
        #[passive] pub fn len(&self) -> usize {}
        #[passive] pub fn is_empty(&self) -> bool {}
        #[passive] pub fn clear(&self) {}
    }
    pub struct Entry<T>;
    impl<T> Entry<T> { #[same] pub fn value(&self) -> &T {} pub fn remove(&self) -> bool {} }
    impl<T> Deref for Entry<T> { type Target = T; }
}
pub use crossbeam_skiplist::map::SkipMap;
pub use crossbeam_skiplist::set::SkipSet;
