// Curated library model of `rustc-hash` and `fxhash`: the collections of `std` with a different
// hasher.

pub type FxHashMap<K, V> = std::collections::HashMap<K, V, FxBuildHasher>;
pub type FxHashSet<T> = std::collections::HashSet<T, FxBuildHasher>;
pub struct FxBuildHasher;
