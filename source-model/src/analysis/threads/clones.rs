//! Finds the types that can be cloned. Each clone may be moved to a different thread.

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::workspace::Workspace;
use crate::syntax::ir::Name;
use crate::types::index::{ImplData, Index};

impl Workspace {
    /// Returns `true` if the type with the path `ty` can be cloned.
    pub(crate) fn can_be_cloned(&self, ty: Name) -> bool {
        self.threads.clones.contains(&ty)
    }
}

/// Returns the paths of the types that derive or implement `Clone`.
pub(super) fn clonable(index: &Index) -> HashSet<Name> {
    let is_clone = |data: &&ImplData| data.trait_name().is_some_and(|name| name == "Clone");
    let written = index
        .impls
        .iter()
        .filter(is_clone)
        .filter_map(|data| Some(index.type_data(data.self_type?)));
    index
        .types
        .iter()
        .filter(|data| data.derives.iter().any(|name| name == "Clone"))
        .chain(written)
        .map(|data| data.path)
        .collect()
}
