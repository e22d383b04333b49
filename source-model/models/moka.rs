// Library model of `moka` 0.12.
// A cache is a shared handle that returns clones of its values, and no guards. An initialiser runs
// during the call, and only makes callers with the same key wait, so a cache is not a lock.

pub struct Entry<K, V>;
impl<K, V> Entry<K, V> { #[same] pub fn value(&self) -> &V {} #[same] pub fn into_value(self) -> V {} }
pub mod sync {
    pub struct Cache<K, V, S = ()>; pub type SegmentedCache<K, V, S = ()> = Cache<K, V, S>; pub struct EntrySelector<K, V>;
    impl<K, V, S> Cache<K, V, S> {
        #[same] pub fn clone(&self) -> Cache<K, V, S> {}
        #[element] pub fn get<Q>(&self, key: &Q) -> Option<V> {}
        #[element] pub fn get_with<F: FnOnce() -> V>(&self, key: K, f: F) -> V {}
        #[element] pub fn get_with_by_ref<Q, F: FnOnce() -> V>(&self, key: &Q, f: F) -> V {}
        #[element] pub fn optionally_get_with<F: FnOnce() -> Option<V>>(&self, key: K, f: F) -> Option<V> {}
        #[element] pub fn optionally_get_with_by_ref<F: FnOnce() -> Option<V>, Q>(&self, key: &Q, f: F) -> Option<V> {}
        #[element] pub fn try_get_with<F: FnOnce() -> Result<V, E>, E>(&self, key: K, f: F) -> Result<V, std::sync::Arc<E>> {}
        #[element] pub fn try_get_with_by_ref<F: FnOnce() -> Result<V, E>, E, Q>(&self, key: &Q, f: F) -> Result<V, std::sync::Arc<E>> {}
        #[element] pub fn entry(&self, key: K) -> EntrySelector<K, V> {} #[element] pub fn entry_by_ref<Q>(&self, key: &Q) -> EntrySelector<K, V> {}
        #[put] pub fn insert(&self, key: K, value: V) {}
        #[take] #[element] pub fn remove<Q>(&self, key: &Q) -> Option<V> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (std::sync::Arc<K>, V)> {}
    }
    impl<K, V> EntrySelector<K, V> {
        #[same] pub fn or_default(self) -> moka::Entry<K, V> {} #[same] pub fn or_insert(self, value: V) -> moka::Entry<K, V> {}
        #[same] pub fn or_insert_with<F: FnOnce() -> V>(self, f: F) -> moka::Entry<K, V> {}
        #[same] pub fn or_try_insert_with<F: FnOnce() -> Result<V, E>, E>(self, f: F) -> Result<moka::Entry<K, V>, std::sync::Arc<E>> {}
        #[same] pub fn and_upsert_with<F: FnOnce(Option<moka::Entry<K, V>>) -> V>(self, f: F) -> moka::Entry<K, V> {}
        pub fn and_compute_with<R, F: FnOnce(Option<moka::Entry<K, V>>) -> R>(self, f: F) -> moka::ops::compute::CompResult<K, V> {}
        pub fn and_try_compute_with<R, E, F: FnOnce(Option<moka::Entry<K, V>>) -> Result<R, E>>(self, f: F) -> Result<moka::ops::compute::CompResult<K, V>, E> {}
        #[same] pub fn or_optionally_insert_with<F: FnOnce() -> Option<V>>(self, f: F) -> Option<moka::Entry<K, V>> {}
    }
}
pub mod future {
    pub struct Cache<K, V, S = ()>; pub struct EntrySelector<K, V>;
    impl<K, V, S> Cache<K, V, S> {
        #[same] pub fn clone(&self) -> Cache<K, V, S> {}
        #[version(">=0.12")] #[element] pub async fn get<Q>(&self, key: &Q) -> Option<V> {}
        #[version("<0.12")] #[element] pub fn get<Q>(&self, key: &Q) -> Option<V> {}
        #[element] pub async fn get_with<F: Future>(&self, key: K, init: F) -> V {}
        #[element] pub async fn get_with_by_ref<Q, F: Future>(&self, key: &Q, init: F) -> V {}
        #[element] pub async fn optionally_get_with<F: Future>(&self, key: K, init: F) -> Option<V> {}
        #[element] pub async fn optionally_get_with_by_ref<F: Future, Q>(&self, key: &Q, init: F) -> Option<V> {}
        #[element] pub async fn try_get_with<F: Future, E>(&self, key: K, init: F) -> Result<V, std::sync::Arc<E>> {}
        #[element] pub async fn try_get_with_by_ref<F: Future, E, Q>(&self, key: &Q, init: F) -> Result<V, std::sync::Arc<E>> {}
        #[element] pub fn entry(&self, key: K) -> EntrySelector<K, V> {} #[element] pub fn entry_by_ref<Q>(&self, key: &Q) -> EntrySelector<K, V> {}
        pub async fn insert(&self, key: K, value: V) {} pub async fn invalidate<Q>(&self, key: &Q) {} pub async fn run_pending_tasks(&self) {}
        #[take] #[element] pub async fn remove<Q>(&self, key: &Q) -> Option<V> {}
        #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (std::sync::Arc<K>, V)> {}
    }
    impl<K, V> EntrySelector<K, V> {
        #[same] pub async fn or_default(self) -> moka::Entry<K, V> {} #[same] pub async fn or_insert(self, value: V) -> moka::Entry<K, V> {}
        #[same] #[in_place] pub fn or_insert_with<F: Future>(self, init: F) -> impl Future<Output = moka::Entry<K, V>> {}
        #[same] #[in_place] pub fn or_try_insert_with<F: Future, E>(self, init: F) -> impl Future<Output = Result<moka::Entry<K, V>, std::sync::Arc<E>>> {}
        #[same] #[in_place] pub fn or_optionally_insert_with<F: Future>(self, init: F) -> impl Future<Output = Option<moka::Entry<K, V>>> {}
        #[same] pub async fn and_upsert_with<F: FnOnce(Option<moka::Entry<K, V>>) -> U, U>(self, f: F) -> moka::Entry<K, V> {}
        pub async fn and_compute_with<F: FnOnce(Option<moka::Entry<K, V>>) -> U, U>(self, f: F) -> moka::ops::compute::CompResult<K, V> {}
        pub async fn and_try_compute_with<F: FnOnce(Option<moka::Entry<K, V>>) -> U, U, E>(self, f: F) -> Result<moka::ops::compute::CompResult<K, V>, E> {}
    }
}
