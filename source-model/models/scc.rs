// Library model of `scc` 2.4, 3.9. An entry locks its bucket exclusively, and may live across an await.

pub use scc::hash_map::HashMap;
pub use scc::hash_set::HashSet;
pub mod hash_map {
    #[lock(map)] pub struct HashMap<K, V, H = ()>;
    impl<K, V, H> HashMap<K, V, H> {
        #[passive] pub fn new() -> HashMap<K, V, H> {} #[passive] pub fn len(&self) -> usize {} #[passive] pub fn is_empty(&self) -> bool {}
        #[acquire(exclusive, shard)] #[element] pub fn entry_sync(&self, key: K) -> Entry<K, V> {}
        #[acquire(exclusive, shard)] #[element] pub async fn entry_async(&self, key: K) -> Entry<K, V> {}
        #[acquire(exclusive, shard)] #[element] pub fn get_sync<Q>(&self, key: &Q) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, shard)] #[element] pub async fn get_async<Q>(&self, key: &Q) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, shard)] pub fn insert_sync(&self, key: K, value: V) -> Result<(), (K, V)> {}
        #[acquire(exclusive, shard)] pub async fn insert_async(&self, key: K, value: V) -> Result<(), (K, V)> {}
        #[acquire(exclusive, shard)] pub fn upsert_sync(&self, key: K, value: V) -> Option<V> {}
        #[acquire(exclusive, shard)] pub async fn upsert_async(&self, key: K, value: V) -> Option<V> {}
        #[acquire(exclusive, shard)] pub fn update_sync<Q, F: FnOnce(&K, &mut V) -> R, R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(exclusive, shard)] pub async fn update_async<Q, F: FnOnce(&K, &mut V) -> R, R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(exclusive, shard)] pub fn remove_sync<Q>(&self, key: &Q) -> Option<(K, V)> {}
        #[acquire(exclusive, shard)] pub async fn remove_async<Q>(&self, key: &Q) -> Option<(K, V)> {}
        #[acquire(exclusive, shard)] pub fn remove_if_sync<Q, F: FnOnce(&mut V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
        #[acquire(exclusive, shard)] pub async fn remove_if_async<Q, F: FnOnce(&mut V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
        #[acquire(shared, shard)] pub fn read_sync<Q, R, F: FnOnce(&K, &V) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(shared, shard)] pub async fn read_async<Q, R, F: FnOnce(&K, &V) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(shared, shard)] pub fn contains_sync<Q>(&self, key: &Q) -> bool {}
        #[acquire(shared, shard)] pub async fn contains_async<Q>(&self, key: &Q) -> bool {}
        #[acquire(shared, iterate)] pub fn iter_sync<F: FnMut(&K, &V) -> bool>(&self, f: F) -> bool {}
        #[acquire(shared, iterate)] pub async fn iter_async<F: FnMut(&K, &V) -> bool>(&self, f: F) -> bool {}
        #[acquire(exclusive, iterate)] pub fn retain_sync<F: FnMut(&K, &mut V) -> bool>(&self, f: F) {}
        #[acquire(exclusive, iterate)] pub async fn retain_async<F: FnMut(&K, &mut V) -> bool>(&self, f: F) {}
        #[acquire(exclusive, iterate)] pub fn clear_sync(&self) {}
        #[acquire(exclusive, iterate)] pub async fn clear_async(&self) {}
        #[acquire(exclusive, iterate)] #[element] pub fn begin_sync(&self) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, iterate)] #[element] pub async fn begin_async(&self) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, iterate)] #[element] pub fn any_sync<F: FnMut(&K, &V) -> bool>(&self, f: F) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, iterate)] #[element] pub async fn any_async<F: FnMut(&K, &V) -> bool>(&self, f: F) -> Option<OccupiedEntry<K, V>> {}
        #[acquire(exclusive, iterate)] pub fn iter_mut_sync<F: FnMut(scc::hash_map::ConsumableEntry<K, V>) -> bool>(&self, f: F) -> bool {}
        #[acquire(exclusive, iterate)] pub async fn iter_mut_async<F: FnMut(scc::hash_map::ConsumableEntry<K, V>) -> bool>(&self, f: F) -> bool {}
        #[acquire(exclusive, shard)] #[element] pub fn replace_sync(&self, key: K) -> ReplaceResult<K, V> {}
        #[acquire(exclusive, shard)] #[element] pub async fn replace_async(&self, key: K) -> ReplaceResult<K, V> {}
        #[acquire(exclusive, shard, try)] #[element] pub fn try_entry(&self, key: K) -> Option<Entry<K, V>> {}
        #[acquire(shared, iterate)] pub fn clone(&self) -> HashMap<K, V, H> {}
        #[version("<3")] #[acquire(exclusive, shard)] #[element] pub fn entry(&self, key: K) -> Entry<K, V> {}
        #[version("<3")] #[acquire(exclusive, shard)] #[element] pub fn get<Q>(&self, key: &Q) -> Option<OccupiedEntry<K, V>> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn insert(&self, key: K, value: V) -> Result<(), (K, V)> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn upsert(&self, key: K, value: V) -> Option<V> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn update<Q, F: FnOnce(&K, &mut V) -> R, R>(&self, key: &Q, f: F) -> Option<R> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn remove<Q>(&self, key: &Q) -> Option<(K, V)> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn remove_if<Q, F: FnOnce(&mut V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
        #[version("<3")] #[acquire(shared, shard)] pub fn read<Q, R, F: FnOnce(&K, &V) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[version("<3")] #[acquire(shared, shard)] pub fn contains<Q>(&self, key: &Q) -> bool {}
        #[version("<3")] #[acquire(exclusive, iterate)] pub fn retain<F: FnMut(&K, &mut V) -> bool>(&self, f: F) {}
        #[version("<3")] #[acquire(exclusive, iterate)] pub fn clear(&self) {}
    }
    impl<K, V, H> Debug for HashMap<K, V, H> { #[acquire(shared, iterate)] fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {} }
    #[guard(task)] pub enum ReplaceResult<K, V> { Replaced(OccupiedEntry<K, V>, K), NotReplaced(VacantEntry<K, V>) }
    #[guard(task)] pub enum Entry<K, V> { Occupied(OccupiedEntry<K, V>), Vacant(VacantEntry<K, V>) }
    impl<K, V> Entry<K, V> {
        #[same] pub fn or_insert(self, value: V) -> OccupiedEntry<K, V> {} #[same] pub fn or_default(self) -> OccupiedEntry<K, V> {}
        #[same] pub fn or_insert_with<F: FnOnce() -> V>(self, f: F) -> OccupiedEntry<K, V> {} #[same] pub fn insert_entry(self, value: V) -> OccupiedEntry<K, V> {}
        #[same] pub fn or_insert_with_key<F: FnOnce(&K) -> V>(self, f: F) -> OccupiedEntry<K, V> {}
        #[same] pub fn and_modify<F: FnOnce(&mut V)>(self, f: F) -> Entry<K, V> {}
    }
    #[guard(task)] pub struct OccupiedEntry<K, V>;
    impl<K, V> OccupiedEntry<K, V> {
        #[same] pub fn get(&self) -> &V {} #[same] pub fn get_mut(&mut self) -> &mut V {} pub fn key(&self) -> &K {}
        #[same] pub fn insert(&mut self, value: V) -> V {} #[same] pub fn remove(self) -> V {} #[same] pub fn remove_entry(self) -> (K, V) {}
        #[same] pub fn next_sync(self) -> Option<OccupiedEntry<K, V>> {}
    }
    impl<K, V> Deref for OccupiedEntry<K, V> { type Target = V; }
    #[guard(task)] pub struct VacantEntry<K, V>;
    impl<K, V> VacantEntry<K, V> { #[same] pub fn insert_entry(self, value: V) -> OccupiedEntry<K, V> {} pub fn into_key(self) -> K {} }
}
pub mod hash_set {
    #[lock(map)] pub struct HashSet<K, H = ()>;
    impl<K, H> HashSet<K, H> {
        #[passive] pub fn new() -> HashSet<K, H> {} #[passive] pub fn len(&self) -> usize {} #[passive] pub fn is_empty(&self) -> bool {}
        #[acquire(exclusive, shard)] pub fn insert_sync(&self, key: K) -> Result<(), K> {}
        #[acquire(exclusive, shard)] pub async fn insert_async(&self, key: K) -> Result<(), K> {}
        #[acquire(exclusive, shard)] pub fn replace_sync(&self, key: K) -> Option<K> {}
        #[acquire(exclusive, shard)] pub async fn replace_async(&self, key: K) -> Option<K> {}
        #[acquire(exclusive, shard)] pub fn remove_sync<Q>(&self, key: &Q) -> Option<K> {}
        #[acquire(exclusive, shard)] pub async fn remove_async<Q>(&self, key: &Q) -> Option<K> {}
        #[acquire(exclusive, shard)] pub fn remove_if_sync<Q, F: FnOnce() -> bool>(&self, key: &Q, f: F) -> Option<K> {}
        #[acquire(exclusive, shard)] pub async fn remove_if_async<Q, F: FnOnce() -> bool>(&self, key: &Q, f: F) -> Option<K> {}
        #[acquire(shared, shard)] pub fn read_sync<Q, R, F: FnOnce(&K) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(shared, shard)] pub async fn read_async<Q, R, F: FnOnce(&K) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[acquire(shared, shard)] pub fn contains_sync<Q>(&self, key: &Q) -> bool {}
        #[acquire(shared, shard)] pub async fn contains_async<Q>(&self, key: &Q) -> bool {}
        #[acquire(shared, iterate)] pub fn iter_sync<F: FnMut(&K) -> bool>(&self, f: F) -> bool {}
        #[acquire(shared, iterate)] pub async fn iter_async<F: FnMut(&K) -> bool>(&self, f: F) -> bool {}
        #[acquire(exclusive, iterate)] pub fn retain_sync<F: FnMut(&K) -> bool>(&self, f: F) {}
        #[acquire(exclusive, iterate)] pub async fn retain_async<F: FnMut(&K) -> bool>(&self, f: F) {}
        #[acquire(exclusive, iterate)] pub fn clear_sync(&self) {}
        #[acquire(exclusive, iterate)] pub async fn clear_async(&self) {}
        #[acquire(exclusive, iterate)] #[element] pub fn begin_sync(&self) -> Option<OccupiedEntry<K>> {}
        #[acquire(exclusive, iterate)] #[element] pub async fn begin_async(&self) -> Option<OccupiedEntry<K>> {}
        #[acquire(exclusive, iterate)] #[element] pub fn any_sync<F: FnMut(&K) -> bool>(&self, f: F) -> Option<OccupiedEntry<K>> {}
        #[acquire(exclusive, iterate)] #[element] pub async fn any_async<F: FnMut(&K) -> bool>(&self, f: F) -> Option<OccupiedEntry<K>> {}
        #[acquire(exclusive, iterate)] pub fn iter_mut_sync<F: FnMut(scc::hash_set::ConsumableEntry<K>) -> bool>(&self, f: F) -> bool {}
        #[acquire(exclusive, iterate)] pub async fn iter_mut_async<F: FnMut(scc::hash_set::ConsumableEntry<K>) -> bool>(&self, f: F) -> bool {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn insert(&self, key: K) -> Result<(), K> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn remove<Q>(&self, key: &Q) -> Option<K> {}
        #[version("<3")] #[acquire(exclusive, shard)] pub fn remove_if<Q, F: FnOnce() -> bool>(&self, key: &Q, f: F) -> Option<K> {}
        #[version("<3")] #[acquire(shared, shard)] pub fn read<Q, R, F: FnOnce(&K) -> R>(&self, key: &Q, f: F) -> Option<R> {}
        #[version("<3")] #[acquire(shared, shard)] pub fn contains<Q>(&self, key: &Q) -> bool {}
        #[version("<3")] #[acquire(exclusive, iterate)] pub fn retain<F: FnMut(&K) -> bool>(&self, f: F) {}
        #[version("<3")] #[acquire(exclusive, iterate)] pub fn clear(&self) {}
    }
    #[guard(task)] pub struct OccupiedEntry<K>;
    impl<K> OccupiedEntry<K> {
        #[same] pub fn get(&self) -> &K {} #[same] pub fn remove_entry(self) -> K {}
        #[same] pub fn next_sync(self) -> Option<OccupiedEntry<K>> {}
    }
    impl<K> Deref for OccupiedEntry<K> { type Target = K; }
}
