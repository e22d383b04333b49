// Library model of `rustc_hash` 2.1.
// The collections of `std` with a different hasher. It also serves `fxhash`.

pub type FxHashMap<K, V> = std::collections::HashMap<K, V, FxBuildHasher>;
pub type FxHashSet<T> = std::collections::HashSet<T, FxBuildHasher>;
pub struct FxBuildHasher;
