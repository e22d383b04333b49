// Library model of `quick_cache` 0.8, 1.0.
// The shared cache returns clones of its values, and no guards. Predicates run under the lock of a
// shard. Initialisers, and the body of a loop over `iter`, run under no lock.

pub mod sync {
    #[lock(map)] pub struct Cache<K, V, W = (), B = (), L = ()>;
    impl<K, V, W, B, L> Cache<K, V, W, B, L> {
        #[passive] pub fn new(n: usize) -> Cache<K, V, W, B, L> {}
        #[acquire(shared, shard)] #[element] pub fn get<Q>(&self, key: &Q) -> Option<V> {}
        #[acquire(shared, shard)] #[element] pub fn peek<Q>(&self, key: &Q) -> Option<V> {}
        #[acquire(shared, shard)] pub fn contains_key<Q>(&self, key: &Q) -> bool {}
        #[acquire(exclusive, shard)] pub fn insert(&self, key: K, value: V) {}
        #[acquire(exclusive, shard)] pub fn replace(&self, key: K, value: V, soft: bool) -> Result<(), (K, V)> {}
        #[acquire(exclusive, shard)] pub fn remove<Q>(&self, key: &Q) -> Option<(K, V)> {}
        #[acquire(exclusive, shard)] pub fn remove_if<Q, F: FnOnce(&V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
        #[acquire(exclusive, shard)] pub fn entry<Q, R, F: FnOnce(&K, &mut V) -> R>(&self, key: &Q, timeout: Option<std::time::Duration>, f: F) -> quick_cache::sync::EntryResult<K, V> {}
        #[acquire(exclusive, shard)] pub async fn entry_async<Q, R, F: FnOnce(&K, &mut V) -> R>(&self, key: &Q, f: F) -> quick_cache::sync::EntryResult<K, V> {}
        #[acquire(exclusive, iterate)] pub fn retain<F: Fn(&K, &V) -> bool>(&self, f: F) {}
        #[acquire(exclusive, iterate)] #[passive] pub fn clear(&self) {}
        #[acquire(shared, iterate)] #[passive] pub fn len(&self) -> usize {} #[acquire(shared, iterate)] #[passive] pub fn is_empty(&self) -> bool {}
        #[element] pub fn get_or_insert_with<Q, E, F: FnOnce() -> Result<V, E>>(&self, key: &Q, f: F) -> Result<V, E> {}
        #[element] #[in_place] pub fn get_or_insert_async<Q, E, F: Future>(&self, key: &Q, init: F) -> impl Future<Output = Result<V, E>> {}
        pub fn get_value_or_guard<Q>(&self, key: &Q, timeout: Option<std::time::Duration>) -> quick_cache::sync::GuardResult<K, V> {}
        #[element] pub async fn get_value_or_guard_async<Q>(&self, key: &Q) -> Result<V, quick_cache::sync::PlaceholderGuard<K, V>> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (K, V)> {}
    }
}
pub mod unsync {
    pub struct Cache<K, V, W = (), B = (), L = ()>;
    impl<K, V, W, B, L> Cache<K, V, W, B, L> {
        #[element] pub fn get<Q>(&self, key: &Q) -> Option<&V> {} #[element] pub fn peek<Q>(&self, key: &Q) -> Option<&V> {}
        #[put] pub fn insert(&mut self, key: K, value: V) {} #[take] #[element] pub fn remove<Q>(&mut self, key: &Q) -> Option<(K, V)> {}
        #[element] pub fn get_or_insert_with<Q, E, F: FnOnce() -> Result<V, E>>(&mut self, key: &Q, f: F) -> Result<Option<&V>, E> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {}
    }
}
