//! The ids of definitions. Each is a position in a list of the index.

use serde::{Deserialize, Serialize};

/// A struct, enum or union of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct TypeId(pub(crate) u32);

/// A trait of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct TraitId(pub(crate) u32);

/// A function of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct FnId(pub(crate) u32);

pub(crate) fn position(length: usize) -> u32 {
    u32::try_from(length).expect("fewer than four billion definitions")
}
