// Library model of `lru` 0.19.
// A map of limited size, whose values may be locks.

pub struct LruCache<K, V, S = ()>;
impl<K, V, S> LruCache<K, V, S> {
    pub fn unbounded() -> LruCache<K, V, S> {}
    #[element] pub fn get<Q>(&mut self, key: &Q) -> Option<&V> {} #[element] pub fn get_mut<Q>(&mut self, key: &Q) -> Option<&mut V> {}
    #[element] pub fn peek<Q>(&self, key: &Q) -> Option<&V> {} #[element] pub fn peek_mut<Q>(&mut self, key: &Q) -> Option<&mut V> {}
    #[element] pub fn peek_lru(&self) -> Option<(&K, &V)> {} #[element] pub fn peek_mru(&self) -> Option<(&K, &V)> {}
    #[element] pub fn get_or_insert<F: FnOnce() -> V>(&mut self, key: K, f: F) -> &V {}
    #[element] pub fn get_or_insert_mut<F: FnOnce() -> V>(&mut self, key: K, f: F) -> &mut V {}
    #[element] pub fn get_or_insert_ref<Q, F: FnOnce() -> V>(&mut self, key: &Q, f: F) -> &V {}
    #[element] pub fn try_get_or_insert<F: FnOnce() -> Result<V, E>, E>(&mut self, key: K, f: F) -> Result<&V, E> {}
    #[element] pub fn try_get_or_insert_mut<F: FnOnce() -> Result<V, E>, E>(&mut self, key: K, f: F) -> Result<&mut V, E> {}
    #[put] #[element] pub fn put(&mut self, key: K, value: V) -> Option<V> {} #[put] #[element] #[passive] pub fn push(&mut self, key: K, value: V) -> Option<(K, V)> {}
    #[take] #[element] #[passive] pub fn pop<Q>(&mut self, key: &Q) -> Option<V> {} #[take] #[element] pub fn pop_entry<Q>(&mut self, key: &Q) -> Option<(K, V)> {}
    #[take] #[element] pub fn pop_lru(&mut self) -> Option<(K, V)> {} #[take] #[element] pub fn pop_mru(&mut self) -> Option<(K, V)> {}
    #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {} #[element] #[passive] pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {}
    #[element] #[drops] pub fn retain<F: FnMut(&K, &mut V) -> bool>(&mut self, f: F) {}
    #[clear] #[passive] pub fn clear(&mut self) {} pub fn contains<Q>(&self, key: &Q) -> bool {}
}
impl<K, V, S> IntoIterator for LruCache<K, V, S> { type Item = (K, V); }
