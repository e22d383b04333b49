// Library model of `dashmap` 5.5, 6.2, 7.0. References, entries and iterators hold the lock of a
// shard. A requirement must name a pre-release to match the release candidates of 7.0.

pub use dashmap::mapref::entry::{Entry, OccupiedEntry, VacantEntry};
#[lock(map)] pub struct DashMap<K, V, S = ()>;
impl<K, V, S> DashMap<K, V, S> {
    #[passive] pub fn new() -> DashMap<K, V, S> {}
    pub fn with_capacity(n: usize) -> DashMap<K, V, S> {}
    pub fn with_hasher(s: S) -> DashMap<K, V, S> {}
    pub fn with_shard_amount(n: usize) -> DashMap<K, V, S> {}
    pub fn with_capacity_and_hasher(n: usize, s: S) -> DashMap<K, V, S> {}
    pub fn with_capacity_and_shard_amount(n: usize, shards: usize) -> DashMap<K, V, S> {}
    pub fn with_hasher_and_shard_amount(s: S, shards: usize) -> DashMap<K, V, S> {}
    pub fn with_capacity_and_hasher_and_shard_amount(n: usize, s: S, shards: usize) -> DashMap<K, V, S> {}
    #[acquire(shared, shard)] #[element] #[by_key] pub fn get<Q>(&self, key: &Q) -> Option<Ref<K, V>> {}
    #[acquire(exclusive, shard)] #[element] #[by_key] pub fn get_mut<Q>(&self, key: &Q) -> Option<RefMut<K, V>> {}
    #[acquire(shared, shard, try)] #[element] pub fn try_get<Q>(&self, key: &Q) -> TryResult<Ref<K, V>> {}
    #[acquire(exclusive, shard, try)] #[element] pub fn try_get_mut<Q>(&self, key: &Q) -> TryResult<RefMut<K, V>> {}
    #[acquire(exclusive, shard)] #[element] #[by_key] pub fn entry(&self, key: K) -> Entry<K, V> {}
    #[acquire(exclusive, shard, try)] #[element] pub fn try_entry(&self, key: K) -> Option<Entry<K, V>> {}
    #[acquire(exclusive, shard)] #[element] #[version(">=7.0.0-0")] pub fn entry_ref<Q>(&self, key: &Q) -> mapref::entry_ref::EntryRef<K, Q, V> {}
    #[acquire(exclusive, shard)] #[by_key] pub fn insert(&self, key: K, value: V) -> Option<V> {}
    #[acquire(exclusive, shard)] #[by_key] pub fn remove<Q>(&self, key: &Q) -> Option<(K, V)> {}
    #[acquire(exclusive, shard)] pub fn remove_if<Q, F: FnOnce(&K, &V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
    #[acquire(exclusive, shard)] pub fn remove_if_mut<Q, F: FnOnce(&K, &mut V) -> bool>(&self, key: &Q, f: F) -> Option<(K, V)> {}
    #[acquire(exclusive, shard)] pub fn alter<Q, F: FnOnce(&K, V) -> V>(&self, key: &Q, f: F) {}
    #[acquire(exclusive, iterate)] pub fn alter_all<F: FnMut(&K, V) -> V>(&self, f: F) {}
    #[acquire(exclusive, iterate)] pub fn retain<F: FnMut(&K, &mut V) -> bool>(&self, f: F) {}
    #[acquire(exclusive, iterate)] #[passive] pub fn clear(&self) {}
    #[acquire(exclusive, iterate)] pub fn shrink_to_fit(&self) {}
    #[acquire(shared, shard)] #[by_key] pub fn contains_key<Q>(&self, key: &Q) -> bool {}
    #[acquire(shared, shard)] pub fn view<Q, R, F: FnOnce(&K, &V) -> R>(&self, key: &Q, f: F) -> Option<R> {}
    #[acquire(shared, iterate)] #[passive] pub fn len(&self) -> usize {}
    #[acquire(shared, iterate)] #[passive] pub fn is_empty(&self) -> bool {}
    #[acquire(shared, iterate)] pub fn capacity(&self) -> usize {}
    #[acquire(shared, iterate)] #[element] #[passive] pub fn iter(&self) -> Iter<RefMulti<K, V>> {}
    #[acquire(exclusive, iterate)] #[element] #[passive] pub fn iter_mut(&self) -> Iter<RefMutMulti<K, V>> {}
    #[acquire(shared, iterate)] #[element] pub fn par_iter(&self) -> Iter<RefMulti<K, V>> {}
    #[acquire(exclusive, iterate)] #[element] pub fn par_iter_mut(&self) -> Iter<RefMutMulti<K, V>> {}
    #[element] pub fn into_iter(self) -> impl Iterator<Item = (K, V)> {}
    #[same] pub fn into_read_only(self) -> ReadOnlyView<K, V, S> {}
    #[acquire(shared, iterate)] pub fn clone(&self) -> DashMap<K, V, S> {}
}
impl<K, V, S> Debug for DashMap<K, V, S> { #[acquire(shared, iterate)] fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {} }
impl<K, V, S> Shl for DashMap<K, V, S> { #[acquire(exclusive, shard)] fn shl(&self, pair: (K, V)) -> Option<V> {} }
impl<K, V, S> Shr for DashMap<K, V, S> { #[acquire(shared, shard)] fn shr(&self, key: &K) -> Ref<K, V> {} }
impl<K, V, S> BitOr for DashMap<K, V, S> { #[acquire(exclusive, shard)] fn bitor(&self, key: &K) -> RefMut<K, V> {} }
impl<K, V, S> Sub for DashMap<K, V, S> { #[acquire(exclusive, shard)] fn sub(&self, key: &K) -> Option<(K, V)> {} }
impl<K, V, S> BitAnd for DashMap<K, V, S> { #[acquire(shared, shard)] fn bitand(&self, key: &K) -> bool {} }
impl<K, V, S> IntoIterator for DashMap<K, V, S> { type Item = (K, V); }
impl<K, V, S> FromIterator<(K, V)> for DashMap<K, V, S> {}
#[lock(map)] pub struct DashSet<K, S = ()>;
impl<K, S> DashSet<K, S> {
    #[passive] pub fn new() -> DashSet<K, S> {}
    pub fn with_capacity(n: usize) -> DashSet<K, S> {}
    pub fn with_hasher(s: S) -> DashSet<K, S> {}
    pub fn with_capacity_and_hasher(n: usize, s: S) -> DashSet<K, S> {}
    #[acquire(exclusive, shard)] pub fn insert(&self, key: K) -> bool {}
    #[acquire(exclusive, shard)] pub fn remove<Q>(&self, key: &Q) -> Option<K> {}
    #[acquire(exclusive, shard)] pub fn remove_if<Q, F: FnOnce(&K) -> bool>(&self, key: &Q, f: F) -> Option<K> {}
    #[acquire(shared, shard)] pub fn contains<Q>(&self, key: &Q) -> bool {}
    #[acquire(shared, shard)] #[element] pub fn get<Q>(&self, key: &Q) -> Option<setref::one::Ref<K>> {}
    #[acquire(exclusive, iterate)] pub fn retain<F: FnMut(&K) -> bool>(&self, f: F) {}
    #[acquire(exclusive, iterate)] #[passive] pub fn clear(&self) {}
    #[acquire(exclusive, iterate)] pub fn shrink_to_fit(&self) {}
    #[acquire(shared, iterate)] #[passive] pub fn len(&self) -> usize {}
    #[acquire(shared, iterate)] #[passive] pub fn is_empty(&self) -> bool {}
    #[acquire(shared, iterate)] pub fn capacity(&self) -> usize {}
    #[acquire(shared, iterate)] #[element] #[passive] pub fn iter(&self) -> Iter<setref::multiple::RefMulti<K>> {}
    #[acquire(shared, iterate)] #[element] pub fn par_iter(&self) -> Iter<setref::multiple::RefMulti<K>> {}
    #[element] pub fn into_iter(self) -> impl Iterator<Item = K> {}
    #[acquire(shared, iterate)] pub fn clone(&self) -> DashSet<K, S> {}
}
impl<K, S> Debug for DashSet<K, S> { #[acquire(shared, iterate)] fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {} }
impl<K, S> IntoIterator for DashSet<K, S> { type Item = K; }
impl<K, S> FromIterator<K> for DashSet<K, S> {}
pub struct ReadOnlyView<K, V, S = ()>;
impl<K, V, S> ReadOnlyView<K, V, S> {
    #[element] pub fn get<Q>(&self, key: &Q) -> Option<&V> {}
    #[element] pub fn get_key_value<Q>(&self, key: &Q) -> Option<(&K, &V)> {}
    #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {}
    #[element] #[passive] pub fn values(&self) -> impl Iterator<Item = &V> {}
    #[same] pub fn into_inner(self) -> DashMap<K, V, S> {}
}
pub mod iter {
    pub type Iter<K, V> = dashmap::Iter<dashmap::RefMulti<K, V>>;
    pub type IterMut<K, V> = dashmap::Iter<dashmap::RefMutMulti<K, V>>;
}
pub mod iter_set { pub type Iter<K> = dashmap::Iter<dashmap::setref::multiple::RefMulti<K>>; }
pub mod setref {
    pub mod one {
        #[guard(blocking)] pub struct Ref<K>;
        impl<K> Ref<K> { #[same] pub fn key(&self) -> &K {} }
        impl<K> Deref for Ref<K> { type Target = K; }
    }
    pub mod multiple {
        #[guard(blocking)] pub struct RefMulti<K>;
        impl<K> RefMulti<K> { #[same] pub fn key(&self) -> &K {} }
        impl<K> Deref for RefMulti<K> { type Target = K; }
    }
}
#[guard(blocking)] pub struct Iter<R>;
impl<R> Iterator for Iter<R> { type Item = R; }
pub mod try_result { pub use dashmap::TryResult; }
pub enum TryResult<R> { Present(R), Absent, Locked }
impl<R> TryResult<R> { #[same] #[passive] pub fn unwrap(self) -> R {} #[same] pub fn try_unwrap(self) -> Option<R> {} pub fn is_locked(&self) -> bool {} pub fn is_absent(&self) -> bool {} pub fn is_present(&self) -> bool {} }
pub mod mapref {
    pub mod one {
        pub use dashmap::{Ref, RefMut};
        // A mapped reference behaves like a reference to the part.
        #[version("<7")] pub type MappedRef<K, V, T> = Ref<K, T>;
        #[version("<7")] pub type MappedRefMut<K, V, T> = RefMut<K, T>;
        #[version(">=7.0.0-0")] pub type MappedRef<K, T> = Ref<K, T>;
        #[version(">=7.0.0-0")] pub type MappedRefMut<K, T> = RefMut<K, T>;
    }
    pub mod multiple { pub use dashmap::{RefMulti, RefMutMulti}; }
    pub mod entry {
        #[guard(blocking)] pub enum Entry<K, V> { Occupied(OccupiedEntry<K, V>), Vacant(VacantEntry<K, V>) }
        impl<K, V> Entry<K, V> {
            #[same] pub fn or_insert(self, value: V) -> dashmap::RefMut<K, V> {}
            #[same] pub fn or_insert_with<F: FnOnce() -> V>(self, f: F) -> dashmap::RefMut<K, V> {}
            #[same] pub fn or_try_insert_with<E, F: FnOnce() -> Result<V, E>>(self, f: F) -> Result<dashmap::RefMut<K, V>, E> {}
            #[same] pub fn or_default(self) -> dashmap::RefMut<K, V> {}
            #[same] pub fn and_modify<F: FnOnce(&mut V)>(self, f: F) -> Entry<K, V> {}
            #[same] pub fn insert(self, value: V) -> dashmap::RefMut<K, V> {}
            #[same] pub fn insert_entry(self, value: V) -> OccupiedEntry<K, V> {}
            pub fn into_key(self) -> K {}
            pub fn key(&self) -> &K {}
        }
        #[guard(blocking)] pub struct OccupiedEntry<K, V>;
        impl<K, V> OccupiedEntry<K, V> {
            #[same] pub fn get(&self) -> &V {}
            #[same] pub fn get_mut(&mut self) -> &mut V {}
            #[same] pub fn insert(&mut self, value: V) -> V {}
            #[same] pub fn remove(self) -> V {}
            #[same] pub fn remove_entry(self) -> (K, V) {}
            #[same] pub fn into_ref(self) -> dashmap::RefMut<K, V> {}
            pub fn key(&self) -> &K {}
            pub fn into_key(self) -> K {}
            #[same] pub fn replace_entry(self, value: V) -> (K, V) {}
        }
        #[guard(blocking)] pub struct VacantEntry<K, V>;
        impl<K, V> VacantEntry<K, V> {
            #[same] pub fn insert(self, value: V) -> dashmap::RefMut<K, V> {}
            pub fn key(&self) -> &K {}
            #[same] pub fn insert_entry(self, value: V) -> OccupiedEntry<K, V> {}
            pub fn into_key(self) -> K {}
        }
    }
    #[version(">=7.0.0-0")] pub mod entry_ref {
        #[guard(blocking)] pub enum EntryRef<K, Q, V> { Occupied(OccupiedEntryRef<K, Q, V>), Vacant(VacantEntryRef<K, Q, V>) }
        impl<K, Q, V> EntryRef<K, Q, V> {
            #[same] pub fn or_insert(self, value: V) -> dashmap::RefMut<K, V> {}
            #[same] pub fn or_insert_with<F: FnOnce() -> V>(self, f: F) -> dashmap::RefMut<K, V> {}
            #[same] pub fn or_try_insert_with<E, F: FnOnce() -> Result<V, E>>(self, f: F) -> Result<dashmap::RefMut<K, V>, E> {}
            #[same] pub fn or_default(self) -> dashmap::RefMut<K, V> {}
            #[same] pub fn and_modify<F: FnOnce(&mut V)>(self, f: F) -> EntryRef<K, Q, V> {}
            #[same] pub fn insert(self, value: V) -> dashmap::RefMut<K, V> {}
            #[same] pub fn insert_entry(self, value: V) -> OccupiedEntryRef<K, Q, V> {}
            pub fn into_key(self) -> K {}
            pub fn key(&self) -> &Q {}
        }
        #[guard(blocking)] pub struct OccupiedEntryRef<K, Q, V>;
        impl<K, Q, V> OccupiedEntryRef<K, Q, V> {
            #[same] pub fn get(&self) -> &V {}
            #[same] pub fn get_mut(&mut self) -> &mut V {}
            #[same] pub fn insert(&mut self, value: V) -> V {}
            #[same] pub fn remove(self) -> V {}
            #[same] pub fn remove_entry(self) -> (K, V) {}
            #[same] pub fn into_ref(self) -> dashmap::RefMut<K, V> {}
            pub fn key(&self) -> &Q {}
            pub fn into_key(self) -> K {}
            #[same] pub fn replace_entry(self, value: V) -> (K, V) {}
        }
        #[guard(blocking)] pub struct VacantEntryRef<K, Q, V>;
        impl<K, Q, V> VacantEntryRef<K, Q, V> {
            #[same] pub fn insert(self, value: V) -> dashmap::RefMut<K, V> {}
            pub fn key(&self) -> &Q {}
            #[same] pub fn insert_entry(self, value: V) -> OccupiedEntryRef<K, Q, V> {}
            pub fn into_key(self) -> K {}
        }
    }
}
#[guard(blocking)] pub struct Ref<K, V>;
impl<K, V> Ref<K, V> {
    #[same] pub fn value(&self) -> &V {}
    pub fn key(&self) -> &K {}
    #[same] pub fn pair(&self) -> (&K, &V) {}
    #[same] #[yields] #[passive] pub fn map<U, F: FnOnce(&V) -> &U>(self, f: F) -> Ref<K, U> {}
    #[same] #[yields] pub fn try_map<U, F: FnOnce(&V) -> Option<&U>>(self, f: F) -> Result<Ref<K, U>, Self> {}
}
impl<K, V> Deref for Ref<K, V> { type Target = V; }
#[guard(blocking)] pub struct RefMut<K, V>;
impl<K, V> RefMut<K, V> {
    #[same] pub fn value(&self) -> &V {}
    #[same] pub fn value_mut(&mut self) -> &mut V {}
    pub fn key(&self) -> &K {}
    #[same] pub fn pair(&self) -> (&K, &V) {}
    #[same] pub fn pair_mut(&mut self) -> (&K, &mut V) {}
    #[same] #[becomes(shared)] pub fn downgrade(self) -> Ref<K, V> {}
    #[same] #[yields] #[passive] pub fn map<U, F: FnOnce(&mut V) -> &mut U>(self, f: F) -> RefMut<K, U> {}
    #[same] #[yields] pub fn try_map<U, F: FnOnce(&mut V) -> Option<&mut U>>(self, f: F) -> Result<RefMut<K, U>, Self> {}
}
impl<K, V> Deref for RefMut<K, V> { type Target = V; }
#[guard(blocking)] pub struct RefMulti<K, V>;
impl<K, V> RefMulti<K, V> { #[same] pub fn value(&self) -> &V {} pub fn key(&self) -> &K {} #[same] pub fn pair(&self) -> (&K, &V) {} }
impl<K, V> Deref for RefMulti<K, V> { type Target = V; }
#[guard(blocking)] pub struct RefMutMulti<K, V>;
impl<K, V> RefMutMulti<K, V> { #[same] pub fn value(&self) -> &V {} #[same] pub fn value_mut(&mut self) -> &mut V {} pub fn key(&self) -> &K {} #[same] pub fn pair(&self) -> (&K, &V) {} #[same] pub fn pair_mut(&mut self) -> (&K, &mut V) {} }
impl<K, V> Deref for RefMutMulti<K, V> { type Target = V; }
