// Library model of `papaya` 0.2.
// A pin only delays the freeing of memory, so it is not a guard, and stands for the map itself.
// Closures run under no lock. The unpinned methods take a pin as a further, last argument.

pub struct HashMap<K, V, S = ()>; pub type HashMapRef<K, V, S, G> = HashMap<K, V, S>;
impl<K, V, S> HashMap<K, V, S> {
    #[same] pub fn pin(&self) -> &HashMap<K, V, S> {} #[same] pub fn pin_owned(&self) -> &HashMap<K, V, S> {}
    #[element] #[by_key] pub fn get<Q>(&self, key: &Q) -> Option<&V> {} #[element] pub fn get_key_value<Q>(&self, key: &Q) -> Option<(&K, &V)> {}
    #[element] #[by_key] pub fn insert(&self, key: K, value: V) -> Option<&V> {} #[element] #[by_key] pub fn remove<Q>(&self, key: &Q) -> Option<&V> {}
    #[element] pub fn get_or_insert(&self, key: K, value: V) -> &V {}
    #[element] pub fn get_or_insert_with<F: FnOnce() -> V>(&self, key: K, f: F) -> &V {}
    #[element] pub fn try_insert_with<F: FnOnce() -> V>(&self, key: K, f: F) -> Result<&V, &V> {}
    #[element] pub fn update<F: Fn(&V) -> V>(&self, key: K, f: F) -> Option<&V> {}
    #[element] pub fn update_or_insert<F: Fn(&V) -> V>(&self, key: K, f: F, value: V) -> &V {}
    #[element] pub fn update_or_insert_with<F: Fn(&V) -> V, G: FnOnce() -> V>(&self, key: K, f: F, make: G) -> &V {}
    #[element] pub fn compute<F: FnMut(Option<(&K, &V)>) -> papaya::Operation<V, T>, T>(&self, key: K, f: F) -> papaya::Compute<K, V, T> {}
    #[element] pub fn remove_if<Q, F: FnMut(&K, &V) -> bool>(&self, key: &Q, f: F) -> Result<Option<(&K, &V)>, (&K, &V)> {}
    #[element] pub fn retain<F: FnMut(&K, &V) -> bool>(&self, f: F) {}
    #[element] #[passive] pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {} #[element] #[passive] pub fn values(&self) -> impl Iterator<Item = &V> {}
    #[passive] pub fn keys(&self) -> impl Iterator<Item = &K> {}
}
impl<K, V, S> IntoIterator for HashMap<K, V, S> { type Item = (K, V); }
