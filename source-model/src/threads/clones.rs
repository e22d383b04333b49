//! Finds the types that can be cloned. Each clone may be moved to a different thread.

use rustc_hash::FxHashSet as HashSet;

use crate::index::{ImplData, Index};
use crate::ir::Name;
use crate::workspace::Workspace;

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

#[cfg(test)]
mod tests {
    use crate::{Edition, Sources, Workspace};

    #[test]
    fn derived_and_written_clones_are_known() {
        let text = "#[cfg_attr(unix, derive(Debug, Clone))] struct Client; #[derive(Debug)] struct Port;
            #[derive(Copy, std::clone::Clone)] enum Line { On } struct Hub<T>(T); impl<T> Clone for Hub<T> {}";
        let workspace = Workspace::analyse(Sources::of_text("a", Edition::E2021, text));
        let known = ["a::Client", "a::Port", "a::Line", "a::Hub"]
            .map(|ty| workspace.can_be_cloned(ty.into()));
        assert_eq!(known, [true, false, true, true]);
    }
}
