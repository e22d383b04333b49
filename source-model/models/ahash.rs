// Library model of `ahash` 0.8.
// The collections of `std` with a different hasher.

pub type AHashMap<K, V> = std::collections::HashMap<K, V, RandomState>;
pub type AHashSet<T> = std::collections::HashSet<T, RandomState>;
pub type HashMap<K, V> = std::collections::HashMap<K, V, RandomState>;
pub type HashSet<T> = std::collections::HashSet<T, RandomState>;
pub struct RandomState;
