// Library model of `hashbrown` 0.14, 0.15, 0.17.
// The collections of `std` with a different hasher.

pub use std::collections::{HashMap, HashSet};
pub mod hash_map { pub use std::collections::hash_map::*; }
